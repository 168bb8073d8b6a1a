/* kv_dues.c - see kv_dues.h.
 *
 * Each place has four behind it, not two: they lie side by side, so going down costs half the cache
 * misses.
 *
 * Rejected: a wheel of time slots, since keys of one slot would end in whatever order they came,
 * and that is another one after a restore. */
#include "server/kv/kv_dues.h"

#include "common/memory.h"
#include "server/kv/kv_item.h"

enum { BRANCHES = 4 };

static struct kv_due *at(const struct kv_dues *dues, u32 place)
{
    return &dues->chunks[place / KV_DUES_CHUNK][place % KV_DUES_CHUNK];
}

static bool ends_before(const struct kv_due *one, const struct kv_due *other)
{
    if (one->due_ms != other->due_ms)
        return one->due_ms < other->due_ms;
    return kv_item_compare(one->item, other->item) < 0;
}

static void put(struct kv_dues *dues, u32 place, const struct kv_due *due)
{
    *at(dues, place) = *due;
    kv_item_life(due->item)->place = place;
}

/* Puts it where it belongs, when `place` is free: there, before it, or behind it. */
static void settle(struct kv_dues *dues, u32 place, const struct kv_due *due)
{
    while (place > 0 && ends_before(due, at(dues, (place - 1) / BRANCHES))) {
        put(dues, place, at(dues, (place - 1) / BRANCHES));
        place = (place - 1) / BRANCHES;
    }
    for (;;) {
        u64 first = (u64)place * BRANCHES + 1;
        const struct kv_due *next = due;
        u32 from = place;
        for (u64 child = first; child < first + BRANCHES && child < dues->count; child++) {
            if (ends_before(at(dues, (u32)child), next)) {
                from = (u32)child;
                next = at(dues, from);
            }
        }
        if (from == place)
            break;
        put(dues, place, next);
        place = from;
    }
    put(dues, place, due);
}

/* Makes room for one more. */
static void grow(struct kv_dues *dues)
{
    ASSERT(dues->count < UINT32_MAX);
    if (dues->count < (u64)dues->chunk_count * KV_DUES_CHUNK)
        return;
    if (dues->chunk_count == dues->chunks_capacity) {
        dues->chunks_capacity = dues->chunks_capacity * 2 + 4;
        dues->chunks = memory_resize(dues->chunks, dues->chunks_capacity * sizeof(*dues->chunks));
    }
    dues->chunks[dues->chunk_count++] = memory_alloc(KV_DUES_CHUNK * sizeof(struct kv_due));
}

void kv_dues_add(struct kv_dues *dues, struct kv_item *item)
{
    grow(dues);
    const struct kv_due due = {kv_item_due(item), item};
    settle(dues, dues->count++, &due);
}

void kv_dues_change(struct kv_dues *dues, u32 place, struct kv_item *item)
{
    ASSERT(place < dues->count);
    const struct kv_due due = {kv_item_due(item), item};
    settle(dues, place, &due);
}

void kv_dues_remove(struct kv_dues *dues, u32 place)
{
    ASSERT(place < dues->count);
    const struct kv_due last = *at(dues, --dues->count);
    if (place < dues->count)
        settle(dues, place, &last);
    /* One chunk is kept, so that a key that comes and goes at its edge costs no memory. */
    if (dues->count + 2 * (u64)KV_DUES_CHUNK <= (u64)dues->chunk_count * KV_DUES_CHUNK)
        memory_free(dues->chunks[--dues->chunk_count]);
}

struct kv_item *kv_dues_first(const struct kv_dues *dues)
{
    return dues->count == 0 ? NULL : at(dues, 0)->item;
}

struct kv_item *kv_dues_at(const struct kv_dues *dues, u32 place)
{
    return at(dues, place)->item;
}

bool kv_dues_free(struct kv_dues *dues)
{
    if (dues->chunk_count > 0) {
        memory_free(dues->chunks[--dues->chunk_count]);
        return true;
    }
    memory_free(dues->chunks);
    *dues = (struct kv_dues){.chunks = NULL};
    return false;
}
