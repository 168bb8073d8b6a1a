/* connection_wait.c - whether the next command of a connection may be taken, and what it waits for
 * if not: see connection.h. */
#include "server/clients/connection.h"

u64 connection_unsent_locked(const struct connection *connection)
{
    return connection->output.size + connection->stored_bytes;
}

static u64 reads_in_flight(const struct ordering *ordering)
{
    return (u64)ordering->reads + ordering->logged_reads;
}

/* Answers of reads under way are counted by what answers of this client have typically been. */
static bool output_is_full_locked(const struct connection *connection, u64 max)
{
    u64 unsent = connection_unsent_locked(connection);
    return unsent + reads_in_flight(&connection->ordering) * connection->answer_typical > max;
}

static enum connection_wait wait_for_locked(const struct connection *connection,
                                            enum connection_take take)
{
    if (take == TAKE_WRITE && !ordering_may_write(&connection->ordering))
        return WAIT_READS;
    if (take == TAKE_ALONE && connection->first != connection->end)
        return WAIT_ALL;
    if (connection->end - connection->first >= PLACES_MAX)
        return WAIT_PLACES;
    if (output_is_full_locked(connection, connection_output_max(connection)))
        return WAIT_OUTPUT;
    return WAIT_NOTHING;
}

/* How many may be taken one behind the other, if one may. */
static struct allowance allowance_locked(const struct connection *connection,
                                         enum connection_take take)
{
    u64 places = PLACES_MAX - (connection->end - connection->first);
    if (take != TAKE_READ && take != TAKE_WRITE)
        return (struct allowance){.count = 1};
    /* As many as have room for their answers, by the guess of output_is_full_locked. */
    u64 max = connection_output_max(connection);
    u64 room = max - u64_min(max, connection_unsent_locked(connection));
    u64 answers = room / u64_max(connection->answer_typical, 1);
    u64 more = answers - u64_min(answers, reads_in_flight(&connection->ordering));
    u32 reads = (u32)u64_min(places, more + 1);
    if (take == TAKE_READ && !ordering_logs_read(&connection->ordering))
        return (struct allowance){.count = reads};
    return (struct allowance){.count = take == TAKE_READ ? reads : (u32)places,
                              .logged = (u32)places,
                              .logged_reads = reads};
}

struct allowance connection_may_take(struct connection *connection, enum connection_take take)
{
    mutex_lock(&connection->lock);
    enum connection_wait wait = wait_for_locked(connection, take);
    connection->wait = (u8)wait;
    struct allowance allowance =
        wait == WAIT_NOTHING ? allowance_locked(connection, take) : (struct allowance){0};
    mutex_unlock(&connection->lock);
    return allowance;
}

/* Half of a bound must be free again, so that the port is not woken for each single answer. */
bool connection_wait_is_over_locked(const struct connection *connection)
{
    switch ((enum connection_wait)connection->wait) {
    case WAIT_NOTHING:
    case WAIT_BLOCKED:
        return false;
    case WAIT_READS:
        return ordering_may_write(&connection->ordering);
    case WAIT_ALL:
        return connection->first == connection->end;
    case WAIT_PLACES:
        return connection->end - connection->first <= PLACES_MAX / 2;
    case WAIT_OUTPUT:
        return !output_is_full_locked(connection, connection_output_max(connection) / 2);
    }
    UNREACHABLE();
}

void connection_set_wait(struct connection *connection, enum connection_wait wait)
{
    mutex_lock(&connection->lock);
    connection->wait = (u8)wait;
    mutex_unlock(&connection->lock);
}

bool connection_may_go_on(struct connection *connection)
{
    if (connection->wait == WAIT_NOTHING)
        return false;
    mutex_lock(&connection->lock);
    bool over = connection_wait_is_over_locked(connection);
    if (over)
        connection->wait = WAIT_NOTHING;
    mutex_unlock(&connection->lock);
    return over;
}
