/* last_faults.c - faults that need a preparation, and so follow the plan in some seeds. */
#include "tools/raftsim/faults/chaos_fault.h"
#include "tools/raftsim/port/app.h"
#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/roles.h"

enum { SCRIPTS = 6, KEYS_PER_SCRIPT = 5000, LATENCY_MS = 50, LOADING_S = 4 };
enum { WATCHED_S = 3 };

/* ---- mass expiry ---- */

static bool can_expire(struct cluster *cluster)
{
    /* Only runs with large values have no quota that these keys could exceed. */
    return cluster->config.has_large_values &&
           cluster->config.latency.max_ns <= LATENCY_MS * NS_PER_MS;
}

/* A date by the clocks of a majority. */
static u64 date_ms(const struct cluster *cluster, u64 after_ns)
{
    const struct sim_server *leader = &cluster->servers[cluster_leader(cluster)];
    return (SIM_WALL_BEGIN_NS + (u64)leader->clock.wall_offset_ns +
            skewed_clock_local_ns(&leader->clock, cluster->world.now_ns) + after_ns) /
           NS_PER_MS;
}

static void store_keys(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    struct actor *actor = actor_start(workload, ROLE_SLEEPER, cluster_leader(cluster));
    if (workload->has_password)
        (void)send_ok(actor, "AUTH " PORT_PASSWORD);
    for (u32 i = 0; i < SCRIPTS; i++)
        (void)request_send(actor, REQUEST_TOUCH, 0,
                           "EVAL for_i=%u,%u_do_redis.call('set',i,1,'pxat',%" PRIu64
                           ")_end_return_{ok='OK'} 0 @",
                           i * KEYS_PER_SCRIPT + 1, (i + 1) * KEYS_PER_SCRIPT,
                           date_ms(cluster, LOADING_S * NS_PER_S));
    actor->turn = 1;
}

static void configure(struct cluster *cluster, server_id id)
{
    struct error error;
    /* Frequent snapshots of so many keys would take most of the run's CPU time. */
    ASSERT(cluster_configure(cluster, id, "snapshot-log-bytes", "1024MiB", &error) == ERROR_NONE);
}

/* stops.c checks how long the clients wait. */
static void hand_over(struct workload *workload, server_id leader)
{
    struct cluster *cluster = workload->ports->cluster;
    workload->planned_until_ns = cluster->world.now_ns + WATCHED_S * NS_PER_S;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        struct actor *actor = actor_start(workload, ROLE_WORKER, cluster_set_first(rest));
        if (actor != NULL)
            actor->leaves_ns = cluster->world.now_ns + NS_PER_S;
    }
    if (rng_chance(&workload->rng, 1, 2))
        cluster_stop(cluster, leader);
    else
        client_send(cluster_client(cluster, "orders"),
                    &(struct client_request){.op = CLIENT_TRANSFER});
    cluster_run(cluster, WATCHED_S * NS_PER_S);
}

static bool has_leader(struct cluster *cluster, server_id unused)
{
    (void)unused;
    return cluster_leader(cluster) != SERVER_NONE;
}

static void crash_leader(struct cluster *cluster, server_id leader)
{
    enum { HOLD_MS_MAX = 2000 };
    struct client *reader = cluster_client(cluster, "reader");
    cluster_crash(cluster, leader);
    while (!cluster->failed) {
        chaos_await(cluster, leader, has_leader, "progress", "replaced");
        server_id successor = cluster_leader(cluster);
        client_send(reader,
                    &(struct client_request){.op = CLIENT_GET, .via = successor, .key = "k1"});
        cluster_client_wait(cluster, reader);
        u64 waited_ms =
            (cluster->world.now_ns - cluster->checks.servers[successor].led_since_ns) / NS_PER_MS;
        if (cluster_leader(cluster) == successor && waited_ms > HOLD_MS_MAX)
            cluster_fail(cluster, "port: mass expiry delays no failover", cluster_set_of(successor),
                         "server %u has served no read in the %" PRIu64 " ms since its election",
                         successor, waited_ms);
        if (client_answer(reader)->kind == ANSWER_OK || client_answer(reader)->kind == ANSWER_NIL)
            return;
    }
}

/* A tick expires a bounded number of keys. If commands waited for one round trip per tick, a new
 * leader far from its followers would serve nobody for seconds. */
static void expire_many(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    story_note(cluster, SERVER_NONE, "mass expiry");
    chaos_each(cluster, cluster->members.all, configure);
    store_keys(workload);
    cluster->config.latency =
        (struct cluster_range){LATENCY_MS * NS_PER_MS, LATENCY_MS * NS_PER_MS};
    cluster_heal(cluster);
    cluster_run(cluster, LOADING_S * NS_PER_S + 50 * NS_PER_MS);
    server_id leader = cluster_leader(cluster);
    if (leader == SERVER_NONE)
        return;
    if (rng_chance(&workload->rng, 1, 3))
        crash_leader(cluster, leader);
    else
        hand_over(workload, leader);
}

/* ---- revocation ---- */

