/* gateway_lane.c - see gateway_lane.h. */
#include "server/clients/connection/gateway_lane.h"

#include "common/memory.h"

struct gateway_lane *gateway_lane_create(const struct gateway_attach *attach)
{
    struct gateway_lane *lane = memory_alloc_zero(1, sizeof(*lane));
    lane->attach = *attach;
    lane->progress = attach->progress;
    lane->parsed = attach->start - attach->preamble_size;
    lane->checkpoint = attach->start;
    lane->marked = attach->progress.delivered;
    if (attach->preamble_size > 0)
        lane->resume =
            attach->resent_end == attach->progress.delivered ? RESUME_FENCED : RESUME_UNFENCED;
    return lane;
}

void gateway_lane_destroy(struct gateway_lane *lane)
{
    if (lane == nullptr)
        return;
    for (struct gateway_message *at = lane->feed.first_message, *next; at != nullptr; at = next) {
        next = at->next;
        memory_free(at);
    }
    buffer_deinit(&lane->records);
    buffer_deinit(&lane->queued_login);
    buffer_deinit(&lane->stream_ids);
    buffer_deinit(&lane->trailers);
    memory_free(lane);
}

u64 gateway_lane_memory(const struct gateway_lane *lane)
{
    return sizeof(*lane) + lane->stream.inbox.capacity + lane->records.capacity +
           lane->queued_login.capacity + lane->stream_ids.capacity + lane->feed.message_bytes;
}

void gateway_lane_begin_record(struct gateway_lane *lane, enum gateway_record_kind kind,
                               size_t size)
{
    u8 head[GATEWAY_RECORD_HEAD_SIZE];
    gateway_record_head(head, kind, (u32)size);
    buffer_append(&lane->records, head, sizeof(head));
}

void gateway_lane_set_cookie(struct gateway_lane *lane, enum gateway_cookie kind, const void *name,
                             size_t name_size, const void *commands, size_t size)
{
    if (gateway_lane_is_resuming(lane))
        return;
    u8 head[sizeof(u32) + 1];
    store_u32(head, (u32)(1 + name_size));
    head[sizeof(u32)] = kind;
    gateway_lane_begin_record(lane, GATEWAY_COOKIE, sizeof(head) + name_size + size);
    buffer_append(&lane->records, head, sizeof(head));
    buffer_append(&lane->records, name, name_size);
    buffer_append(&lane->records, commands, size);
}

void gateway_lane_set_farewell(struct gateway_lane *lane, const void *bytes, size_t size)
{
    if (gateway_lane_is_resuming(lane))
        return;
    gateway_lane_begin_record(lane, GATEWAY_FAREWELL, size);
    buffer_append(&lane->records, bytes, size);
}

void gateway_lane_reset(struct gateway_lane *lane)
{
    static const u8 no_name[sizeof(u32)];
    lane->cookies = (struct gateway_cookies){0};
    lane->pins = 0;
    if (gateway_lane_is_resuming(lane))
        return;
    gateway_lane_begin_record(lane, GATEWAY_COOKIE, sizeof(no_name));
    buffer_append(&lane->records, no_name, sizeof(no_name));
    gateway_lane_set_farewell(lane, nullptr, 0);
}

enum gateway_detach gateway_lane_detach(const struct gateway_lane *lane, enum end_reason why)
{
    switch (why) {
    case END_NONE:
    case END_INTERRUPTED:
    case END_UNBLOCKED:
    case END_DRAINED:
    case END_STOP_TIMEOUT:
    case END_SHED:
    case END_REFUSED:
    case END_MOVED:
    case END_RESET:
    case END_OVERDUE:
    case END_EXIT:
        return lane->is_fresh ? DETACH_AFRESH : DETACH_MOVE;
    case END_NO_RESUME:
    case END_GAP:
        return DETACH_LOST;
    case END_CLIENT_LEFT:
    case END_QUIT:
    case END_PROTOCOL_ERROR:
    case END_CLIENT_LIMIT:
    case END_UNREAD_OUTPUT:
    case END_STALLED:
    case END_IDLE:
    case END_MEMORY:
    case END_USER_REVOKED:
    case END_SLOW_SUBSCRIBER:
    case END_KILLED:
        return DETACH_CLOSE;
    }
    UNREACHABLE();
}
