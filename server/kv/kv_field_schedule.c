/* kv_field_schedule.c - see kv_field_schedule.h. */
#include "server/kv/kv_field_schedule.h"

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

struct kv_deadline kv_first_scheduled(const struct kv *kv, bool dated, u8 *database)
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
