/* opening.c - see opening.h. */
#include "server/library/opening.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/address.h"
#include "common/clock.h"
#include "common/credentials.h"
#include "server/kv/kv.h"
#include "server/library/directory.h"
#include "server/machine/adapter.h"
#include "server/storage/data_files.h"
#include "server/storage/metadata.h"

#define MEMORY_BYTES (4096 * MIB) /* of a server without a directory: then its disk is full */

struct machine *opening_machine(const struct mailraft *server)
{
    const struct mailraft_machine *own = server->options.machine;
    return own != NULL ? adapter_create(own) : kv_create();
}

bool opening_left_off(void *context, u64 wait_ns)
{
    struct mailraft *server = context;
    u64 deadline_ns = clock_monotonic_ns() + wait_ns;
    mutex_lock(&server->lock);
    while (!server->end_wanted &&
           condition_wait_until(&server->changed, &server->lock, deadline_ns))
        continue;
    bool left_off = server->end_wanted;
    mutex_unlock(&server->lock);
    return left_off;
}

bool opening_is_inside(void)
{
    return adapter_is_inside() || requests_are_inside() || listeners_are_inside();
}

/* ---- the directory ---- */

/* What this build makes is for its owner alone; directories from before, or from elsewhere, may not
 * be. */
static void say_who_may_read(struct mailraft *server)
{
    struct stat found;
    if (stat(server->data, &found) == 0 && (found.st_mode & (S_IRWXG | S_IRWXO)) != 0)
        REPORT(&server->report, REPORT_WARN, "raftd",
               "other users may read %s (its mode is %03o): chmod -R go= %s", server->data,
               (unsigned)found.st_mode & 0777, server->data);
}

static bool is_made(const char *data)
{
    char path[4096 + sizeof("/metadata")];
    struct stat found;
    (void)snprintf(path, sizeof(path), "%s/" DATA_METADATA, data);
    return stat(path, &found) == 0;
}

bool opening_is_initialized(struct mailraft *server)
{
    mutex_lock(&server->lock);
    bool was_opened = server->phase != PHASE_STOPPED && server->phase != PHASE_STARTING;
    mutex_unlock(&server->lock);
    return was_opened || (server->data != NULL && is_made(server->data));
}

/* Says what people should know, a line each. */
static void say_told(struct mailraft *server, const struct buffer *told)
{
    const char *end = (const char *)told->data + told->size;
    for (const char *at = (const char *)told->data; at < end;) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        size_t size = newline != NULL ? (size_t)(newline - at) : (size_t)(end - at);
        REPORT(&server->report, REPORT_INFO, "raftd", "%.*s", (int)size, at);
        at += size + 1;
    }
}

struct replay {
    enum error_code (*work)(void *context, struct error *error);
    void *context;
    struct error *error;
    enum error_code code;
};

static void run_replay(void *argument)
{
    struct replay *replay = argument;
    replay->code = replay->work(replay->context, replay->error);
}

enum error_code opening_replay(const struct mailraft *server,
                               enum error_code (*work)(void *context, struct error *error),
                               void *context, struct error *error)
{
    if (server->options.machine != NULL)
        return work(context, error);
    struct replay replay = {.work = work, .context = context, .error = error};
    struct thread thread = {0};
    enum error_code code = thread_start(&thread, "replay", run_replay, &replay, error);
    thread_join(&thread);
    return code == ERROR_NONE ? replay.code : code;
}

static enum error_code force_new_cluster(void *making, struct error *error)
{
    return making_force_new_cluster(making, error);
}

