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
#include "server/clients/commands/commands.h"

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
    if (connection->patience == PATIENCE_NONE)
        return;
    if (connection->patient_previous != NULL)
        connection->patient_previous->patient_next = connection->patient_next;
    else
        clients->eviction.patient_first = connection->patient_next;
    if (connection->patient_next != NULL)
        connection->patient_next->patient_previous = connection->patient_previous;
    else
        clients->eviction.patient_last = connection->patient_previous;
    connection->patience = PATIENCE_NONE;
}

static void begin_patience(struct clients *clients, struct connection *connection,
                           enum connection_patience patience)
{
    connection->patience = (u8)patience;
    connection->patience_ends_ns = clients->now_ns + clients->options.stall_ns_max;
    connection->seen = connection_progress(connection);
    connection->patient_next = NULL;
    connection->patient_previous = clients->eviction.patient_last;
    if (clients->eviction.patient_last != NULL)
        clients->eviction.patient_last->patient_next = connection;
    else
        clients->eviction.patient_first = connection;
    clients->eviction.patient_last = connection;
}

static bool is_stranger(const struct clients *clients, const struct connection *connection)
{
    return (clients->access.guarded && connection->user == NULL) ||
           (connection->guard == GUARD_TLS && !tls_is_up(connection->tls));
}

static enum connection_patience patience_for(const struct clients *clients,
                                             struct connection *connection)
{
    enum connection_patience other =
        connection->interest & EPOLLOUT ? PATIENCE_HOST : PATIENCE_NONE;
    if (is_stranger(clients, connection))
        return PATIENCE_NAME;
    if (connection->input.size == connection->input_start || connection->end_of_input)
        return other;
    switch ((enum connection_wait)connection->wait) {
    case WAIT_NOTHING:
        return PATIENCE_HALF;
    case WAIT_OUTPUT:
        return other == PATIENCE_HOST ? PATIENCE_ANSWER : other;
    case WAIT_TURN:
    case WAIT_OVER:
    case WAIT_READS:
    case WAIT_ALL:
    case WAIT_PLACES:
    case WAIT_BLOCKED:
        break; /* for us */
    }
    return other;
}

void bounds_note(struct clients *clients, struct connection *connection)
{
    if (connection->closed) /* of which less is left than what follows looks at */
        return;
    bool nothing = connection->input.size == connection->input_start &&
                   connection->patience == PATIENCE_NONE && connection->input_noted == 0 &&
                   connection->transaction == NULL && connection->listens.memory == 0 &&
                   connection->blocked == NULL && connection->tracked == NULL &&
                   (connection->interest & EPOLLOUT) == 0 && !is_stranger(clients, connection);
    if (nothing)
        return;
    connection_note_input(connection);
    enum connection_patience patience = patience_for(clients, connection);
    if (patience == connection->patience)
        return;
    bounds_forget(clients, connection);
    if (patience != PATIENCE_NONE)
        begin_patience(clients, connection, patience);
}

