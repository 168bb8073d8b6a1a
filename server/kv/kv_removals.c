/* kv_removals.c - see kv_removals.h.
 *
 * The ring has no index, so that a removal costs one sequential write. A search scans it back to
 * the time of the WATCH, which is usually a few entries. */
#include "server/kv/kv_removals.h"

#include <stdlib.h>

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    CAPACITY_MIN = 16,
    VISITS_BEFORE_SORTING = 64 * KV_RECENT_REMOVALS_MAX /* these take about as long as sorting */
};

void kv_removals_deinit(struct kv_removals *removals)
{
    memory_free(removals->recent);
}

/* The seed alone would let short keys of different databases collide. The low bits select the
 * group, as at earlier levels. */
u64 kv_removal_name(u8 database, const struct kv_argument *key)
{
    return XXH3_64bits_withSeed(key->data, key->size, database) ^ (u64)database << 56;
}

void kv_removals_add(struct kv_removals *removals, struct kv_removal removal)
{
    if (removals->count == KV_RECENT_REMOVALS_MAX) {
        struct kv_removal *oldest = &removals->recent[removals->oldest];
        u64 *group = &removals->groups[oldest->name % KV_REMOVED_GROUPS];
        *group = u64_max(*group, oldest->written);
        *oldest = removal;
        removals->oldest = (removals->oldest + 1) % KV_RECENT_REMOVALS_MAX;
        return;
    }
    if (removals->count == removals->capacity) {
        removals->capacity = removals->capacity == 0 ? CAPACITY_MIN : 2 * removals->capacity;
        removals->recent = memory_resize(removals->recent, removals->capacity * sizeof(removal));
    }
    removals->recent[removals->count++] = removal;
}

static int compare(const void *first, const void *second)
{
    const struct kv_removal *one = first;
    const struct kv_removal *other = second;
    if (one->name != other->name)
        return one->name < other->name ? -1 : 1;
    return (one->written > other->written) - (one->written < other->written);
}

static bool search_sorted(const struct kv_removals *removals, struct kv_removal_search *search,
                          u64 name, u64 index)
{
    if (search->sorted == NULL) {
        size_t size = removals->count * sizeof(*search->sorted);
        search->sorted = memory_alloc(size);
        memcpy(search->sorted, removals->recent, size);
        qsort(search->sorted, removals->count, sizeof(*search->sorted), compare);
    }
    const struct kv_removal *last = search->sorted; /* whose name is not greater */
    for (u32 left = removals->count; left > 1; left -= left / 2)
        last += last[left / 2].name <= name ? left / 2 : 0;
    return last->name == name && last->written > index;
}

bool kv_removed_after(const struct kv_removals *removals, struct kv_removal_search *search,
                      u64 name, u64 index)
{
    return removals->groups[name % KV_REMOVED_GROUPS] > index ||
           kv_recently_removed(removals, search, name, index);
}

bool kv_recently_removed(const struct kv_removals *removals, struct kv_removal_search *search,
                         u64 name, u64 index)
{
    if (search->visits >= VISITS_BEFORE_SORTING)
        return search_sorted(removals, search, name, index);
    for (u32 position = removals->count; position > 0; position--, search->visits++) {
        const struct kv_removal removal = kv_removals_at(removals, position - 1);
        if (removal.index <= index)
            break;
        if (removal.name == name && removal.written > index)
            return true;
    }
    return false;
}

void kv_removal_search_end(struct kv_removal_search *search)
{
    memory_free(search->sorted);
}
