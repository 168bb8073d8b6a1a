/* drain.c - empties the port before a stop, so that clients move to other servers unharmed.
 *
 * Client libraries pass an error reply to the application, but recover from a closed connection:
 * they reconnect, and many resend what has no reply. So a drain refuses nothing, and replies to
 * everything that it executes. It only chooses where to *cut* a connection, that is, to stop
 * reading. A cut connection gets its outstanding replies, and is closed.
 *
 *   PERIOD_GRACE   Cuts a client that waits silently for its last reply. That reply is held back,
 *                  and travels in one TCP segment with the end of the stream: a pool finds the
 *                  connection closed before its next use. Replies that the port gives by itself end
 *                  nothing, since AUTH, HELLO and PING prepare a command. An idle connection stays,
 *                  because its next command could cross the close.
 *   PERIOD_PAUSED  Cuts where no input waits and none has just come. Only a connection whose
 *                  pipeline has had an effect gets this period, which lasts until shortly before
 *                  the deadline. A connection that is merely busy with writes looks the same.
 *                  There is no such period if a balancer would close the connection first.
 *   PERIOD_EMPTY   Cuts wherever no input waits.
 *   PERIOD_LAST    Cuts inside waiting input, before a load balancer resets the connection. This is
 *                  the last resort: redis-py and go-redis resend a whole pipeline, including the
 *                  commands that have a reply.
 *
 * An open transaction or a partial command counts as waiting input. A blocked client with no pop in
 * flight counts as idle, and gets no reply, because an error would stop Celery and RQ. But if its
 * pipeline has already had an effect, a resend would repeat that: the rest of it gets -UNBLOCKED.
 *
 * A pause inside a pipeline looks like its end. Such a cut shows only afterwards, and is logged.
 *
 * Closing a socket over unread input sends a reset, which destroys replies on their way. So the
 * socket *lingers* after its connection has gone: its output is shut, and its input discarded.
 *
 * A removed server cannot execute anything. It refuses commands, and cuts only idle clients.
 *
 * Rejected: an error sent ahead of the next command, which asynchronous clients take for a broken
 * protocol; and Redis' MOVING notification, which stops Celery and RQ workers.
 *
 * Thread: the port's. It polls, because no event reports silence or an acknowledgement. */
#include <errno.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/tls.h"
#include "server/clients/port/port.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/master_switch.h"

#define IDLE_MIN_NS (100 * NS_PER_MS)
/* After the default grace period, this leaves 250 ms before an impatient HAProxy can give up. */
#define PERIOD_EMPTY_MIN_NS (250 * NS_PER_MS)
/* For the replies to the commands that are in flight at the last cut. */
#define PERIOD_LAST_MIN_NS (500 * NS_PER_MS)
/* For a Sentinel client that has just been told that this server leads. */
#define SENTINEL_DELAY_NS (100 * NS_PER_MS)
/* For a client that has sent more after the cut, and so is about to notice the end. */
#define SENDER_PATIENCE_NS (2 * NS_PER_S)

enum { POLL_MS = 10, DISCARDS_MAX = 16 /* reads of one lingering socket in a round */ };

enum period { PERIOD_GRACE, PERIOD_PAUSED, PERIOD_EMPTY, PERIOD_LAST };

struct lingering {
    struct lingering *next;
    int fd;
    bool has_sent;   /* input has come after the cut */
    bool has_effect; /* its last pipeline had one, and may not be complete */
    u64 quiet_ns;    /* when the last reply was sent */
};

/* ---- lingering sockets ---- */

static void close_and_linger(struct clients *clients, struct connection *connection)
{
    struct lingering *socket = memory_alloc(sizeof(*socket));
    *socket = (struct lingering){
        .next = clients->drain.lingering,
        .fd = connection->replies.fd,
        .has_effect = connection->input.has_effect && connection->departure.held_at != 0,
        .quiet_ns = connection->departure.quiet_ns,
    };
    clients->drain.lingering = socket;
    poller_remove(&clients->poller, connection->replies.fd);
    replies_give_up_socket(&connection->replies);
    port_close(clients, connection);
}

/* An acknowledgement is not enough: a balancer or client whose send fails drops the replies that it
 * has not read yet. */
static bool has_lingered_enough(struct clients *clients, struct lingering *socket)
{
    for (u32 i = 0; i < DISCARDS_MAX; i++) {
        ssize_t size = sockets_receive(socket->fd, clients->port->scratch, SCRATCH_SIZE);
        if (size == 0 || (size < 0 && errno != EAGAIN)) /* no input can follow */
            return true;
        if (size < 0)
            break;
        clients->drain.late_senders += socket->has_effect && !socket->has_sent;
        socket->has_sent = true;
    }
    if (socket->has_effect && clients->now_ns < clients->drain.grace_ends_ns)
        return false;
    return sockets_unacknowledged(socket->fd) == 0 &&
           clients->now_ns >=
               socket->quiet_ns + (socket->has_sent ? SENDER_PATIENCE_NS : IDLE_MIN_NS);
}

