/* recovery.c - raftd --restore and --force-new-cluster, on a simulated disk. */
#include <inttypes.h>

#include "common/clock.h"
#include "server/library/last_copy.h"
#include "server/rules/membership/bootstrap.h"
#include "tools/raftsim/world/inside.h"

void members_configuration(cluster_set voters, struct configuration *configuration)
{
    struct error error = {0};
    *configuration = (struct configuration){0};
    for (; voters != 0; voters &= voters - 1) {
        server_id id = cluster_set_first(voters);
        char peer[32];
        char client[32];
        (void)snprintf(peer, sizeof(peer), "sim-%u:7000", id);
        (void)snprintf(client, sizeof(client), "sim-%u:6379", id);
        ASSERT(configuration_add(configuration, id, peer, client, &error) == ERROR_NONE);
    }
}

static bool give_state(void *context, u64 bytes_max, struct buffer *to)
{
    struct machine *machine = context;
    return machine->ops->snapshot_next(machine, bytes_max, to);
}

static enum error_code write_state(struct disk *disk, const struct storage_options *options,
                                   const struct salvage *salvage, struct error *error)
{
    struct machine *machine = salvage->machine;
    const struct snapshot_giver giver = {give_state, machine};
    machine->ops->snapshot_begin(machine);
    enum error_code code = storage_restore_state(&disk->vfs, options, &salvage->metadata,
                                                 &salvage->head, &giver, error);
    machine->ops->snapshot_end(machine);
    return code;
}

static bool skip_head(void *context, const struct snapshot_head *head)
{
    (void)context, (void)head;
    return true;
}

static bool skip_chunk(void *context, const u8 *data, size_t size)
{
    (void)context, (void)data, (void)size;
    return true;
}

/* Writes a backup file to a second disk, and restores that. */
static enum error_code restore(struct disk *disk, const struct storage_options *options,
                               const struct salvage *salvage,
                               const struct configuration *configuration, struct error *error)
{
    const struct snapshot_taker verify = {skip_head, skip_chunk, NULL};
    struct disk backup;
    struct snapshot_info info;
    char path[SNAPSHOT_PATH_SIZE];
    snapshot_path(salvage->head.last, path);
    disk_init(&backup, disk->world, &disk->settings, 0);
    backup.instant = true;
    enum error_code code = write_state(&backup, options, salvage, error);
    if (code == ERROR_NONE)
        code = snapshot_load_file(&backup.vfs, path, &verify, &info, error);
    if (code == ERROR_NONE)
        code = storage_restore(&disk->vfs, options, &salvage->metadata, configuration, &backup.vfs,
                               path, &info, error);
    disk_deinit(&backup);
    return code;
}

static enum error_code replace_directory(struct sim_server *server, struct salvage *salvage,
                                         struct error *error)
{
    struct cluster *cluster = server->cluster;
    struct snapshot_head *head = &salvage->head;
    const struct storage_options options = {.segment_bytes = server->options.segment_bytes};
    struct entry_id first = {head->last.term,
                             bootstrap_recovery_index(head->last.index, clock_wall_ns())};
    /* Session IDs, revisions and fencing tokens are log indexes. */
    if (first.index <= cluster->checks.committed_count)
        return error_set(error, ERROR_MISMATCH,
                         "the log continues after index %" PRIu64
                         ", but the lost cluster issued numbers up to %" PRIu64,
                         first.index, cluster->checks.committed_count);
    salvage->metadata =
        (struct metadata){.cluster_id = "sim",
                          .self = server->id,
                          .directory_id = sim_directory_id(cluster, server->id, ++server->disks),
                          .current_term = salvage->metadata.current_term};
    memcpy(head->cluster_id, salvage->metadata.cluster_id, CLUSTER_ID_SIZE);

    struct configuration configuration;
    members_configuration(cluster->members.all, &configuration);
    configuration.index = first.index;
    configuration.feature = FEATURE_NEWEST;
    configuration.incarnation = world_stream(&cluster->world, "incarnation", first.index) | 1;
    configuration.highest_id =
        (server_id)u64_max(configuration.highest_id, head->configuration.highest_id);
    configuration.members[configuration_position(&configuration, server->id)].directory_id =
        salvage->metadata.directory_id;

    checks_rebase(cluster, server->id, first);
    cluster->members.index = first.index;
    disk_wipe(&server->disk);
    if (server->recovery == CLUSTER_RESTORE) {
        salvage->metadata.origin.restore_id = (u32)configuration.incarnation;
        salvage->metadata.origin.provisional_index = first.index;
        return restore(&server->disk, &options, salvage, &configuration, error);
    }
    head->last = first;
    head->configuration = configuration;
    head->sessions = (struct sessions){0};
    return write_state(&server->disk, &options, salvage, error);
}

enum error_code recovery_perform(struct sim_server *server, struct error *error)
{
    /* The checks see the uncommitted entries being applied, like any others. */
    struct machine *empty = acknowledged_watch(server, guest_machine(server));
    struct salvage salvage = {0};
    server->disk.instant = true;
    u64 changes = server->disk.writes + server->disk.syncs;
    bool is_salvage = server->recovery == CLUSTER_FORCE_NEW;
    enum error_code code = (is_salvage ? last_copy_salvage : salvage_read)(
        &salvage, empty, &server->disk.vfs, &server->report, error);
    u64 stored_index = guest_store_last_index(&server->guest_host.store);
    bool loses_state = is_salvage && stored_index > salvage.head.last.index;
    if (code == ERROR_NONE && loses_state)
        cluster_fail(server->cluster, "a salvage keeps a newer stored state",
                     cluster_set_of(server->id),
                     "server %u salvages through entry %" PRIu64
                     ", but its stored state includes entry %" PRIu64,
                     server->id, salvage.head.last.index, stored_index);
    if (server->disk.writes + server->disk.syncs != changes)
        code = error_set(error, ERROR_IO, "the recovery wrote to its source");
    disk_process_ended(&server->disk);
    if (code == ERROR_NONE)
        code = replace_directory(server, &salvage, error);
    salvage_deinit(&salvage);
    empty->ops->destroy(empty);
    disk_process_ended(&server->disk);
    server->disk.instant = false;
    if (code != ERROR_NONE && loses_state)
        return code; /* rightly refused: the next start tries again */
    server->recovery = CLUSTER_RECOVERY_NONE;
    if (code != ERROR_NONE)
        cluster_fail(server->cluster, "recovery", cluster_set_of(server->id), "%s", error->text);
    return code;
}
