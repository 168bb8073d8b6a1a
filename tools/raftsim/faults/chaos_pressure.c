/* chaos_pressure.c - small disks, and enough data for quotas and snapshots of several slices. */
#include <string.h>

#include "common/feature.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/faults/chaos_fault.h"

enum { BULK_VALUE_BYTES = 3500, BULK_PIPELINE = 16, BULK_ROUNDS_MAX = 8, FEW_COMMANDS = 3000 };

#define LARGEST_WRITE_BYTES (13 * KIB) /* a dense HyperLogLog */
#define SESSIONS_BYTES      (16 * KIB) /* with their replies, and the cached scripts */
#define SIZING_PERIOD_NS    (10 * NS_PER_MS)

/* All disks grow, because the health checks excuse a server with a smaller one. */
static void enlarge_disks(struct cluster *cluster, u64 bytes)
{
    for (server_id id = 1; id <= cluster->count && bytes != 0; id++) {
        struct disk *disk = &cluster->servers[id].disk;
        if (disk->size == 0)
            continue;
        disk->size += bytes;
        story_note(cluster, id, "disk enlarged");
    }
}

/* The quota that "Disk quota" in docs/specification.md asks for. A deleted key leaves a record
 * of 16 bytes. */
static u64 documented_share_bytes(u64 commands)
{
    return 4 * (LARGEST_WRITE_BYTES + SESSIONS_BYTES + u64_min(commands / 8 * 16, 304 * KIB));
}

/* Whether a snapshot may exceed its reserve (server/storage/budget.h), on disks that no fault has
 * resized. */
static bool disks_are_outgrown(const struct cluster *cluster)
{
    u64 state_bytes = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        const struct sim_server *host = &cluster->servers[id];
        if (!sim_disk_is_adequate(host))
            return false;
        const struct quota_usage *usage = host->server != NULL ? &host->server->raft.usage : NULL;
        if (usage != NULL)
            state_bytes = u64_max(state_bytes, usage->used_bytes + usage->uncounted_bytes);
    }
    return state_bytes > sim_disk_share_bytes(&cluster->servers[1]) / 4 * 5;
}

struct sizing {
    struct cluster *cluster;
    u64 documented_share_bytes;
};

/* Disks below the documented size put more pressure on the servers, so they grow only when they
 * must. The new size is independent of what the servers report. */
static void grow_when_outgrown(void *context)
{
    const struct sizing *sizing = context;
    struct cluster *cluster = sizing->cluster;
    u64 share = u64_min(sim_disk_share_bytes(&cluster->servers[1]), sizing->documented_share_bytes);
    if (disks_are_outgrown(cluster))
        enlarge_disks(cluster, 3 * (sizing->documented_share_bytes - share));
    else
        cluster_at(cluster, cluster->world.now_ns + SIZING_PERIOD_NS, grow_when_outgrown, context);
}

void chaos_size_disks(struct cluster *cluster, const struct chaos_plan *plan, u64 commands)
{
    static const u64 shares[] = {52 * KIB, 64 * KIB, 96 * KIB, 256 * KIB};
    struct rng rng;
    rng_init(&rng, world_stream(&cluster->world, "disk sizes", 0));
    u32 level = cluster->config.feature;
    if (!rng_chance(&rng, 1, 3) || cluster_has_guest(cluster) || cluster->config.plain_machine ||
        cluster->config.has_large_values || (level != 0 && level < FEATURE_QUOTAS))
        return;
    u64 segment_bytes = cluster->servers[1].options.segment_bytes;
    u64 share = shares[rng_range(&rng, 0, ARRAY_LENGTH(shares) - 1)];
    for (u32 i = 0; i < plan->count; i++) { /* recovery from corruption needs a further segment */
        if (plan->faults[i].kind >= CHAOS_DAMAGE_LOG && plan->faults[i].kind <= CHAOS_DAMAGE_NEEDED)
            share = u64_max(share, 2 * segment_bytes);
    }
    if (commands > FEW_COMMANDS) /* a follower with a smaller log may not keep up */
        share = u64_max(share, documented_share_bytes(commands));
    char text[24];
    (void)snprintf(text, sizeof(text), "%llu", (unsigned long long)segment_bytes);
    for (server_id id = 1; id <= cluster->count; id++) {
        struct error error;
        ASSERT(cluster_configure(cluster, id, "segment-bytes", text, &error) == ERROR_NONE);
        cluster_disk(cluster, id, CLUSTER_DISK_SIZE, 2 * segment_bytes + 3 * share);
    }
    struct sizing *sizing = sim_alloc(sizeof(*sizing));
    *sizing = (struct sizing){cluster, documented_share_bytes(commands)};
    cluster_keep(cluster, sizing);
    grow_when_outgrown(sizing);
}

