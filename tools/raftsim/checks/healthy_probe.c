/* healthy_probe.c - the fault-free phase at the end of a chaos run. See healthy.h. */
#include <string.h>

#include "server/rules/identity/kinship.h"
#include "server/rules/membership/membership.h"
#include "tools/raftsim/checks/checks_see.h"

enum { POLL_MS = 25, LOAD_MS = 500, LOAD_PER_SECOND_MIN = 100, SYNC_MS_MIN = 30, SYNC_MS_MAX = 60 };

/* The leader's configuration if no change is planned or in progress; else NULL. */
static const struct configuration *settled_configuration(const struct cluster *cluster)
{
    if (cluster_is_changing(cluster))
        return NULL;
    const struct configuration *configuration =
        &cluster->servers[cluster_leader(cluster)].server->raft.configuration;
    for (u32 i = 0; i < configuration->count; i++)
        if (configuration->members[i].plan.change != 0)
            return NULL;
    return configuration;
}

/* Whether an operator still has a transfer or a membership change to send, or awaits a reply. */
static bool has_open_order(const struct cluster *cluster)
{
    for (const struct client *client = cluster->clients; client != NULL; client = client->next) {
        if ((client->first != NULL && client->first->op == CLIENT_TRANSFER) ||
            (client->flights != NULL && client->flights->request->op == CLIENT_TRANSFER))
            return true;
    }
    return false;
}

/* By the simulator's records: whether this directory's server was removed or has a newer one. */
static bool has_left(struct cluster *cluster, u64 directory_id)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        u64 current = cluster->servers[id].disks;
        for (u64 disk = 0; disk <= current; disk++) {
            if (sim_directory_id(cluster, id, disk) == directory_id)
                return disk < current || !cluster_set_has(cluster->members.all, id);
        }
    }
    return false;
}

/* A server that joined through a member without an incarnation is refused once that member has
 * left. The refusal tells the operator to start it on an empty directory. */
static void reinitialise_refused(struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return;
    struct kin kin;
    kin_take(&kin, &cluster->servers[leader].shown_configuration);
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        const struct sim_server *server = &cluster->servers[id];
        if (server->server != NULL && !server->stray &&
            has_left(cluster, server->shown.joined_through) &&
            cluster_last_index(cluster, id) == 0 &&
            kinship_judge(&cluster->servers[leader].shown, &kin, id, &server->shown) ==
                KIN_NOT_MET) {
            cluster_wipe(cluster, id);
            cluster_restart(cluster, id);
        }
    }
}

/* A change waits for a day if a learner's quota is below the stored data, so an operator acts. */
static void force_held_promotion(struct cluster *cluster)
{
    server_id id = cluster_leader(cluster);
    const struct server *leader = id != SERVER_NONE ? cluster->servers[id].server : NULL;
    if (leader == NULL || leader->lead == NULL || has_open_order(cluster))
        return;
    const struct configuration *configuration = &leader->raft.configuration;
    for (u32 position = 0; position < configuration->count; position++) {
        if (!membership_is_held(&leader->raft, &leader->lead->leadership, position))
            continue;
        const struct cluster_change change = {.kind = MEMBERSHIP_PROMOTE,
                                              .server = configuration->members[position].id,
                                              .force = true};
        client_send(cluster_client(cluster, "probe"),
                    &(struct client_request){.op = CLIENT_TRANSFER, .change = change});
        return;
    }
}

/* Lets a little time pass. Returns false after the deadline or a failure. */
static bool keep_waiting(struct cluster *cluster, u64 deadline_ns)
{
    cluster_run(cluster, POLL_MS * NS_PER_MS);
    return !cluster->failed && cluster->world.now_ns < deadline_ns;
}

/* Broken connections make followers resend their writes, which can leave the leader with megabytes
 * of duplicates. A follower that has to wait for each tiny segment is retried at heartbeats. */
struct backlog {
    u64 allowance_ns;                      /* for replicating the largest backlog seen */
    u64 read_ns;                           /* for reading it from the disk */
    u64 last_index;                        /* of that backlog */
    u64 held[CLUSTER_SERVERS_MAX + 1];     /* the most entries up to there that a member has had */
    u64 received[CLUSTER_SERVERS_MAX + 1]; /* the bytes of a snapshot that it has */
    u64 advanced_ns;                       /* when one of those last rose */
};

/* One thread reads for all lagging members, and a tiny message holds few entries, or little of a
 * snapshot. The log may be compacted during a transfer, so that a second one follows. */
static u64 read_time_ns(const struct cluster *cluster, const struct raft *leader)
{
    enum { READS_PER_CHUNK = 2 }; /* the file's trailer, and the chunk */
    u64 reads = 0;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        u64 held = cluster_last_index(cluster, cluster_set_first(rest));
        reads += leader->log.last_index - u64_min(held, leader->log.last_index);
        if (held < leader->log.base.index)
            reads += 2 * leader->snapshot.size / leader->message_bytes_max * READS_PER_CHUNK;
    }
    return reads * cluster->config.disk_read_ns;
}

