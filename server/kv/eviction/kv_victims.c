/* kv_victims.c - the leader's choice of victims. Nothing here affects the result of an entry.
 *
 * A cursor in each database goes round the keys, whose order is random. The oldest fifth of each
 * sample is named, which is as accurate as Redis' five samples per victim. With volatile-lru the
 * cursor goes through the expiry heaps instead, since keys with a TTL may be rare.
 *
 * A victim's access time becomes the index of the entry that names it. So it is not named twice
 * while that entry is in flight, and nothing needs undoing if the entry is lost. */
#include "server/kv/eviction/kv_eviction.h"
#include "server/kv/eviction/kv_eviction_entry.h"

constexpr u32 SAMPLES_PER_VICTIM = 5;
constexpr u32 SAMPLE_MIN = 32;
constexpr u32 SAMPLE_MAX = 1280;
/* Of keys that are bound or already named, in one sample of a database. */
constexpr u32 SKIPS_MAX = 4096;
constexpr u32 ENTRY_VICTIMS_MAX = 1024;
/* After a quota was lowered, so many victims are in flight, and a read waits for no more. */
constexpr u32 CATCH_UP_KEYS = 4096;
/* Writes allow further victims, of so many times their estimate: MSET adds more than it seems. */
constexpr u32 CATCH_UP_FACTOR = 8;
/* A backlog below this share of the target stays well under the ceiling, whatever is spared. */
constexpr u32 BACKLOG_SHARE = 16;
/* A prime above any heap's size. Neighbours in a heap have similar ages. */
constexpr u64 HEAP_STRIDE = 4294967311;

struct candidate {
    struct kv_item *item;
    u32 age; /* entries since its last use */
};

struct sample {
    struct kv *kv;
    const struct machine_backlog *backlog;
    bool is_complete; /* it has every key that can still be named */
    u32 count;
    struct candidate candidates[SAMPLE_MAX + KV_DATABASES]; /* a heap, with the oldest first */
};

/* ---- sampling ---- */

static u64 population_of(const struct kv *kv, u32 number)
{
    const struct kv_database *database = &kv->databases[number];
    if (!kv_evicts_in(kv, number))
        return 0;
    if (kv->eviction.rule.policy == EVICTION_ALL_KEYS)
        return database->count;
    return (u64)database->tables->dues.count + database->tables->dates.count;
}

static u64 population(const struct kv *kv)
{
    u64 keys = 0;
    for (u32 i = 0; i <= kv->database_last; i++)
        keys += population_of(kv, i);
    return keys;
}

/* Some table has a key. */
static struct kv_item *next_in_tables(const struct kv_tables *tables, struct kv_sweep *cursor)
{
    for (;;) {
        const struct kv_table *table = &tables->tables[cursor->table];
        while (cursor->place < kv_table_places(table)) {
            struct kv_item *item = kv_table_at(table, cursor->place++);
            if (item != nullptr)
                return item;
        }
        *cursor = (struct kv_sweep){.table = kv_tables_next_filled(tables, cursor->table + 1) %
                                             KV_TABLES};
    }
}

/* Some heap has a key. */
static struct kv_item *next_in_heaps(const struct kv_tables *tables, struct kv_sweep *cursor)
{
    u32 timed = tables->dues.count;
    u64 count = (u64)timed + tables->dates.count;
    ASSERT(count > 0);
    cursor->place = (u32)((cursor->place + HEAP_STRIDE) % count);
    return cursor->place < timed ? kv_dues_at(&tables->dues, cursor->place)
                                 : kv_dues_at(&tables->dates, cursor->place - timed);
}

static bool is_named(const struct machine_backlog *backlog, const struct kv_item *item)
{
    return item->used - (u32)backlog->applied_index - 1 <
           (u32)(backlog->next.index - backlog->applied_index);
}

