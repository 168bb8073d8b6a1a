/* healthy.c - see healthy.h. */
#include "tools/raftsim/checks/healthy.h"

#include <string.h>

#include "server/storage/inside.h"
#include "tools/raftsim/checks/checks_see.h"

u64 healthy_wait_limit_ns(const struct cluster *cluster)
{
    const struct cluster_config *config = &cluster->config;
    return config->election_timeout.max_ns + 10 * config->latency.max_ns +
           20 * (config->disk_sync.max_ns + config->disk_read_ns);
}

void healthy_disturb(struct cluster *cluster)
{
    struct healthy *healthy = &cluster->checks.healthy;
    if (healthy->pinned)
        return;
    healthy->disturbed_ns = cluster->world.now_ns;
    healthy->since_ns = 0;
    memset(healthy->members, 0, sizeof(healthy->members));
}

/* A transfer for a priority can choose a leader whose links have a fault. */
void healthy_note_malformed_entry(struct cluster *cluster, server_id id)
{
    if (cluster->checks.healthy.members[id].serving_ns != 0)
        healthy_disturb(cluster);
}

/* The next snapshot may then fail until the log is full. That is no fault: writes must not fail.
 * The pin outlasts a file that was removed to free space. */
static bool keeps_snapshot_for_backup(const struct sim_server *host)
{
    const struct server *server = host->server;
    return server->snapshot.pinned.index < server->raft.snapshot.last.index &&
           server->disk_space.budget.snapshot_bytes > server->raft.snapshot.size &&
           skewed_clock_local_ns(&host->clock, host->cluster->world.now_ns) <
               server->snapshot.pinned_until_ns;
}

/* Storage notices that a shortage is over only at its next attempt or measurement, up to a second
 * later. */
static bool awaits_retry(const struct sim_server *host)
{
    const struct server *server = host->server;
    if (server == NULL)
        return false;
    const struct disk_budget *budget = &server->disk_space.budget;
    if (server->storage->preparer.problem.code != ERROR_NONE)
        return true;
    if (host->disk.size == 0 || !sim_disk_is_adequate(host))
        return budget->log_bytes != 0;
    /* A smaller result means that the disk was full when it was measured. */
    u64 measured = 2 * server->options.segment_bytes + 3 * budget->share_bytes;
    return (server->snapshot.retry_ns != 0 && !keeps_snapshot_for_backup(host)) ||
           (budget->free_bytes == 0 && measured + DISK_METADATA_BYTES < host->disk.size);
}

/* A leader also refuses writes if its quorum depends on a follower that is short of log space. */
static bool has_full_follower(const struct server *server)
{
    const struct leadership *leadership =
        server != NULL && server->lead != NULL ? &server->lead->leadership : NULL;
    for (u32 position = 0; leadership != NULL && position < leadership->count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if (peer->shortage != SHORTAGE_NONE || (peer->no_space && peer->full))
            return true;
    }
    return false;
}

/* Returns whether any member may lack disk space. */
static bool note_shortages(struct cluster *cluster)
{
    bool any = false;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        bool lacks_space = awaits_retry(&cluster->servers[id]);
        if (lacks_space || has_full_follower(cluster->servers[id].server))
            cluster->checks.healthy.history[id].shortage_ns = cluster->world.now_ns;
        any |= lacks_space;
    }
    return any;
}

static bool will_run_out(const struct sim_server *server)
{
    for (u32 resource = 0; resource < RESOURCE_COUNT; resource++) {
        if (server->shortages[resource].nth != 0)
            return true;
    }
    return false;
}

/* Bulk load is a fault until its last value is sent, which an outage can delay. */
static bool is_bulk_loading(const struct cluster *cluster)
{
    for (const struct client *client = cluster->clients; client != NULL; client = client->next) {
        const struct asked *oldest =
            client->flights != NULL ? client->flights->request : client->first;
        if (oldest != NULL && oldest->op == CLIENT_SET && strcmp(client->name, "bulk") == 0)
            return true;
    }
    return false;
}

/* A transfer holds writes while a slow target catches up and votes, so the admin request lasts for
 * as long as that target replies. */
