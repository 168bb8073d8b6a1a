/* look_status.c - what the servers would say of themselves, if somebody asked them at this moment
 * as raftctl asks real ones. */
#include <stdio.h>

#include "common/clock.h"
#include "server/clients/commands/status_text.h"
#include "server/peers/faults.h"
#include "server/replica/reporting/status.h"
#include "server/status/health.h"
#include "tools/raftsim/world/inside.h"

enum { STALL_MS = 500 }; /* as the watcher of a real server has it */

static const char *silence_of(const struct sim_server *server)
{
    switch (server->state) {
    case PROCESS_OFF:
        return "it was never started";
    case PROCESS_PAUSED:
        return "it is paused";
    case PROCESS_DEAD:
        return "it was killed, or has crashed";
    case PROCESS_STOPPED:
        return server->stop_reason.code != ERROR_NONE ? server->stop_reason.text : "it was stopped";
    case PROCESS_RUNNING:
        break;
    }
    return server->server == NULL ? "it is opening its directory" : NULL;
}

/* A real one has a watcher that tells this. */
static void take_stall(struct server *server, u64 now_ns, struct server_status *status)
{
    u64 since_ns = atomic_load(&server->liveness.disk_ns);
    if (since_ns == 0 || now_ns < since_ns + STALL_MS * NS_PER_MS)
        return;
    status->head.parts |= STATUS_STALL;
    status->raft_stalled_on = "disk";
    status->raft_stalled_ms = status->raft_status_age_ms = (now_ns - since_ns) / NS_PER_MS;
}

static void take_world(const struct cluster *cluster, server_id id, struct health_world *world)
{
    for (server_id other = 1; other <= cluster->count; other++) {
        const struct link *link = cluster_link(cluster, id, other);
        bool is_cut = link->cut || cluster_link(cluster, other, id)->cut;
        if (other != id && link->connected && !is_cut &&
            cluster->servers[other].state != PROCESS_DEAD)
            world->connected[world->connected_count++] = other;
        if (other != id && link->cut && cluster_set_has(cluster_members_now(cluster), other))
            world->unreachable[world->unreachable_count++] = other;
    }
}

/* In the words of raftctl fault. */
static void take_faults(const struct cluster *cluster, server_id id, struct buffer *to)
{
    struct faults faults = {.count = 0};
    for (server_id other = 1; other <= cluster->count && faults.count < SERVERS_MAX; other++) {
        const struct link *link = cluster_link(cluster, id, other);
        struct link_fault fault = {.to = other,
                                   .cut = link->cut,
                                   .loss = link->loss_ppm,
                                   .duplicate = link->duplicate_ppm,
                                   .reorder = link->reorder_ppm,
                                   .corrupt = link->corrupt_ppm};
        if (other != id && cluster_set_has(cluster_all(cluster), other) && fault_is_any(&fault))
            faults.links[faults.count++] = fault;
    }
    faults_format(&faults, to);
}

const char *cluster_ask(struct cluster *cluster, server_id id, struct cluster_answers *answers)
{
    struct sim_server *of = &cluster->servers[id];
    const char *silence = silence_of(of);
    if (silence != NULL)
        return silence;
    struct process *before = process_enter(&cluster->world, of->process);
    struct server_status status;
    struct health health;
    struct health_world world = {.connected_count = 0};
    server_take_status(of->server, of->server->lead, &status);
    take_stall(of->server, clock_monotonic_ns(), &status);
    take_world(cluster, id, &world);
    health_judge(&status, &world, &health);
    status_write(&status, &answers->info);
    health_write(&health, &answers->health);
    take_faults(cluster, id, &answers->faults);
    (void)process_enter(&cluster->world, before);
    return NULL;
}

bool cluster_is_paper(const struct cluster *cluster)
{
    return cluster->config.paper;
}
