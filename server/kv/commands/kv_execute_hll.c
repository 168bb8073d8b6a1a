/* kv_execute_hll.c - handlers of PFADD, PFCOUNT and PFMERGE.
 *
 * PFCOUNT is a read: it uses an estimate that Redis has cached in a value, but never stores one
 * there. It keeps its results in kv->estimates instead. That cache differs between servers, so a
 * hit is charged exactly as a miss. */
#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_hll.h"
#include "server/kv/types/kv_string.h"

#define NOT_AN_HLL "WRONGTYPE Key is not a valid HyperLogLog string value."
#define CORRUPT    "INVALIDOBJ Corrupted HLL object detected"

/* Work in bytes touched: of a pass over all registers, and of each sparse byte in a search. */
enum { PASS_WORK = 2 * KV_HLL_REGISTERS, SEARCH_WORK = 2 };

static bool read_header(const struct execution *execution, const struct kv_item *item,
                        u8 header[KV_HLL_HEADER_SIZE])
{
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return false;
    kv_string_read(item, 0, header, KV_HLL_HEADER_SIZE);
    return kv_passes(execution,
                     kv_hll_header_is_valid(header, kv_string_size(item)) ? NULL : NOT_AN_HLL);
}

static bool afford_load(const struct execution *execution, const struct kv_item *item)
{
    return kv_passes(execution, item->size > KV_HLL_SIZE_MAX ? CORRUPT : NULL) &&
           kv_afford_bytes(execution, item->size);
}

static void copy_value(const struct kv_item *item, struct kv_hll *hll)
{
    hll->size = item->size;
    kv_string_read(item, 0, hll->bytes, hll->size);
}

/* A missing key gives an empty value. */
static bool load(const struct execution *execution, const struct kv_item *item, struct kv_hll *hll)
{
    if (item == NULL) {
        kv_hll_init(hll);
        return true;
    }
    if (!read_header(execution, item, hll->bytes) || !afford_load(execution, item))
        return false;
    copy_value(item, hll);
    return true;
}

static bool store(const struct execution *execution, const struct kv_place *place,
                  struct kv_hll *hll)
{
    if ((hll->size > kv_string_size(place->item) && !kv_string_fits(execution, hll->size)) ||
        !kv_afford_memory(execution, hll->size))
        return false;
    (void)kv_hll_invalidate(hll->bytes);
    kv_change(execution->kv, place->key, place->hash, place->item,
              &(const struct kv_argument){hll->bytes, hll->size});
    return true;
}

/* Sets `*changed` if the value changes. */
static bool raise_register(const struct execution *execution, struct kv_hll *hll,
                           struct kv_hll_register to, bool *changed)
{
    if (!kv_hll_is_dense(hll->bytes) && !kv_afford_bytes(execution, (u64)hll->size * SEARCH_WORK))
        return false;
    enum kv_hll_result result = kv_hll_raise(hll, to);
    *changed = *changed || result == KV_HLL_CHANGED;
    return kv_passes(execution, result == KV_HLL_CORRUPT ? CORRUPT : NULL);
}

/* Raises `ranks` to those of the keys. Sets `*has_dense` if one of them is dense. */
static bool merge_keys(const struct execution *execution, struct kv_hll *scratch, u8 *ranks,
                       bool *has_dense)
{
    for (u32 i = 0; i < execution->count; i++) {
        const struct kv_item *item = kv_place_of(execution, i).item;
        if (item == NULL)
            continue;
        if (!load(execution, item, scratch) || !kv_afford_bytes(execution, PASS_WORK) ||
            !kv_passes(execution, kv_hll_merge(scratch, ranks) ? NULL : CORRUPT))
            return false;
        *has_dense = *has_dense || kv_hll_is_dense(scratch->bytes);
    }
    return true;
}

/* ---- PFADD ---- */

static void add_to_copy(const struct execution *execution, const struct kv_place *place)
{
    struct kv_hll hll;
    bool changed = place->item == NULL;
    if (!load(execution, place->item, &hll))
        return;
    for (u32 i = 1; i < execution->count; i++)
        if (!raise_register(execution, &hll, kv_hll_register_of(&execution->arguments[i]),
                            &changed))
            return;
    if (!changed || store(execution, place, &hll))
        value_integer(execution->answer, changed);
}

