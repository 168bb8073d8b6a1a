/* incidents.c - the faults and planned operations that applications live through.
 *
 * The guarantees hold for default settings and disks that work. So these follow the plan of a chaos
 * run, one at a time, and each strikes while the applications are busy. */
#include "tools/raftsim/faults/chaos_fault.h"
#include "tools/raftsim/port/app.h"

enum { INCIDENTS_PER_RUN = 4 };

#define RUSH_NS (100 * NS_PER_MS) /* before an incident begins, and after */
/* One way. Default election timeouts, and the waits of Sentinel's switch, need a shorter round trip
 * than the slowest network of chaos has. */
#define LATENCY_NS_MAX (60 * NS_PER_MS)

static u64 draw_ns(struct apps *apps, u64 low_ms, u64 high_ms)
{
    return rng_range(&apps->rng, low_ms * NS_PER_MS, high_ms * NS_PER_MS);
}

static struct cluster *cluster_of(const struct apps *apps)
{
    return apps->ports->cluster;
}

static void rush(struct apps *apps)
{
    u64 now_ns = apps_now_ns(apps);
    apps->rush_until_ns = now_ns + 2 * RUSH_NS;
    for (struct app *app = apps->all; app < apps->all + APP_COUNT; app++) {
        if (app->call.count == 0)
            app->next_ns = now_ns;
        app_wake(app, 0);
    }
    cluster_run(cluster_of(apps), RUSH_NS);
}

static void strike(struct apps *apps, cluster_set set, void (*fault)(struct cluster *, server_id))
{
    for (cluster_set rest = set; rest != 0; rest &= rest - 1) {
        apps->failed_ns[cluster_set_first(rest)] = apps_now_ns(apps);
        fault(cluster_of(apps), cluster_set_first(rest));
    }
}

/* ---- incidents; chaos_heal ends them ---- */

static void transfer(struct apps *apps, server_id id)
{
    (void)id;
    rush(apps);
    client_send(cluster_client(cluster_of(apps), "orders"),
                &(struct client_request){.op = CLIENT_TRANSFER});
    cluster_run(cluster_of(apps), NS_PER_S);
}

static bool has_exited(struct cluster *cluster, server_id id)
{
    return cluster->servers[id].process == NULL;
}

/* A Sentinel client drops a pipeline that is still arriving, whatever its server does. */
static void stop(struct apps *apps, server_id id)
{
    for (struct app *app = apps->all; app < apps->all + APP_COUNT; app++)
        app->wants_upload = app->kind == APP_WRITER && app->route != ROUTE_SENTINEL &&
                            app_server(app) == id && rng_chance(&apps->rng, 2, 3);
    rush(apps);
    cluster_stop(cluster_of(apps), id);
    chaos_await(cluster_of(apps), id, has_exited, "progress", "stopped");
}

static void end_process(struct apps *apps, server_id id)
{
    rush(apps);
    strike(apps, cluster_set_of(id), rng_chance(&apps->rng, 1, 2) ? cluster_kill : cluster_crash);
    cluster_run(cluster_of(apps), draw_ns(apps, 100, 3000));
}

static void freeze(struct apps *apps, server_id id)
{
    rush(apps);
    strike(apps, cluster_set_of(id), cluster_pause);
    cluster_run(cluster_of(apps), draw_ns(apps, 100, 6000));
    resends_note_return(apps, id, true);
}

/* A few outlast the time for which a blocking pop waits for its outcome. */
static u64 draw_outage_ns(struct apps *apps, u64 usual_ms_max)
{
    return rng_chance(&apps->rng, 1, 6) ? draw_ns(apps, 61000, 65000)
                                        : draw_ns(apps, 100, usual_ms_max);
}

static void isolate(struct apps *apps, server_id id)
{
    rush(apps);
    cluster_isolate(cluster_of(apps), cluster_set_of(id));
    cluster_run(cluster_of(apps), draw_outage_ns(apps, 6000));
    resends_note_return(apps, id, false);
}

