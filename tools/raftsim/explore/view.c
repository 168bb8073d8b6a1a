/* view.c - see view.h. */
#include "tools/raftsim/explore/view.h"

#include "tools/raftsim/explore/exceptions.h"
#include "tools/raftsim/world/inside.h"

static u8 process_of(const struct situation *situation, server_id id)
{
    enum { FOLLOWING, LEADING, DEPOSED, LEADERLESS, DOWN, STOPPED };
    const struct server *server = situation->cluster->servers[id].server;
    if (server == NULL)
        return situation->hosts[id].up ? STOPPED : DOWN;
    if (server->state == RAFT_LEADER)
        return id == situation->leader ? LEADING : DEPOSED;
    return server->raft.leader == SERVER_NONE ? LEADERLESS : FOLLOWING;
}

static u8 membership_of(const struct situation *situation, server_id id)
{
    enum { VOTER, LEARNER, OUTSIDE, DISAGREES = 4 };
    bool votes = cluster_set_has(situation->voters, id);
    const struct directory *directory = &situation->hosts[id].directory;
    u8 role = votes ? VOTER : cluster_set_has(situation->members, id) ? LEARNER : OUTSIDE;
    bool disagrees = directory->voters != 0 && directory->voters != situation->voters;
    return disagrees ? role | DISAGREES : role;
}

static u8 log_of(const struct situation *situation, server_id id)
{
    enum { CURRENT, AHEAD, CONFLICTS, LAGS, LACKS_CONFIGURATION, NEEDS_SNAPSHOT, EMPTY };
    const struct directory *directory = &situation->hosts[id].directory;
    const struct cluster *cluster = situation->cluster;
    const struct checks *checks = &cluster->checks;
    u64 index = u64_min(directory->last.index, checks->committed_count);
    if (directory->last.index <= checks->base)
        return EMPTY;
    FOR_SERVERS(other, situation->members)
    {
        if (situation->hosts[other].directory.base_index > directory->last.index)
            return NEEDS_SNAPSHOT;
    }
    if (directory->configuration_index < cluster->members.index)
        return LACKS_CONFIGURATION;
    if (index > checks->base &&
        directory->last.term < checks->committed[checks_slot(checks, index)].term)
        return CONFLICTS;
    if (directory->last.index == checks->committed_count)
        return CURRENT;
    return directory->last.index < checks->committed_count ? LAGS : AHEAD;
}

static u8 identity_of(const struct situation *situation, server_id id)
{
    enum { READMITTED = 3, SUBSTITUTE = 4, UNAWARE = 8, READMITTING = 16, FAILED_STARTS = 32 };
    const struct host *host = &situation->hosts[id];
    if (host->mount != MOUNT_OWN)
        return (u8)(SUBSTITUTE + host->mount);
    u8 identity =
        host->loss == LOSS_NONE && host->directory.readmitted != 0 ? READMITTED : (u8)host->loss;
    if (host->loss != LOSS_NONE && !host->directory.excluded)
        identity |= UNAWARE;
    FOR_SERVERS(other, situation->members)
    {
        if (situation->hosts[other].directory.peers[id].readmission > host->directory.readmitted)
            identity |= READMITTING;
    }
    bool counts_starts = host->loss == LOSS_ROLLED_BACK && !host->directory.excluded;
    return counts_starts && host->failed_starts > 0 ? identity | FAILED_STARTS : identity;
}

static u8 copy_of(const struct situation *situation, server_id id)
{
    enum {
        NONE,
        SAME_RUN,
        EARLIER_RUN,
        OTHER_DIRECTORY,
        EXCLUDED = 4,
        READMITTED_SINCE = 8,
        DETECTABLE = 16
    };
    const struct host *host = &situation->hosts[id];
    if (host->copy.id == 0)
        return NONE;
    u8 copy = host->copy.id != host->directory.id          ? OTHER_DIRECTORY
              : host->copy.starts < host->directory.starts ? EARLIER_RUN
                                                           : SAME_RUN;
    copy |= host->copy.excluded ? EXCLUDED : 0;
    copy |= host->copy.readmitted < host->directory.readmitted ? READMITTED_SINCE : 0;
    return exception_of_rollback(situation, id) == EXCEPTION_NONE ? copy | DETECTABLE : copy;
}

