/* kv_listing_cost.c - see kv_listing_cost.h. */
#include "server/kv/commands/kv_listing_cost.h"

#include "server/kv/commands/kv_execute_collections.h"

enum { EMPTY_TABLES_PER_VISIT = 8, STATE_CHUNKS_MAX = 8 };

/* Upper bounds on the sizes of the key names in a database. */
struct name_sizes {
    u64 longest;
    u64 total;
};

static struct name_sizes name_sizes_of(const struct kv_database *database)
{
    struct name_sizes sizes = {0};
    for (u32 bits = 0; bits < KV_NAME_CLASSES; bits++) {
        u64 count = database->tables->names[bits];
        sizes.total += count << bits;
        if (count > 0)
            sizes.longest = (u64)1 << bits;
    }
    return sizes;
}

static bool afford(const struct execution *execution, u64 keys, u64 steps, u64 bytes)
{
    u64 visits = KV_TABLES / EMPTY_TABLES_PER_VISIT + steps / (KV_VISIT_WORK / KV_GLOB_WORK);
    return kv_afford(execution, visits, keys) && kv_afford_reply(execution, 1, bytes);
}

/* A page ends after the table in which it reaches COUNT keys, or its limit of bytes or steps. That
 * last table is charged as an average one plus the longest name. */
bool kv_afford_scan(const struct execution *execution, const struct kv_scan_options *options)
{
    if (!execution->kv->budget.charges_listings)
        return true;
    const struct kv_database *database = kv_selected(execution->kv);
    const struct name_sizes names = name_sizes_of(database);
    u64 keys = u64_min(u64_min(options->count, KV_SCAN_KEYS_MAX), database->count);
    u64 page_bytes = u64_min(keys * names.longest, names.total);
    u64 table_bytes = names.total / KV_TABLES + names.longest;
    u64 steps_per_byte = options->match != NULL ? (u64)options->match->size + 1 : 0;
    u64 steps = u64_min(u64_min(page_bytes, UINT32_MAX) * steps_per_byte, KV_SCAN_STEPS_MAX / 2) +
                u64_min(table_bytes, INT32_MAX) * steps_per_byte;
    keys += database->count / KV_TABLES;
    return afford(execution, keys, steps,
                  u64_min(page_bytes, KV_SCAN_BYTES_MAX) + table_bytes + keys * VALUE_AROUND_SIZE);
}

bool kv_afford_random_key(const struct execution *execution)
{
    const struct kv *kv = execution->kv;
    if (!kv->budget.charges_listings)
        return true;
    /* It may have to skip every key. */
    if (kv_has_backlog(kv) && !kv_afford(execution, kv_selected(kv)->count, 0))
        return false;
    return kv_afford_reply(execution, 1, name_sizes_of(kv_selected(kv)).longest);
}

u64 kv_state_chunk_limit(const struct execution *execution)
{
    return execution->limit / (execution->kv->budget.charges_listings ? STATE_CHUNKS_MAX : 1);
}

bool kv_afford_state_chunk(const struct execution *execution)
{
    const struct kv_database *database = kv_selected(execution->kv);
    return !execution->kv->budget.charges_listings ||
           afford(execution, u64_min(database->count, KV_SCAN_KEYS_MAX), 0,
                  u64_min(database->used_bytes, kv_state_chunk_limit(execution)));
}

bool kv_afford_all_keys(const struct execution *execution)
{
    return !execution->kv->budget.charges_listings ||
           kv_afford(execution, 0, kv_selected(execution->kv)->count);
}

bool kv_afford_found_keys(const struct execution *execution, u64 steps, u64 bytes)
{
    return !execution->kv->budget.charges_listings || afford(execution, 0, steps, bytes);
}
