/* availability.c - see availability.h. */
#include "tools/raftsim/checks/availability.h"

#include "server/rules/identity/trust.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/faults/diverge.h"

/* ---- the majority ---- */

bool availability_is_corrupt(const struct cluster *cluster, server_id id)
{
    const struct sim_server *server = &cluster->servers[id];
    const struct checks *checks = &cluster->checks;
    if (!server->corrupted)
        return false;
    if (server->server == NULL || server->server->snapshot.state_freed)
        return true;
    u64 slot = checks_slot(checks, server->server->raft.last_applied);
    return slot >= checks->digest_capacity || checks->digests[slot] != checks_state_digest(server);
}

/* Whether a configuration that may be in force excludes this server's directory. Only a substitute
 * can justify that for a server that has lost nothing. */
static bool is_excluded_by_log(const struct cluster *cluster, const struct sim_server *server)
{
    if (server->server == NULL)
        return false;
    const struct identity *own = &server->server->raft.trust.own;
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct server *holder = cluster->servers[id].server;
        if (holder == NULL || cluster->servers[id].stray ||
            holder->raft.configuration.index < cluster->members.index)
            continue;
        const struct member *member = configuration_member(&holder->raft.configuration, server->id);
        if (member == NULL || member->directory_id == 0)
            continue;
        bool is_older = member->readmission.entry.index < own->readmitted;
        if (!identity_is_named(own, member) && !is_older && server->strays != 0)
            return true;
    }
    return false;
}

static bool is_intact(const struct cluster *cluster, server_id id)
{
    const struct sim_server *server = &cluster->servers[id];
    const struct judged *judged = &cluster->checks.servers[id];
    /* A restart rebuilds the state, but the verdict stays until a majority has compared it. */
    bool quarantined = server->corrupted && cluster_verdict(cluster, id) == DIGEST_DIVERGED;
    bool repairing = judged->damaged || (judged->ever_damaged && judged->owed.index != 0);
    return server->state == PROCESS_RUNNING && !server->asked_to_stop &&
           sim_host_is_healthy(server) && sim_disk_is_adequate(server) && !server->stray &&
           !server->swapped && !judged->lost && !judged->forgiven && !repairing && !quarantined &&
           !availability_is_corrupt(cluster, id) && !is_excluded_by_log(cluster, server);
}

/* Uninitialised servers wait for the one that bootstraps the cluster. */
static bool could_serve(const struct cluster *cluster, cluster_set set)
{
    bool has_log = false;
    for (cluster_set rest = set; rest != 0; rest &= rest - 1)
        has_log = has_log || cluster->checks.servers[cluster_set_first(rest)].last_index > 0;
    return has_log && members_could_lead(cluster, set);
}

/* One end of each faulty link has to go. */
static cluster_set connected_majority(const struct cluster *cluster, cluster_set set)
{
    if (!could_serve(cluster, set))
        return 0;
    FOR_LINKS(cluster, link, set, set)
    {
        if (!link_is_faulty(link))
            continue;
        cluster_set found = connected_majority(cluster, set & ~cluster_set_of(link->to));
        return found != 0 ? found : connected_majority(cluster, set & ~cluster_set_of(link->from));
    }
    return set;
}

cluster_set availability_intact(const struct cluster *cluster)
{
    cluster_set intact = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        intact |= is_intact(cluster, id) ? cluster_set_of(id) : 0;
    return intact;
}

cluster_set availability_majority(const struct cluster *cluster)
{
    return cluster->timers_on ? connected_majority(cluster, availability_intact(cluster)) : 0;
}

const char *availability_text(enum availability result)
{
    switch (result) {
    case AVAILABILITY_SERVED:
        return "an intact majority serves";
    case AVAILABILITY_NO_MAJORITY:
        return "there is no intact, connected majority";
    case AVAILABILITY_FAILED:
        return "an invariant is violated";
    }
    UNREACHABLE();
}
