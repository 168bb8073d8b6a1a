/* serve.c - one connection's turn in a round: read, dispatch, send, and close.
 *
 * Interest in input is dropped only when input comes that cannot be taken now, so that the many
 * short waits, such as a write after a read, cost no system call.
 *
 * A client may close without reading its replies. The first of them then provokes a reset, often
 * before its last commands have had their turn. So a connection outlives its socket until the
 * complete commands that were read are dispatched, or are too old. Nothing more
 * is read: a server that was frozen would run an old write over a newer one. */
#include "server/clients/port/gateway.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/gateway_marks.h"
#include "server/clients/requests/publishing.h"

enum {
    LARGE_COMMAND_BYTES = 16 * 1024,
    READ_FIRST_MAX = 1024 * 1024 /* bytes that are read in one turn while replies wait */
};

static void watch(struct clients *clients, struct connection *connection, u32 interest)
{
    if (connection->interest == interest || connection->replies.link == LINK_RESET)
        return;
    if (connection_is_lane(connection)) {
        connection->interest = interest;
        gateway_lane_poll(connection);
    } else if (poller_change(&clients->poller, connection->replies.fd, interest, connection)) {
        connection->interest = interest;
    }
}

/* Whether the input has to rest: a command waits, or nothing more is wanted. */
static bool input_rests(struct clients *clients, struct connection *connection)
{
    return service_is_stopped(&clients->service) || connection_has_ended(connection) ||
           connection->replies.link == LINK_RESET || !flow_may_read(&clients->flow, connection);
}

/* For a connection that can send no more. Messages in its slots always leave first, because the
 * writes around them are executed. */
static void close_when_finished(struct clients *clients, struct connection *connection,
                                enum connection_sent sent)
{
    const struct replies *replies = &connection->replies;
    bool has_commands = sent == SENT_RESET && replies->wait != WAIT_NOTHING &&
                        !connection_has_ended(connection) && connection->blocked == NULL &&
                        input_may_finish(clients, connection);
    if (!has_commands && replies->publishes == 0) {
        port_close(clients, connection, sent == SENT_RESET ? END_RESET : END_MEMORY);
        return;
    }
    if (replies->link != LINK_RESET && !connection_is_lane(connection))
        poller_remove(&clients->poller, replies->fd);
    connection->interest = 0;
    replies_set_link(&connection->replies, LINK_RESET);
    if (!has_commands)
        connection_end(connection, END_CLIENT_LEFT);
}

/* Returns whether the connection may have more to send. */
static bool send_and_parse(struct clients *clients, struct connection *connection)
{
    struct replies *replies = &connection->replies;
    (void)publishing_release(clients, connection);
    steering_release_refusals(clients, connection);
    if (connection_is_lane(connection))
        (void)gateway_settle(connection);
    if (clients->service.state == SERVICE_HOLDING) /* also for the port's own replies */
        steering_note_reply(clients, connection);
    if (connection_is_lane(connection))
        gateway_drain_hold(clients, connection);
    enum connection_sent sent =
        connection->tracked != NULL ? tracking_flush(connection) : connection_send(connection);
    /* The flush may have released a held reply. */
    if (publishing_release(clients, connection) || replies_refusal_is_due(replies) ||
        (connection_is_lane(connection) && gateway_settle(connection)))
        return true;
    if (sent == SENT_RESET || sent == SENT_LAST)
        close_when_finished(clients, connection, sent);
    if (replies->phase == PHASE_CLOSED)
        return false;
    if ((connection->interest & EPOLLOUT) == 0)
        connection->drained_ns = clients->now_ns;
    watch(clients, connection,
          (connection->interest & ~(u32)EPOLLOUT) | (sent == SENT_PARTLY ? EPOLLOUT : 0U));
    if (replies->deferrals.count > 0 && !service_is_stopped(&clients->service))
        submit_deferred(clients, connection);
    if (replies->wait == WAIT_OUTPUT && !input_rests(clients, connection))
        watch(clients, connection, connection->interest | EPOLLIN);
    if (!replies_end_wait(replies) || connection_has_ended(connection) ||
        service_is_stopped(&clients->service))
        return false;
    watch(clients, connection, connection->interest | EPOLLIN);
    input_parse_held(clients, connection);
    return true;
}

void port_serve(struct clients *clients, struct connection *connection)
{
    if (connection->is_link) {
        gateway_link_serve(clients, connection, 0);
        return;
    }
    while (!connection_is_closed(connection) && !end_is_abrupt(connection->replies.ending) &&
           send_and_parse(clients, connection))
        continue;
    if (end_is_abrupt(connection->replies.ending))
        port_close(clients, connection, connection->replies.ending);
    bounds_note(clients, connection);
}

/* Nothing may be popped for a blocked client that has left, even if unread input hides the end. */
static void suspend_input(struct clients *clients, struct connection *connection)
{
    u32 hang_up =
        connection->blocked != NULL && connection->replies.link == LINK_UP ? EPOLLRDHUP : 0U;
    watch(clients, connection, (connection->interest & ~(u32)EPOLLIN) | hang_up);
}

/* The reply to a SELECT or MULTI may provoke a reset. So a large command after it is read before
 * the reply is sent, as far as it has arrived. */
static void read_before_replying(struct clients *clients, struct connection *connection)
{
    const struct input *input = &connection->input;
    input_read(clients, connection);
    if (connection_unparsed(connection) < LARGE_COMMAND_BYTES)
        return;
    u64 end = input->received + READ_FIRST_MAX;
    for (u64 before = 0; before < input->received && input->received < end;) {
        if (connection_is_closed(connection) || connection->is_link ||
            connection->replies.wait != WAIT_NOTHING || connection_unread(connection) == 0 ||
            input_rests(clients, connection))
            return;
        before = input->received;
        input_read(clients, connection);
    }
}

void port_serve_event(struct clients *clients, struct connection *connection, u32 events)
{
    if (connection_is_closed(connection))
        return;
    if (connection->is_link) {
        gateway_link_serve(clients, connection, events);
        return;
    }
    if (events & (EPOLLERR | EPOLLHUP)) {
        bounds_note_failure(clients, connection);
        replies_note_reset(&connection->replies);
        events = 0;
    }
    if (connection->replies.link == LINK_RESET) /* since the poll */
        events = 0;
    if (events & EPOLLRDHUP) {
        watch(clients, connection, connection->interest & ~(u32)EPOLLRDHUP);
        replies_set_link(&connection->replies, LINK_HUNG_UP);
        if (blocked_is_waiting(connection))
            connection_end(connection, END_CLIENT_LEFT);
    }
    if (events & EPOLLOUT)
        connection->drained_ns = clients->now_ns;
    if (events & EPOLLIN) {
        if (input_rests(clients, connection))
            suspend_input(clients, connection);
        else
            read_before_replying(clients, connection);
    }
    port_serve(clients, connection);
    watch_note_room(&clients->feeds.watches, connection);
}
