/* bounds.c - who is ended because of what it costs: all together hold too much, or something has
 * been waited for in vain.
 *
 * Patience. An idle client costs one small struct and may stay (admission.h). One that has sent
 * half a command, or does not read its answers while its next command waits behind them, costs
 * more, and is given stall_ns_max to get on: to complete a command, or to move PROGRESS_BYTES_MIN,
 * so that a slow line is told apart from a trickle. Everybody's patience is equally long, so the
 * list of those who have one is in the order of its ends.
 *
 * Memory. When all connections together hold more than memory_bytes_max, those go first that hold
 * most for longest (bytes times the time since they had a command taken), until an eighth is free;
 * those with CLIENT NO-EVICT only when there is nobody else. What a connection has under way in the
 * server does not count for that, since its end would not free it. Nor does popped data that its
 * client is reading: the store has freed as much, and there is no other copy.
 *
 * What a burst has left in the heap goes back to the system when all is at rest.
 *
 * Hosts that are gone say nothing. The kernel asks those that are idle (keepalive); of those that
 * have answers to get we ask the kernel whether it still hears of them (tcp.h).
 *
 * Thread: the port's. */

#include "common/memory.h"
#include "common/quantity.h"
#include "common/tcp.h"
#include "common/tls.h"
#include "server/clients/port/port.h"

enum {
    PROGRESS_BYTES_MIN = 64 * 1024,
    EVICTIONS_MAX = 16,       /* in one round: each is a look at all connections */
    EVICTABLE_MIN = 16 * 1024 /* nobody goes for less */
};

/* A client counts as reading for this long after its socket last had room. */
#define READING_NS (5 * NS_PER_S)

/* ---- patience ---- */

void bounds_forget(struct clients *clients, struct connection *connection)
{
    if (connection->patience_kind == PATIENCE_NONE)
        return;
    if (connection->patience.previous != NULL)
        connection->patience.previous->patience.next = connection->patience.next;
    else
        clients->port->eviction.patient_first = connection->patience.next;
    if (connection->patience.next != NULL)
        connection->patience.next->patience.previous = connection->patience.previous;
    else
        clients->port->eviction.patient_last = connection->patience.previous;
    connection->patience_kind = PATIENCE_NONE;
}

static void begin_patience(struct clients *clients, struct connection *connection,
                           enum connection_patience patience)
{
    connection->patience_kind = patience;
    connection->patience.ends_ns = clients->now_ns + clients->options.stall_ns_max;
    connection->patience.seen = connection_progress(connection);
    connection->patience.next = NULL;
    connection->patience.previous = clients->port->eviction.patient_last;
    if (clients->port->eviction.patient_last != NULL)
        clients->port->eviction.patient_last->patience.next = connection;
    else
        clients->port->eviction.patient_first = connection;
    clients->port->eviction.patient_last = connection;
}

static bool is_stranger(const struct clients *clients, const struct connection *connection)
{
    return (clients->access.guarded && connection->user == NULL) ||
           (connection->input.guard == GUARD_TLS && !tls_is_up(connection->replies.tls));
}

static enum connection_patience patience_for(const struct clients *clients,
                                             struct connection *connection)
{
    enum connection_patience other =
        connection->interest & EPOLLOUT ? PATIENCE_HOST : PATIENCE_NONE;
    if (is_stranger(clients, connection))
        return PATIENCE_NAME;
    if (connection_unparsed(connection) == 0 || connection_has_ended(connection) ||
        connection->replies.link == LINK_RESET)
        return other;
    switch (connection->replies.wait) {
    case WAIT_NOTHING:
        return PATIENCE_HALF;
    case WAIT_OUTPUT:
        return other == PATIENCE_HOST ? PATIENCE_ANSWER : other;
    case WAIT_TURN:
    case WAIT_OVER:
    case WAIT_READS:
    case WAIT_ALL:
    case WAIT_SLOTS:
    case WAIT_BLOCKED:
        break; /* for us */
    }
    return other;
}

void bounds_note(struct clients *clients, struct connection *connection)
{
    if (connection_is_closed(connection)) /* of which less is left than what follows looks at */
        return;
    connection_note_input(connection);
    enum connection_patience patience = patience_for(clients, connection);
    if (patience == connection->patience_kind)
        return;
    bounds_forget(clients, connection);
    if (patience != PATIENCE_NONE)
        begin_patience(clients, connection, patience);
}

