/* checks.c - see checks.h. */
#include "server/clients/requests/checks.h"

#include "server/clients/requests/gateway_entries.h"
#include "server/clients/requests/readonly.h"

static struct allowance begin_row(struct clients *clients, struct connection *connection,
                                  enum connection_take take, u32 reply_bytes_max)
{
    dispatch_row_ends(clients);
    struct allowance allowance = replies_may_take(&connection->replies, take, reply_bytes_max);
    clients->batch.row = (struct row){.connection = connection,
                                      .take = take,
                                      .left = allowance.count,
                                      .logged_data_left = allowance.logged_data,
                                      .reply_bytes_max = reply_bytes_max};
    return allowance;
}

static bool may_take(struct clients *clients, struct connection *connection,
                     enum connection_take take, u32 reply_bytes_max)
{
    struct row *row = &clients->batch.row;
    if ((row->left == 0 || row->take != take) &&
        begin_row(clients, connection, take, reply_bytes_max).count == 0)
        return false;
    row->left--;
    return true;
}

bool checks_may_take(struct clients *clients, struct connection *connection,
                     enum connection_take take)
{
    return may_take(clients, connection, take, take == TAKE_WRITE ? UINT32_MAX : 0);
}

static bool row_has_room_for_data(const struct row *row, u32 reply_bytes_max)
{
    return row->logged_data_left > 0 && reply_bytes_max <= row->reply_bytes_max;
}

/* Once clients_stop has returned the server may be gone, and its liveness with it. */
static bool server_logs_reads(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    return !service_is_stopped(&clients->service) && liveness != NULL &&
           atomic_load_explicit(&liveness->logs_reads, memory_order_relaxed);
}

/* As checks_may_take, for a read that can be logged. If it follows a write in flight, it joins a
 * row of writes and `*is_logged` is set. */
static bool may_take_read(struct clients *clients, struct connection *connection,
                          u32 reply_bytes_max, bool *is_logged)
{
    struct row *row = &clients->batch.row;
    if (!server_logs_reads(clients))
        return checks_may_take(clients, connection, TAKE_READ);
    bool continues = row->take == TAKE_READ ||
                     (row->take == TAKE_WRITE && row_has_room_for_data(row, reply_bytes_max));
    if (row->left == 0 || !continues) {
        struct allowance allowance = begin_row(clients, connection, TAKE_READ, reply_bytes_max);
        if (allowance.count == 0)
            return false;
        if (allowance.logged > 0) {
            row->take = TAKE_WRITE;
            row->left = allowance.logged;
        }
    }
    *is_logged = row->take == TAKE_WRITE;
    row->logged_data_left -= *is_logged;
    row->left--;
    return true;
}

/* As checks_may_take, for a write. */
static bool may_take_write(struct clients *clients, struct connection *connection,
                           u32 reply_bytes_max)
{
    struct row *row = &clients->batch.row;
    if (reply_bytes_max != 0 && !row_has_room_for_data(row, reply_bytes_max))
        row->left = 0;
    if (!may_take(clients, connection, TAKE_WRITE, reply_bytes_max))
        return false;
    row->logged_data_left -= reply_bytes_max != 0;
    return true;
}

bool checks_has_turn(struct clients *clients, struct connection *connection, enum lane lane,
                     enum reply_kind kind)
{
    if (lane == LANE_LOG && connection_is_lane(connection) && !gateway_may_log(connection))
        return false;
    /* A read is deferred if its reply turns out large, so it waits for no grant on a guess. */
    u64 bytes = lane == LANE_LOG ? replies_expected_bytes(&connection->replies, lane, kind) : 0;
    if (flow_admits(&clients->flow, connection, lane, bytes))
        return true;
    replies_set_wait(&connection->replies, WAIT_TURN);
    return false;
}

bool checks_may_read_transaction(struct clients *clients, struct connection *connection,
                                 bool *is_logged)
{
    *is_logged = false;
    return may_take_read(clients, connection, UINT32_MAX, is_logged) &&
           checks_has_turn(clients, connection, *is_logged ? LANE_LOG : LANE_READS, REPLY_DATA);
}

/* The connection's own writes may still be in flight. */
static u32 string_bytes_max(const struct clients *clients, const struct connection *connection)
{
    const struct kv_view *store = clients->options.store;
    if (store == NULL)
        return STRING_BYTES_UNKNOWN;
    return (u32)u64_max(atomic_load_explicit(&store->string_bytes_max, memory_order_relaxed),
                        connection->input.string_bytes_max);
}

bool checks_may_submit(struct clients *clients, struct connection *connection, bool blocks,
                       struct submission *submission)
{
    u32 bytes_max = reply_size_bound(submission->number, submission->reply_kind,
                                     string_bytes_max(clients, connection));
    bool may = blocks ? checks_may_take(clients, connection, TAKE_ALONE)
               : submission->class == COMMAND_WRITE ? may_take_write(clients, connection, bytes_max)
               : submission->then == NULL
                   ? may_take_read(clients, connection, bytes_max, &submission->logged_read)
                   : checks_may_take(clients, connection, TAKE_READ);
    if (submission->logged_read)
        submission->class = COMMAND_WRITE;
    if (!may ||
        !checks_has_turn(clients, connection, lane_of(submission->class), submission->reply_kind))
        return false;
    bool may_be_local = connection->modes.readonly && submission->class == COMMAND_READ &&
                        !blocks && submission->then == NULL;
    return !may_be_local || readonly_choose_path(clients, connection, submission);
}
