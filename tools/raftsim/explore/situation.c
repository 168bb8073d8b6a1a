/* situation.c - see situation.h. */
#include "tools/raftsim/explore/situation.h"

#include "server/rules/identity/rollback.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/world/inside.h"

static void read_peers(struct directory *directory, const struct sim_server *server)
{
    const struct raft *raft = &server->server->raft;
    bool synced = !disk_is_unsynced(&server->disk, "peers");
    for (server_id id = 1; id <= server->cluster->count; id++) {
        struct directory_peer *peer = &directory->peers[id];
        const struct member *member = configuration_member(&raft->configuration, id);
        peer->named = member != NULL ? member->directory_id : 0;
        peer->readmission = member != NULL ? member->readmission.entry.index : 0;
        peer->met = synced ? rollback_first_met(&raft->trust, id) : 0;
        peer->record_count = 0;
        for (u32 i = raft->trust.count; synced && i-- > 0;) {
            if (raft->trust.met[i].id == id && peer->record_count < ARRAY_LENGTH(peer->records))
                peer->records[peer->record_count++] = raft->trust.met[i];
        }
    }
}

static void read_directory(struct directory *directory, const struct sim_server *server)
{
    const struct raft *raft = &server->server->raft;
    const struct configuration *configuration = &raft->configuration;
    const struct identity *own = &raft->trust.own;
    directory->id = own->directory_id;
    directory->voter_id = identity_voter_id(own);
    directory->starts = own->start_count;
    directory->term = raft->current_term;
    directory->last = log_last(&raft->log);
    directory->durable_index = raft->log.durable_index;
    directory->commit_index = raft->commit_index;
    directory->base_index = raft->log.base.index;
    directory->snapshot_index = raft->snapshot.last.index;
    directory->configuration_index = configuration->index;
    directory->members = members_set(configuration, ~(member_set)0);
    directory->voters = members_set(configuration, configuration->voters);
    const struct configuration *durable =
        lineage_at(raft, u64_max(raft->log.durable_index, raft->last_applied));
    directory->durable_voters = members_set(durable, durable->voters);
    directory->readmitted = own->readmitted;
    directory->may_vote = trust_may_vote(raft);
    directory->excluded = own->non_voter && !disk_is_unsynced(&server->disk, "metadata");
    directory->verdict = raft->divergence.own.verdict;
    directory->copied = raft->divergence.own.copied;
    read_peers(directory, server);
}

static u32 pending_classes(const struct cluster *cluster, server_id id)
{
    u32 classes = 0;
    for (const struct client *client = cluster->clients; client != NULL; client = client->next) {
        if (client->connections[id].calls != NULL)
            classes |= 1U << client->connections[id].calls->request->class;
    }
    return classes;
}

static void update_host(struct situation *situation, server_id id)
{
    const struct cluster *cluster = situation->cluster;
    const struct sim_server *server = &cluster->servers[id];
    struct host *host = &situation->hosts[id];
    host->full = server->disk.full;
    host->old = cluster->config.feature != 0 && !server->upgraded;
    host->pending = pending_classes(cluster, id);
    host->doubts = 0;
    if (!cluster->checks.servers[id].lost)
        host->loss = LOSS_NONE;
    if (host->full && server->state == PROCESS_STOPPED)
        host->up = false;
    if (!sim_server_is_live(server))
        return;
    situation->running |= cluster_set_of(id);
    host->failed_starts = 0;
    if (host->mount != MOUNT_OWN)
        return;
    read_directory(&host->directory, server);
    host->corrupt = availability_is_corrupt(cluster, id);
}

void situation_update(struct situation *situation)
{
    const struct cluster *cluster = situation->cluster;
    situation->started = cluster_all(cluster);
    situation->members = cluster_members_now(cluster);
    situation->voters = cluster_voters(cluster);
    situation->leader = cluster_leader(cluster);
    situation->running = 0;
    cluster_set spares = everybody(cluster) & ~situation->started;
    situation->spare = spares != 0 ? cluster_set_first(spares) : SERVER_NONE;
    FOR_SERVERS(id, situation->started)
    {
        update_host(situation, id);
    }
    FOR_SERVERS(judge, situation->running)
    {
        FOR_SERVERS(id, situation->started & ~cluster_set_of(judge))
        {
            if (cluster_distrusts(cluster, judge, id))
                situation->hosts[judge].doubts |= cluster_set_of(id);
        }
    }
}

void situation_init(struct situation *situation, struct cluster *cluster)
{
    ASSERT(cluster->count <= EXPLORE_SERVERS_MAX);
    cluster->skips_search = true; /* the oracle decides on linearizability */
    *situation = (struct situation){.cluster = cluster};
    situation_update(situation);
    FOR_SERVERS(id, situation->running)
    {
        situation->hosts[id].up = true;
    }
}
