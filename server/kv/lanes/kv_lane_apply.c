/* kv_lane_apply.c - see kv_lane_apply.h. */
#include "server/kv/lanes/kv_lane_apply.h"

#include "common/value.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/lanes/kv_lane_replies.h"

constexpr size_t UNHEARD_CAPACITY_MAX =
    (size_t)64 * 1024; /* that stays allocated between entries */

static bool reply_is(const u8 *reply, size_t size, const char *text)
{
    return size == strlen(text) && memcmp(reply, text, size) == 0;
}

static bool found_nothing(const u8 *reply, size_t size)
{
    return reply_is(reply, size, "_\r\n") || reply_is(reply, size, "*-1\r\n") ||
           reply_is(reply, size, "-" KV_WATCH_UNSURE "\r\n");
}

static void drop_replies(const struct kv *kv, u64 lane)
{
    const struct kv_lane_entry all = {.lane = lane, .delivered = UINT64_MAX};
    if (kv->lane_replies != nullptr)
        kv_lane_replies_note(kv->lane_replies, &all, nullptr, 0);
}

static void complete(struct kv *kv, struct kv_lane *lane, const struct kv_lane_entry *entry,
                     const u8 *reply, size_t size)
{
    kv_lanes_advance(&kv->lanes, lane, entry, kv->now.id.index, size > 0);
    if (kv->lane_replies != nullptr)
        kv_lane_replies_note(kv->lane_replies, entry, reply, size);
}

void kv_lane_apply(struct kv *kv, const u8 *data, size_t size, struct buffer *answer,
                   void (*execute)(struct kv *kv, const u8 *data, size_t size,
                                   struct buffer *answer))
{
    const struct kv_lane_entry entry = kv_lane_entry_decode(data);
    struct kv_lane *lane = kv_lanes_admit(&kv->lanes, &entry, answer);
    if (lane == nullptr)
        return;
    if (lane->used == 0)
        drop_replies(kv, entry.lane); /* it may have been forgotten, and its offsets with it */
    if (entry.use == KV_LANE_OPEN) {
        value_integer(answer, (i64)lane->executed);
    } else if (!kv_lane_executes(lane, &entry)) {
        value_error(answer, KV_LANE_EXECUTED);
    } else if (entry.use == KV_LANE_STEP) {
        execute(kv, data + KV_LANE_SIZE, size - KV_LANE_SIZE, answer);
    } else {
        /* Every server needs the reply, for its cache and to judge an attempt. */
        struct buffer *to = answer != nullptr ? answer : &kv->unheard;
        size_t start = to->size;
        kv->is_unheard = answer == nullptr;
        execute(kv, data + KV_LANE_SIZE, size - KV_LANE_SIZE, to);
        kv->is_unheard = false;
        size_t reply_size = to->size - start;
        ASSERT(reply_size > 0);
        bool is_void = entry.use == KV_LANE_ATTEMPT && found_nothing(to->data + start, reply_size);
        complete(kv, lane, &entry, to->data + start, is_void ? 0 : reply_size);
        kv_note_work(kv, reply_size);
        buffer_clear(&kv->unheard);
        if (kv->unheard.capacity > UNHEARD_CAPACITY_MAX)
            buffer_deinit(&kv->unheard);
        return;
    }
    complete(kv, lane, &entry, nullptr, 0);
}
