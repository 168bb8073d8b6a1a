/* kv_space.c - the key space: which key has which item, and the digest of all of them.
 *
 * It is KV_TABLES small tables, so that the one that is made anew is always a small one. */
#include "server/kv/eviction/kv_eviction.h"
#include "server/kv/kv_field_schedule.h"
#include "server/kv/kv_store.h"
#include "server/kv/kv_xxh3.h"
#include "server/kv/types/kv_groups.h"

#include <endian.h>

enum {
    /* Two items are freed for each that is added, so that keys and garbage together are never more
     * than the keys have been. */
    GARBAGE_EACH_ITEM = 2,
    /* Room made beforehand in one table is bounded: what asks for it may be wrong. */
    EXPECTED_MAX = 4096,
    VISIT_AHEAD = 8 /* places; each may be a cache miss */
};

/* Odd: other revisions give other digests. */
#define REVISION_FACTOR 0x9E3779B97F4A7C15u

u64 kv_hash(u64 seed, const struct kv_argument *key)
{
    return XXH3_64bits_withSeed(key->data, key->size, seed);
}

u64 kv_hash_here(const struct kv *kv, const struct kv_argument *key)
{
    if (kv->hinted.data != NULL && key->data == kv->hinted.data && key->size == kv->hinted.size)
        return kv->hinted_hash;
    return kv_hash(kv->machine.seed, key);
}

u64 kv_hash_pair(u64 first, u64 second)
{
    /* gcc vectorises two calls of store_u64 into some 80 instructions. */
    const u64 words[] = {htole64(first), htole64(second)};
    return XXH3_64bits(words, sizeof(words));
}

static struct kv_table *table_of(const struct kv *kv, u8 database, u64 hash)
{
    return &kv->databases[database].tables->tables[kv_table_of(hash)];
}

/* For digests and removal groups. In database 0 it equals the unseeded hash of earlier levels. */
static u64 name_hash(const struct kv_item *item)
{
    return XXH3_64bits_withSeed(item->data, item->key_size, item->database);
}

/* There is one writer, so no locked instruction is needed. */
static void increment(_Atomic u64 *counter)
{
    u64 count = atomic_load_explicit(counter, memory_order_relaxed);
    atomic_store_explicit(counter, count + 1, memory_order_relaxed);
}

struct kv_item *kv_find_stored(struct kv *kv, const struct kv_argument *key, u64 hash)
{
    kv_note_work(kv, KV_KEY_WORK);
    return kv_table_find(table_of(kv, kv->database, hash), hash, key);
}

/* A read must change nothing, even in the log: servers where no client waits skip it. */
static void expire_if_writing(struct kv *kv, struct kv_item *item, u64 hash)
{
    enum kv_command command = kv->executing;
    if (command == KV_NONE || !kv_command_info(command)->writes)
        return;
    kv->executing = KV_NONE; /* so the event is "expired" */
    kv_remove(kv, item, hash);
    kv->executing = command;
}

struct kv_item *kv_find(struct kv *kv, const struct kv_argument *key, u64 hash)
{
    struct kv_item *item = kv_find_stored(kv, key, hash);
    if (item != NULL && kv_is_due(kv, item)) {
        expire_if_writing(kv, item, hash);
        item = NULL;
    }
    if (kv->eviction.databases != 0 && item != NULL && kv_evicts_in(kv, item->database))
        kv_note_use(kv, item, hash);
    /* A handler may visit its keys twice; only the first pass counts. */
    if ((uintptr_t)key < (uintptr_t)kv->uncounted_end &&
        (uintptr_t)key >= (uintptr_t)kv->uncounted && kv->view != NULL) {
        kv->uncounted = key + 1;
        increment(item != NULL ? &kv->view->hits : &kv->view->misses);
    }
    return item;
}

/* ---- items that come and go ---- */

static u64 structure_size(const struct kv_item *item)
{
    if (item == NULL)
        return 0;
    return item->type == KV_TYPE_STRING ? KV_STRING_STRUCTURE : KV_COLLECTION_STRUCTURE;
}

/* These two wrap around to subtract. */
static void add_bytes(struct kv *kv, u8 database, u64 bytes)
{
    kv->quota.used_bytes += bytes;
    kv->databases[database].used_bytes += bytes;
}

static void add_digest(struct kv *kv, u8 database, u64 digest)
{
    kv->digest_sum += digest;
    kv->databases[database].digest_sum += digest;
}