static bool is_transferring(const struct cluster *cluster)
{
    server_id id = cluster_leader(cluster);
    const struct server *leader = id != SERVER_NONE ? cluster->servers[id].server : NULL;
    if (leader == NULL || leader->lead == NULL)
        return false;
    const struct leadership *leadership = &leader->lead->leadership;
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if (peer->id == leader->lead->transfer.target)
            return !progress_is_silent(&leader->raft, peer, leadership->awake_ns);
    }
    return false;
}

static cluster_set serving(const struct cluster *cluster)
{
    cluster_set set = 0;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        set |= cluster->checks.healthy.members[id].serving_ns != 0 ? cluster_set_of(id) : 0;
    }
    return set;
}

bool healthy_is_complete(const struct cluster *cluster)
{
    return cluster->checks.healthy.since_ns != 0 && serving(cluster) == cluster->members.all;
}

static bool follows_without_fault(const struct cluster *cluster, server_id id, server_id leader)
{
    const struct sim_server *server = &cluster->servers[id];
    const struct judged *judged = &cluster->checks.servers[id];
    return sim_server_is_healthy(server) && !server->stray && !server->asked_to_stop &&
           !will_run_out(server) && !awaits_retry(server) && !judged->damaged &&
           server->server->raft.leader == leader &&
           server->server->raft.log.last_index >=
               cluster->servers[leader].server->raft.log.base.index;
}

/* A member that took long to reach its target may be far behind again, and gets a new one. */
static bool has_caught_up(struct cluster *cluster, server_id id, server_id leader)
{
    struct healthy_member *member = &cluster->checks.healthy.members[id];
    u64 last_index = cluster_last_index(cluster, leader);
    if (member->target_index == 0 ||
        cluster->world.now_ns > member->target_ns + healthy_wait_limit_ns(cluster)) {
        member->target_index = last_index;
        member->target_ns = cluster->world.now_ns;
    }
    return cluster->servers[id].server->raft.last_applied >=
           u64_min(member->target_index, last_index);
}

/* Lets members begin to serve, and begins the period once they are a quorum. */
static void admit(struct cluster *cluster, struct healthy *healthy)
{
    u64 now_ns = cluster->world.now_ns;
    u64 grace_ns = cluster->config.election_timeout.max_ns + healthy_wait_limit_ns(cluster);
    bool may_lack_space = note_shortages(cluster);
    if (healthy->since_ns == 0 &&
        (may_lack_space || is_bulk_loading(cluster) || is_transferring(cluster)))
        healthy_disturb(cluster);
    if (!cluster->timers_on || now_ns < healthy->disturbed_ns + grace_ns ||
        cluster_is_changing(cluster))
        return;
    server_id leader = cluster_leader(cluster);
    if (now_ns < cluster->checks.servers[leader].led_since_ns + grace_ns)
        return;
    cluster_set set = serving(cluster);
    for (cluster_set rest = cluster->members.all & ~set; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        if (follows_without_fault(cluster, id, leader) &&
            !links_are_faulty(cluster, set | cluster_set_of(leader) | cluster_set_of(id)) &&
            has_caught_up(cluster, id, leader)) {
            set |= cluster_set_of(id);
            healthy->members[id].serving_ns = now_ns;
        }
    }
    if (healthy->since_ns == 0 && cluster_set_has(set, leader) &&
        members_could_lead(cluster, set & ~cluster_lost(cluster)))
        healthy->since_ns = now_ns;
}

/* From when on the commands at this server count; TIME_NEVER: they do not. */
static u64 covered_since_ns(const struct healthy *healthy, server_id id)
{
    u64 serving_ns = healthy->members[id].serving_ns;
    return healthy->since_ns != 0 && serving_ns != 0 ? u64_max(healthy->since_ns, serving_ns)
                                                     : TIME_NEVER;
}

/* The rounds that the mail waiting for this server will take. */
static u64 queued_rounds(const struct sim_server *server)
{
    const struct server *live = server->server;
    u64 bytes = live->mailbox.peer_bytes + live->mailbox.client_bytes;
    for (const struct mail *mail = live->mailbox.backlog.first; mail != NULL; mail = mail->next)
        bytes += mail->size;
    u64 rounds = bytes / live->options.round_bytes_max;
    /* The dispatch design takes one message of a peer in each round. */
    for (server_id peer = 1; peer <= server->cluster->count; peer++) {
        u64 count = 0;
        for (const struct mail *mail = server->readers[peer].first; mail != NULL; mail = mail->next)
            count++;
        rounds = u64_max(rounds, count);
    }
    return rounds;
}

