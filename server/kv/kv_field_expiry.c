/* kv_field_expiry.c - see kv_field_expiry.h. */
#include "server/kv/kv_field_expiry.h"

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_fields.h"

/* So many bytes of a field's name count as one more field. A change needs a feature level. */
enum { NAME_BYTES_PER_FIELD = 1024 };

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
        struct kv_deadline hash = kv_first_scheduled(kv, due_ms >= KV_DUE_DATED, &kv->database);
        if (!take_if_due(&hash, due_ms, &scratch))
            break;
        count_max = expire_in_hash(kv, &hash.name, due_ms, count_max);
        buffer_deinit(&scratch);
    }
    kv->database = selected;
}
