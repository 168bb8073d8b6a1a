/* repair.c - see repair.h. */
#include "server/replica/snapshots/repair.h"

#include <inttypes.h>

#include "common/clock.h"
#include "server/replica/disk_space.h"
#include "server/replica/snapshots/install.h"
#include "server/replica/snapshots/snapshot.h"
#include "server/storage/diverged.h"

enum error_code repair_load(struct server *server, struct error *error)
{
    struct divergence *divergence = &server->raft.divergence;
    enum diverged_mark mark;
    enum error_code code = diverged_load_mark(server->world.vfs, &mark, error);
    if (code == ERROR_NONE)
        code = diverged_load_copied(server->world.vfs, &divergence->own.copied, error);
    if (divergence->own.copied && mark == MARK_NONE)
        mark = MARK_DISPUTED;
    server->repair.stored_copied = divergence->own.copied;
    divergence->leavers = server->raft.lineage.left_count;
    divergence->own.version = server->machine->ops->digest_version;
    divergence->own.verdict = mark == MARK_DIVERGED   ? DIGEST_DIVERGED
                              : mark == MARK_DISPUTED ? DIGEST_DISPUTED
                                                      : DIGEST_UNVERIFIED;
    divergence->keeps_serving = server->world.serves_when_diverged;
    server->repair.logged = server->repair.stored = divergence->own.verdict;
    if (code == ERROR_NONE && mark != MARK_NONE)
        REPORT(server->world.report, REPORT_WARN, "server",
               "this server's state was %s before the restart, and remains so until its digest "
               "matches a majority's",
               mark == MARK_DIVERGED ? "diverged" : "disputed");
    return code;
}

static bool is_running(const struct server_repair *repair)
{
    return repair->phase != REPAIR_NONE && repair->phase != REPAIR_FAILED;
}

static void begin_saving(struct server *server)
{
    struct server_repair *repair = &server->repair;
    repair->phase = REPAIR_SAVING;
    repair->index = server->raft.last_applied;
    repair->failures = server->snapshot.failed;
    if (repair->index == 0) { /* there is no state to save */
        repair->phase = REPAIR_RECEIVING;
        server->raft.divergence.own.wants_snapshot = true;
        return;
    }
    server->raft.snapshot_unusable = true; /* even one of the same index may predate the fault */
}

const char *repair_begin(struct server *server, bool force)
{
    struct server_repair *repair = &server->repair;
    enum digest_verdict verdict = server->raft.divergence.own.verdict;
    if (verdict == DIGEST_DISPUTED && !force)
        return "no majority agrees on a state; start all servers, or force the repair to adopt "
               "the leader's state";
    if (verdict < DIGEST_DISPUTED)
        return "this server's state has not diverged; there is nothing to repair";
    if (server->machine->ops->snapshot_begin == NULL)
        return "the state machine has no snapshots; restart this server to replay its log";
    if (server->state == RAFT_LEADER)
        return "a leader cannot be repaired; transfer leadership first";
    repair->kind = force ? REPAIR_FORCED : REPAIR_ORDERED;
    repair->term = server->raft.current_term;
    if (is_running(repair))
        return NULL;
    server_disk_outdate(server); /* the operator may have just freed space */
    begin_saving(server);
    REPORT(server->world.report, REPORT_WARN, "server",
           "repair started: keeping the diverged state as snapshots/*.diverged");
    return NULL;
}

static enum diverged_mark mark_of(enum digest_verdict verdict)
{
    if (verdict == DIGEST_DIVERGED)
        return MARK_DIVERGED;
    return verdict == DIGEST_DISPUTED ? MARK_DISPUTED : MARK_NONE;
}

static void record_verdict(struct server *server)
{
    struct report *report = server->world.report;
    const struct digest_report *own = &server->raft.divergence.own;
    enum digest_verdict before = server->repair.logged;
    bool diverged = own->verdict == DIGEST_DIVERGED;
    server->repair.logged = own->verdict;
    liveness_outdate_status(&server->liveness);
    bool lacks_version =
        server->machine->ops->version != NULL && server->raft.version.state.running == 0;
    if (own->verdict >= DIGEST_DISPUTED)
        REPORT(report, REPORT_ERROR, "server", "%s (digest %016" PRIx64 " at index %" PRIu64 ")%s",
               diverged ? "this server's state has diverged from the majority; see raftctl repair"
                        : "state digests differ and no majority agrees",
               own->sample.digest, own->sample.index,
               lacks_version
                   ? ". If an upgrade has changed a reply, set `version` in struct mailraft_machine"
                   : "");
    else if (before != DIGEST_UNVERIFIED)
        REPORT(report, REPORT_WARN, "server", "this server's state matches the majority again");
}