/* With `background-sync 0` every round waits for a sync. If rounds are also small, the load can
 * exceed what the disk syncs, and commands queue without limit. A server whose log has stopped
 * growing is stalled, not overloaded. */
static bool is_overloaded(const struct cluster *cluster)
{
    enum {
        ROUNDS_MAX = 4
    }; /* a write passes the queue up to four times: see healthy_wait_limit_ns */
    for (cluster_set rest = serving(cluster); rest != 0; rest &= rest - 1) {
        const struct sim_server *server = &cluster->servers[cluster_set_first(rest)];
        u64 idle_ns = cluster->world.now_ns - cluster->checks.servers[server->id].log_changed_ns;
        if (server->server != NULL && server->server->options.background_sync_ns == 0 &&
            idle_ns <= 2 * cluster->config.disk_sync.max_ns && queued_rounds(server) > ROUNDS_MAX)
            return true;
    }
    return false;
}

/* A follower may refuse what does not fit its segment, and the leader needs up to four round trips
 * to resume. So on a slow network, tiny segments or messages let a deep pipeline outlast
 * `forward-timeout`. If no follower's log grows, replication is stalled, not overloaded. */
static bool overloads_links(const struct cluster *cluster)
{
    constexpr u64 round_trips_per_burst = 4;
    server_id id = cluster_leader(cluster);
    const struct server *leader = id != SERVER_NONE ? cluster->servers[id].server : NULL;
    if (leader == NULL || leader->lead == NULL)
        return false;
    u64 round_trip_ns = 2 * cluster->config.latency.max_ns;
    u64 burst_bytes = IN_FLIGHT_MAX * leader->options.message_bytes_max;
    bool is_moving = false;
    for (cluster_set rest = serving(cluster) & ~cluster_set_of(id); rest != 0; rest &= rest - 1) {
        server_id follower = cluster_set_first(rest);
        burst_bytes = u64_min(burst_bytes, cluster->servers[follower].options.segment_bytes);
        is_moving |= cluster->world.now_ns <=
                     cluster->checks.servers[follower].log_changed_ns + round_trip_ns;
    }
    u64 bursts = (leader->lead->leadership.uncommitted_bytes + burst_bytes / 2) / burst_bytes;
    return is_moving &&
           bursts * round_trips_per_burst * round_trip_ns > leader->options.forward_timeout_ns / 2;
}

/* A full send queue drops replies, and a simulated link, unlike TCP, drops frames without ending
 * the connection. The follower cannot notice either, so the command waits for `forward-timeout`. */
static bool may_be_dropped(struct cluster *cluster, const struct ledger_operation *operation)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE || leader == operation->server)
        return false;
    return operation->invoked_ns <=
           u64_max(cluster_link(cluster, operation->server, leader)->forward_dropped_ns,
                   cluster_link(cluster, leader, operation->server)->forward_dropped_ns);
}

void healthy_forwarded(struct cluster *cluster, server_id id, const struct forward_request *request)
{
    struct healthy_history *history = &cluster->checks.healthy.history[id];
    if (request->first_write == 0)
        return;
    if (request->start != history->start)
        history->next_write = 0;
    if (request->first_write < history->next_write)
        history->resent_ns = cluster->world.now_ns;
    history->start = request->start;
    history->next_write = u64_max(history->next_write, request->first_write + request->count);
}

/* A leader that rejects a resent write for lack of space cannot know whether it was appended
 * before. The follower waits for its log to tell, until `forward-timeout`. A logged read travels as
 * a write. */