/* Counts bytes of a key with this due time, so that the size inside any eviction rule is known. */
static void add_life_bytes(struct kv *kv, u8 database, u64 due_ms, u64 bytes)
{
    if (kv_due_is_bound(due_ms))
        kv->databases[database].bound_bytes += bytes;
    else if (due_ms != 0)
        kv->databases[database].expiring_bytes += bytes;
}

/* The item has changed in place. */
static void add_item_bytes(struct kv *kv, const struct kv_item *item, u64 bytes)
{
    add_bytes(kv, item->database, bytes);
    if (item->lives)
        add_life_bytes(kv, item->database, kv_item_due(item), bytes);
}

/* Counts `item` in the place of `old`. Either may be NULL. */
static void count_item(struct kv *kv, u8 database, const struct kv_item *old,
                       const struct kv_item *item)
{
    u64 structure = structure_size(item) - structure_size(old);
    add_bytes(kv, database, kv_logical_size(item) - kv_logical_size(old));
    kv->quota.structure_bytes += structure;
    kv->databases[database].structure_bytes += structure;
    const struct kv_item *hash = old != NULL && old->type == KV_TYPE_HASH ? old : item;
    if (hash != NULL && hash->type == KV_TYPE_HASH)
        kv_reschedule_fields(kv, hash, kv_field_dues_of(old), kv_field_dues_of(item));
}

static void save_for_undo(struct kv *kv, const struct kv_item *item)
{
    if (kv->journal.active)
        kv_journal_overwritten(kv, item);
}

static void allocate_tables(struct kv *kv, u8 database)
{
    if (kv->databases[database].tables != &kv_no_tables)
        return;
    kv->databases[database].tables = memory_alloc_zero(1, sizeof(struct kv_tables));
    kv->forest.debt_bytes += (i64)sizeof(struct kv_tables);
    kv->database_last = (u8)u64_max(kv->database_last, database);
}

/* The value has changed in place. */
static void resize_item(struct kv *kv, struct kv_item *item, u32 size)
{
    add_item_bytes(kv, item, (u64)size - item->size);
    item->size = size & INT32_MAX;
}

static u32 *name_class_of(const struct kv *kv, const struct kv_item *item)
{
    u32 bits = item->key_size == 0 ? 0 : 32 - (u32)__builtin_clz(item->key_size);
    return &kv->databases[item->database].tables->names[bits];
}

/* Call this after the item has entered or left its table. */
static void count_in_group(const struct kv *kv, const struct kv_item *item, u64 hash, bool entered)
{
    struct kv_tables *tables = kv->databases[item->database].tables;
    u32 number = kv_table_of(hash);
    struct kv_table_group *group = &tables->groups[number / KV_GROUP_TABLES];
    u64 bit = (u64)1 << (number % KV_GROUP_TABLES);
    group->keys += entered ? 1 : UINT64_MAX;
    group->filled = tables->tables[number].items > 0 ? group->filled | bit : group->filled & ~bit;
}

static void add_item(struct kv *kv, u64 hash, struct kv_item *item)
{
    if (kv_garbage_is_any(kv))
        (void)kv_garbage_free(kv, GARBAGE_EACH_ITEM);
    struct kv_table *table = table_of(kv, item->database, hash);
    if (table->buckets == 0 && kv->table_keys_expected > 0 && item->database == 0)
        kv_table_reserve(table, (u32)u64_min(kv->table_keys_expected, EXPECTED_MAX));
    if (kv_table_add(table, hash, item))
        kv_snapshot_note_moved(kv, item->database, kv_table_of(hash));
    ++*name_class_of(kv, item);
    count_in_group(kv, item, hash, true);
    kv->count++;
    kv->databases[item->database].count++;
}

/* The item has left its table. */
static void let_go(struct kv *kv, struct kv_item *item)
{
    if (kv_snapshot_wants(kv, item))
        kv_items_append(&kv->taking.kept, item);
    else
        kv_discard(kv, item);
}

/* ---- what a key has beside its value ---- */

/* The due time's part of an item's digest. */
static u64 digest_of_due(u64 key_hash, u64 due_ms)
{
    return due_ms == 0 ? 0 : kv_hash_pair(due_ms, key_hash);
}

static u64 digest_of_retimed(u64 key_hash, u64 retimed)
{
    return retimed == 0 ? 0 : kv_hash_pair(retimed, ~key_hash);
}

u64 kv_key_digest(u64 key_hash, u64 value_hash, u64 revision, u64 due_ms, u64 retimed)
{
    u64 revision_part = (revision - KV_REVISION_OLD) * REVISION_FACTOR;
    return kv_hash_pair(key_hash, value_hash + revision_part) + digest_of_due(key_hash, due_ms) +
           digest_of_retimed(key_hash, retimed);
}

