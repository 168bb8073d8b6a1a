/* healthy.c - see healthy.h. */
#include "tools/raftsim/sim/healthy.h"

#include "server/storage/inside.h"
#include "tools/raftsim/sim/checks_see.h"

/* The longest acceptable wait: forwarding, queueing, replication and a new log segment. */
static u64 wait_limit_ns(const struct cluster *cluster)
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
    healthy->target_index = 0;
    healthy->since_ns = 0;
}

/* Storage notices that a shortage is over only at its next attempt or measurement, up to a second
 * later. */
static bool awaits_retry(const struct cluster *cluster)
{
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        const struct server *server = cluster->servers[cluster_set_first(rest)].server;
        if (server != NULL && (server->storage->preparer.problem.code != ERROR_NONE ||
                               server->disk_space.budget.log_bytes != 0))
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

static bool has_recovered(struct cluster *cluster, struct healthy *healthy)
{
    if (awaits_retry(cluster) || is_bulk_loading(cluster))
        healthy_disturb(cluster);
    u64 grace_ns = cluster->config.election_timeout.max_ns + wait_limit_ns(cluster);
    if (cluster->checks.well_since_ns == TIME_NEVER ||
        cluster->world.now_ns < healthy->disturbed_ns + grace_ns || cluster_is_changing(cluster))
        return false;
    server_id leader = cluster_leader(cluster);
    if (cluster->world.now_ns < cluster->checks.servers[leader].led_since_ns + grace_ns)
        return false;
    if (healthy->target_index == 0)
        healthy->target_index = cluster_last_index(cluster, leader);
    healthy->target_index = u64_min(healthy->target_index, cluster_last_index(cluster, leader));
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *server = &cluster->servers[id];
        if (!cluster_set_has(cluster->members.all, id))
            continue;
        if (!sim_server_is_healthy(server) || server->stray || server->asked_to_stop ||
            cluster->checks.servers[id].damaged || server->server->raft.leader != leader ||
            server->server->raft.last_applied < healthy->target_index ||
            server->server->raft.log.last_index <
                cluster->servers[leader].server->raft.log.base.index)
            return false;
    }
    return true;
}

static bool is_covered(const struct cluster *cluster, const struct ledger_operation *operation)
{
    u64 since_ns = cluster->checks.healthy.since_ns;
    return since_ns != 0 && operation->invoked_ns >= since_ns &&
           cluster_set_has(cluster->members.all, operation->server);
}

/* Whether an earlier command of the connection is pending. If that was lost in a fault, the ones
 * that follow it wait for its timeout. */
static bool is_queued(const struct ledger *ledger, const struct ledger_operation *operation)
{
    for (const struct ledger_operation *other = &ledger->operations[1]; other < operation; other++)
        if (other->connection == operation->connection && other->outcome == LEDGER_PENDING)
            return true;
    return false;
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
    enum { ROUNDS_MAX = 4 }; /* a write passes the queue up to four times: see wait_limit_ns */
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        const struct sim_server *server = &cluster->servers[cluster_set_first(rest)];
        u64 idle_ns = cluster->world.now_ns - cluster->checks.servers[server->id].log_changed_ns;
        if (server->server != NULL && server->server->options.background_sync_ns == 0 &&
            idle_ns <= 2 * cluster->config.disk_sync.max_ns && queued_rounds(server) > ROUNDS_MAX)
            return true;
    }
    return false;
}

void healthy_tick(struct cluster *cluster)
{
    struct healthy *healthy = &cluster->checks.healthy;
    const struct ledger *ledger = &cluster->checks.oracle.ledger;
    u64 now_ns = cluster->world.now_ns;
    if (healthy->since_ns != 0 ? is_overloaded(cluster)
                               : healthy->enabled && has_recovered(cluster, healthy))
        healthy->since_ns = now_ns;
    for (; healthy->checked < ledger->count; healthy->checked++) {
        const struct ledger_operation *operation = &ledger->operations[healthy->checked + 1];
        if (operation->outcome != LEDGER_PENDING || !is_covered(cluster, operation))
            continue;
        if (now_ns - operation->invoked_ns > wait_limit_ns(cluster) / 2 &&
            is_queued(ledger, operation))
            continue;
        if (now_ns - operation->invoked_ns > wait_limit_ns(cluster))
            cluster_fail(cluster, "no long wait while healthy", 0,
                         "a %s of client %s has waited " U64
                         " ms at server %u; the cluster has been healthy for " U64 " ms",
                         operation->writes ? "write" : "read", operation->client,
                         (now_ns - operation->invoked_ns) / NS_PER_MS, operation->server,
                         (now_ns - healthy->since_ns) / NS_PER_MS);
        return;
    }
}

/* A leader that is configured to keep less than a segment of log compacts without waiting for
 * followers. They then install snapshots, which do not contain replies. */
static bool is_caused_by_settings(const struct cluster *cluster, const char *text)
{
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return false;
    const struct server *server = cluster->servers[leader].server;
    return strcmp(text, failure_words(COMMAND_ANSWER_LOST)) == 0 &&
           server->options.snapshot_log_bytes < server->options.segment_bytes;
}

void healthy_error(struct cluster *cluster, const struct ledger_operation *operation,
                   const char *text)
{
    if (is_covered(cluster, operation) && !is_caused_by_settings(cluster, text))
        cluster_fail(cluster, "no error while healthy", 0,
                     "server %u replies \"%s\" to client %s; the cluster has been healthy for " U64
                     " ms",
                     operation->server, text, operation->client,
                     (cluster->world.now_ns - cluster->checks.healthy.since_ns) / NS_PER_MS);
}
