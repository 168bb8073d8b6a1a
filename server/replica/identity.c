/* identity.c - see identity.h. */
#include "server/replica/identity.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/replica/persist.h"
#include "server/replica/replica.h"
#include "server/rules/identity/peer_identity.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/addresses.h"

/* ---- this server itself ---- */

void identity_recover(struct server *server, const struct storage_recovery *recovery)
{
    const struct metadata *metadata = &recovery->metadata;
    struct trust *trust = &server->raft.trust;
    u32 feature_max = server->options.feature_max;
    trust->own = (struct identity){.directory_id = metadata->directory_id,
                                   .start_count = metadata->start_count,
                                   .non_voter = metadata->non_voter,
                                   .readmitted = metadata->readmitted,
                                   .voter_id = metadata->voter_id,
                                   .removed = metadata->removed,
                                   .incarnation = metadata->incarnation,
                                   .blank = metadata->blank,
                                   .joined_through = metadata->joined_through,
                                   .origin = metadata->origin,
                                   .feature = feature_max != 0 ? feature_max : FEATURE_NEWEST};
    memcpy(trust->own.starts, metadata->starts, sizeof(trust->own.starts));
    memcpy(trust->met, recovery->met, recovery->met_count * sizeof(trust->met[0]));
    trust->count = recovery->met_count;
    trust->earlier = recovery->earlier_starts;
}

/* The number that follows is the server's that is not recognised. */
#define WHAT_TO_DO                                                                                \
    "It still replicates and forwards client commands. To restore its vote, put its latest data " \
    "directory back. If that is lost or does not help, run: raftctl member readmit %" PRIu32      \
    " event=identity_mismatch"

void identity_log(const struct server *server)
{
    const struct identity *own = &server->raft.trust.own;
    if (own->non_voter)
        REPORT(server->world.report, REPORT_ERROR, "server",
               "this server may not vote: its peers reported an identity mismatch for its data "
               "directory. " WHAT_TO_DO,
               server->raft.self);
    if (own->blank)
        REPORT(server->world.report, REPORT_INFO, "server",
               "this server has not joined a cluster yet: it joins that of the first configured "
               "server it connects to. %s",
               own->origin.automatic ? "If no configured server has joined one, the lowest ID "
                                       "bootstraps once all are running"
                                     : "Waiting for a member of the existing cluster");
}

void identity_seed_machine(struct machine *machine, u64 incarnation)
{
    if (machine->ops->set_seed != NULL)
        machine->ops->set_seed(machine, incarnation);
}

static void save_own(struct server *server, const char *what)
{
    const struct raft *raft = &server->raft;
    server->identity_changed = true;
    identity_seed_machine(server->machine, raft->trust.own.incarnation);
    events_note_changes(&server->events);
    if (storage_save_own(server->storage, &raft->trust.own, raft->current_term, raft->voted_for,
                         &server->failure) != ERROR_NONE)
        (void)server_disk_failed(server, what);
}

void identity_join(struct server *server, const struct identity *through)
{
    struct identity *own = &server->raft.trust.own;
    if (!own->blank)
        return;
    own->blank = false;
    own->incarnation = through->incarnation;
    own->origin = (struct origin){.provisional_index = through->origin.provisional_index,
                                  .restore_id = through->origin.restore_id,
                                  .address_crc = own->origin.address_crc};
    if (through->incarnation == 0)
        own->joined_through =
            through->joined_through != 0 ? through->joined_through : through->directory_id;
    /* Nobody speaks without a term; and in the first one nobody is ever elected, since a cluster is
     * founded in it. */
    if (server->raft.current_term == 0)
        adopt_term(&server->raft, 1);
    REPORT(server->world.report, REPORT_INFO, "server",
           "this server joined cluster %016" PRIx64
           ". If it is not a member yet, run raftctl member add %" PRIu32,
           own->incarnation, server->raft.self);
    save_own(server, "save the cluster UUID");
    if (server->failure.code == ERROR_NONE)
        identity_show(server);
}

void identity_save_non_voter(struct server *server, server_id by, enum distrust why)
{
    REPORT(server->world.report, REPORT_ERROR, "server",
           "server %" PRIu32 " reports an identity mismatch for this server: %s. It may have lost "
           "votes and entries, so it no longer votes or campaigns. " WHAT_TO_DO,
           by, distrust_words(why), server->raft.self);
    save_own(server, "save the non-voting status");
}