static struct kv_bound *bound_of(const struct kv *kv, u64 due_ms)
{
    struct kv_session *session = kv_sessions_find(&kv->sessions, due_ms - KV_DUE_BOUND);
    ASSERT(session != NULL);
    return &session->bound;
}

/* The heap that holds the item while it has this due time; NULL: none does. */
static struct kv_dues *heap_of(const struct kv *kv, const struct kv_item *item, u64 due_ms)
{
    struct kv_tables *tables = kv->databases[item->database].tables;
    if (due_ms == 0 || kv_due_is_bound(due_ms))
        return NULL;
    return due_ms >= KV_DUE_DATED ? &tables->dates : &tables->dues;
}

/* The item's key does not end any more when this says. */
static void forget_due(struct kv *kv, const struct kv_item *item, u64 due_ms)
{
    if (kv_due_is_bound(due_ms))
        kv_bound_remove(bound_of(kv, due_ms), item);
    else if (due_ms != 0)
        kv_dues_remove(heap_of(kv, item, due_ms), kv_item_place(item));
}

/* `item` takes the place of `old`, and ends when this says (0: never). They may be the same; NULL:
 * the key is new. */
static void live(struct kv *kv, const struct kv_item *old, struct kv_item *item, u64 due_ms)
{
    u64 due_before = old == NULL ? 0 : kv_item_due(old);
    if (due_before == due_ms && (due_ms == 0 || old == item))
        return;
    ASSERT(item->lives || due_ms == 0);
    if (due_before != 0)
        add_life_bytes(kv, item->database, due_before, 0 - kv_logical_size(old));
    add_life_bytes(kv, item->database, due_ms, kv_logical_size(item));
    if (item->lives)
        kv_item_life(item)->due_ms = due_ms;
    struct kv_dues *heap = heap_of(kv, item, due_ms);
    if (old != NULL && heap != NULL && heap == heap_of(kv, old, due_before)) {
        kv_dues_change(heap, kv_item_place(old), item);
        return;
    }
    if (old != NULL && due_before != due_ms)
        forget_due(kv, old, due_before);
    if (heap != NULL)
        kv_dues_add(heap, item);
    else if (due_ms != 0)
        kv_bound_put(bound_of(kv, due_ms), item);
}

/* ---- who wants to know of changes ---- */

/* A NULL key stands for all keys. */
static void wake_waiters(const struct kv *kv, u8 database, const struct kv_argument *key,
                         enum kv_type type, bool filled)
{
    const struct kv_view *view = kv->view;
    if (view != NULL && view->ready != NULL && !kv->restoring.head_read)
        view->ready(view->context, database, key, type, filled);
}

/* The item loses its key. Consumers that wait in one of its groups must get an error. */
static void wake_consumers(const struct kv *kv, const struct kv_item *item)
{
    if (item->type != KV_TYPE_STREAM)
        return;
    struct kv_forest uncounted = {0};
    const struct kv_collection stream = kv_item_collection(item, &uncounted);
    struct kv_records groups;
    if (kv_groups_open(&groups, &stream) > 0)
        wake_waiters(kv, item->database, &(struct kv_argument){item->data, item->key_size},
                     KV_TYPE_STREAM, false);
}

/* Whether waiters must look at a collection that the current command has changed. */
static bool concerns_waiters(const struct kv *kv, const struct kv_collection *collection)
{
    enum kv_command command = kv->executing;
    if (collection->type != KV_TYPE_STREAM)
        return (collection->type == KV_TYPE_LIST || collection->type == KV_TYPE_ZSET) &&
               kv_collection_count(collection) > 0;
    return command != KV_XREADGROUP && command != KV_XACK && command != KV_XCLAIM &&
           command != KV_XAUTOCLAIM && command != KV_XDEL && command != KV_XTRIM;
}

static void note_change(struct kv *kv, enum kv_change_kind kind, const struct kv_item *item,
                        bool is_new)
{
    bool set = kind == KV_CHANGE_SET;
    struct kv_change change = {
        .revision = kv->now.id.index, .kind = kind, .command = kv->executing, .is_new = is_new};
    change.database = item->database;
    change.key = (struct kv_argument){item->data, item->key_size};
    if (set)
        change.value = (struct kv_argument){kv_value_data(item), item->size};
    kv_emit(kv, &change, set && kv_item_is_apart(item) ? kv_item_block(item) : NULL);
}

