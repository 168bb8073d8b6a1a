/* version.c - see version.h. */
#include "server/rules/safeguards/version.h"

#include "server/rules/membership/lineage.h"
#include "server/rules/safeguards/reserve.h"

/* A member that has yet to apply the latest version entry needs no further one. */
static bool is_needed(const struct raft *raft, const struct leadership *leadership)
{
    const struct machine_version *own = &raft->version.state;
    bool needed = own->running != own->logged || own->paused;
    for (u32 p = 0; p < raft->configuration.count && !needed; p++) {
        const struct machine_version *peer = &leadership->peers[p].version.state;
        needed = peer->paused && peer->logged_index == own->logged_index;
    }
    return needed;
}

/* Paused digests cannot lift a verdict, so a completed repair has to count instead. */
static bool are_members_ready(const struct raft *raft, const struct leadership *leadership)
{
    bool all_repaired = true;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (peer->id == raft->self)
            continue;
        bool is_suspect = peer->reports_suspect || peer->digests.verdict >= DIGEST_DISPUTED;
        if (!peer->capacity_known || peer->version.state.running != raft->version.state.running ||
            (is_suspect && !peer->version.repaired))
            return false;
        all_repaired = all_repaired && peer->version.repaired;
    }
    /* Forced repairs of all the others have decided a dispute in favour of this server. */
    bool has_won = raft->divergence.own.verdict == DIGEST_DISPUTED && all_repaired;
    return !divergence_is_suspect(&raft->divergence) || raft->version.repaired || has_won;
}

bool version_is_due(const struct raft *raft, const struct leadership *leadership)
{
    /* raft->version is current only when every earlier version entry has been applied. */
    if (raft->last_applied < u64_max(leadership->first_index, leadership->version_index) ||
        !is_needed(raft, leadership) ||
        lineage_at(raft, raft->last_applied)->feature < FEATURE_VERSIONS ||
        !reserve_admits_routine(raft, leadership, MACHINE_VERSION_SIZE))
        return false;
    return raft->version.state.is_new || are_members_ready(raft, leadership);
}

u64 version_settle(struct raft *raft, struct leadership *leadership)
{
    if (!version_is_due(raft, leadership))
        return 0;
    u8 payload[MACHINE_VERSION_SIZE];
    store_u32(payload, raft->version.state.running);
    leadership->version_index =
        leadership_append_own(raft, leadership, ENTRY_MACHINE_VERSION, payload, sizeof(payload));
    return leadership->version_index;
}
