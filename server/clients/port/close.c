/* close.c - closes a connection, and cancels all that it is registered for. */
#include "server/clients/port/admission.h"
#include "server/clients/requests/blocked.h"

void port_close(struct clients *clients, struct connection *connection)
{
    if (connection->replies.closed)
        return;
    bounds_forget(clients, connection);
    flow_forget(&clients->flow, connection);
    admission_forget(&clients->port->admission, connection);
    blocked_forget(&clients->feeds.waiters, connection);
    feeds_forget(&clients->feeds, connection);
    replies_close(&connection->replies);
    hosts_leave(&clients->port->hosts, connection->host);
    if (connection->previous != NULL)
        connection->previous->next = connection->next;
    else
        clients->connections = connection->next;
    if (connection->next != NULL)
        connection->next->previous = connection->previous;
    clients->connection_count--;
    connection->next = clients->port->buried;
    clients->port->buried = connection;
}

void port_close_killed(struct clients *clients)
{
    if (!clients->has_killed)
        return;
    clients->has_killed = false;
    for (struct connection *at = clients->connections, *next = NULL; at != NULL; at = next) {
        next = at->next;
        if (at->is_killed)
            port_close(clients, at);
    }
}

void port_release_buried(struct clients *clients)
{
    while (clients->port->buried != NULL) {
        struct connection *connection = clients->port->buried;
        clients->port->buried = connection->next;
        connection_drop_input(connection);
        connection_release(connection, 1);
    }
}