#define REMOVED                                                                                  \
    "this server was removed from the cluster by entry %" PRIu64                                 \
    ". Its ID cannot be reused: to rejoin, create a new directory with raftd --init and add it " \
    "as a new server"

enum error_code identity_check_removed(const struct server *server, struct error *error)
{
    u64 removed = server->raft.trust.own.removed;
    return removed == 0 ? ERROR_NONE : error_set(error, ERROR_REMOVED, REMOVED, removed);
}

/* Saved first: whoever starts it again is told the same. */
static void end_removed(struct server *server)
{
    struct error why;
    save_own(server, "save the removed status");
    if (server->failure.code != ERROR_NONE)
        return;
    if (identity_check_removed(server, &why) == ERROR_NONE)
        UNREACHABLE();
    REPORT(server->world.report, REPORT_WARN, "server", "stopping: %s", why.text);
    if (server->world.removed != NULL)
        server->world.removed(server->world.removed_context);
    else
        server->failure = why;
}

void identity_save_own(struct server *server, enum own_standing standing)
{
    struct report *report = server->world.report;
    switch (standing) {
    case STANDING_SAME:
        return;
    case STANDING_OTHER_DIRECTORY:
        REPORT(report, REPORT_ERROR, "server",
               "the log records a different data directory for this server. It may have lost votes "
               "and entries, so it no longer votes or campaigns. " WHAT_TO_DO,
               server->raft.self);
        break;
    case STANDING_JOINED:
        REPORT(report, REPORT_INFO, "server", "the cluster UUID is now %016" PRIx64,
               server->raft.trust.own.incarnation);
        break;
    case STANDING_RENAMED:
        REPORT(report, REPORT_INFO, "server",
               "entry %" PRIu64 " begins this server's readmission: it votes once the leader has "
               "recorded its new voter ID",
               server->raft.trust.own.readmitted);
        break;
    case STANDING_READMITTED:
        REPORT(report, REPORT_WARN, "server",
               "this server was readmitted by entry %" PRIu64 ": its vote is restored",
               server->raft.trust.own.readmitted);
        return;
    case STANDING_REMOVED:
        end_removed(server);
        return;
    }
    save_own(server, "save the membership status");
}

/* Remembers the `server` line once the cluster has committed it, so that it is announced only once
 * (library/announce.h). An upgraded directory takes its first line as already announced. */
static void save_announced_line(struct server *server)
{
    struct raft *raft = &server->raft;
    u32 *saved = &raft->trust.own.origin.address_crc;
    u32 line = server->world.address_crc;
    if (*saved == line || server->failure.code != ERROR_NONE)
        return;
    const struct member *self = configuration_member(&raft->configuration, raft->self);
    if (*saved == 0 || (self != NULL && raft->configuration.index <= raft->commit_index &&
                        bootstrap_address_crc(self) == line)) {
        *saved = line;
        save_own(server, "save this server's addresses");
    }
}

static void end_relocation(struct server *server)
{
    struct raft *raft = &server->raft;
    const struct address_book book = {raft->self, server->world.initial_members,
                                      &raft->configuration, server->world.roams};
    if (!raft->trust.own.origin.relocated || book.lines == NULL ||
        server->failure.code != ERROR_NONE || raft->configuration.index > raft->commit_index ||
        !addresses_are_recorded(&book))
        return;
    raft->trust.own.origin.relocated = false;
    REPORT(server->world.report, REPORT_INFO, "server",
           "the log has every member at its server line: dialling logged addresses again");
    save_own(server, "save that the logged addresses are current");
}

const char *identity_client_address(const struct server *server, const struct member *member)
{
    const struct raft *raft = &server->raft;
    const struct address_book book = {raft->self, server->world.initial_members,
                                      &raft->configuration, server->world.roams};
    if (book.lines == nullptr || addresses_may_dial_logged(&book, &raft->trust.own.origin))
        return member->client_address;
    const struct member *line = configuration_member(book.lines, member->id);
    if (line == nullptr)
        return member->id == raft->leader ? member->client_address : "";
    bool differs = strcmp(line->peer_address, member->peer_address) != 0;
    return differs ? line->client_address : member->client_address;
}

