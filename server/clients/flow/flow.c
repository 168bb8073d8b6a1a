/* flow.c - see flow.h. */
#include "server/clients/flow/flow.h"

#include "common/sockets.h"
#include "server/clients/connection/transaction.h"

/* A client keeps the grant while it moves GRANT_BYTES_MIN in this time. */
#define GRANT_IDLE_NS (100 * NS_PER_MS)

enum {
    WINDOW_MEMORY_PART = 8, /* commands in flight count as client memory, and must not fill it */
    GRANT_BYTES_MIN = 16 * 1024,
    RESERVATION_PART = 32, /* of an argument must have arrived: announcing it costs nothing */
    RESERVATION_FROM = 512 * 1024,
    MEMORY_CHECK_MS = 2, /* other threads free memory without waking the port */
    RELEASES_MAX = 16    /* per round, so that the account shows their effect before more follow */
};

/* ---- queues ---- */

static void leave_queue(struct connection *connection)
{
    struct flow_queue *queue = connection->queue;
    if (queue == NULL)
        return;
    struct connection *previous = connection->queue_previous;
    struct connection *next = connection->queue_next;
    *(previous != NULL ? &previous->queue_next : &queue->first) = next;
    *(next != NULL ? &next->queue_previous : &queue->last) = previous;
    queue->count--;
    connection->queue = NULL;
}

static void join_queue(const struct flow *flow, struct flow_queue *queue,
                       struct connection *connection)
{
    if (connection->queue == queue)
        return;
    leave_queue(connection);
    connection->queue = queue;
    if (connection->queued_ns == 0)
        connection->queued_ns = flow->now_ns;
    connection->queue_previous = queue->last;
    connection->queue_next = NULL;
    *(queue->last != NULL ? &queue->last->queue_next : &queue->first) = connection;
    queue->last = connection;
    queue->count++;
}

static struct connection *release_first(struct flow_queue *queue)
{
    struct connection *connection = queue->first;
    leave_queue(connection);
    if (connection->wait == WAIT_TURN)
        connection_set_wait(connection, WAIT_OVER);
    return connection;
}

/* ---- the grant ---- */

static void give_grant(struct flow *flow, struct connection *holder)
{
    flow->grant = (struct flow_grant){.holder = holder, .moved_ns = flow->now_ns};
    atomic_store(&flow->bounds->granted, holder);
    if (holder == NULL)
        return;
    struct connection_progress progress = connection_progress(holder);
    flow->grant.commands = progress.commands;
    flow->grant.moved_bytes = progress.received + progress.sent;
}

/* A transaction counts as one command. */
static bool grant_is_used(const struct flow_grant *grant)
{
    return grant->is_used ||
           (grant->holder->commands != grant->commands && grant->holder->transaction == NULL);
}

static bool lacks_memory(const struct flow *flow, const struct connection *connection, u64 bytes)
{
    return connection_needs_grant(flow->bounds, bytes) &&
           (flow->grant.holder != connection || grant_is_used(&flow->grant));
}

static bool awaits_window(const struct flow *flow, const struct connection *connection)
{
    return connection->queue == &flow->lanes[LANE_LOG].queue ||
           connection->queue == &flow->lanes[LANE_READS].queue;
}

static bool grant_is_over(struct flow *flow)
{
    struct flow_grant *grant = &flow->grant;
    struct connection *holder = grant->holder;
    struct connection_progress progress = connection_progress(holder);
    grant->is_used = grant_is_used(grant);
    if (grant->is_used && grant->end == 0)
        grant->end = holder->end; /* only this thread changes it */
    bool awaits_server = grant->is_used ? connection_awaits_server(holder, grant->end)
                                        : connection_awaits_server(holder, UINT64_MAX) ||
                                              awaits_window(flow, holder);
    if (grant->is_used && !awaits_server &&
        !connection_needs_grant(flow->bounds, connection_unread(holder)))
        return true;
    u64 moved_bytes = progress.received + progress.sent;
    if (awaits_server || moved_bytes - grant->moved_bytes >= GRANT_BYTES_MIN) {
        grant->moved_bytes = moved_bytes;
        grant->moved_ns = flow->now_ns;
    }
    return flow->now_ns - grant->moved_ns >= GRANT_IDLE_NS;
}