static void measure_backlog(const struct cluster *cluster, struct backlog *backlog, u64 deadline_ns)
{
    enum { HEARTBEATS_PER_SEGMENT = 4 };
    server_id id = cluster_leader(cluster);
    const struct server *leader = id != SERVER_NONE ? cluster->servers[id].server : NULL;
    if (leader == NULL || leader->lead == NULL)
        return;
    const struct leadership *leadership = &leader->lead->leadership;
    u64 segments = leadership->uncommitted_bytes / leader->options.segment_bytes;
    u64 allowance_ns = segments * HEARTBEATS_PER_SEGMENT * leader->options.heartbeat_ns;
    /* A log that keeps growing must not excuse a stuck member forever. */
    bool is_overdue = cluster->world.now_ns > deadline_ns;
    u64 read_ns = is_overdue ? 0 : read_time_ns(cluster, &leader->raft);
    if (allowance_ns > backlog->allowance_ns || read_ns > backlog->read_ns) {
        backlog->allowance_ns = u64_max(backlog->allowance_ns, allowance_ns);
        backlog->read_ns = u64_max(backlog->read_ns, read_ns);
        backlog->last_index = leader->raft.log.last_index;
    }
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id member = cluster_set_first(rest);
        u64 held = u64_min(cluster_last_index(cluster, member), backlog->last_index);
        if (held > backlog->held[member]) {
            backlog->held[member] = held;
            backlog->advanced_ns = cluster->world.now_ns;
        }
    }
    for (u32 p = 0; p < leadership->count; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (peer->mode == PROGRESS_SNAPSHOT && peer->snapshot_held != backlog->received[peer->id]) {
            backlog->received[peer->id] = peer->snapshot_held;
            backlog->advanced_ns = cluster->world.now_ns;
        }
    }
}

/* A backlog extends the deadline only while members keep receiving it. */
static u64 extend_deadline(const struct cluster *cluster, struct backlog *backlog, u64 deadline_ns)
{
    measure_backlog(cluster, backlog, deadline_ns);
    return u64_max(deadline_ns, u64_min(deadline_ns + backlog->allowance_ns + backlog->read_ns,
                                        backlog->advanced_ns + checks_progress_bound_ns(cluster)));
}

static void change_vote(struct cluster *cluster, server_id id, bool votes)
{
    struct client *client = cluster_client(cluster, "probe");
    struct client_request request = {
        .op = CLIENT_TRANSFER,
        .change = {.kind = votes ? MEMBERSHIP_PROMOTE : MEMBERSHIP_DEMOTE, .server = id}};
    u64 deadline_ns = cluster->world.now_ns + checks_progress_bound_ns(cluster);
    do { /* a leader may still be registering its own start */
        client_send(client, &request);
        cluster_client_wait(cluster, client);
    } while (strncmp(client_answer(client)->text, "BUSY", 4) == 0 &&
             keep_waiting(cluster, deadline_ns));
    if (strstr(client_answer(client)->text, "would lower the quota") != NULL) {
        request.change.force = true; /* chaos gives some servers a tiny maxmemory */
        client_send(client, &request);
        cluster_client_wait(cluster, client);
    }
    bool is_accepted = client_answer(client)->kind == ANSWER_OK;
    while (is_accepted && keep_waiting(cluster, deadline_ns)) {
        if (settled_configuration(cluster) != NULL &&
            cluster_set_has(cluster_voters(cluster), id) == votes &&
            (!votes || !has_open_order(cluster)))
            return;
        force_held_promotion(cluster); /* the data can outgrow that quota after the request */
    }
    cluster_fail(cluster, "membership changes complete while healthy", 0,
                 "server %u was not %s; the reply to the request was \"%s\"", id,
                 votes ? "promoted" : "demoted", client_answer(client)->text);
}

static void set_disks(struct cluster *cluster, enum cluster_disk_fault fault, u64 ns)
{
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1)
        cluster_disk(cluster, cluster_set_first(rest), fault, ns);
}

/* With other settings a follower on a slow disk may fall behind, or need a snapshot. */
static bool all_use_the_writer(const struct cluster *cluster)
{
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        const struct server_options *options = &cluster->servers[cluster_set_first(rest)].options;
        if (options->background_sync_ns == 0 ||
            options->snapshot_log_bytes < options->segment_bytes)
            return false;
    }
    return true;
}

/* Equally slow disks are no reason for the leader to abort a transfer. The election that follows
 * waits for the disks, so it may take several attempts, and another server may win. */
