/* chaos_damage.c - faults that corrupt what a disk holds, on a minority at most. */
#include "tools/raftsim/faults/chaos_fault.h"

static enum cluster_damage flip_or_unreadable(struct rng *rng)
{
    return rng_chance(rng, 1, 2) ? CLUSTER_FLIP : CLUSTER_UNREADABLE;
}

/* The place may be gone from the disk by now. */
static void damage_place(struct cluster *cluster, server_id id, enum cluster_damage damage,
                         enum cluster_place place, u64 index)
{
    bool any = cluster_disk_damage(cluster, id, damage, place, index);
    (void)any;
}

/* One entry, often one of the last; or any byte; or, on a stopped server, an entry's segment. */
static void damage_log(struct cluster *cluster, server_id id, bool runs_on, struct rng *rng)
{
    enum cluster_damage damage = flip_or_unreadable(rng);
    u64 last = cluster_last_index(cluster, id);
    u64 count = checks_slot(&cluster->checks, last);
    u64 index =
        count > 0 ? last - rng_range(rng, 0, (count - 1) / (rng_chance(rng, 1, 2) ? 1 : 8)) : 1;
    u64 bytes = cluster_log_used_bytes(cluster, id);
    if (rng_chance(rng, 1, 2) || bytes == 0)
        damage_place(cluster, id, !runs_on && rng_chance(rng, 1, 3) ? CLUSTER_ZERO : damage,
                     CLUSTER_LOG, index);
    else
        damage_place(cluster, id, damage, CLUSTER_LOG_BYTE, rng_range(rng, 0, bytes - 1));
}

static server_id struck_server(const struct chaos_fault *fault)
{
    return (server_id)__builtin_ctzll(fault->struck);
}

/* The rest of DAMAGE_CUT_OFF: the power goes, and one of the entries that nobody else may have is
 * damaged; it starts, and ends again at some write, or a while later. */
static void damage_uncommitted(void *context)
{
    const struct chaos_fault *fault = context;
    struct cluster *cluster = fault->cluster;
    server_id id = struck_server(fault);
    u64 last = cluster_last_index(cluster, id);
    u64 commit = cluster_commit_index(cluster, id);
    struct rng rng;
    rng_init(&rng, fault->seed + 1);
    cluster_crash(cluster, id);
    if (chaos_may_damage(cluster, id) && last > 0)
        damage_place(cluster, id, flip_or_unreadable(&rng), CLUSTER_LOG,
                     last > commit ? rng_range(&rng, commit + 1, last) : last);
    cluster_restart(cluster, id);
    if (rng_chance(&rng, 1, 2))
        cluster_crash_at_write(cluster, id, (u32)rng_range(&rng, 1, 20));
}

/* Waits until an entry has been on the disk for over a second, during which the server and its disk
 * have worked. Then the power fails, and the disk forgets that entry and all after it. */
static void lose_old_writes(void *context)
{
    enum { POLL_MS = 25, AGE_MS = 1300 };
    struct chaos_fault *fault = context;
    struct cluster *cluster = fault->cluster;
    server_id id = struck_server(fault);
    const struct sim_server *server = &cluster->servers[id];
    const struct disk *disk = &server->disk;
    u64 now_ns = skewed_clock_local_ns(&server->clock, cluster->world.now_ns);
    if (!cluster_is_live(cluster, id) || disk->stalled || disk->slow_ns != 0 || disk->mib_ns != 0 ||
        disk->sync_fails || disk->write_fails || server->stray || server->swapped ||
        server->server->raft.log.durable_index < fault->synced_index) {
        fault->synced_index = 0;
    } else if (fault->synced_index == 0 || fault->incarnation != server->incarnation) {
        fault->synced_index = server->server->raft.log.durable_index;
        fault->synced_ns = now_ns;
        fault->incarnation = server->incarnation;
    } else if (now_ns > fault->synced_ns + AGE_MS * NS_PER_MS) {
        cluster_crash(cluster, id);
        if (chaos_may_damage(cluster, id))
            damage_place(cluster, id, CLUSTER_ZERO_END, CLUSTER_LOG, fault->synced_index);
        return;
    }
    chaos_later(fault, POLL_MS * NS_PER_MS, lose_old_writes);
}

