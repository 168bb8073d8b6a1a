/* gateway_protocol.c - encodes and decodes frames. See gateway_protocol.h. */
#include "common/gateway_protocol.h"

constexpr u32 PROGRESS_SIZE = 16;
constexpr u32 ATTACH_SIZE = 60; /* without the address, which takes the rest */
constexpr u32 STATUS_SIZE = 29; /* a later release may append fields */
constexpr u32 BODY_MAX = PROGRESS_SIZE + GATEWAY_PAYLOAD_MAX;
/* No lane gets this far, so sums of offsets and sizes cannot overflow. */
constexpr u64 OFFSET_MAX = (u64)1 << 62;

enum : u8 { STATUS_READY = 1, STATUS_LEADER = 2 };

/* ---- decoding ---- */

static struct gateway_progress load_progress(const u8 *from)
{
    return (struct gateway_progress){load_u64(from), load_u64(from + 8)};
}

static bool decode_attach(const u8 *body, u32 size, struct gateway_attach *attach)
{
    if (size < ATTACH_SIZE || size - ATTACH_SIZE >= GATEWAY_ADDRESS_SIZE)
        return false;
    *attach = (struct gateway_attach){.lane = load_u64(body),
                                      .epoch = load_u32(body + 8),
                                      .preamble_size = load_u32(body + 12),
                                      .start = load_u64(body + 16),
                                      .resent_end = load_u64(body + 24),
                                      .progress = load_progress(body + 32),
                                      .message_position = load_u64(body + 48),
                                      .waited_ms = load_u32(body + 56)};
    for (u32 i = ATTACH_SIZE; i < size; i++) {
        if (body[i] <= ' ' || body[i] > '~')
            return false;
        attach->address[i - ATTACH_SIZE] = (char)body[i];
    }
    return attach->lane != 0 && attach->epoch != 0 && attach->start >= GATEWAY_FIRST_OFFSET &&
           attach->start <= attach->progress.delivered &&
           attach->progress.delivered <= attach->resent_end && attach->resent_end < OFFSET_MAX &&
           (attach->preamble_size > 0 || attach->resent_end == attach->start);
}

static bool decode_status(const u8 *body, u32 size, struct gateway_status *status)
{
    if (size < STATUS_SIZE)
        return false;
    *status = (struct gateway_status){.echo = load_u64(body),
                                      .commit_index = load_u64(body + 8),
                                      .cluster = load_u64(body + 16),
                                      .level = load_u32(body + 24),
                                      .is_ready = (body[28] & STATUS_READY) != 0,
                                      .is_leader = (body[28] & STATUS_LEADER) != 0};
    return true;
}

static bool decode_body(const u8 *body, u32 size, struct gateway_frame *frame)
{
    switch (frame->kind) {
    case GATEWAY_PING:
        frame->ping = size == 8 ? load_u64(body) : 0;
        return size == 8;
    case GATEWAY_DRAIN:
    case GATEWAY_LEAVE:
    case GATEWAY_ABANDON:
        return size == 0;
    case GATEWAY_ATTACH:
        return decode_attach(body, size, &frame->attach);
    case GATEWAY_INPUT:
        if (size < PROGRESS_SIZE)
            return false;
        frame->progress = load_progress(body);
        frame->payload = body + PROGRESS_SIZE;
        frame->payload_size = size - PROGRESS_SIZE;
        return true;
    case GATEWAY_CREDIT:
        frame->credit = size == 4 ? load_u32(body) : 0;
        return size == 4;
    case GATEWAY_STATUS:
        return decode_status(body, size, &frame->status);
    case GATEWAY_OUTPUT:
        frame->payload = body;
        frame->payload_size = size;
        return size > 0 && size <= GATEWAY_PAYLOAD_MAX;
    case GATEWAY_DETACH:
        frame->detach = size == 1 ? body[0] : DETACH_MOVE;
        return size == 1 && frame->detach <= DETACH_LOST;
    }
    UNREACHABLE();
}

static bool is_for_link(enum gateway_frame_kind kind)
{
    return kind == GATEWAY_PING || kind == GATEWAY_DRAIN || kind == GATEWAY_STATUS;
}

