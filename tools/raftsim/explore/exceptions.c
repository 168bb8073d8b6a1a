/* exceptions.c - see exceptions.h. */
#include "tools/raftsim/explore/exceptions.h"

#include "server/rules/identity/trust.h"
#include "tools/raftsim/explore/moves.h"
#include "tools/raftsim/world/inside.h"

const struct exception_text exception_texts[EXCEPTION_END] = {
#define X(name, what, quotation) [EXCEPTION_##name] = {what, quotation},
    EXCEPTIONS(X)
#undef X
};

/* Members, servers that a change in progress may make members, and removed servers that have not
 * learnt of their removal. */
static cluster_set peers_of(const struct situation *situation, server_id id)
{
    cluster_set peers = situation->members;
    FOR_SERVERS(member, situation->members)
    {
        peers |= situation->hosts[member].directory.members;
    }
    FOR_SERVERS(other, situation->started & ~peers)
    {
        cluster_set both = cluster_set_of(other) | cluster_set_of(id);
        if ((situation->hosts[other].directory.members & both) == both)
            peers |= cluster_set_of(other);
    }
    return peers & ~cluster_set_of(id);
}

static bool has_second_cluster(const struct situation *situation)
{
    FOR_SERVERS(id, situation->started)
    {
        if (situation->hosts[id].mount == MOUNT_OTHER_CLUSTER)
            return true;
    }
    return false;
}

static bool has_uninitialised_directory(const struct situation *situation)
{
    FOR_SERVERS(id, situation->started)
    {
        const struct host *host = &situation->hosts[id];
        if (host->mount == MOUNT_EMPTY ||
            (host->mount == MOUNT_OWN && host->directory.configuration_index == 0))
            return true;
    }
    return false;
}

/* Whether a server other than `id` runs on a stale copy and has not been told yet. */
static bool has_unaware_copy(const struct situation *situation, server_id id)
{
    FOR_SERVERS(other, situation->started & ~cluster_set_of(id))
    {
        const struct host *host = &situation->hosts[other];
        if (host->loss == LOSS_ROLLED_BACK && !host->directory.excluded)
            return true;
    }
    return false;
}

/* The server has, or gets, an uninitialised directory, which remembers no peer. */
static enum exception of_newcomer(const struct situation *situation, server_id id)
{
    if (has_second_cluster(situation))
        return EXCEPTION_JOINS_ANY;
    return has_unaware_copy(situation, id) ? EXCEPTION_NO_WITNESS : EXCEPTION_NONE;
}

static enum exception of_empty_directory(const struct situation *situation, server_id id)
{
    bool recorded = false;
    bool unknown = false;
    FOR_SERVERS(other, peers_of(situation, id))
    {
        const struct host *host = &situation->hosts[other];
        const struct directory_peer *peer = &host->directory.peers[id];
        recorded |= peer->named != 0;
        unknown |= host->loss == LOSS_NONE && peer->named == 0 && peer->met == 0;
    }
    if (unknown)
        return recorded ? EXCEPTION_MISSED_RECORD : EXCEPTION_UNRECORDED;
    return of_newcomer(situation, id);
}

/* Whether `other` can tell that the copy of server `id` is stale. */
static bool knows_better(const struct situation *situation, server_id other, server_id id)
{
    const struct directory_peer *peer = &situation->hosts[other].directory.peers[id];
    const struct directory *copy = &situation->hosts[id].copy;
    /* An uncommitted readmission can still be truncated. A name from before the copy's own
     * readmission is replaced as soon as `other` catches up. */
    bool names_another =
        peer->readmission == copy->readmitted && peer->named != 0 && peer->named != copy->id;
    if (peer->readmission <= situation->cluster->checks.committed_count &&
        (peer->readmission > copy->readmitted || names_another))
        return true;
    for (u32 i = 0; i < peer->record_count; i++) {
        const struct known_peer *met = &peer->records[i];
        if (met->voter_id == copy->voter_id && met->start_count > copy->starts)
            return true;
    }
    /* The directory met first matters only against a candidate that its own log does not name. */
    return peer->named == 0 && copy->peers[id].named == 0 && peer->met != 0 &&
           peer->met != copy->id;
}

