/* kv_draft.c - see kv_draft.h. */
#include "server/kv/types/kv_draft.h"

#include "common/memory.h"
#include "server/kv/types/kv_packed.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    TABLE_SIZE_MIN = 64,
    /* At most: 64 in a buffer that has just doubled, 32 in the table, and 24 for sorting. */
    BYTES_PER_MEMBER = 120
};

struct member {
    u8 score[KV_SCORE_SIZE];
    u8 text[VALUE_NUMBER_SIZE]; /* the member if it fits, or else its address */
    u32 size;
};

void kv_draft_deinit(struct kv_draft *draft)
{
    buffer_deinit(&draft->members);
    memory_free(draft->table);
    kv_collection_release(&draft->zset);
}

static bool has_trees(const struct kv_draft *draft)
{
    return draft->zset.entries.root != NULL;
}

static u64 count_of(const struct kv_draft *draft)
{
    return draft->members.size / sizeof(struct member);
}

static struct member *members_of(const struct kv_draft *draft)
{
    return (struct member *)(void *)draft->members.data;
}

static struct kv_argument name_of(const struct member *member)
{
    struct kv_argument name = {member->text, member->size};
    if (member->size > sizeof(member->text))
        memcpy((void *)&name.data, member->text, sizeof(name.data));
    return name;
}

/* ---- collecting ---- */

/* The member's cell, or the empty one where it belongs. */
static u32 *cell_of(const struct kv_draft *draft, const struct kv_argument *name)
{
    for (u64 at = XXH3_64bits_withSeed(name->data, name->size, draft->seed);; at++) {
        u32 *cell = &draft->table[at & (draft->table_size - 1)];
        if (*cell == 0)
            return cell;
        const struct kv_argument other = name_of(&members_of(draft)[*cell - 1]);
        if (kv_argument_equals(&other, name))
            return cell;
    }
}

static void grow_table(struct kv_draft *draft)
{
    memory_free(draft->table);
    draft->table_size = u64_max(4 * draft->table_size, TABLE_SIZE_MIN);
    draft->table = memory_alloc_zero(draft->table_size, sizeof(*draft->table));
    for (u32 i = 0; i < count_of(draft); i++) {
        const struct kv_argument name = name_of(&members_of(draft)[i]);
        *cell_of(draft, &name) = i + 1;
        kv_forest_note_progress(draft->forest, (u64)i * KV_DESCENT_WORK,
                                (u64)(i + 1) * KV_DESCENT_WORK);
    }
}

bool kv_draft_seek(struct kv_draft *draft, const struct kv_argument *member, double *score)
{
    if (has_trees(draft)) {
        struct kv_entry entry;
        bool found = kv_tree_find(&draft->zset.entries, member, NULL, &entry);
        if (found)
            *score = kv_score_load(entry.value.data);
        return found;
    }
    kv_forest_note_search(draft->forest, member->size);
    if (2 * count_of(draft) >= draft->table_size)
        grow_table(draft);
    draft->sought = cell_of(draft, member);
    if (*draft->sought != 0)
        *score = kv_score_load(members_of(draft)[*draft->sought - 1].score);
    return *draft->sought != 0;
}

static void collect(struct kv_draft *draft, const struct kv_argument *member, double score)
{
    bool exists = draft->sought != NULL && *draft->sought != 0;
    kv_forest_note_search(draft->forest, member->size);
    kv_collection_note_scored(draft->forest, member->size, exists);
    if (exists) {
        kv_score_store(score, members_of(draft)[*draft->sought - 1].score);
        return;
    }
    struct member *added = (void *)buffer_reserve(&draft->members, sizeof(*added));
    draft->members.size += sizeof(*added);
    kv_score_store(score, added->score);
    added->size = member->size;
    if (member->size > sizeof(added->text))
        memcpy(added->text, (const void *)&member->data, sizeof(member->data));
    else if (member->size > 0)
        memcpy(added->text, member->data, member->size);
    ASSERT(count_of(draft) < UINT32_MAX);
    if (draft->sought != NULL)
        *draft->sought = (u32)count_of(draft);
}

void kv_draft_put(struct kv_draft *draft, const struct kv_argument *member, double score)
{
    if (has_trees(draft)) {
        u8 stored[KV_SCORE_SIZE];
        kv_score_store(score, stored);
        (void)kv_collection_put(&draft->zset,
                                &(struct kv_entry){*member, {stored, sizeof(stored)}});
        return;
    }
    collect(draft, member, score);
    if (count_of(draft) * BYTES_PER_MEMBER > *draft->memory_left) {
        const struct kv_collection zset = kv_draft_build(draft);
        kv_draft_deinit(draft);
        *draft = (struct kv_draft){.forest = draft->forest, .zset = zset};
    }
}

/* ---- building ---- */

/* Ordered by the prefix, which is a hash or a score, and then by the member's bytes. */
struct sorted {
    u64 prefix;
    const struct member *member;
};

