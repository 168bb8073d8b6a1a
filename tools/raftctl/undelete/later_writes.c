/* later_writes.c - see later_writes.h. */
#include "tools/raftctl/undelete/later_writes.h"

#include "tools/raftctl/backup/logged_write.h"
#include "tools/raftctl/undelete/restorer.h"

struct scan {
    struct later_writes *later;
    u64 after;
};

static bool is_staged(const struct kv_argument *name)
{
    return name->size >= strlen(STAGING_PREFIX) &&
           memcmp(name->data, STAGING_PREFIX, strlen(STAGING_PREFIX)) == 0;
}

static void take_write(void *context, const struct logged_write *write)
{
    struct later_writes *later = context;
    struct later_database *database = &later->databases[write->database];
    enum kv_command command = write->call.info->command;
    bool deletes = command == KV_DEL || command == KV_UNLINK;
    bool restores = command == KV_RENAMENX && is_staged(&write->call.arguments[0]);
    database->is_flushed |= command == KV_FLUSHDB;
    for (u32 i = 0; i < KV_DATABASES && command == KV_FLUSHALL; i++)
        later->databases[i].is_flushed = true;
    for (u32 i = 0; i < write->call.count; i++) {
        const struct kv_argument name = write->call.arguments[i];
        if (!logged_write_is_key(write, i) || is_staged(&name))
            continue;
        if (restores || database->is_flushed || name_set_has(&database->lost, name))
            (void)name_set_add(deletes || restores ? &database->settled : &database->written, name);
        else if (deletes)
            (void)name_set_add(&database->lost, name);
    }
}

static void take_entry(void *context, const struct entry *entry)
{
    const struct scan *scan = context;
    if (entry->id.index > scan->after)
        logged_writes_visit(entry, take_write, scan->later);
}

enum error_code later_writes_read(struct later_writes *later, struct log_source *source, u64 index,
                                  struct error *error)
{
    struct scan scan = {later, index};
    const struct entry_visitor visitor = {take_entry, &scan};
    return log_source_scan(source, (struct log_range){.first = index + 1}, &visitor, error);
}

void later_writes_deinit(struct later_writes *later)
{
    for (u32 i = 0; i < KV_DATABASES; i++) {
        name_set_clear(&later->databases[i].lost);
        name_set_clear(&later->databases[i].written);
        name_set_clear(&later->databases[i].settled);
    }
}

bool later_writes_supersede(const struct later_writes *later, u32 database, const struct key *key)
{
    const struct later_database *names = &later->databases[database];
    return name_set_has(&names->settled, key->name) ||
           ((key->type == KEY_STRING || key->ttl_ms >= 0) &&
            name_set_has(&names->written, key->name));
}