/* Without its mark a restarted server would offer a wrong state as a correct one. */
static void store_verdict(struct server *server)
{
    struct server_repair *repair = &server->repair;
    enum digest_verdict verdict = server->raft.divergence.own.verdict;
    if (mark_of(verdict) == mark_of(repair->stored) || clock_monotonic_ns() < repair->store_ns)
        return;
    struct error error = {0};
    bool failed = diverged_save_mark(server->world.vfs, mark_of(verdict), &error) != ERROR_NONE;
    if (failed && repair->store_ns == 0)
        REPORT(server->world.report, REPORT_WARN, "server",
               "cannot store the divergence verdict, will retry: %s", error.text);
    repair->store_ns = failed ? clock_monotonic_ns() + NS_PER_S : 0;
    repair->stored = failed ? repair->stored : verdict;
}

static void fail(struct server *server, const char *why)
{
    server->repair.phase = REPAIR_FAILED;
    REPORT(server->world.report, REPORT_ERROR, "server", "repair failed: %s", why);
}

/* A server takes no snapshots while it waits for the leader's, so its log can fill up. */
static bool waits_with_a_full_log(const struct server *server)
{
    const struct raft *raft = &server->raft;
    return server->disk_space.blocked && raft->incoming.name.size == 0 &&
           clock_monotonic_ns() > server->repair.asked_ns + 10 * raft->election_timeout_ns_max;
}

/* The installed snapshot may have arrived before the order, and from another leader. */
static void finish(struct server *server)
{
    struct server_repair *repair = &server->repair;
    struct divergence *divergence = &server->raft.divergence;
    bool is_trusted = repair->kind == REPAIR_FORCED
                          ? divergence->source.term == repair->term
                          : divergence->source.undisputed || !divergence->own.copied;
    if (!is_trusted) {
        fail(server, "another snapshot was installed; check which server leads, and try again");
        return;
    }
    repair->phase = REPAIR_NONE;
    divergence->own.copied = false;
    server->raft.version.repaired = true;
}

static void receive(struct server *server)
{
    struct divergence *divergence = &server->raft.divergence;
    if (!divergence->own.wants_snapshot) { /* it is installed */
        finish(server);
    } else if (server->state == RAFT_LEADER) {
        fail(server, "this server became the leader");
    } else if (divergence->offered && server->repair.kind != REPAIR_FORCED) {
        fail(server, "the leader's state is disputed; force the repair to adopt it");
    } else if (server_receive_room(server).no_space) {
        fail(server, "no disk space for the leader's snapshot");
    } else if (waits_with_a_full_log(server)) {
        fail(server, "the leader sends no snapshot, and the log is full");
    }
}

static void advance(struct server *server)
{
    struct server_repair *repair = &server->repair;
    struct snapshot_thread *thread = &server->snapshot.thread;
    const struct raft *raft = &server->raft;
    enum error_code kept = atomic_load(&thread->kept);
    /* A local snapshot that ended later could replace the leader's file of the same index. */
    bool is_busy = server_snapshot_is_going_on(server) || kept == ERROR_BUSY;
    switch (repair->phase) {
    case REPAIR_SAVING:
        if (server->snapshot.failed != repair->failures) {
            fail(server, "cannot take a snapshot of the diverged state");
        } else if (raft->snapshot.last.index < repair->index || raft->snapshot_unusable) {
            server->snapshot.wanted |= !is_busy;
        } else if (!is_busy && !server_disk_fits_repair(server)) {
            /* Commits may wait for an automatic save, so that does not wait for a measurement. */
            if (repair->kind == REPAIR_ONLY_SAVES || !server_disk_is_outdated(server))
                fail(server,
                     "no disk space for a copy of the diverged state and the leader's snapshot");
        } else if (!is_busy && repair->kind == REPAIR_ONLY_SAVES &&
                   !server_disk_spares_copy(server)) {
            fail(server, "a copy of the disputed state would lower the disk quota below the data");
        } else if (!is_busy) {
            snapshot_thread_keep(thread, &raft->snapshot);
            repair->phase = REPAIR_COPYING;
        }
        return;
    case REPAIR_COPYING:
        repair->asked_ns = clock_monotonic_ns();
        if (!is_busy && kept == ERROR_NONE)
            repair->phase = REPAIR_RECEIVING;
        else if (!is_busy)
            fail(server, "cannot keep a copy of the diverged state");
        return;
    case REPAIR_RECEIVING:
        receive(server);
        return;
    case REPAIR_NONE:
    case REPAIR_FAILED:
        return;
    }
}