enum gateway_decoded gateway_frame_decode(const u8 *data, size_t size, struct gateway_frame *frame,
                                          size_t *used)
{
    if (size < GATEWAY_FRAME_HEAD_SIZE)
        return GATEWAY_INCOMPLETE;
    u32 body_size = load_u32(data) >> 8;
    frame->kind = data[0];
    frame->number = load_u32(data + 4);
    frame->payload = nullptr;
    frame->payload_size = 0;
    if (frame->kind < GATEWAY_PING || frame->kind > GATEWAY_DETACH || body_size > BODY_MAX ||
        frame->number > GATEWAY_ATTACHMENTS_MAX || is_for_link(frame->kind) != (frame->number == 0))
        return GATEWAY_MALFORMED;
    if (size - GATEWAY_FRAME_HEAD_SIZE < body_size)
        return GATEWAY_INCOMPLETE;
    *used = GATEWAY_FRAME_HEAD_SIZE + body_size;
    return decode_body(data + GATEWAY_FRAME_HEAD_SIZE, body_size, frame) ? GATEWAY_WHOLE
                                                                         : GATEWAY_MALFORMED;
}

/* ---- encoding ---- */

static u32 store_progress(u8 *to, const struct gateway_progress *progress)
{
    store_u64(to, progress->delivered);
    store_u64(to + 8, progress->known_index);
    return PROGRESS_SIZE;
}

static u32 store_attach(u8 *to, const struct gateway_attach *attach)
{
    store_u64(to, attach->lane);
    store_u32(to + 8, attach->epoch);
    store_u32(to + 12, attach->preamble_size);
    store_u64(to + 16, attach->start);
    store_u64(to + 24, attach->resent_end);
    (void)store_progress(to + 32, &attach->progress);
    store_u64(to + 48, attach->message_position);
    store_u32(to + 56, attach->waited_ms);
    size_t length = strnlen(attach->address, GATEWAY_ADDRESS_SIZE - 1);
    memcpy(to + ATTACH_SIZE, attach->address, length);
    return ATTACH_SIZE + (u32)length;
}

static u32 store_status(u8 *to, const struct gateway_status *status)
{
    store_u64(to, status->echo);
    store_u64(to + 8, status->commit_index);
    store_u64(to + 16, status->cluster);
    store_u32(to + 24, status->level);
    to[28] = (u8)((status->is_ready ? STATUS_READY : 0) | (status->is_leader ? STATUS_LEADER : 0));
    return STATUS_SIZE;
}

/* Returns the size of the body without the payload. */
static u32 store_body(u8 *to, const struct gateway_frame *frame)
{
    switch (frame->kind) {
    case GATEWAY_PING:
        store_u64(to, frame->ping);
        return 8;
    case GATEWAY_DRAIN:
    case GATEWAY_LEAVE:
    case GATEWAY_ABANDON:
    case GATEWAY_OUTPUT:
        return 0;
    case GATEWAY_ATTACH:
        return store_attach(to, &frame->attach);
    case GATEWAY_INPUT:
        return store_progress(to, &frame->progress);
    case GATEWAY_CREDIT:
        store_u32(to, frame->credit);
        return 4;
    case GATEWAY_STATUS:
        return store_status(to, &frame->status);
    case GATEWAY_DETACH:
        to[0] = frame->detach;
        return 1;
    }
    UNREACHABLE();
}

void gateway_frame_encode(const struct gateway_frame *frame, struct buffer *to)
{
    ASSERT(frame->payload_size <= GATEWAY_PAYLOAD_MAX);
    u8 head[GATEWAY_FRAME_HEAD_SIZE + ATTACH_SIZE + GATEWAY_ADDRESS_SIZE];
    u32 size = store_body(head + GATEWAY_FRAME_HEAD_SIZE, frame);
    store_u32(head, frame->kind | (size + frame->payload_size) << 8);
    store_u32(head + 4, frame->number);
    buffer_append(to, head, GATEWAY_FRAME_HEAD_SIZE + size);
    if (frame->payload != nullptr)
        buffer_append(to, frame->payload, frame->payload_size);
}
