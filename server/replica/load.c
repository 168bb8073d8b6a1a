/* load.c - see load.h. */
#include "server/replica/load.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/ahead.h"
#include "server/replica/apply.h"
#include "server/replica/founding.h"
#include "server/replica/identity.h"
#include "server/replica/snapshots/repair.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/replica/stored_state.h"
#include "server/rules/membership/lineage.h"
#include "server/rules/requests/read_lease.h"

enum {
    CALL_BITS = 40 /* of a call's number within one life; the start counter stands above them */
};

/* What storage_open's walk over the log needs. */
struct recovering {
    struct server *server;
    struct storage_recovery recovery; /* complete before the first entry comes */
    u64 snapshot_time_ns;             /* of the last entry of the snapshot; 0: there is none */
    u64 replay_began_ns;
    bool based;             /* the log's base is set */
    bool refused;           /* the machine did not take the bytes of a snapshot */
    struct unheard_row row; /* committed, and not yet in the machine */
    struct error error;     /* the first entry that this version cannot take */
};

static bool recover_configuration(struct recovering *recovering, const struct entry *entry)
{
    struct raft *raft = &recovering->server->raft;
    if (lineage_take(raft, entry, &recovering->error) == ERROR_NONE)
        return true;
    (void)error_add(&recovering->error, "entry %" PRIu64, entry->id.index);
    return false;
}

/* The machine is made anew: nothing of a snapshot that turned out damaged may stay in it. */
static void renew_machine(struct recovering *recovering)
{
    struct server *server = recovering->server;
    identity_seed_machine(server->machine, recovering->recovery.metadata.incarnation);
    struct machine *machine = server->machine->ops->create_empty(server->machine);
    server->machine->ops->destroy(server->machine);
    server->machine = machine;
    const struct configuration none = {0};
    lineage_replace(&server->raft, &none, true);
    server->raft.sessions = (struct sessions){0};
}

static enum error_code recover_stored_state(void *context, const struct metadata *metadata,
                                            struct error *error)
{
    const struct recovering *recovering = context;
    return stored_state_open(recovering->server, metadata, error);
}

static bool recover_has_state(void *context, struct entry_id last)
{
    const struct recovering *recovering = context;
    return stored_state_covers(recovering->server, last);
}

static bool recover_snapshot(void *context, const struct snapshot_head *head)
{
    struct recovering *recovering = context;
    struct server *server = recovering->server;
    renew_machine(recovering);
    recovering->refused = false;
    lineage_replace(&server->raft, &head->configuration, true);
    recovering->snapshot_time_ns = head->time_ns;
    server->raft.sessions = head->sessions;
    return true;
}

static bool recover_piece(void *context, const u8 *data, size_t size)
{
    struct recovering *recovering = context;
    struct machine *machine = recovering->server->machine;
    recovering->refused = !machine->ops->restore(machine, data, size);
    return !recovering->refused;
}

static bool recover_snapshot_end(void *context)
{
    struct recovering *recovering = context;
    struct machine *machine = recovering->server->machine;
    recovering->refused = !machine->ops->restore_end(machine);
    return !recovering->refused;
}

static bool recover_insists(void *context)
{
    const struct recovering *recovering = context;
    return recovering->refused && recovering->server->machine->ops->insists;
}

static void recover_without_snapshot(void *context)
{
    struct recovering *recovering = context;
    renew_machine(recovering);
    recovering->snapshot_time_ns = 0;
}

/* What the log goes on from. Called before the first entry, and once more if there is none. */
static void recover_base(struct recovering *recovering)
{
    struct raft *raft = &recovering->server->raft;
    const struct storage_recovery *recovery = &recovering->recovery;
    if (recovering->based)
        return;
    recovering->based = true;
    recovering->replay_began_ns = clock_monotonic_ns();
    stored_state_adopt(recovering->server, recovery->snapshot.last, recovering->snapshot_time_ns);
    identity_seed_machine(recovering->server->machine, recovery->metadata.incarnation);
    /* Before it there is nothing but a snapshot of it, or entries follow that have times. */
    log_reset(&raft->log, recovery->base, recovering->snapshot_time_ns);
    raft->snapshot = (struct snapshot_name){recovery->snapshot.last, recovery->snapshot.size,
                                            recovery->snapshot.checksum};
    raft->commit_index = recovery->snapshot.last.index;
    raft->last_applied = recovery->snapshot.last.index;
    server_note_applied(recovering->server);
    raft->acked_through = recovery->metadata.acked_through;
}

/* Entries known to be committed go straight into the machine, without a stay in memory; the others
 * may yet be truncated, and must wait in memory until their commit is known again. */
