/* kv_garbage.c - freeing later what was removed.
 *
 * Freeing a million keys takes a good part of a second: FLUSHALL would stall the server for that
 * long, and a DEL of many keys, or of a few large values, for a while. So what goes is only put
 * aside, in constant time, and freed in small pieces with the commands that follow (kv_machine.c).
 *
 * An entry or read frees at least as many bytes of garbage as it allocates, so the store grows only
 * while it has no garbage. forest.debt_bytes holds the balance, which is settled after each
 * command, also inside a transaction or script. It differs between servers, and affects no result.
 *
 * Rejected: freeing on another thread. It would need a queue, a lock and somebody to wait for at
 * the end, and would hold the allocator's lock while the server thread wants it. */
#include "server/kv/kv_store.h"

enum {
    /* So many bytes of a value count as one more item: beneath the allocator they are pages. */
    ITEM_BYTES = 64 * 1024,
    /* So many places and tables without an item count as one. */
    EMPTY_EACH = 512,
    /* How far ahead items are asked for, in places: each may be a cache miss. */
    PLACES_AHEAD = 8,
    /* What freeing costs: of an item, and of so many bytes of its value as touching one. */
    ITEM_WORK = 128,
    BYTES_EACH_WORK = 16
};

struct kv_tables kv_no_tables;

static void free_item(struct kv *kv, struct kv_item *item)
{
    if (kv_item_has_trees(item)) {
        struct kv_collection collection = kv_item_collection(item, &kv->forest);
        kv_collection_release(&collection);
    }
    kv->forest.debt_bytes -= kv_item_memory(item);
    kv_item_free(item);
}

void kv_discard(struct kv *kv, struct kv_item *item)
{
    if (kv_item_flat_size(item) >= KV_VALUE_LARGE)
        kv_garbage_item(kv, item);
    else
        free_item(kv, item);
}

void kv_garbage_item(struct kv *kv, struct kv_item *item)
{
    item->next = kv->garbage.first;
    kv->garbage.first = item;
    if (kv->garbage.last == NULL)
        kv->garbage.last = item;
}

void kv_garbage_items(struct kv *kv, struct kv_items *items)
{
    if (items->first == NULL)
        return;
    items->last->next = kv->garbage.first;
    kv->garbage.first = items->first;
    if (kv->garbage.last == NULL)
        kv->garbage.last = items->last;
    *items = (struct kv_items){NULL, NULL};
}

void kv_garbage_tables(struct kv *kv, struct kv_tables *tables)
{
    if (tables == NULL || tables == &kv_no_tables)
        return;
    tables->next = kv->garbage_tables;
    kv->garbage_tables = tables;
}

/* The next item of the table that is being freed, or NULL: the end, or too many places without. */
static struct kv_item *next_in_table(struct kv_tables *tables, u32 *steps_left)
{
    const struct kv_table *table = &tables->tables[tables->freed];
    u32 places = kv_table_places(table);
    while (tables->freed_places<places && * steps_left> 0) {
        u32 place = tables->freed_places++;
        if (place + PLACES_AHEAD < places)
            __builtin_prefetch(kv_table_at(table, place + PLACES_AHEAD));
        struct kv_item *item = kv_table_at(table, place);
        if (item != NULL)
            return item;
        --*steps_left;
    }
    return NULL;
}

/* The next item of the tables that are garbage, which are freed behind it. NULL: none here. */
static struct kv_item *next_in_tables(struct kv *kv)
{
    struct kv_tables *tables = kv->garbage_tables;
    for (u32 steps_left = EMPTY_EACH; steps_left > 0; steps_left--) {
        if (tables->freed == KV_TABLES) {
            if (kv_dues_free(&tables->dues) || kv_dues_free(&tables->dates))
                return NULL;
            kv_tree_release(&(struct kv_tree){tables->timeline, KV_BY_KEY, &kv->forest});
            kv->garbage_tables = tables->next;
            kv->forest.debt_bytes -= (i64)sizeof(*tables);
            memory_free(tables);
            return NULL;
        }
        if (tables->tables[tables->freed].memory == NULL) {
            tables->freed++;
            continue;
        }
        struct kv_item *item = next_in_table(tables, &steps_left);
        if (item != NULL)
            return item;
        if (steps_left == 0)
            return NULL;
        kv_table_deinit(&tables->tables[tables->freed++]);
        tables->freed_places = 0;
    }
    return NULL;
}

bool kv_garbage_free(struct kv *kv, u32 items_max)
{
    u64 cost = 0;
    while (kv_garbage_is_any(kv) && (cost < items_max || kv->forest.debt_bytes > 0)) {
        cost++;
        /* Items go first: a large value can reuse their memory, but not that of scattered nodes. */
        u32 nodes = kv->garbage.first == NULL ? kv_forest_free(&kv->forest, 1) : 0;
        if (nodes > 0) {
            cost += nodes - 1;
            kv_note_work(kv, (u64)nodes * ITEM_WORK);
            continue;
        }
        struct kv_item *item =
            kv->garbage.first != NULL ? kv_items_take(&kv->garbage) : next_in_tables(kv);
        if (item == NULL)
            continue;
        cost += kv_item_flat_size(item) / ITEM_BYTES;
        kv_note_work(kv, ITEM_WORK + kv_item_flat_size(item) / BYTES_EACH_WORK);
        free_item(kv, item);
    }
    return kv_garbage_is_any(kv);
}

void kv_garbage_free_all(struct kv *kv)
{
    while (kv_garbage_free(kv, UINT32_MAX)) {
    }
}