enum error_code opening_make(struct mailraft *server, struct buffer *told, struct error *error)
{
    const struct mailraft_options *options = &server->options;
    char memory[] = "memory";
    struct making making = {.settings = &server->settings,
                            .self = server->self,
                            .data = server->data != NULL ? server->data : memory,
                            .vfs = server->vfs,
                            .owner = machine_owner_of(options->machine),
                            .from = options->from,
                            .age_ms = options->restore_age_ms,
                            .consent = {(options->consent & MAILRAFT_MAY_LOSE) != 0,
                                        (options->consent & MAILRAFT_MAY_LACK) != 0},
                            .users =
                                (options->consent & MAILRAFT_CONFIG_USERS) != 0   ? USERS_OF_CONFIG
                                : (options->consent & MAILRAFT_BACKUP_USERS) != 0 ? USERS_OF_BACKUP
                                                                                  : USERS_UNDECIDED,
                            .has_users = options->machine == NULL,
                            .discards_stored = options->rebuild_state,
                            .automatic = options->founding == MAILRAFT_AUTO,
                            .told = told,
                            .progress = options->progress,
                            .context = options->context};
    if ((options->founding == MAILRAFT_RESTORE || options->founding == MAILRAFT_SALVAGE) &&
        options->from == NULL)
        return error_set(error, ERROR_USAGE,
                         "options.from is missing: the path of the initial state");
    if (options->machine != NULL && server->settings.values.users != NULL)
        return error_set(error, ERROR_CONFIG, "user lines require the key-value store");
    struct machine *empty = opening_machine(server);
    making.empty = empty;
    enum error_code code = ERROR_NONE;
    if (options->from != NULL && empty->ops->restore == NULL) {
        empty->ops->destroy(empty);
        return error_set(error, ERROR_USAGE,
                         "this state machine has no snapshots: cannot load an initial state");
    }
    switch (options->founding) {
    case MAILRAFT_FOUND:
        code = making_bootstrap(&making, error);
        break;
    case MAILRAFT_AUTO:
    case MAILRAFT_JOIN:
        code = making_init(&making, error);
        break;
    case MAILRAFT_RESTORE:
        code = making_restore(&making, error);
        break;
    case MAILRAFT_SALVAGE:
        code = opening_replay(server, force_new_cluster, &making, error);
        break;
    case MAILRAFT_EXISTING:
        code = error_set(error, ERROR_USAGE,
                         "options.founding does not specify how to create the directory");
        break;
    }
    empty->ops->destroy(empty);
    return code;
}

static enum error_code make(struct mailraft *server, struct error *error)
{
    struct buffer told;
    if (server->options.founding == MAILRAFT_AUTO &&
        server->settings.values.configuration.count == 1 &&
        !address_is_loopback(server->self->peer_address))
        return error_set(error, ERROR_CONFIG,
                         "the only configured server is at %s, which is not a loopback address, so "
                         "it may belong to a larger cluster: list the other members, or confirm a "
                         "new cluster with --bootstrap (MAILRAFT_FOUND)",
                         server->self->peer_address);
    buffer_init(&told);
    enum error_code code = opening_make(server, &told, error);
    say_told(server, &told);
    buffer_deinit(&told);
    return code;
}

enum error_code opening_directory(struct mailraft *server, struct error *error)
{
    if (server->vfs != NULL) /* an in-memory directory that is being reopened */
        return ERROR_NONE;
    if (server->data == NULL) {
        server->vfs = vfs_memory_create(MEMORY_BYTES);
        REPORT(&server->report, REPORT_WARN, "raftd",
               "in-memory storage: this server loses its vote and log when it stops, so the "
               "cluster can lose acknowledged writes");
        return make(server, error);
    }
    enum error_code code = ERROR_NONE;
    if (server->options.founding != MAILRAFT_EXISTING && !is_made(server->data))
        code = make(server, error);
    if (code == ERROR_NONE)
        code = vfs_posix_create(server->data, &server->vfs, error);
    if (code == ERROR_MISSING)
        return error_add(error, "no data directory (check that its volume is mounted; for a new "
                                "server, start with --auto-init, or create it once with --init)");
    if (code == ERROR_NONE)
        say_who_may_read(server);
    return code;
}

/* ---- whose it is ---- */

static const char *name_data(const struct mailraft *server)
{
    return server->data != NULL ? server->data : "memory";
}