/* The members in the order of one tree. */
struct listing {
    struct kv_forest *forest;
    enum kv_order order;
    struct sorted *sorted;
    struct sorted *spare;
    u64 effort;        /* for reports of progress */
    struct buffer key; /* of the index */
};

static void note_effort(struct listing *listing, u64 effort)
{
    listing->effort += effort;
    kv_forest_note_progress(listing->forest, listing->effort - effort, listing->effort);
}

static inline bool precedes(struct listing *listing, const struct sorted *one,
                            const struct sorted *other)
{
    if (one->prefix != other->prefix)
        return one->prefix < other->prefix;
    const struct kv_argument names[] = {name_of(one->member), name_of(other->member)};
    note_effort(listing, u64_min(names[0].size, names[1].size));
    return kv_compare_keys(&names[0], &names[1]) < 0;
}

/* A merge sort: qsort is slower, and cannot report progress. */
static void sort(struct listing *listing, struct sorted *items, u64 count)
{
    u64 half = count / 2;
    if (half > 1)
        sort(listing, items, half);
    if (count - half > 1)
        sort(listing, items + half, count - half);
    if (half == 0 || precedes(listing, &items[half - 1], &items[half]))
        return;
    const struct sorted *left = memcpy(listing->spare, items, half * sizeof(*items));
    const struct sorted *left_end = left + half;
    const struct sorted *right = items + half;
    for (const struct sorted *end = items + count; left < left_end && right < end;) {
        bool takes_right = precedes(listing, right, left);
        *items++ = *(takes_right ? right : left);
        right += takes_right;
        left += !takes_right;
    }
    memcpy(items, left, (size_t)(left_end - left) * sizeof(*items));
    note_effort(listing, count * sizeof(*items));
}

static struct kv_entry listed_at(void *context, u64 rank)
{
    struct listing *listing = context;
    const struct member *member = listing->sorted[rank].member;
    const struct kv_argument name = name_of(member);
    if (listing->order == KV_BY_HASH)
        return (struct kv_entry){name, {member->score, KV_SCORE_SIZE}};
    u8 *key = buffer_reserve(&listing->key, (size_t)KV_SCORE_SIZE + name.size);
    memcpy(key, member->score, KV_SCORE_SIZE);
    memcpy(key + KV_SCORE_SIZE, name.data, name.size);
    return (struct kv_entry){.key = {key, KV_SCORE_SIZE + name.size}};
}

static struct kv_tree build_tree(const struct kv_draft *draft, enum kv_order order)
{
    u64 count = count_of(draft);
    struct sorted *sorted = memory_alloc((count + count / 2 + 1) * sizeof(*sorted));
    struct listing listing = {
        .forest = draft->forest, .order = order, .sorted = sorted, .spare = sorted + count};
    for (u64 i = 0; i < count; i++) {
        const struct member *member = &members_of(draft)[i];
        const struct kv_argument name = name_of(member);
        u64 score = __builtin_bswap64(load_u64(member->score));
        sorted[i] = (struct sorted){order == KV_BY_HASH ? kv_tree_hash(&name) : score, member};
        note_effort(&listing, (u64)KV_VISIT_WORK + name.size);
    }
    sort(&listing, sorted, count);
    struct kv_tree tree = {NULL, order, draft->forest};
    kv_tree_fill(&tree, count, listed_at, &listing);
    buffer_deinit(&listing.key);
    memory_free(sorted);
    return tree;
}

struct kv_tree kv_draft_build_index(const struct kv_draft *draft)
{
    kv_tree_hold(&draft->zset.index);
    return has_trees(draft) ? draft->zset.index : build_tree(draft, KV_BY_KEY);
}

struct kv_collection kv_draft_build(const struct kv_draft *draft)
{
    if (has_trees(draft)) {
        kv_collection_hold(&draft->zset);
        return draft->zset;
    }
    if (count_of(draft) > KV_PACKED_SCORES_MAX)
        return (struct kv_collection){KV_TYPE_ZSET, build_tree(draft, KV_BY_HASH),
                                      build_tree(draft, KV_BY_KEY)};
    /* Insertions choose the packed form if they can. Their work was counted by kv_draft_put. */
    struct kv_forest uncounted = {.progress = draft->forest->progress};
    struct kv_collection zset = kv_collection_of(KV_TYPE_ZSET, &uncounted);
    for (u64 i = 0; i < count_of(draft); i++) {
        const struct member *member = &members_of(draft)[i];
        (void)kv_collection_put(
            &zset, &(struct kv_entry){name_of(member), {member->score, KV_SCORE_SIZE}});
    }
    ASSERT(uncounted.garbage == NULL);
    draft->forest->debt_bytes += uncounted.debt_bytes;
    zset.entries.forest = zset.index.forest = draft->forest;
    return zset;
}
