/* kv_bound.c - see kv_bound.h. */
#include "server/kv/sessions/kv_bound.h"

#include "common/memory.h"
#include "server/kv/kv_item.h"

enum { CAPACITY_MIN = 4 };

void kv_bound_deinit(struct kv_bound *bound)
{
    memory_free(bound->items);
    *bound = (struct kv_bound){.items = NULL};
}

/* The place of the first one whose key is not below the item's. */
static u32 place_of(const struct kv_bound *bound, const struct kv_item *item)
{
    u32 low = 0;
    u32 high = bound->count;
    while (low < high) {
        u32 middle = low + (high - low) / 2;
        if (kv_item_compare(bound->items[middle], item) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void kv_bound_put(struct kv_bound *bound, struct kv_item *item)
{
    u32 place = place_of(bound, item);
    if (place == bound->count || kv_item_compare(bound->items[place], item) != 0) {
        if (bound->count == bound->capacity) {
            bound->capacity = bound->capacity == 0 ? CAPACITY_MIN : 2 * bound->capacity;
            bound->items = memory_resize(bound->items, bound->capacity * sizeof(struct kv_item *));
        }
        memmove(bound->items + place + 1, bound->items + place,
                (bound->count - place) * sizeof(struct kv_item *));
        bound->count++;
    }
    bound->items[place] = item;
}

void kv_bound_remove(struct kv_bound *bound, const struct kv_item *item)
{
    u32 place = place_of(bound, item);
    ASSERT(place < bound->count && kv_item_compare(bound->items[place], item) == 0);
    bound->count--;
    memmove(bound->items + place, bound->items + place + 1,
            (bound->count - place) * sizeof(struct kv_item *));
}
