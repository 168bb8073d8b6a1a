/* check_trust.c - who is recognised, what counts, who is told. */
#include "server/rules/identity/rollback.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "test/unit/support/leader_unit.h"

/* Start number `count` of a directory whose starts so far had the ids base + 1 .. base + count. */
static struct identity start_of(u64 directory_id, u64 base, u64 count)
{
    struct identity identity = {.directory_id = directory_id, .start_count = count};
    for (u64 i = 0; i < IDENTITY_STARTS && i < count; i++)
        identity.starts[i] = base + count - i;
    return identity;
}

static struct meeting meet(server_id peer, struct identity shown)
{
    return trust_meet(&raft, peer, &shown);
}

static const struct known_peer *record_of(server_id peer, u64 directory_id)
{
    return rollback_find(&raft.trust, peer, &(struct identity){.directory_id = directory_id});
}

/* ---- rollbacks ---- */

/* A copy from start 3 of directory 7, after so many starts of its own. */
static struct identity copy_after(u64 starts)
{
    struct identity copy = start_of(7, 100, 3);
    copy.feature = FEATURE_NEWEST;
    for (u64 i = 0; i < starts; i++) {
        memmove(copy.starts + 1, copy.starts, sizeof(copy.starts) - sizeof(u64));
        copy.starts[0] = 900 + i;
        copy.start_count++;
    }
    return copy;
}

START_TEST(rollback__a_copy_is_detected_from_its_handshake)
{
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(7, 100, 5));
    for (u64 starts = 1; starts <= IDENTITY_STARTS + 1; starts++) {
        struct meeting meeting = meet(2, copy_after(starts));
        ck_assert(meeting.distrust == DISTRUST_SET_BACK && !meeting.remember);
    }
    /* A start that had an ID does not lose it. */
    ck_assert_int_eq(meet(2, (struct identity){.directory_id = 7, .start_count = 6}).distrust,
                     DISTRUST_SET_BACK);
    ck_assert_int_eq(meet(2, start_of(7, 100, 6)).distrust, DISTRUST_NONE);
    release();
}
END_TEST

/* Server 2 shows `shown`, and answers the question about start 5 from `history`. */
static struct meeting verify(struct identity shown, struct directory_start history)
{
    struct message question;
    struct message answer;
    ck_assert_int_eq(meet(2, shown).distrust, DISTRUST_NONE); /* no alarm yet */
    ck_assert(!trust_counts(&raft, 2));
    struct message request = vote_of(2, 2, (struct entry_id){1, 9});
    request.as.vote_request.recorded = true;
    ck_assert(!trust_accepts_candidate(&raft, &request));
    ck_assert(trust_tell(&raft, 2, T_BEGIN, &question));
    raft.trust.own = shown; /* the other end */
    raft.trust.earlier = (struct earlier_starts){&history, 1};
    ck_assert(!trust_take_report(&raft, &question));
    ck_assert(trust_answer(&raft, &question, &answer));
    raft.trust.earlier = (struct earlier_starts){0};
    answer.from = 2;
    answer.as.unrecognised.start_id++; /* from another start */
    ck_assert(!trust_take_answer(&raft, &answer).remember && !trust_counts(&raft, 2));
    answer.as.unrecognised.start_id--;
    return trust_take_answer(&raft, &answer);
}

START_TEST(rollback__after_many_starts_the_server_is_asked)
{
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(7, 100, 5));
    struct meeting meeting = verify(copy_after(100), (struct directory_start){5, 901});
    ck_assert(meeting.distrust == DISTRUST_SET_BACK && meeting.anew && !meeting.remember);
    struct identity original = start_of(7, 100, 200);
    original.feature = FEATURE_NEWEST;
    meeting = verify(original, (struct directory_start){5, 105});
    ck_assert(meeting.remember && trust_counts(&raft, 2));
    ck_assert_uint_eq(record_of(2, 7)->start_count, 200);
    release();
}
END_TEST

START_TEST(rollback__a_non_voter_shows_a_mismatch_before_it_has_answered)
{
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(7, 100, 5));
    struct identity shown = copy_after(100);
    shown.non_voter = true;
    ck_assert_int_eq(meet(2, shown).distrust, DISTRUST_TOLD);
    struct message question;
    ck_assert(trust_tell(&raft, 2, T_BEGIN, &question));
    ck_assert_int_eq(question.as.unrecognised.why, DISTRUST_UNVERIFIED);
    release();
}
END_TEST

