/* acl_log.c - see acl_log.h. */
#include "server/clients/access/acl_log.h"

#include <string.h>

#include "common/clock.h"
#include "common/memory.h"

enum { NAME_SIZE_MAX = 256, REPEAT_MS = 60 * 1000 };

/* Client libraries parse the line, and require its numeric fields. */
static const char unknown_client[] =
    "id=0 addr=?:0 laddr=?:0 fd=-1 name= age=0 idle=0 flags=N db=0 sub=0 psub=0 ssub=0 multi=-1 "
    "qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 obl=0 oll=0 omem=0 tot-mem=0 cmd=eval";

struct acl_log_entry {
    struct acl_denial denial; /* points into `data` */
    u64 id;
    u64 count;
    u64 created_ms; /* since 1970 */
    u64 updated_ms;
    u8 data[];
};

void acl_log_init(struct acl_log *log)
{
    *log = (struct acl_log){.count = 0};
    mutex_init(&log->lock);
}

void acl_log_deinit(struct acl_log *log)
{
    acl_log_reset(log);
    mutex_deinit(&log->lock);
}

void acl_log_reset(struct acl_log *log)
{
    mutex_lock(&log->lock);
    while (log->count > 0)
        memory_free(log->entries[--log->count]);
    mutex_unlock(&log->lock);
}

/* Returns the end of the copy. */
static u8 *move_text(struct kv_argument *text, u8 *to)
{
    if (text->size > 0)
        memcpy(to, text->data, text->size);
    text->data = to;
    return to + text->size;
}

static struct acl_log_entry *create_entry(struct acl_denial denial)
{
    denial.object.size = (u32)u64_min(denial.object.size, NAME_SIZE_MAX);
    denial.user.size = (u32)u64_min(denial.user.size, NAME_SIZE_MAX);
    struct acl_log_entry *entry =
        memory_alloc(sizeof(*entry) + denial.object.size + denial.user.size + denial.client.size);
    u8 *end = move_text(&denial.object, entry->data);
    end = move_text(&denial.user, end);
    (void)move_text(&denial.client, end);
    entry->denial = denial;
    entry->count = 1;
    entry->created_ms = entry->updated_ms = clock_wall_ns() / NS_PER_MS;
    return entry;
}

static bool repeats(const struct acl_log_entry *entry, const struct acl_log_entry *earlier)
{
    return entry->updated_ms < earlier->updated_ms + REPEAT_MS &&
           kv_argument_equals(&entry->denial.object, &earlier->denial.object) &&
           kv_argument_equals(&entry->denial.user, &earlier->denial.user) &&
           strcmp(entry->denial.reason, earlier->denial.reason) == 0 &&
           strcmp(entry->denial.context, earlier->denial.context) == 0;
}

void acl_log_add(struct acl_log *log, struct acl_denial denial)
{
    struct acl_log_entry *entry = create_entry(denial);
    mutex_lock(&log->lock);
    u32 slot = 0;
    while (slot < log->count && !repeats(entry, log->entries[slot]))
        slot++;
    if (slot < log->count) {
        entry->id = log->entries[slot]->id;
        entry->count += log->entries[slot]->count;
        entry->created_ms = log->entries[slot]->created_ms;
    } else {
        entry->id = log->next_id++;
        slot = (u32)u64_min(slot, ACL_LOG_ENTRIES_MAX - 1);
    }
    if (slot < log->count)
        memory_free(log->entries[slot]);
    else
        log->count++;
    for (; slot > 0; slot--)
        log->entries[slot] = log->entries[slot - 1];
    log->entries[0] = entry;
    mutex_unlock(&log->lock);
}

static void put_number(struct reply *reply, const char *name, u64 number)
{
    reply_string(reply, name);
    reply_integer(reply, (i64)number);
}

static void write_entry(const struct acl_log_entry *entry, u64 now_ms, struct reply *reply)
{
    const struct acl_denial *denial = &entry->denial;
    double age_s = (double)(now_ms - u64_min(now_ms, entry->updated_ms)) / 1000;
    reply_map(reply, 10);
    put_number(reply, "count", entry->count);
    reply_string(reply, "reason");
    reply_string(reply, denial->reason);
    reply_string(reply, "context");
    reply_string(reply, denial->context);
    reply_string(reply, "object");
    reply_bulk(reply, denial->object.data, denial->object.size);
    reply_string(reply, "username");
    reply_bulk(reply, denial->user.data, denial->user.size);
    reply_string(reply, "age-seconds");
    if (reply->protocol == 3)
        buffer_append_format(reply->to, ",%.3f\r\n", age_s);
    else
        reply_format(reply, "%.3f", age_s);
    reply_string(reply, "client-info");
    if (denial->client.size > 0)
        reply_bulk(reply, denial->client.data, denial->client.size);
    else
        reply_string(reply, unknown_client);
    put_number(reply, "entry-id", entry->id);
    put_number(reply, "timestamp-created", entry->created_ms);
    put_number(reply, "timestamp-last-updated", entry->updated_ms);
}

void acl_log_write(struct acl_log *log, u64 count_max, struct reply *reply)
{
    u64 now_ms = clock_wall_ns() / NS_PER_MS;
    mutex_lock(&log->lock);
    u32 count = (u32)u64_min(count_max, log->count);
    reply_array(reply, count);
    for (u32 i = 0; i < count; i++)
        write_entry(log->entries[i], now_ms, reply);
    mutex_unlock(&log->lock);
}
