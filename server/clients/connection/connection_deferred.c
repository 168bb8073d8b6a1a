/* connection_deferred.c - reads that are submitted again: see connection.h. */
#include "server/clients/connection/connection.h"

#include "common/memory.h"

u64 connection_room_for_deferred(struct connection *connection)
{
    mutex_lock(&connection->lock);
    u64 max = connection_output_max(connection);
    bool is_due = connection->deferred > 0 && connection->deferred == connection->ordering.reads &&
                  place_at(connection, connection->first)->state == PLACE_DEFERRED &&
                  connection->output.size <= max / 2;
    u64 room = is_due ? max - connection->output.size : 0;
    mutex_unlock(&connection->lock);
    return room;
}

bool connection_peek_deferred(struct connection *connection, u64 *number, struct place *place)
{
    mutex_lock(&connection->lock);
    bool found = connection->deferred > 0;
    if (found) {
        *number = u64_max(connection->deferred_from, connection->first);
        while (place_at(connection, *number)->state != PLACE_DEFERRED)
            ++*number;
        *place = *place_at(connection, *number);
    }
    mutex_unlock(&connection->lock);
    return found;
}

void connection_retry_deferred(struct connection *connection, u64 number)
{
    mutex_lock(&connection->lock);
    struct place *place = place_at(connection, number);
    connection->stored_bytes -= place->size;
    memory_free(place->bytes);
    place->bytes = NULL;
    place->size = 0;
    place->state = PLACE_WAITING;
    connection->flying_bytes += place->flying;
    connection->lanes[LANE_READS].awaited++;
    connection->deferred--;
    connection->deferred_from = number + 1;
    mutex_unlock(&connection->lock);
    connection_hold(connection, 1);
}
