/* check_roles_identity.c - what is seen of others, and what they are told. Who is recognised is
 * check_trust.c's. */
#include "server/rules/identity/peer_identity.h"

#include "test/unit/support/roles_unit.h"

static struct meeting hello(server_id peer, u64 directory_id, struct leadership *of)
{
    struct met met = {peer, {.directory_id = directory_id, .start_count = 1, .starts = {9}}};
    struct meeting meeting = identity_take_hello(&raft, of, &met);
    identity_report(&raft, T_BEGIN, &outbox);
    return meeting;
}

/* ---- identity_take_hello ---- */

START_TEST(identity_take_hello__another_directory_is_told_and_its_log_is_not_known)
{
    lead(3, "1 1", 2);
    catch_up(2);
    struct meeting meeting = hello(2, 5, &leadership);
    ck_assert(meeting.remember && meeting.distrust == DISTRUST_NONE);
    CK_STAGED("");
    ck_assert_uint_eq(peer(2)->match_index, 3);
    meeting = hello(2, 6, &leadership);
    ck_assert(meeting.anew && meeting.changed);
    ck_assert_int_eq(meeting.distrust, DISTRUST_OTHER_DIRECTORY);
    ck_assert_uint_eq(peer(2)->match_index, 0);
    CK_STAGED("unrecognised>2");
    release();
}
END_TEST

START_TEST(identity_take_hello__of_a_server_that_does_not_lead)
{
    raft_of(&raft, 3, 1, "1 1");
    (void)hello(2, 5, NULL);
    ck_assert(hello(2, 6, NULL).anew);
    CK_STAGED("unrecognised>2");
    release();
}
END_TEST

/* ---- identity_take_acknowledgement ---- */

START_TEST(identity_take_acknowledgement__who_may_not_vote_does_not_count)
{
    lead(3, "1 1", 2);
    (void)hello(3, 5, &leadership);
    struct append_reply reply = {.match_index = 2};
    ck_assert(!identity_take_acknowledgement(&raft, peer(3), &reply).changed);
    reply.non_voter = true;
    struct meeting meeting = identity_take_acknowledgement(&raft, peer(3), &reply);
    ck_assert(meeting.changed && meeting.distrust == DISTRUST_TOLD);
    ck_assert(!trust_counts(&raft, 3));
    release();
}
END_TEST

/* It was built before the server was readmitted, waited for the disk, and came on the connection
 * that has shown the readmission. */
START_TEST(identity_take_acknowledgement__what_was_said_before_a_readmission_is_over)
{
    lead(3, "1 1", 2);
    struct met met = {3, {.directory_id = 5, .start_count = 1, .starts = {9}, .readmitted = 2}};
    (void)identity_take_hello(&raft, &leadership, &met);
    struct append_reply reply = {.match_index = 2, .non_voter = true};
    ck_assert(!identity_take_acknowledgement(&raft, peer(3), &reply).changed);
    ck_assert(trust_is_intact(&raft, 3));
    reply.readmitted = 2;
    ck_assert(identity_take_acknowledgement(&raft, peer(3), &reply).changed);
    ck_assert(!trust_counts(&raft, 3));
    release();
}
END_TEST

START_TEST(identity_take_acknowledgement__who_lost_entries_does_not_count)
{
    lead(3, "1 1", 2);
    (void)hello(3, 5, &leadership);
    peer(3)->lost_acked = true;
    struct append_reply reply = {0};
    struct meeting meeting = identity_take_acknowledgement(&raft, peer(3), &reply);
    ck_assert_int_eq(meeting.distrust, DISTRUST_LOST_ENTRIES);
    ck_assert(!trust_counts(&raft, 3));
    release();
}
END_TEST

/* ---- identity_report ---- */

START_TEST(identity_report__repeats_every_heartbeat_until_the_peer_knows)
{
    raft_of(&raft, 3, 1, "1 1");
    (void)hello(2, 5, NULL);
    (void)hello(3, 7, NULL);
    CK_STAGED("");
    ck_assert_uint_eq(trust_next_report_ns(&raft), UINT64_MAX);
    (void)hello(2, 6, NULL);
    CK_STAGED("unrecognised>2");
    u64 due_ns = T_BEGIN + raft.heartbeat_ns;
    ck_assert_uint_eq(trust_next_report_ns(&raft), due_ns);
    identity_report(&raft, due_ns - 1, &outbox);
    CK_STAGED("");
    identity_report(&raft, due_ns, &outbox);
    CK_STAGED("unrecognised>2");
    trust_tell_again(&raft, 2);
    (void)trust_lost(&raft, 3, DISTRUST_LOST_ENTRIES);
    ck_assert_uint_eq(trust_next_report_ns(&raft), 0);
    identity_report(&raft, due_ns, &outbox);
    CK_STAGED("unrecognised>2, unrecognised>3");
    (void)trust_lost(&raft, 2, DISTRUST_TOLD);
    (void)trust_lost(&raft, 3, DISTRUST_TOLD);
    ck_assert_uint_eq(trust_next_report_ns(&raft), UINT64_MAX);
    release();
}
END_TEST

UNIT_MAIN("roles_identity")
