/* directory.c - see directory.h. */
#include "server/library/directory.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/crc32c.h"
#include "common/permissions.h"
#include "common/rng.h"
#include "server/clients/access/written_users.h"
#include "server/kv/lua/script.h"
#include "server/library/last_copy.h"
#include "server/replica/lua_build.h"
#include "server/rules/membership/bootstrap.h"
#include "server/storage/data_files.h"
#include "server/storage/snapshot.h"

enum { PATH_BYTES = 4096 };

u32 making_seed_crc(const struct configuration *configuration)
{
    struct buffer encoded;
    buffer_init(&encoded);
    configuration_encode(configuration, &encoded);
    u32 crc = crc32c(0, encoded.data, encoded.size);
    buffer_deinit(&encoded);
    return crc;
}

enum error_code making_check_empty(const char *data, struct error *error)
{
    DIR *directory = opendir(data);
    if (directory == NULL && errno == ENOENT)
        return ERROR_NONE;
    if (directory == NULL)
        return permissions_fail(error, ERROR_IO, "read directory", data);
    const struct dirent *entry;
    bool empty = true;
    errno = 0; /* only errno tells a failure from the end */
    while ((entry = readdir(directory)) != NULL)
        empty = empty && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
                          strcmp(entry->d_name, "lost+found") == 0);
    int failure = errno;
    (void)closedir(directory);
    if (failure != 0)
        return error_set_errno(error, ERROR_IO, failure, "read directory %s", data);
    return empty ? ERROR_NONE : error_set(error, ERROR_EXISTS, "%s is not empty", data);
}

/* mkdir -p. */
static enum error_code make_directories(char *path, struct error *error)
{
    for (char *slash = path + 1;; slash++) {
        if (*slash != '/' && *slash != '\0')
            continue;
        char kept = *slash;
        *slash = '\0';
        int failed = mkdir(path, 0700) != 0 && errno != EEXIST;
        *slash = kept;
        if (failed)
            return permissions_fail(error, ERROR_IO, "create directory", path);
        if (kept == '\0')
            return ERROR_NONE;
    }
}

/* Who the new directory will belong to. */
static struct metadata new_identity(const struct making *making)
{
    const struct settings_values *values = &making->settings->values;
    struct metadata identity = {.self = making->self->id,
                                .directory_id = rng_entropy(),
                                .seed_crc = making_seed_crc(&values->configuration),
                                .origin.address_crc = bootstrap_address_crc(making->self),
                                .origin.automatic = making->automatic};
    (void)snprintf(identity.cluster_id, sizeof(identity.cluster_id), "%s", values->cluster_id);
    return identity;
}

static enum error_code open_new_directory(struct making *making, struct error *error)
{
    if (making->vfs != NULL)
        return ERROR_NONE;
    enum error_code code = make_directories(making->data, error);
    return code == ERROR_NONE ? vfs_posix_create(making->data, &making->vfs, error) : code;
}

/* The configuration of a cluster with these members that is founded now, by the server with this
 * directory. */
static struct configuration new_configuration(const struct configuration *members,
                                              const struct metadata *identity)
{
    return bootstrap_configuration(members, identity->self, identity->directory_id, FEATURE_NEWEST,
                                   rng_entropy() | 1);
}

/* A recovery keeps a held level, so that the previous release can still run the cluster. */
static u32 recovered_level(const struct making *making, u32 level_of_state)
{
    if (!making->settings->values.server.holds_feature_level)
        return FEATURE_NEWEST;
    return (u32)u64_max(level_of_state, FEATURE_OLDEST_PEER);
}

/* What is still to be done for a cluster that was founded just now. */
static const char *about_others(const struct configuration *configuration)
{
    return configuration->count == 1 ? "" : "; initialise the other servers with --init";
}

/* The entry of the data directory that is or contains the source; NULL if that is elsewhere. A
 * container has one volume, so it has no other place for a backup or the old files. */
static const char *source_entry(const struct making *making, char source[PATH_MAX])
{
    char data[PATH_MAX];
    if (making->from == NULL || realpath(making->data, data) == NULL ||
        realpath(making->from, source) == NULL)
        return NULL;
    size_t size = strlen(data);
    if (strncmp(source, data, size) != 0 || source[size] != '/')
        return NULL;
    char *name = source + size + 1;
    name[strcspn(name, "/")] = '\0';
    return name;
}