/* ---- meeting ---- */

START_TEST(trust_meet__who_is_new_is_believed_and_remembered)
{
    raft_of(&raft, 3, 1, "1");
    ck_assert(trust_counts(&raft, 2));
    ck_assert_ptr_null(record_of(2, 7));
    struct meeting meeting = meet(2, start_of(7, 100, 3));
    ck_assert(meeting.remember && !meeting.changed && !meeting.anew);
    const struct known_peer *met = record_of(2, 7);
    ck_assert_uint_eq(met->start_count, 3);
    ck_assert_uint_eq(met->start_id, 103);
    /* Again, on another connection: nothing is new. */
    meeting = meet(2, start_of(7, 100, 3));
    ck_assert(!meeting.remember && !meeting.changed && !meeting.anew);
    meeting = meet(2, start_of(7, 100, 4));
    ck_assert(meeting.remember && !meeting.changed && !meeting.anew);
    ck_assert_uint_eq(record_of(2, 7)->start_id, 104);
    ck_assert(trust_counts(&raft, 2));
    release();
}
END_TEST

START_TEST(trust_meet__who_is_wiped_does_not_count_until_its_own_is_back)
{
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(7, 100, 3));
    (void)meet(3, start_of(9, 300, 1));
    struct meeting meeting = meet(2, start_of(8, 500, 1));
    ck_assert_int_eq(meeting.distrust, DISTRUST_OTHER_DIRECTORY);
    ck_assert(meeting.changed && meeting.anew);
    ck_assert(!trust_counts(&raft, 2));
    ck_assert(trust_counts(&raft, 3));
    ck_assert_uint_eq(rollback_first_met(&raft.trust, 2), 7);
    /* The same again is no news; wiped again is. */
    ck_assert(!meet(2, start_of(8, 500, 1)).changed);
    ck_assert(meet(2, start_of(10, 600, 1)).changed);
    meeting = meet(2, start_of(7, 100, 4));
    ck_assert_int_eq(meeting.distrust, DISTRUST_NONE);
    ck_assert(meeting.remember && meeting.changed && meeting.anew);
    ck_assert(trust_counts(&raft, 2));
    ck_assert_uint_eq(raft.trust.excluded, 0);
    release();
}
END_TEST

START_TEST(trust_meet__a_full_table_forgets_who_is_no_member)
{
    raft_of(&raft, 3, 1, "1");
    for (server_id id = 2; id < KNOWN_PEERS_MAX + 20; id++)
        (void)meet(id, start_of(id, 100, 1));
    ck_assert_uint_eq(raft.trust.count, KNOWN_PEERS_MAX);
    ck_assert_ptr_nonnull(record_of(2, 2));
    ck_assert_ptr_nonnull(record_of(3, 3));
    ck_assert_ptr_nonnull(trust_peer(&raft, KNOWN_PEERS_MAX + 19));
    release();
}
END_TEST

START_TEST(trust_meet__the_log_knows_who_nobody_here_has_met)
{
    raft_of(&raft, 3, 1, "1");
    struct configuration named = raft.configuration;
    named.feature = FEATURE_NEWEST;
    named.members[1].directory_id = 7;
    named.members[2].directory_id = 9;
    lineage_replace(&raft, &named, true);
    struct meeting meeting = meet(2, start_of(8, 500, 1));
    ck_assert_int_eq(meeting.distrust, DISTRUST_OTHER_DIRECTORY);
    ck_assert(!trust_counts(&raft, 2));
    /* What it showed is not believed, so its own directory is, when it is back. */
    ck_assert_int_eq(meet(2, start_of(7, 100, 3)).distrust, DISTRUST_NONE);
    ck_assert_int_eq(meet(3, start_of(9, 300, 1)).distrust, DISTRUST_NONE);
    /* An entry may come while they are connected. */
    named.index = 2;
    named.members[2].directory_id = 10;
    lineage_replace(&raft, &named, true);
    server_id who;
    ck_assert(trust_next_change(&raft, &who, &meeting));
    ck_assert_uint_eq(who, 3);
    ck_assert_int_eq(meeting.distrust, DISTRUST_OTHER_DIRECTORY);
    ck_assert(meeting.changed && !meeting.remember);
    ck_assert(!trust_next_change(&raft, &who, &meeting));
    release();
}
END_TEST

