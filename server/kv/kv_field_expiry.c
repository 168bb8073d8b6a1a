/* kv_field_expiry.c - see kv_field_expiry.h. */
#include "server/kv/kv_field_expiry.h"

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/kv_due_fields.h"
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

static void open_hash(struct kv *kv, const struct kv_argument *key, struct kv_handle *hash)
{
    const struct execution execution = {.kv = kv, .arguments = key, .count = 1};
    (void)kv_open(&execution, 0, KV_TYPE_HASH, hash);
}

static void commit_expiry(struct kv_handle *hash)
{
    struct kv *kv = hash->kv;
    enum kv_command command = kv->executing;
    kv->executing = KV_NONE;
    kv->expiring_fields = true;
    kv_commit(hash, "hexpired");
    kv->expiring_fields = false;
    kv->executing = command;
}

/* Returns what is left of `count_max`. */
static u32 expire_in_hash(struct kv *kv, const struct kv_argument *key, u64 due_ms, u32 count_max)
{
    struct buffer scratch = {0};
    struct kv_handle hash;
    open_hash(kv, key, &hash);
    if (hash.place.item == NULL) { /* the key itself is due, and waits behind others */
        kv_remove(kv, kv_find_stored(kv, key, hash.place.hash), hash.place.hash);
        return count_max - 1;
    }
    while (count_max > 0) {
        struct kv_deadline field = kv_timeline_first(&hash.value.index, due_ms >= KV_DUE_DATED);
        if (!take_if_due(&field, due_ms, &scratch))
            break;
        (void)kv_fields_delete(kv_edit(&hash), &field.name);
        count_max -= (u32)u64_min(count_max, 1 + field.name.size / NAME_BYTES_PER_FIELD);
    }
    ASSERT(hash.editing);
    commit_expiry(&hash);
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

void kv_expire_named_fields(struct kv_handle *hash, const struct kv_argument *names, u32 count,
                            u32 stride)
{
    struct kv *kv = hash->kv;
    if (kv_due_field_count(kv, &hash->value) == 0)
        return;
    for (size_t i = 0; i < count && kv_afford_copies(kv, 0); i++) {
        if (kv_field_is_due(kv, &hash->value, &names[i * stride]))
            (void)kv_fields_delete(kv_edit(hash), &names[i * stride]);
    }
    if (!hash->editing)
        return;
    commit_expiry(hash);
    open_hash(kv, hash->place.key, hash);
}
