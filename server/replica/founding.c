/* founding.c - see founding.h.
 *
 * A bootstrap writes the term, then the first configuration, then the incarnation. Peers see only
 * the last, so they never join a cluster whose configuration a crash could still lose. */
#include "server/replica/founding.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/apply.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/rules/install.h"
#include "server/rules/membership/addresses.h"
#include "server/rules/membership/lineage.h"
#include "server/storage/snapshot.h"

static const struct entry_id first_entry = {.term = 1, .index = 1};

static bool store_first_entry(struct server *server, const struct configuration *first)
{
    struct raft *raft = &server->raft;
    struct buffer payload;
    buffer_init(&payload);
    configuration_encode(first, &payload);
    const struct entry entry = {.id = first_entry,
                                .type = ENTRY_CONFIGURATION,
                                .version = ENTRY_VERSION,
                                .time_ns = clock_wall_ns(),
                                .payload = payload.data,
                                .payload_size = (u32)payload.size};
    (void)log_append(&raft->log, &entry, NULL, 0);
    enum error_code code = lineage_take(raft, &entry, &server->failure);
    ASSERT(code == ERROR_NONE);
    buffer_deinit(&payload);
    if (!server_store_log(server, first_entry.index))
        return false;
    log_saved(&raft->log, first_entry.index);
    return true;
}

static bool next_chunk(void *context, u64 bytes_max, struct buffer *to)
{
    struct machine *machine = context;
    return machine->ops->snapshot_next(machine, bytes_max, to);
}

/* A snapshot replaces entry 1, so that no server ever has only a part of the initial state. */
static bool store_first_snapshot(struct server *server, const struct configuration *first)
{
    struct machine *machine = server->machine;
    struct snapshot_head head = {
        .last = first_entry, .time_ns = clock_wall_ns(), .configuration = *first};
    const struct machine_context context = {
        .id = first_entry, .time_ns = head.time_ns, .level = first->feature};
    const struct snapshot_giver giver = {next_chunk, machine};
    struct snapshot_info info;
    memcpy(head.cluster_id, server->metadata.cluster_id, CLUSTER_ID_SIZE);
    server->world.initial_state(server->world.initial_context, machine, &context);
    machine->ops->snapshot_begin(machine);
    enum error_code code =
        snapshot_write_all(storage_vfs(server->storage), &head, &giver, &info, &server->failure);
    machine->ops->snapshot_end(machine);
    if (code == ERROR_NONE)
        code = storage_reset(server->storage, first_entry, &server->failure);
    if (code != ERROR_NONE)
        return server_disk_failed(server, "save the initial state");
    const struct snapshot_point point = {.name = {info.last, info.size, info.checksum},
                                         .time_ns = head.time_ns,
                                         .configuration = *first};
    (void)install_swap_state(&server->raft, &point);
    server_note_applied(server);
    return true;
}

static void finish_bootstrap(struct server *server)
{
    struct identity *own = &server->raft.trust.own;
    own->blank = false;
    own->incarnation = server->raft.configuration.incarnation;
    identity_save_own(server, STANDING_JOINED);
}

static void bootstrap(struct server *server)
{
    struct raft *raft = &server->raft;
    const struct identity *own = &raft->trust.own;
    struct configuration first =
        bootstrap_configuration(server->world.initial_members, raft->self, own->directory_id,
                                own->feature, rng_next(&server->rng) | 1);
    first.index = first_entry.index;
    for (u32 p = 1; p < first.count; p++) /* this server is the first */
        first.members[p].directory_id = server->roll_call.directory_id[p];
    REPORT(server->world.report, REPORT_INFO, "server",
           "all %" PRIu32 " configured servers are uninitialised: bootstrapping a new cluster",
           first.count);
    if (raft->current_term == 0)
        adopt_term(raft, first_entry.term);
    if (!server_store_state(server, raft->current_term, raft->voted_for))
        return;
    if (server->world.initial_state != NULL ? store_first_snapshot(server, &first)
                                            : store_first_entry(server, &first))
        finish_bootstrap(server);
}

/* Saves an identity without showing it to peers. */
static bool save_origin(struct server *server, const struct identity *next)
{
    const struct raft *raft = &server->raft;
    events_note_changes(&server->events);
    return storage_save_own(server->storage, next, raft->current_term, raft->voted_for,
                            &server->failure) == ERROR_NONE ||
           server_disk_failed(server, "save this server's origin");
}

