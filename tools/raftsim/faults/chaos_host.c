/* chaos_host.c - faults of processes, disks, resources and clocks. */
#include "tools/raftsim/faults/chaos_fault.h"

/* The servers of an ended fault that no other fault of its kind still affects. */
static cluster_set released(const struct chaos_fault *fault)
{
    return fault->struck & ~chaos_struck(fault->plan, fault->kind, fault->kind);
}

static server_id strike_one(struct chaos_fault *fault, bool leader)
{
    server_id id = leader ? chaos_leader(fault) : chaos_one(fault);
    fault->struck = cluster_set_of(id);
    return id;
}

/* ---- processes ---- */

static void outage_begin(struct chaos_fault *fault)
{
    enum chaos_kind kind = fault->kind;
    server_id id = strike_one(fault, kind == CHAOS_CRASH_LEADER || kind == CHAOS_KILL_LEADER);
    if (kind == CHAOS_CRASH_MANY)
        fault->struck = chaos_some(fault);
    if (kind == CHAOS_STOP_ANY)
        cluster_stop(fault->cluster, id);
    else if (kind == CHAOS_KILL_ANY || kind == CHAOS_KILL_LEADER)
        cluster_kill(fault->cluster, id);
    else
        chaos_each(fault->cluster, fault->struck, cluster_crash);
}

const struct chaos_family chaos_outage = {outage_begin, NULL};

static void at_write_begin(struct chaos_fault *fault)
{
    server_id id = strike_one(fault, rng_chance(&fault->rng, 1, 2));
    u32 writes = (u32)rng_range(&fault->rng, 1, 12);
    if (fault->kind == CHAOS_CRASH_AT_WRITE)
        cluster_crash_at_write(fault->cluster, id, writes);
    else
        cluster_kill_at_write(fault->cluster, id, writes);
}

static void at_write_end(struct chaos_fault *fault)
{
    if (released(fault) != 0)
        cluster_crash_at_write(fault->cluster, cluster_set_first(fault->struck), 0);
}

const struct chaos_family chaos_at_write = {at_write_begin, at_write_end};

static void restart_begin(struct chaos_fault *fault)
{
    cluster_restart(fault->cluster, strike_one(fault, false));
}

static void restart_end(struct chaos_fault *fault)
{
    if (fault->kind == CHAOS_KILL_THEN_CRASH)
        chaos_each(fault->cluster, fault->struck, cluster_crash);
}

const struct chaos_family chaos_restart = {restart_begin, restart_end};

static void pause_begin(struct chaos_fault *fault)
{
    cluster_pause(fault->cluster, strike_one(fault, fault->kind == CHAOS_PAUSE_LEADER));
}

static void pause_end(struct chaos_fault *fault)
{
    cluster_set paused = chaos_struck(fault->plan, CHAOS_PAUSE_ANY, CHAOS_PAUSE_LEADER);
    chaos_each(fault->cluster, fault->struck & ~paused, cluster_resume);
}

const struct chaos_family chaos_pause = {pause_begin, pause_end};

/* A leader takes entries that no other server gets, and is paused with their batch in flight. When
 * it resumes, one pile brings the next leader's term and entries, before the batch is durable. */
static void writing_resume(void *context)
{
    struct chaos_fault *fault = context;
    chaos_each(fault->cluster, fault->struck, cluster_resume);
}

static void writing_pause(void *context)
{
    struct chaos_fault *fault = context;
    chaos_each(fault->cluster, fault->struck, cluster_pause);
    fault->links.cut = false;
    chaos_links_update(fault);
    chaos_later(fault, fault->for_ns / 4 * 3, writing_resume);
}

static void writing_begin(struct chaos_fault *fault)
{
    cluster_disk(fault->cluster, strike_one(fault, true), CLUSTER_DISK_STALL, 0);
    chaos_links_isolate(fault, fault->struck);
    chaos_later(fault, rng_range(&fault->rng, 10, 80) * NS_PER_MS, writing_pause);
}

