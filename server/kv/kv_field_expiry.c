/* kv_field_expiry.c - see kv_field_expiry.h. */
#include "server/kv/kv_field_expiry.h"

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_fields.h"

/* So many bytes of a field's name count as one more field. A change needs a feature level. */
enum { NAME_BYTES_PER_FIELD = 1024 };

struct kv_field_dues kv_field_dues_of(const struct kv_item *item)
{
    if (item == NULL || item->type != KV_TYPE_HASH)
        return (struct kv_field_dues){0};
    const struct kv_collection hash = kv_item_collection(item, NULL);
    if (kv_fields_expiring(&hash) == 0)
        return (struct kv_field_dues){0};
    return (struct kv_field_dues){kv_timeline_first(&hash.index, false).due_ms,
                                  kv_timeline_first(&hash.index, true).due_ms};
}

static u64 logical_size(const struct kv_tree *timeline)
{
    return kv_tree_bytes(timeline) + kv_tree_count(timeline) * KV_ENTRY_OVERHEAD;
}

void kv_reschedule_fields(struct kv *kv, const struct kv_item *item, struct kv_field_dues from,
                          struct kv_field_dues to)
{
    if (from.timed == to.timed && from.dated == to.dated)
        return;
    const struct kv_argument key = {item->data, item->key_size};
    struct kv_database *database = &kv->databases[item->database];
    struct kv_tree timeline = {database->tables->timeline, KV_BY_KEY, &kv->forest};
    u64 size_before = logical_size(&timeline);
    kv_timeline_move(&timeline, &key, from.timed, to.timed);
    kv_timeline_move(&timeline, &key, from.dated, to.dated);
    database->tables->timeline = timeline.root;
    u64 growth = logical_size(&timeline) - size_before; /* wraps around to subtract */
    database->used_bytes += growth;
    kv->quota.used_bytes += growth;
}

static struct kv_deadline first_hash(const struct kv *kv, bool dated, u8 *database)
{
    struct kv_deadline first = {0};
    for (u32 i = 0; i <= kv->database_last; i++) {
        const struct kv_tree timeline = {kv->databases[i].tables->timeline, KV_BY_KEY, NULL};
        if (timeline.root == NULL)
            continue;
        const struct kv_deadline next = kv_timeline_first(&timeline, dated);
        if (next.due_ms != 0 && (first.due_ms == 0 || next.due_ms < first.due_ms)) {
            first = next;
            *database = (u8)i;
        }
    }
    return first;
}

u64 kv_first_field_due(const struct kv *kv, bool dated)
{
    u8 database = 0;
    return first_hash(kv, dated, &database).due_ms;
}

/* Whether the deadline has passed. If so, copies its name, because its tree is about to change. */
static bool take_if_due(struct kv_deadline *deadline, u64 due_ms, struct buffer *scratch)
{
    if (deadline->due_ms == 0 || deadline->due_ms > due_ms)
        return false;
    struct kv_argument *name = &deadline->name;
    name->data = memcpy(buffer_reserve(scratch, (size_t)name->size + 1), name->data, name->size);
    return true;
}

/* Returns what is left of `count_max`. */
static u32 expire_in_hash(struct kv *kv, const struct kv_argument *key, u64 due_ms, u32 count_max)
{
    const struct execution execution = {.kv = kv, .arguments = key, .count = 1};
    struct buffer scratch = {0};
    struct kv_handle hash;
    (void)kv_open(&execution, 0, KV_TYPE_HASH, &hash);
    while (count_max > 0) {
        struct kv_deadline field = kv_timeline_first(&hash.value.index, due_ms >= KV_DUE_DATED);
        if (!take_if_due(&field, due_ms, &scratch))
            break;
        (void)kv_fields_delete(kv_edit(&hash), &field.name);
        count_max -= (u32)u64_min(count_max, 1 + field.name.size / NAME_BYTES_PER_FIELD);
    }
    ASSERT(hash.editing);
    kv->expiring_fields = true;
    kv_commit(&hash, "hexpired");
    kv->expiring_fields = false;
    buffer_deinit(&scratch);
    return count_max;
}

void kv_expire_fields(struct kv *kv, u64 due_ms, u32 count_max)
{
    u8 selected = kv->database;
    while (count_max > 0) {
        struct buffer scratch = {0};
        struct kv_deadline hash = first_hash(kv, due_ms >= KV_DUE_DATED, &kv->database);
        if (!take_if_due(&hash, due_ms, &scratch))
            break;
        count_max = expire_in_hash(kv, &hash.name, due_ms, count_max);
        buffer_deinit(&scratch);
    }
    kv->database = selected;
}