static bool give_state(void *context, u64 bytes_max, struct buffer *to)
{
    struct machine *machine = context;
    return machine->ops->snapshot_next(machine, bytes_max, to);
}

/* Makes a directory that begins with a snapshot of this machine. */
static enum error_code found_with_state(struct making *making, const struct metadata *identity,
                                        struct snapshot_head *head, struct machine *machine,
                                        struct error *error)
{
    char source[PATH_MAX];
    struct storage_options options = {.segment_bytes =
                                          making->settings->values.server.segment_bytes,
                                      .source_name = source_entry(making, source)};
    const struct snapshot_giver giver = {give_state, machine};
    memcpy(head->cluster_id, identity->cluster_id, CLUSTER_ID_SIZE);
    enum error_code code = open_new_directory(making, error);
    if (code != ERROR_NONE)
        return code;
    machine->ops->snapshot_begin(machine);
    code = storage_restore_state(making->vfs, &options, identity, head, &giver, error);
    machine->ops->snapshot_end(machine);
    return code;
}

void making_initial_users(const void *context, struct machine *machine,
                          const struct machine_context *entry)
{
    const struct settings_values *values = context;
    machine->ops->pass_time(machine, entry);
    const struct password password = settings_password(values);
    kv_give_users(machine, written_users_salt(values->users, &password, entry));
}

/* A snapshot takes the place of entry 1, so that there is no moment with only some of the users. */
static enum error_code found_with_users(struct making *making, struct metadata *identity,
                                        const struct configuration *configuration,
                                        struct error *error)
{
    const struct settings_values *values = &making->settings->values;
    struct snapshot_head head = {.last = {.index = 1, .term = 1},
                                 .time_ns = clock_wall_ns(),
                                 .configuration = *configuration};
    head.configuration.index = head.last.index;
    identity->current_term = head.last.term;
    const struct machine_context context = {
        .id = head.last, .time_ns = head.time_ns, .level = configuration->feature};
    struct machine *machine = kv_create();
    making_initial_users(values, machine, &context);
    enum error_code code = found_with_state(making, identity, &head, machine, error);
    machine->ops->destroy(machine);
    return code;
}

static enum error_code bootstrap(struct making *making, struct error *error)
{
    const struct settings_values *values = &making->settings->values;
    struct metadata identity = new_identity(making);
    struct configuration configuration = new_configuration(&values->configuration, &identity);
    struct storage_options options = {.segment_bytes = values->server.segment_bytes,
                                      .founded_ns = clock_wall_ns()};
    enum error_code code = open_new_directory(making, error);
    if (code == ERROR_NONE && values->users != NULL)
        code = found_with_users(making, &identity, &configuration, error);
    else if (code == ERROR_NONE)
        code = storage_init(making->vfs, &options, &identity, &configuration, error);
    if (code == ERROR_NONE)
        buffer_append_format(making->told,
                             "%s is ready for server %" PRIu32
                             ", which bootstraps cluster %s (%016" PRIx64 ")%s\n",
                             making->data, making->self->id, values->cluster_id,
                             configuration.incarnation, about_others(&configuration));
    return code;
}

static enum error_code init(struct making *making, struct error *error)
{
    const struct settings_values *values = &making->settings->values;
    if (values->configuration.count == 1 && making->automatic)
        return bootstrap(making, error);
    if (values->configuration.count == 1)
        return error_set(
            error, ERROR_CONFIG,
            "the configuration has one server, so there is no cluster to join: list the "
            "other members, or use MAILRAFT_FOUND (--bootstrap)");
    struct metadata identity = new_identity(making);
    struct storage_options options = {.segment_bytes = values->server.segment_bytes};
    enum error_code code = open_new_directory(making, error);
    if (code == ERROR_NONE)
        code = storage_init(making->vfs, &options, &identity, NULL, error);
    if (code == ERROR_NONE)
        buffer_append_format(
            making->told,
            "%s is ready for server %" PRIu32 ", which joins cluster %s on first contact%s\n",
            making->data, making->self->id, values->cluster_id,
            making->automatic ? "; if all servers are new, they bootstrap it once all of them run"
                              : "");
    return code;
}