static u8 storage_of(const struct host *host)
{
    enum { SNAPSHOT = 1, FULL = 2, UNSYNCED = 4 };
    const struct directory *directory = &host->directory;
    return (u8)((directory->snapshot_index != 0 ? SNAPSHOT : 0) | (host->full ? FULL : 0) |
                (directory->durable_index < directory->last.index ? UNSYNCED : 0));
}

static bool doubts_an_intact_peer(const struct situation *situation, server_id id)
{
    FOR_SERVERS(other, situation->hosts[id].doubts)
    {
        const struct host *host = &situation->hosts[other];
        if (host->loss == LOSS_NONE && host->mount == MOUNT_OWN)
            return true;
    }
    return false;
}

static void take_row(u8 row[TRAITS], const struct situation *situation, server_id id)
{
    const struct host *host = &situation->hosts[id];
    enum digest_verdict verdict = host->directory.verdict;
    row[TRAIT_PROCESS] = process_of(situation, id);
    row[TRAIT_SEPARATED] = cluster_set_has(situation->minority, id);
    row[TRAIT_MEMBERSHIP] = membership_of(situation, id);
    row[TRAIT_LOG] = log_of(situation, id);
    row[TRAIT_IDENTITY] = identity_of(situation, id);
    row[TRAIT_COPY] = copy_of(situation, id);
    row[TRAIT_STORAGE] = storage_of(host);
    row[TRAIT_DIVERGENCE] = (u8)((verdict >= DIGEST_DISPUTED ? verdict * 2 : 0) + host->corrupt +
                                 (host->directory.copied ? 8 : 0));
    row[TRAIT_LEVEL] = situation->cluster->servers[id].upgraded;
    row[TRAIT_COMMANDS] = (u8)host->pending;
    row[TRAIT_DOUBTS] = doubts_an_intact_peer(situation, id);
}

static void take_cluster_row(u8 row[TRAITS], const struct situation *situation)
{
    const struct cluster *cluster = situation->cluster;
    bool led = situation->leader != SERVER_NONE;
    enum { LED, LEADERLESS, LED_IN_MINORITY };
    bool in_minority = (cluster_leaders(cluster) & situation->minority) != 0;
    row[TRAIT_PROCESS] = in_minority ? LED_IN_MINORITY : led ? LED : LEADERLESS;
    row[TRAIT_MEMBERSHIP] = led && cluster_is_changing(cluster);
    row[TRAIT_STORAGE] = situation->restored;
}

/* The part that has changed, and the trait that shows its new value. */
static void take_change(struct view *view, const struct state_change *change)
{
    static const enum trait traits[STATE_PARTS] = {
        [STATE_IDENTITY] = TRAIT_IDENTITY,        [STATE_ROLE] = TRAIT_PROCESS,
        [STATE_CONFIGURATION] = TRAIT_MEMBERSHIP, [STATE_SNAPSHOT] = TRAIT_STORAGE,
        [STATE_VERDICT] = TRAIT_DIVERGENCE,       [STATE_VOTE] = TRAIT_PROCESS,
        [STATE_COMMIT] = TRAIT_PROCESS,           [STATE_LOG] = TRAIT_PROCESS,
    };
    view->changed = (u8)change->server;
    view->change =
        (u16)((change->part + 1) << 8 | view->rows[change->server][traits[change->part]]);
}

u64 view_row_hash(const struct view *view, server_id id)
{
    u64 hash = id == SERVER_NONE ? 1 : 2;
    for (u32 trait = 0; trait < TRAITS; trait++)
        hash = view_mix(hash, view->rows[id][trait]);
    return hash;
}

void view_take(struct view *view, const struct situation *situation, u32 start)
{
    *view = (struct view){.start = (u8)start, .servers = (u8)situation->started};
    take_cluster_row(view->rows[0], situation);
    u64 sum = view_row_hash(view, SERVER_NONE); /* a sum does not depend on the servers' order */
    FOR_SERVERS(id, situation->started)
    {
        take_row(view->rows[id], situation, id);
        sum += view_row_hash(view, id);
    }
    if (situation->change.server != SERVER_NONE) {
        take_change(view, &situation->change);
        sum += view_mix(view_row_hash(view, view->changed), view->change);
    }
    view->hash = view_mix(sum, start) | 1;
}