void kv_note_due(struct kv *kv, const struct kv_argument *key, bool ends)
{
    const struct kv_change change = {.revision = kv->now.id.index,
                                     .kind = ends ? KV_CHANGE_EXPIRES : KV_CHANGE_PERSISTS,
                                     .command = kv->executing,
                                     .key = *key,
                                     .database = kv->database};
    if (kv->history != NULL)
        kv_emit(kv, &change, NULL);
}

/* The item has a new value, with this hash, in place of `old`, which may be the same; NULL: the key
 * is new. */
static void note_written(struct kv *kv, const struct kv_item *old, struct kv_item *item,
                         u64 value_hash)
{
    u64 key_hash = name_hash(item);
    u64 digest_before = old == NULL ? 0 : old->digest;
    item->epoch = kv->epoch & KV_EPOCH_MASK;
    item->trimmed = kv->expiring_fields;
    item->used = (u32)kv->now.id.index;
    if (item->lives)
        kv_item_life(item)->retimed = 0;
    item->revision = !kv_level(kv)->has_revisions ? KV_REVISION_OLD : kv->now.id.index;
    item->digest = kv_key_digest(key_hash, value_hash, item->revision, kv_item_due(item), 0);
    add_digest(kv, item->database, item->digest - digest_before);
    if (item->type == KV_TYPE_STRING && item->size > kv->string_bytes_max)
        kv->string_bytes_max = item->size;
    if (kv_item_has_trees(item))
        return; /* see note_collection */
    if (kv_item_is_apart(item))
        kv_item_set_value_hash(item, value_hash);
    if (kv->journal.active) /* APPEND does not copy a large value */
        kv->journal.bytes += kv->executing == KV_APPEND && kv_item_is_apart(item)
                                 ? (u64)item->key_size + KV_KEY_OVERHEAD
                                 : kv_logical_size(item);
    if (kv->history != NULL)
        note_change(kv, KV_CHANGE_SET, item, old == NULL);
}

/* Puts `item`, which has its value, in the place of `old`; NULL: the key is new. */
static void put_item(struct kv *kv, u64 hash, struct kv_item *old, struct kv_item *item,
                     u64 value_hash, u64 due_ms)
{
    kv_item_set_database(item, kv->database);
    kv->forest.debt_bytes += kv_item_memory(item);
    bool is_kept = kv->journal.active && old != NULL && kv_journal_take(kv, old);
    if (kv->journal.active && old == NULL)
        kv_journal_created(kv, item);
    allocate_tables(kv, kv->database);
    count_item(kv, kv->database, old, item);
    live(kv, old, item, due_ms);
    note_written(kv, old, item, value_hash);
    if (old == NULL) {
        add_item(kv, hash, item);
        return;
    }
    if (old->type != item->type)
        wake_consumers(kv, old);
    kv_table_replace(table_of(kv, item->database, hash), hash, old, item);
    if (!is_kept)
        let_go(kv, old);
}

void kv_set_due(struct kv *kv, u64 hash, struct kv_item *item, u64 due_ms)
{
    const struct kv_argument key = {item->data, item->key_size};
    if (kv_item_due(item) == 0 && due_ms == 0)
        return;
    if (kv_level(kv)->charges_renewals && kv_item_retimed(item) == kv->now.id.index)
        kv->journal.bytes += (u64)key.size + KV_KEY_OVERHEAD; /* nothing else pays for this event */
    kv_note_due(kv, &key, due_ms != 0);
    kv_set_life(kv, hash, item, due_ms, kv_level(kv)->watches_expiry ? kv->now.id.index : 0);
}

void kv_set_life(struct kv *kv, u64 hash, struct kv_item *item, u64 due_ms, u64 retimed)
{
    u64 due_before = kv_item_due(item);
    u64 retimed_before = kv_item_retimed(item);
    if (due_before == due_ms && retimed_before == retimed)
        return;
    if (kv->journal.active)
        kv_journal_retimed(kv, item);
    struct kv_item *target = item;
    if (!item->lives || kv_snapshot_wants(kv, item)) {
        target = kv_item_copy(item, true);
        target->grows = item->grows; /* it is the one in the table now */
        target->epoch = kv->epoch & KV_EPOCH_MASK;
        target->digest = item->digest;
        kv->forest.debt_bytes += kv_item_memory(target);
        kv_note_work(kv, item->size >= KV_APART_MIN ? 0 : 2 * (u64)item->size);
    }
    live(kv, item, target, due_ms);
    u64 key_hash = name_hash(item);
    u64 change = digest_of_due(key_hash, due_ms) - digest_of_due(key_hash, due_before);
    change += digest_of_retimed(key_hash, retimed) - digest_of_retimed(key_hash, retimed_before);
    kv_item_life(target)->retimed = retimed;
    target->digest += change;
    add_digest(kv, item->database, change);
    if (target == item)
        return;
    kv_table_replace(table_of(kv, item->database, hash), hash, item, target);
    let_go(kv, item);
}

