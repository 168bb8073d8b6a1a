/* connection_leave.c - a connection of a port that drains; see connection.h and drain.c. */
#include "server/clients/connection.h"

void connection_begin_leaving(struct connection *connection)
{
    mutex_lock(&connection->lock);
    connection->leaving = true;
    mutex_unlock(&connection->lock);
}

bool connection_has_last_answer(struct connection *connection)
{
    mutex_lock(&connection->lock);
    bool last = connection->first == connection->end && connection->output.size > 0;
    mutex_unlock(&connection->lock);
    return last;
}

bool connection_is_in_transaction(struct connection *connection)
{
    mutex_lock(&connection->lock);
    bool watches = connection->watched.size > 0;
    mutex_unlock(&connection->lock);
    return watches || connection->transaction != NULL;
}