static void store_copied(struct server *server, bool copied)
{
    struct server_repair *repair = &server->repair;
    struct error error = {0};
    bool failed = diverged_save_copied(server->world.vfs, copied, &error) != ERROR_NONE;
    if (failed && !repair->mark_failed)
        REPORT(server->world.report, REPORT_WARN, "server",
               "cannot store the origin of the state: %s", error.text);
    repair->mark_failed = failed;
    repair->stored_copied = copied && !failed; /* a mark that stays is lifted after a restart */
    liveness_outdate_status(&server->liveness);
}

/* Prepares for the last chunk of a disputed snapshot, which the leader keeps offering. A state that
 * cannot be saved is replaced nevertheless, because commits may need this server. */
static void take_offer(struct server *server)
{
    struct server_repair *repair = &server->repair;
    struct divergence *divergence = &server->raft.divergence;
    if (divergence->forced && is_running(repair) && !divergence->own.copied) {
        store_copied(server, true);
        divergence->own.copied = repair->stored_copied;
        if (!repair->stored_copied)
            fail(server, "cannot store the origin of the state");
    }
    if (is_running(repair) || divergence->own.wants_snapshot || divergence->own.copied)
        return;
    if (divergence->own.verdict == DIGEST_DISPUTED &&
        repair->saved_index != server->raft.last_applied) {
        repair->kind = REPAIR_ONLY_SAVES;
        begin_saving(server);
        REPORT(
            server->world.report, REPORT_WARN, "server",
            "keeping the disputed state as snapshots/*.diverged before the leader's replaces it");
        return;
    }
    store_copied(server, true);
    if (!repair->stored_copied)
        return;
    divergence->own.copied = true;
    if (!divergence_is_suspect(divergence)) {
        divergence->own.verdict = DIGEST_DISPUTED;
        divergence->leavers = server->raft.lineage.left_count;
    }
    REPORT(server->world.report, REPORT_WARN, "server",
           "installing a disputed snapshot: this server's digest cannot settle the dispute");
}

void repair_work(struct server *server)
{
    struct server_repair *repair = &server->repair;
    struct divergence *divergence = &server->raft.divergence;
    enum digest_verdict needs = repair->kind == REPAIR_ORDERED ? DIGEST_DIVERGED : DIGEST_DISPUTED;
    if (divergence->own.verdict >= needs)
        advance(server);
    else
        repair->phase = REPAIR_NONE;
    if (repair->kind == REPAIR_FORCED && is_running(repair) &&
        repair->term != server->raft.current_term)
        fail(server, "the leader has changed");
    if (repair->kind == REPAIR_ONLY_SAVES && repair->phase >= REPAIR_RECEIVING) {
        repair->phase = REPAIR_NONE;
        repair->saved_index = repair->index;
    }
    if (divergence->offered)
        take_offer(server);
    if (divergence->own.verdict != repair->logged)
        record_verdict(server);
    store_verdict(server);
    if (repair->stored_copied && !divergence->own.copied)
        store_copied(server, false);
    divergence->offered = false;
    divergence->own.wants_snapshot = repair->phase == REPAIR_RECEIVING;
    divergence->forced = divergence->own.wants_snapshot && repair->kind == REPAIR_FORCED;
    divergence->cannot_snapshot = server->snapshot.retry_ns != 0;
}
