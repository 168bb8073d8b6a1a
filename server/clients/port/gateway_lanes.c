/* gateway_lanes.c - attaches lanes, gives them their frames and events, and detaches them. See
 * gateway.h. */
#include <arpa/inet.h>

#include "common/memory.h"
#include "common/tls.h"
#include "server/clients/port/admission.h"
#include "server/clients/port/gateway.h"
#include "server/clients/requests/gateway_entries.h"

constexpr u32 TABLE_CAPACITY_MIN = 64;
constexpr u32 REFUSAL_SIZE_MAX = 256;

static struct gateway_stream *stream_of(const struct connection *lane)
{
    return &lane->replies.gateway->stream;
}

/* ---- events ---- */

/* Those of its input, as the poller would report them. */
static u32 input_events(const struct connection *lane)
{
    const struct gateway_stream *stream = stream_of(lane);
    u32 events = stream->has_left                    ? EPOLLIN | EPOLLRDHUP
                 : gateway_stream_unread(stream) > 0 ? EPOLLIN
                                                     : 0U;
    return events & lane->interest;
}

static void enqueue(struct connection *lane, enum gateway_queue_kind kind)
{
    struct gateway_stream *stream = stream_of(lane);
    if (stream->is_queued[kind])
        return;
    struct gateway_queue *queue = &stream->link->gateway_link->queues[kind];
    stream->is_queued[kind] = true;
    *(queue->count++ > 0 ? &stream_of(queue->last)->next[kind] : &queue->first) = lane;
    queue->last = lane;
    connection_hold(lane, 1);
    gateway_link_schedule(stream->link);
}

void gateway_lane_poll(struct connection *lane)
{
    if (connection_is_closed(lane))
        return;
    if (input_events(lane) != 0)
        enqueue(lane, GATEWAY_READABLE);
    if ((lane->interest & EPOLLOUT) != 0 && stream_of(lane)->credit > 0)
        enqueue(lane, GATEWAY_STARVED);
}

void gateway_lane_serve_next(struct clients *clients, struct gateway_link *link,
                             enum gateway_queue_kind kind)
{
    struct gateway_queue *queue = &link->queues[kind];
    struct connection *lane = queue->first;
    struct gateway_stream *stream = stream_of(lane);
    queue->first = stream->next[kind];
    queue->count--;
    stream->has_turn = kind == GATEWAY_STARVED;
    port_serve_event(clients, lane, kind == GATEWAY_STARVED ? EPOLLOUT : input_events(lane));
    stream->has_turn = false;
    stream->is_queued[kind] = false;
    gateway_lane_poll(lane);
    connection_release(lane, 1);
}

/* ---- the beginning ---- */

/* Whether a reported "host:port" is on the gateway's own host. */
static bool is_local(const char address[static GATEWAY_ADDRESS_SIZE])
{
    const char *colon = strrchr(address, ':');
    if (colon == nullptr)
        return address[0] == '\0';
    bool is_v6 = address[0] == '[' && colon[-1] == ']';
    char host[GATEWAY_ADDRESS_SIZE] = "";
    memcpy(host, address + is_v6, (size_t)(colon - address) - (is_v6 ? 2 : 0));
    struct sockaddr_storage peer = {.ss_family = is_v6 ? AF_INET6 : AF_INET};
    void *number = is_v6 ? (void *)&((struct sockaddr_in6 *)&peer)->sin6_addr
                         : (void *)&((struct sockaddr_in *)&peer)->sin_addr;
    return inet_pton(peer.ss_family, host, number) == 1 && hosts_is_local(&peer);
}

/* The error that a direct client would get now; NULL: none, and `*host` has counted the lane. */
static const char *admit(struct clients *clients, const struct connection *link,
                         const struct gateway_attach *attach, struct host **host)
{
    if (admission_is_full(clients))
        return ADMISSION_ERROR;
    if (users_are_protected(clients) &&
        (!link->gateway_link->is_local || !is_local(attach->address)))
        return users_refuse_remote(clients);
    if (link->replies.tls == nullptr && clients->port->tls_mode == TLS_REQUIRE)
        return TLS_ONLY ": restart the gateway with TLS\r\n";
    return hosts_enter(&clients->port->hosts, link->replies.fd, host) ? nullptr
                                                                      : bounds_refuse_host(clients);
}

