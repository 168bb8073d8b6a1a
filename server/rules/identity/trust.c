/* trust.c - see trust.h. */
#include "server/rules/identity/trust.h"

#include "server/rules/identity/rollback.h"
#include "server/rules/membership/lineage.h"

/* ---- verdicts ---- */

/* Compares a directory with a member's entry, which names one. */
static enum distrust compare(const struct member *member, const struct identity *identity)
{
    u64 readmitted = member->readmission.entry.index;
    if (identity_is_named(identity, member))
        return DISTRUST_NONE;
    if (identity->readmitted > readmitted)
        return DISTRUST_NEWER;
    bool pending = identity->readmitted < readmitted || member_voter_id(member) == 0;
    return pending && identity->directory_id == member->directory_id ? DISTRUST_READMITTED
                                                                     : DISTRUST_OTHER_DIRECTORY;
}

/* Rule 1. */
static enum distrust judge_name(const struct raft *raft, const struct configuration *configuration,
                                const struct peer_trust *peer)
{
    const struct member *member = configuration_member(configuration, peer->id);
    if (member != NULL && member->directory_id != 0)
        return compare(member, &peer->shown);
    if (peer->shown.readmitted != 0)
        return DISTRUST_NEWER;
    return rollback_first_met(&raft->trust, peer->id) == peer->shown.directory_id
               ? DISTRUST_NONE
               : DISTRUST_OTHER_DIRECTORY;
}

static enum distrust mismatch_of(enum distrust distrust)
{
    return distrust == DISTRUST_NEWER || distrust == DISTRUST_UNVERIFIED ? DISTRUST_NONE : distrust;
}

/* Returns whether operators see another verdict now. */
static bool judge(struct raft *raft, struct peer_trust *peer)
{
    enum distrust before = peer->distrust;
    enum distrust name = judge_name(raft, &raft->configuration, peer);
    bool name_decides = mismatch_of(name) != DISTRUST_NONE || peer->evidence == DISTRUST_NONE;
    bool admits_it = peer->evidence == DISTRUST_UNVERIFIED && peer->shown.non_voter;
    peer->distrust = name_decides ? name : admits_it ? DISTRUST_TOLD : peer->evidence;
    raft->trust.excluded += (u32)(peer->distrust != DISTRUST_NONE) - (u32)(before != DISTRUST_NONE);
    return mismatch_of(peer->distrust) != mismatch_of(before);
}

/* ---- peers ---- */

const struct peer_trust *trust_peer(const struct raft *raft, server_id id)
{
    for (u32 i = 0; i < raft->trust.peer_count; i++) {
        if (raft->trust.peers[i].id == id)
            return &raft->trust.peers[i];
    }
    return NULL;
}

static struct peer_trust *find(struct raft *raft, server_id id)
{
    const struct peer_trust *peer = trust_peer(raft, id);
    return peer != NULL ? &raft->trust.peers[peer - raft->trust.peers] : NULL;
}

/* The table is larger than any configuration, so a full one contains a server that is no member. */
static struct peer_trust *find_or_add(struct raft *raft, server_id id)
{
    struct trust *trust = &raft->trust;
    struct peer_trust *peer = find(raft, id);
    if (peer != NULL)
        return peer;
    if (trust->peer_count < KNOWN_PEERS_MAX) {
        peer = &trust->peers[trust->peer_count++];
    } else {
        for (peer = trust->peers; configuration_position(&raft->configuration, peer->id) >= 0;)
            peer++;
        trust->excluded -= peer->distrust != DISTRUST_NONE;
    }
    *peer = (struct peer_trust){.id = id};
    return peer;
}

static struct meeting conclude(struct raft *raft, struct peer_trust *peer, struct meeting meeting)
{
    meeting.changed |= judge(raft, peer) || peer->changed;
    meeting.distrust = mismatch_of(peer->distrust);
    peer->changed = false;
    return meeting;
}

struct meeting trust_meet(struct raft *raft, server_id id, const struct identity *shown)
{
    struct peer_trust *peer = find_or_add(raft, id);
    const struct peer_trust before = *peer;
    struct meeting meeting = {0};
    peer->shown = *shown;
    peer->disconnected = false;
    peer->evidence =
        rollback_meet(&raft->trust, &raft->configuration, id, shown, &meeting.remember);
    peer->report_ns = 0;
    if (before.shown.start_count == 0 || identity_is_same_start(&before.shown, shown))
        return conclude(raft, peer, meeting);
    meeting.changed = mismatch_of(before.distrust) != DISTRUST_NONE;
    /* After an ordinary restart the leader keeps the match index, and so detects lost entries. */
    meeting.anew = !identity_has_name_of(&before.shown, shown) ||
                   mismatch_of(before.evidence) != DISTRUST_NONE ||
                   mismatch_of(peer->evidence) != DISTRUST_NONE;
    meeting.new_streams = meeting.anew || before.evidence == DISTRUST_UNVERIFIED;
    meeting = conclude(raft, peer, meeting);
    if (meeting.distrust == DISTRUST_READMITTED && peer->evidence == DISTRUST_SET_BACK)
        meeting.distrust = DISTRUST_SET_BACK; /* log a copy from before a readmission as such */
    return meeting;
}