/* The directory that a path is in, and its name there. */
static void path_split(const char *path, char directory[PATH_BYTES], const char **name)
{
    const char *slash = strrchr(path, '/');
    *name = slash == NULL ? path : slash + 1;
    if (slash == NULL)
        (void)snprintf(directory, PATH_BYTES, ".");
    else
        (void)snprintf(directory, PATH_BYTES, "%.*s", slash == path ? 1 : (int)(slash - path),
                       path);
}

/* A backup in memory. */
struct tried_backup {
    struct machine *machine;
    u64 time_ns; /* of its last entry */
    u32 level;
    struct snapshot_info info;
};

static bool try_head(void *context, const struct snapshot_head *head)
{
    struct tried_backup *backup = context;
    backup->time_ns = head->time_ns;
    backup->level = head->configuration.feature;
    return true;
}

static bool try_piece(void *context, const u8 *data, size_t size)
{
    const struct tried_backup *backup = context;
    return backup->machine->ops->restore(backup->machine, data, size);
}

/* Whether it is a whole snapshot of this machine's state, which is tried out. */
static enum error_code try_snapshot(struct vfs *vfs, const char *path, struct tried_backup *backup,
                                    struct error *error)
{
    const struct snapshot_taker taker = {try_head, try_piece, backup};
    enum error_code code = snapshot_load_file(vfs, path, &taker, &backup->info, error);
    if (code == ERROR_NONE && !backup->machine->ops->restore_end(backup->machine))
        code = error_set(error, ERROR_CORRUPT,
                         "%s: corrupt: the loaded state differs from the saved state", path);
    return code;
}

/* Chooses the index at which the recovered cluster continues, and warns if the clock is behind. */
static u64 recovery_index(const struct making *making, u64 last_index)
{
    u64 wall_ns = clock_wall_ns();
    u64 index = bootstrap_recovery_index(last_index, wall_ns);
    if (index != wall_ns / NS_PER_US)
        buffer_append_format(making->told,
                             "Warning: the system clock in microseconds is not above log index "
                             "%" PRIu64 ", so the log continues at %" PRIu64
                             ". Recovering from the same data again would repeat session IDs and "
                             "fencing tokens; check the clock.\n",
                             last_index, index);
    return index;
}

static bool read_stored_date(const struct making *making, struct backup_date *date)
{
    return backup_date_read(making->from, date) && date->is_stored;
}

/* What to subtract from TTLs and sessions. By default, the first leader then subtracts any further
 * time since the backup's anchor (rules/time/outages.h). */
static u64 age_of_backup_ms(const struct making *making)
{
    struct backup_date date;
    if (making->age_ms != 0 || making->empty->ops->anchor == NULL ||
        !read_stored_date(making, &date))
        return making->age_ms;
    u64 now_ms = clock_wall_ns() / NS_PER_MS;
    return now_ms - u64_min(now_ms, date.date_ms);
}

/* An explicit age is the whole age, so the anchor must go. */
static bool must_drop_anchor(const struct making *making, const struct machine *machine)
{
    return making->age_ms != 0 && machine->ops->anchor != NULL &&
           machine->ops->anchor(machine).date_ms != 0;
}

/* Whether the backup has TTLs or sessions, and nothing gives their age. */
static bool lacks_age(const struct making *making, const struct machine *machine)
{
    struct backup_date date;
    if (making->age_ms != 0 || machine->ops->anchor == NULL || read_stored_date(making, &date))
        return false;
    bool counts_from_anchor = making->settings->values.server.ttl_counts_outages &&
                              machine->ops->anchor(machine).date_ms != 0;
    return !counts_from_anchor && machine->ops->due_ns(machine) != 0;
}