static void close_lingering(struct clients *clients, bool all)
{
    for (struct lingering **link = &clients->drain.lingering; *link != NULL;) {
        struct lingering *socket = *link;
        if (!has_lingered_enough(clients, socket) && !all) {
            link = &socket->next;
            continue;
        }
        *link = socket->next;
        sockets_close(socket->fd);
        memory_free(socket);
    }
}

/* ---- where to cut ---- */

static enum period current_period(const struct clients *clients,
                                  const struct connection *connection)
{
    const struct drain_state *drain = &clients->drain;
    if (drain->refuses || clients->now_ns < drain->grace_ends_ns)
        return PERIOD_GRACE;
    if (!connection->input.has_effect && !connection->input.had_effect)
        return clients->now_ns < drain->last_resort_ns ? PERIOD_EMPTY : PERIOD_LAST;
    if (clients->now_ns < drain->late_empty_ns)
        return PERIOD_PAUSED;
    return clients->now_ns < drain->late_last_resort_ns ? PERIOD_EMPTY : PERIOD_LAST;
}

/* The commands behind a blocked one may never get their turn, so they do not count. */
static bool has_waiting_input(struct connection *connection)
{
    if (connection->blocked != NULL && replies_measure(&connection->replies).slots == 0)
        return false;
    return connection_unparsed(connection) > 0 || connection->input.parser != NULL ||
           connection_is_in_transaction(connection) ||
           (connection->replies.tls != NULL && tls_has_input(connection->replies.tls)) ||
           sockets_has_input(connection->replies.fd);
}

static void note_whether_quiet(struct connection *connection)
{
    struct departure *departure = &connection->departure;
    if (!connection_is_quiet(connection) ||
        (connection->replies.tls != NULL && tls_unsent(connection->replies.tls) > 0))
        departure->quiet_ns = 0;
    else if (departure->quiet_ns == 0)
        departure->quiet_ns = clock_monotonic_ns();
}

static bool has_fallen_silent(const struct clients *clients, const struct connection *connection)
{
    const struct departure *departure = &connection->departure;
    if (departure->held_at != 0)
        return clients->now_ns >= connection->input.heard_ns + PIPELINE_PAUSE_NS;
    return clients->drain.refuses && departure->quiet_ns != 0 &&
           clients->now_ns >=
               u64_max(departure->quiet_ns, connection->input.heard_ns) + IDLE_MIN_NS;
}

static bool should_cut(const struct clients *clients, struct connection *connection)
{
    switch (current_period(clients, connection)) {
    case PERIOD_GRACE:
        return has_fallen_silent(clients, connection) && !has_waiting_input(connection);
    case PERIOD_PAUSED:
        return clients->now_ns >= connection->input.heard_ns + PIPELINE_PAUSE_NS &&
               !has_waiting_input(connection);
    case PERIOD_EMPTY:
        return !has_waiting_input(connection);
    case PERIOD_LAST:
        return true;
    }
    UNREACHABLE();
}

static void cut(struct clients *clients, struct connection *connection)
{
    bool is_last_resort = current_period(clients, connection) == PERIOD_LAST;
    bool owes_error = connection->blocked != NULL && connection->blocked->follows_effect;
    if (owes_error && !is_last_resort) {
        blocked_fail_stopping(clients, connection); /* a later round cuts after the errors */
        return;
    }
    if (is_last_resort && (owes_error || has_waiting_input(connection)))
        clients->drain.forced_cuts++;
    connection->input.is_cut = connection->input.has_ended = true;
    (void)sockets_cork(connection->replies.fd, true);
}

static void attend_to(struct clients *clients, struct connection *connection, bool may_cut)
{
    struct departure *departure = &connection->departure;
    if (!connection->input.is_cut && departure->held_at != 0 &&
        departure->held_at != connection->input.received) {
        departure->held_at = 0; /* that was not the last reply */
        (void)sockets_cork(connection->replies.fd, false);
    }
    note_whether_quiet(connection);
    if (may_cut && !connection->input.is_cut && should_cut(clients, connection))
        cut(clients, connection);
    if (!connection->input.is_cut || departure->quiet_ns == 0)
        return;
    if (connection->input.is_reset)
        port_close(clients, connection);
    else
        close_and_linger(clients, connection);
}

