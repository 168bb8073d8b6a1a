/* kv_clock.c - see kv_clock.h. */
#include "server/kv/kv_clock.h"

#include "server/kv/kv_store.h"
#include "server/kv/kv_transaction.h"

static bool has_clock(const u8 *data, size_t size)
{
    return size >= KV_EXTENDED_HEADER_SIZE && data[0] == KV_EXTENDED;
}

/* The offset of the next clock, or 0. `*at` is the position of the search, and starts at 0. */
static size_t next_clock(const u8 *data, size_t size, size_t *at)
{
    if (!kv_transaction_is(data, size)) {
        bool is_first = *at == 0;
        *at = size;
        return is_first && has_clock(data, size) ? KV_ORIGIN_WALL_OFFSET : 0;
    }
    if (*at == 0)
        *at = kv_transaction_first(data, size);
    struct kv_argument part;
    while (*at < size && kv_transaction_next(data, size, at, &part)) {
        if (has_clock(part.data, part.size))
            return *at - part.size + KV_ORIGIN_WALL_OFFSET;
    }
    return 0;
}

u64 kv_clock_get(const u8 *data, size_t size)
{
    size_t at = 0;
    const struct kv_argument bare = kv_unwrap(data, size);
    size_t offset = next_clock(bare.data, bare.size, &at);
    return offset != 0 ? load_u64(bare.data + offset) : 0;
}

void kv_clock_set(u8 *data, size_t size, u64 wall_us)
{
    size_t at = 0;
    u32 skipped = kv_lane_envelope_size(data, size);
    for (size_t offset; (offset = next_clock(data + skipped, size - skipped, &at)) != 0;)
        store_u64(data + skipped + offset, wall_us);
}

u64 kv_clock_now_us(const struct kv *kv)
{
    bool is_read = kv->now.id.term == 0;
    u64 majority_us = kv->now.date_ms * 1000;
    if (!is_read || majority_us == 0)
        return kv->origin.wall_us;
    return u64_min(u64_max(kv->origin.wall_us, majority_us), majority_us + 1999);
}
