/* check_roster.c - a leader's peers follow its configuration, and who leaves hears of it. */
#include "server/rules/membership/lineage.h"
#include "server/rules/membership/reconfigure.h"
#include "test/unit/support/leader_unit.h"

/* A leader of `servers`, all of whose log is committed, that may change its members. */
static void lead_changing(u32 servers)
{
    lead(servers, "1", 2);
    raft.configuration.feature = FEATURE_MEMBERSHIP;
    raft.configuration.incarnation = 7;
    log_saved(&raft.log, raft.log.last_index);
    raft.commit_index = raft.log.last_index;
    leadership.uncommitted_bytes = 0;
}

/* Appends a configuration without the member. */
static u64 leave_out(server_id id)
{
    struct configuration changed = raft.configuration;
    configuration_remove(&changed, (u32)configuration_position(&changed, id));
    return reconfigure(&raft, &leadership, &changed);
}

START_TEST(leadership_follow_members__by_id)
{
    lead_changing(4);
    peer(3)->match_index = 2;
    peer(4)->match_index = 1;
    (void)leave_out(2);
    for (u32 p = 0; p < raft.configuration.count; p++)
        ck_assert_uint_eq(leadership.peers[p].id, raft.configuration.members[p].id);
    ck_assert_uint_eq(peer(3)->match_index, 2);
    ck_assert_uint_eq(peer(4)->match_index, 1);
    ck_assert_uint_eq(leadership.count, 4); /* 2 is still there, behind them */
    ck_assert_uint_eq(leadership.peers[3].id, 2);
    release();
}
END_TEST

/* Decided: an uncommitted configuration goes to its members alone. */
START_TEST(leavers__hear_of_it_when_it_is_committed)
{
    lead_changing(4);
    catch_up(2);
    u64 index = leave_out(2);
    append_commands(1);
    struct message message;
    ck_assert_int_eq(replicate(&raft, &leadership, peer(2), T_BEGIN, &message), REPLICATE_NOTHING);
    message = sent_to(2, T_BEGIN + 60 * T_MS);
    ck_assert_uint_eq(message.as.append_request.count, 0); /* a heartbeat */
    accepts(&message, T_BEGIN + 60 * T_MS);
    log_saved(&raft.log, raft.log.last_index);
    raft.commit_index = index;
    message = sent_to(2, T_BEGIN + 61 * T_MS);
    ck_assert_uint_eq(message.as.append_request.count, 1); /* that one, and nothing behind it */
    leadership_begin_round(&raft, &leadership);
    ck_assert_ptr_nonnull(leadership_peer(&leadership, 2));
    accepts(&message, T_BEGIN + 61 * T_MS);
    leadership_begin_round(&raft, &leadership);
    ck_assert(leadership_serves(&leadership, 2)); /* it answers its clients yet */
    replicate_disconnected(peer(2));
    leadership_begin_round(&raft, &leadership);
    ck_assert_ptr_null(leadership_peer(&leadership, 2));
    release();
}
END_TEST

START_TEST(leavers__are_forgotten_when_they_are_not_heard)
{
    lead_changing(3);
    (void)leave_out(3);
    leadership_note_poll(&raft, &leadership, T_BEGIN + 2999 * T_MS);
    leadership_begin_round(&raft, &leadership);
    ck_assert_ptr_nonnull(leadership_peer(&leadership, 3));
    leadership_note_poll(&raft, &leadership, T_BEGIN + 3000 * T_MS);
    leadership_begin_round(&raft, &leadership);
    ck_assert_ptr_null(leadership_peer(&leadership, 3));
    release();
}
END_TEST

START_TEST(leadership_hear_candidate__who_was_removed_and_does_not_know)
{
    lead_changing(3);
    u64 index = leave_out(3);
    leadership_note_poll(&raft, &leadership, T_BEGIN + 3000 * T_MS);
    leadership_begin_round(&raft, &leadership);
    struct message request = vote_of(3, 9, (struct entry_id){1, 1});
    leadership_hear_candidate(&raft, &leadership, &request);
    ck_assert_ptr_null(leadership_peer(&leadership, 3)); /* it may be a member again yet */
    raft.commit_index = index;
    leadership_hear_candidate(&raft, &leadership, &request);
    ck_assert_ptr_nonnull(leadership_peer(&leadership, 3));
    ck_assert_uint_eq(peer(3)->leaves_at, index);
    /* One that is to join, and one that is a member, are not told so. */
    u32 count = leadership.count;
    request.from = 4;
    leadership_hear_candidate(&raft, &leadership, &request);
    request.from = 2;
    leadership_hear_candidate(&raft, &leadership, &request);
    ck_assert_uint_eq(leadership.count, count);
    release();
}
END_TEST

START_TEST(leadership_begin_peers__knows_who_is_about_to_leave)
{
    lead_changing(3);
    (void)leave_out(3);
    adopt_term(&raft, 3);
    leadership_begin(&raft, &leadership, T_BEGIN);
    ck_assert_uint_eq(leadership.count, 3);
    ck_assert_uint_eq(peer(3)->leaves_at, raft.configuration.index);
    release();
}
END_TEST

/* It may have been the leader until now. */
START_TEST(leadership_begin_peers__serves_who_has_left_lately)
{
    lead_changing(3);
    u64 index = leave_out(3);
    log_saved(&raft.log, index);
    raft.commit_index = raft.last_applied = index;
    adopt_term(&raft, 6);
    leadership_begin(&raft, &leadership, T_BEGIN);
    ck_assert(leadership_serves(&leadership, 3));
    ck_assert_uint_eq(peer(3)->leaves_at, index);
    adopt_term(&raft, 7);
    leadership_begin(&raft, &leadership, T_BEGIN);
    ck_assert_ptr_null(leadership_peer(&leadership, 3));
    release();
}
END_TEST

/* Figure 11: the new leader is not in the set that it commits. */
START_TEST(commit_advance__a_leader_without_a_vote_does_not_count_itself)
{
    lead_changing(3);
    u64 index = leave_out(1);
    log_saved(&raft.log, index);
    peer(2)->match_index = index;
    ck_assert(!commit_advance(&raft, &leadership)); /* 1 of 2, and itself is none of them */
    peer(3)->match_index = index;
    ck_assert(commit_advance(&raft, &leadership));
    ck_assert_uint_eq(raft.commit_index, index);
    release();
}
END_TEST

UNIT_MAIN("roster")