/* ---- values ---- */

/* Gives the key a small value: `value`, which may be the item's own, with `tail` behind it. It is
 * written over the old one if that has about its size, and no snapshot wants it. */
static void put_small(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                      const struct kv_argument *value, const struct kv_argument *tail, u64 due_ms)
{
    u32 size = value->size + tail->size;
    bool over = item != NULL && !kv_snapshot_wants(kv, item) && kv_item_fits(item, size) &&
                (due_ms == 0 || item->lives);
    if (over)
        save_for_undo(kv, item);
    struct kv_item *target = over ? item : kv_item_create(key, size, due_ms != 0);
    u8 *to = target->data + key->size;
    if (value->size > 0 && value->data != to)
        memcpy(to, value->data, value->size);
    if (tail->size > 0)
        memcpy(to + value->size, tail->data, tail->size);
    kv_note_work(kv, 2 * (u64)size);
    u64 value_hash = XXH3_64bits(to, size);
    if (!over) {
        put_item(kv, hash, item, target, value_hash, due_ms);
        return;
    }
    resize_item(kv, item, size);
    live(kv, item, item, due_ms);
    note_written(kv, item, item, value_hash);
}

void kv_put_taken(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                  struct block *block, u32 size, u64 due_ms)
{
    if (size < KV_APART_MIN) {
        const struct kv_argument value = {block->data, size};
        kv_put_due(kv, key, hash, item, &value, due_ms);
        block_release(block);
        return;
    }
    kv_note_work(kv, size);
    struct kv_item *made = kv_item_create_apart(key, block, size, due_ms != 0);
    put_item(kv, hash, item, made, kv_xxh3(block->data, size), due_ms);
}

void kv_put_due(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                const struct kv_argument *value, u64 due_ms)
{
    static const struct kv_argument nothing = {NULL, 0};
    if (value->size < KV_APART_MIN) {
        put_small(kv, key, hash, item, value, &nothing, due_ms);
        return;
    }
    kv_note_work(kv, value->size);
    kv_put_taken(kv, key, hash, item, block_create_copy(value->data, value->size), value->size,
                 due_ms);
}

void kv_put_copy(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                 const struct kv_item *from, u64 due_ms)
{
    if (kv_item_has_trees(from)) {
        const struct kv_collection collection = kv_item_collection(from, &kv->forest);
        kv_collection_hold(&collection);
        kv->journal.shared_bytes += kv_collection_size(&collection);
        if (from->paged)
            kv_put_pages(kv, key, hash, item, &collection, from->size, due_ms, "");
        else
            kv_put_collection(kv, key, hash, item, &collection, due_ms, "");
    } else if (kv_item_is_apart(from)) {
        struct block *block = block_hold(kv_item_block(from));
        struct kv_item *shared = kv_item_create_apart(key, block, from->size, due_ms != 0);
        put_item(kv, hash, item, shared, kv_item_value_hash(from), due_ms);
    } else {
        const struct kv_argument value = {kv_value_data(from), from->size};
        kv->journal.kept_bytes += value.size;
        kv_put_due(kv, key, hash, item, &value, due_ms);
    }
}

void kv_put_longer(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                   const struct kv_argument *tail)
{
    struct kv_argument value = {NULL, 0};
    if (item != NULL)
        value = (struct kv_argument){kv_value_data(item), item->size};
    put_small(kv, key, hash, item, &value, tail, item == NULL ? 0 : kv_item_due(item));
}

void kv_put_block(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                  const struct kv_value *value)
{
    /* Copies of it may share the block, too, but none of them grows it. */
    bool longer = value->grows && item != NULL && !kv_snapshot_wants(kv, item) &&
                  kv_item_is_apart(item) && kv_item_block(item) == value->block;
    if (!longer) {
        u64 due_ms = item == NULL ? 0 : kv_item_due(item);
        struct kv_item *made = kv_item_create_apart(key, value->block, value->size, due_ms != 0);
        made->grows = value->grows;
        put_item(kv, hash, item, made, value->hash, due_ms);
        return;
    }
    block_release(value->block); /* the item has its own reference */
    save_for_undo(kv, item);
    resize_item(kv, item, value->size);
    note_written(kv, item, item, value->hash);
}

/* ---- collections ---- */

