/* later_writes.c - see later_writes.h. */
#include "tools/raftctl/undelete/later_writes.h"

#include "server/kv/eviction/kv_eviction_entry.h"
#include "tools/raftctl/backup/logged_write.h"
#include "tools/raftctl/undelete/restorer.h"

struct scan {
    struct later_writes *later;
    u64 last; /* the highest index to take */
    bool crosses_gaps;
};

static bool is_staged(const struct kv_argument *name)
{
    return name->size >= strlen(STAGING_PREFIX) &&
           memcmp(name->data, STAGING_PREFIX, strlen(STAGING_PREFIX)) == 0;
}

static bool has_lost(const struct later_database *database, struct kv_argument name)
{
    return database->is_flushed || name_set_has(&database->lost, name);
}

static void take_flush(struct later_writes *later, const struct logged_write *write)
{
    bool is_found = later->mistake_index == 0;
    if (is_found)
        later->mistake_index = later->last.index;
    later->begins_with_flush |= later->last.index == later->mistake_index;
    for (u32 i = 0; i < KV_DATABASES; i++) {
        struct later_database *database = &later->databases[i];
        if (is_found)
            name_set_absorb(&database->settled, &database->lost);
        if (i != write->database && write->call.info->command != KV_FLUSHALL)
            continue;
        database->is_flushed = true;
        name_set_clear(&database->restored);
    }
}

static void take_write(void *context, const struct logged_write *write)
{
    struct later_writes *later = context;
    struct later_database *database = &later->databases[write->database];
    enum kv_command command = write->call.info->command;
    bool deletes = command == KV_DEL || command == KV_UNLINK;
    bool restores = command == KV_RENAMENX && is_staged(&write->call.arguments[0]);
    if (logged_write_is_flush(write))
        take_flush(later, write);
    bool is_mistake = later->last.index == later->mistake_index;
    later->keyless_writes +=
        !is_mistake && (logged_write_is_script(write) || logged_write_is_flush(write));
    for (u32 i = 0; i < write->call.count; i++) {
        const struct kv_argument name = write->call.arguments[i];
        if (!logged_write_is_key(write, i) || is_staged(&name))
            continue;
        if (!is_mistake && !restores)
            (void)name_set_add(&database->named, name);
        bool is_lost = has_lost(database, name);
        if (restores)
            (void)name_set_add(&database->restored, name);
        else if (!is_lost && (is_mistake || (deletes && !later->begins_with_flush)))
            (void)name_set_add(&database->lost, name);
        else
            (void)name_set_add(deletes ? &database->settled : &database->written, name);
    }
}

static bool is_stored(struct machine *store, const struct kv_victim *victim)
{
    u64 hash = kv_hash(store->seed, &victim->key);
    const struct kv_tables *tables = kv_of(store)->databases[victim->database].tables;
    return kv_table_find(&tables->tables[kv_table_of(hash)], hash, &victim->key) != nullptr;
}

/* The replay has applied the entry. */
static void take_eviction(struct later_writes *later, const u8 *data, size_t size)
{
    struct kv_victim victim;
    for (size_t at = KV_EVICTION_HEAD_SIZE; kv_eviction_next(data, size, &at, &victim);) {
        struct later_database *database = &later->databases[victim.database];
        if (has_lost(database, victim.key) ||
            (later->replay != nullptr && is_stored(later->replay->machine, &victim)))
            continue;
        (void)name_set_add(&database->evicted, victim.key);
        later->needs_replay |= !later->begins_with_flush;
    }
}

void later_writes_begin(struct later_writes *later, const struct salvage *state, u64 mistake_index)
{
    later_writes_deinit(later);
    *later = (struct later_writes){.mistake_index = mistake_index,
                                   .last = state->head.last,
                                   .last_time_ns = state->head.time_ns};
    admission_begin(&later->admission, &state->head, state->machine);
}

static void replay(struct later_writes *later, const struct entry *entry)
{
    struct salvage *state = later->replay;
    bool is_next = entry->id.index == state->head.last.index + 1;
    if (is_next)
        salvage_apply(state, entry);
    if (!is_next || state->error.code != ERROR_NONE)
        later->replay = nullptr;
}

void later_writes_note_gap(struct later_writes *later, u64 index)
{
    if (later->missing_index == 0)
        later->missing_index = index;
}

void later_writes_take(struct later_writes *later, const struct entry *entry)
{
    ASSERT(entry->id.index > later->last.index);
    if (entry->id.index > later->last.index + 1)
        later_writes_note_gap(later, later->last.index + 1);
    later->last = entry->id;
    later->last_time_ns = entry->time_ns;
    if (later->replay != nullptr)
        replay(later, entry);
    if (!admission_take(&later->admission, entry))
        return;
    if (entry->type == ENTRY_COMMAND && kv_eviction_is(entry->payload, entry->payload_size))
        take_eviction(later, entry->payload, entry->payload_size);
    logged_writes_visit(entry, take_write, later);
}

static void take_entry(void *context, const struct entry *entry)
{
    const struct scan *scan = context;
    u64 next = scan->later->last.index + 1;
    if (entry->id.index <= scan->last &&
        (entry->id.index == next || (entry->id.index > next && scan->crosses_gaps)))
        later_writes_take(scan->later, entry);
}

static enum error_code scan_source(struct scan scan, struct log_source *source, struct error *error)
{
    const struct entry_visitor visitor = {take_entry, &scan};
    const struct log_range range = {.first = scan.later->last.index + 1};
    return log_source_scan(source, range, &visitor, error);
}

enum error_code later_writes_read(struct later_writes *later, struct log_source *source,
                                  struct error *error)
{
    return scan_source((struct scan){.later = later, .last = source->committed}, source, error);
}

enum error_code later_writes_read_across_gaps(struct later_writes *later, struct log_source *source,
                                              u64 last, struct error *error)
{
    return scan_source((struct scan){later, last, true}, source, error);
}

void later_writes_deinit(struct later_writes *later)
{
    admission_deinit(&later->admission);
    for (u32 i = 0; i < KV_DATABASES; i++) {
        name_set_clear(&later->databases[i].named);
        name_set_clear(&later->databases[i].lost);
        name_set_clear(&later->databases[i].written);
        name_set_clear(&later->databases[i].settled);
        name_set_clear(&later->databases[i].evicted);
        name_set_clear(&later->databases[i].restored);
    }
}

bool later_writes_evicted(const struct later_writes *later, u32 database, struct kv_argument name)
{
    return name_set_has(&later->databases[database].evicted, name);
}

const char *later_writes_conflict(const struct later_writes *later, u32 database,
                                  const struct key *key)
{
    const struct later_database *names = &later->databases[database];
    bool is_lost = has_lost(names, key->name);
    bool is_written = name_set_has(&names->written, key->name);
    if (!is_lost && later->begins_with_flush)
        return "it is missing, but the flush did not delete it";
    if (name_set_has(&names->settled, key->name) || name_set_has(&names->restored, key->name) ||
        (is_written && (!is_lost || key->type == KEY_STRING || key->ttl_ms >= 0)))
        return "it is missing, but a later write changed or deleted it";
    if (is_lost && later->mistake_index == 0 && key->ttl_ms >= 0)
        return "it is missing and had a TTL, so it may have been deleted on purpose";
    return NULL;
}
