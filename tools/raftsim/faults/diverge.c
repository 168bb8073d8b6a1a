/* diverge.c - see diverge.h. */
#include "tools/raftsim/faults/diverge.h"

#include "server/kv/kv.h"
#include "server/replica/snapshots/repair.h"
#include "tools/raftsim/checks/availability.h"
#include "tools/raftsim/checks/checks_see.h"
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
    server->corruption_reported = false;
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
        refusal = repair_begin(server->server, cluster_verdict(cluster, id) == DIGEST_DISPUTED);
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

static u64 term_bit(u64 term)
{
    return (u64)1 << term % 64;
}

void diverge_sent_snapshot(struct cluster *cluster, server_id from, const struct message *request)
{
    if (request->to > cluster->count || !availability_is_corrupt(cluster, from))
        return;
    struct sim_server *receiver = &cluster->servers[request->to];
    receiver->corrupted = true;
    receiver->corruption_reported = false;
    receiver->wrong_snapshot_terms |= term_bit(request->term);
    if (cluster_verdict(cluster, from) < DIGEST_DISPUTED)
        cluster->checks.trusts_wrong_state = true;
}

void diverge_note_repair(struct cluster *cluster, server_id id)
{
    const struct sim_server *server = &cluster->servers[id];
    if (server->server == NULL)
        return;
    const struct server_repair *repair = &server->server->repair;
    /* A lifted verdict also resets the phase, even that of a failed repair. */
    if (repair->kind == REPAIR_FORCED && repair->phase == REPAIR_NONE &&
        cluster_verdict(cluster, id) >= DIGEST_DISPUTED &&
        (server->wrong_snapshot_terms & term_bit(repair->term)) != 0)
        cluster->checks.trusts_wrong_state = true;
}

static bool is_known_wrong(const struct cluster *cluster, const struct sim_server *server)
{
    const struct checks *checks = &cluster->checks;
    u64 slot = checks_slot(checks, server->server->raft.last_applied);
    return slot < checks->digest_capacity && checks->digests[slot] != 0 &&
           checks->digests[slot] != checks_state_digest(server);
}

static void check_alarm_lasts(struct cluster *cluster, struct sim_server *server)
{
    enum digest_verdict verdict = cluster_verdict(cluster, server->id);
    server->corruption_reported |= verdict >= DIGEST_DISPUTED;
    if (server->corruption_reported && verdict == DIGEST_AGREES &&
        !cluster->checks.removed_member && !cluster->checks.trusts_wrong_state &&
        is_known_wrong(cluster, server))
        cluster_fail(cluster, "state machine safety", cluster_set_of(server->id),
                     "server %u has cleared its divergence alarm, but its state is still wrong",
                     server->id);
}

/* A verdict that follows from a removal can reach a server before the removal does. */
static void note_removals(struct cluster *cluster, const struct server *server)
{
    for (server_id id = 1; server != NULL && id <= cluster->count; id++)
        cluster->checks.removed_member |=
            configuration_has_removed(&server->raft.configuration, id);
}

void diverge_check(struct cluster *cluster, server_id id)
{
    struct sim_server *server = &cluster->servers[id];
    note_removals(cluster, server->server);
    enum digest_verdict verdict = cluster_verdict(cluster, id);
    if (verdict == DIGEST_DIVERGED && cluster->checks.trusts_wrong_state)
        server->corrupted = true; /* outvoted, so it no longer counts as intact */
    if (server->corrupted)
        check_alarm_lasts(cluster, server);
    if (server->corrupted || verdict < DIGEST_DISPUTED)
        return;
    for (server_id other = 1; verdict == DIGEST_DISPUTED && other <= cluster->count; other++) {
        if (cluster->servers[other].corrupted)
            return;
    }
    cluster_fail(cluster, "state machine safety", cluster_set_of(id),
                 "server %u reports a divergence that was not injected", id);
}

bool diverge_blocks_progress(const struct cluster *cluster)
{
    u32 diverged = 0;
    bool needs_snapshot = false;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (!cluster->servers[id].corrupted || cluster_verdict(cluster, id) != DIGEST_DIVERGED)
            continue;
        struct entry_id base = cluster->servers[id].server->raft.log.base;
        diverged++;
        for (server_id other = 1; other <= cluster->count; other++) {
            const struct server *peer = cluster->servers[other].server;
            needs_snapshot |= peer != NULL && peer->raft.log.base.index < base.index &&
                              !log_holds(&peer->raft.log, base);
        }
    }
    return (diverged > 1 || needs_snapshot) && availability_majority(cluster) == 0;
}