void kv_note_event(struct kv *kv, const struct kv_argument *key, enum kv_type type, bool is_new,
                   const char *event)
{
    if (kv->history == NULL)
        return;
    const struct kv_change change = {.revision = kv->now.id.index,
                                     .kind = KV_CHANGE_MODIFIED,
                                     .command = kv->executing,
                                     .is_new = is_new,
                                     .key = *key,
                                     .value = {(const u8 *)event, (u32)strlen(event)},
                                     .database = kv->database,
                                     .type = type};
    kv_emit(kv, &change, NULL);
}

/* Whether XADD has given each of a few consumer groups an entry to deliver. Charges nothing. */
static bool feeds_all_groups(const struct kv *kv, const struct kv_item *item)
{
    enum { GROUPS_MAX = 8 };
    struct kv_forest uncounted = {0};
    const struct kv_collection stream = kv_item_collection(item, &uncounted);
    if (kv->executing != KV_XADD || kv_collection_count(&stream) == 0)
        return false;
    struct kv_records groups;
    u64 count = kv_groups_open(&groups, &stream);
    if (count == 0 || count > GROUPS_MAX)
        return false;
    const struct kv_entry newest = kv_tree_at(&stream.entries, kv_collection_count(&stream) - 1);
    const struct kv_stream_id last = kv_stream_id_load(&newest.key);
    for (struct kv_group group; kv_groups_next(&groups, &group);)
        if (!kv_stream_id_is_less(group.delivered, last))
            return false;
    return true;
}

static void note_collection(struct kv *kv, const struct kv_item *item,
                            const struct kv_collection *collection, bool is_new, const char *event)
{
    const struct kv_argument key = {item->data, item->key_size};
    enum kv_type type = collection->type;
    kv->journal.bytes += (u64)key.size + KV_KEY_OVERHEAD;
    kv_note_event(kv, &key, type, is_new, event);
    if (concerns_waiters(kv, collection))
        wake_waiters(kv, item->database, &key, type,
                     type != KV_TYPE_STREAM || feeds_all_groups(kv, item));
}

void kv_put_collection(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                       const struct kv_collection *collection, u64 due_ms, const char *event)
{
    bool is_new = item == NULL;
    struct kv_item *made = kv_item_create_collection(key, collection, due_ms != 0);
    put_item(kv, hash, item, made, kv_collection_digest(collection), due_ms);
    note_collection(kv, made, collection, is_new, event);
}

bool kv_may_edit_in_place(const struct kv *kv, const struct kv_item *item)
{
    return !kv_snapshot_wants(kv, item) &&
           (!kv->journal.active || kv_item_written_by(item, kv->now.id.index));
}

void kv_update_collection(struct kv *kv, struct kv_item *item,
                          const struct kv_collection *collection, u64 size_before,
                          const char *event)
{
    kv_item_set_roots(item, collection);
    add_item_bytes(kv, item, kv_collection_size(collection) - size_before);
    note_written(kv, item, item, kv_collection_digest(collection));
    note_collection(kv, item, collection, false, event);
}

/* ---- paged strings ---- */

static u64 digest_of_pages(const struct kv_collection *pages, u32 size)
{
    return kv_hash_pair(kv_collection_digest(pages), size);
}

void kv_put_pages(struct kv *kv, const struct kv_argument *key, u64 hash, struct kv_item *item,
                  const struct kv_collection *pages, u32 size, u64 due_ms, const char *event)
{
    bool is_new = item == NULL;
    struct kv_item *made = kv_item_create_paged(key, pages, size, due_ms != 0);
    put_item(kv, hash, item, made, digest_of_pages(pages, size), due_ms);
    note_collection(kv, made, pages, is_new, event);
}

void kv_update_pages(struct kv *kv, struct kv_item *item, const struct kv_collection *pages,
                     u32 size, const char *event)
{
    kv_item_set_roots(item, pages);
    resize_item(kv, item, size);
    note_written(kv, item, item, digest_of_pages(pages, size));
    note_collection(kv, item, pages, false, event);
}

/* ---- removing ---- */

u64 *kv_removal_of(struct kv *kv, const struct kv_item *item)
{
    return &kv->removals.groups[name_hash(item) % KV_REMOVED_GROUPS];
}

static void unlink_item(struct kv *kv, struct kv_item *item, u64 hash)
{
    forget_due(kv, item, kv_item_due(item));
    if (item->lives)
        add_life_bytes(kv, item->database, kv_item_due(item), 0 - kv_logical_size(item));
    if (kv_table_remove(table_of(kv, item->database, hash), hash, item))
        kv_snapshot_note_moved(kv, item->database, kv_table_of(hash));
    --*name_class_of(kv, item);
    count_in_group(kv, item, hash, false);
    kv->count--;
    kv->databases[item->database].count--;
    count_item(kv, item->database, item, NULL);
    add_digest(kv, item->database, 0 - item->digest);
}

