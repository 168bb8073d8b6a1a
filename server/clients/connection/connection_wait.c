/* connection_wait.c - whether the next command of a connection may be taken, and what it waits for
 * if not: see connection.h. */
#include "server/clients/connection/connection.h"

enum { PUBLISH_BYTES_MAX = 1024 * 1024 /* in slots; further messages stay in the socket */ };

u64 connection_unsent_locked(const struct connection *connection)
{
    return connection->output.size + connection->stored_bytes;
}

/* Unsent bytes, and the guess for the replies in flight. */
static u64 expected_output_locked(const struct connection *connection)
{
    u64 bytes = connection_unsent_locked(connection);
    for (u32 i = 0; i < LANE_COUNT; i++)
        bytes += (u64)connection->lanes[i].awaited * connection->lanes[i].guess_bytes;
    return bytes;
}

static bool output_is_full_locked(const struct connection *connection, u64 max)
{
    return connection->deferred > 0 || expected_output_locked(connection) > max;
}

static enum connection_wait wait_for_locked(const struct connection *connection,
                                            enum connection_take take)
{
    if (connection->deferred > 0)
        return WAIT_OUTPUT;
    if (take == TAKE_WRITE && !ordering_may_write(&connection->ordering))
        return WAIT_READS;
    if (take == TAKE_ALONE && connection->first != connection->end)
        return WAIT_ALL;
    if (connection->publishes > 0 && connection->stored_bytes > PUBLISH_BYTES_MAX)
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
    u64 room = max - u64_min(max, expected_output_locked(connection));
    bool is_logged = take == TAKE_WRITE || ordering_logs_read(&connection->ordering);
    u32 guess_bytes = connection->lanes[is_logged ? LANE_LOG : LANE_READS].guess_bytes;
    u32 replies = (u32)u64_min(places, room / u64_max(guess_bytes, 1) + 1);
    if (!is_logged)
        return (struct allowance){.count = replies};
    return (struct allowance){.count = take == TAKE_READ ? replies : (u32)places,
                              .logged = (u32)places,
                              .logged_data = replies};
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
    /* A deferred read turns a wait for replies into WAIT_OUTPUT, in which input is read ahead. */
    bool defers = connection->deferred > 0;
    switch ((enum connection_wait)connection->wait) {
    case WAIT_NOTHING:
    case WAIT_TURN:
    case WAIT_BLOCKED:
        return false;
    case WAIT_OVER:
        return true;
    case WAIT_READS:
        return defers || ordering_may_write(&connection->ordering);
    case WAIT_ALL:
        return defers || connection->first == connection->end;
    case WAIT_PLACES:
        return defers || connection->end - connection->first <= PLACES_MAX / 2;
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
