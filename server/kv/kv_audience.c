/* kv_audience.c - see kv_audience.h. */
#include "server/kv/kv_audience.h"

#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

static u32 hash_channel(const struct kv_argument *channel, bool sharded)
{
    return (u32)XXH3_64bits_withSeed(channel->data, channel->size, sharded);
}

void kv_audience_init(struct kv_audience *audience)
{
    memset(audience->bytes, 0, KV_AUDIENCE_HEAD);
}

void kv_audience_add(struct kv_audience *audience, const struct kv_argument *channel, bool sharded,
                     u32 count)
{
    ASSERT(audience->bytes[0] < KV_AUDIENCE_RECORDS_MAX);
    u8 *record = audience->bytes + kv_audience_size(audience->bytes);
    store_u32(record, hash_channel(channel, sharded));
    store_u32(record + sizeof(u32), count);
    audience->bytes[0]++;
}

void kv_audience_mark_partial(struct kv_audience *audience, bool sharded)
{
    audience->bytes[1] |= (u8)(1U << sharded);
}

const u8 *kv_audience_encoded(const struct kv_audience *audience)
{
    return audience->bytes[0] != 0 || audience->bytes[1] != 0 ? audience->bytes : NULL;
}

/* ---- the table ---- */

/* A channel's record without its count. */
static u64 table_key(const struct kv_argument *channel, bool sharded)
{
    return XXH3_64bits_withSeed(channel->data, channel->size, sharded) & ~(u64)UINT16_MAX;
}

static u32 patterns_start(const u8 *table)
{
    return KV_AUDIENCE_TABLE_HEAD + (u32)load_u16(table + 4) * KV_AUDIENCE_RECORD;
}

static int compare_records(const void *one, const void *other)
{
    u64 left = load_u64(one);
    u64 right = load_u64(other);
    return (left > right) - (left < right);
}

void kv_audience_table_begin(struct buffer *table)
{
    static const u8 head[KV_AUDIENCE_TABLE_HEAD] = {0, KV_AUDIENCE_TABLE};
    ASSERT(table->size == 0);
    buffer_append(table, head, sizeof(head));
}

void kv_audience_table_add_channel(struct buffer *table, const struct kv_argument *channel,
                                   bool sharded, u32 count)
{
    if (table->size > KV_AUDIENCE_TABLE_BYTES_MAX)
        return;
    ASSERT(table->size == patterns_start(table->data));
    u8 record[KV_AUDIENCE_RECORD];
    store_u64(record, table_key(channel, sharded) | u64_min(count, UINT16_MAX));
    buffer_append(table, record, sizeof(record));
    store_u16(table->data + 4, (u16)(load_u16(table->data + 4) + 1));
}

void kv_audience_table_add_pattern(struct buffer *table, const struct kv_argument *pattern,
                                   u32 count)
{
    if (table->size > KV_AUDIENCE_TABLE_BYTES_MAX)
        return;
    u16 size = (u16)u64_min(pattern->size, KV_AUDIENCE_TABLE_BYTES_MAX); /* that is too large too */
    u8 head[KV_AUDIENCE_PATTERN_HEAD];
    store_u32(head, count);
    store_u16(head + 4, size);
    buffer_append(table, head, sizeof(head));
    buffer_append(table, pattern->data, size);
}

void kv_audience_table_end(struct buffer *table)
{
    if (table->size > KV_AUDIENCE_TABLE_BYTES_MAX) {
        buffer_deinit(table);
        return;
    }
    store_u16(table->data + 2, (u16)table->size);
    qsort(table->data + KV_AUDIENCE_TABLE_HEAD, load_u16(table->data + 4), KV_AUDIENCE_RECORD,
          compare_records);
}

/* Not bsearch, whose choice among equal keys differs between C libraries. */
static u32 count_channel(const u8 *table, u64 key)
{
    const u8 *records = table + KV_AUDIENCE_TABLE_HEAD;
    size_t low = 0;
    for (size_t high = load_u16(table + 4); low < high;) {
        size_t middle = (low + high) / 2;
        u64 record = load_u64(records + middle * KV_AUDIENCE_RECORD);
        if (record >= key && record - key <= UINT16_MAX)
            return (u32)(record - key);
        if (record < key)
            low = middle + 1;
        else
            high = middle;
    }
    return 0;
}

static u32 count_patterns(const u8 *table, const struct kv_argument *channel, u64 *steps_left)
{
    u32 count = 0;
    for (u32 at = patterns_start(table); at < kv_audience_size(table) && *steps_left > 0;) {
        const struct kv_argument pattern = {table + at + KV_AUDIENCE_PATTERN_HEAD,
                                            load_u16(table + at + 4)};
        --*steps_left;
        if (*steps_left > 0 && kv_glob_match(&pattern, channel, steps_left))
            count += load_u32(table + at);
        at += KV_AUDIENCE_PATTERN_HEAD + pattern.size;
    }
    return count;
}

/* ---- both forms ---- */

bool kv_audience_is_valid(const u8 *data, size_t size)
{
    if (size < KV_AUDIENCE_HEAD || (kv_audience_is_table(data) && size < KV_AUDIENCE_TABLE_HEAD) ||
        size < kv_audience_size(data))
        return false;
    if (!kv_audience_is_table(data))
        return true;
    u32 at = patterns_start(data);
    while (at + KV_AUDIENCE_PATTERN_HEAD <= kv_audience_size(data))
        at += KV_AUDIENCE_PATTERN_HEAD + load_u16(data + at + 4);
    return at == kv_audience_size(data);
}

u32 kv_audience_count(const u8 *encoded, const struct kv_argument *channel, bool sharded,
                      u64 *steps_left)
{
    if (encoded == NULL)
        return 0;
    if (kv_audience_is_table(encoded))
        return count_channel(encoded, table_key(channel, sharded)) +
               (sharded ? 0 : count_patterns(encoded, channel, steps_left));
    u32 hash = hash_channel(channel, sharded);
    for (u32 at = KV_AUDIENCE_HEAD; at < kv_audience_size(encoded); at += KV_AUDIENCE_RECORD)
        if (load_u32(encoded + at) == hash)
            return load_u32(encoded + at + sizeof(u32));
    return ((u32)encoded[1] >> sharded) & 1U;
}