/* How people know the configuration. */
static const char *name_config(const struct mailraft *server)
{
    return server->options.config_file != NULL ? server->options.config_file : "the configuration";
}

/* The members are the log's, wherever it names some: the file's lines are those that the cluster
 * began with. Where they differ that is said, and not obeyed; but a member is also looked for where
 * the file has it, and this server listens where the file says. */
static void compare_members(struct mailraft *server)
{
    const char *file = name_config(server);
    const struct configuration *ours = &server->settings.values.configuration;
    const struct configuration *found = &server->server->raft.configuration;
    for (u32 i = 0; i < ours->count && found->count > 0; i++) {
        const struct member *member = &ours->members[i];
        const struct member *known = configuration_member(found, member->id);
        if (known == NULL)
            REPORT(&server->report, REPORT_INFO, "raftd",
                   "server %" PRIu32 " is listed in %s, but is not a member of the cluster in %s",
                   member->id, file, name_data(server));
        else if (strcmp(member->peer_address, known->peer_address) != 0 ||
                 strcmp(member->client_address, known->client_address) != 0)
            REPORT(&server->report, REPORT_WARN, "raftd",
                   "server %" PRIu32
                   " is at %s, client=%s, according to %s, but at %s, client=%s, according to the "
                   "cluster: update the cluster with raftctl member move",
                   member->id, member->peer_address, member->client_address, file,
                   known->peer_address, known->client_address);
    }
    for (u32 i = 0; i < found->count; i++) {
        if (configuration_member(ours, found->members[i].id) == NULL)
            REPORT(&server->report, REPORT_INFO, "raftd",
                   "server %" PRIu32 " is a member of the cluster, but is not listed in %s",
                   found->members[i].id, file);
    }
}

/* A cluster that was founded with users has them in every state. Where there are some,
 * login_watch.h compares them with the `user` lines. */
static void compare_users(struct mailraft *server)
{
    if (server->settings.values.users != NULL && server->server->raft.log.last_index > 0 &&
        server->users != NULL && server->users->users == NULL)
        REPORT(&server->report, REPORT_WARN, "raftd",
               "the cluster was bootstrapped without the user lines of %s: they apply only at "
               "bootstrap; use ACL SETUSER, or ACL LOAD for an aclfile",
               name_config(server));
}

enum error_code opening_check(struct mailraft *server, struct error *error)
{
    const struct metadata *found = &server->server->metadata;
    const char *cluster_id = server->settings.values.cluster_id;
    if (strcmp(found->cluster_id, cluster_id) != 0)
        return error_set(error, ERROR_MISMATCH,
                         "%s belongs to cluster %s, but %s specifies %s: correct cluster-id or "
                         "the path of the data directory",
                         name_data(server), found->cluster_id, name_config(server), cluster_id);
    compare_members(server);
    compare_users(server);
    return ERROR_NONE;
}

/* Takes no lock and changes nothing: the directory's server may be running. */
static enum error_code check_owner(struct mailraft *server, struct error *error)
{
    const struct making making = {.settings = &server->settings, .self = server->self};
    struct metadata metadata;
    struct vfs *vfs;
    enum error_code code = vfs_posix_create_read_only(server->data, &vfs, error);
    if (code == ERROR_NONE)
        code = metadata_read(vfs, &server->report, &metadata, error);
    if (code == ERROR_NONE)
        code = making_check_owner(&making, &metadata, error);
    vfs_posix_destroy(vfs);
    return code;
}

enum error_code opening_rescue(struct mailraft *server, struct buffer *password,
                               struct error *error)
{
    char made[RESCUE_PASSWORD_SIZE];
    if (check_owner(server, error) != ERROR_NONE)
        return error_add(error, "cannot use %s as the data directory of server %" PRIu32,
                         server->data, server->self->id);
    enum error_code code = rescue_make(server->data, made, error);
    if (code == ERROR_NONE)
        buffer_append_string(password, made);
    return code;
}
