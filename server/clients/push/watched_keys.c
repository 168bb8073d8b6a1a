/* watched_keys.c - see watched_keys.h. */
#include "server/clients/push/watched_keys.h"

#include "common/memory.h"
#include "server/kv/kv_removals.h"

enum { NAMES_MAX = 1024 }; /* of one connection, because the memory account omits them */

/* As in the store, a key is known by its 64-bit kv_removal_name. */
struct watched_name {
    struct topic_link link;
    u64 known_from; /* the table's `through` when it was added */
    u64 written;    /* revision of the last write since then; 0: none */
    u32 references;
};

static struct watched_name *find_name(const struct watched_keys *table, u64 hash)
{
    struct topic_link *link = topic_table_first(&table->names, hash);
    return link != NULL ? CONTAINER_OF(link, struct watched_name, link) : NULL;
}

static void skip_to_end(struct watched_keys *table)
{
    table->known_from = table->through = kv_history_through(table->history);
    table->has_mark = kv_history_find(table->history, table->through, &table->mark);
}

void watched_keys_add(struct watched_keys *table, u64 connection_id, u8 database,
                      const struct kv_argument *keys, u32 count)
{
    if (table->history == NULL)
        return;
    if (table->watchers.count == 0)
        skip_to_end(table);
    struct key_watcher *watcher = watched_keys_find(table, connection_id);
    if (watcher == NULL) {
        watcher = memory_alloc_zero(1, sizeof(*watcher));
        topic_table_add(&table->watchers, &watcher->link, connection_id);
    }
    for (u32 i = 0; i < count && watcher->names.size < NAMES_MAX * sizeof(void *); i++) {
        u64 hash = kv_removal_name(database, &keys[i]);
        struct watched_name *name = find_name(table, hash);
        if (name == NULL) {
            name = memory_alloc_zero(1, sizeof(*name));
            name->known_from = table->through;
            topic_table_add(&table->names, &name->link, hash);
        }
        name->references++;
        buffer_append(&watcher->names, (const void *)&name, sizeof(void *));
    }
}

struct key_watcher *watched_keys_find(const struct watched_keys *table, u64 connection_id)
{
    struct topic_link *link = topic_table_first(&table->watchers, connection_id);
    return link != NULL ? CONTAINER_OF(link, struct key_watcher, link) : NULL;
}

void watched_keys_remove(struct watched_keys *table, struct key_watcher *watcher)
{
    if (watcher == NULL)
        return;
    struct watched_name **names = (struct watched_name **)(void *)watcher->names.data;
    for (size_t i = 0; i < watcher->names.size / sizeof(void *); i++) {
        if (--names[i]->references > 0)
            continue;
        topic_table_remove(&table->names, &names[i]->link);
        memory_free(names[i]);
    }
    topic_table_remove(&table->watchers, &watcher->link);
    buffer_deinit(&watcher->names);
    buffer_deinit(&watcher->watched);
    buffer_deinit(&watcher->commands);
    memory_free(watcher);
}

/* Returns false if changes were compacted, or the state was replaced. */
static bool process_changes(struct watched_keys *table)
{
    struct kv_reader reader;
    struct kv_change change;
    bool has_place = kv_reader_begin(&reader, table->history, table->mark);
    while (has_place && kv_reader_next(&reader, &change)) {
        if (change.kind != KV_CHANGE_SET && change.kind != KV_CHANGE_MODIFIED)
            continue;
        struct watched_name *name = find_name(table, kv_removal_name(change.database, &change.key));
        if (name != NULL)
            name->written = change.revision;
    }
    kv_reader_end(&reader);
    table->mark = reader.mark;
    table->through = reader.through;
    return !reader.gone;
}

void watched_keys_work(struct watched_keys *table)
{
    if (table->watchers.count == 0)
        return;
    do {
        if (!table->has_mark || !process_changes(table))
            skip_to_end(table);
    } while (!kv_history_await(table->history, table->through));
}

static enum kv_watch_verdict renew_key(void *context, u8 database, const struct kv_argument *key,
                                       u64 *index)
{
    const struct watched_keys *table = context;
    const struct watched_name *name = find_name(table, kv_removal_name(database, key));
    if (name != NULL && name->written > *index)
        return KV_WATCH_CHANGED;
    if (name == NULL || u64_max(name->known_from, table->known_from) > *index)
        return KV_WATCH_UNKNOWN;
    *index = u64_max(*index, table->through);
    return KV_WATCH_UNCHANGED;
}

enum kv_watch_verdict watched_keys_renew(struct watched_keys *table, struct buffer *watched)
{
    watched_keys_work(table);
    return kv_watched_renew(watched, renew_key, table);
}