static void recover_entry(void *context, const struct entry *entry, const u8 *record, u32 size)
{
    struct recovering *recovering = context;
    struct server *server = recovering->server;
    struct raft *raft = &server->raft;
    if (recovering->error.code != ERROR_NONE)
        return;
    recover_base(recovering);
    if (!entry_type_known((u8)entry->type)) {
        (void)error_set(&recovering->error, ERROR_MISMATCH,
                        "entry %" PRIu64
                        " has type %d, which this version does not support: upgrade this server",
                        entry->id.index, (int)entry->type);
        return;
    }
    if (lineage_minds(entry->type) && entry->id.index > raft->configuration.index &&
        !recover_configuration(recovering, entry))
        return;
    if (entry->id.index <= recovering->recovery.commit_hint) {
        log_restore_entry(&raft->log, entry->id, entry->time_ns);
        if (entry->id.index <= recovering->recovery.snapshot.last.index)
            return; /* the machine has it */
        server_snapshot_note(server, size);
        if (!server_skip_stored(server, entry))
            unheard_row_add(&recovering->row, server->machine, &raft->sessions,
                            lineage_at(raft, entry->id.index), entry);
        if (server->machine->refusal != NULL) {
            recovering->error = *server->machine->refusal;
            return;
        }
        raft->commit_index = entry->id.index;
        raft->last_applied = entry->id.index;
        return;
    }
    struct block *block = block_create_copy(record, size);
    log_append_record(&raft->log, block, block->data, size);
    block_release(block);
    log_saved(&raft->log, entry->id.index);
}

/* The records of these entries are about to go. */
static void recover_settle(void *context)
{
    struct recovering *recovering = context;
    unheard_row_end(&recovering->row, recovering->server->machine);
}

enum error_code server_load(struct server *server, struct error *error)
{
    if (ahead_check_start(server->world.vfs, error) != ERROR_NONE)
        return error->code;
    struct recovering recovering = {.server = server};
    struct rng rng; /* one of its own: the timeouts do not depend on it */
    rng_init(&rng, ~server->options.seed);
    const struct configuration *listed = server->world.initial_members;
    struct storage_options options = {.segment_bytes = server->options.segment_bytes,
                                      .record_bytes_max = server->options.record_bytes_max,
                                      .budgeted = true,
                                      .mark_delay_ns = NS_PER_S,
                                      .guards_gap = true,
                                      .listed_alone = listed != NULL && listed->count == 1,
                                      .start_id = rng_next(&rng) | 1};
    struct storage_loader loader = {.piece = recover_piece,
                                    .snapshot_end = recover_snapshot_end,
                                    .insists = recover_insists,
                                    .no_snapshot = recover_without_snapshot,
                                    .each = recover_entry,
                                    .settle = recover_settle,
                                    .locked = recover_stored_state,
                                    .has_state = recover_has_state,
                                    .context = &recovering};
    if (server->machine->ops->restore != NULL)
        loader.snapshot = recover_snapshot;
    else
        recovering.refused = true;
    enum error_code code = storage_open(server->world.vfs, &options, server->world.report, &loader,
                                        &recovering.recovery, &server->storage, error);
    if (code != ERROR_NONE)
        return code;
    storage_set_slow_sync(server->storage, server->options.slow_sync_ns);
    storage_set_liveness(server->storage, &server->liveness);
    recover_base(&recovering);
    server->snapshot.apply_ns = clock_monotonic_ns() - recovering.replay_began_ns;
    if (recovering.error.code != ERROR_NONE) {
        *error = recovering.error;
        return error->code;
    }
    server_id self = recovering.recovery.metadata.self;
    if (server->options.self != SERVER_NONE && server->options.self != self)
        return error_set(error, ERROR_MISMATCH,
                         "%s belongs to server %" PRIu32 ", but --id is %" PRIu32
                         ": each server must use its own directory",
                         server->world.vfs->root, self, server->options.self);
    server->opening = recovering.recovery.opening;
    server->metadata = recovering.recovery.metadata;
    server->taker.start = server->metadata.start_count;
    /* What an earlier start has promised is not known any more; nor is it in a directory that may
     * have been made in place of a lost one. */
    if (server->metadata.start_count > 1 || server->raft.log.last_index == 0)
        server->raft.promised_until_ns = server->state_since_ns + READ_LEASE_NS_MAX;
    server->raft.self = server->metadata.self;
    server->raft.current_term = server->metadata.current_term;
    server->raft.voted_for = server->metadata.voted_for;
    /* A reply to a call of an earlier life may still be on its way, over a connection that was made
     * to this one: no life repeats the calls of another. A directory that was set back counts the
     * same start twice, so its calls begin at a random one. */
    server->raft.next_call = (server->metadata.start_count << CALL_BITS) + 1 +
                             (server->metadata.starts[0] >> (64 - CALL_BITS + 1));
    server->committed_seen = server->raft.commit_index;
    server_note_applied(server);
    if (server->failure.code != ERROR_NONE) {
        *error = server->failure;
        return error->code;
    }
    identity_recover(server, &recovering.recovery);
    if (repair_load(server, error) != ERROR_NONE)
        return error->code;
    if (founding_recover(server, error) != ERROR_NONE)
        return error->code;
    return identity_check_removed(server, error);
}
