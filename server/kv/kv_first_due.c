/* kv_first_due.c - finds what expires next, in all databases. kv_store.h declares the functions. */
#include "server/kv/kv_field_schedule.h"
#include "server/kv/kv_store.h"

struct kv_item *kv_first_due(const struct kv *kv, bool dated)
{
    struct kv_item *first = NULL;
    for (u32 i = 0; i <= kv->database_last; i++) {
        const struct kv_tables *tables = kv->databases[i].tables;
        struct kv_item *item = kv_dues_first(dated ? &tables->dates : &tables->dues);
        if (item != NULL && (first == NULL || kv_item_due(item) < kv_item_due(first)))
            first = item;
    }
    return first;
}

u64 kv_first_due_ms(const struct kv *kv, bool dated)
{
    const struct kv_item *item = kv_first_due(kv, dated);
    u8 database = 0;
    u64 field_ms = kv_first_scheduled(kv, dated, &database).due_ms;
    return item != NULL && (field_ms == 0 || kv_item_due(item) < field_ms) ? kv_item_due(item)
                                                                           : field_ms;
}

bool kv_has_backlog(const struct kv *kv)
{
    const struct kv_session *session = kv_sessions_first_due(&kv->sessions);
    return kv_has_passed(kv, kv_first_due_ms(kv, false)) ||
           kv_has_passed(kv, kv_first_due_ms(kv, true)) ||
           (session != NULL && session->due_ns <= kv->passed.time_ns);
}
