/* members.c - who belongs to the cluster, as the judge has seen it, and orders to change that. */
#include <stdio.h>

#include "server/rules/membership/lineage.h"
#include "server/rules/membership/membership.h"
#include "tools/raftsim/world/inside.h"

/* ---- who they are ---- */

void members_init(struct cluster *cluster)
{
    cluster_set first = (cluster_set_of(cluster->config.servers) << 1) - 2;
    cluster->members = (struct sim_members){.all = first, .voters = first};
}

cluster_set members_set(const struct configuration *configuration, member_set members)
{
    cluster_set set = 0;
    for (u32 p = 0; p < configuration->count; p++) {
        if ((members >> p & 1) != 0)
            set |= cluster_set_of(configuration->members[p].id);
    }
    return set;
}

cluster_set cluster_members_now(const struct cluster *cluster)
{
    return cluster->members.all;
}

cluster_set cluster_voters(const struct cluster *cluster)
{
    return cluster->members.voters;
}

static u32 fewer(u32 count, cluster_set voters)
{
    return voters != 0 && cluster_set_count(voters) < count ? cluster_set_count(voters) : count;
}

u32 members_staying(const struct configuration *configuration)
{
    u32 count = 0;
    for (u32 p = 0; p < configuration->count; p++) {
        enum member_goal goal = configuration->members[p].plan.goal;
        count += (configuration->voters >> p & 1) != 0 && goal != GOAL_LEARNER && goal != GOAL_GONE;
    }
    return count;
}

u32 cluster_fewest_voters(const struct cluster *cluster)
{
    u64 count = fewer(cluster_set_count(cluster->members.voters), cluster->members.leaving);
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *server = &cluster->servers[id];
        const struct server *live = server->server;
        u64 index = live != NULL ? live->raft.configuration.index : server->last_configuration;
        if (index != 0 && index >= cluster->members.index)
            count = u64_min(count, live != NULL ? members_staying(&live->raft.configuration)
                                                : server->last_staying);
    }
    return (u32)count;
}

bool cluster_is_changing(const struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return true;
    const struct configuration *newest = &cluster->servers[leader].server->raft.configuration;
    return newest->index > cluster->members.index || newest->joint != 0;
}

server_id cluster_pick(struct rng *rng, cluster_set set)
{
    u64 nth = rng_range(rng, 1, (u64)cluster_set_count(set));
    for (server_id id = 1;; id++) {
        if (cluster_set_has(set, id) && --nth == 0)
            return id;
    }
}

/* ---- whether they could elect a leader ---- */

static bool has_majority(cluster_set voters, cluster_set well)
{
    return voters == 0 || cluster_set_count(voters & well) * 2 > cluster_set_count(voters);
}

bool members_could_lead(const struct cluster *cluster, cluster_set well)
{
    const struct sim_members *members = &cluster->members;
    if (!has_majority(members->voters, well) || !has_majority(members->leaving, well))
        return false;
    /* Whatever somebody holds that is not committed yet may be what counts next. */
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct server *live = cluster->servers[id].server;
        if (live == NULL || live->raft.configuration.index <= members->index)
            continue;
        const struct configuration *newest = &live->raft.configuration;
        if (!has_majority(members_set(newest, newest->voters), well) ||
            !has_majority(members_set(newest, newest->voters_old), well))
            return false;
    }
    return true;
}

/* ---- orders ---- */

u64 sim_directory_id(struct cluster *cluster, server_id id, u64 disks)
{
    return world_stream(&cluster->world, "directory", id * 1000 + disks);
}

u64 sim_empty_directory_id(struct cluster *cluster, server_id id, u64 strays)
{
    return world_stream(&cluster->world, "empty", id * 1000 + strays);
}

static void vary_naming(struct membership_order *order, enum cluster_naming naming)
{
    server_id other = order->server == 1 ? 2 : 1;
    server_id owner = naming == NAMING_ORIGINAL ? order->server : other;
    if (naming == NAMING_NO_ID)
        order->server = SERVER_NONE;
    if (naming == NAMING_NO_DISK)
        order->directory_id = 0;
    if (naming == NAMING_PEER_ONLY)
        order->client_address[0] = '\0';
    if (naming == NAMING_CLIENT_ONLY)
        order->peer_address[0] = '\0';
    if (naming == NAMING_ORIGINAL || naming == NAMING_PEER_TAKEN)
        (void)snprintf(order->peer_address, ADDRESS_SIZE, "sim-%u:7000", owner);
    if (naming == NAMING_ORIGINAL || naming == NAMING_CLIENT_TAKEN)
        (void)snprintf(order->client_address, ADDRESS_SIZE, "sim-%u:6379", owner);
}

struct span members_order(struct cluster *cluster, const struct cluster_change *change)
{
    struct membership_order order = {.kind = (enum membership_kind)change->kind,
                                     .server = change->server,
                                     .replaced = change->replaced,
                                     .learner = change->learner,
                                     .force = change->force,
                                     .settles_dispute = change->settles_dispute,
                                     .patience_ns = change->patience_ns};
    for (server_id id = 1; id <= cluster->count; id++) {
        if (cluster_set_has(change->voters, id))
            order.voters[order.voter_count++] = id;
    }
    if (order.kind == MEMBERSHIP_ADD || order.kind == MEMBERSHIP_REPLACE)
        order.directory_id =
            sim_directory_id(cluster, change->server, cluster->servers[change->server].disks);
    cluster->members.requested = true;
    u64 moves = order.kind == MEMBERSHIP_MOVE ? ++cluster->members.moves : 0;
    (void)snprintf(order.peer_address, sizeof(order.peer_address), "sim-%u:%llu", change->server,
                   7000 + (unsigned long long)moves);
    (void)snprintf(order.client_address, sizeof(order.client_address), "sim-%u:%llu",
                   change->server, 16379 + (unsigned long long)moves);
    if (order.kind == MEMBERSHIP_MOVE && change->server <= cluster->count &&
        cluster->servers[change->server].relocated)
        network_address(change->server, true, order.peer_address);
    if (change->naming != NAMING_USUAL)
        vary_naming(&order, change->naming);
    return command_member_body(&order);
}