void kv_retire_item(struct kv *kv, struct kv_item *item)
{
    if (kv_snapshot_wants(kv, item))
        kv_items_append(&kv->taking.kept, item);
    else
        kv_garbage_item(kv, item);
}

static void record_removal(struct kv *kv, const struct kv_item *item)
{
    u64 name = kv_removal_name(item->database, &(struct kv_argument){item->data, item->key_size});
    u64 index = kv->now.id.index;
    const struct kv_removal removal = {
        name, index, kv_level(kv)->hides_due_keys ? kv_item_modified(item) : index};
    if (kv->journal.active)
        buffer_append(&kv->journal.removed, &removal, sizeof(removal));
    else
        kv_removals_add(&kv->removals, removal);
}

static void remove_item(struct kv *kv, struct kv_item *item, u64 hash, enum kv_change_kind kind)
{
    bool is_kept = kv->journal.active && kv_journal_take(kv, item);
    wake_consumers(kv, item);
    if (kv_level(kv)->records_removals)
        record_removal(kv, item);
    else if (kv_level(kv)->has_revisions)
        *kv_removal_of(kv, item) = kv->now.id.index;
    if (kind != KV_CHANGE_REMOVED && kv->view != NULL &&
        kv->now.id.index > kv->view->replayed_index)
        increment(kind == KV_CHANGE_ENDED ? &kv->view->expired : &kv->view->evicted);
    if (kv->history != NULL)
        note_change(kv, kind, item, false);
    unlink_item(kv, item, hash);
    if (!is_kept)
        kv_retire_item(kv, item);
}

void kv_remove(struct kv *kv, struct kv_item *item, u64 hash)
{
    bool expired = kv->executing == KV_NONE && !kv->expiring_fields;
    remove_item(kv, item, hash, expired ? KV_CHANGE_ENDED : KV_CHANGE_REMOVED);
}

void kv_remove_victim(struct kv *kv, struct kv_item *item, u64 hash)
{
    remove_item(kv, item, hash, kv_is_due(kv, item) ? KV_CHANGE_ENDED : KV_CHANGE_EVICTED);
}

/* Unbinds the keys of one database, or of all, from their sessions. */
static void unbind_keys(struct kv *kv, bool all)
{
    for (u32 i = 0; i < kv->sessions.count; i++) {
        struct kv_bound *bound = &kv->sessions.slots[i].session->bound;
        u32 kept = 0;
        for (u32 j = 0; j < bound->count && (!all || kv->journal.active); j++) {
            if (!all && bound->items[j]->database != kv->database)
                bound->items[kept++] = bound->items[j];
            else if (kv->journal.active)
                kv_journal_unbound(kv, bound->items[j]);
        }
        kv_note_work(kv, (u64)bound->count * 64);
        bound->count = kept;
    }
}

/* A snapshot goes on in the tables of its time. Those that come after it does not enter. */
void kv_retire_tables(struct kv *kv, u8 number, struct kv_tables *tables)
{
    if (kv->taking.active && kv->taking.detached[number] == NULL)
        kv->taking.detached[number] = tables;
    else
        kv_garbage_tables(kv, tables);
}

static void replace_database(struct kv *kv, u8 number, const struct kv_database *with)
{
    struct kv_database *database = &kv->databases[number];
    kv->count += with->count - database->count;
    kv->quota.used_bytes += with->used_bytes - database->used_bytes;
    kv->quota.structure_bytes += with->structure_bytes - database->structure_bytes;
    kv->digest_sum += with->digest_sum - database->digest_sum;
    *database = *with;
}

void kv_log_flush(const struct kv *kv, u8 number, u64 keys)
{
    struct kv_view *view = kv->view;
    if (view != NULL && view->report != NULL && kv->now.id.index > view->replayed_index)
        REPORT_LIMITED(view->report, &view->flushes, REPORT_INFO, "store",
                       "%s emptied database %u event=flush keys=%llu index=%llu origin=%u",
                       kv->databases[number].flushed == 0 ? "FLUSHALL" : "FLUSHDB", number,
                       (unsigned long long)keys, (unsigned long long)kv->now.id.index,
                       kv->now.taker);
}