/* Touches only the pages of the registers that change. */
static void add_to_dense(const struct execution *execution, struct kv_string *string, u8 *header)
{
    bool changed = false;
    for (u32 i = 1; i < execution->count; i++) {
        const struct kv_hll_register to = kv_hll_register_of(&execution->arguments[i]);
        const struct kv_hll_range range = kv_hll_dense_range(to.index);
        u8 bytes[2];
        kv_string_get(string, range.offset, bytes, range.size);
        if (!kv_hll_dense_raise(bytes, to))
            continue;
        if (!kv_string_edit(string, 0))
            return;
        kv_string_put(string, range.offset, bytes, range.size);
        changed = true;
    }
    if (changed && kv_hll_invalidate(header))
        kv_string_put(string, 0, header, KV_HLL_HEADER_SIZE);
    kv_string_commit(string, "pfadd");
    value_integer(execution->answer, changed);
}

void kv_execute_pfadd(struct execution *execution)
{
    struct kv_string string;
    u8 header[KV_HLL_HEADER_SIZE];
    if (!kv_string_open(execution, 0, &string))
        return;
    if (string.place.item != NULL && !read_header(execution, string.place.item, header))
        return;
    if (string.place.item != NULL && kv_hll_is_dense(header))
        add_to_dense(execution, &string, header);
    else
        add_to_copy(execution, &string.place);
}

/* ---- PFCOUNT and PFMERGE ---- */

/* Whether the item's revision identifies its value: only the entry that wrote it can change it and
 * keep the revision. A read has no term, and comes after that entry. */
static bool is_settled(const struct kv *kv, const struct kv_item *item)
{
    return kv->now.id.term == 0 || item->revision != kv->now.id.index;
}

static void count_one(const struct execution *execution, const struct kv_place *place)
{
    const struct kv_item *item = place->item;
    struct kv_estimate *cached = &execution->kv->estimates[place->hash % KV_ESTIMATES];
    struct kv_estimate found = {(uintptr_t)item, item->revision, item->digest, 0};
    struct kv_hll hll;
    if (!read_header(execution, item, hll.bytes))
        return;
    if (kv_hll_cached(hll.bytes, &found.count)) {
        value_integer(execution->answer, found.count);
        return;
    }
    if (!afford_load(execution, item) || !kv_afford_bytes(execution, PASS_WORK))
        return;
    if (cached->item == found.item && cached->revision == found.revision &&
        cached->digest == found.digest) {
        found.count = cached->count;
    } else {
        struct kv_hll_histogram histogram;
        copy_value(item, &hll);
        if (!kv_passes(execution, kv_hll_histogram_of(&hll, &histogram) ? NULL : CORRUPT))
            return;
        found.count = kv_hll_estimate(&histogram);
        if (is_settled(execution->kv, item))
            *cached = found;
    }
    if (kv_afford_bytes(execution, PASS_WORK))
        value_integer(execution->answer, found.count);
}

void kv_execute_pfcount(struct execution *execution)
{
    const struct kv_place only =
        execution->count == 1 ? kv_place_of(execution, 0) : (struct kv_place){0};
    if (only.item != NULL) {
        count_one(execution, &only);
        return;
    }
    struct kv_hll scratch;
    struct kv_hll_histogram histogram;
    u8 ranks[KV_HLL_REGISTERS] = {0};
    bool has_dense = false;
    if (!merge_keys(execution, &scratch, ranks, &has_dense) ||
        !kv_afford_bytes(execution, PASS_WORK))
        return;
    kv_hll_histogram_of_ranks(ranks, &histogram);
    value_integer(execution->answer, kv_hll_estimate(&histogram));
}

void kv_execute_pfmerge(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    struct kv_hll hll;
    u8 ranks[KV_HLL_REGISTERS] = {0};
    bool has_dense = false;
    bool changed = false;
    if (!merge_keys(execution, &hll, ranks, &has_dense) || !load(execution, place.item, &hll) ||
        !kv_afford_bytes(execution, (u64)2 * PASS_WORK))
        return;
    if (has_dense) /* the destination is among the merged keys */
        kv_hll_set_dense(&hll, ranks);
    for (u32 index = 0; index < KV_HLL_REGISTERS && !has_dense; index++) {
        const struct kv_hll_register to = {index, ranks[index]};
        if (to.rank != 0 && !raise_register(execution, &hll, to, &changed))
            return;
    }
    if (store(execution, &place, &hll))
        value_ok(execution->answer);
}