/* A client that has moved would take the error for the reply to a command, which may have run. */
static void refuse(struct connection *link, const struct gateway_frame *attach, const char *error)
{
    if (attach->attach.preamble_size > 0) {
        gateway_link_detach(link, attach->number, DETACH_LOST);
        return;
    }
    u8 record[GATEWAY_RECORD_HEAD_SIZE + REFUSAL_SIZE_MAX];
    u32 size = (u32)strnlen(error, REFUSAL_SIZE_MAX);
    gateway_record_head(record, GATEWAY_REPLY, size);
    memcpy(record + GATEWAY_RECORD_HEAD_SIZE, error, size);
    gateway_link_put(link,
                     &(struct gateway_frame){.kind = GATEWAY_OUTPUT,
                                             .number = attach->number,
                                             .payload = record,
                                             .payload_size = GATEWAY_RECORD_HEAD_SIZE + size});
    gateway_link_detach(link, attach->number, DETACH_CLOSE);
}

static void grow_table(struct gateway_link *link, u32 number)
{
    if (number < link->capacity)
        return;
    u32 capacity =
        (u32)u64_min(u64_max(2 * (u64)number, TABLE_CAPACITY_MIN), GATEWAY_ATTACHMENTS_MAX + 1);
    link->lanes = memory_resize(link->lanes, capacity * sizeof(struct connection *));
    for (; link->capacity < capacity; link->capacity++)
        link->lanes[link->capacity] = nullptr;
}

static void attach(struct clients *clients, struct connection *link,
                   const struct gateway_frame *frame)
{
    if (gateway_turns_away(clients)) {
        bool is_fresh = frame->attach.resent_end == frame->attach.start;
        gateway_link_detach(link, frame->number, is_fresh ? DETACH_AFRESH : DETACH_MOVE);
        return;
    }
    struct host *host = nullptr;
    const char *error = admit(clients, link, &frame->attach, &host);
    if (error != nullptr) {
        clients->counters.rejected++;
        refuse(link, frame, error);
        return;
    }
    struct connection *lane = port_add_connection(clients, -1, host);
    lane->replies.gateway = gateway_lane_create(&frame->attach);
    *stream_of(lane) = (struct gateway_stream){
        .link = link, .number = frame->number, .window = GATEWAY_WINDOW, .credit = GATEWAY_WINDOW};
    connection_hold(link, 1);
    grow_table(link->gateway_link, frame->number);
    link->gateway_link->lanes[frame->number] = lane;
    clients->gateway_lane_count++;
    bounds_note(clients, lane);
}

/* ---- frames ---- */

static const char *take_input(struct clients *clients, struct connection *lane,
                              const struct gateway_frame *frame)
{
    struct gateway_stream *stream = stream_of(lane);
    if (frame->payload_size > stream->window)
        return "more input than its window allows";
    if (frame->payload_size > 0 && stream->has_left)
        return "input after LEAVE";
    stream->window -= frame->payload_size;
    stream->arrived = frame->payload;
    stream->arrived_size = frame->payload_size;
    if (frame->payload_size > 0)
        stream->input_ns = clients->now_ns;
    lane->replies.gateway->progress = frame->progress;
    gateway_note_progress(lane);
    port_serve_event(clients, lane, input_events(lane));
    if (connection_is_closed(lane))
        return nullptr;
    if (lane->user != nullptr) /* its eviction would move clients that have done nothing wrong */
        stream->link->modes.no_evict = true;
    if (gateway_stream_unread(stream) > 0) {
        gateway_stream_keep(stream);
        connection_note_input(lane);
        gateway_lane_poll(lane);
    }
    return nullptr;
}

const char *gateway_lane_take(struct clients *clients, struct connection *link,
                              const struct gateway_frame *frame)
{
    const struct gateway_link *state = link->gateway_link;
    struct connection *lane =
        frame->number < state->capacity ? state->lanes[frame->number] : nullptr;
    if (frame->kind == GATEWAY_ATTACH) {
        if (lane != nullptr)
            return "an ATTACH for a number that is in use";
        attach(clients, link, frame);
        return nullptr;
    }
    if (lane == nullptr) /* the frame has crossed a DETACH */
        return nullptr;
    if (frame->kind == GATEWAY_INPUT)
        return take_input(clients, lane, frame);
    if (frame->kind == GATEWAY_ABANDON) {
        replies_note_reset(&lane->replies);
        connection_end(lane, END_RESET);
        port_close(clients, lane, END_RESET);
        return nullptr;
    }
    if (frame->kind == GATEWAY_CREDIT)
        stream_of(lane)->credit += frame->credit;
    else
        stream_of(lane)->has_left = true;
    gateway_lane_poll(lane);
    return nullptr;
}

/* ---- the end ---- */

void gateway_lane_move(struct clients *clients, struct connection *lane)
{
    if (lane->replies.phase == PHASE_FINISHING) /* it may have had its last reply */
        port_serve(clients, lane);
    connection_end(lane, END_MOVED);
    port_close(clients, lane, END_MOVED);
}