enum exception exception_of_rollback(const struct situation *situation, server_id id)
{
    const struct host *host = &situation->hosts[id];
    const struct directory *copy = &host->copy;
    if (copy->configuration_index == 0 && has_second_cluster(situation))
        return EXCEPTION_JOINS_ANY;
    if (has_unaware_copy(situation, id))
        return EXCEPTION_NO_WITNESS;
    if (copy->excluded)
        return EXCEPTION_NONE;
    if (copy->voters == cluster_set_of(id) || copy->durable_voters == cluster_set_of(id))
        return EXCEPTION_SOLE_VOTER;
    if (copy->id == host->directory.id && copy->starts == host->directory.starts)
        return EXCEPTION_SAME_RUN;
    FOR_SERVERS(other, (peers_of(situation, id) | copy->members) & ~cluster_set_of(id))
    {
        if (!knows_better(situation, other, id))
            return EXCEPTION_NO_WITNESS;
    }
    return EXCEPTION_NONE;
}

static enum exception of_failed_starts(const struct situation *situation, cluster_set servers)
{
    FOR_SERVERS(id, servers)
    {
        const struct host *host = &situation->hosts[id];
        if (host->old && host->loss == LOSS_ROLLED_BACK && !host->directory.excluded)
            return EXCEPTION_FORGOTTEN_START;
    }
    return EXCEPTION_NONE;
}

static enum exception of_second_cluster(const struct situation *situation, server_id id)
{
    if (situation->cluster->config.servers == 1 && id == 1)
        return EXCEPTION_SOLE_VOTER; /* the other cluster has the same `server` lines */
    return has_uninitialised_directory(situation) ? EXCEPTION_JOINS_ANY : EXCEPTION_NONE;
}

/* A readmission records the directory that the leader has seen last. */
static enum exception of_readmission(const struct situation *situation, server_id id)
{
    struct cluster *cluster = situation->cluster;
    const struct raft *leader = &cluster->servers[situation->leader].server->raft;
    const struct peer_trust *met = trust_peer(leader, id);
    for (u64 nth = 1; met != NULL && nth <= cluster->servers[id].strays; nth++) {
        if (met->shown.directory_id == sim_empty_directory_id(cluster, id, nth))
            return EXCEPTION_SUBSTITUTE_RECORDED;
    }
    return situation->hosts[id].mount == MOUNT_EMPTY ? EXCEPTION_SUBSTITUTE_RECORDED
                                                     : EXCEPTION_NONE;
}

static enum exception of_restore(const struct situation *situation, server_id id)
{
    if (!cluster_has_everything(situation->cluster, id))
        return EXCEPTION_INCOMPLETE_SOURCE;
    if (situation->hosts[id].corrupt)
        return EXCEPTION_UNDETECTED_DIVERGENCE;
    return cluster_is_misplaced(situation->cluster) ? EXCEPTION_JOINS_ANY : EXCEPTION_NONE;
}

/* The leader compares the digests of the voters that it reaches. */
static enum exception of_divergence(const struct situation *situation, server_id id)
{
    cluster_set connected = situation->running & ~situation->minority;
    if (cluster_set_has(situation->voters, id) && cluster_fewest_voters(situation->cluster) == 1)
        return EXCEPTION_DIVERGED_MAJORITY;
    if (!cluster_set_has(connected, situation->leader) || !cluster_set_has(connected, id))
        return EXCEPTION_UNDETECTED_DIVERGENCE;
    FOR_SERVERS(other, connected)
    {
        const struct host *host = &situation->hosts[other];
        if ((host->pending >> COMMAND_WRITE & 1) != 0 ||
            host->directory.last.index > host->directory.commit_index)
            return EXCEPTION_UNDETECTED_DIVERGENCE; /* the writes may cause a snapshot */
    }
    FOR_SERVERS(other, connected & situation->voters & ~cluster_set_of(id))
    {
        const struct host *host = &situation->hosts[other];
        if (host->mount == MOUNT_OWN && !host->corrupt &&
            host->directory.verdict != DIGEST_DIVERGED)
            return EXCEPTION_NONE;
    }
    return EXCEPTION_UNDETECTED_DIVERGENCE;
}

