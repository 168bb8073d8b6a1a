/* stored_state.c - see stored_state.h. */
#include "server/replica/stored_state.h"

#include <inttypes.h>

#include "common/clock.h"

#define HOW_TO_DISCARD \
    "It may be the last copy of its data. To discard it, start once with options.rebuild_state"

static void stop(struct server *server)
{
    server->stored.has_failed = true;
    REPORT(server->world.report, REPORT_ERROR, "server", "stopping: %s", server->failure.text);
}

/* ---- whose state it is ---- */

/* `cluster` is 0 while the server does not know its own: it is blank, or the cluster is old. */
static enum error_code check_cluster(struct server *server, u64 cluster, struct error *error)
{
    struct server_stored_state *self = &server->stored;
    if (!self->awaits_cluster || cluster == 0)
        return ERROR_NONE;
    if (cluster != self->position.cluster)
        return error_set(error, ERROR_MISMATCH,
                         "the stored state belongs to cluster %016" PRIx64
                         ", but this server is in cluster %016" PRIx64
                         ": check the data directory. " HOW_TO_DISCARD,
                         self->position.cluster, cluster);
    self->awaits_cluster = false;
    return ERROR_NONE;
}

/* A directory of an old cluster learns the UUID while it runs. */
static bool is_of_directory(const struct machine_position *position,
                            const struct metadata *metadata)
{
    return position->directory == metadata->directory_id && !metadata->blank &&
           (position->cluster == metadata->incarnation || position->cluster == 0 ||
            metadata->incarnation == 0);
}

static void refuse_history(struct server *server)
{
    const struct entry_id id = server->stored.position.id;
    if (server->stored.has_failed)
        return;
    (void)error_set(&server->failure, ERROR_MISMATCH,
                    "the stored state includes entry %" PRIu64 " of term %" PRIu64
                    ", which the cluster's log does not have: were data directories rolled "
                    "back? " HOW_TO_DISCARD,
                    id.index, id.term);
    stop(server);
}

/* ---- the start ---- */

static void close_reopened(struct server *server)
{
    struct machine *reopened = server->stored.reopened;
    server->stored.reopened = NULL;
    if (reopened != NULL)
        reopened->ops->destroy(reopened);
}

static void choose_rebuild(struct server *server, const char *why)
{
    REPORT(server->world.report, REPORT_INFO, "server",
           "rebuilding the stored state: %s event=state_rebuilt", why);
    close_reopened(server);
}

enum error_code stored_state_open(struct server *server, const struct metadata *metadata,
                                  struct error *error)
{
    struct server_stored_state *self = &server->stored;
    const struct machine_ops *ops = server->machine->ops;
    if (ops->reopen == NULL)
        return ERROR_NONE;
    if (server->world.stored_state == STORED_STATE_REBUILD) {
        choose_rebuild(server, "options.rebuild_state is set");
        return ERROR_NONE;
    }
    if (ops->reopen(server->machine, &self->reopened, &self->position, error) != ERROR_NONE) {
        const struct error cause = *error;
        return error_set(error, cause.code, "%s. " HOW_TO_DISCARD, cause.text);
    }
    if (self->reopened == NULL)
        return ERROR_NONE;
    bool recovers = server->world.stored_state != STORED_STATE_REOPEN;
    if (self->position.id.index == 0 && !recovers)
        return error_set(error, ERROR_CORRUPT,
                         "the stored state has no position. To bootstrap a cluster from it, call "
                         "mailraft_backup_state, move the data directory away, and restore that "
                         "backup. " HOW_TO_DISCARD);
    if (is_of_directory(&self->position, metadata) && self->position.id.index != 0) {
        if (self->position.is_invalid)
            choose_rebuild(server, "a repair had begun to replace it");
        return ERROR_NONE;
    }
    self->awaits_cluster = self->position.cluster != 0 && !recovers;
    self->is_first_start = metadata->start_count == 0;
    self->needs_recovery =
        server->world.stored_state == STORED_STATE_RECOVER &&
        (self->position.id.index == 0 ||
         (self->position.cluster != 0 && self->position.cluster != metadata->incarnation));
    if (check_cluster(server, metadata->incarnation, error) != ERROR_NONE)
        return error->code;
    choose_rebuild(server, "it belongs to another data directory");
    return ERROR_NONE;
}

bool stored_state_covers(const struct server *server, struct entry_id snapshot)
{
    return server->stored.reopened != NULL && server->stored.position.id.index >= snapshot.index;
}

/* A restore or salvage leaves an existing directory as it is. One that it has just made has never
 * been started, and begins with a snapshot at the index of its configuration. */
