/* close.c - closes a connection and cancels all that it is registered for. Command handlers may
 * call this; the event loop frees the connection at the end of its round. */
#include "server/clients/port/admission.h"
#include "server/clients/requests/blocked.h"

void port_end_streams(struct clients *clients, struct connection *connection)
{
    subscribers_remove_all(&port_pubsub(clients, connection)->subscribers, &connection->listens);
    watch_forget(&clients->watches, connection);
    tracking_disable(connection);
    monitors_remove(&clients->monitors, connection);
    raft_events_select(&clients->events, connection, 0);
}

void port_close(struct clients *clients, struct connection *connection)
{
    if (connection->closed)
        return;
    bounds_forget(clients, connection);
    flow_forget(&clients->flow, connection);
    admission_forget(&clients->admission, connection);
    blocked_forget(&clients->waiters, connection);
    port_end_streams(clients, connection);
    connection_close(connection);
    hosts_leave(&clients->hosts, connection->host);
    if (connection->previous != NULL)
        connection->previous->next = connection->next;
    else
        clients->connections = connection->next;
    if (connection->next != NULL)
        connection->next->previous = connection->previous;
    clients->connection_count--;
    connection->next = clients->buried;
    clients->buried = connection;
}