void trust_note_disconnect(struct raft *raft, server_id id)
{
    struct peer_trust *peer = find(raft, id);
    if (peer != NULL)
        peer->disconnected = true;
}

struct meeting trust_take_answer(struct raft *raft, const struct message *message)
{
    const struct unrecognised *answer = &message->as.unrecognised;
    struct peer_trust *peer = find(raft, message->from);
    struct meeting meeting = {0};
    if (peer == NULL || peer->evidence != DISTRUST_UNVERIFIED ||
        answer->start_id != peer->shown.starts[0])
        return meeting;
    peer->evidence = rollback_verify(&raft->trust, &raft->configuration, peer->id, &peer->shown,
                                     answer->earlier, &meeting.remember);
    peer->report_ns = 0;
    meeting.anew = peer->evidence == DISTRUST_SET_BACK;
    return conclude(raft, peer, meeting);
}

struct meeting trust_lost(struct raft *raft, server_id id, enum distrust evidence)
{
    struct peer_trust *peer = find_or_add(raft, id);
    bool lost = evidence == DISTRUST_LOST_ENTRIES;
    struct meeting meeting = {.anew = lost};
    if (lost && peer->evidence == DISTRUST_NONE)
        meeting.remember = rollback_note_loss(&raft->trust, &raft->configuration, id, &peer->shown);
    if (peer->evidence == DISTRUST_NONE)
        peer->evidence = evidence;
    peer->shown.non_voter |= !lost;
    return conclude(raft, peer, meeting);
}

void trust_reconsider(struct raft *raft)
{
    struct trust *trust = &raft->trust;
    for (u32 i = 0; i < trust->peer_count; i++) {
        if (trust->peers[i].shown.start_count != 0 && judge(raft, &trust->peers[i]))
            trust->changed = trust->peers[i].changed = true;
    }
}

bool trust_next_change(struct raft *raft, server_id *id, struct meeting *meeting)
{
    struct trust *trust = &raft->trust;
    for (u32 i = 0; i < trust->peer_count; i++) {
        if (trust->peers[i].changed) {
            *id = trust->peers[i].id;
            *meeting = conclude(raft, &trust->peers[i], (struct meeting){0});
            return true;
        }
    }
    trust->changed = false;
    return false;
}

enum distrust trust_mismatch(const struct raft *raft, server_id id)
{
    const struct peer_trust *peer = trust_peer(raft, id);
    return peer != NULL ? mismatch_of(peer->distrust) : DISTRUST_NONE;
}

/* ---- counting ---- */

bool trust_counts(const struct raft *raft, server_id id)
{
    const struct peer_trust *peer = raft->trust.excluded != 0 ? trust_peer(raft, id) : NULL;
    return peer == NULL || peer->distrust == DISTRUST_NONE;
}

bool trust_is_unverified(const struct raft *raft, server_id id)
{
    const struct peer_trust *peer = raft->trust.excluded != 0 ? trust_peer(raft, id) : NULL;
    return peer != NULL && peer->evidence == DISTRUST_UNVERIFIED;
}

bool trust_is_intact(const struct raft *raft, server_id id)
{
    const struct peer_trust *peer = trust_peer(raft, id);
    return peer == NULL || peer->distrust == DISTRUST_NONE || peer->distrust == DISTRUST_NEWER;
}

bool trust_accepts_candidate(const struct raft *raft, const struct message *request)
{
    const struct peer_trust *peer = trust_peer(raft, request->from);
    if (peer == NULL)
        return true;
    return peer->evidence == DISTRUST_NONE &&
           (request->as.vote_request.recorded || mismatch_of(peer->distrust) == DISTRUST_NONE);
}

/* The members that count, by position. */
static member_set counting(const struct raft *raft)
{
    member_set set = ~(member_set)0;
    for (u32 p = 0; raft->trust.excluded != 0 && p < raft->configuration.count; p++) {
        if (!trust_counts(raft, raft->configuration.members[p].id))
            set &= ~((member_set)1 << p);
    }
    return set;
}

bool trust_quorum(const struct raft *raft, member_set set)
{
    return quorum(&raft->configuration, set & counting(raft));
}

