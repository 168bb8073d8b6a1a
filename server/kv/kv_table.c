/* kv_table.c - see kv_table.h.
 *
 * A place is a number of 64 bits: the tag, 20 bits of the hash, above the item's address, of which
 * the lowest 4 bits are 0 and the highest 16 as well. Two numbers are no items, and no tag is 0:
 *
 *     BLANK   nothing was here since the table was made
 *     GRAVE   an item was here
 *
 * A tag says which bucket its item belongs in; when that is full, it is in the next one that is
 * not. So a search goes from bucket to bucket until one has a blank place: nobody ever went past
 * that. An item that is taken out leaves a grave only in a bucket without blanks.
 *
 * When too few are blank, the table is made anew, in a size that fits what is in it. The tags alone
 * say where everything goes: that takes microseconds for thousands of items. With more buckets than
 * there are tags some would stay empty; that is beyond 30,000,000,000 keys.
 *
 * Rejected: moving items about so that searches are shorter (Robin Hood, cuckoo), since a cursor
 * that goes through a table while it changes would miss some or see them twice; a next pointer in
 * each item, since every one that is passed is a cache miss. */
#include "server/kv/kv_table.h"

#include "common/memory.h"
#include "server/kv/kv_item.h"

enum {
    LINE_SIZE = 64,
    MEMORY_ALIGNMENT = 16, /* of what memory_alloc gives, at least */
    ADDRESS_BITS = 64 - KV_TAG_BITS,
    /* Of 8 places in each bucket, 6.5 are in use when a table is made anew, */
    USED_MAX_HALVES = 13,
    /* and 4.3 behind that. */
    ITEMS_EACH_3_BUCKETS = 13
};

#define BLANK ((u64)0)
#define GRAVE ((u64)1)

static u64 *bucket_at(const struct kv_table *table, u32 bucket)
{
    uintptr_t first = ((uintptr_t)table->memory + LINE_SIZE - 1) & ~(uintptr_t)(LINE_SIZE - 1);
    return (u64 *)first + (size_t)bucket * KV_BUCKET_PLACES;
}

static u64 tag_of(u64 hash)
{
    u64 tag = hash << KV_TABLE_BITS >> ADDRESS_BITS;
    return tag == 0 ? 1 : tag;
}

static u32 home_of(const struct kv_table *table, u64 tag)
{
    return (u32)(tag * table->buckets >> KV_TAG_BITS);
}

static u32 behind(const struct kv_table *table, u32 bucket)
{
    return bucket + 1 == table->buckets ? 0 : bucket + 1;
}

static u64 place_of(u64 tag, const struct kv_item *item)
{
    u64 address = (uintptr_t)item;
    ASSERT(address % MEMORY_ALIGNMENT == 0 && address >> (ADDRESS_BITS + 4) == 0);
    return tag << ADDRESS_BITS | address >> 4;
}

static struct kv_item *item_of(u64 place)
{
    return (struct kv_item *)(uintptr_t)(place << KV_TAG_BITS >> (KV_TAG_BITS - 4));
}

/* A bit for each place of the bucket that has the tag. All are compared, whatever is found: that is
 * cheaper than a branch that cannot be foreseen. */
static u32 matches_in(const u64 *places, u64 tag)
{
    u32 matches = 0;
    for (u32 i = 0; i < KV_BUCKET_PLACES; i++)
        matches |= (u32)(places[i] >> ADDRESS_BITS == tag) << i;
    return matches;
}

static bool has_blank(const u64 *places)
{
    bool blank = false;
    for (u32 i = 0; i < KV_BUCKET_PLACES; i++)
        blank |= places[i] == BLANK;
    return blank;
}

struct kv_item *kv_table_find(const struct kv_table *table, u64 hash, const struct kv_argument *key)
{
    if (table->items == 0)
        return NULL;
    u64 tag = tag_of(hash);
    for (u32 bucket = home_of(table, tag);; bucket = behind(table, bucket)) {
        const u64 *places = bucket_at(table, bucket);
        for (u32 left = matches_in(places, tag); left != 0; left &= left - 1) {
            struct kv_item *item = item_of(places[__builtin_ctz(left)]);
            if (kv_item_has_key(item, key))
                return item;
        }
        if (has_blank(places))
            return NULL;
    }
}

