/* later_writes.c - see later_writes.h. */
#include "tools/raftctl/undelete/later_writes.h"

#include "tools/raftctl/backup/logged_write.h"
#include "tools/raftctl/undelete/restorer.h"

struct scan {
    struct later_writes *later;
    u64 after;
    u64 index; /* of the current entry */
};

static bool is_staged(const struct kv_argument *name)
{
    return name->size >= strlen(STAGING_PREFIX) &&
           memcmp(name->data, STAGING_PREFIX, strlen(STAGING_PREFIX)) == 0;
}

static void take_write(void *context, const struct logged_write *write)
{
    const struct scan *scan = context;
    struct later_writes *later = scan->later;
    bool is_first = scan->index == scan->after + 1;
    struct later_database *database = &later->databases[write->database];
    enum kv_command command = write->call.info->command;
    bool deletes = command == KV_DEL || command == KV_UNLINK;
    bool restores = command == KV_RENAMENX && is_staged(&write->call.arguments[0]);
    later->begins_with_flush |= is_first && logged_write_is_flush(write);
    later->keyless_writes +=
        !is_first && (logged_write_is_script(write) || logged_write_is_flush(write));
    database->is_flushed |= command == KV_FLUSHDB;
    for (u32 i = 0; i < KV_DATABASES && command == KV_FLUSHALL; i++)
        later->databases[i].is_flushed = true;
    for (u32 i = 0; i < write->call.count; i++) {
        const struct kv_argument name = write->call.arguments[i];
        if (!logged_write_is_key(write, i) || is_staged(&name))
            continue;
        if (!is_first && !restores)
            (void)name_set_add(&database->named, name);
        if (restores || database->is_flushed || name_set_has(&database->lost, name))
            (void)name_set_add(deletes || restores ? &database->settled : &database->written, name);
        else if (is_first || (deletes && !later->begins_with_flush))
            (void)name_set_add(&database->lost, name);
        else
            (void)name_set_add(deletes ? &database->settled : &database->written, name);
    }
}

static void take_entry(void *context, const struct entry *entry)
{
    struct scan *scan = context;
    if (entry->id.index <= scan->index)
        return;
    if (entry->id.index > scan->index + 1 && scan->later->missing_index == 0)
        scan->later->missing_index = scan->index + 1;
    scan->index = entry->id.index;
    logged_writes_visit(entry, take_write, scan);
}

enum error_code later_writes_read(struct later_writes *later, struct log_source *source, u64 index,
                                  struct error *error)
{
    struct scan scan = {later, index, index};
    const struct entry_visitor visitor = {take_entry, &scan};
    enum error_code code =
        log_source_scan(source, (struct log_range){.first = index + 1}, &visitor, error);
    later->last_index = scan.index;
    return code;
}

void later_writes_deinit(struct later_writes *later)
{
    for (u32 i = 0; i < KV_DATABASES; i++) {
        name_set_clear(&later->databases[i].named);
        name_set_clear(&later->databases[i].lost);
        name_set_clear(&later->databases[i].written);
        name_set_clear(&later->databases[i].settled);
    }
}

const char *later_writes_conflict(const struct later_writes *later, u32 database,
                                  const struct key *key)
{
    const struct later_database *names = &later->databases[database];
    bool is_lost = names->is_flushed || name_set_has(&names->lost, key->name);
    bool is_written = name_set_has(&names->written, key->name);
    if (!is_lost && later->begins_with_flush)
        return "it is missing, but the flush did not delete it";
    if (name_set_has(&names->settled, key->name) ||
        (is_written && (!is_lost || key->type == KEY_STRING || key->ttl_ms >= 0)))
        return "it is missing, but a later write changed or deleted it";
    return NULL;
}