static void check_recovery(struct server *server, struct entry_id snapshot)
{
    if (server->stored.is_first_start && snapshot.index != 0 &&
        snapshot.index == server->raft.configuration.index)
        return;
    (void)error_set(&server->failure, ERROR_MISMATCH,
                    "options.from was not used, because the data directory exists: move it away, "
                    "and start again. The stored state is not of its cluster. " HOW_TO_DISCARD);
    stop(server);
}

void stored_state_adopt(struct server *server, struct entry_id snapshot, u64 time_ns)
{
    struct server_stored_state *self = &server->stored;
    if (self->needs_recovery)
        check_recovery(server, snapshot);
    if (self->reopened == NULL)
        return;
    if (!stored_state_covers(server, snapshot)) {
        choose_rebuild(server, "it is older than the newest snapshot");
        return;
    }
    REPORT(server->world.report, REPORT_INFO, "server",
           "reopened the stored state at entry %" PRIu64 " event=state_reopened",
           self->position.id.index);
    server->machine->ops->destroy(server->machine);
    server->machine = self->reopened;
    self->reopened = NULL;
    self->is_stored = true;
    self->is_ahead = true;
    (void)stored_state_skips(server, snapshot, time_ns);
}

enum error_code stored_state_end_start(struct server *server, struct error *error)
{
    if (stored_state_check(server, NULL))
        stored_state_sync(server);
    if (server->failure.code != ERROR_NONE)
        *error = server->failure;
    return server->failure.code;
}

void stored_state_deinit(struct server *server)
{
    close_reopened(server);
}

/* ---- reaching the position ---- */

/* A cluster that was rolled back can repeat an index and a term, but hardly their time. */
bool stored_state_skips(struct server *server, struct entry_id id, u64 time_ns)
{
    struct server_stored_state *self = &server->stored;
    const struct machine_position *position = &self->position;
    if (!self->is_ahead)
        return false;
    if (id.index < position->id.index && id.term <= position->id.term)
        return true;
    if (id.index == position->id.index && id.term == position->id.term &&
        time_ns == position->time_ns)
        self->is_ahead = false;
    else
        refuse_history(server);
    return true;
}

bool stored_state_check(struct server *server, const struct leader_pending *lead)
{
    struct server_stored_state *self = &server->stored;
    /* A leader holds every committed entry before its own first one (§5.4). */
    if (self->is_ahead && lead != NULL && self->position.id.index >= lead->leadership.first_index)
        refuse_history(server);
    if (!self->has_failed &&
        check_cluster(server, server->raft.trust.own.incarnation, &server->failure) != ERROR_NONE)
        stop(server);
    return !self->has_failed;
}

bool stored_state_note_refusal(struct server *server)
{
    if (server->machine->refusal == NULL)
        return false;
    server->failure = *server->machine->refusal;
    stop(server);
    return true;
}

/* ---- storing ---- */

/* A restored cluster that has committed nothing may still yield to another restore, and change its
 * UUID (founding.h). */
static bool may_replace_stored(const struct server *server)
{
    return !server->stored.awaits_cluster &&
           server->raft.last_applied > server->raft.trust.own.origin.provisional_index;
}

static void store(struct server *server)
{
    struct server_stored_state *self = &server->stored;
    const struct raft *raft = &server->raft;
    struct machine *machine = server->machine;
    if (!stored_state_is_current(server) || server->snapshot.state_freed ||
        server->failure.code != ERROR_NONE)
        return;
    /* The leader's snapshot may have the same index as the state that it is to replace. */
    bool is_invalid = server->repair.phase != REPAIR_NONE && server->repair.phase != REPAIR_FAILED;
    bool is_same =
        raft->last_applied == self->position.id.index && is_invalid == self->position.is_invalid;
    if (self->is_stored ? is_same : !may_replace_stored(server))
        return;
    self->position = (struct machine_position){
        .cluster = raft->trust.own.incarnation,
        .directory = server->metadata.directory_id,
        .id = {.term = log_term_at(&raft->log, raft->last_applied), .index = raft->last_applied},
        .time_ns = log_time_at(&raft->log, raft->last_applied),
        .is_invalid = is_invalid};
    liveness_begin_wait(&server->liveness, clock_monotonic_ns());
    self->is_stored = machine->ops->sync(machine, &self->position);
    liveness_end_wait(&server->liveness);
    if (self->is_stored)
        return;
    (void)error_set(&server->failure, ERROR_IO,
                    "the state machine cannot store its state at entry %" PRIu64
                    ": check its disk, and restart the server",
                    raft->last_applied);
    stop(server);
}

void stored_state_sync(struct server *server)
{
    struct machine *machine = server->machine;
    if (machine->ops->sync == NULL)
        return;
    store(server);
    if (server->failure.code != ERROR_NONE && machine->ops->abort_batch(machine))
        server->stored.has_failed = true;
}

void stored_state_note_install(struct server *server)
{
    server->stored.is_stored = false;
    server->stored.is_ahead = false;
}