struct kv_item *kv_table_match(const struct kv_table *table, u64 hash)
{
    static_assert(KV_TABLE_BITS + KV_TAG_BITS <= 32);
    if (table->items == 0)
        return nullptr;
    u64 tag = tag_of(hash);
    for (u32 bucket = home_of(table, tag);; bucket = behind(table, bucket)) {
        const u64 *places = bucket_at(table, bucket);
        u32 matches = matches_in(places, tag);
        if (matches != 0)
            return item_of(places[__builtin_ctz(matches)]);
        if (has_blank(places))
            return nullptr;
    }
}

/* Where this item is. */
static u64 *find_place(const struct kv_table *table, u64 hash, const struct kv_item *item)
{
    u64 tag = tag_of(hash);
    u64 wanted = place_of(tag, item);
    for (u32 bucket = home_of(table, tag);; bucket = behind(table, bucket)) {
        u64 *places = bucket_at(table, bucket);
        for (u32 i = 0; i < KV_BUCKET_PLACES; i++) {
            if (places[i] == wanted)
                return &places[i];
        }
        ASSERT(!has_blank(places));
    }
}

/* ---- changes ---- */

/* Puts it into the first place that is free on its way; one is. */
static void put(struct kv_table *table, u64 place)
{
    for (u32 bucket = home_of(table, place >> ADDRESS_BITS);; bucket = behind(table, bucket)) {
        u64 *places = bucket_at(table, bucket);
        for (u32 i = 0; i < KV_BUCKET_PLACES; i++) {
            if (places[i] > GRAVE)
                continue;
            table->used += places[i] == BLANK;
            table->items++;
            places[i] = place;
            return;
        }
    }
}

/* Makes the table anew, with room for so many items and half as many again. */
static void make_anew(struct kv_table *table, u32 items)
{
    struct kv_table old = *table;
    u32 buckets = (u32)((u64)items * 3 / ITEMS_EACH_3_BUCKETS) + 1;
    size_t size = (size_t)buckets * LINE_SIZE + LINE_SIZE - MEMORY_ALIGNMENT;
    *table = (struct kv_table){.memory = memory_alloc_zero(1, size), .buckets = buckets};
    for (u32 bucket = 0; bucket < old.buckets; bucket++) {
        const u64 *places = bucket_at(&old, bucket);
        for (u32 i = 0; i < KV_BUCKET_PLACES; i++) {
            if (places[i] > GRAVE)
                put(table, places[i]);
        }
    }
    memory_free(old.memory);
}

bool kv_table_add(struct kv_table *table, u64 hash, struct kv_item *item)
{
    bool full = ((u64)table->used + 1) * 2 > (u64)table->buckets * USED_MAX_HALVES;
    if (full)
        make_anew(table, table->items + 1);
    put(table, place_of(tag_of(hash), item));
    return full;
}

void kv_table_replace(struct kv_table *table, u64 hash, const struct kv_item *old,
                      struct kv_item *item)
{
    *find_place(table, hash, old) = place_of(tag_of(hash), item);
}

bool kv_table_remove(struct kv_table *table, u64 hash, const struct kv_item *item)
{
    u64 *place = find_place(table, hash, item);
    uintptr_t line = (uintptr_t)place & ~(uintptr_t)(LINE_SIZE - 1);
    bool blank = has_blank((const u64 *)line);
    *place = blank ? BLANK : GRAVE;
    table->used -= blank;
    table->items--;
    if (table->items == 0) {
        kv_table_deinit(table);
        return true;
    }
    /* What has been large is not for ever. */
    bool shrinks = table->items < table->buckets;
    if (shrinks)
        make_anew(table, table->items);
    return shrinks;
}

void kv_table_reserve(struct kv_table *table, u32 items)
{
    if ((u64)items * 2 > (u64)table->buckets * USED_MAX_HALVES)
        make_anew(table, items);
}

void kv_table_deinit(struct kv_table *table)
{
    memory_free(table->memory);
    *table = (struct kv_table){.memory = NULL};
}

/* ---- ahead of their use ---- */

void kv_table_prefetch(const struct kv_table *table, u64 hash)
{
    if (table->buckets > 0)
        __builtin_prefetch(bucket_at(table, home_of(table, tag_of(hash))));
}

const struct kv_item *kv_table_guess(const struct kv_table *table, u64 hash)
{
    if (table->buckets == 0)
        return NULL;
    u64 tag = tag_of(hash);
    const u64 *places = bucket_at(table, home_of(table, tag));
    u32 matches = matches_in(places, tag);
    return matches != 0 ? item_of(places[__builtin_ctz(matches)]) : NULL;
}

struct kv_item *kv_table_at(const struct kv_table *table, u32 place)
{
    u64 held = bucket_at(table, 0)[place];
    return held > GRAVE ? item_of(held) : NULL;
}