static enum error_code restore_tried(struct making *making, struct vfs *from, const char *name,
                                     const struct tried_backup *backup, struct error *error)
{
    const struct snapshot_info info = backup->info;
    u64 age_ms = age_of_backup_ms(making);
    const struct settings_values *values = &making->settings->values;
    struct metadata identity = new_identity(making);
    struct configuration configuration = new_configuration(&values->configuration, &identity);
    char source[PATH_MAX];
    struct storage_options options = {.segment_bytes = values->server.segment_bytes,
                                      .restore_age_ns = age_ms * NS_PER_MS,
                                      .source_name = source_entry(making, source)};
    configuration.feature = recovered_level(making, backup->level);
    configuration.index = recovery_index(making, info.last.index);
    if (making->has_users &&
        restored_users_choose(backup->machine, values, making->users, configuration.index,
                              making->told, error) != ERROR_NONE)
        return error->code;
    bool changes_users = making->has_users && making->users == USERS_OF_CONFIG;
    bool drops_anchor = must_drop_anchor(making, backup->machine);
    u8 checksum[sizeof(info.checksum)];
    store_u32(checksum, info.checksum + changes_users);
    identity.origin.restore_id = crc32c(identity.seed_crc, checksum, sizeof(checksum)) | 1;
    identity.origin.provisional_index = configuration.index;
    enum error_code code = ERROR_NONE;
    if (drops_anchor || changes_users) {
        struct snapshot_head head = {.last = {.term = info.last.term, .index = configuration.index},
                                     .time_ns = backup->time_ns + options.restore_age_ns,
                                     .configuration = configuration};
        identity.current_term = info.last.term;
        if (drops_anchor)
            kv_forget_anchor(backup->machine);
        code = found_with_state(making, &identity, &head, backup->machine, error);
    } else if ((code = open_new_directory(making, error)) == ERROR_NONE) {
        code = storage_restore(making->vfs, &options, &identity, &configuration, from, name, &info,
                               error);
    }
    if (code == ERROR_NONE)
        buffer_append_format(
            making->told,
            "%s is ready for server %" PRIu32 ", which bootstraps cluster %s (%016" PRIx64
            ") with the state of entry %" PRIu64 " in %s%s\n",
            making->data, making->self->id, values->cluster_id, configuration.incarnation,
            info.last.index, making->from, about_others(&configuration));
    if (code == ERROR_NONE && age_ms >= 1000)
        buffer_append_format(making->told, "Every TTL and session is shortened by %" PRIu64 " s.\n",
                             age_ms / 1000);
    if (code == ERROR_NONE && lacks_age(making, backup->machine))
        buffer_append_format(making->told,
                             "Warning: %s stores no date, so TTLs and sessions resume where they "
                             "were. To shorten them, restore again with --subtract-age.\n",
                             making->from);
    return code;
}

static enum error_code restore_from(struct making *making, struct vfs *from, const char *name,
                                    struct error *error)
{
    struct tried_backup backup = {.machine = making->empty->ops->create_empty(making->empty)};
    enum error_code code = try_snapshot(from, name, &backup, error) == ERROR_NONE
                               ? restore_tried(making, from, name, &backup, error)
                               : snapshot_explain_foreign(from, name, error);
    backup.machine->ops->destroy(backup.machine);
    return code;
}

/* The directory of a file that is read, through which is told how much has been. */
struct watched {
    struct vfs vfs;
    struct vfs *plain;
    const struct making *making;
    u64 done;
    u64 total; /* bytes, both */
};

static enum error_code watched_open(struct vfs *vfs, const char *path, enum vfs_open_mode mode,
                                    struct vfs_file **file, struct error *error)
{
    struct watched *watched = CONTAINER_OF(vfs, struct watched, vfs);
    enum error_code code = vfs_open(watched->plain, path, mode, file, error);
    if (code == ERROR_NONE)
        (*file)->vfs = vfs;
    return code;
}

static void watched_close(struct vfs_file *file)
{
    file->vfs = CONTAINER_OF(file->vfs, struct watched, vfs)->plain;
    vfs_close(file);
}

static enum error_code watched_read_at(struct vfs_file *file, void *data, size_t size, u64 offset,
                                       size_t *got, struct error *error)
{
    struct watched *watched = CONTAINER_OF(file->vfs, struct watched, vfs);
    enum error_code code = watched->plain->ops->read_at(file, data, size, offset, got, error);
    if (code == ERROR_NONE) {
        watched->done = u64_min(watched->done + *got, watched->total);
        watched->making->progress(watched->making->context, watched->done, watched->total);
    }
    return code;
}

