/* drain.c - the port before the end: everybody is answered, and then let go.
 *
 * RESP has no way to say "go elsewhere", and a client whose connection is closed while a command is
 * on its way never learns what became of that command. There is one moment at which a client that
 * waits for its answers is certainly not sending: before it has the last of them. So during the
 * grace period commands are still executed, and the end of the connection travels in the same TCP
 * segment as that answer. A connection pool finds it closed before the next use, and connects to
 * another server; its caller sees no error. Answers that the port gives by itself end nothing:
 * AUTH, HELLO and PING are usually followed by the command that they prepare.
 *
 * After the grace period new commands get a definite error, until the deadline of clients_drain. At
 * any time a connection is closed when nothing is under way and nothing has come for
 * a tenth of the grace period, at least DRAIN_QUIET_NS; during that period an open transaction
 * counts as under way.
 *
 * Rejected: an error sent ahead, for the next command to find. Asynchronous clients take an answer
 * without a question for a broken protocol.
 *
 * Connections are looked at every DRAIN_LOOK_MS: nobody else would tell that nothing has happened.
 *
 * Thread: the port's. */
#include "common/clock.h"
#include "server/clients/port/port.h"

enum { DRAIN_LOOK_MS = 10 };

#define DRAIN_QUIET_NS (100 * NS_PER_MS)

/* Whoever has connected by now is served, and not reset by the closing of the listener. */
static void begin(struct clients *clients, u64 grace_ns)
{
    while (port_accept(clients))
        continue;
    port_close_listeners(clients);
    clients->drain.active = true;
    watch_send_progress(&clients->feeds.watches, clients->now_ns);
    clients->drain.grace_ends_ns = clients->now_ns + grace_ns;
    clients->drain.idle_ns = u64_max(DRAIN_QUIET_NS, grace_ns / 10);
    for (struct connection *at = clients->connections; at != NULL; at = at->next)
        replies_begin_leaving(&at->replies);
}

static bool has_more_to_say(struct connection *connection)
{
    return connection_is_in_transaction(connection) || connection_unparsed(connection) > 0 ||
           sockets_has_input(connection->replies.fd);
}

void drain_note_answer(struct clients *clients, struct connection *connection)
{
    const struct replies_measures measures = replies_measure(&connection->replies);
    if (drain_refuses(clients) || measures.slots > 0 || measures.output_bytes == 0 ||
        has_more_to_say(connection))
        return;
    /* The kernel holds the end of the answer back until the socket is closed. */
    if (sockets_cork(connection->replies.fd))
        replies_close_when_done(&connection->replies);
}

static bool may_end(const struct clients *clients, struct connection *connection)
{
    if (!connection_is_quiet(connection) ||
        (!drain_refuses(clients) && connection_is_in_transaction(connection))) {
        connection->idle.quiet_ns = 0;
        return false;
    }
    if (connection->idle.quiet_ns == 0)
        connection->idle.quiet_ns = clock_monotonic_ns();
    u64 since_ns = u64_max(connection->idle.quiet_ns, connection->input.heard_ns);
    /* This thread may have been paused since it last polled the socket. */
    return clients->now_ns >= since_ns + clients->drain.idle_ns &&
           !sockets_has_input(connection->replies.fd);
}

static void end_the_quiet(struct clients *clients)
{
    struct connection *next;
    for (struct connection *at = clients->connections; at != NULL; at = next) {
        next = at->next;
        if (!may_end(clients, at))
            continue;
        replies_close_when_done(
            &at->replies); /* so that what it may have sent just now resets nothing */
        port_close(clients, at);
    }
}

void drain_work(struct clients *clients)
{
    mutex_lock(&clients->shared.lock);
    bool asked = clients->shared.drain_asked && !clients->shared.drained;
    u64 grace_ns = clients->shared.grace_ns;
    mutex_unlock(&clients->shared.lock);
    if (!asked || clients->stopping)
        return;
    if (!clients->drain.active)
        begin(clients, grace_ns);
    end_the_quiet(clients);
    if (clients->connections != NULL)
        return;
    mutex_lock(&clients->shared.lock);
    clients->shared.drained = true;
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
}

int drain_timeout_ms(struct clients *clients)
{
    return clients->drain.active ? DRAIN_LOOK_MS : -1;
}