static bool gets_on(const struct clients *clients, struct connection *connection)
{
    if (connection->patience_kind == PATIENCE_HOST)
        return !sockets_host_is_gone(connection_socket(connection), clients->options.stall_ns_max);
    if (connection->patience_kind == PATIENCE_NAME)
        return false;
    struct connection_progress before = connection->patience.seen;
    struct connection_progress now = connection_progress(connection);
    return now.commands != before.commands ||
           now.received - before.received >= PROGRESS_BYTES_MIN ||
           now.sent - before.sent >= PROGRESS_BYTES_MIN;
}

static void end_impatiently(struct clients *clients, struct connection *connection)
{
    const char *why = "";
    char address[SOCKET_NAME_SIZE];
    char patience[QUANTITY_TEXT_SIZE];
    switch (connection->patience_kind) {
    case PATIENCE_NONE:
        UNREACHABLE();
    case PATIENCE_HALF:
        clients->counters.half_commands++;
        why = "it left a command incomplete";
        break;
    case PATIENCE_ANSWER:
        clients->counters.stalled++;
        why = "it read no replies while more commands were pending";
        break;
    case PATIENCE_HOST:
        clients->counters.vanished++;
        why = "its host acknowledged nothing";
        break;
    case PATIENCE_NAME:
        clients->counters.rejected++;
        why = "it did not authenticate";
        break;
    }
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->port->eviction.stall_lines, REPORT_WARN, "clients",
                   "client %llu at %s disconnected: for %s (client-stall-timeout) %s",
                   (unsigned long long)connection->id, address,
                   quantity_format_duration(clients->options.stall_ns_max, patience), why);
    port_close(clients, connection, END_STALLED);
}

static void look_at_patience(struct clients *clients)
{
    struct connection *connection;
    while ((connection = clients->port->eviction.patient_first) != NULL &&
           connection->patience.ends_ns <= clients->now_ns) {
        enum connection_patience patience = connection->patience_kind;
        if (!gets_on(clients, connection)) {
            end_impatiently(clients, connection);
            continue;
        }
        bounds_forget(clients, connection);
        begin_patience(clients, connection, patience);
    }
}

/* ---- memory ---- */

static u64 exempt_bytes(const struct clients *clients, const struct connection *connection,
                        const struct replies_measures *measures)
{
    bool is_reading = (connection->interest & EPOLLOUT) == 0 ||
                      clients->now_ns - connection->drained_ns < READING_NS;
    return is_reading ? measures->popped_memory : 0;
}

/* What the end of this one would be worth. */
static u64 weight(const struct clients *clients, struct connection *connection)
{
    const struct replies_measures measures = replies_measure(&connection->replies);
    u64 bytes = measures.memory - measures.flying_memory;
    bytes -= u64_min(bytes, exempt_bytes(clients, connection, &measures));
    if (bytes < EVICTABLE_MIN)
        return 0;
    if (connection->replies.wait == WAIT_TURN) /* the delay is not the client's */
        return bytes;
    u64 active_ns = connection->active_ns;
    if (connection_is_streaming(connection)) /* it makes progress by reading alone */
        active_ns = u64_max(active_ns, connection->drained_ns);
    return bytes * (1 + (clients->now_ns - active_ns) / NS_PER_S);
}

/* Of `heaviest`, which may be NULL, and the list that begins with `first`. */
static struct connection *find_heaviest(const struct clients *clients, struct connection *first,
                                        struct connection *heaviest)
{
    u64 most = heaviest != NULL ? weight(clients, heaviest) : 0;
    for (struct connection *at = first; at != NULL; at = at->next) {
        u64 its = weight(clients, at);
        if (its == 0)
            continue;
        bool spared = at->modes.no_evict && heaviest != NULL && !heaviest->modes.no_evict;
        bool instead = heaviest != NULL && heaviest->modes.no_evict && !at->modes.no_evict;
        if (instead || (!spared && its > most)) {
            heaviest = at;
            most = its;
        }
    }
    return heaviest;
}

