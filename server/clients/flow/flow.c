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
    struct flow_queue *queue = connection->turn.queue;
    if (queue == NULL)
        return;
    struct connection *previous = connection->turn.previous;
    struct connection *next = connection->turn.next;
    *(previous != NULL ? &previous->turn.next : &queue->first) = next;
    *(next != NULL ? &next->turn.previous : &queue->last) = previous;
    queue->count--;
    connection->turn.queue = NULL;
}

static void join_queue(const struct flow *flow, struct flow_queue *queue,
                       struct connection *connection)
{
    if (connection->turn.queue == queue)
        return;
    leave_queue(connection);
    connection->turn.queue = queue;
    if (connection->turn.queued_ns == 0)
        connection->turn.queued_ns = flow->now_ns;
    connection->turn.previous = queue->last;
    connection->turn.next = NULL;
    *(queue->last != NULL ? &queue->last->turn.next : &queue->first) = connection;
    queue->last = connection;
    queue->count++;
}

static struct connection *release_first(struct flow_queue *queue)
{
    struct connection *connection = queue->first;
    leave_queue(connection);
    if (connection->replies.wait == WAIT_TURN)
        replies_set_wait(&connection->replies, WAIT_OVER);
    return connection;
}

/* ---- grants ---- */

static void give_grant(struct flow *flow, u32 class, struct connection *holder)
{
    struct flow_grant *grant = &flow->grants[class];
    *grant = (struct flow_grant){.queue = grant->queue, .holder = holder, .moved_ns = flow->now_ns};
    atomic_store(&flow->account->granted[class], holder != NULL ? &holder->replies : NULL);
    if (holder == NULL)
        return;
    struct connection_progress progress = connection_progress(holder);
    grant->commands = progress.commands;
    grant->moved_bytes = progress.received + progress.sent;
}

/* A transaction counts as one command. */
static bool grant_is_used(const struct flow_grant *grant)
{
    return grant->is_used ||
           (grant->holder->commands != grant->commands && grant->holder->transaction == NULL);
}

static bool lacks_memory(const struct flow *flow, const struct connection *connection, u64 bytes)
{
    if (!account_needs_grant(flow->account, bytes))
        return false;
    for (u32 i = 0; i < SIZE_CLASSES; i++)
        if (flow->grants[i].holder == connection && !grant_is_used(&flow->grants[i]))
            return false;
    return true;
}

static void await_grant(struct flow *flow, struct connection *connection, u64 bytes)
{
    join_queue(flow, &flow->grants[account_size_class(bytes)].queue, connection);
}

static bool awaits_window(const struct flow *flow, const struct connection *connection)
{
    return connection->turn.queue == &flow->lanes[LANE_LOG].queue ||
           connection->turn.queue == &flow->lanes[LANE_READS].queue;
}

static bool grant_is_over(struct flow *flow, u32 class)
{
    struct flow_grant *grant = &flow->grants[class];
    struct connection *holder = grant->holder;
    const struct replies_measures measures = replies_measure(&holder->replies);
    grant->is_used = grant_is_used(grant);
    if (grant->is_used && grant->end == 0)
        grant->end = holder->replies.end;
    bool is_in_flight = measures.flying_memory > 0;
    bool awaits_server = grant->is_used ? is_in_flight && measures.first_slot < grant->end
                                        : is_in_flight || awaits_window(flow, holder);
    /* A logged reply can be much larger than expected. Small ones must not wait for it. */
    if (grant->is_used && !awaits_server &&
        (!account_needs_grant(flow->account, measures.output_bytes) ||
         account_size_class(measures.output_bytes) > class + 1))
        return true;
    u64 moved_bytes = holder->input.received + measures.sent_bytes;
    if (awaits_server || moved_bytes - grant->moved_bytes >= GRANT_BYTES_MIN) {
        grant->moved_bytes = moved_bytes;
        grant->moved_ns = flow->now_ns;
    }
    return flow->now_ns - grant->moved_ns >= GRANT_IDLE_NS;
}

/* ---- admission ---- */

void flow_init(struct flow *flow, struct account *account, u64 window_bytes_max)
{
    flow->account = account;
    for (u32 i = 0; i < LANE_COUNT; i++)
        flow_window_init(&flow->lanes[i].window, window_bytes_max);
}

void flow_forget(struct flow *flow, struct connection *connection)
{
    leave_queue(connection);
    for (u32 i = 0; i < SIZE_CLASSES; i++)
        if (flow->grants[i].holder == connection)
            give_grant(flow, i, NULL);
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
        await_grant(flow, connection, reply_bytes);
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
    for (u32 i = 0; i < SIZE_CLASSES; i++)
        flow->grants[i].is_used |= flow->grants[i].holder == connection;
}

static bool has_room_to_read_ahead(const struct account *account)
{
    return account->memory < account_short_from(account) + account->memory_max / 8 * 3;
}

size_t flow_input_reservation(const struct connection *connection)
{
    size_t held = connection_unparsed(connection);
    if (held < RESERVATION_FROM || connection->input.parser == NULL)
        return 0;
    size_t announced = resp_parser_announced(connection->input.parser);
    if (announced <= held || held < announced / RESERVATION_PART)
        return 0;
    return connection->input.start + announced + SCRATCH_SIZE;
}