START_TEST(trust_lost__is_remembered_and_told_is_not)
{
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(7, 100, 3));
    struct meeting meeting = trust_lost(&raft, 2, DISTRUST_LOST_ENTRIES);
    ck_assert(meeting.remember && meeting.changed && meeting.anew);
    ck_assert(!trust_counts(&raft, 2));
    /* Its log is not found at once: that is no second loss. */
    meeting = trust_lost(&raft, 2, DISTRUST_LOST_ENTRIES);
    ck_assert(!meeting.remember && !meeting.changed && meeting.anew);
    /* Its next start is believed to be its next start, and counts no more than this one. */
    meeting = meet(2, start_of(7, 100, 4));
    ck_assert_int_eq(meeting.distrust, DISTRUST_LOST_ENTRIES);
    ck_assert(meeting.remember);
    (void)meet(3, start_of(9, 300, 1));
    meeting = trust_lost(&raft, 3, DISTRUST_TOLD);
    ck_assert(!meeting.remember && meeting.changed);
    ck_assert(!trust_counts(&raft, 3));
    meeting = trust_lost(&raft, 3, DISTRUST_TOLD);
    ck_assert(!meeting.changed && !meeting.anew);
    release();
}
END_TEST

/* ---- what counts ---- */

START_TEST(trust_quorum__who_is_distrusted_is_one_who_never_answers)
{
    raft_of(&raft, 5, 1, "1");
    u64 values[5] = {9, 8, 7, 6, 5};
    ck_assert_uint_eq(trust_quorum_value(&raft, values), 7);
    ck_assert(trust_quorum(&raft, 7));
    for (server_id id = 2; id <= 3; id++) {
        (void)meet(id, start_of(id, 100, 2));
        (void)meet(id, start_of(id, 100, 1));
    }
    ck_assert_uint_eq(raft.trust.excluded, 2);
    ck_assert(!trust_quorum(&raft, 1 | 2 | 4));
    ck_assert(!trust_quorum(&raft, 1 | 2 | 4 | 8));
    ck_assert(trust_quorum(&raft, 1 | 8 | 16)); /* three of five, as ever */
    ck_assert_uint_eq(trust_quorum_value(&raft, values), 5);
    release();
}
END_TEST

START_TEST(election__no_vote_from_or_for_who_is_not_recognised)
{
    raft_of(&raft, 3, 1, "1 1");
    (void)meet(2, start_of(7, 100, 2));
    (void)meet(2, start_of(7, 100, 1));
    struct message request = vote_of(2, 2, (struct entry_id){1, 9});
    struct message reply;
    const char *why;
    ck_assert_int_eq(check_term(&raft, &request, false), TERM_IGNORE);
    request.kind = MESSAGE_PRE_VOTE;
    election_answer_pre_vote(&raft, &request, false, &reply, &why);
    ck_assert(!reply.as.vote_reply.granted);
    adopt_term(&raft, 2);
    request.kind = MESSAGE_REQUEST_VOTE;
    election_answer_vote(&raft, &request, false, &reply, &why);
    ck_assert(!reply.as.vote_reply.granted);
    ck_assert_uint_eq(raft.voted_for, SERVER_NONE);
    /* Its own vote, whatever it says, makes no quorum. */
    struct election election = {0};
    election_begin(&raft, &election, false);
    ck_assert(!election_asks(&raft, &election, 2));
    ck_assert(election_asks(&raft, &election, 3));
    struct message asked;
    election_request(&raft, &election, 2, &asked);
    struct message vote = {.kind = MESSAGE_REQUEST_VOTE_REPLY,
                           .from = 2,
                           .call = asked.call,
                           .as.vote_reply.granted = true};
    election_count(&raft, &election, &vote);
    ck_assert(!election_is_won(&raft, &election));
    ck_assert(!election_is_lost(&raft, &election));
    vote.from = 3;
    election_count(&raft, &election, &vote);
    ck_assert(election_is_won(&raft, &election));
    release();
}
END_TEST

START_TEST(election__who_is_not_recognised_neither_votes_nor_campaigns)
{
    raft_of(&raft, 3, 1, "1 1");
    ck_assert(raft_may_campaign(&raft));
    raft.trust.own.non_voter = true;
    ck_assert(!raft_may_campaign(&raft));
    struct message request = vote_of(2, 2, (struct entry_id){1, 9});
    struct message reply;
    const char *why;
    adopt_term(&raft, 2);
    raft.metadata_unsaved = false;
    election_answer_vote(&raft, &request, false, &reply, &why);
    ck_assert(!reply.as.vote_reply.granted && !raft.metadata_unsaved);
    request.kind = MESSAGE_PRE_VOTE;
    request.term = 3;
    election_answer_pre_vote(&raft, &request, false, &reply, &why);
    ck_assert(!reply.as.vote_reply.granted);
    /* It says so with every acknowledgement. */
    ck_assert(append_to(&raft, append_of(3, 2, (struct entry_id){1, 2}, "2", 0)).non_voter);
    release();
}
END_TEST