static void yield(struct server *server, const struct introduction *to)
{
    struct identity next = server->raft.trust.own;
    next.incarnation = to->identity.incarnation;
    next.origin.provisional_index = to->identity.origin.provisional_index;
    next.origin.discard = true;
    if (!save_origin(server, &next))
        return;
    server->must_reopen = true;
    (void)error_set(&server->failure, ERROR_BUSY,
                    "server %" PRIu32 " was restored from the same backup: reopening the data "
                    "directory to join its cluster %016" PRIx64,
                    to->peer, next.incarnation);
    REPORT(server->world.report, REPORT_INFO, "server", "%s", server->failure.text);
}

static enum error_code refuse_superseded(const struct server *server, struct error *error)
{
    return error_set(error, ERROR_MISMATCH,
                     "this server bootstrapped alone, but an existing cluster lists it as a member "
                     "with another data directory. The data in %s is intact: keep it, and see "
                     "\"A single server refuses to start\" in runbooks.md",
                     server->world.vfs->root);
}

static void stop_superseded(struct server *server)
{
    struct identity next = server->raft.trust.own;
    next.origin.superseded = true;
    if (!save_origin(server, &next))
        return;
    (void)refuse_superseded(server, &server->failure);
    REPORT(server->world.report, REPORT_ERROR, "server", "stopping: %s", server->failure.text);
}

static struct address_book address_book_of(const struct server *server)
{
    return (struct address_book){server->raft.self, server->world.initial_members,
                                 &server->raft.configuration, server->world.roams};
}

bool founding_lines_are_unmatched(const struct server *server)
{
    const struct address_book book = address_book_of(server);
    return book.lines != NULL && addresses_are_unmatched(&book);
}

static void relocate(struct server *server)
{
    server->raft.trust.own.origin.relocated = true;
    if (!save_origin(server, &server->raft.trust.own))
        return;
    REPORT(server->world.report, REPORT_WARN, "server",
           "the log has other addresses than the server lines: this server is a copy, or its "
           "cluster has moved. It will not dial logged addresses until the log has every member at "
           "its server line event=relocated");
    server->identity_changed = true;
    identity_show(server);
}

static void check_lines(struct server *server)
{
    const struct address_book book = address_book_of(server);
    const struct origin *origin = &server->raft.trust.own.origin;
    if (!founding_lines_are_unmatched(server) || origin->relocated)
        return;
    if (addresses_must_relocate_alone(&book, origin)) {
        relocate(server);
        return;
    }
    const struct member *line = configuration_member(book.lines, book.self);
    REPORT(server->world.report, REPORT_WARN, "server",
           "no server line has an address from the log, so this server may be a copy, and does not "
           "dial the logged addresses. If it has moved and its cluster still runs there, run this "
           "on that cluster: raftctl member move %" PRIu32 " %s event=lines_unmatched",
           book.self, line != NULL ? line->peer_address : "HOST:PORT");
}

void founding_meet(struct server *server, const struct introduction *from, u64 now_ns)
{
    const struct raft *raft = &server->raft;
    const struct configuration *members = server->world.initial_members;
    const struct address_book book = address_book_of(server);
    if (server->failure.code != ERROR_NONE)
        return;
    if (from->is_kin) {
        if (members != NULL && addresses_must_relocate(&book, &raft->trust.own.origin, from))
            relocate(server);
    } else if (from->identity.blank) {
        if (members != NULL && bootstrap_roll_call(&server->roll_call, raft, members, from, now_ns))
            bootstrap(server);
    } else if (raft->trust.own.blank) {
        if (members == NULL || addresses_allow_join(&book, &raft->trust.own.origin, from))
            identity_join(server, &from->identity);
    } else if (bootstrap_must_yield(raft, from)) {
        yield(server, from);
    } else if (bootstrap_is_superseded(raft, from)) {
        stop_superseded(server);
    }
}

static void confirm_bootstrap(struct server *server)
{
    struct origin *origin = &server->raft.trust.own.origin;
    if (origin->superseded)
        REPORT(server->world.report, REPORT_WARN, "server",
               "another cluster had stopped this server by listing it as a member: resuming as a "
               "cluster of its own");
    origin->automatic = false;
    origin->superseded = false;
    (void)save_origin(server, &server->raft.trust.own);
}

enum error_code founding_recover(struct server *server, struct error *error)
{
    const struct raft *raft = &server->raft;
    if (server->world.confirms_bootstrap && bootstrap_is_unconfirmed(raft))
        confirm_bootstrap(server);
    if (raft->trust.own.origin.superseded)
        return refuse_superseded(server, error);
    if (raft->trust.own.blank && raft->configuration.index != 0)
        finish_bootstrap(server);
    check_lines(server);
    if (server->failure.code != ERROR_NONE)
        *error = server->failure;
    return server->failure.code;
}