static void show_members(const struct server *server)
{
    const struct configuration *logged = &server->raft.configuration;
    struct configuration shown = *logged;
    for (u32 p = 0; p < logged->count; p++)
        (void)snprintf(shown.members[p].client_address, ADDRESS_SIZE, "%s",
                       identity_client_address(server, &logged->members[p]));
    server->world.follow_members(server->world.follow_context, &shown);
}

static void show_to_peers(struct server *server)
{
    const struct raft *raft = &server->raft;
    save_announced_line(server);
    end_relocation(server);
    server->identity_changed = false;
    server->shown_configuration = raft->trust.settled;
    if (server->transport->ops->identify != NULL)
        server->transport->ops->identify(server->transport, &raft->trust.own, &raft->configuration);
}

void identity_show(struct server *server)
{
    const struct raft *raft = &server->raft;
    if (raft->trust.own.origin.provisional_index != 0 && !bootstrap_is_provisional(raft)) {
        server->raft.trust.own.origin.provisional_index = 0;
        save_own(server, "save that the restored cluster has had a leader");
    }
    bool news = server->identity_changed || server->shown_configuration != raft->trust.settled;
    if ((!news && server->shown_leader == raft->leader) || server->transport == NULL)
        return;
    if (news)
        show_to_peers(server);
    server->shown_leader = raft->leader;
    if (server->world.follow_members != NULL && raft->configuration.count > 0)
        show_members(server);
}

void identity_settle(struct server *server)
{
    struct raft *raft = &server->raft;
    if (!trust_is_settled(&raft->trust, &raft->configuration, raft->commit_index)) {
        enum own_standing standing;
        server_id peer;
        struct meeting meeting;
        while ((standing = trust_settle(raft)) != STANDING_SAME)
            identity_save_own(server, standing);
        while (trust_next_change(raft, &peer, &meeting))
            identity_carry_out(server, peer, &meeting);
    }
    if (server->failure.code == ERROR_NONE)
        identity_show(server);
}

bool identity_handle_unrecognised(struct server *server, struct leadership *leadership,
                                  const struct message *message)
{
    struct meeting meeting = identity_verify(&server->raft, leadership, message, &server->outbox);
    identity_carry_out(server, message->from, &meeting);
    if (!trust_take_report(&server->raft, message))
        return false;
    identity_save_non_voter(server, message->from, message->as.unrecognised.why);
    return true;
}

/* ---- the others ---- */

static void say(const struct server *server, server_id peer, enum distrust distrust)
{
    struct report *report = server->world.report;
    if (distrust == DISTRUST_NONE)
        REPORT(report, REPORT_INFO, "server", "server %" PRIu32 " has a verified identity again",
               peer);
    else if (configuration_has_removed(&server->raft.configuration, peer))
        REPORT(report, REPORT_WARN, "server",
               "server %" PRIu32 " was removed from the cluster: to add it again, give it a "
               "never-used ID and an empty data directory",
               peer);
    else if (distrust == DISTRUST_READMITTED)
        REPORT(report, REPORT_WARN, "server",
               "server %" PRIu32 " is being readmitted: its vote counts once it has caught up",
               peer);
    else
        REPORT(report, REPORT_ERROR, "server",
               "server %" PRIu32
               " has an identity mismatch: %s. It may have lost votes and entries, so its votes "
               "and acknowledgements do not count. " WHAT_TO_DO,
               peer, distrust_words(distrust), peer);
}

void identity_carry_out(struct server *server, server_id peer, const struct meeting *meeting)
{
    if (meeting->changed)
        say(server, peer, meeting->distrust);
    const struct trust *trust = &server->raft.trust;
    events_note_changes(&server->events);
    if (meeting->remember && storage_save_known_peers(server->storage, trust->met, trust->count,
                                                      &server->failure) != ERROR_NONE)
        (void)server_disk_failed(server, "save peer identities");
}

void identity_handle_hello(struct server *server, struct leader_pending *lead,
                           const struct met *met)
{
    struct meeting meeting =
        identity_take_hello(&server->raft, lead != NULL ? &lead->leadership : NULL, met);
    identity_carry_out(server, met->peer, &meeting);
}