/* What the connection will hold after its next read; 0: it has that memory already. */
static u64 input_need(const struct connection *connection)
{
    const struct input *input = &connection->input;
    size_t reservation = flow_input_reservation(connection);
    if (reservation != 0 && reservation <= input->bytes.capacity)
        return 0;
    return u64_max(reservation, input->bytes.size) - input->start +
           transaction_memory(connection->transaction);
}

bool flow_may_read(struct flow *flow, struct connection *connection)
{
    if (connection->replies.wait == WAIT_NOTHING) {
        const struct resp_parser *parser = connection->input.parser;
        u64 bytes = input_need(connection);
        if (connection->replies.deferrals.count > 0 || !lacks_memory(flow, connection, bytes))
            return true;
        await_grant(flow, connection,
                    u64_max(bytes, parser != NULL ? resp_parser_announced(parser) : 0));
        replies_set_wait(&connection->replies, WAIT_TURN);
        return false;
    }
    if (connection->replies.wait != WAIT_OUTPUT || (connection->interest & EPOLLOUT) == 0 ||
        connection->replies.link != LINK_UP)
        return false;
    if (has_room_to_read_ahead(flow->account))
        return true;
    if (connection->turn.queue == NULL)
        join_queue(flow, &flow->for_read_ahead, connection);
    return false;
}

/* ---- rounds ---- */

static void refuse_waiting(const struct flow_queue *queue, u64 queued_by_ns)
{
    for (struct connection *at = queue->first; at != NULL; at = at->turn.next) {
        if (at->turn.queued_ns <= queued_by_ns && !replies_refuse_pipeline(&at->replies, NULL))
            replies_begin_refusing(&at->replies, COMMAND_LEADER_LOST);
    }
}

void flow_update(struct flow *flow, u64 leader_wait_ns, u64 now_ns)
{
    flow->now_ns = now_ns;
    flow->released = 0;
    for (u32 i = 0; i < LANE_COUNT; i++) {
        struct flow_lane *lane = &flow->lanes[i];
        const struct lane_totals *totals = &flow->account->done[i];
        u64 succeeded = atomic_load(&totals->succeeded);
        u64 failed = atomic_load(&totals->failed);
        if (succeeded != lane->window.done.commands - lane->failed) {
            lane->succeeded_ns = now_ns;
        } else if (failed != lane->failed && now_ns - lane->succeeded_ns >= leader_wait_ns) {
            refuse_waiting(&lane->queue, now_ns - leader_wait_ns);
            for (u32 class = 0; class < SIZE_CLASSES; class += 1)
                refuse_waiting(&flow->grants[class].queue, now_ns - leader_wait_ns);
        }
        lane->failed = failed;
        struct window_load done = {succeeded + failed, atomic_load(&totals->bytes)};
        flow_window_update(&lane->window, done, lane->queue.count > 0, flow->period_ns, now_ns);
        lane->window.limit.bytes =
            u64_min(lane->window.limit.bytes, flow->account->memory_max / WINDOW_MEMORY_PART);
    }
}

static struct connection *next_for_window(struct flow_lane *lane, bool refuses_all)
{
    struct connection *first = lane->queue.first;
    const struct flow_window *window = &lane->window;
    if (first == NULL)
        return NULL;
    if (!refuses_all && !replies_refuse_pipeline(&first->replies, NULL) &&
        !flow_window_is_open(window))
        return NULL;
    lane->turn = first;
    lane->turn_end.commands =
        window->sent.commands + window->limit.commands / lane->queue.count + 1;
    lane->turn_end.bytes = window->sent.bytes + window->limit.bytes / lane->queue.count + 1;
    return release_first(&lane->queue);
}

static struct connection *next_for_memory(struct flow *flow)
{
    for (u32 i = 0; i < SIZE_CLASSES; i++)
        if (flow->grants[i].holder != NULL && grant_is_over(flow, i))
            give_grant(flow, i, NULL);
    if (flow->released++ >= RELEASES_MAX)
        return NULL;
    for (u32 i = 0; i < SIZE_CLASSES; i++) {
        struct flow_grant *grant = &flow->grants[i];
        if (grant->queue.count == 0)
            continue;
        if (grant->holder == NULL)
            give_grant(flow, i, grant->queue.first);
        else if (account_is_short(flow->account))
            continue;
        return release_first(&grant->queue);
    }
    if (flow->for_read_ahead.count > 0 && has_room_to_read_ahead(flow->account))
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
        const struct lane_totals *totals = &flow->account->done[i];
        if (lane->queue.count == 0)
            continue;
        /* A reply that the check below misses finds the flag set. */
        atomic_store(&flow->wants_wake, true);
        if (flow_window_is_open(&lane->window) ||
            totals->succeeded + totals->failed != lane->window.done.commands)
            return 0;
    }
    u32 waiting = flow->for_read_ahead.count;
    for (u32 i = 0; i < SIZE_CLASSES; i++)
        waiting += flow->grants[i].queue.count;
    return waiting > 0 ? MEMORY_CHECK_MS : -1;
}

bool flow_wants_wake(struct flow *flow)
{
    return atomic_load(&flow->wants_wake) && atomic_exchange(&flow->wants_wake, false);
}