static enum error_code watched_size(struct vfs_file *file, u64 *size, struct error *error)
{
    return CONTAINER_OF(file->vfs, struct watched, vfs)->plain->ops->size(file, size, error);
}

/* The file is read twice: once it is tried, and once it is copied. */
static enum error_code restore_watched(struct making *making, struct vfs *from, const char *name,
                                       struct error *error)
{
    static const struct vfs_ops ops = {.open = watched_open,
                                       .close = watched_close,
                                       .read_at = watched_read_at,
                                       .size = watched_size};
    struct watched watched = {
        .vfs = {.ops = &ops, .root = from->root}, .plain = from, .making = making};
    struct stat file;
    if (making->progress == NULL || stat(making->from, &file) != 0)
        return restore_from(making, from, name, error);
    watched.total = 2 * (u64)file.st_size;
    return restore_from(making, &watched.vfs, name, error);
}

static enum error_code restore(struct making *making, struct error *error)
{
    char directory[PATH_BYTES];
    struct vfs *from;
    const char *name;
    if (making->age_ms > clock_wall_ns() / NS_PER_MS)
        return error_set(error, ERROR_USAGE,
                         "the backup's age, %" PRIu64 " ms, reaches before 1970", making->age_ms);
    path_split(making->from, directory, &name);
    enum error_code code = vfs_posix_create_read_only(directory, &from, error);
    if (code == ERROR_NONE)
        code = machine_owner_check_backup(&making->owner, from, name, error);
    if (code == ERROR_NONE)
        code = restore_watched(making, from, name, error);
    vfs_posix_destroy(from);
    return code == ERROR_NONE ? code : error_add(error, "--restore %s", making->from);
}

/* ---- a majority was lost for good ---- */

/* Servers 1, 2, ... that were members beside this one; "" if there were none. */
static void name_others(const struct salvage *salvage, char *to, size_t to_size)
{
    const struct configuration *members = &salvage->head.configuration;
    size_t used = 0;
    to[0] = '\0';
    for (u32 i = 0; i < members->count && used < to_size; i++) {
        if (members->members[i].id != salvage->metadata.self)
            used += (size_t)snprintf(to + used, to_size - used, "%s%" PRIu32, used == 0 ? "" : ", ",
                                     members->members[i].id);
    }
}

/* What whoever wants this must know before. */
static void say_what_is_lost(const struct making *making, const struct salvage *salvage)
{
    char others[SERVERS_MAX * 12];
    const struct snapshot_head *head = &salvage->head;
    name_others(salvage, others, sizeof(others));
    buffer_append_format(making->told,
                         "%s belongs to server %" PRIu32 " in cluster %s (%016" PRIx64
                         "), and ends with entry %" PRIu64 " of term %" PRIu64 ".\n",
                         making->from, salvage->metadata.self, salvage->metadata.cluster_id,
                         salvage->metadata.incarnation, head->last.index, head->last.term);
    buffer_append_format(
        making->told, "- Lost: any writes acknowledged after that entry. Of several directories, "
                      "choose the highest term, then the highest entry.\n");
    if (salvage->reached_index > head->last.index)
        buffer_append_format(making->told,
                             "- Lost: entries %" PRIu64 " to %" PRIu64
                             "%s, which are corrupt, missing or follow a gap.\n",
                             head->last.index + 1, salvage->reached_index,
                             salvage->end_unknown ? " or beyond" : "");
    if (salvage->metadata_lost)
        buffer_append_string(
            making->told,
            "- Assumed: that the directory is this server's, because its metadata is lost.\n");
    if (salvage->lacks != NULL)
        buffer_append_format(making->told, "- The loss may be large: %s.\n", salvage->lacks);
    if (salvage->commit_hint < head->last.index)
        buffer_append_format(
            making->told,
            "- Kept: everything up to that entry, although entries after entry %" PRIu64
            " may be uncommitted. A write that returned -TIMEOUT may take effect.\n",
            salvage->commit_hint);
    if (others[0] != '\0')
        buffer_append_format(
            making->told,
            "- Retired: the old cluster. Never run its servers %s again: the new cluster rejects "
            "them, but a majority of them would keep serving clients.\n",
            others);
}

