/* dates.c - see dates.h. */
#include "tools/raftsim/checks/dates.h"

#include "tools/raftsim/checks/checks_see.h"

/* The leader advances reported dates by its own clock, which chaos runs at up to twice the rate
 * for over a minute. Wall clocks jump by up to an hour. */
#define TOLERANCE_NS (90 * NS_PER_S)

/* The guarantee allows a step back of at least this much. */
enum { SET_BACK_US_MIN = 250000 };

void checks_date(const struct sim_server *server, const struct machine_context *context,
                 u64 date_ns)
{
    struct cluster *cluster = server->cluster;
    /* After a membership change or a recovery, the entry's voters are not known here. */
    if (date_ns == 0 || context->level < FEATURE_REFUSALS || cluster->members.requested ||
        cluster->checks.base != 0 || server->stray)
        return;
    u32 reached = 0;
    for (server_id id = 1; id <= cluster->config.servers; id++) {
        const struct sim_server *voter = &cluster->servers[id];
        u64 latest_ns = SIM_WALL_BEGIN_NS + (u64)voter->wall_offset_ns_max +
                        skewed_clock_local_ns(&voter->clock, cluster->world.now_ns);
        reached += date_ns <= latest_ns + TOLERANCE_NS;
    }
    if (reached * 2 <= cluster->config.servers)
        cluster_fail(cluster, "dates follow the majority", cluster_set_of(server->id),
                     "entry " U64 " carries a date that only %u of %u clocks have reached",
                     context->id.index, reached, cluster->config.servers);
}

void checks_stamp(const struct sim_server *server, const struct machine_context *context,
                  u64 stamp_us)
{
    struct acknowledged *seen = &server->cluster->checks.acknowledged;
    if (stamp_us == 0 || context->level < FEATURE_REFUSALS || server->stray)
        return;
    checks_date(server, context, stamp_us * NS_PER_US);
    if (context->id.term == seen->stamp_term && stamp_us <= seen->stamp_us &&
        seen->stamp_us - stamp_us < SET_BACK_US_MIN)
        cluster_fail(server->cluster, "dates rise in log order", cluster_set_of(server->id),
                     "entry " U64 " carries a date " U64 " us before the previous one of its term",
                     context->id.index, seen->stamp_us - stamp_us);
    seen->stamp_us = stamp_us;
    seen->stamp_term = context->id.term;
}

/* No clock has shown a later date, and no leader has extrapolated one. */
static u64 latest_date_ns(const struct cluster *cluster)
{
    u64 offset_ns = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        offset_ns = u64_max(offset_ns, (u64)cluster->servers[id].wall_offset_ns_max);
    return SIM_WALL_BEGIN_NS + offset_ns +
           skewed_clock_local_ns(&cluster->checks.fastest, cluster->world.now_ns);
}

/* The real outage is the time since the last anchor that the log had not counted. */
static void check_skip(const struct sim_server *server, const struct machine_context *context,
                       struct machine_anchor anchor)
{
    u64 passed_ns = latest_date_ns(server->cluster) - anchor.date_ms * NS_PER_MS;
    u64 counted_ns = context->time_ns - context->skipped_ns - anchor.time_ns;
    u64 outage_ns = anchor.date_ms != 0 ? passed_ns - u64_min(passed_ns, counted_ns) : 0;
    if (context->skipped_ns > outage_ns + NS_PER_MS)
        cluster_fail(server->cluster, "valid log time", cluster_set_of(server->id),
                     "entry " U64 " skips " U64 " ms, but the outage lasted at most " U64 " ms",
                     context->id.index, context->skipped_ns / NS_PER_MS, outage_ns / NS_PER_MS);
}

bool checks_had_wrong_clock(const struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *server = &cluster->servers[id];
        if (server->wall_offset_ns_max != 0 || server->wall_offset_ns_min != 0 ||
            server->had_wrong_rate)
            return true;
    }
    return false;
}

void checks_outage(const struct sim_server *server, const struct machine *machine,
                   const struct machine_context *context)
{
    struct cluster *cluster = server->cluster;
    if (context->skipped_ns == 0)
        return;
    if (checks_had_wrong_clock(cluster))
        cluster->checks.skipped_ns += context->skipped_ns;
    check_skip(server, context, server->witness.inner->anchor(machine));
    if (context->skipped_ns <= cluster->world.now_ns + TOLERANCE_NS || cluster->members.requested ||
        cluster->checks.base != 0 || server->stray)
        return;
    u32 jumped = 0;
    for (server_id id = 1; id <= cluster->config.servers; id++) {
        const struct sim_server *voter = &cluster->servers[id];
        jumped += voter->wall_offset_ns_max != 0 || voter->clock.wall_offset_ns != 0;
    }
    if (jumped * 2 < cluster->config.servers)
        cluster_fail(cluster, "dates follow the majority", cluster_set_of(server->id),
                     "entry " U64 " skips an outage of " U64 " s, but only %u clocks have jumped",
                     context->id.index, context->skipped_ns / NS_PER_S, jumped);
}
