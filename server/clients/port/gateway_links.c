/* gateway_links.c - opens, reads, sends and closes links. See gateway.h.
 *
 * All links are read into one buffer, and their lanes take their input from there. Only an
 * incomplete frame stays with its link. */
#include <errno.h>

#include "common/memory.h"
#include "server/clients/port/admission.h"
#include "server/clients/port/gateway.h"

constexpr size_t READ_SIZE = 384 * 1024; /* with an incomplete frame, and a TLS record */

/* ---- the end ---- */

static void close_for_violation(struct clients *clients, struct connection *link, const char *what)
{
    char address[SOCKET_NAME_SIZE];
    connection_address(link, true, address, sizeof(address));
    clients->counters.protocol_errors++;
    REPORT_LIMITED(clients->report, &clients->lines.strangers, REPORT_WARN, "clients",
                   "gateway at %s disconnected after a protocol error: %s", address, what);
    port_close(clients, link, END_KILLED);
}

void gateway_close_all(struct clients *clients)
{
    for (struct connection *link; (link = clients->port->gateways.links) != nullptr;) {
        (void)connection_send(link);
        port_close(clients, link, END_EXIT);
    }
    gateway_send_links(clients);
}

/* ---- the greeting ---- */

static const char *refusal_of(struct clients *clients, struct connection *connection,
                              const struct kv_argument *arguments, u32 count)
{
    if (connection->is_sentinel)
        return "-ERR this is a Sentinel port: give the gateway the server's client port\r\n";
    if (clients->options.admin_only)
        return "-ERR this is an admin port, which has no key-value store for a gateway\r\n";
    if (count != 2 || !kv_word_is(&arguments[1], "1"))
        return "-ERR this server supports only version 1 of the gateway protocol: upgrade the "
               "servers before the gateway\r\n";
    if (connection->is_reserved && !admission_promote(clients, connection)) {
        clients->counters.rejected++;
        return ADMISSION_ERROR;
    }
    return nullptr;
}

void gateway_greet(struct clients *clients, struct connection *connection,
                   const struct kv_argument *arguments, u32 count)
{
    struct gateways *gateways = &clients->port->gateways;
    const char *refusal = refusal_of(clients, connection, arguments, count);
    if (refusal != nullptr) {
        connection_reply(connection, refusal, strlen(refusal));
        connection_end(connection, END_PROTOCOL_ERROR);
        return;
    }
    struct sockaddr_storage peer;
    connection->is_link = true;
    connection->gateway_link = memory_alloc(sizeof(*connection->gateway_link));
    *connection->gateway_link = (struct gateway_link){
        .due = &gateways->due,
        .is_local = sockets_address(connection->replies.fd, true, &peer) && hosts_is_local(&peer)};
    connection->user = nullptr;
    bounds_forget(clients, connection);
    flow_forget(&clients->flow, connection);
    connection_unlist(&clients->connections, connection);
    clients->connection_count--;
    connection_list(&gateways->links, connection);
    clients->gateway_link_count++;
    if (gateways->scratch == nullptr)
        gateways->scratch = memory_alloc(READ_SIZE);
    connection_reply(connection, GATEWAY_WELCOME, strlen(GATEWAY_WELCOME));
    gateway_send_status(clients, connection);
}

/* ---- input ---- */

/* Returns how the frame violates the protocol; NULL: it does not. */
static const char *take_frame(struct clients *clients, struct connection *link,
                              const struct gateway_frame *frame)
{
    struct gateway_link *state = link->gateway_link;
    switch (frame->kind) {
    case GATEWAY_PING:
        state->echo = frame->ping;
        gateway_send_status(clients, link);
        return nullptr;
    case GATEWAY_DRAIN:
        if (state->drain_ns == 0)
            state->drain_ns = clients->now_ns;
        clients->port->gateways.has_drains = true;
        return nullptr;
    case GATEWAY_ATTACH:
    case GATEWAY_INPUT:
    case GATEWAY_LEAVE:
    case GATEWAY_ABANDON:
    case GATEWAY_CREDIT:
        return gateway_lane_take(clients, link, frame);
    case GATEWAY_STATUS:
    case GATEWAY_OUTPUT:
    case GATEWAY_DETACH:
        return "a frame that only a server may send";
    }
    UNREACHABLE();
}

/* Returns the size of the whole frames, and may close the link. */
static size_t take_frames(struct clients *clients, struct connection *link, const u8 *data,
                          size_t size)
{
    for (size_t done = 0, used = 0;; done += used) {
        struct gateway_frame frame;
        enum gateway_decoded decoded =
            gateway_frame_decode(data + done, size - done, &frame, &used);
        if (decoded == GATEWAY_INCOMPLETE)
            return done;
        const char *violation =
            decoded == GATEWAY_WHOLE ? take_frame(clients, link, &frame) : "a malformed frame";
        if (violation != nullptr) {
            close_for_violation(clients, link, violation);
            return size;
        }
    }
}