/* ---- admission ---- */

void flow_init(struct flow *flow, struct connection_bounds *bounds, u64 window_bytes_max)
{
    flow->bounds = bounds;
    for (u32 i = 0; i < LANE_COUNT; i++)
        flow_window_init(&flow->lanes[i].window, window_bytes_max);
}

void flow_forget(struct flow *flow, struct connection *connection)
{
    leave_queue(connection);
    if (flow->grant.holder == connection)
        give_grant(flow, NULL);
}

static bool has_turn(const struct flow_lane *lane, const struct connection *connection)
{
    const struct window_load *sent = &lane->window.sent;
    return lane->queue.count == 0 ||
           (lane->turn == connection && sent->commands < lane->turn_end.commands &&
            sent->bytes < lane->turn_end.bytes);
}

bool flow_admits(struct flow *flow, struct connection *connection, enum lane lane, u64 reply_bytes)
{
    struct flow_lane *own = &flow->lanes[lane];
    if (lacks_memory(flow, connection, reply_bytes))
        join_queue(flow, &flow->for_grant, connection);
    else if (!flow_window_is_open(&own->window) || !has_turn(own, connection))
        join_queue(flow, &own->queue, connection);
    else
        return true;
    return false;
}

void flow_note_sent(struct flow *flow, const struct command *command)
{
    struct flow_window *window = &flow->lanes[lane_of(command->class)].window;
    window->sent.commands++;
    window->sent.bytes += (u64)COMMAND_SIZE + command->body.size + command->answer_size;
}

void flow_note_retry(struct flow *flow, const struct connection *connection)
{
    if (flow->grant.holder == connection)
        flow->grant.is_used = true;
}

static bool has_room_to_read_ahead(const struct connection_bounds *bounds)
{
    return bounds->memory < connection_short_from(bounds) + bounds->memory_max / 8 * 3;
}

size_t flow_input_reservation(const struct connection *connection)
{
    size_t held = connection->input.size - connection->input_start;
    if (held < RESERVATION_FROM || connection->parser == NULL)
        return 0;
    size_t announced = resp_parser_announced(connection->parser);
    if (announced <= held || held < announced / RESERVATION_PART)
        return 0;
    return connection->input_start + announced + SCRATCH_SIZE;
}

static bool lacks_memory_for_input(const struct flow *flow, const struct connection *connection)
{
    size_t reservation = flow_input_reservation(connection);
    if (reservation != 0 && reservation <= connection->input.capacity)
        return false;
    u64 bytes = u64_max(reservation, connection->input.size) - connection->input_start;
    return lacks_memory(flow, connection, bytes + transaction_memory(connection->transaction));
}

bool flow_may_read(struct flow *flow, struct connection *connection)
{
    if (connection->wait == WAIT_NOTHING) {
        if (connection->deferred > 0 || !lacks_memory_for_input(flow, connection))
            return true;
        join_queue(flow, &flow->for_grant, connection);
        connection_set_wait(connection, WAIT_TURN);
        return false;
    }
    if (connection->wait != WAIT_OUTPUT || (connection->interest & EPOLLOUT) == 0 ||
        connection->hung_up)
        return false;
    if (has_room_to_read_ahead(flow->bounds))
        return true;
    if (connection->queue == NULL)
        join_queue(flow, &flow->for_read_ahead, connection);
    return false;
}

/* ---- rounds ---- */

static void refuse_waiting(const struct flow_queue *queue, u64 queued_by_ns)
{
    for (struct connection *at = queue->first; at != NULL; at = at->queue_next) {
        if (at->queued_ns <= queued_by_ns && at->refusal == NULL)
            at->refusal = failure_words(COMMAND_LEADER_LOST);
    }
}

