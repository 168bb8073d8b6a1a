/* chaos_backup.c - takes a backup during the faults, and restores it after the run.
 *
 * The restore loses acknowledged writes by design, so the model returns to the backup as well. The
 * ledger does not: an operation after the restore must still get a higher index than all before. */
#include <inttypes.h>

#include "common/clock.h"
#include "tools/raftsim/faults/chaos_fault.h"

enum { BACKUP_ONE_IN = 10, RETRY_MS = 7, RETRIED_SEQUENCES = 3, RETRIES_IN_FLIGHT = 8 };

/* Whether the leader's directory holds exactly the entries that the model has applied. A server
 * that crashed within a step may have applied entries that were never seen to be committed. */
static bool matches_model(const struct cluster *cluster, server_id leader)
{
    const struct checks *checks = &cluster->checks;
    u64 index = checks->committed_count;
    return leader != SERVER_NONE && cluster_has_everything(cluster, leader) &&
           cluster_last_index(cluster, leader) == index &&
           cluster_applied_index(cluster, leader) == index &&
           checks->acknowledged.passed <= index && checks->oracle.quota_index <= index;
}

static void take(void *context)
{
    struct chaos_backup *backup = context;
    struct cluster *cluster = backup->cluster;
    server_id id = cluster_leader(cluster);
    if (cluster->finished)
        return;
    if (cluster_is_misplaced(cluster) || !matches_model(cluster, id)) {
        cluster_at(cluster, cluster_now_ns(cluster) + RETRY_MS * NS_PER_MS, take, backup);
        return;
    }
    story_note(cluster, id, "BackupTaken");
    backup->directory = disk_copy_take(&cluster->servers[id].disk);
    backup->entry_count = cluster->checks.oracle.entry_count;
    backup->quota = cluster->checks.oracle.quota;
    backup->restores = rng_range(&backup->rng, 1, 2);
}

void chaos_backup_init(struct chaos_backup *backup, struct cluster *cluster, u64 duration_ns)
{
    *backup = (struct chaos_backup){.cluster = cluster};
    rng_init(&backup->rng, world_stream(&cluster->world, "backup", 0));
    if (!cluster_has_guest(cluster) && rng_chance(&backup->rng, 1, BACKUP_ONE_IN))
        cluster_at(cluster, rng_range(&backup->rng, 0, duration_ns), take, backup);
}

void chaos_backup_deinit(struct chaos_backup *backup)
{
    disk_copy_destroy(backup->directory);
}

/* New numbers come from the clock, and are guaranteed to rise only if it is correct. After an
 * earlier recovery, that means not behind the clock that was used then. */
static bool is_clock_ahead(struct cluster *cluster, server_id id)
{
    struct process *before = process_enter(&cluster->world, cluster->servers[id].process);
    u64 wall_us = clock_wall_ns() / NS_PER_US;
    (void)process_enter(&cluster->world, before);
    return wall_us > cluster->checks.committed_count;
}

/* Clients from before the backup return. Their sessions must still have the cached replies. */
static void retry_in_sessions(struct cluster *cluster, server_id via)
{
    const struct model *model = &cluster->checks.acknowledged.model;
    struct client *client = cluster_client(cluster, "restored");
    client_pipeline(client, RETRIES_IN_FLIGHT); /* one at a time is too slow on some networks */
    for (u32 i = 0; i < model->session_count; i++) {
        for (u32 sequence = 1; sequence <= RETRIED_SEQUENCES; sequence++) {
            char line[64];
            (void)snprintf(line, sizeof(line), "raft.do %" PRIu64 " %u incr counter",
                           model->sessions[i].id, sequence);
            client_send(client,
                        &(struct client_request){.op = CLIENT_COMMAND, .via = via, .key = line});
        }
    }
}

bool chaos_backup_restore(struct chaos_backup *backup)
{
    struct cluster *cluster = backup->cluster;
    server_id id = cluster_pick(&backup->rng, cluster_voters(cluster));
    if (backup->restores == 0 || cluster->failed || !clients_are_idle(cluster) ||
        !is_clock_ahead(cluster, id) || !cluster_recover(cluster, id, CLUSTER_RESTORE))
        return false;
    backup->restores--;
    story_note(cluster, id, "BackupPutBack");
    disk_copy_put_back(&cluster->servers[id].disk, backup->directory); /* before it runs */
    oracle_rewind(cluster, backup->entry_count, &backup->quota);
    cluster->skips_search = true; /* the search knows no lost writes */
    cluster->finished = false;
    retry_in_sessions(cluster, id);
    return true;
}