START_TEST(commit_advance__not_by_who_is_not_recognised)
{
    lead(3, "1", 2);
    append_commands(1);
    log_saved(&raft.log, 3);
    (void)meet(2, start_of(7, 100, 2));
    (void)meet(2, start_of(8, 100, 1));
    peer(2)->match_index = 3;
    peer(2)->round_acked = 5;
    peer(2)->contact_ns = T_BEGIN + 1000 * T_MS;
    ck_assert(!commit_advance(&raft, &leadership));
    ck_assert_uint_eq(reads_confirmed_round(&raft, &leadership), 0);
    ck_assert(!leadership_has_quorum(&raft, &leadership, T_BEGIN + 1000 * T_MS));
    peer(3)->match_index = 3;
    ck_assert(commit_advance(&raft, &leadership));
    ck_assert_uint_eq(raft.commit_index, 3);
    release();
}
END_TEST

START_TEST(replicate_anew__finds_another_log_and_fills_it)
{
    lead(3, "1 1 1", 2);
    struct message probe = sent_to(2, T_BEGIN);
    accepts(&probe, T_BEGIN);
    ck_assert_uint_eq(peer(2)->match_index, 4);
    replicate_anew(&raft, peer(2));
    ck_assert_uint_eq(peer(2)->match_index, 0);
    probe = sent_to(2, T_BEGIN);
    ck_assert_uint_eq(probe.as.append_request.prev.index, 4);
    refuses(&probe, (struct entry_id){0, 2}, T_BEGIN);
    ck_assert(!peer(2)->lost_acked);
    probe = sent_to(2, T_BEGIN);
    ck_assert_uint_eq(probe.as.append_request.prev.index, 1);
    ck_assert_uint_eq(probe.as.append_request.count, 3);
    accepts(&probe, T_BEGIN);
    ck_assert_uint_eq(peer(2)->match_index, 4);
    release();
}
END_TEST

/* ---- telling ---- */

START_TEST(trust_tell__until_it_knows)
{
    struct message message;
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(7, 100, 2));
    ck_assert(!trust_tell(&raft, 2, T_MS, &message));
    (void)meet(2, start_of(8, 500, 1));
    ck_assert(!trust_tell(&raft, 3, T_MS, &message));
    ck_assert(trust_tell(&raft, 2, T_MS, &message));
    ck_assert_int_eq(message.kind, MESSAGE_UNRECOGNISED);
    ck_assert_uint_eq(message.to, 2);
    ck_assert_uint_eq(message.as.unrecognised.directory_id, 8);
    ck_assert_uint_eq(message.as.unrecognised.start_count, 1);
    ck_assert_int_eq(message.as.unrecognised.why, DISTRUST_OTHER_DIRECTORY);
    /* Not more often than heartbeats go out, but on a new connection. */
    ck_assert(!trust_tell(&raft, 2, 50 * T_MS, &message));
    ck_assert(trust_tell(&raft, 2, 51 * T_MS, &message));
    trust_tell_again(&raft, 2);
    ck_assert(trust_tell(&raft, 2, 52 * T_MS, &message));
    (void)trust_lost(&raft, 2, DISTRUST_TOLD); /* its replies say that it knows */
    ck_assert(!trust_tell(&raft, 2, 9000 * T_MS, &message));
    struct identity shown = start_of(8, 500, 2);
    shown.non_voter = true;
    (void)meet(2, shown);
    ck_assert(!trust_tell(&raft, 2, 9900 * T_MS, &message));
    release();
}
END_TEST

