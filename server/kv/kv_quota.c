/* kv_quota.c - enforces the replicated memory and disk quotas (common/quota.h).
 *
 * An entry is checked once, before its first write, so it is applied whole or not at all. The state
 * can therefore exceed a quota by what one entry adds.
 *
 * Above a quota, queues must still drain, and a consumer adds a little before it deletes: a lock, a
 * pending entry, a list of active jobs. So there are two more bounds:
 *
 *   - Up to the margin, an eighth above the quota, a script that begins by deleting may add data.
 *   - Beyond it only consumers may, from an overdraft that every deletion repays. It is relative,
 *     because a lowered quota or one large entry can leave the data anywhere above the margin.
 *
 * Thread: the state machine's. */
#include "server/kv/eviction/kv_eviction.h"
#include "server/kv/kv_execute.h"

#define OOM_ERROR "OOM command not allowed when used memory > 'maxmemory'."

/* What the operator has chosen, or MAXMEMORY_AUTO. */
static u64 chosen_limit(const struct kv_quota *quota)
{
    return quota->maxmemory != MAXMEMORY_AUTO ? quota->maxmemory : quota->logged.configured_bytes;
}

/* 0: none. */
static u64 derived_limit(const struct kv_quota *quota)
{
    u64 derived = quota->logged.derived_bytes;
    if (derived == 0 || !quota->deducts_structure)
        return derived;
    return derived - u64_min(derived - 1, quota->structure_bytes);
}

/* 0: none. */
static u64 enforced_limit(const struct kv_quota *quota)
{
    u64 chosen = chosen_limit(quota);
    if (chosen == MAXMEMORY_AUTO)
        return quota->logged.advisory ? 0 : derived_limit(quota);
    return chosen == MAXMEMORY_UNLIMITED ? 0 : chosen;
}

/* UINT64_MAX: none. */
static u64 memory_limit(const struct kv_quota *quota)
{
    u64 limit = enforced_limit(quota);
    return limit != 0 ? limit : UINT64_MAX;
}

u64 kv_quota_target(const struct kv_quota *quota)
{
    return u64_min(memory_limit(quota), quota_disk_limit(&quota->logged));
}

static struct evictable evictable_of(const struct kv *kv)
{
    return (struct evictable){kv_evictable_bytes(kv), kv->eviction.mark_bytes};
}

static const char *error_above_target(const struct kv *kv, u64 used_bytes)
{
    const struct evictable evictable = evictable_of(kv);
    if (quota_is_exceeded(memory_limit(&kv->quota), used_bytes, evictable))
        return OOM_ERROR;
    if (quota_is_exceeded(quota_disk_limit(&kv->quota.logged), used_bytes, evictable))
        return KV_NO_SPACE;
    return NULL;
}

static inline const char *error_at(const struct kv *kv, u64 used_bytes)
{
    return used_bytes > kv_quota_target(&kv->quota) ? error_above_target(kv, used_bytes) : NULL;
}

/* The leader cannot foresee what KV_AMPLIFIES commands add, so they can outrun eviction. They stop
 * halfway to the ceiling, and leave the rest to the other writes. */
static const char *amplifier_error(const struct kv *kv, u64 target_bytes)
{
    u64 base_bytes = u64_max(target_bytes, kv->eviction.mark_bytes);
    if (kv->quota.used_bytes <= base_bytes + (base_bytes / 16))
        return NULL;
    return target_bytes == memory_limit(&kv->quota) ? OOM_ERROR : KV_NO_SPACE;
}

const char *kv_quota_error(const struct kv *kv)
{
    u64 target_bytes = kv_quota_target(&kv->quota);
    if (kv->quota.used_bytes <= target_bytes)
        return NULL;
    const char *error = error_above_target(kv, kv->quota.used_bytes);
    return error != NULL ? error : amplifier_error(kv, target_bytes);
}

void kv_quota_set(struct kv *kv, const struct quota *logged)
{
    struct kv_quota *quota = &kv->quota;
    if (kv_level(kv)->deducts_structures && quota->logged.derived_bytes == 0)
        quota->deducts_structure = logged->derived_bytes != 0;
    quota->logged = *logged;
    if (!kv_level(kv)->has_eviction)
        quota->logged.eviction = (struct eviction_rule){};
    kv_eviction_settle(kv);
}

/* ---- draining ---- */

static const char *error_beyond_margin(const struct kv *kv, u64 used_bytes)
{
    return error_at(kv, used_bytes - used_bytes / 9);
}

static u64 overdraft_limit(u64 used_bytes)
{
    return MIB + used_bytes / 32;
}

const char *kv_quota_margin_error(const struct kv *kv, u64 used_before, bool consumes)
{
    const struct kv_quota *quota = &kv->quota;
    if (consumes &&
        quota->overdraft_bytes + quota->used_bytes <= used_before + overdraft_limit(used_before))
        return NULL;
    return error_beyond_margin(kv, used_before);
}

/* Returns the size at which the overdraft would be repaid. */
u64 kv_quota_begin_entry(const struct kv *kv)
{
    const struct kv_quota *quota = &kv->quota;
    if (!kv_level(kv)->has_overdraft || error_beyond_margin(kv, quota->used_bytes) == NULL)
        return UINT64_MAX;
    return quota->used_bytes - u64_min(quota->used_bytes, quota->overdraft_bytes);
}

void kv_quota_end_entry(struct kv *kv, u64 base_bytes)
{
    kv->quota.overdraft_bytes = kv->quota.used_bytes - u64_min(kv->quota.used_bytes, base_bytes);
}

/* A move adds no element, but it can create a key. It has twice the overdraft, so that it still
 * works when scripts have used up theirs. */
