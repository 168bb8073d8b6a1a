/* kv_export.c - see kv_export.h. */
#include "server/kv/snapshot/kv_export.h"

#include "server/kv/kv_store.h"

static struct kv_exported describe(const struct kv_item *item)
{
    u64 due_ms = kv_item_due(item);
    return (struct kv_exported){.database = item->database,
                                .key = {item->data, item->key_size},
                                .date_ms = due_ms >= KV_DUE_DATED ? due_ms - KV_DUE_DATED : 0,
                                .is_bound = kv_due_is_bound(due_ms)};
}

void kv_export(struct machine *machine, bool (*visit)(void *context, const struct kv_exported *key),
               void *context)
{
    struct kv *kv = kv_of(machine);
    for (u32 i = 0; i < KV_DATABASES * KV_TABLES; i++) {
        const struct kv_table *table = &kv->databases[i / KV_TABLES].tables->tables[i % KV_TABLES];
        for (u32 place = 0; place < kv_table_places(table); place++) {
            const struct kv_item *item = kv_table_at(table, place);
            if (item == NULL || kv_is_due(kv, item))
                continue;
            const struct kv_exported exported = describe(item);
            if (!visit(context, &exported))
                return;
        }
    }
}