void drain_note_answer(struct clients *clients, struct connection *connection)
{
    const struct replies_measures measures = replies_measure(&connection->replies);
    connection->departure.quiet_ns = 0;
    if (!clients->drain.refuses && measures.slots == 0 && measures.output_bytes > 0 &&
        !has_waiting_input(connection) && sockets_cork(connection->replies.fd, true))
        connection->departure.held_at = connection->input.received;
}

/* ---- the whole port ---- */

/* node-redis looks for the master when its subscription to Sentinel's events ends, and then resends
 * the commands in flight. So such a subscription ends after the other connections. */
static bool leaves_last(const struct clients *clients, const struct connection *connection)
{
    return clients->sentinel.in_use && !clients->drain.refuses &&
           connection->listens.count[TOPIC_PATTERN] > 0 &&
           (connection->is_sentinel || clients->options.mode == REDIS_MODE_ALL);
}

static void attend_to_all(struct clients *clients)
{
    bool has_others = false;
    for (const struct connection *at = clients->connections; at != NULL; at = at->next)
        has_others |= !leaves_last(clients, at);
    struct connection *next;
    for (struct connection *at = clients->connections; at != NULL; at = next) {
        next = at->next;
        attend_to(clients, at, !has_others || !leaves_last(clients, at));
    }
}

static void begin(struct clients *clients, const struct drain_plan *plan)
{
    struct drain_state *drain = &clients->drain;
    while (port_accept(clients)) /* closing the listeners would reset these */
        continue;
    port_close_listeners(clients);
    watch_send_progress(&clients->feeds.watches, clients->now_ns);
    drain->active = true;
    drain->refuses = plan->refuses;
    drain->grace_ends_ns = u64_max(plan->began_ns + plan->grace_ns, clients->now_ns);
    u64 left_ns = plan->deadline_ns - u64_min(plan->deadline_ns, drain->grace_ends_ns);
    drain->last_resort_ns = drain->grace_ends_ns +
                            u64_min(u64_max(PERIOD_EMPTY_MIN_NS, plan->grace_ns / 4), left_ns / 2);
    u64 spare_ns = plan->deadline_ns - u64_min(plan->deadline_ns, drain->last_resort_ns);
    u64 reserve_ns = u64_max(PERIOD_LAST_MIN_NS, spare_ns / 8);
    u64 extension_ns =
        balancer_is_impatient(clients) ? 0 : spare_ns - u64_min(spare_ns, reserve_ns);
    drain->late_empty_ns = drain->grace_ends_ns + extension_ns;
    drain->late_last_resort_ns = drain->last_resort_ns + extension_ns;
    for (struct connection *at = clients->connections; at != NULL; at = at->next)
        replies_begin_leaving(&at->replies);
}

static bool may_begin(struct clients *clients, const struct drain_plan *plan)
{
    struct drain_state *drain = &clients->drain;
    if (drain->asked_ns == 0)
        drain->asked_ns = clients->now_ns;
    if (master_switch_holds_input(clients) && clients->now_ns < plan->began_ns + plan->grace_ns)
        return false;
    return !clients->sentinel.in_use ||
           clients->now_ns >= drain->asked_ns + u64_min(SENTINEL_DELAY_NS, plan->grace_ns);
}

void drain_work(struct clients *clients)
{
    if (!clients->shared.drain_asked)
        return;
    mutex_lock(&clients->shared.lock);
    bool asked = !clients->shared.drained;
    struct drain_plan plan = clients->shared.drain_plan;
    mutex_unlock(&clients->shared.lock);
    if (!asked || clients->stopping || !(clients->drain.active || may_begin(clients, &plan)))
        return;
    if (!clients->drain.active)
        begin(clients, &plan);
    attend_to_all(clients);
    close_lingering(clients, false);
    if (clients->connections != NULL || clients->drain.lingering != NULL)
        return;
    mutex_lock(&clients->shared.lock);
    clients->shared.drained = true;
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
}

int drain_timeout_ms(struct clients *clients)
{
    return clients->drain.asked_ns != 0 ? POLL_MS : -1;
}

void drain_end(struct clients *clients)
{
    close_lingering(clients, true);
    if (clients->drain.forced_cuts > 0)
        REPORT(clients->report, REPORT_WARN, "clients",
               "connections cut inside a pipeline or transaction: %u; their clients may repeat "
               "commands, which a longer stop-timeout or stop-grace avoids",
               clients->drain.forced_cuts);
    if (clients->drain.late_senders > 0)
        REPORT(clients->report, REPORT_INFO, "clients",
               "clients that sent more after a write and the cut of their connection: %u; one that "
               "had paused inside a pipeline may repeat that write",
               clients->drain.late_senders);
}
