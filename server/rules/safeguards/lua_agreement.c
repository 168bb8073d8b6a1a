/* lua_agreement.c - see lua_agreement.h. */
#include "server/rules/safeguards/lua_agreement.h"

#include "server/rules/membership/lineage.h"

/* Learners count, because they apply scripts too. A logged conflict lasts until every member has
 * reported to this leader: the member that caused it may be the last to do so. */
static bool has_conflict(const struct raft *raft, const struct leadership *leadership, u64 cluster)
{
    bool is_logged = lua_record_is_conflict(&raft->usage.quota.lua, cluster);
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct progress *peer = &leadership->peers[p];
        bool differs =
            lua_fingerprints_differ(peer->capacity.lua_fingerprint, raft->capacity.lua_fingerprint);
        if (peer->id != raft->self && (peer->capacity_known ? differs : is_logged))
            return true;
    }
    return false;
}

struct lua_record lua_agreement_wanted(const struct raft *raft, const struct leadership *leadership)
{
    const struct configuration *applied = lineage_at(raft, raft->last_applied);
    const struct lua_record *logged = &raft->usage.quota.lua;
    u64 cluster = applied->incarnation;
    if (applied->feature < FEATURE_REFUSALS || cluster == 0 ||
        raft->capacity.lua_fingerprint == 0 || lua_record_required(logged, cluster) != 0)
        return *logged;
    if (has_conflict(raft, leadership, cluster))
        return (struct lua_record){.cluster = cluster};
    if (raft->usage.script_cluster == cluster)
        return (struct lua_record){cluster, raft->capacity.lua_fingerprint};
    return (struct lua_record){0};
}
