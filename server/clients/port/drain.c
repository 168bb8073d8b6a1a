/* drain.c - empties the port before a stop, so that clients move to other servers unharmed.
 *
 * Client libraries pass an error reply to the application, but recover from a closed connection:
 * they reconnect, and many resend what has no reply. So a drain refuses nothing, and replies to
 * everything that it executes. It only chooses where to *cut* a connection, that is, to stop
 * reading. A cut connection gets its outstanding replies, and is closed.
 *
 * policy/service.h lists the periods, and steering.c cuts. In the grace period, a client's last
 * reply travels in one TCP segment with the end of the stream: a pool finds the connection closed
 * before its next use. Replies that the port gives by itself end nothing, since AUTH, HELLO and
 * PING prepare a command. An idle connection stays, because its next command could cross the close.
 *
 * A pipeline that has had an effect is read until shortly before the deadline, unless a balancer
 * would close it first: redis-py and go-redis resend a whole pipeline, including the commands that
 * have a reply. A connection that is merely busy with writes looks the same.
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

#include "common/memory.h"
#include "server/clients/port/port.h"
#include "server/clients/requests/conditions.h"

/* After the default grace period, this leaves 250 ms before an impatient HAProxy can give up. */
#define PERIOD_EMPTY_MIN_NS (250 * NS_PER_MS)
/* For the replies to the commands that are in flight at the last cut. */
#define PERIOD_LAST_MIN_NS (500 * NS_PER_MS)
/* For a Sentinel client that has just been told that this server leads. */
#define SENTINEL_DELAY_NS (100 * NS_PER_MS)
/* For a client that has sent more after the cut, and so is about to notice the end. */
#define SENDER_PATIENCE_NS (2 * NS_PER_S)

enum { POLL_MS = 10, DISCARDS_MAX = 16 /* reads of one lingering socket in a round */ };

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
        .next = clients->port->drain.lingering,
        .fd = connection->replies.fd,
        .has_effect =
            connection->replies.effect >= EFFECT_SUBMITTED && connection->departure.held_at != 0,
        .quiet_ns = connection->departure.quiet_ns,
    };
    clients->port->drain.lingering = socket;
    poller_remove(&clients->poller, connection->replies.fd);
    port_close(clients, connection, END_DRAINED);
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
        clients->port->drain.late_senders += socket->has_effect && !socket->has_sent;
        socket->has_sent = true;
    }
    if (socket->has_effect && clients->now_ns < clients->conditions.drain.grace_ends_ns)
        return false;
    return sockets_unacknowledged(socket->fd) == 0 &&
           clients->now_ns >=
               socket->quiet_ns + (socket->has_sent ? SENDER_PATIENCE_NS : IDLE_MIN_NS);
}