/* The follower keeps forwarding commands, but does not learn that a user has been revoked. */
static void revoke_at_full_follower(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    server_id leader = cluster_leader(cluster);
    server_id id = cluster_pick(&workload->rng, cluster->members.all & ~cluster_set_of(leader));
    story_note(cluster, id, "revocation with a full disk");
    (void)actor_start(workload, ROLE_ADMIN, leader);
    (void)actor_start(workload, ROLE_ADMIN, leader); /* not every revocation ends connections */
    cluster_run(cluster, NS_PER_S);
    cluster_disk(cluster, id, CLUSTER_DISK_WRITE_ENOSPC, 0);
    chaos_fill_a_segment(cluster);
    chaos_fill_a_segment(cluster); /* the follower has a spare one */
    cluster_run(cluster, 4 * NS_PER_S);
    cluster_disk_end(cluster, id, CLUSTER_DISK_WRITE_ENOSPC);
}

/* ---- busy workers ---- */

/* Their server is frozen, or loses all its peers, for longer than they wait for a job. */
static void interrupt_workers(struct workload *workload, bool freezes)
{
    enum { WORKERS = 4 };
    struct cluster *cluster = workload->ports->cluster;
    server_id id = cluster_pick(&workload->rng, cluster->members.all);
    story_note(cluster, id, "outage with busy workers");
    for (u32 i = 0; i < WORKERS; i++)
        (void)actor_start(workload, ROLE_JOB_WORKER, id);
    cluster_run(cluster, NS_PER_S);
    if (freezes)
        cluster_pause(cluster, id);
    else
        chaos_each(cluster, cluster->members.all & ~cluster_set_of(id), cluster_kill);
    cluster_run(cluster, 3 * NS_PER_S);
    cluster_resume(cluster, id);
    if (!freezes)
        chaos_each(cluster, cluster->members.all & ~cluster_set_of(id), cluster_restart);
    cluster_run(cluster, NS_PER_S);
}

/* ---- a snapshot in place of entries ---- */

static void start_some(struct workload *workload, enum role_id role, server_id id)
{
    for (u32 i = 0; i < 3; i++) {
        struct actor *actor = actor_start(workload, role, id);
        if (actor != NULL)
            actor->leaves_ns += NS_PER_S;
    }
}

/* A follower is cut off too briefly to drop its waiters and caches, and then installs a snapshot.
 */
static void install_behind_clients(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    server_id leader = cluster_leader(cluster);
    server_id id = cluster_pick(&workload->rng, cluster->members.all & ~cluster_set_of(leader));
    struct error error;
    story_note(cluster, id, "snapshot behind waiting clients");
    ASSERT(cluster_configure(cluster, leader, "snapshot-log-bytes", "1KiB", &error) == ERROR_NONE);
    start_some(workload, ROLE_CONSUMER, id);
    start_some(workload, ROLE_CACHE, id);
    cluster_run(cluster, NS_PER_S / 2);
    cluster_isolate(cluster, cluster_set_of(id));
    start_some(workload, ROLE_PRODUCER, leader);
    start_some(workload, ROLE_WORKER, leader);
    cluster_run(cluster, NS_PER_S / 5);
    cluster_take_snapshot(cluster, leader);
    cluster_run(cluster, NS_PER_S / 10);
    cluster_heal(cluster);
    cluster_run(cluster, NS_PER_S);
}

/* ---- local reads after a timeout ---- */

static void set_timeout(struct cluster *cluster, const char *value)
{
    struct error error;
    for (server_id id = 1; id <= cluster->count; id++)
        ASSERT(cluster_configure(cluster, id, "forward-timeout", value, &error) == ERROR_NONE);
}

/* Writes time out and commit later, while every server's state is recent enough for local reads. */
static void time_out_local_readers(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    cluster_set members = cluster->members.all;
    story_note(cluster, SERVER_NONE, "timeouts with local readers");
    for (cluster_set rest = members; rest != 0; rest &= rest - 1) {
        start_some(workload, ROLE_LOCAL_READER, cluster_set_first(rest));
        cluster_disk(cluster, cluster_set_first(rest), CLUSTER_DISK_SLOW, 80 * NS_PER_MS);
    }
    cluster_run(cluster, NS_PER_S / 2);
    set_timeout(cluster, "10ms");
    cluster_run(cluster, NS_PER_S / 2);
    set_timeout(cluster, "2s");
    for (cluster_set rest = members; rest != 0; rest &= rest - 1)
        cluster_disk_end(cluster, cluster_set_first(rest), CLUSTER_DISK_SLOW);
    cluster_run(cluster, NS_PER_S / 2);
}

/* ---- the choice ---- */

static bool is_intact(struct cluster *cluster)
{
    server_id leader = cluster_leader(cluster);
    return !cluster->failed && leader != SERVER_NONE && cluster_lost(cluster) == 0 &&
           cluster_fewest_voters(cluster) >= 3 &&
           cluster->servers[leader].server->raft.configuration.feature == FEATURE_NEWEST;
}

bool port_workload_add_last_fault(struct cluster *cluster)
{
    struct workload *workload = cluster->ports->workload;
    if (!is_intact(cluster))
        return false;
    u64 dice = rng_range(&workload->rng, 0, 7);
    if (dice > 4)
        return false;
    if (dice < 2 && can_expire(cluster)) {
        expire_many(workload);
        return true;
    }
    if (dice < 2 || !cluster->config.has_large_values) /* large segments take long to fill */
        revoke_at_full_follower(workload);
    if (dice == 2 || dice == 3)
        interrupt_workers(workload, dice == 2);
    else if (dice == 4 && is_intact(cluster))
        install_behind_clients(workload);
    if (workload->has_local_reads)
        time_out_local_readers(workload);
    workload_await_departure(workload);
    if (is_intact(cluster) && !chaos_has_sized_disks(cluster))
        incidents_run(cluster->ports);
    return true;
}
