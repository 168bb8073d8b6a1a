/* rebuild.c - see rebuild.h. */
#include "server/replica/snapshots/rebuild.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/apply.h"
#include "server/replica/persist.h"
#include "server/replica/snapshots/corruption.h"

struct pass {
    struct machine *machine;
    bool applies;              /* false: the machine is a verifier */
    struct snapshot_head head; /* last entry, members and sessions, as far as the pass has come */
};

static bool take_head(void *context, const struct snapshot_head *head)
{
    struct pass *pass = context;
    pass->head = *head;
    return true;
}

static bool take_chunk(void *context, const u8 *data, size_t size)
{
    struct pass *pass = context;
    return pass->machine->ops->restore(pass->machine, data, size);
}

static enum error_code read_snapshot(struct server *server, struct pass *pass, struct error *error)
{
    const struct snapshot_taker taker = {take_head, take_chunk, pass};
    struct entry_id last = server->raft.snapshot.last;
    struct snapshot_info info;
    if (last.index == 0)
        return ERROR_NONE;
    enum error_code code = snapshot_load(server->world.vfs, last, &taker, &info, error);
    if (code == ERROR_NONE && !pass->machine->ops->restore_end(pass->machine))
        return error_set(error, ERROR_CORRUPT, "snapshot %" PRIu64 " does not match its digest",
                         last.index);
    return code;
}

static enum error_code take_entry(struct pass *pass, const struct entry *entry, struct error *error)
{
    struct configuration *members = &pass->head.configuration;
    pass->head.last = entry->id;
    if (entry->type == ENTRY_CONFIGURATION)
        return configuration_decode(entry->payload, entry->payload_size, entry->id.index, members,
                                    error);
    if (entry->type == ENTRY_FEATURE)
        return feature_decode(entry->payload, entry->payload_size, entry->id.index, members, error);
    if (pass->applies)
        apply_unheard(pass->machine, &pass->head.sessions, members, entry);
    return ERROR_NONE;
}

/* Takes at least one entry from the disk, and none after index `last`. */
static enum error_code read_entries(struct server *server, struct pass *pass, u64 last,
                                    struct error *error)
{
    struct span records;
    u32 count;
    enum error_code code =
        storage_read(server->storage, pass->head.last.index + 1, MIB, &count, &records, error);
    if (code != ERROR_NONE)
        return code;
    for (u32 at = 0; code == ERROR_NONE && at < records.size && pass->head.last.index < last;) {
        struct entry entry;
        at += record_peek(records.data + at, &entry);
        code = take_entry(pass, &entry, error);
    }
    span_release(&records);
    return code;
}

static enum error_code run_pass(struct server *server, struct pass *pass, struct error *error)
{
    const struct raft *raft = &server->raft;
    u64 durable = u64_min(raft->last_applied, raft->log.durable_index);
    enum error_code code = read_snapshot(server, pass, error);
    while (code == ERROR_NONE && pass->head.last.index < durable)
        code = read_entries(server, pass, durable, error);
    /* Entries can be applied before the log writer has stored them. */
    while (code == ERROR_NONE && pass->head.last.index < raft->last_applied) {
        const struct entry entry = log_entry(&raft->log, pass->head.last.index + 1);
        code = take_entry(pass, &entry, error);
    }
    return code;
}

/* After an error the old state is still in place, unless server->snapshot.state_freed is set. */
static enum error_code rebuild_state(struct server *server, struct error *error)
{
    struct machine *old = server->machine;
    const struct machine_ops *ops = old->ops;
    struct pass pass = {.machine = ops->create_verifier()};
    enum error_code code = run_pass(server, &pass, error);
    pass.machine->ops->destroy(pass.machine);
    if (code != ERROR_NONE)
        return code;
    server->snapshot.state_freed = true;
    server->machine = ops->create_empty(old);
    machine_destroy_bit_by_bit(old);
    ops->begin_replay(server->machine);
    pass = (struct pass){.machine = server->machine, .applies = true};
    if (run_pass(server, &pass, error) != ERROR_NONE)
        return error->code;
    server->snapshot.state_freed = false;
    server_note_applied(server);
    return ERROR_NONE;
}

/* A reload blocks, so it waits a little for a transfer, or for an election that may need this vote.
 */
static bool awaits_successor(const struct server *server)
{
    const struct raft *raft = &server->raft;
    return raft->configuration.count > 1 && clock_monotonic_ns() < server->corruption.reload_ns &&
           (raft->leader == raft->self || raft->leader == SERVER_NONE);
}

static bool reload(struct server *server)
{
    struct error error = {0};
    u64 began_ns = clock_monotonic_ns();
    liveness_begin_load(&server->liveness, began_ns);
    enum error_code code = rebuild_state(server, &error);
    liveness_end_wait(&server->liveness);
    if (server->snapshot.state_freed) {
        server->failure = error;
        return server_disk_failed(server, "reload the state");
    }
    if (code == ERROR_NONE)
        REPORT(server->world.report, REPORT_WARN, "server",
               "reloaded the state through entry %" PRIu64 " event=state_reloaded ms=%" PRIu64,
               server->raft.last_applied, (clock_monotonic_ns() - began_ns) / NS_PER_MS);
    else
        REPORT(server->world.report, REPORT_ERROR, "server",
               "cannot reload the state, keeping the one in memory: %s", error.text);
    return true;
}

bool rebuild_work(struct server *server, const struct leader_pending *lead)
{
    struct raft *raft = &server->raft;
    if (!corruption_awaits_reload(server))
        return true;
    raft->divergence.needs_reload = awaits_successor(server);
    if (raft->divergence.needs_reload || (lead != NULL && transfer_goes_on(&lead->transfer)))
        return true;
    server->corruption.reload_ns = 0;
    /* Only another snapshot can end the alarm, so it is taken even without new entries. */
    server->snapshot.retry_ns = 0;
    server->snapshot.wanted = true;
    raft->snapshot_unusable |= raft->last_applied == raft->snapshot.last.index;
    return reload(server);
}