static void close_lingering(struct clients *clients, bool all)
{
    for (struct lingering **link = &clients->port->drain.lingering; *link != NULL;) {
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

/* ---- the whole port ---- */

/* node-redis looks for the master when its subscription to Sentinel's events ends, and then resends
 * the commands in flight. So such a subscription ends after the other connections. */
static bool leaves_last(const struct clients *clients, const struct connection *connection)
{
    return clients->sentinel.in_use && clients->service.period != PERIOD_IDLE &&
           connection->listens.count[TOPIC_PATTERN] > 0 && connection->is_sentinel;
}

bool drain_spares(const struct clients *clients, const struct connection *connection)
{
    return clients->port->drain.has_others && leaves_last(clients, connection);
}

void drain_note_cut(struct clients *clients, struct connection *connection)
{
    clients->port->drain.forced_cuts += connection->replies.ending == END_STOP_TIMEOUT;
    (void)connection_cork(connection, true);
}

/* A leader's stop switches the master, and a held client cannot be cut cleanly. So the grace period
 * counts from the switch, for up to half of the stop, unless a balancer would not wait for that. */
static u64 grace_end_ns(const struct clients *clients, const struct drain_plan *plan)
{
    u64 planned_ns = plan->began_ns + plan->grace_ns;
    u64 switched_ns = clients->master_switch.held_ns;
    if (switched_ns <= plan->began_ns || balancer_is_impatient(clients))
        return planned_ns;
    u64 halfway_ns = plan->began_ns / 2 + plan->deadline_ns / 2;
    return u64_max(planned_ns, u64_min(switched_ns + plan->grace_ns, halfway_ns));
}

static void begin(struct clients *clients, const struct drain_plan *plan)
{
    struct drain_times *drain = &clients->conditions.drain;
    while (port_accept(clients)) /* closing the listeners would reset these */
        continue;
    port_close_listeners(clients);
    watch_send_progress(&clients->feeds.watches, clients->now_ns);
    drain->is_removed = plan->refuses;
    drain->grace_ends_ns = u64_max(grace_end_ns(clients, plan), clients->now_ns);
    u64 left_ns = plan->deadline_ns - u64_min(plan->deadline_ns, drain->grace_ends_ns);
    drain->last_resort_ns = drain->grace_ends_ns +
                            u64_min(u64_max(PERIOD_EMPTY_MIN_NS, plan->grace_ns / 4), left_ns / 2);
    u64 spare_ns = plan->deadline_ns - u64_min(plan->deadline_ns, drain->last_resort_ns);
    u64 reserve_ns = u64_max(PERIOD_LAST_MIN_NS, spare_ns / 8);
    drain->extension_ns =
        balancer_is_impatient(clients) ? 0 : spare_ns - u64_min(spare_ns, reserve_ns);
    conditions_refresh(clients);
}

static bool may_begin(struct clients *clients, const struct drain_plan *plan)
{
    struct drain_state *drain = &clients->port->drain;
    if (drain->asked_ns == 0)
        drain->asked_ns = clients->now_ns;
    if (clients->service.hold >= HOLD_PIPELINE_ENDS &&
        clients->now_ns < grace_end_ns(clients, plan))
        return false;
    return !clients->sentinel.in_use ||
           clients->now_ns >= drain->asked_ns + u64_min(SENTINEL_DELAY_NS, plan->grace_ns);
}

void drain_prepare(struct clients *clients)
{
    if (!clients->shared.drain_asked || service_is_stopped(&clients->service))
        return;
    mutex_lock(&clients->shared.lock);
    struct drain_plan plan = clients->shared.drain_plan;
    mutex_unlock(&clients->shared.lock);
    if (clients->service.period == PERIOD_NONE && may_begin(clients, &plan))
        begin(clients, &plan);
    struct drain_state *drain = &clients->port->drain;
    drain->has_others = false;
    for (const struct connection *at = clients->connections; at != NULL; at = at->next)
        drain->has_others |= clients->service.period != PERIOD_NONE && !leaves_last(clients, at);
}

void drain_work(struct clients *clients)
{
    if (clients->service.period == PERIOD_NONE || service_is_stopped(&clients->service))
        return;
    for (struct connection *at = clients->connections, *next; at != NULL; at = next) {
        next = at->next;
        if (at->replies.phase != PHASE_LINGERING || at->departure.quiet_ns == 0)
            continue;
        if (at->replies.link == LINK_RESET)
            port_close(clients, at, END_RESET);
        else
            close_and_linger(clients, at);
    }
    close_lingering(clients, false);
    if (clients->connections != NULL || clients->port->drain.lingering != NULL)
        return;
    mutex_lock(&clients->shared.lock);
    clients->shared.drained = true;
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
}

int drain_timeout_ms(struct clients *clients)
{
    return clients->port->drain.asked_ns != 0 ? POLL_MS : -1;
}

void drain_end(struct clients *clients)
{
    close_lingering(clients, true);
    if (clients->port->drain.forced_cuts > 0)
        REPORT(clients->report, REPORT_WARN, "clients",
               "connections cut inside a pipeline or transaction: %u; their clients may repeat "
               "commands, which a longer stop-timeout or stop-grace avoids",
               clients->port->drain.forced_cuts);
    if (clients->port->drain.late_senders > 0)
        REPORT(clients->report, REPORT_INFO, "clients",
               "clients that sent more after a write and the cut of their connection: %u; one that "
               "had paused inside a pipeline may repeat that write",
               clients->port->drain.late_senders);
}