u64 trust_quorum_value(const struct raft *raft, const u64 *values)
{
    if (raft->trust.excluded == 0)
        return quorum_value(&raft->configuration, values);
    member_set set = counting(raft);
    u64 counted[SERVERS_MAX];
    for (u32 position = 0; position < raft->configuration.count; position++)
        counted[position] = (set >> position & 1) != 0 ? values[position] : 0;
    return quorum_value(&raft->configuration, counted);
}

/* ---- reports ---- */

/* Entry 1 is written at bootstrap and never replaced, so it counts as committed. */
static const struct configuration *committed_configuration(const struct raft *raft)
{
    return lineage_at(raft, u64_max(raft->commit_index, 1));
}

/* Whether a committed demotion has ended the name under which the peer runs. A promotion implies
 * that commit. An uncommitted demotion is no evidence: the latest directory may return, and counts
 * again if the entry is replaced. */
static bool precedes_readmission(const struct raft *raft, const struct peer_trust *peer)
{
    const struct member *member = configuration_member(&raft->configuration, peer->id);
    if (member != NULL && member->readmission.voter_id == 0)
        member = configuration_member(committed_configuration(raft), peer->id);
    return peer->distrust == DISTRUST_READMITTED && member != NULL &&
           peer->shown.readmitted < member->readmission.entry.index;
}

/* A message to a non-member makes the transport dial it, so one that has disconnected gets none. */
static bool needs_report(const struct raft *raft, const struct peer_trust *peer)
{
    bool knows = peer->shown.non_voter && peer->evidence != DISTRUST_UNVERIFIED;
    return peer->distrust != DISTRUST_NONE && !knows &&
           (!peer->disconnected || configuration_member(&raft->configuration, peer->id) != NULL);
}

/* Returns false if there is nothing to report or ask. */
static bool make_report(const struct raft *raft, const struct peer_trust *peer,
                        struct unrecognised *report)
{
    if (!needs_report(raft, peer))
        return false;
    const struct configuration *committed = committed_configuration(raft);
    const struct member *member = configuration_member(committed, peer->id);
    *report = (struct unrecognised){.directory_id = peer->shown.directory_id,
                                    .start_count = peer->shown.start_count,
                                    .start_id = peer->shown.starts[0],
                                    .configuration = committed->index,
                                    .why = peer->evidence,
                                    .readmitted = peer->shown.readmitted};
    if (peer->evidence == DISTRUST_UNVERIFIED) {
        const struct known_peer *met = rollback_find(&raft->trust, peer->id, &peer->shown);
        report->earlier.count = met != NULL ? met->start_count : 0;
        return true;
    }
    if (precedes_readmission(raft, peer))
        report->why = DISTRUST_SET_BACK;
    if (peer->distrust == DISTRUST_OTHER_DIRECTORY &&
        judge_name(raft, committed, peer) == DISTRUST_OTHER_DIRECTORY) {
        report->why = DISTRUST_OTHER_DIRECTORY;
        report->readmitted = member != NULL ? member->readmission.entry.index : 0;
    }
    return report->why != DISTRUST_NONE && configuration_member(committed, raft->self) != NULL;
}

bool trust_tell(struct raft *raft, server_id id, u64 now_ns, struct message *message)
{
    struct peer_trust *peer = find(raft, id);
    struct unrecognised report;
    if (peer == NULL || now_ns < peer->report_ns || !make_report(raft, peer, &report))
        return false;
    peer->report_ns = now_ns + raft->heartbeat_ns;
    raft_message(raft, MESSAGE_UNRECOGNISED, id, NULL, message);
    message->as.unrecognised = report;
    return true;
}

u64 trust_next_report_ns(const struct raft *raft)
{
    const struct trust *trust = &raft->trust;
    u64 next_ns = UINT64_MAX;
    for (u32 i = 0; trust->excluded != 0 && i < trust->peer_count; i++) {
        struct unrecognised report;
        if (make_report(raft, &trust->peers[i], &report))
            next_ns = u64_min(next_ns, trust->peers[i].report_ns);
    }
    return next_ns;
}

void trust_tell_again(struct raft *raft, server_id id)
{
    struct peer_trust *peer = find(raft, id);
    if (peer != NULL)
        peer->report_ns = 0;
}

static bool is_from_intact_member(const struct raft *raft, const struct message *report)
{
    const struct configuration *committed = committed_configuration(raft);
    if (!trust_is_intact(raft, report->from))
        return false;
    return report->as.unrecognised.configuration > committed->index ||
           configuration_member(committed, report->from) != NULL;
}

/* A report may be delayed, or meant for a copy. */
static bool is_about_this_start(const struct identity *own, const struct unrecognised *report)
{
    return report->directory_id == own->directory_id && report->start_count == own->start_count &&
           report->start_id == own->starts[0] && report->readmitted >= own->readmitted;
}