static enum error_code check_consent(const struct making *making, const struct salvage *salvage,
                                     struct error *error)
{
    if (salvage->lacks != NULL && !making->consent.incomplete)
        return error_set(error, ERROR_USAGE,
                         "nothing was created, because %s: use another directory, or add "
                         "--incomplete if there is none (MAILRAFT_MAY_LACK in options.consent)",
                         salvage->lacks);
    if (!making->consent.yes)
        return error_set(
            error, ERROR_USAGE,
            "nothing was created: add --yes to confirm (MAILRAFT_MAY_LOSE in options.consent)");
    return ERROR_NONE;
}

enum error_code making_check_owner(const struct making *making, const struct metadata *found,
                                   struct error *error)
{
    const char *cluster_id = making->settings->values.cluster_id;
    if (strcmp(found->cluster_id, cluster_id) != 0)
        return error_set(error, ERROR_MISMATCH,
                         "it belongs to cluster %s, but the configuration specifies %s",
                         found->cluster_id, cluster_id);
    if (found->self != making->self->id)
        return error_set(error, ERROR_MISMATCH,
                         "it belongs to server %" PRIu32 ", but --id is %" PRIu32, found->self,
                         making->self->id);
    return ERROR_NONE;
}

/* The old one goes on in no way: its incarnation and its directories are others, and no number that
 * a server of it had is given to another one. */
static struct configuration configuration_of_one(const struct making *making,
                                                 const struct configuration *old,
                                                 const struct metadata *identity)
{
    struct configuration alone = {.highest_id = old->highest_id};
    struct error error;
    const struct member *self = making->self;
    for (u32 i = 0; i < old->count; i++) {
        if (old->members[i].id > alone.highest_id)
            alone.highest_id = old->members[i].id;
    }
    enum error_code code =
        configuration_add(&alone, self->id, self->peer_address, self->client_address, &error);
    ASSERT(code == ERROR_NONE); /* it stands in cluster.conf */
    struct configuration configuration = new_configuration(&alone, identity);
    configuration.feature = recovered_level(making, old->feature);
    configuration.highest_id = alone.highest_id;
    configuration.unused_count = 0;
    return configuration;
}

static enum error_code found_alone(struct making *making, const struct salvage *salvage,
                                   struct error *error)
{
    const struct settings_values *values = &making->settings->values;
    struct metadata identity = new_identity(making);
    identity.current_term = salvage->metadata.current_term;
    struct snapshot_head head = salvage->head;
    head.last.index = recovery_index(making, head.last.index);
    head.configuration = configuration_of_one(making, &salvage->head.configuration, &identity);
    head.configuration.index = head.last.index;
    head.sessions = (struct sessions){0}; /* they were of servers that are no more */
    enum error_code code = found_with_state(making, &identity, &head, salvage->machine, error);
    if (code == ERROR_NONE)
        buffer_append_format(
            making->told,
            "%s is ready for server %" PRIu32 ", the only member of cluster %s (%016" PRIx64
            "), with the data of %s through entry %" PRIu64
            "; start it, then add servers with raftctl member add\n",
            making->data, making->self->id, values->cluster_id, head.configuration.incarnation,
            making->from, salvage->head.last.index);
    return code;
}

/* It is not made over what is there: so a crash leaves the old directory, or both. */
static enum error_code refuse_in_place(const struct making *making, struct error *error)
{
    char path[PATH_BYTES + sizeof("/metadata")];
    struct stat found;
    (void)snprintf(path, sizeof(path), "%s/" DATA_METADATA, making->data);
    if (stat(path, &found) != 0)
        return ERROR_NONE;
    return error_set(error, ERROR_EXISTS,
                     "%s is in use, and the new cluster needs an empty directory: move it away "
                     "first, then pass the new path as the source",
                     making->data);
}