static void lose_quorum(struct apps *apps, server_id id)
{
    rush(apps);
    strike(apps, cluster_of(apps)->members.all & ~cluster_set_of(id),
           rng_chance(&apps->rng, 1, 2) ? cluster_pause : cluster_kill);
    cluster_run(cluster_of(apps), draw_outage_ns(apps, 8000));
}

/* Behind a balancer, a server cannot tell that these have left. */
static void sever_workers(struct apps *apps, server_id id)
{
    (void)id;
    u64 length_ns = draw_ns(apps, 2000, 7000);
    for (struct app *app = apps->all; app < apps->all + APP_COUNT; app++) {
        if (app->kind == APP_WORKER && app->route != ROUTE_BALANCER)
            app_sever(app, apps_now_ns(apps) + length_ns);
    }
    cluster_run(cluster_of(apps), length_ns);
}

static const struct {
    const char *name;
    void (*run)(struct apps *apps, server_id id);
} incidents[] = {{"a transfer", transfer},
                 {"a stop", stop},
                 {"a crash", end_process},
                 {"a freeze", freeze},
                 {"a partition", isolate},
                 {"a loss of quorum", lose_quorum},
                 {"an outage of the workers' network", sever_workers}};

/* ---- the run ---- */

static bool have_resumed(void *context)
{
    const struct apps *apps = context;
    for (const struct app *app = apps->all; app < apps->all + APP_COUNT; app++) {
        if (app->succeeded_ns <= apps->healed_ns)
            return false;
    }
    return cluster_leader(cluster_of(apps)) != SERVER_NONE;
}

/* The pause is for the copies that were left behind, and for the events of Sentinel. */
static void recover(struct apps *apps)
{
    struct cluster *cluster = cluster_of(apps);
    chaos_heal(cluster);
    cluster_run(cluster, draw_ns(apps, 500, 2500));
    apps->healed_ns = apps_now_ns(apps);
    u64 deadline_ns = apps->healed_ns + checks_time_to_settle_ns(cluster);
    if (!cluster_run_until(cluster, have_resumed, apps, deadline_ns) && !cluster->failed)
        cluster_fail(cluster, "port: applications resume", 0,
                     "after %s, an application has completed no call", apps->incident);
}

static void restart_with_defaults(struct ports *ports)
{
    /* The simulator's waits are shorter than raftd's. A quota would refuse the jobs, and the
     * install of a snapshot loses replies. */
    static const struct cluster_option options[] = {{"leader-wait", "2s"},
                                                    {"forward-timeout", "5s"},
                                                    {"maxmemory", "0"},
                                                    {"snapshot-log-bytes", "1024MiB"}};
    struct cluster *cluster = ports->cluster;
    struct error error;
    chaos_each(cluster, cluster_all(cluster), cluster_kill);
    host_use_defaults(ports);
    if (cluster->config.latency.max_ns > LATENCY_NS_MAX)
        cluster->config.latency = (struct cluster_range){LATENCY_NS_MAX / 2, LATENCY_NS_MAX};
    for (server_id id = 1; id <= cluster->count; id++) {
        for (const struct cluster_option *each = options; each < options + ARRAY_LENGTH(options);
             each++)
            ASSERT(cluster_configure(cluster, id, each->key, each->value, &error) == ERROR_NONE);
    }
}

void incidents_run(struct ports *ports)
{
    struct cluster *cluster = ports->cluster;
    story_note(cluster, SERVER_NONE, "applications");
    restart_with_defaults(ports);
    chaos_heal(cluster);
    cluster_run(cluster, NS_PER_S);
    struct apps *apps = apps_start(ports);
    recover(apps);
    for (u32 i = 0; i < INCIDENTS_PER_RUN && !cluster->failed; i++) {
        size_t which = rng_range(&apps->rng, 0, ARRAY_LENGTH(incidents) - 1);
        server_id id = rng_chance(&apps->rng, 1, 2)
                           ? cluster_leader(cluster)
                           : cluster_pick(&apps->rng, cluster->members.all);
        apps->incident = incidents[which].name;
        story_note(cluster, SERVER_NONE, apps->incident);
        incidents[which].run(apps, id);
        recover(apps);
    }
    apps->is_finished = true;
    cluster_run(cluster, 2 * NS_PER_S); /* the last calls end */
}