/* Whether the committed log names this very directory. Only a later readmission can name another.
 */
static bool log_refutes(const struct raft *raft, const struct unrecognised *report)
{
    const struct member *member = configuration_member(committed_configuration(raft), raft->self);
    return report->why == DISTRUST_OTHER_DIRECTORY && member != NULL &&
           identity_is_named(&raft->trust.own, member) &&
           report->readmitted <= member->readmission.entry.index;
}

bool trust_take_report(struct raft *raft, const struct message *message)
{
    const struct unrecognised *report = &message->as.unrecognised;
    struct identity *own = &raft->trust.own;
    bool is_evidence = report->why == DISTRUST_OTHER_DIRECTORY ||
                       report->why == DISTRUST_SET_BACK || report->why == DISTRUST_LOST_ENTRIES;
    if (own->non_voter || !is_evidence || !is_about_this_start(own, report) ||
        !is_from_intact_member(raft, message) || log_refutes(raft, report))
        return false;
    own->non_voter = true;
    return true;
}

bool trust_answer(struct raft *raft, const struct message *question, struct message *answer)
{
    const struct identity *own = &raft->trust.own;
    u64 count = question->as.unrecognised.earlier.count;
    if (question->as.unrecognised.why != DISTRUST_UNVERIFIED)
        return false;
    raft_message(raft, MESSAGE_UNRECOGNISED, question->from, NULL, answer);
    answer->as.unrecognised =
        (struct unrecognised){.directory_id = own->directory_id,
                              .start_count = own->start_count,
                              .start_id = own->starts[0],
                              .earlier = {count, rollback_own_start(&raft->trust, count)}};
    return true;
}

/* ---- this server ---- */

/* Its own entry, if that names a directory. Until its removal commits, the previous entry counts.
 */
static const struct member *own_record(const struct raft *raft)
{
    const struct member *member = configuration_member(&raft->configuration, raft->self);
    if (member == NULL)
        member = configuration_member(lineage_before_uncommitted(raft), raft->self);
    return member != NULL && member->directory_id != 0 ? member : NULL;
}

bool trust_is_recorded(const struct raft *raft)
{
    return own_record(raft) != NULL;
}

bool trust_may_vote(const struct raft *raft)
{
    const struct identity *own = &raft->trust.own;
    const struct member *member = own_record(raft);
    if (member != NULL)
        return !own->non_voter && identity_is_named(own, member);
    /* A log from before the cluster had a UUID may list this server as the only voter. */
    bool replays = own->incarnation != 0 && raft->configuration.index != 0 &&
                   raft->configuration.incarnation == 0;
    return !own->non_voter && own->readmitted == 0 && !replays;
}

/* Only a committed configuration without it ends a server: another one may be truncated yet. A
 * leader leads on until it has handed over. One that is to join has an id above all that were used.
 */
static bool is_removed(const struct raft *raft)
{
    return raft->leader != raft->self &&
           configuration_has_removed(&raft->configuration, raft->self);
}

static enum own_standing settle_name(struct trust *trust, const struct member *member)
{
    enum distrust verdict = compare(member, &trust->own);
    bool was_pending = trust->readmission_pending;
    trust->readmission_pending = verdict == DISTRUST_READMITTED;
    if (identity_rename(&trust->own, member))
        return STANDING_RENAMED;
    if (verdict == DISTRUST_OTHER_DIRECTORY && !trust->own.non_voter) {
        trust->own.non_voter = true;
        return STANDING_OTHER_DIRECTORY;
    }
    return was_pending && verdict == DISTRUST_NONE ? STANDING_READMITTED : STANDING_SAME;
}

enum own_standing trust_settle(struct raft *raft)
{
    struct trust *trust = &raft->trust;
    struct identity *own = &trust->own;
    const struct configuration *configuration = &raft->configuration;
    if (configuration->index > raft->commit_index || configuration->index <= trust->settled)
        return STANDING_SAME;
    if (configuration->incarnation != 0 && own->incarnation == 0) {
        own->incarnation = configuration->incarnation;
        return STANDING_JOINED;
    }
    if (own->removed == 0 && is_removed(raft)) {
        own->removed = configuration->index;
        return STANDING_REMOVED;
    }
    const struct member *member = own_record(raft);
    enum own_standing standing = member != NULL ? settle_name(trust, member) : STANDING_SAME;
    /* A removed leader has more to settle when it steps down. */
    bool will_stop = own->removed == 0 && configuration_has_removed(configuration, raft->self);
    if (standing == STANDING_SAME && !will_stop)
        trust->settled = configuration->index;
    return standing;
}