/* Whole segments can be lost after any stop, and the latest writes after a clean one. */
static void lose_log_end(void *context)
{
    const struct chaos_fault *fault = context;
    struct cluster *cluster = fault->cluster;
    server_id id = struck_server(fault);
    struct rng rng;
    rng_init(&rng, fault->seed + 1);
    enum cluster_damage damage = rng_chance(&rng, 1, 2) ? CLUSTER_DELETE_END : CLUSTER_EMPTY_END;
    if (cluster->servers[id].disk.stopped_cleanly && rng_chance(&rng, 1, 2))
        damage = CLUSTER_ZERO_END;
    cluster_crash(cluster, id);
    u64 last = cluster_last_index(cluster, id);
    if (chaos_may_damage(cluster, id))
        damage_place(cluster, id, damage, CLUSTER_LOG, last - u64_min(last, rng_range(&rng, 0, 8)));
}

static void crash_and_restart(void *context)
{
    const struct chaos_fault *fault = context;
    cluster_crash(fault->cluster, struck_server(fault));
    cluster_restart(fault->cluster, struck_server(fault));
}

static void take_snapshot(void *context)
{
    const struct chaos_fault *fault = context;
    cluster_take_snapshot(fault->cluster, struck_server(fault));
}

static void damage_begin(struct chaos_fault *fault)
{
    static const enum cluster_damage any[] = {CLUSTER_FLIP, CLUSTER_UNREADABLE, CLUSTER_TEAR,
                                              CLUSTER_REMOVE};
    struct cluster *cluster = fault->cluster;
    struct rng *rng = &fault->rng;
    server_id id = chaos_one(fault);
    server_id leader = cluster_leader(cluster);
    if (leader != SERVER_NONE && rng_chance(rng, 1, fault->kind >= CHAOS_DAMAGE_CUT_OFF ? 1 : 4))
        id = leader;
    fault->struck = cluster_set_of(id);
    if (fault->kind == CHAOS_DAMAGE_NEEDED) { /* a follower falls behind the leader's snapshot */
        chaos_links_isolate(fault, cluster_set_of(chaos_other(fault, id)));
        chaos_later(fault, fault->for_ns / 4 * 3, take_snapshot);
        return;
    }
    if (fault->kind == CHAOS_DAMAGE_CUT_OFF) {
        chaos_links_isolate(fault, fault->struck);
        chaos_later(fault, fault->for_ns / 3, damage_uncommitted);
        chaos_later(fault, fault->for_ns / 3 * 2, crash_and_restart);
        return;
    }
    if (fault->kind == CHAOS_DAMAGE_LOG && rng_chance(rng, 1, 3)) {
        if (rng_chance(rng, 1, 2))
            cluster_stop(cluster, id);
        chaos_later(fault, fault->for_ns / 4 * 3, lose_log_end);
        return;
    }
    if (fault->kind == CHAOS_DAMAGE_LOG && fault->for_ns > 3 * NS_PER_S / 2 &&
        rng_chance(rng, 1, 2)) {
        lose_old_writes(fault);
        return;
    }
    /* A server that runs finds out when it reads, or at its next start. */
    bool runs_on = fault->kind == CHAOS_DAMAGE_LOG && rng_chance(rng, 1, 3);
    if (!runs_on)
        cluster_crash(cluster, id);
    if (fault->kind == CHAOS_DAMAGE_SLOT)
        damage_place(cluster, id, flip_or_unreadable(rng), CLUSTER_SLOT, 0);
    else if (fault->kind == CHAOS_DAMAGE_LOG && chaos_may_damage(cluster, id))
        damage_log(cluster, id, runs_on, rng);
    else if (fault->kind == CHAOS_DAMAGE_SNAPSHOT && chaos_may_damage(cluster, id))
        damage_place(cluster, id, any[rng_range(rng, 0, ARRAY_LENGTH(any) - 1)], CLUSTER_SNAPSHOT,
                     0);
    if (fault->kind != CHAOS_DAMAGE_SPARE)
        return;
    damage_place(cluster, id, flip_or_unreadable(rng), CLUSTER_SPARE, 0);
    cluster_restart(cluster, id);
    chaos_later(fault, fault->for_ns / 2, take_snapshot);
}

static void damage_end(struct chaos_fault *fault)
{
    server_id id = struck_server(fault);
    if (fault->kind == CHAOS_DAMAGE_NEEDED && chaos_may_damage(fault->cluster, id))
        damage_place(fault->cluster, id, flip_or_unreadable(&fault->rng), CLUSTER_SNAPSHOT, 0);
    if (fault->kind == CHAOS_DAMAGE_SPARE)
        cluster_crash(fault->cluster, struck_server(fault));
}

const struct chaos_family chaos_damage = {damage_begin, damage_end};
