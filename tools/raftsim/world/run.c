/* run.c - advances a simulated cluster, and runs the final checks. See cluster.h. */
#include <inttypes.h>

#include "tools/lib/history/linearizability.h"
#include "tools/raftsim/play/scene_notes.h"
#include "tools/raftsim/world/inside.h"

/* In one instant of virtual time: more is no progress. */
enum { STEPS_AT_ONCE_MAX = 1000000 };

bool cluster_run_until(struct cluster *cluster, bool (*holds)(void *context), void *context,
                       u64 deadline_ns)
{
    struct world *world = &cluster->world;
    u64 instant = world->now_ns;
    u64 steps = 0;
    world_enter(world);
    for (;;) {
        struct process *ran = NULL;
        if (cluster_has_stopped(cluster))
            return false;
        if (cluster->failed)
            deadline_ns = u64_min(deadline_ns, cluster->plays_on_until_ns);
        if (holds != NULL && holds(context))
            return true;
        if (!world_step(world, deadline_ns, &ran))
            return false;
        if (ran != NULL && ran->server != SERVER_NONE) {
            scene_note_log(&cluster->servers[ran->server]);
            checks_ran(cluster, &cluster->servers[ran->server]);
        }
        steps = world->now_ns / NS_PER_MS == instant / NS_PER_MS ? steps + 1 : 0;
        instant = world->now_ns;
        if (steps > STEPS_AT_ONCE_MAX)
            cluster_fail(cluster, "no livelock", ran != NULL ? cluster_set_of(ran->server) : 0,
                         "a million steps in one millisecond: a thread is spinning");
    }
}

void cluster_run(struct cluster *cluster, u64 duration_ns)
{
    (void)cluster_run_until(cluster, NULL, NULL, cluster->world.now_ns + duration_ns);
}

/* Returns the violated property, or NULL. The oracle always reaches a verdict. The search sees only
 * what clients saw; it can refute that verdict, and explains a failure in terms of values. */
static const char *check_history(struct cluster *cluster, struct buffer *why)
{
    const struct linearizability_limits limits = {.steps_max = 20000 + 4 * cluster->history.count,
                                                  .joined_steps_max = 20000};
    const char *violated = oracle_verify(&cluster->checks.oracle, why);
    struct linearizability_result result;
    linearizability_check(&cluster->history, &limits, &result);
    if (result.verdict == NOT_LINEARIZABLE) {
        violated = "linearizability";
        buffer_append(why, result.text.data, result.text.size);
    }
    linearizability_result_deinit(&result);
    return violated;
}

bool cluster_is_linearizable(struct cluster *cluster, struct buffer *why)
{
    return check_history(cluster, why) == NULL;
}

void cluster_finish(struct cluster *cluster)
{
    if (cluster->failed || cluster->finished)
        return;
    cluster->finished = true;
    world_enter(&cluster->world);
    struct buffer why;
    buffer_init(&why);
    const char *violated = check_history(cluster, &why);
    if (violated != NULL)
        cluster_fail(cluster, violated, 0, "the client history is not linearizable:\n%.*s",
                     (int)why.size, (const char *)why.data);
    buffer_deinit(&why);
    acknowledged_finish(cluster);
}
