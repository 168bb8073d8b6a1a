/* kv_eviction.c - the replicated part of eviction: the rule, and applying an entry. */
#include "server/kv/eviction/kv_eviction.h"

#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_execute.h"

/* Victims whose cache misses are in flight together. */
constexpr u32 ROW_MAX = 16;

/* ---- the rule ---- */

static struct eviction_rule rule_in_force(const struct kv *kv)
{
    const struct kv_eviction *eviction = &kv->eviction;
    const struct eviction_rule *files = &kv->quota.logged.eviction;
    return (struct eviction_rule){
        eviction->has_policy ? eviction->chosen.policy : files->policy,
        eviction->chosen.spared | (eviction->has_databases ? 0 : files->spared),
    };
}

void kv_eviction_derive(struct kv *kv)
{
    struct kv_eviction *eviction = &kv->eviction;
    eviction->rule = rule_in_force(kv);
    eviction->databases = eviction->rule.policy != EVICTION_NONE ? (u16)~eviction->rule.spared : 0;
}

/* A mark at or below the target has no effect, and is stored as 0. */
static void set_mark(struct kv *kv, u64 bytes_max)
{
    u64 bytes = u64_min(kv->quota.used_bytes, bytes_max);
    bool counts = kv->eviction.databases != 0 && bytes > kv_quota_target(&kv->quota);
    kv->eviction.mark_bytes = counts ? bytes : 0;
}

/* A policy from CONFIG SET outlives the configuration files, as in a restore. So it keeps the
 * limits that they have put on it, and only CONFIG SET can add a database to it. */
static void keep_spared(struct kv *kv)
{
    struct kv_eviction *eviction = &kv->eviction;
    if (!eviction->has_databases)
        eviction->chosen.spared = eviction->has_policy ? rule_in_force(kv).spared : 0;
}

void kv_eviction_settle(struct kv *kv)
{
    keep_spared(kv);
    kv_eviction_derive(kv);
    set_mark(kv, UINT64_MAX);
}

u64 kv_evictable_bytes(const struct kv *kv)
{
    u64 bytes = 0;
    if (kv->eviction.databases == 0)
        return 0;
    for (u32 i = 0; i <= kv->database_last; i++) {
        const struct kv_database *database = &kv->databases[i];
        if (!kv_evicts_in(kv, i))
            continue;
        bytes += kv->eviction.rule.policy == EVICTION_VOLATILE
                     ? database->expiring_bytes
                     : database->used_bytes - database->bound_bytes;
    }
    return bytes;
}

/* ---- RAFT.EVICTION ---- */

static bool parse_policy(const struct kv_argument *word, struct kv_eviction *eviction)
{
    if (kv_word_is(word, "keep"))
        return true;
    eviction->has_policy = false;
    eviction->chosen.policy = EVICTION_NONE;
    for (u8 policy = 0; policy < EVICTION_POLICIES; policy++) {
        if (kv_word_is(word, eviction_policy_name(policy))) {
            eviction->has_policy = true;
            eviction->chosen.policy = policy;
        }
    }
    return eviction->has_policy || kv_word_is(word, "auto");
}

static bool parse_databases(const struct kv_argument *word, struct kv_eviction *eviction)
{
    i64 databases = UINT16_MAX;
    if (kv_word_is(word, "keep"))
        return true;
    eviction->has_databases = !kv_word_is(word, "auto");
    if (eviction->has_databases && (!kv_number_parse(word->data, word->size, &databases) ||
                                    databases < 0 || databases > UINT16_MAX))
        return false;
    eviction->chosen.spared = (u16)~databases;
    return true;
}

void kv_execute_eviction(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const struct kv_argument *arguments = execution->arguments;
    struct kv_eviction eviction = kv->eviction;
    u64 maxmemory = kv->quota.maxmemory;
    if (!parse_policy(&arguments[0], &eviction) || !parse_databases(&arguments[1], &eviction) ||
        !(kv_word_is(&arguments[2], "keep") || kv_maxmemory_parse(&arguments[2], &maxmemory))) {
        value_error(execution->answer, "ERR invalid arguments; use CONFIG SET maxmemory-policy");
        return;
    }
    kv->eviction = eviction;
    kv->quota.maxmemory = maxmemory;
    kv_eviction_settle(kv);
    kv_quota_publish(kv);
    value_ok(execution->answer);
}

/* ---- an entry ---- */

static const struct kv_table *table_of(const struct kv *kv, const struct kv_victim *victim,
                                       u64 hash)
{
    return &kv->databases[victim->database].tables->tables[kv_table_of(hash)];
}

static void evict(struct kv *kv, const struct kv_victim *victim, u64 hash)
{
    struct kv_item *item = kv_table_find(table_of(kv, victim, hash), hash, &victim->key);
    kv_note_work(kv, KV_KEY_WORK);
    if (item == nullptr || kv_item_modified(item) != victim->modified)
        return;
    if (kv_is_evictable(kv, item) &&
        kv->quota.used_bytes > kv_eviction_low_water(kv_quota_target(&kv->quota)))
        kv_remove_victim(kv, item, hash);
    else if (item->used == (u32)kv->now.id.index) /* naming it has overwritten its access time */
        item->used = (u32)victim->modified;
}

/* Returns how many victims it has read. */
static u32 evict_row(struct kv *kv, const u8 *data, size_t size, size_t *at)
{
    struct kv_victim victims[ROW_MAX];
    u64 hashes[ROW_MAX];
    u32 count = 0;
    for (; count < ROW_MAX && kv_eviction_next(data, size, at, &victims[count]); count++) {
        hashes[count] = kv_hash(kv->machine.seed, &victims[count].key);
        kv_table_prefetch(table_of(kv, &victims[count], hashes[count]), hashes[count]);
    }
    for (u32 i = 0; i < count; i++)
        __builtin_prefetch(kv_table_guess(table_of(kv, &victims[i], hashes[i]), hashes[i]), 1);
    for (u32 i = 0; i < count; i++)
        evict(kv, &victims[i], hashes[i]);
    (void)kv_garbage_free(kv, count);
    return count;
}

/* The disk has space for only a quarter more than its quota, so the mark never rises above that. */
static u64 highest_mark(const struct kv *kv, u64 uncovered_bytes)
{
    u64 mark = u64_max(kv->eviction.mark_bytes, kv_quota_target(&kv->quota));
    u64 raised = mark + u64_min(uncovered_bytes, UINT64_MAX - mark);
    return u64_max(mark, u64_min(raised, quota_disk_limit(&kv->quota.logged)));
}

void kv_eviction_apply(struct kv *kv, const u8 *data, size_t size)
{
    const struct kv_eviction_head head = kv_eviction_head_of(data);
    struct kv_chooser *chooser = &kv->chooser;
    size_t at = KV_EVICTION_HEAD_SIZE;
    u64 victims = 0;
    for (u32 count; (count = evict_row(kv, data, size, &at)) > 0;)
        victims += count;
    set_mark(kv, highest_mark(kv, head.uncovered_bytes));

    if (victims > 0)
        kv->recency.victim_age = u64_max(head.age, 1);
    if (kv->now.id.term == chooser->term) {
        chooser->named_bytes -= u64_min(chooser->named_bytes, head.expected_bytes);
        chooser->named_keys -= u64_min(chooser->named_keys, victims);
        chooser->entry_bytes -= u64_min(chooser->entry_bytes, kv_growth_of(1, size));
    }
}
