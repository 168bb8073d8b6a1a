/* quota.c - see quota.h. */
#include "server/rules/safeguards/quota.h"

#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/safeguards/lua_agreement.h"
#include "server/rules/safeguards/reserve.h"

/* Memory that a server needs apart from its state: stacks, the log cache, queues and clients. */
#define MEMORY_RESERVE (256 * MIB)

/* A voter's disk counts until it has been silent for this many election timeouts. */
enum { ABSENT_TIMEOUTS = 10 };

/* Half of what the reserve leaves. The other half absorbs fragmentation, the spare capacity of
 * appended values, and the old values that a snapshot in progress keeps alive. */
static u64 derive(u64 memory_bytes)
{
    return u64_max(memory_bytes / 8, (memory_bytes - u64_min(memory_bytes, MEMORY_RESERVE)) / 2);
}

/* 0 means no limit, in both arguments. */
static void tighten(u64 *limit, u64 other)
{
    if (other != 0 && (*limit == 0 || other < *limit))
        *limit = other;
}

static struct quota quota_of(const struct capacity *capacity)
{
    return (struct quota){.derived_bytes = derive(capacity->memory_bytes),
                          .configured_bytes = capacity->maxmemory,
                          .disk_bytes = capacity->disk_bytes,
                          .eviction = capacity->eviction};
}

void quota_tighten(struct quota *quota, const struct raft *raft, const struct capacity *capacity)
{
    const struct quota limit = capacity != NULL ? quota_of(capacity) : raft->usage.quota;
    tighten(&quota->derived_bytes, limit.derived_bytes);
    tighten(&quota->configured_bytes, limit.configured_bytes);
}

u64 quota_disk_of(const struct raft *raft, const struct leadership *leadership, u32 position)
{
    const struct progress *peer = &leadership->peers[position];
    u64 logged = raft->usage.quota.disk_bytes;
    u64 assumed = logged != 0 ? logged : raft->capacity.disk_bytes; /* until a peer reports */
    u64 absence_ns = ABSENT_TIMEOUTS * raft->election_timeout_ns_max;
    u64 bytes = peer->capacity_known ? peer->capacity.disk_bytes : assumed;
    if (peer->id == raft->self)
        bytes = raft->capacity.disk_bytes;
    else if (leadership->awake_ns > peer->contact_ns + absence_ns)
        return 0;
    return bytes != 0 ? bytes : UINT64_MAX;
}

static u64 disk_quota(const struct raft *raft, const struct leadership *leadership)
{
    u64 carried[SERVERS_MAX];
    for (u32 p = 0; p < raft->configuration.count; p++)
        carried[p] = quota_disk_of(raft, leadership, p);
    u64 bytes = trust_quorum_value(raft, carried);
    if (bytes == 0) /* no quorum answers */
        return raft->usage.quota.disk_bytes;
    return bytes != UINT64_MAX ? bytes : 0;
}

/* A voter that has not reported keeps the logged rule. A key may be evicted only if every voter's
 * configuration allows it, so two lists of databases give those that both name. */
static void agree_on_eviction(struct eviction_rule *rule, const struct raft *raft,
                              const struct progress *peer)
{
    const struct eviction_rule other =
        peer->capacity_known ? peer->capacity.eviction : raft->usage.quota.eviction;
    if (other.policy != rule->policy)
        rule->policy = EVICTION_NONE;
    rule->spared |= other.spared;
}

static struct quota wanted_quota(const struct raft *raft, const struct leadership *leadership)
{
    const struct configuration *members = &raft->configuration;
    struct quota wanted = quota_of(&raft->capacity);
    wanted.advisory = raft->usage.quota.advisory;
    member_set voters = members->voters | members->voters_old;
    for (u32 p = 0; p < members->count; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (peer->id == raft->self || (voters >> p & 1) == 0)
            continue;
        quota_tighten(&wanted, raft, peer->capacity_known ? &peer->capacity : NULL);
        agree_on_eviction(&wanted.eviction, raft, peer);
    }
    if (lineage_at(raft, raft->last_applied)->feature < FEATURE_EVICTION)
        wanted.eviction = (struct eviction_rule){};
    wanted.disk_bytes = disk_quota(raft, leadership);
    wanted.lua = lua_agreement_wanted(raft, leadership);
    return wanted;
}

bool quota_has_drifted(u64 logged, u64 wanted)
{
    return u64_max(logged, wanted) - u64_min(logged, wanted) > logged / QUOTA_DRIFT_DIVISOR;
}

bool quota_is_due(const struct raft *raft, const struct leadership *leadership)
{
    /* raft->usage is current only when every earlier quota entry has been applied. */
    if (!raft->usage.supported ||
        raft->last_applied < u64_max(leadership->first_index, leadership->quota_index) ||
        lineage_at(raft, raft->last_applied)->feature < FEATURE_QUOTAS ||
        !reserve_admits_routine(raft, leadership, QUOTA_SIZE_MAX))
        return false;
    const struct quota *logged = &raft->usage.quota;
    const struct quota wanted = wanted_quota(raft, leadership);
    return logged->configured_bytes != wanted.configured_bytes ||
           !eviction_rules_are_equal(logged->eviction, wanted.eviction) ||
           logged->lua.cluster != wanted.lua.cluster ||
           logged->lua.fingerprint != wanted.lua.fingerprint ||
           quota_has_drifted(logged->derived_bytes, wanted.derived_bytes) ||
           quota_has_drifted(logged->disk_bytes, wanted.disk_bytes);
}

u64 quota_settle(struct raft *raft, struct leadership *leadership)
{
    if (!quota_is_due(raft, leadership))
        return 0;
    const struct quota wanted = wanted_quota(raft, leadership);
    u8 payload[QUOTA_SIZE_MAX];
    u32 size = quota_encode(&wanted, payload);
    leadership->quota_index = leadership_append_own(raft, leadership, ENTRY_QUOTA, payload, size);
    return leadership->quota_index;
}