static bool gets_on(const struct clients *clients, struct connection *connection)
{
    if (connection->patience == PATIENCE_HOST)
        return !sockets_host_is_gone(connection->fd, clients->options.stall_ns_max);
    if (connection->patience == PATIENCE_NAME)
        return false;
    struct connection_progress before = connection->seen;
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
    switch ((enum connection_patience)connection->patience) {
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
    REPORT_LIMITED(clients->report, &clients->eviction.stall_lines, REPORT_WARN, "clients",
                   "client %llu at %s disconnected: for %s (client-stall-timeout) %s",
                   (unsigned long long)connection->id, address,
                   quantity_format_duration(clients->options.stall_ns_max, patience), why);
    port_close(clients, connection);
}

static void look_at_patience(struct clients *clients)
{
    struct connection *connection;
    while ((connection = clients->eviction.patient_first) != NULL &&
           connection->patience_ends_ns <= clients->now_ns) {
        enum connection_patience patience = (enum connection_patience)connection->patience;
        if (!gets_on(clients, connection)) {
            end_impatiently(clients, connection);
            continue;
        }
        bounds_forget(clients, connection);
        begin_patience(clients, connection, patience);
    }
}

/* ---- memory ---- */

static u64 exempt_bytes(const struct clients *clients, struct connection *connection)
{
    bool is_reading = (connection->interest & EPOLLOUT) == 0 ||
                      clients->now_ns - connection->drained_ns < READING_NS;
    return is_reading ? connection_popped(connection) : 0;
}

/* What the end of this one would be worth. */
static u64 weight(const struct clients *clients, struct connection *connection)
{
    u64 bytes = connection_evictable(connection);
    bytes -= u64_min(bytes, exempt_bytes(clients, connection));
    if (bytes < EVICTABLE_MIN)
        return 0;
    if (connection->wait == WAIT_TURN) /* the delay is not the client's */
        return bytes;
    return bytes * (1 + (clients->now_ns - connection->active_ns) / NS_PER_S);
}

static struct connection *find_heaviest(const struct clients *clients)
{
    struct connection *heaviest = NULL;
    u64 most = 0;
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        u64 its = weight(clients, at);
        if (its == 0)
            continue;
        bool spared = at->no_evict && heaviest != NULL && !heaviest->no_evict;
        bool instead = heaviest != NULL && heaviest->no_evict && !at->no_evict;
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
    REPORT_LIMITED(clients->report, &clients->eviction.memory_lines, REPORT_WARN, "clients",
                   "client %llu at %s evicted: total client memory exceeds %s "
                   "(clients-memory-bytes); it holds %llu bytes, no command accepted for %llu s",
                   (unsigned long long)connection->id, address,
                   quantity_format_bytes(clients->bounds.memory_max, all),
                   (unsigned long long)connection_memory(connection),
                   (unsigned long long)((clients->now_ns - connection->active_ns) / NS_PER_S));
    port_close(clients, connection);
    connection_drop_input(connection); /* now, for the account says whether more have to go */
    connection_note_input(connection);
}

static void look_at_memory(struct clients *clients)
{
    u64 max = clients->bounds.memory_max;
    u64 wanted = clients->eviction.continues ? max - max / 8 : max;
    clients->eviction.continues = false;
    u64 before = atomic_load(&clients->bounds.memory);
    if (before <= wanted)
        return;
    u64 exempt = 0;
    for (struct connection *at = clients->connections; at != NULL; at = at->next)
        exempt += exempt_bytes(clients, at);
    /* Replies that arrive from now on may be exempt too, and are left to the next round. */
    for (u32 i = 0; u64_min(before, atomic_load(&clients->bounds.memory)) > wanted + exempt; i++) {
        struct connection *connection = find_heaviest(clients);
        if (connection == NULL)
            return;
        if (i == EVICTIONS_MAX) {
            clients->eviction.continues = true;
            return;
        }
        wanted = max - max / 8;
        evict(clients, connection);
    }
}

/* Whether a burst is over whose memory the heap may still have. */
static bool trim_is_due(const struct clients *clients)
{
    u64 memory = atomic_load(&clients->bounds.memory);
    return clients->eviction.memory_peak >= MEMORY_TRIM_MIN &&
           memory < clients->eviction.memory_peak / 4;
}

/* Trimming makes who allocates wait, so it waits itself until nobody has asked for anything for a
 * while. */
static void look_at_rest(struct clients *clients)
{
    u64 memory = atomic_load_explicit(&clients->bounds.memory, memory_order_relaxed);
    clients->eviction.memory_peak = u64_max(clients->eviction.memory_peak, memory);
    if (!trim_is_due(clients) || clients->now_ns - clients->eviction.heard_ns < MEMORY_TRIM_REST_NS)
        return;
    clients->eviction.memory_peak = memory;
    memory_trim();
}

void bounds_work(struct clients *clients)
{
    look_at_patience(clients);
    look_at_memory(clients);
    look_at_rest(clients);
}

int bounds_timeout_ms(const struct clients *clients)
{
    if (clients->eviction.continues)
        return 0;
    u64 ends_ns = UINT64_MAX;
    if (clients->eviction.patient_first != NULL)
        ends_ns = clients->eviction.patient_first->patience_ends_ns;
    if (trim_is_due(clients))
        ends_ns = u64_min(ends_ns, u64_max(clients->eviction.heard_ns + MEMORY_TRIM_REST_NS,
                                           clients->now_ns + NS_PER_MS));
    if (ends_ns == UINT64_MAX)
        return -1;
    return ends_ns <= clients->now_ns ? 0 : (int)((ends_ns - clients->now_ns) / NS_PER_MS) + 1;
}

/* ---- hosts that have too many ---- */

void bounds_refuse_host(struct clients *clients, int fd)
{
    static const char text[] =
        "-ERR max number of clients per address reached (max-clients-per-address)\r\n";
    (void)sockets_send(fd, text, sizeof(text) - 1);
    sockets_close(fd);
    clients->counters.rejected++;
    REPORT_LIMITED(clients->report, &clients->lines.denials, REPORT_WARN, "clients",
                   "a client was refused: its address has %u connections already "
                   "(max-clients-per-address)",
                   clients->hosts.connections_max);
}

/* ---- hosts that are gone ---- */

void bounds_tune(const struct clients *clients, int fd)
{
    u64 patience_s = u64_max(clients->options.stall_ns_max / NS_PER_S, 1);
    sockets_tune(fd, patience_s, u64_max(patience_s / TCP_KEEPALIVE_COUNT, 1));
}

void bounds_note_failure(struct clients *clients, struct connection *connection)
{
    if (sockets_has_timed_out(connection->fd))
        clients->counters.vanished++;
}