/* Visits so many keys. All are requested from memory before the first is examined. */
static void visit(struct sample *sample, u32 number, u32 keys)
{
    struct kv *kv = sample->kv;
    const struct kv_tables *tables = kv->databases[number].tables;
    struct kv_sweep *cursor = &kv->chooser.cursors[number];
    struct candidate *visited = &sample->candidates[sample->count];
    for (u32 i = 0; i < keys; i++) {
        visited[i].item = kv->eviction.rule.policy == EVICTION_ALL_KEYS
                              ? next_in_tables(tables, cursor)
                              : next_in_heaps(tables, cursor);
        __builtin_prefetch(visited[i].item);
        __builtin_prefetch(visited[i].item->data);
    }
    for (u32 i = 0; i < keys; i++) {
        struct kv_item *item = visited[i].item;
        if (is_named(sample->backlog, item) || !kv_is_evictable(kv, item))
            continue;
        u32 age = (u32)sample->backlog->applied_index - item->used;
        sample->candidates[sample->count++] =
            (struct candidate){item, kv_is_due(kv, item) ? UINT32_MAX : age};
    }
}

static void sample_database(struct sample *sample, u32 number, u32 wanted)
{
    u64 keys = population_of(sample->kv, number);
    u64 visits_left = u64_min(keys, wanted + SKIPS_MAX);
    u32 end = sample->count + wanted;
    sample->is_complete &= visits_left == keys;
    while (sample->count < end && visits_left > 0) {
        u32 visits = (u32)u64_min(end - sample->count, visits_left);
        visit(sample, number, visits);
        visits_left -= visits;
    }
    sample->is_complete &= visits_left == 0;
}

static void sift_down(struct sample *sample, u32 at)
{
    struct candidate *heap = sample->candidates;
    const struct candidate moved = heap[at];
    for (u32 child; (child = (2 * at) + 1) < sample->count; at = child) {
        child += child + 1 < sample->count && heap[child + 1].age > heap[child].age;
        if (heap[child].age <= moved.age)
            break;
        heap[at] = heap[child];
    }
    heap[at] = moved;
}

/* Samples enough keys of average size for so many bytes, each database by its share. */
static void take_sample(struct sample *sample, u64 bytes)
{
    const struct kv *kv = sample->kv;
    u64 keys = population(kv);
    sample->count = 0;
    sample->is_complete = true;
    if (keys == 0)
        return;
    u64 victims = 1 + (bytes / u64_max(kv_evictable_bytes(kv) / keys, KV_KEY_OVERHEAD));
    u64 size = u64_min(u64_max(victims * SAMPLES_PER_VICTIM, SAMPLE_MIN), SAMPLE_MAX);
    for (u32 i = 0; i <= kv->database_last; i++)
        sample_database(sample, i, (u32)(((size * population_of(kv, i)) + keys - 1) / keys));
    for (u32 at = sample->count / 2; at > 0; at--)
        sift_down(sample, at - 1);
}

static struct candidate take_oldest(struct sample *sample)
{
    const struct candidate oldest = sample->candidates[0];
    sample->candidates[0] = sample->candidates[--sample->count];
    sift_down(sample, 0);
    return oldest;
}

/* ---- naming ---- */

struct choice {
    struct buffer *entry;
    u64 wanted_bytes;
    u64 bytes; /* of the victims */
    u64 ages;  /* their sum, with 0 for one that has expired */
    u32 victims;
};

static bool wants_more(const struct choice *choice, const struct machine_backlog *backlog)
{
    return choice->bytes < choice->wanted_bytes && choice->victims < ENTRY_VICTIMS_MAX &&
           (choice->victims == 0 || choice->entry->size < backlog->size_goal);
}

/* Returns whether it has named any. */
static bool name_oldest(struct choice *choice, struct sample *sample)
{
    const struct machine_backlog *backlog = sample->backlog;
    u32 before = choice->victims;
    u32 left = sample->is_complete ? sample->count
                                   : (sample->count + SAMPLES_PER_VICTIM - 1) / SAMPLES_PER_VICTIM;
    for (; left > 0 && wants_more(choice, backlog); left--) {
        const struct candidate oldest = take_oldest(sample);
        struct kv_item *item = oldest.item;
        if (choice->entry->size + KV_VICTIM_HEAD_SIZE + item->key_size > backlog->size_max)
            continue;
        const struct kv_victim victim = {
            item->database, kv_item_modified(item), {item->data, item->key_size}};
        kv_eviction_add(choice->entry, &victim);
        item->used = (u32)backlog->next.index;
        choice->bytes += kv_logical_size(item);
        choice->ages += oldest.age != UINT32_MAX ? oldest.age : 0;
        choice->victims++;
    }
    return choice->victims > before;
}

