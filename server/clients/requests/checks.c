/* checks.c - see checks.h. */
#include "server/clients/requests/checks.h"

static struct allowance begin_row(struct clients *clients, struct connection *connection,
                                  enum connection_take take)
{
    dispatch_row_ends(clients);
    struct allowance allowance = replies_may_take(&connection->replies, take);
    clients->batch.row = (struct row){.connection = connection,
                                      .take = take,
                                      .left = allowance.count,
                                      .logged_data_left = allowance.logged_data};
    return allowance;
}

bool checks_may_take(struct clients *clients, struct connection *connection,
                     enum connection_take take)
{
    struct row *row = &clients->batch.row;
    if ((row->left == 0 || row->take != take) && begin_row(clients, connection, take).count == 0)
        return false;
    row->left--;
    return true;
}

/* Once clients_stop has returned the server may be gone, and its liveness with it. */
static bool server_logs_reads(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    return !clients->stopping && liveness != NULL &&
           atomic_load_explicit(&liveness->logs_reads, memory_order_relaxed);
}

/* As checks_may_take, for a read that can be logged. If it follows a write in flight, it joins a
 * row of writes and `*is_logged` is set. */
static bool may_take_read(struct clients *clients, struct connection *connection, bool *is_logged)
{
    struct row *row = &clients->batch.row;
    if (!server_logs_reads(clients))
        return checks_may_take(clients, connection, TAKE_READ);
    bool continues =
        row->take == TAKE_READ || (row->take == TAKE_WRITE && row->logged_data_left > 0);
    if (row->left == 0 || !continues) {
        struct allowance allowance = begin_row(clients, connection, TAKE_READ);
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
                           enum reply_kind kind)
{
    struct row *row = &clients->batch.row;
    if (kind != REPLY_SHORT && row->logged_data_left == 0)
        row->left = 0;
    if (!checks_may_take(clients, connection, TAKE_WRITE))
        return false;
    row->logged_data_left -= kind != REPLY_SHORT;
    return true;
}

bool checks_has_turn(struct clients *clients, struct connection *connection, enum lane lane,
                     enum reply_kind kind)
{
    /* A read is deferred if its reply turns out large, so it waits for no grant on a guess. */
    u64 bytes = lane == LANE_LOG ? replies_expected_bytes(&connection->replies, lane, kind) : 0;
    if (flow_admits(&clients->flow, connection, lane, bytes))
        return true;
    replies_set_wait(&connection->replies, WAIT_TURN);
    return false;
}

bool checks_may_submit(struct clients *clients, struct connection *connection, bool blocks,
                       struct submission *submission)
{
    bool may = blocks ? checks_may_take(clients, connection, TAKE_ALONE)
               : submission->class == COMMAND_WRITE
                   ? may_take_write(clients, connection, submission->reply_kind)
               : submission->then == NULL
                   ? may_take_read(clients, connection, &submission->logged_read)
                   : checks_may_take(clients, connection, TAKE_READ);
    if (submission->logged_read)
        submission->class = COMMAND_WRITE;
    return may &&
           checks_has_turn(clients, connection, lane_of(submission->class), submission->reply_kind);
}