static void transfer_to(struct cluster *cluster, server_id id, u64 load_per_second)
{
    struct client *client = cluster_client(cluster, "probe");
    set_disks(cluster, CLUSTER_DISK_SLOW,
              rng_range(&cluster->load_rng, SYNC_MS_MIN, SYNC_MS_MAX) * NS_PER_MS);
    /* The deadline is based on measured syncs, and a light load may not cause one in time. */
    cluster_load(cluster, u64_max(load_per_second, LOAD_PER_SECOND_MIN), 2 * LOAD_MS * NS_PER_MS, 0,
                 0);
    cluster_run(cluster, LOAD_MS * NS_PER_MS);
    client_send(client, &(struct client_request){.op = CLIENT_TRANSFER, .target = id});
    cluster_client_wait(cluster, client);
    const char *reply = client_answer(client)->text;
    if (strstr(reply, "take over in time") != NULL || strstr(reply, "has not replied") != NULL)
        cluster_fail(cluster, "no aborted transfer while healthy", 0,
                     "server %u did not take over; the reply to the request was \"%s\"", id, reply);
    set_disks(cluster, CLUSTER_DISK_HEAL, 0);
}

/* A command that outlasts every timeout causes no election, and no error for any client. */
static void run_long_command(struct cluster *cluster, u64 load_per_second)
{
    enum { LONG_MS = 3000, WINDOW_MS = 6000 };
    server_id id = cluster_leader(cluster);
    const struct server *leader = cluster->servers[id].server;
    u64 term = leader->raft.current_term;
    long_command_plan(cluster, rng_chance(&cluster->load_rng, 1, 3), LONG_MS * NS_PER_MS,
                      cluster->world.now_ns + WINDOW_MS * NS_PER_MS);
    cluster_load(cluster, u64_min(load_per_second, LOAD_PER_SECOND_MIN), LONG_MS * NS_PER_MS, 0, 0);
    cluster_run(cluster, WINDOW_MS * NS_PER_MS);
    if (!cluster->failed && cluster->checks.healthy.since_ns != 0 &&
        (cluster_leader(cluster) != id || cluster->servers[id].server->raft.current_term != term))
        cluster_fail(cluster, "long commands cause no election", cluster_set_of(id),
                     "server %u lost its leadership of term " U64 " during a long %s", id, term,
                     cluster->long_command.is_read ? "read" : "entry");
}

/* Returns false if none begins in time. */
static bool await_healthy_period(struct cluster *cluster)
{
    u64 deadline_ns = cluster->world.now_ns + checks_time_to_settle_ns(cluster);
    struct backlog backlog = {0};
    /* A server that lost its disk cannot be promoted, and the others' votes may all be needed. */
    while (!healthy_is_complete(cluster) || has_open_order(cluster) ||
           (cluster_lost(cluster) == 0 && settled_configuration(cluster) == NULL)) {
        reinitialise_refused(cluster);
        force_held_promotion(cluster);
        if (keep_waiting(cluster, extend_deadline(cluster, &backlog, deadline_ns)))
            continue;
        if (!healthy_is_complete(cluster))
            cluster_fail(cluster, "progress", 0,
                         "all faults are healed, but no healthy period begins");
        else
            cluster_fail(cluster, "membership changes complete while healthy", 0,
                         "a change requested during the faults neither completes nor fails");
        return false;
    }
    return true;
}

/* The later phases move leadership as they like, so the priorities end here. */
static bool settle_priorities(struct cluster *cluster)
{
    placement_settle(cluster);
    cluster->checks.placement.has_priorities = false;
    for (server_id id = 1; id <= cluster->count; id++)
        placement_set_priority(cluster, id, PRIORITY_DEFAULT);
    return await_healthy_period(cluster);
}

void healthy_probe(struct cluster *cluster, u64 load_per_second)
{
    struct healthy *healthy = &cluster->checks.healthy;
    if (!await_healthy_period(cluster) ||
        (cluster->checks.placement.has_priorities && !settle_priorities(cluster)))
        return;
    const struct configuration *configuration = settled_configuration(cluster);
    cluster_set followers = cluster_members_now(cluster) & ~cluster_leaders(cluster);
    cluster_load(cluster, load_per_second, LOAD_MS * NS_PER_MS, 0, 0);
    if (configuration == NULL || configuration->feature < FEATURE_MEMBERSHIP || followers == 0 ||
        cluster_lost(cluster) != 0)
        return;
    if (configuration->feature >= FEATURE_REFUSALS && !cluster_has_guest(cluster) &&
        world_stream(&cluster->world, "long probe", 0) % 4 == 0) {
        run_long_command(cluster, load_per_second);
        return;
    }
    server_id id = cluster_pick(&cluster->load_rng, followers);
    if (cluster_set_has(cluster_voters(cluster), id) && all_use_the_writer(cluster) &&
        rng_chance(&cluster->load_rng, 1, 2)) {
        transfer_to(cluster, id, load_per_second);
        return;
    }
    healthy->pinned = true;
    if (cluster_set_has(cluster_voters(cluster), id))
        change_vote(cluster, id, false);
    change_vote(cluster, id, true);
    healthy->pinned = false;
}