START_TEST(trust_take_report__minded_by_the_one_it_is_about)
{
    raft_of(&raft, 3, 1, "1");
    raft.trust.own = start_of(8, 500, 3);
    u64 start_id = raft.trust.own.starts[0];
    struct message message = {.kind = MESSAGE_UNRECOGNISED, .from = 2, .to = 1, .term = 99};
    message.as.unrecognised = (struct unrecognised){
        .directory_id = 8, .start_count = 2, .start_id = start_id, .why = DISTRUST_SET_BACK};
    ck_assert_int_eq(check_term(&raft, &message, true), TERM_CURRENT); /* whatever its term */
    ck_assert(!trust_take_report(&raft, &message));
    message.as.unrecognised = (struct unrecognised){
        .directory_id = 7, .start_count = 3, .start_id = start_id, .why = DISTRUST_SET_BACK};
    ck_assert(!trust_take_report(&raft, &message));
    ck_assert(!raft.trust.own.non_voter);
    message.as.unrecognised = (struct unrecognised){
        .directory_id = 8, .start_count = 3, .start_id = start_id, .why = DISTRUST_SET_BACK};
    /* The word of a stranger is none: of one that was wiped itself, or is no server of ours. */
    (void)meet(2, start_of(7, 100, 3));
    (void)meet(2, start_of(9, 700, 1));
    ck_assert(!trust_take_report(&raft, &message));
    ck_assert(!raft.trust.own.non_voter);
    (void)meet(2, start_of(7, 100, 4));
    ck_assert(trust_take_report(&raft, &message));
    ck_assert(raft.trust.own.non_voter);
    ck_assert(!trust_take_report(&raft, &message)); /* it knows already */
    release();
}
END_TEST

/* Makes this server 1 of three, and returns a report about its current start. */
static struct message report_from(server_id sender, enum distrust why)
{
    raft_of(&raft, 3, 1, "1");
    raft.trust.own = start_of(8, 500, 3);
    struct message report = {.kind = MESSAGE_UNRECOGNISED, .from = sender, .to = 1};
    report.as.unrecognised = (struct unrecognised){
        .directory_id = 8, .start_count = 3, .start_id = raft.trust.own.starts[0], .why = why};
    return report;
}

START_TEST(trust_take_report__needs_a_member_of_the_newer_configuration)
{
    struct message report = report_from(4, DISTRUST_SET_BACK);
    report.as.unrecognised.configuration = raft.configuration.index;
    ck_assert(!trust_take_report(&raft, &report));
    report.as.unrecognised.configuration++;
    ck_assert(trust_take_report(&raft, &report));
    release();
}
END_TEST

START_TEST(trust_take_report__the_log_outranks_a_report_until_a_readmission)
{
    struct message report = report_from(2, DISTRUST_OTHER_DIRECTORY);
    raft.configuration.members[0].directory_id = 8;
    ck_assert(!trust_take_report(&raft, &report));
    report.as.unrecognised.readmitted = 20;
    ck_assert(trust_take_report(&raft, &report));
    release();
}
END_TEST

START_TEST(trust_take_report__ignores_a_report_about_a_copy)
{
    struct message report = report_from(2, DISTRUST_SET_BACK);
    raft.configuration.members[0].directory_id = 8;
    report.as.unrecognised.start_id = 999;
    ck_assert(!trust_take_report(&raft, &report));
    report.as.unrecognised.start_id = raft.trust.own.starts[0];
    ck_assert(trust_take_report(&raft, &report));
    release();
}
END_TEST

START_TEST(trust_take_report__ignores_an_echo_of_its_own_statement)
{
    struct message report = report_from(2, DISTRUST_TOLD);
    raft.trust.own.readmitted = report.as.unrecognised.readmitted = 20;
    ck_assert(!trust_take_report(&raft, &report));
    report.as.unrecognised.why = DISTRUST_LOST_ENTRIES;
    ck_assert(trust_take_report(&raft, &report));
    release();
}
END_TEST

START_TEST(trust_tell__a_non_member_is_told_only_while_it_is_connected)
{
    raft_of(&raft, 3, 1, "1");
    for (server_id id = 4; id >= 3; id--) { /* only server 3 is a member */
        (void)meet(id, start_of(7, 100, 3));
        (void)meet(id, start_of(7, 100, 2));
        ck_assert_uint_eq(trust_next_report_ns(&raft), 0);
        trust_note_disconnect(&raft, id);
        ck_assert_uint_eq(trust_next_report_ns(&raft), id == 3 ? 0 : UINT64_MAX);
    }
    struct message report;
    ck_assert(!trust_tell(&raft, 4, T_BEGIN, &report));
    (void)meet(4, start_of(7, 100, 2));
    ck_assert(trust_tell(&raft, 4, T_BEGIN, &report));
    release();
}
END_TEST