void flow_update(struct flow *flow, u64 leader_wait_ns, u64 now_ns)
{
    flow->now_ns = now_ns;
    flow->released = 0;
    for (u32 i = 0; i < LANE_COUNT; i++) {
        struct flow_lane *lane = &flow->lanes[i];
        const struct lane_totals *totals = &flow->bounds->done[i];
        u64 succeeded = atomic_load(&totals->succeeded);
        u64 failed = atomic_load(&totals->failed);
        if (succeeded != lane->window.done.commands - lane->failed) {
            lane->succeeded_ns = now_ns;
        } else if (failed != lane->failed && now_ns - lane->succeeded_ns >= leader_wait_ns) {
            refuse_waiting(&lane->queue, now_ns - leader_wait_ns);
            refuse_waiting(&flow->for_grant, now_ns - leader_wait_ns);
        }
        lane->failed = failed;
        struct window_load done = {succeeded + failed, atomic_load(&totals->bytes)};
        flow_window_update(&lane->window, done, lane->queue.count > 0, flow->period_ns, now_ns);
        lane->window.limit.bytes =
            u64_min(lane->window.limit.bytes, flow->bounds->memory_max / WINDOW_MEMORY_PART);
    }
}

static struct connection *next_for_window(struct flow_lane *lane, bool refuses_all)
{
    struct connection *first = lane->queue.first;
    const struct flow_window *window = &lane->window;
    if (first == NULL)
        return NULL;
    if (!refuses_all && first->refusal == NULL && !flow_window_is_open(window))
        return NULL;
    lane->turn = first;
    lane->turn_end.commands =
        window->sent.commands + window->limit.commands / lane->queue.count + 1;
    lane->turn_end.bytes = window->sent.bytes + window->limit.bytes / lane->queue.count + 1;
    return release_first(&lane->queue);
}

static struct connection *next_for_memory(struct flow *flow)
{
    if (flow->grant.holder != NULL && grant_is_over(flow))
        give_grant(flow, NULL);
    if (flow->released++ >= RELEASES_MAX)
        return NULL;
    if (flow->for_grant.count > 0 && flow->grant.holder == NULL) {
        give_grant(flow, flow->for_grant.first);
        return release_first(&flow->for_grant);
    }
    if (flow->for_grant.count > 0 && !connection_memory_is_short(flow->bounds))
        return release_first(&flow->for_grant);
    if (flow->for_read_ahead.count > 0 && has_room_to_read_ahead(flow->bounds))
        return release_first(&flow->for_read_ahead);
    return NULL;
}

struct connection *flow_next_turn(struct flow *flow, bool refuses_all)
{
    struct connection *next = NULL;
    for (u32 i = 0; i < LANE_COUNT; i++) {
        flow->lanes[i].turn = NULL;
        if (next == NULL)
            next = next_for_window(&flow->lanes[i], refuses_all);
    }
    return next != NULL ? next : next_for_memory(flow);
}

int flow_timeout_ms(struct flow *flow)
{
    for (u32 i = 0; i < LANE_COUNT; i++) {
        const struct flow_lane *lane = &flow->lanes[i];
        const struct lane_totals *totals = &flow->bounds->done[i];
        if (lane->queue.count == 0)
            continue;
        /* A reply that the check below misses finds the flag set. */
        atomic_store(&flow->wants_wake, true);
        if (flow_window_is_open(&lane->window) ||
            totals->succeeded + totals->failed != lane->window.done.commands)
            return 0;
    }
    return flow->for_grant.count + flow->for_read_ahead.count > 0 ? MEMORY_CHECK_MS : -1;
}

bool flow_wants_wake(struct flow *flow)
{
    return atomic_load(&flow->wants_wake) && atomic_exchange(&flow->wants_wake, false);
}
