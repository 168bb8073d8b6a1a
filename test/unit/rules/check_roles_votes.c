/* check_roles_votes.c - votes on their way to the outbox. Who gets one is check_election.c's. */
#include "server/rules/votes.h"

#include "test/unit/support/roles_unit.h"

static struct election election;
static struct election_news news;

static struct message answer_of(server_id from, enum message_kind kind, bool granted)
{
    struct message reply = {
        .kind = kind, .from = from, .to = 1, .term = raft.current_term, .call = newest.call};
    reply.as.vote_reply.granted = granted;
    return reply;
}

/* ---- votes_answer ---- */

START_TEST(votes_answer__a_vote_waits_for_the_disk)
{
    raft_of(&raft, 3, 1, "1 1");
    struct message request = vote_of(2, 1, (struct entry_id){1, 2});
    ck_assert(votes_answer(&raft, &request, false, &outbox, &news));
    ck_assert(raft.metadata_unsaved);
    CK_STAGED("vote-reply>2"); /* none of the early ones */
    ck_assert(newest.as.vote_reply.granted);
    ck_assert(news.kind == NEWS_VOTE_GIVEN && news.granted && !news.pre_vote);
    ck_assert_str_eq(news.why, "its log is up to date");
    release();
}
END_TEST

START_TEST(votes_answer__a_refusal_is_answered_and_gives_nothing_away)
{
    raft_of(&raft, 3, 1, "1 1");
    struct message request = vote_of(2, 1, (struct entry_id){1, 1}); /* lacks entry 2 */
    ck_assert(!votes_answer(&raft, &request, false, &outbox, &news));
    ck_assert(!raft.metadata_unsaved);
    CK_STAGED("vote-reply>2");
    ck_assert(!newest.as.vote_reply.granted);
    ck_assert_str_eq(news.why, "its log is behind");
    release();
}
END_TEST

/* So the candidate's timer is not waited for, either. */
START_TEST(votes_answer__a_pre_vote_gives_none_away)
{
    raft_of(&raft, 3, 1, "1 1");
    struct message request = vote_of(2, 2, (struct entry_id){1, 2});
    request.kind = MESSAGE_PRE_VOTE;
    ck_assert(!votes_answer(&raft, &request, false, &outbox, &news));
    CK_STAGED("pre-vote-reply>2");
    ck_assert(newest.as.vote_reply.granted && news.pre_vote);
    ck_assert(!votes_answer(&raft, &request, true, &outbox, &news)); /* it hears a leader */
    CK_STAGED("pre-vote-reply>2");
    ck_assert(!newest.as.vote_reply.granted);
    ck_assert(!raft.metadata_unsaved);
    release();
}
END_TEST

/* ---- votes_begin_campaign ---- */

START_TEST(votes_begin_campaign__asks_whether_it_would_win)
{
    raft_of(&raft, 3, 1, "1 1");
    raft.leader = 3;
    raft.leader_heard_ns = 5;
    votes_begin_campaign(&raft, &election, CAMPAIGN_PRE_VOTE, T_MS, &outbox);
    ck_assert_uint_eq(raft.leader, SERVER_NONE);
    ck_assert_uint_eq(raft.leader_heard_ns, 0);
    ck_assert_uint_eq(raft.current_term, 1);
    ck_assert_uint_eq(raft.elections, 0); /* nothing has begun yet */
    CK_STAGED("pre-vote>2, pre-vote>3");
    ck_assert_uint_eq(newest.term, 2);
    release();
}
END_TEST

/* Thesis §3.10: no pre-vote, and whoever hears the old leader listens nevertheless. Once. */
START_TEST(votes_begin_campaign__leadership_that_was_handed_over_is_sought_at_once)
{
    raft_of(&raft, 3, 1, "1 1");
    votes_begin_campaign(&raft, &election, CAMPAIGN_FORCED, T_MS, &outbox);
    ck_assert_uint_eq(raft.current_term, 2);
    ck_assert_uint_eq(raft.elections, 1);
    CK_STAGED("vote>2, vote>3");
    ck_assert(newest.as.vote_request.transfer);
    votes_begin_campaign(&raft, &election, CAMPAIGN_PRE_VOTE, T_MS, &outbox);
    CK_STAGED("pre-vote>2, pre-vote>3");
    release();
}
END_TEST

START_TEST(votes_begin_campaign__an_election_votes_for_itself_and_asks_the_others)
{
    raft_of(&raft, 3, 1, "1 1");
    votes_begin_campaign(&raft, &election, CAMPAIGN_ELECTION, T_MS, &outbox);
    ck_assert_uint_eq(raft.current_term, 2);
    ck_assert_uint_eq(raft.voted_for, 1);
    ck_assert(raft.metadata_unsaved);
    ck_assert_uint_eq(raft.elections, 1);
    CK_STAGED("vote>2, vote>3"); /* its own vote must be on disk before */
    ck_assert_uint_eq(newest.term, 2);
    ck_assert_uint_eq(newest.as.vote_request.last.index, 2);
    ck_assert(!newest.as.vote_request.transfer);
    release();
}
END_TEST

/* ---- votes_request_again ---- */

START_TEST(votes_request_again__only_who_has_not_answered)
{
    raft_of(&raft, 3, 1, "1 1");
    votes_begin_campaign(&raft, &election, CAMPAIGN_ELECTION, T_MS, &outbox);
    CK_STAGED("vote>2, vote>3");
    votes_request_again(&raft, &election, 2, &outbox);
    CK_STAGED("vote>2");
    struct message no = answer_of(2, MESSAGE_REQUEST_VOTE_REPLY, false);
    ck_assert(votes_count(&raft, &election, &no, &news));
    votes_request_again(&raft, &election, 2, &outbox); /* it has answered */
    votes_request_again(&raft, &election, 1, &outbox); /* itself */
    votes_request_again(&raft, &election, 9, &outbox); /* no member */
    CK_STAGED("");
    release();
}
END_TEST

/* ---- votes_count ---- */

START_TEST(votes_count__is_news_once)
{
    raft_of(&raft, 3, 1, "1 1");
    votes_begin_campaign(&raft, &election, CAMPAIGN_ELECTION, T_MS, &outbox);
    CK_STAGED("vote>2, vote>3");
    struct message yes = answer_of(3, MESSAGE_REQUEST_VOTE_REPLY, true);
    ck_assert(!election_is_won(&raft, &election));
    ck_assert(votes_count(&raft, &election, &yes, &news));
    ck_assert(election_is_won(&raft, &election));
    ck_assert(news.kind == NEWS_VOTE_COUNTED && news.votes == 2 && news.voters == 3);
    ck_assert(!votes_count(&raft, &election, &yes, &news));
    release();
}
END_TEST

UNIT_MAIN("roles_votes")
