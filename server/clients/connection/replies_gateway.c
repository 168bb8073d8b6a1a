/* replies_gateway.c - turns a lane's replies and pushes into records, and queues the marks that
 * follow them. See common/gateway_protocol.h. */
#include "server/clients/connection/replies_inside.h"
#include "server/kv/lanes/kv_lane_entry.h"

constexpr size_t TRAILER_HEAD_SIZE = sizeof(u64) + sizeof(u32);
constexpr size_t CAPACITY_KEPT = 256; /* of an empty buffer, which suffices for a few marks */

static void clear(struct buffer *buffer)
{
    buffer_clear(buffer);
    if (buffer->capacity > CAPACITY_KEPT)
        buffer_deinit(buffer);
}

/* ---- replies and pushes ---- */

void replies_frame_locked(struct replies *replies, size_t size)
{
    u8 head[GATEWAY_RECORD_HEAD_SIZE];
    ASSERT(size <= UINT32_MAX);
    gateway_record_head(head, GATEWAY_REPLY, (u32)size);
    output_append(&replies->output, head, sizeof(head));
}

/* What a command pushes to its own client, such as SUBSCRIBE's confirmation, is part of its reply.
 */
bool replies_frame_push_locked(struct replies *replies, const struct push_message *message,
                               u64 size)
{
    u8 head[GATEWAY_RECORD_HEAD_SIZE + sizeof(u64)];
    enum gateway_step step = replies->gateway->step;
    bool has_position = message->position != 0;
    if (step == GATEWAY_REPLAYING && !has_position)
        return false;
    enum gateway_record_kind kind = has_position              ? GATEWAY_MESSAGE
                                    : step == GATEWAY_RUNNING ? GATEWAY_REPLY
                                                              : GATEWAY_PUSH;
    size_t prefix = has_position ? sizeof(u64) : 0;
    gateway_record_head(head, kind, (u32)(prefix + size));
    store_u64(head + GATEWAY_RECORD_HEAD_SIZE, message->position);
    output_push(&replies->output, head, GATEWAY_RECORD_HEAD_SIZE + prefix, nullptr);
    return true;
}

/* ---- trailers ---- */

void replies_put_records(struct replies *replies)
{
    struct gateway_lane *lane = replies->gateway;
    u64 end = replies->end + lane->unslotted;
    mutex_lock(&replies->lock);
    if (replies->first < end) {
        u8 *to = buffer_reserve(&lane->trailers, TRAILER_HEAD_SIZE + lane->records.size);
        store_u64(to, end);
        store_u32(to + sizeof(u64), (u32)lane->records.size);
        memcpy(to + TRAILER_HEAD_SIZE, lane->records.data, lane->records.size);
        lane->trailers.size += TRAILER_HEAD_SIZE + lane->records.size;
    } else if (replies->phase != PHASE_CLOSED) {
        ASSERT(lane->trailers.size == 0);
        output_append(&replies->output, lane->records.data, lane->records.size);
    }
    replies_unlock(replies);
    clear(&lane->records);
}

void replies_send_trailers_locked(struct replies *replies)
{
    struct gateway_lane *lane = replies->gateway;
    while (lane->trailers_start < lane->trailers.size) {
        const u8 *trailer = lane->trailers.data + lane->trailers_start;
        if (load_u64(trailer) > replies->first)
            break;
        u32 size = load_u32(trailer + sizeof(u64));
        output_append(&replies->output, trailer + TRAILER_HEAD_SIZE, size);
        lane->trailers_start += TRAILER_HEAD_SIZE + size;
    }
    if (lane->trailers_start == lane->trailers.size) {
        clear(&lane->trailers);
        lane->trailers_start = 0;
    } else if (lane->trailers_start > u64_max(lane->trailers.size / 2, CAPACITY_KEPT)) {
        buffer_drop_front(&lane->trailers, lane->trailers_start);
        lane->trailers_start = 0;
    }
}

/* ---- failures ---- */

static bool is_error(const struct slot_reply *reply, const char *error)
{
    return reply->size == strlen(error) && memcmp(reply->value, error, reply->size) == 0;
}

/* A script can return the same text. Its lane then moves, and gets the kept reply as it is. */
struct command_outcome replies_lane_outcome_locked(struct replies *replies,
                                                   const struct slot_reply *reply)
{
    if (reply->outcome.failed && failure_is_definite(reply->outcome.why))
        replies->gateway->unlogged++;
    bool is_forgotten = is_error(reply, "-" KV_LANE_FORGOTTEN "\r\n");
    if (!is_forgotten && !is_error(reply, "-" KV_LANE_STALE "\r\n"))
        return reply->outcome;
    if (is_forgotten && !gateway_lane_is_resuming(replies->gateway))
        replies->gateway->is_fresh = true;
    return outcome_of_failure(COMMAND_LEADER_LOST);
}

/* An administrative order has no offset in the log, so it is repeated only after a refusal. */
bool replies_is_passing_failure(const struct slot *slot, struct command_outcome outcome)
{
    enum command_failure why = outcome.why;
    if (failure_is_refusal(why))
        return true;
    if (slot->class != COMMAND_WRITE && slot->class != COMMAND_READ)
        return false;
    return !failure_is_definite(why) || why == COMMAND_BUSY || why == COMMAND_BEHIND ||
           why == COMMAND_EXPIRING || why == COMMAND_NO_DESCRIPTORS;
}