/* Returns false if it has run out of victims. */
static bool choose(struct kv *kv, const struct machine_backlog *backlog, struct choice *choice)
{
    struct sample sample;
    sample.kv = kv;
    sample.backlog = backlog;
    while (wants_more(choice, backlog)) {
        take_sample(&sample, choice->wanted_bytes - choice->bytes);
        if (!name_oldest(choice, &sample))
            return choice->victims > 0 && sample.count > 0;
    }
    return true;
}

/* What the writes in flight add. The estimate is exact for SETs of new keys. */
static u64 growth_in_flight(const struct kv *kv, const struct machine_backlog *backlog)
{
    u64 commands = backlog->next.index - 1 - backlog->applied_index;
    u64 growth = kv_growth_of(commands, backlog->bytes);
    return growth - u64_min(growth, kv->chooser.entry_bytes);
}

/* Apply spares a victim that a write in flight changes, so a backlog that could take the data to
 * the ceiling cannot rely on its victims. This ends once the excess is as large as the backlog,
 * which limits how far commands such as COPY can raise the mark. */
static bool outweighs_victims(const struct kv *kv, u64 growth)
{
    u64 target = kv_quota_target(&kv->quota);
    u64 used = kv->quota.used_bytes;
    return growth > target / BACKLOG_SHARE &&
           growth > (used > target ? used - target : target - used);
}

/* The bytes to name now. */
static u64 wanted_bytes(const struct kv *kv, u64 growth)
{
    const struct kv_chooser *chooser = &kv->chooser;
    u64 size = kv->quota.used_bytes + growth;
    size -= u64_min(size, chooser->named_bytes);
    u64 target = kv_quota_target(&kv->quota);
    if (size <= target ||
        (chooser->named_keys >= CATCH_UP_KEYS && chooser->named_bytes >= CATCH_UP_FACTOR * growth))
        return 0;
    return size - kv_eviction_low_water(target);
}

enum machine_eviction kv_choose_victims(struct machine *machine,
                                        const struct machine_backlog *backlog, struct buffer *entry)
{
    struct kv *kv = kv_of(machine);
    struct kv_chooser *chooser = &kv->chooser;
    kv->recency.reports = false;
    if (chooser->term != backlog->next.term) {
        chooser->term = backlog->next.term;
        chooser->named_bytes = chooser->named_keys = chooser->entry_bytes = 0;
    }
    u64 growth = growth_in_flight(kv, backlog);
    bool is_uncertain = outweighs_victims(kv, growth);
    struct choice choice = {.entry = entry, .wanted_bytes = wanted_bytes(kv, growth)};
    if ((choice.wanted_bytes == 0 && !is_uncertain) || kv->eviction.databases == 0)
        return MACHINE_EVICTS_NOTHING;
    (void)buffer_reserve(entry, KV_EVICTION_HEAD_SIZE);
    entry->size = KV_EVICTION_HEAD_SIZE;
    bool has_run_out = !choose(kv, backlog, &choice);
    bool is_last = has_run_out || choice.bytes >= choice.wanted_bytes;
    struct kv_eviction_head head = {.age = (u32)(choice.ages / u64_max(choice.victims, 1)),
                                    .expected_bytes = choice.bytes};
    /* If the keys outside the rule exceed the quota, writes are refused whatever the mark is. */
    if ((has_run_out || (is_uncertain && is_last)) &&
        kv->quota.used_bytes - kv_evictable_bytes(kv) <= kv_quota_target(&kv->quota))
        head.uncovered_bytes = kv_growth_of(backlog->new_commands, backlog->new_bytes);
    if (choice.victims == 0 && head.uncovered_bytes == 0)
        return MACHINE_EVICTS_NOTHING;
    kv_eviction_set_head(entry->data, &head);
    chooser->named_bytes += choice.bytes;
    chooser->named_keys += choice.victims;
    chooser->entry_bytes += kv_growth_of(1, entry->size);
    return is_last ? MACHINE_EVICTS : MACHINE_EVICTS_PART;
}
