/* check_lost_commit.c - a follower that is ahead of its leader. */
#include "server/rules/identity/trust.h"
#include "server/rules/safeguards/lost_commit.h"
#include "test/unit/support/leader_unit.h"

static const struct append_request checking = {0};
static const struct append_request confirming = {.lacking = {2, 5}};

/* A follower of term 3 that has committed and compacted five entries of term 2. */
static void follow_with_compacted_log(void)
{
    raft_of(&raft, 3, 1, "1 2 2 2 2");
    raft.commit_index = 5;
    log_compact(&raft.log, 5);
    adopt_term(&raft, 3);
}

/* Returns whether the follower continues. */
static bool receive(struct entry_id prev, const char *terms, struct append_request leader,
                    struct append_reply *answer)
{
    struct message request = append_of(2, 3, prev, terms, 0);
    struct message reply;
    const char *why;
    request.as.append_request.lacking = leader.lacking;
    bool continues = append_entries(&raft, &request, UINT64_MAX, T_MS, &reply, &why);
    *answer = reply.as.append_reply;
    message_release(&request);
    return continues;
}

START_TEST(append_entries__acknowledges_no_entry_that_its_snapshot_contradicts)
{
    struct append_reply answer;
    follow_with_compacted_log();
    ck_assert(receive((struct entry_id){2, 2}, "2", checking, &answer));
    ck_assert_int_eq(answer.result, APPEND_ACCEPTED);
    ck_assert(receive((struct entry_id){2, 2}, "3", checking, &answer));
    ck_assert_int_eq(answer.result, APPEND_REFUSED_CONFLICT);
    ck_assert(answer.committed.term == 2 && answer.committed.index == 5);
    ck_assert(receive((struct entry_id){3, 3}, "", checking, &answer));
    ck_assert_int_eq(answer.result, APPEND_REFUSED_CONFLICT);
    ck_assert(!raft.ahead_of_leader);
    release();
}
END_TEST

START_TEST(append_entries__stops_on_the_word_of_the_leader)
{
    struct append_reply answer;
    follow_with_compacted_log();
    ck_assert(!receive((struct entry_id){2, 2}, "", confirming, &answer));
    ck_assert(raft.ahead_of_leader);
    release();
}
END_TEST

START_TEST(append_entries__does_not_stop_for_a_leader_that_is_a_stale_copy)
{
    struct append_reply answer;
    follow_with_compacted_log();
    (void)trust_meet(&raft, 2, &(struct identity){.directory_id = 7, .start_count = 2});
    (void)trust_meet(&raft, 2, &(struct identity){.directory_id = 7, .start_count = 1});
    ck_assert(receive((struct entry_id){2, 2}, "3", checking, &answer));
    ck_assert_int_eq(answer.result, APPEND_REFUSED_CONFLICT);
    ck_assert(receive((struct entry_id){2, 2}, "", confirming, &answer));
    ck_assert_int_eq(answer.result, APPEND_REFUSED_CONFLICT);
    ck_assert(!raft.ahead_of_leader);
    release();
}
END_TEST

START_TEST(append_entries__ignores_a_report_about_the_directory_before)
{
    struct append_reply answer;
    raft_of(&raft, 3, 1, "1");
    adopt_term(&raft, 3);
    ck_assert(receive((struct entry_id){1, 1}, "3", confirming, &answer));
    ck_assert_int_eq(answer.result, APPEND_ACCEPTED);
    release();
}
END_TEST

/* Server 2 accepts the first message of the leader, and reports this committed entry. */
static void accept_with(struct entry_id committed)
{
    struct message probe = sent_to(2, T_BEGIN);
    struct message reply = reply_to(&probe, APPEND_ACCEPTED);
    reply.as.append_reply.match_index = raft.log.last_index;
    reply.as.append_reply.round = 1;
    reply.as.append_reply.committed = committed;
    replicate_reply(&raft, peer(2), &reply, T_BEGIN);
}

START_TEST(replicate_reply__a_follower_that_is_ahead_counts_for_nothing)
{
    static const struct entry_id lacking[] = {{2, 9}, {1, 9}, {1, 3}};
    for (size_t i = 0; i < ARRAY_LENGTH(lacking); i++) {
        lead(3, "1 1", 2); /* entry 3 is its no-op */
        accept_with(lacking[i]);
        ck_assert(peer(2)->match_index == 0 && peer(2)->round_acked == 0);
        struct message heartbeat = sent_to(2, T_BEGIN + raft.heartbeat_ns);
        ck_assert_uint_eq(heartbeat.as.append_request.lacking.index, lacking[i].index);
        replicate_anew(&raft, peer(2));
        accept_with((struct entry_id){1, 2});
        ck_assert_uint_eq(peer(2)->match_index, 3);
        release();
    }
}
END_TEST

UNIT_MAIN("lost_commit")