START_TEST(trust_tell__a_non_member_reports_nothing)
{
    struct message report;
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(9, 700, 1));
    (void)meet(2, start_of(7, 100, 3));
    raft.self = 4;
    ck_assert(!trust_tell(&raft, 2, T_BEGIN, &report));
    ck_assert_uint_eq(trust_next_report_ns(&raft), UINT64_MAX);
    raft.self = 1; /* once it is a member, the report is due without an event from the peer */
    ck_assert_uint_eq(trust_next_report_ns(&raft), 0);
    ck_assert(trust_tell(&raft, 2, T_BEGIN, &report));
    release();
}
END_TEST

START_TEST(trust_reconsider__the_log_outranks_the_directory_met_first)
{
    raft_of(&raft, 3, 1, "1");
    (void)meet(2, start_of(9, 700, 5));
    (void)meet(2, start_of(7, 100, 3));
    ck_assert(!trust_counts(&raft, 2));
    raft.configuration.members[1].directory_id = 7;
    trust_reconsider(&raft);
    ck_assert(trust_counts(&raft, 2));
    ck_assert_int_eq(meet(2, start_of(7, 100, 2)).distrust, DISTRUST_SET_BACK);
    release();
}
END_TEST

/* ---- directories that come and go ---- */

START_TEST(election_count__a_substitute_does_not_vote_for_the_original)
{
    raft_of(&raft, 3, 1, "1 1");
    struct election election = {0};
    (void)meet(2, start_of(7, 100, 1));
    election_begin(&raft, &election, false);
    ck_assert_int_eq(meet(2, start_of(8, 200, 1)).distrust, DISTRUST_OTHER_DIRECTORY);
    struct message asked;
    election_request(&raft, &election, 2, &asked);
    struct message vote = {.kind = MESSAGE_REQUEST_VOTE_REPLY,
                           .from = 2,
                           .call = asked.call,
                           .as.vote_reply.granted = true};
    election_count(&raft, &election, &vote);
    ck_assert_int_eq(meet(2, start_of(7, 100, 2)).distrust, DISTRUST_NONE);
    ck_assert(!election_is_won(&raft, &election));
    election_count(&raft, &election, &vote);
    ck_assert(election_is_won(&raft, &election));
    release();
}
END_TEST

START_TEST(replicate_anew__forgets_read_rounds_and_leases)
{
    lead(3, "1", 2);
    peer(2)->round_acked = 5;
    peer(2)->leased_until_ns = UINT64_MAX;
    ck_assert_uint_eq(reads_confirmed_round(&raft, &leadership), 5);
    replicate_anew(&raft, peer(2));
    ck_assert_uint_eq(reads_confirmed_round(&raft, &leadership), 0);
    ck_assert_uint_eq(peer(2)->leased_until_ns, 0);
    release();
}
END_TEST

START_TEST(trust_accepts_candidate__a_voter_does_not_judge_by_its_own_log)
{
    raft_of(&raft, 3, 1, "1 1");
    raft.configuration.members[1].directory_id = 7;
    struct message request = vote_of(2, 2, (struct entry_id){1, 9});
    (void)meet(2, start_of(8, 200, 2));
    ck_assert(!trust_accepts_candidate(&raft, &request));
    request.as.vote_request.recorded = true;
    ck_assert(trust_accepts_candidate(&raft, &request) && !trust_counts(&raft, 2));
    (void)meet(2, start_of(8, 200, 1)); /* evidence is kept for every directory */
    ck_assert(!trust_accepts_candidate(&raft, &request));
    release();
}
END_TEST

START_TEST(trust_meet__a_readmission_that_the_log_lacks_raises_no_alarm)
{
    struct message report;
    raft_of(&raft, 3, 1, "1 1");
    raft.configuration.members[1].directory_id = 7;
    struct identity readmitted = start_of(8, 200, 2);
    readmitted.readmitted = 9;
    ck_assert_int_eq(meet(2, readmitted).distrust, DISTRUST_NONE);
    ck_assert(!trust_counts(&raft, 2) && trust_is_intact(&raft, 2));
    ck_assert(!trust_tell(&raft, 2, T_BEGIN, &report));
    release();
}
END_TEST

START_TEST(trust_may_vote__not_while_it_replays_a_log_from_before_the_uuid)
{
    raft_of(&raft, 1, 1, "1");
    ck_assert(trust_may_vote(&raft));
    raft.trust.own.incarnation = 7;
    ck_assert(!trust_may_vote(&raft));
    release();
}
END_TEST

UNIT_MAIN("trust")
