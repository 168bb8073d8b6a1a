/* close.c - closes a connection, and cancels all that it is registered for. */
#include "common/quantity.h"
#include "server/clients/port/admission.h"
#include "server/clients/port/gateway.h"
#include "server/clients/requests/blocked.h"

/* For the reasons that lower folders give. */
static void note_lost_subscriber(struct clients *clients, struct connection *connection)
{
    char address[SOCKET_NAME_SIZE];
    char most[QUANTITY_TEXT_SIZE];
    connection_address(connection, true, address, sizeof(address));
    if (connection->replies.ending == END_GAP) {
        clients->counters.gap_subscribers++;
        REPORT_LIMITED(clients->report, &clients->feeds.push.slow_lines, REPORT_WARN, "clients",
                       "client %llu at %s disconnected: the subscriber may have missed messages",
                       (unsigned long long)connection->id, address);
        (void)connection_send(connection);
        return;
    }
    clients->counters.slow_subscribers++;
    REPORT_LIMITED(clients->report, &clients->feeds.push.slow_lines, REPORT_WARN, "clients",
                   "client %llu at %s disconnected: slow subscriber with %llu bytes pending "
                   "(client-output-bytes: %s)",
                   (unsigned long long)connection->id, address,
                   (unsigned long long)connection_memory(connection),
                   quantity_format_bytes(clients->account.output_max, most));
}

void port_close(struct clients *clients, struct connection *connection, enum end_reason why)
{
    if (connection_is_closed(connection))
        return;
    if (connection->is_link) {
        gateway_link_close(clients, connection, why);
        return;
    }
    if (connection->replies.phase != PHASE_FINISHING)
        connection_end(connection, why);
    ASSERT(connection_has_ended(connection));
    if (connection->replies.ending == END_GAP || connection->replies.ending == END_SLOW_SUBSCRIBER)
        note_lost_subscriber(clients, connection);
    bounds_forget(clients, connection);
    flow_forget(&clients->flow, connection);
    admission_forget(&clients->port->admission, connection);
    blocked_forget(&clients->feeds.waiters, connection);
    feeds_forget(&clients->feeds, connection);
    replies_close(&connection->replies);
    if (connection_is_lane(connection))
        gateway_lane_forget(clients, connection);
    hosts_leave(&clients->port->hosts, connection->host);
    connection_unlist(&clients->connections, connection);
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
        if (at->replies.ending == END_KILLED)
            port_close(clients, at, END_KILLED);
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

void port_audit(struct clients *clients)
{
    if (!clients->account.is_audited || service_is_stopped(&clients->service))
        return;
    for (const struct connection *at = clients->connections; at != NULL; at = at->next) {
        const struct replies *replies = &at->replies;
        ASSERT(!connection_is_closed(at));
        ASSERT(replies->phase != PHASE_HELD || clients->service.hold != HOLD_NOBODY);
        ASSERT(replies->phase != PHASE_LINGERING || clients->service.period != PERIOD_NONE);
        ASSERT(replies->phase == PHASE_HELD || !connection_is_holding(at));
        ASSERT(replies->link != LINK_RESET || at->interest == 0);
        ASSERT(!end_is_abrupt(replies->ending) || at->delivery.is_scheduled || clients->has_killed);
    }
}
