/* diverge.c - see diverge.h. */
#include "tools/raftsim/faults/diverge.h"

#include "server/kv/kv.h"
#include "server/replica/snapshots/repair.h"
#include "tools/raftsim/world/inside.h"

void cluster_diverge(struct cluster *cluster, server_id id)
{
    struct sim_server *server = &cluster->servers[id];
    if (server->server == NULL)
        return;
    u8 command[128];
    const u8 value = (u8)('0' + id);
    const struct kv_limits limits = {.key_bytes_max = 16, .value_bytes_max = 16};
    const struct kv_argument arguments[] = {{(const u8 *)"corrupt", 7}, {&value, 1}};
    const struct raft *raft = &server->server->raft;
    const struct machine_context context = {.id.index = raft->last_applied,
                                            .time_ns = log_time_at(&raft->log, raft->last_applied),
                                            .level = raft->configuration.feature};
    kv_command_encode(&limits, KV_SET, arguments, 2, command);
    story_note(cluster, id, "StateCorrupted");
    server->corrupted = true;
    struct process *before = process_enter(&cluster->world, server->process);
    struct machine *plain = kv_create(); /* the server's own operations are wrapped by checks */
    plain->ops->apply(server->server->machine, &context, command, kv_command_size(arguments, 2),
                      NULL);
    plain->ops->destroy(plain);
    (void)process_enter(&cluster->world, before);
}

void cluster_repair(struct cluster *cluster, server_id id)
{
    struct sim_server *server = &cluster->servers[id];
    const char *refusal = "it is not running";
    story_note(cluster, id, "RepairOrdered");
    if (server->server != NULL) {
        struct process *before = process_enter(&cluster->world, server->process);
        refusal = repair_begin(server->server);
        (void)process_enter(&cluster->world, before);
    }
    if (refusal != NULL)
        cluster_fail(cluster, "action", cluster_set_of(id), "repair %u: %s", id, refusal);
}

enum digest_verdict cluster_verdict(const struct cluster *cluster, server_id id)
{
    const struct server *server = cluster->servers[id].server;
    return server != NULL ? server->raft.divergence.own.verdict : DIGEST_UNVERIFIED;
}

void diverge_check(struct cluster *cluster, server_id id)
{
    enum digest_verdict verdict = cluster_verdict(cluster, id);
    if (verdict < DIGEST_DISPUTED)
        return;
    for (server_id other = 1; verdict == DIGEST_DISPUTED && other <= cluster->count; other++) {
        if (cluster->servers[other].corrupted)
            return;
    }
    cluster_fail(cluster, "state machine safety", cluster_set_of(id),
                 "server %u reports a divergence that was not injected", id);
}
