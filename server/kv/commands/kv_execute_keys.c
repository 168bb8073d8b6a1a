/* kv_execute_keys.c - the commands on keys, whatever their values: other names for them, copies,
 * what type they are, any of them. */
#include "server/kv/commands/kv_listing_cost.h"
#include "server/kv/kv_random.h"

/* Selects another database, and looks up a key there. */
static struct kv_place place_in(struct execution *execution, u8 database, u32 argument)
{
    execution->kv->database = database;
    return kv_place_of(execution, argument);
}

/* Answers 1 when `to` has what `from` has now; it may have been there only if it is replaced. */
void kv_execute_copy(struct execution *execution)
{
    struct kv *kv = execution->kv;
    struct kv_copy_options options;
    const char *error = kv_copy_options_parse(execution->arguments, execution->count, &options);
    u8 source = kv->database;
    u8 target = options.has_database ? options.database : source;
    if (options.needs_databases && !kv_level(kv)->has_databases)
        error = "ERR DB index is out of range";
    if (error == NULL && source == target &&
        kv_argument_equals(&execution->arguments[0], &execution->arguments[1]))
        error = KV_SAME_OBJECTS;
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    const struct kv_place from = kv_place_of(execution, 0);
    const struct kv_place to = place_in(execution, target, 1);
    bool copies = from.item != NULL && (to.item == NULL || options.replaces);
    u64 due_ms = copies ? kv_item_due(from.item) : 0;
    if (copies && kv_item_has_trees(from.item)) /* shared, but the quotas count it twice */
        kv->journal.bytes += kv_item_value_size(from.item);
    if (copies) /* but it ends with no session: those have few keys, and it is another one */
        kv_put_copy(kv, to.key, to.hash, to.item, from.item, kv_due_is_bound(due_ms) ? 0 : due_ms);
    kv->database = source;
    value_integer(execution->answer, copies);
}

/* The key keeps its expiry or session, and gets a new revision. */
void kv_execute_move(struct execution *execution)
{
    struct kv *kv = execution->kv;
    u8 source = kv->database;
    u8 target = source;
    const char *error = kv_database_parse(&execution->arguments[1], &target);
    if (target == source) {
        value_error(execution->answer, "%s", error != NULL ? error : KV_SAME_OBJECTS);
        return;
    }
    const struct kv_place from = kv_place_of(execution, 0);
    const struct kv_place to = place_in(execution, target, 0);
    bool moves = from.item != NULL && to.item == NULL;
    if (moves) {
        kv_put_copy(kv, to.key, to.hash, NULL, from.item, kv_item_due(from.item));
        kv_remove(kv, from.item, from.hash);
    }
    kv->database = source;
    value_integer(execution->answer, moves);
}

/* Gives the first key's value to the second one, and removes the first. */
static void rename_key(struct execution *execution, bool if_absent)
{
    const struct kv_place from = kv_place_of(execution, 0);
    const struct kv_place to = kv_place_of(execution, 1);
    if (from.item == NULL) {
        value_error(execution->answer, "ERR no such key");
        return;
    }
    bool renames = !if_absent || to.item == NULL;
    if (renames && to.item != from.item) {
        kv_put_copy(execution->kv, to.key, to.hash, to.item, from.item, kv_item_due(from.item));
        kv_remove(execution->kv, from.item, from.hash); /* items never move: it is still there */
    }
    if (if_absent)
        value_integer(execution->answer, renames);
    else
        value_ok(execution->answer);
}

void kv_execute_rename(struct execution *execution)
{
    rename_key(execution, false);
}

void kv_execute_renamenx(struct execution *execution)
{
    rename_key(execution, true);
}

void kv_execute_type(struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    value_word(execution->answer, item == NULL ? "none" : kv_type_name((enum kv_type)item->type));
}