static void writing_end(struct chaos_fault *fault)
{
    pause_end(fault);
    if ((released(fault) & ~chaos_struck(fault->plan, CHAOS_DISK_STALL, CHAOS_DISK_STALL)) != 0)
        cluster_disk_end(fault->cluster, cluster_set_first(fault->struck), CLUSTER_DISK_STALL);
}

const struct chaos_family chaos_writing = {writing_begin, writing_end};

/* ---- disks ---- */

static const enum cluster_disk_fault disk_faults[] = {
    [CHAOS_DISK_SLOW] = CLUSTER_DISK_SLOW,           [CHAOS_DISK_SLOW_READS] = CLUSTER_DISK_READ,
    [CHAOS_DISK_STALL] = CLUSTER_DISK_STALL,         [CHAOS_DISK_SYNC_EIO] = CLUSTER_DISK_SYNC_EIO,
    [CHAOS_DISK_WRITE_EIO] = CLUSTER_DISK_WRITE_EIO, [CHAOS_DISK_FULL] = CLUSTER_DISK_WRITE_ENOSPC,
};

static void disk_begin(struct chaos_fault *fault)
{
    struct rng *rng = &fault->rng;
    u64 ms_max = 400;
    if (fault->kind == CHAOS_DISK_SLOW_READS)
        ms_max = rng_chance(rng, 1, 3) ? 4000 : 60;
    u64 time_ns = rng_range(rng, 1, ms_max) * NS_PER_MS;
    (void)strike_one(fault, rng_chance(rng, 1, 3));
    if (fault->kind == CHAOS_DISK_FULL && rng_chance(rng, 1, 3))
        fault->struck |= chaos_some(fault); /* disks of one size fill up together */
    for (cluster_set rest = fault->struck; rest != 0; rest &= rest - 1)
        cluster_disk(fault->cluster, cluster_set_first(rest), disk_faults[fault->kind], time_ns);
}

static void disk_end(struct chaos_fault *fault)
{
    for (cluster_set rest = released(fault); rest != 0; rest &= rest - 1)
        cluster_disk_end(fault->cluster, cluster_set_first(rest), disk_faults[fault->kind]);
}

const struct chaos_family chaos_disk = {disk_begin, disk_end};

/* ---- resources ---- */

static void shortage_begin(struct chaos_fault *fault)
{
    static const u64 nth_max[] = {
        [CLUSTER_MEMORY] = 400, [CLUSTER_THREADS] = 3, [CLUSTER_DESCRIPTORS] = 12};
    struct rng *rng = &fault->rng;
    server_id id = strike_one(fault, false);
    enum cluster_resource resource =
        (enum cluster_resource)rng_range(rng, 0, ARRAY_LENGTH(nth_max) - 1);
    u64 nth = rng_range(rng, 1, nth_max[resource]);
    cluster_exhaust(fault->cluster, id, resource, nth, rng_chance(rng, 1, 2));
    if (rng_chance(rng, 1, 3))
        cluster_restart(fault->cluster, id); /* so that startup runs out, too */
}

static void shortage_end(struct chaos_fault *fault)
{
    if (released(fault) != 0)
        shortages_end(&fault->cluster->servers[cluster_set_first(fault->struck)]);
}

const struct chaos_family chaos_shortage = {shortage_begin, shortage_end};

/* ---- clocks ---- */

static void clock_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    struct rng *rng = &fault->rng;
    server_id id = strike_one(fault, false);
    u32 rate = (u32)(rng_chance(rng, 1, 2) ? rng_range(rng, 95, 105) : rng_range(rng, 50, 200));
    if (fault->kind == CHAOS_CLOCK_JUMP)
        cluster_clock_jump(cluster, id, ((i64)rng_range(rng, 0, 7200) - 3600) * (i64)NS_PER_S);
    else
        cluster_clock_rate(cluster, id,
                           cluster->config.clocks_are_fair ? 990000 + rate * 100 : rate * 10000);
}

static void clock_end(struct chaos_fault *fault)
{
    if (fault->kind == CHAOS_CLOCK_RATE && released(fault) != 0)
        cluster_clock_rate(fault->cluster, cluster_set_first(fault->struck), CLOCK_RATE_TRUE);
}

const struct chaos_family chaos_clock = {clock_begin, clock_end};