static void evict(struct clients *clients, struct connection *connection)
{
    char address[SOCKET_NAME_SIZE];
    char all[QUANTITY_TEXT_SIZE];
    clients->counters.evicted++;
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->port->eviction.memory_lines, REPORT_WARN, "clients",
                   "client %llu at %s evicted: total client memory exceeds %s "
                   "(clients-memory-bytes); it holds %llu bytes, no command accepted for %llu s",
                   (unsigned long long)connection->id, address,
                   quantity_format_bytes(clients->account.memory_max, all),
                   (unsigned long long)connection_memory(connection),
                   (unsigned long long)((clients->now_ns - connection->active_ns) / NS_PER_S));
    port_close(clients, connection, END_MEMORY);
    connection_drop_input(connection); /* now, for the account says whether more have to go */
    push_trim(&clients->feeds.push);
}

static void look_at_memory(struct clients *clients)
{
    u64 max = clients->account.memory_max;
    u64 wanted = clients->port->eviction.continues ? max - max / 8 : max;
    clients->port->eviction.continues = false;
    push_trim(&clients->feeds.push); /* no client is evicted for a message that has been sent */
    u64 before = atomic_load(&clients->account.memory);
    if (before <= wanted)
        return;
    u64 exempt = 0;
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        const struct replies_measures measures = replies_measure(&at->replies);
        exempt += exempt_bytes(clients, at, &measures);
    }
    /* Replies that arrive from now on may be exempt too, and are left to the next round. */
    for (u32 i = 0; u64_min(before, atomic_load(&clients->account.memory)) > wanted + exempt; i++) {
        struct connection *connection = find_heaviest(clients, clients->connections, NULL);
        connection = find_heaviest(clients, clients->port->gateways.links, connection);
        if (connection == NULL)
            return;
        if (i == EVICTIONS_MAX) {
            clients->port->eviction.continues = true;
            return;
        }
        wanted = max - max / 8;
        evict(clients, connection);
    }
}

/* Whether a burst is over whose memory the heap may still have. */
static bool trim_is_due(const struct clients *clients)
{
    u64 memory = atomic_load(&clients->account.memory);
    return clients->port->eviction.memory_peak >= MEMORY_TRIM_MIN &&
           memory < clients->port->eviction.memory_peak / 4;
}

/* Trimming makes who allocates wait, so it waits itself until nobody has asked for anything for a
 * while. */
static void look_at_rest(struct clients *clients)
{
    u64 memory = atomic_load_explicit(&clients->account.memory, memory_order_relaxed);
    clients->port->eviction.memory_peak = u64_max(clients->port->eviction.memory_peak, memory);
    if (!trim_is_due(clients) ||
        clients->now_ns - clients->port->eviction.heard_ns < MEMORY_TRIM_REST_NS)
        return;
    clients->port->eviction.memory_peak = memory;
    memory_trim();
}

void bounds_work(struct clients *clients)
{
    look_at_patience(clients);
    look_at_memory(clients);
    look_at_rest(clients);
}

int bounds_timeout_ms(struct clients *clients)
{
    if (clients->port->eviction.continues)
        return 0;
    u64 ends_ns = UINT64_MAX;
    if (clients->port->eviction.patient_first != NULL)
        ends_ns = clients->port->eviction.patient_first->patience.ends_ns;
    if (trim_is_due(clients))
        ends_ns = u64_min(ends_ns, u64_max(clients->port->eviction.heard_ns + MEMORY_TRIM_REST_NS,
                                           clients->now_ns + NS_PER_MS));
    return ends_ns == UINT64_MAX ? -1 : poller_timeout_ms(ends_ns, clients->now_ns);
}

/* ---- hosts that have too many ---- */

const char *bounds_refuse_host(struct clients *clients)
{
    REPORT_LIMITED(clients->report, &clients->lines.denials, REPORT_WARN, "clients",
                   "a client was refused: its address has %u connections already "
                   "(max-clients-per-address)",
                   clients->port->hosts.connections_max);
    return "-ERR max number of clients per address reached (max-clients-per-address)\r\n";
}

/* ---- hosts that are gone ---- */

void bounds_tune(const struct clients *clients, int fd)
{
    u64 patience_s = u64_max(clients->options.stall_ns_max / NS_PER_S, 1);
    sockets_tune(fd, patience_s, u64_max(patience_s / TCP_KEEPALIVE_COUNT, 1));
}

void bounds_note_failure(struct clients *clients, struct connection *connection)
{
    if (sockets_has_timed_out(connection->replies.fd))
        clients->counters.vanished++;
}