static bool allows_move(const struct kv *kv)
{
    const struct kv_quota *quota = &kv->quota;
    return quota->overdraft_bytes <= 2 * overdraft_limit(quota->used_bytes) ||
           error_beyond_margin(kv, quota->used_bytes) == NULL;
}

bool kv_quota_refuses(const struct kv *kv, const struct kv_command_info *info,
                      const struct kv_argument *arguments, u32 count)
{
    const struct kv_call call = kv_call_of(info, arguments, count);
    if (kv_level(kv)->has_overdraft && kv_call_has(&call, KV_MOVES))
        return !allows_move(kv);
    if (kv->eviction.databases != 0 && !kv_call_has(&call, KV_AMPLIFIES) &&
        error_at(kv, kv->quota.used_bytes) == NULL)
        return false;
    return kv_call_has(&call, KV_GROWS);
}

/* ---- admission and reports ---- */

bool kv_admit(const struct kv *kv, enum kv_command command, const struct kv_argument *arguments,
              u32 count, struct buffer *answer)
{
    const char *error = kv_quota_error(kv);
    if (error == NULL || !kv_quota_refuses(kv, kv_command_info(command), arguments, count))
        return true;
    value_error(answer, "%s", error);
    return false;
}

struct quota_usage kv_quota_usage(const struct kv *kv)
{
    const struct kv_quota *quota = &kv->quota;
    struct quota_usage usage = {.supported = true,
                                .quota = quota->logged,
                                .used_bytes = quota->used_bytes,
                                .script_cluster = quota->script_cluster,
                                .eviction = kv->eviction.rule,
                                .has_policy = kv->eviction.has_policy,
                                .has_databases = kv->eviction.has_databases};
    if (kv->eviction.databases != 0)
        usage.eviction_target = kv_quota_target(quota);
    /* Without an enforced quota nothing is evicted, so warnings must count all keys. */
    if (usage.eviction_target != UINT64_MAX)
        usage.evictable = evictable_of(kv);
    if (chosen_limit(quota) == MAXMEMORY_AUTO) {
        usage.memory_bytes = derived_limit(quota);
        usage.deducted_bytes = quota->logged.derived_bytes - usage.memory_bytes;
        usage.memory_source = quota->logged.advisory ? "advisory" : "derived";
    } else {
        usage.memory_bytes = enforced_limit(quota);
        usage.memory_source = quota->maxmemory != MAXMEMORY_AUTO ? "command" : "configuration";
    }
    return usage;
}

/* The derived quota is half of the memory that a server has for its state. */
static u64 spare_bytes(const struct kv_quota *quota)
{
    u64 half = quota->logged.derived_bytes;
    /* The smallest keys take up to three quarters more than the quota deducts for them. */
    u64 data = u64_max(enforced_limit(quota), quota->used_bytes + quota->structure_bytes / 4 * 3) +
               quota->structure_bytes;
    /* Half-empty tree nodes let a large collection take 1.4 times what it counts. */
    data = u64_max(data, quota->used_bytes / 5 * 7);
    return 2 * half - u64_min(2 * half, u64_max(half, data));
}

void kv_quota_publish(const struct kv *kv)
{
    const struct kv_quota *quota = &kv->quota;
    if (quota->view == NULL)
        return;
    atomic_store_explicit(&quota->view->used_bytes, quota->used_bytes, memory_order_relaxed);
    atomic_store_explicit(&quota->view->maxmemory, enforced_limit(quota), memory_order_relaxed);
    atomic_store_explicit(&quota->view->spare_bytes, spare_bytes(quota), memory_order_relaxed);
    atomic_store_explicit(&quota->view->eviction, eviction_rule_pack(kv->eviction.rule),
                          memory_order_relaxed);
}

u64 kv_quota_digest(const struct kv *kv)
{
    const struct kv_quota *quota = &kv->quota;
    const struct quota *logged = &quota->logged;
    /* `advisory` is a local observation until the first quota entry overwrites it. */
    const u64 fields[] = {quota->maxmemory,
                          logged->derived_bytes,
                          logged->configured_bytes,
                          logged->disk_bytes,
                          logged->advisory && logged->derived_bytes != 0,
                          quota->deducts_structure,
                          quota->overdraft_bytes,
                          eviction_rule_pack(logged->eviction),
                          eviction_rule_pack(kv->eviction.chosen),
                          kv->eviction.has_policy,
                          kv->eviction.has_databases,
                          kv->eviction.mark_bytes};
    u64 digest = 0;
    for (u32 i = 0; i < ARRAY_LENGTH(fields); i++)
        digest += fields[i] == 0 ? 0 : kv_hash_pair(i, fields[i]);
    return digest;
}

/* Takes no units: the meaning of a log entry must not depend on the configuration parser. */
bool kv_maxmemory_parse(const struct kv_argument *word, u64 *maxmemory)
{
    if (kv_word_is(word, "auto"))
        *maxmemory = MAXMEMORY_AUTO;
    else if (kv_word_is(word, "0"))
        *maxmemory = MAXMEMORY_UNLIMITED;
    else
        return kv_positive_parse(word, maxmemory);
    return true;
}

void kv_execute_maxmemory(struct execution *execution)
{
    struct kv *kv = execution->kv;
    if (!kv_maxmemory_parse(&execution->arguments[0], &kv->quota.maxmemory)) {
        value_error(execution->answer, "ERR RAFT.MAXMEMORY takes a number of bytes, 0 or auto");
        return;
    }
    kv_eviction_settle(kv);
    kv_quota_publish(kv);
    value_ok(execution->answer);
}