static bool is_left_open(const struct cluster *cluster, const struct client_call *call)
{
    const struct checks *checks = &cluster->checks;
    const struct ledger_operation *operation = &checks->oracle.ledger.operations[call->operation];
    const struct server *server = cluster->servers[call->to].server;
    server_id leader = cluster_leader(cluster);
    if (server == NULL || leader == SERVER_NONE || operation->execution != 0)
        return false;
    u64 resent_ns =
        u64_max(checks->healthy.history[call->to].resent_ns, checks->servers[leader].led_since_ns);
    if (operation->invoked_ns > u64_min(resent_ns, checks->healthy.history[leader].shortage_ns) ||
        cluster->world.now_ns >
            covered_since_ns(&checks->healthy, call->to) + server->options.forward_timeout_ns)
        return false;
    for (const struct command *open = server->forwarding.open.first; open != NULL;
         open = open->next) {
        struct client *const *owner = open->owner; /* of this connection or an earlier one */
        if (owner != NULL && *owner == call->client && open->slot == call->serial)
            return true;
    }
    return false;
}

/* The two exceptions above concern the current leader. A transfer for a priority is no fault, but
 * the commands that they have excused need time to reach the next leader. */
static bool is_being_resent(const struct cluster *cluster, const struct ledger_operation *operation)
{
    u64 transfer_ns = cluster->checks.placement.transfer_ns;
    return transfer_ns != 0 &&
           operation->invoked_ns < covered_since_ns(&cluster->checks.healthy, operation->server) &&
           cluster->world.now_ns < transfer_ns + 2 * healthy_wait_limit_ns(cluster);
}

/* Looks at each connection's oldest command, since the others may have to wait for it. */
static void check_waits(struct cluster *cluster, server_id id, u64 since_ns)
{
    const struct ledger *ledger = &cluster->checks.oracle.ledger;
    u64 now_ns = cluster->world.now_ns;
    for (const struct client *client = cluster->clients; client != NULL; client = client->next) {
        const struct client_connection *connection = &client->connections[id];
        const struct client_call *oldest = connection->calls;
        if (oldest == NULL || oldest->operation == 0)
            continue;
        const struct ledger_operation *operation = &ledger->operations[oldest->operation];
        u64 waited_ns = now_ns - u64_max(operation->invoked_ns, connection->advanced_ns);
        if (waited_ns > healthy_wait_limit_ns(cluster) && !may_be_dropped(cluster, operation) &&
            !is_left_open(cluster, oldest) && !is_being_resent(cluster, operation))
            cluster_fail(cluster, "no long wait while healthy", 0,
                         "a %s of client %s has waited " U64
                         " ms at server %u; the cluster has been healthy for " U64 " ms",
                         operation->writes ? "write" : "read", operation->client,
                         waited_ns / NS_PER_MS, id, (now_ns - since_ns) / NS_PER_MS);
    }
}

void healthy_tick(struct cluster *cluster)
{
    struct healthy *healthy = &cluster->checks.healthy;
    u64 now_ns = cluster->world.now_ns;
    if (healthy->enabled && !healthy_is_complete(cluster))
        admit(cluster, healthy);
    if (healthy->since_ns == 0)
        return;
    if (is_overloaded(cluster) || overloads_links(cluster))
        healthy->since_ns = now_ns;
    for (cluster_set rest = serving(cluster); rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        u64 since_ns = covered_since_ns(healthy, id);
        since_ns = u64_max(since_ns, cluster->long_command.until_ns);
        if (now_ns > since_ns && now_ns - since_ns > healthy_wait_limit_ns(cluster))
            check_waits(cluster, id, since_ns);
    }
}

bool healthy_may_lose_replies(const struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return false;
    const struct server *server = cluster->servers[leader].server;
    return server->options.snapshot_log_bytes < server->options.segment_bytes;
}

void healthy_error(struct cluster *cluster, const struct ledger_operation *operation,
                   const char *text)
{
    if (operation->invoked_ns >= covered_since_ns(&cluster->checks.healthy, operation->server) &&
        !(strcmp(text, failure_words(COMMAND_ANSWER_LOST)) == 0 &&
          healthy_may_lose_replies(cluster)))
        cluster_fail(cluster, "no error while healthy", 0,
                     "server %u replies \"%s\" to client %s; the cluster has been healthy for " U64
                     " ms",
                     operation->server, text, operation->client,
                     (cluster->world.now_ns - cluster->checks.healthy.since_ns) / NS_PER_MS);
}