static enum got receive(struct clients *clients, struct connection *link, u8 *to, size_t room,
                        size_t *size)
{
    ssize_t got = sockets_receive(link->replies.fd, to, secure_room(link, room));
    if (got <= 0)
        return got < 0 && errno == EAGAIN ? GOT_NOTHING : GOT_END;
    *size = (size_t)got;
    link->input.heard_ns = clients->now_ns;
    clients->counters.input_bytes += (u64)got;
    return link->input.guard == GUARD_NONE ? GOT_BYTES : secure_take(clients, link, to, room, size);
}

/* Takes the frames that the link holds, and those that follow in its socket if it `reads`. */
static void take_input(struct clients *clients, struct connection *link, bool reads)
{
    struct input *input = &link->input;
    u8 *scratch = clients->port->gateways.scratch;
    size_t held = connection_unparsed(link);
    size_t size = 0;
    if (held > READ_SIZE / 2) {
        close_for_violation(clients, link, "too much input before the welcome");
        return;
    }
    if (reads && receive(clients, link, scratch + held, READ_SIZE - held, &size) == GOT_END) {
        port_close(clients, link, END_RESET);
        return;
    }
    if (held > 0)
        memcpy(scratch, input->bytes.data + input->start, held);
    size += held;
    size_t done = take_frames(clients, link, scratch, size);
    input->start = 0;
    buffer_clear(&input->bytes);
    if (done < size)
        buffer_append(&input->bytes, scratch + done, size - done);
    else
        buffer_deinit(&input->bytes);
    if (!connection_is_closed(link)) /* before this round's evictions */
        connection_note_input(link);
}

void gateway_link_serve(struct clients *clients, struct connection *link, u32 events)
{
    if (connection_is_closed(link))
        return;
    if (events & (EPOLLERR | EPOLLHUP)) {
        bounds_note_failure(clients, link);
        port_close(clients, link, END_RESET);
        return;
    }
    gateway_link_schedule(link);
    /* Frames can come in the same read as the greeting. */
    if (!service_is_stopped(&clients->service) &&
        ((events & EPOLLIN) != 0 || connection_unparsed(link) > 0))
        take_input(clients, link, (events & EPOLLIN) != 0);
}

/* ---- the round ---- */

static bool has_turns(struct connection *link)
{
    return link->gateway_link->queues[GATEWAY_STARVED].count > 0 &&
           connection_unread(link) < gateway_link_backlog_max(&link->replies);
}

/* A lane that is queued again waits for the next round. */
void gateway_serve_queues(struct clients *clients)
{
    for (struct connection *link = clients->port->gateways.due; link != nullptr;
         link = link->gateway_link->due_next) {
        struct gateway_link *state = link->gateway_link;
        for (u32 left = state->queues[GATEWAY_READABLE].count; left > 0; left--)
            gateway_lane_serve_next(clients, state, GATEWAY_READABLE);
        for (u32 left = state->queues[GATEWAY_STARVED].count; left > 0 && has_turns(link); left--)
            gateway_lane_serve_next(clients, state, GATEWAY_STARVED);
    }
}

static void send_link(struct clients *clients, struct connection *link)
{
    enum connection_sent sent = connection_send(link);
    if (sent == SENT_RESET || sent == SENT_LAST) {
        port_close(clients, link, END_RESET);
        return;
    }
    bool reads = !service_is_stopped(&clients->service) &&
                 (sent == SENT_ALL || connection_unread(link) < GATEWAY_BACKLOG_MAX);
    u32 interest = (reads ? EPOLLIN : 0U) | (sent == SENT_PARTLY ? EPOLLOUT : 0U);
    if (interest != link->interest &&
        poller_change(&clients->poller, link->replies.fd, interest, link))
        link->interest = interest;
    if (sent == SENT_ALL)
        link->active_ns = clients->now_ns;
    connection_note_input(link);
}

void gateway_send_links(struct clients *clients)
{
    struct connection *next = clients->port->gateways.due;
    clients->port->gateways.due = nullptr;
    while (next != nullptr) {
        struct connection *link = next;
        struct gateway_link *state = link->gateway_link;
        next = state->due_next;
        if (!connection_is_closed(link))
            send_link(clients, link);
        state->is_due = false;
        if (state->queues[GATEWAY_READABLE].count > 0 || has_turns(link))
            gateway_link_schedule(link);
        connection_release(link, 1);
    }
}

int gateway_send_timeout_ms(struct clients *clients)
{
    return clients->port->gateways.due != nullptr ? 0 : -1;
}
