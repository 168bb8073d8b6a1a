/* gateway_close.c - the part of port_close that concerns links and lanes. See gateway.h. */
#include "common/memory.h"
#include "server/clients/port/gateway.h"

constexpr u64 SILENCE_NS = 500 * NS_PER_MS; /* in which a gateway sends several PINGs */

/* A client looks stalled while its gateway is frozen or cut off. */
static enum end_reason blame(const struct clients *clients, const struct connection *lane)
{
    enum end_reason why = lane->replies.ending;
    bool is_silent =
        clients->now_ns >= lane->replies.gateway->stream.link->input.heard_ns + SILENCE_NS;
    return is_silent && why == END_STALLED ? END_MOVED : why;
}

void gateway_lane_forget(struct clients *clients, struct connection *lane)
{
    struct gateway_stream *stream = &lane->replies.gateway->stream;
    gateway_stream_drop_input(stream);
    stream->link->gateway_link->lanes[stream->number] = nullptr;
    clients->gateway_lane_count--;
    gateway_link_detach(stream->link, stream->number,
                        gateway_lane_detach(lane->replies.gateway, blame(clients, lane)));
}

static void empty_queue(struct gateway_queue *queue, u32 kind)
{
    for (; queue->count > 0; queue->count--) {
        struct connection *lane = queue->first;
        queue->first = lane->replies.gateway->stream.next[kind];
        connection_release(lane, 1);
    }
}

static void close_lanes(struct clients *clients, struct gateway_link *state)
{
    for (u32 number = 1; number < state->capacity; number++) {
        struct connection *lane = state->lanes[number];
        if (lane == nullptr)
            continue;
        replies_note_reset(&lane->replies);
        port_close(clients, lane, END_RESET);
    }
    for (u32 kind = 0; kind < GATEWAY_QUEUE_COUNT; kind++)
        empty_queue(&state->queues[kind], kind);
    memory_free(state->lanes);
    state->lanes = nullptr;
    state->capacity = 0;
}

void gateway_link_close(struct clients *clients, struct connection *link, enum end_reason why)
{
    connection_end(link, why);
    close_lanes(clients, link->gateway_link);
    replies_close(&link->replies);
    hosts_leave(&clients->port->hosts, link->host);
    connection_unlist(&clients->port->gateways.links, link);
    clients->gateway_link_count--;
    link->next = clients->port->buried;
    clients->port->buried = link;
}
