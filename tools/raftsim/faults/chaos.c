/* chaos.c - carries out a plan: begins and ends each fault through its family. */
#include "server/storage/inside.h"
#include "tools/raftsim/faults/chaos_fault.h"

static const struct chaos_family *const families[] = {
#define X(name, word, weight, family) &chaos_##family,
    CHAOS_KINDS(X)
#undef X
};

static void begin(void *context)
{
    struct chaos_fault *fault = context;
    fault->active = true;
    story_note(fault->cluster, SERVER_NONE, chaos_kind_word(fault->kind));
    healthy_disturb(fault->cluster);
    families[fault->kind]->begin(fault);
    chaos_links_update(fault);
}

/* A background thread may have met the error before the server's loop learns of it. */
static bool has_failed(const struct server *server)
{
    return server->failure.code != ERROR_NONE || atomic_load(&server->storage->has_failed) ||
           atomic_load(&server->storage->preparer.has_failed);
}

/* A server that was asked to stop or whose disk has failed, and that still runs, would stop later.
 */
static void revive(struct cluster *cluster, server_id id)
{
    const struct sim_server *server = &cluster->servers[id];
    if (server->process == NULL || server->asked_to_stop ||
        server->stop_reason.code != ERROR_NONE ||
        (server->server != NULL && has_failed(server->server)))
        cluster_restart(cluster, id);
}

static void end(void *context)
{
    struct chaos_fault *fault = context;
    fault->active = false;
    if (families[fault->kind]->end != NULL)
        families[fault->kind]->end(fault);
    chaos_links_update(fault);
    cluster_set down = chaos_struck(fault->plan, CHAOS_CRASH_ANY, CHAOS_STOP_ANY);
    chaos_each(fault->cluster, fault->struck & ~down, revive);
}

/* Also ends the faults that a scenario injected before the plan. */
static void put_right(struct cluster *cluster, server_id id)
{
    cluster_clock_rate(cluster, id, CLOCK_RATE_TRUE);
    cluster_disk(cluster, id, CLUSTER_DISK_HEAL, 0);
    shortages_end(&cluster->servers[id]);
    cluster_resume(cluster, id);
    revive(cluster, id);
    /* Whose disk is damaged and who has not noticed may still come to write there, and stop. */
    if (cluster->checks.servers[id].damaged)
        cluster_restart(cluster, id);
}

void chaos_heal(struct cluster *cluster)
{
    cluster_heal(cluster);
    chaos_each(cluster, cluster_all(cluster), put_right);
}

void chaos_carry_out(struct cluster *cluster, struct chaos_plan *plan)
{
    u64 now_ns = cluster_now_ns(cluster);
    for (u32 i = 0; i < plan->count; i++) {
        struct chaos_fault *fault = &plan->faults[i];
        if (fault->left_out)
            continue;
        fault->cluster = cluster;
        fault->plan = plan;
        fault->ends_ns = now_ns + fault->at_ns + fault->for_ns;
        rng_init(&fault->rng, fault->seed);
        cluster_at(cluster, now_ns + fault->at_ns, begin, fault);
        cluster_at(cluster, fault->ends_ns, end, fault);
    }
    cluster_run(cluster, chaos_plan_end_ns(plan));
    if (cluster->failed)
        return;
    chaos_heal(cluster);
    chaos_add_recovery_space(cluster);
}

void cluster_chaos(struct cluster *cluster, u64 duration_ns)
{
    struct chaos_plan plan;
    chaos_plan_init(&plan, rng_next(&cluster->fault_rng), duration_ns, &(struct chaos_scope){0});
    chaos_carry_out(cluster, &plan);
    chaos_plan_deinit(&plan);
}