/* The source must stay as it is, so the new directory cannot be a part of it. */
static enum error_code refuse_inside_source(const struct making *making, struct error *error)
{
    char path[PATH_BYTES];
    struct stat source;
    struct stat found;
    if (stat(making->from, &source) != 0)
        return ERROR_NONE; /* reading it reports that */
    (void)snprintf(path, sizeof(path), "%s", making->data);
    char resolved[PATH_MAX];
    char *existing = path;
    while (realpath(existing, resolved) == NULL) {
        if (strcmp(existing, ".") == 0 || strcmp(existing, "/") == 0)
            return ERROR_NONE;
        existing = dirname(existing);
    }
    for (char *at = resolved; strcmp(at, "/") != 0; at = dirname(at)) {
        if (stat(at, &found) == 0 && found.st_dev == source.st_dev && found.st_ino == source.st_ino)
            return error_set(error, ERROR_USAGE,
                             "%s is inside the source: choose another place for the new directory",
                             making->data);
    }
    return ERROR_NONE;
}

/* Unlike a backup, the log holds scripts instead of their results. */
static enum error_code check_lua(const struct salvage *salvage, struct error *error)
{
    if (salvage->machine->ops->usage == NULL)
        return ERROR_NONE;
    const struct quota_usage usage = salvage->machine->ops->usage(salvage->machine);
    return lua_build_check(&usage.quota.lua, salvage->head.configuration.incarnation,
                           script_fingerprint(SCRIPT_FINGERPRINT_LEVEL), error);
}

/* Without metadata, only a snapshot can still name the cluster. */
static void assume_owner(const struct making *making, struct salvage *salvage)
{
    struct metadata *metadata = &salvage->metadata;
    char *named = salvage->head.cluster_id;
    if (named[0] == '\0')
        (void)snprintf(named, CLUSTER_ID_SIZE, "%s", making->settings->values.cluster_id);
    memcpy(metadata->cluster_id, named, CLUSTER_ID_SIZE);
    metadata->self = making->self->id;
    metadata->incarnation = salvage->head.configuration.incarnation;
}

static enum error_code force_new_cluster(struct making *making, struct error *error)
{
    struct salvage salvage = {0};
    struct vfs *from = NULL;
    enum error_code code = refuse_in_place(making, error);
    if (code == ERROR_NONE)
        code = refuse_inside_source(making, error);
    if (code == ERROR_NONE)
        code = machine_owner_check(&making->owner, making->from, NULL, error);
    if (code == ERROR_NONE)
        code = vfs_posix_create_read_only(making->from, &from, error);
    if (code == ERROR_NONE && making->empty->ops->reopen != NULL)
        code = error_forgive(error, vfs_lock(from, DATA_LOCK, error), ERROR_MISSING);
    if (code == ERROR_NONE)
        code = (making->discards_stored ? salvage_read : last_copy_salvage)(
            &salvage, making->empty, from, making->settings->report, error);
    if (code == ERROR_NONE && salvage.metadata_lost)
        assume_owner(making, &salvage);
    if (code == ERROR_NONE)
        code = making_check_owner(making, &salvage.metadata, error);
    if (code == ERROR_NONE)
        code = check_lua(&salvage, error);
    if (code == ERROR_NONE) {
        say_what_is_lost(making, &salvage);
        code = check_consent(making, &salvage, error);
    }
    if (code == ERROR_NONE)
        code = found_alone(making, &salvage, error);
    salvage_deinit(&salvage);
    if (from != NULL)
        vfs_posix_destroy(from);
    return code == ERROR_NONE ? code : error_add(error, "--force-new-cluster %s", making->from);
}

/* ---- the four ways ---- */

static enum error_code make(struct making *making,
                            enum error_code (*how)(struct making *making, struct error *error),
                            struct error *error)
{
    struct vfs *given = making->vfs;
    enum error_code code = how(making, error);
    /* An empty directory gets its owner at the first start: raftd may create it for any program. */
    if (code == ERROR_NONE && (how == restore || how == force_new_cluster))
        machine_owner_record(&making->owner, making->vfs, making->settings->report);
    if (given == NULL && making->vfs != NULL)
        vfs_posix_destroy(making->vfs);
    making->vfs = given;
    return code;
}

enum error_code making_bootstrap(struct making *making, struct error *error)
{
    return make(making, bootstrap, error);
}

enum error_code making_init(struct making *making, struct error *error)
{
    return make(making, init, error);
}

enum error_code making_restore(struct making *making, struct error *error)
{
    return make(making, restore, error);
}

enum error_code making_force_new_cluster(struct making *making, struct error *error)
{
    return make(making, force_new_cluster, error);
}