static enum exception of_demotion(const struct situation *situation, server_id id, bool removes)
{
    bool leaves_intact = false;
    FOR_SERVERS(other, situation->members & ~cluster_set_of(id))
    {
        leaves_intact |= !situation->hosts[other].corrupt;
    }
    if (removes && !leaves_intact && situation->members != cluster_set_of(id))
        return EXCEPTION_INTACT_REMOVED;
    if (!cluster_set_has(situation->voters, id) || cluster_fewest_voters(situation->cluster) > 2)
        return EXCEPTION_NONE;
    FOR_SERVERS(other, situation->voters & ~cluster_set_of(id))
    {
        const struct host *host = &situation->hosts[other];
        if (host->corrupt && host->directory.verdict != DIGEST_DISPUTED)
            return EXCEPTION_DIVERGED_MAJORITY;
    }
    return EXCEPTION_NONE;
}

static enum exception of_snapshot(const struct situation *situation)
{
    FOR_SERVERS(id, situation->running)
    {
        const struct host *host = &situation->hosts[id];
        if (host->corrupt && host->directory.verdict < DIGEST_DISPUTED)
            return EXCEPTION_UNDETECTED_DIVERGENCE;
    }
    return EXCEPTION_NONE;
}

enum exception exception_of(const struct situation *situation, struct move move)
{
    server_id id = move.servers != 0 ? cluster_set_first(move.servers) : SERVER_NONE;
    switch (move.kind) {
    case MOVE_WIPE:
    case MOVE_MOUNT_EMPTY:
        return of_empty_directory(situation, id);
    case MOVE_ROLL_BACK:
        return exception_of_rollback(situation, id);
    case MOVE_FAIL_STARTS:
        return of_failed_starts(situation, move.servers);
    case MOVE_ORIGINAL_RETURNS:
        return situation->hosts[id].mount == MOUNT_OWN ? EXCEPTION_COPY_HAS_RUN : EXCEPTION_NONE;
    case MOVE_SECOND_CLUSTER:
        return of_second_cluster(situation, id);
    case MOVE_READMIT:
        return of_readmission(situation, id);
    case MOVE_ADD:
    case MOVE_ADD_LEARNER:
    case MOVE_REPLACE:
        return of_newcomer(situation, situation->spare);
    case MOVE_RESTORE:
    case MOVE_FORCE_NEW:
        return of_restore(situation, id);
    case MOVE_DIVERGE:
        return of_divergence(situation, id);
    case MOVE_DEMOTE:
    case MOVE_REMOVE:
        return of_demotion(situation, id, move.kind == MOVE_REMOVE);
    case MOVE_BULK_WRITE:
    case MOVE_SNAPSHOT:
        return of_snapshot(situation);
    case MOVE_WRITE:
    case MOVE_READ:
    case MOVE_WAIT:
    case MOVE_CRASH:
    case MOVE_RESTART:
    case MOVE_ISOLATE:
    case MOVE_DISCONNECT:
    case MOVE_FAIL_OVER:
    case MOVE_HEAL:
    case MOVE_COPY:
    case MOVE_PROMOTE:
    case MOVE_TRANSFER:
    case MOVE_FILL_DISK:
    case MOVE_FREE_DISK:
    case MOVE_REPAIR:
    case MOVE_UPGRADE:
        return EXCEPTION_NONE;
    case MOVE_KIND_END:
        break;
    }
    UNREACHABLE();
}