static void clear_database(struct kv *kv, u8 number, u64 flushed)
{
    const struct kv_change change = {.revision = kv->now.id.index,
                                     .kind = KV_CHANGE_CLEARED,
                                     .command = kv->executing,
                                     .database = number};
    u64 keys = kv->databases[number].count;
    if (kv->journal.active)
        kv_journal_flushed(kv, number);
    else
        kv_retire_tables(kv, number, kv->databases[number].tables);
    replace_database(kv, number,
                     &(struct kv_database){.tables = &kv_no_tables, .flushed = flushed});
    if (!kv->journal.active)
        kv_log_flush(kv, number, keys);
    kv_note_work(kv, sizeof(struct kv_tables));
    wake_waiters(kv, number, NULL, KV_TYPE_STREAM, false);
    if (kv->history != NULL)
        kv_emit(kv, &change, NULL);
}

void kv_clear(struct kv *kv)
{
    if (kv->count > 0) {
        unbind_keys(kv, true);
        for (u8 i = 0; i <= kv->database_last; i++)
            if (kv->databases[i].count > 0)
                clear_database(kv, i, 0);
        if (kv_level(kv)->has_revisions)
            kv->cleared = kv->now.id.index;
    }
    if (!kv->journal.active) /* otherwise the old tables may come back */
        kv->machine.seed = kv->seed_next;
}

void kv_clear_selected(struct kv *kv)
{
    if (kv_selected(kv)->count == 0)
        return;
    unbind_keys(kv, false);
    clear_database(kv, kv->database, kv->now.id.index);
}

bool kv_was_removed(const struct kv *kv, struct kv_removal_search *search,
                    const struct kv_argument *key, u64 index)
{
    return u64_max(kv->cleared, kv_selected(kv)->flushed) > index ||
           kv_removed_after(&kv->removals, search, kv_removal_name(kv->database, key), index);
}

u32 kv_tables_next_filled(const struct kv_tables *tables, u32 number)
{
    const struct kv_table_group *groups = tables->groups;
    for (; number < KV_TABLES; number += KV_GROUP_TABLES - (number % KV_GROUP_TABLES)) {
        u64 filled = groups[number / KV_GROUP_TABLES].filled >> (number % KV_GROUP_TABLES);
        if (filled != 0)
            return number + (u32)__builtin_ctzll(filled);
    }
    return KV_TABLES;
}

void kv_table_visit(const struct kv *kv, u32 number,
                    void (*each)(void *context, const struct kv_item *item), void *context)
{
    ASSERT(number < KV_TABLES);
    const struct kv_table *table = &kv_selected(kv)->tables->tables[number];
    u32 places = kv_table_places(table);
    for (u32 place = 0, left = table->items; left > 0; place++) {
        if (place + VISIT_AHEAD < places)
            __builtin_prefetch(kv_table_at(table, place + VISIT_AHEAD));
        const struct kv_item *item = kv_table_at(table, place);
        if (item == NULL)
            continue;
        each(context, item);
        left--;
    }
}

/* ---- undoing ---- */

void kv_revert_key(struct kv *kv, struct kv_item *saved, bool existed)
{
    const struct kv_argument key = {saved->data, saved->key_size};
    u64 hash = kv_hash(kv->machine.seed, &key);
    struct kv_item *item = kv_table_find(table_of(kv, saved->database, hash), hash, &key);
    if (item != NULL) {
        unlink_item(kv, item, hash);
        kv_retire_item(kv, item);
    }
    if (!existed) {
        kv_item_free(saved);
        return;
    }
    saved->grows = false;             /* an undone APPEND may have advanced the hash in its block */
    if (kv_snapshot_wants(kv, saved)) /* its new place may be before the snapshot's cursor */
        kv_snapshot_note_moved(kv, saved->database, kv_table_of(hash));
    live(kv, NULL, saved, kv_item_due(saved));
    count_item(kv, saved->database, NULL, saved);
    add_digest(kv, saved->database, saved->digest);
    add_item(kv, hash, saved);
}

void kv_revert_life(struct kv *kv, struct kv_item *saved)
{
    const struct kv_argument key = {saved->data, saved->key_size};
    u64 hash = kv_hash(kv->machine.seed, &key);
    struct kv_item *item = kv_table_find(table_of(kv, saved->database, hash), hash, &key);
    ASSERT(item != NULL);
    kv_set_life(kv, hash, item, kv_item_due(saved), kv_item_retimed(saved));
    kv_item_free(saved);
}

void kv_revert_binding(struct kv *kv, struct kv_item *item)
{
    kv_bound_put(bound_of(kv, kv_item_due(item)), item);
}

void kv_revert_database(struct kv *kv, u8 number, const struct kv_database *saved)
{
    ASSERT(kv->databases[number].count == 0);
    kv_garbage_tables(kv, kv->databases[number].tables);
    replace_database(kv, number, saved);
}
