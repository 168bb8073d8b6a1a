/* kv_due_fields.c - see kv_due_fields.h. */
#include "server/kv/kv_due_fields.h"

#include <stdlib.h>

#include "server/kv/types/kv_fields.h"
#include "server/kv/types/kv_packed.h"

/* The due fields in the index of a hash: the first with a TTL, and the first with a date. */
struct due_records {
    u64 timed;
    u64 first_dated; /* a rank */
    u64 dated;
};

static bool may_have_due_fields(const struct kv *kv, const struct kv_collection *hash)
{
    return kv->passed.time_ns != 0 && kv_fields_expiring(hash) > 0;
}

bool kv_field_is_due(const struct kv *kv, const struct kv_collection *hash,
                     const struct kv_argument *field)
{
    if (!may_have_due_fields(kv, hash))
        return false;
    struct kv_forest uncounted = {0};
    struct kv_collection copy = *hash;
    copy.index.forest = &uncounted;
    return kv_has_passed(kv, kv_fields_due(&copy, field));
}

static struct due_records find_due(const struct kv *kv, const struct kv_collection *hash)
{
    struct due_records due = {0};
    if (!may_have_due_fields(kv, hash))
        return due;
    due.timed = kv_timeline_count_through(&hash->index, kv->passed.time_ns / NS_PER_MS);
    if (kv->passed.date_ms != 0) {
        u64 date = kv_due_at_date(kv->passed.date_ms);
        due.first_dated = kv_timeline_count_through(&hash->index, KV_DUE_MAX);
        due.dated = kv_timeline_count_through(&hash->index, date) - due.first_dated;
    }
    return due;
}

u64 kv_due_field_count(const struct kv *kv, const struct kv_collection *hash)
{
    const struct due_records due = find_due(kv, hash);
    return due.timed + due.dated;
}

struct kv_argument kv_field_value(const struct kv *kv, const struct kv_collection *hash,
                                  const struct kv_argument *field, u8 digits[VALUE_NUMBER_SIZE])
{
    struct kv_path path;
    if (kv_field_is_due(kv, hash, field) || !kv_tree_seek(&hash->entries, field, &path))
        return (struct kv_argument){NULL, 0};
    struct kv_argument value = path.entry.value;
    if (kv_packed_of(&hash->entries) != NULL)
        value.data = memcpy(digits, value.data, value.size);
    return value;
}

bool kv_field_exists(const struct kv *kv, const struct kv_collection *hash,
                     const struct kv_argument *field)
{
    return !kv_field_is_due(kv, hash, field) && kv_tree_find(&hash->entries, field, NULL, NULL);
}

static int compare_ranks(const void *first, const void *second)
{
    u64 one = *(const u64 *)first;
    u64 other = *(const u64 *)second;
    return (one > other) - (one < other);
}

/* How many of the sorted due ranks precede the field that has this rank among the others. */
static u64 due_before(const u64 *due_ranks, u64 count, u64 rank)
{
    u64 low = 0;
    u64 high = count;
    while (low < high) {
        u64 middle = low + (high - low) / 2;
        if (due_ranks[middle] - middle <= rank)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void kv_skip_due_fields(const struct kv *kv, const struct kv_collection *hash, u64 *ranks,
                        u64 count)
{
    const struct due_records due = find_due(kv, hash);
    u64 total = due.timed + due.dated;
    if (total == 0)
        return;
    u64 *due_ranks = memory_alloc(total * sizeof(*due_ranks));
    for (u64 i = 0; i < total; i++) {
        u64 record = i < due.timed ? i : due.first_dated + (i - due.timed);
        const struct kv_argument field = kv_timeline_name_at(&hash->index, record);
        (void)kv_tree_find(&hash->entries, &field, &due_ranks[i], NULL);
    }
    qsort(due_ranks, total, sizeof(*due_ranks), compare_ranks);
    for (u64 i = 0; i < count; i++)
        ranks[i] += due_before(due_ranks, total, ranks[i]);
    memory_free(due_ranks);
}
