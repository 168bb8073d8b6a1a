/* chaos_pressure.c - small disks, and enough data for quotas and snapshots of several slices. */
#include <string.h>

#include "tools/raftsim/faults/chaos_fault.h"

enum { BULK_KEYS = 48, BULK_VALUE_BYTES = 3500, BULK_PIPELINE = 16 };

static void send_bulk(struct chaos_fault *fault, enum client_op op)
{
    if (cluster_has_guest(fault->cluster))
        return;
    struct client *client = cluster_client(fault->cluster, "bulk");
    char key[16];
    char value[BULK_VALUE_BYTES + 1] = "";
    const struct client_request request = {
        .op = op, .via = chaos_one(fault), .key = key, .value = value};
    if (!client_is_idle(client) && op == CLIENT_SET)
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
    bool small = fault->kind == CHAOS_DISK_SMALL;
    fault->struck =
        small && rng_chance(&fault->rng, 1, 2) ? chaos_some(fault) : cluster_members_now(cluster);
    chaos_constrain(fault);
    for (cluster_set rest = fault->struck; small && rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        u64 segment_bytes = cluster->servers[id].options.segment_bytes;
        cluster_disk(cluster, id, CLUSTER_DISK_SIZE,
                     rng_range(&fault->rng, segment_bytes * 5 / 2, segment_bytes * 8));
    }
    if (!small || rng_chance(&fault->rng, 1, 3))
        send_bulk(fault, CLIENT_SET);
}

static void pressure_end(struct chaos_fault *fault)
{
    cluster_set small = chaos_struck(fault->plan, CHAOS_DISK_SMALL, CHAOS_DISK_SMALL);
    for (cluster_set rest = fault->struck & ~small; rest != 0; rest &= rest - 1)
        cluster_disk(fault->cluster, cluster_set_first(rest), CLUSTER_DISK_SIZE, 0);
    send_bulk(fault, CLIENT_DEL);
    chaos_constrain(fault);
}

const struct chaos_family chaos_pressure = {pressure_begin, pressure_end};