bool chaos_has_sized_disks(const struct cluster *cluster)
{
    return cluster->servers[1].disk.size != 0 && cluster->servers[1].disk.planned;
}

bool chaos_allows_backlogs(const struct cluster *cluster)
{
    return cluster->ports == NULL && !cluster_has_guest(cluster) && !chaos_has_sized_disks(cluster);
}

void chaos_add_recovery_space(struct cluster *cluster)
{
    u64 bytes = 0;
    for (server_id id = 1; id <= cluster->count; id++) {
        struct disk *disk = &cluster->servers[id].disk;
        u64 segment_bytes = cluster->servers[id].options.segment_bytes;
        if (disk->log_corruptions > 1 && vfs_free_bytes(&disk->vfs) < segment_bytes)
            bytes = u64_max(bytes, (disk->log_corruptions - 1) * segment_bytes);
    }
    enlarge_disks(cluster, bytes);
}

static void send_bulk(struct chaos_fault *fault, enum client_op op)
{
    if (cluster_has_guest(fault->cluster))
        return;
    struct client *client = cluster_client(fault->cluster, "bulk");
    char key[16];
    char value[BULK_VALUE_BYTES + 1] = "";
    const struct client_request request = {
        .op = op, .via = chaos_one(fault), .key = key, .value = value};
    const struct quota *quota = &fault->cluster->checks.acknowledged.model.quota;
    bool unguarded = chaos_has_sized_disks(fault->cluster) && quota_disk_limit(quota) == UINT64_MAX;
    if ((!client_is_idle(client) || unguarded) && op == CLIENT_SET)
        return;
    /* Further rounds of deletes add nothing, and would outlast the time that a run has to settle.
     */
    if (client_queued_count(client) >= BULK_ROUNDS_MAX * BULK_KEYS)
        return;
    if (op == CLIENT_SET)
        memset(value, 'x', BULK_VALUE_BYTES);
    client->unrecorded = true; /* the history expands FLUSHALL to the load's keys only */
    client_pipeline(client, BULK_PIPELINE);
    for (u32 i = 0; i < BULK_KEYS; i++) {
        (void)snprintf(key, sizeof(key), "bulk%u", i);
        client_send(client, &request);
    }
}

static void pressure_begin(struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    bool small = fault->kind == CHAOS_DISK_SMALL && !chaos_has_sized_disks(cluster);
    fault->struck =
        small && rng_chance(&fault->rng, 1, 2) ? chaos_some(fault) : cluster_members_now(cluster);
    chaos_constrain(fault);
    for (cluster_set rest = fault->struck; small && rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        u64 segment_bytes = cluster->servers[id].options.segment_bytes;
        cluster_disk(cluster, id, CLUSTER_DISK_SIZE,
                     rng_range(&fault->rng, segment_bytes * 5 / 2, segment_bytes * 8));
        cluster->servers[id].disk.planned = false;
    }
    if (!small || rng_chance(&fault->rng, 1, 3))
        send_bulk(fault, CLIENT_SET);
}

static void pressure_end(struct chaos_fault *fault)
{
    cluster_set small = chaos_struck(fault->plan, CHAOS_DISK_SMALL, CHAOS_DISK_SMALL);
    if (chaos_has_sized_disks(fault->cluster))
        small = fault->struck;
    for (cluster_set rest = fault->struck & ~small; rest != 0; rest &= rest - 1)
        cluster_disk(fault->cluster, cluster_set_first(rest), CLUSTER_DISK_SIZE, 0);
    send_bulk(fault, CLIENT_DEL);
    chaos_constrain(fault);
}

const struct chaos_family chaos_pressure = {pressure_begin, pressure_end};