/* For a collection it is an estimate from the logical size, so that all servers agree. */
void kv_execute_usage(struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    if (item == NULL) {
        value_null(execution->answer);
        return;
    }
    u64 bytes = kv_memory_usage(item->key_size, item->size);
    if (item->type != KV_TYPE_STRING)
        bytes += kv_item_value_size(item);
    value_integer(execution->answer, (i64)bytes);
}

/* The first key from this place on that is not due, wrapping around; NULL: all are due. */
static const struct kv_item *next_existing(struct kv *kv, u32 number, u32 place)
{
    for (u32 i = 0; i <= KV_TABLES; i++, place = 0) {
        const struct kv_table *table = &kv_selected(kv)->tables->tables[(number + i) % KV_TABLES];
        for (; place < kv_table_places(table); place++) {
            const struct kv_item *item = kv_table_at(table, place);
            if (item != NULL && !kv_is_due(kv, item))
                return item;
            kv_note_work(kv, KV_VISIT_WORK);
        }
    }
    return NULL;
}

/* Returns the table of the key that has so many keys before it, and sets its place there. */
static u32 find_rank(struct kv *kv, u64 skipped, u32 *place)
{
    const struct kv_tables *tables = kv_selected(kv)->tables;
    u32 number = 0;
    for (const struct kv_table_group *group = tables->groups; skipped >= group->keys; group++) {
        skipped -= group->keys;
        number += KV_GROUP_TABLES;
    }
    while (skipped >= tables->tables[number].items)
        skipped -= tables->tables[number++].items;
    const struct kv_table *table = &tables->tables[number];
    *place = 0;
    while (kv_table_at(table, *place) == NULL || skipped-- > 0)
        ++*place;
    kv_note_work(kv, KV_GROUP_TABLES * sizeof(*table) + *place * sizeof(u64));
    return number;
}

/* All keys are equally likely, unless nearly all are due. It is a read, and servers may answer it
 * as they like. */
void kv_execute_randomkey(struct execution *execution)
{
    constexpr u32 attempts_max = 100;
    struct kv *kv = execution->kv;
    const struct kv_database *database = kv_selected(kv);
    if (database->count == 0) {
        value_null(execution->answer);
        return;
    }
    if (!kv_afford_random_key(execution))
        return;
    u64 attempts =
        kv_level(kv)->draws_independently ? u64_min(attempts_max, database->count * 8) : 1;
    u32 number;
    u32 place;
    const struct kv_table *tables = database->tables->tables;
    do {
        number = find_rank(kv, kv_random_local(kv) % database->count, &place);
    } while (--attempts > 0 && kv_is_due(kv, kv_table_at(&tables[number], place)));
    const struct kv_item *item = next_existing(kv, number, place);
    if (item != NULL)
        value_bytes(execution->answer, item->data, item->key_size);
    else
        value_null(execution->answer);
}

void kv_execute_exists(struct execution *execution)
{
    i64 found = 0;
    for (u32 i = 0; i < execution->count; i++)
        found += kv_place_of(execution, i).item != NULL;
    value_integer(execution->answer, found);
}

void kv_execute_del(struct execution *execution)
{
    i64 removed = 0;
    for (u32 i = 0; i < execution->count; i++) {
        u64 hash = kv_hash_here(execution->kv, &execution->arguments[i]);
        struct kv_item *item = kv_find(execution->kv, &execution->arguments[i], hash);
        if (item == NULL)
            continue;
        kv_remove(execution->kv, item, hash);
        removed++;
    }
    value_integer(execution->answer, removed);
}

static void flush(struct execution *execution, void (*clear)(struct kv *kv))
{
    const char *error = kv_flushall_parse(execution->arguments, execution->count);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    clear(execution->kv);
    value_ok(execution->answer);
}

void kv_execute_flushall(struct execution *execution)
{
    flush(execution, kv_clear);
}

void kv_execute_flushdb(struct execution *execution)
{
    flush(execution, kv_clear_selected);
}

void kv_execute_dbsize(struct execution *execution)
{
    value_integer(execution->answer, (i64)kv_selected(execution->kv)->count);
}
