/* gateway_link.c - see gateway_link.h. */
#include "server/clients/connection/gateway_link.h"

#include <errno.h>

#include "server/clients/connection/connection.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/replies_inside.h"

/* So the gateway has three quarters of a window whenever the inbox is empty. */
constexpr u32 GRANT_MIN = GATEWAY_WINDOW / 4;
/* Of the frames that a server sends, without their payload. */
constexpr u32 FRAME_SIZE_MAX = 64;
constexpr u64 BACKLOG_MEMORY_PART = 8;

/* ---- the link ---- */

u64 gateway_link_backlog_max(const struct replies *link)
{
    return u64_min(GATEWAY_BACKLOG_MAX / 2, link->account->memory_max / BACKLOG_MEMORY_PART);
}

void gateway_link_schedule(struct connection *link)
{
    struct gateway_link *state = link->gateway_link;
    if (state->is_due)
        return;
    state->is_due = true;
    state->due_next = *state->due;
    *state->due = link;
    connection_hold(link, 1);
}

/* The payload must follow. */
static void append_head_locked(struct replies *link, struct gateway_frame frame)
{
    u8 bytes[FRAME_SIZE_MAX];
    struct buffer head = {.data = bytes, .capacity = sizeof(bytes)};
    frame.payload = nullptr;
    gateway_frame_encode(&frame, &head);
    output_append(&link->output, bytes, head.size);
}

void gateway_link_put(struct connection *link, const struct gateway_frame *frame)
{
    mutex_lock(&link->replies.lock);
    append_head_locked(&link->replies, *frame);
    output_append(&link->replies.output, frame->payload, frame->payload_size);
    replies_unlock(&link->replies);
    gateway_link_schedule(link);
}

/* ---- a lane's input ---- */

static size_t take_input(struct gateway_stream *stream, u8 *to, size_t room)
{
    size_t size = u64_min(room, stream->inbox.size - stream->inbox_start);
    if (size > 0) {
        memcpy(to, stream->inbox.data + stream->inbox_start, size);
        stream->inbox_start += size;
        if (stream->inbox_start == stream->inbox.size) {
            buffer_deinit(&stream->inbox);
            stream->inbox_start = 0;
        }
    }
    u32 more = (u32)u64_min(room - size, stream->arrived_size);
    if (more > 0) {
        memcpy(to + size, stream->arrived, more);
        stream->arrived += more;
        stream->arrived_size -= more;
    }
    return size + more;
}

ssize_t gateway_stream_receive(struct gateway_stream *stream, u8 *to, size_t room)
{
    size_t size = take_input(stream, to, room);
    if (size == 0) {
        errno = EAGAIN;
        return stream->has_left ? 0 : -1;
    }
    stream->ungranted += (u32)size;
    if (stream->ungranted >= GRANT_MIN) {
        gateway_link_put(stream->link, &(struct gateway_frame){.kind = GATEWAY_CREDIT,
                                                               .number = stream->number,
                                                               .credit = stream->ungranted});
        stream->window += stream->ungranted;
        stream->ungranted = 0;
    }
    return (ssize_t)size;
}

void gateway_stream_keep(struct gateway_stream *stream)
{
    if (stream->arrived_size == 0)
        return;
    if (stream->inbox_start > 0 &&
        stream->inbox.size + stream->arrived_size > stream->inbox.capacity) {
        buffer_drop_front(&stream->inbox, stream->inbox_start);
        stream->inbox_start = 0;
    }
    buffer_append(&stream->inbox, stream->arrived, stream->arrived_size);
    stream->arrived_size = 0;
}

void gateway_stream_drop_input(struct gateway_stream *stream)
{
    buffer_deinit(&stream->inbox);
    stream->inbox_start = 0;
    stream->arrived_size = 0;
}

/* ---- a lane's output ---- */

static void move_output_locked(struct replies *lane, struct replies *link, size_t size)
{
    lane->sent += size;
    while (size > 0) {
        size_t part = 0;
        const u8 *bytes = output_peek(&lane->output, &part);
        part = u64_min(part, size);
        output_append(&link->output, bytes, part);
        output_drop(&lane->output, part);
        size -= part;
    }
}

bool gateway_stream_send_locked(struct replies *lane)
{
    struct gateway_stream *stream = &lane->gateway->stream;
    if (lane->output.size == 0 || (stream->is_held && lane->phase < PHASE_FINISHING))
        return true;
    struct replies *link = &stream->link->replies;
    u64 shared_max = gateway_link_backlog_max(link) / 2;
    u64 backlog_max = shared_max;
    if (stream->has_turn) {
        stream->has_turn = false;
        backlog_max = gateway_link_backlog_max(link);
    }
    mutex_lock(&link->lock);
    while (lane->output.size > 0 && stream->credit > 0 && link->output.size < backlog_max) {
        u32 size = (u32)u64_min(u64_min(lane->output.size, stream->credit), GATEWAY_PAYLOAD_MAX);
        stream->credit -= size;
        append_head_locked(link, (struct gateway_frame){.kind = GATEWAY_OUTPUT,
                                                        .number = stream->number,
                                                        .payload_size = size});
        move_output_locked(lane, link, size);
        backlog_max = shared_max;
    }
    replies_unlock(link);
    return lane->output.size == 0;
}
