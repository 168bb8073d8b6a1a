/* check_elections.c - the election timer, and what is said of elections. */
#include "server/replica/elections.h"

#include "server/rules/votes.h"
#include "test/unit/support/server_unit.h"

static struct election election;

static void say_debug(void)
{
    atomic_store(&server->world.report->level, (int)REPORT_DEBUG);
}

/* ---- what is said ---- */

START_TEST(elections_tell__only_those_who_follow_it_are_told)
{
    begin("1");
    time_out_after(2 * T_MS);
    (void)elections_candidate_timer_ns(server, T_MS);
    ck_assert_str_eq(said, "");
    say_debug();
    ck_assert_uint_eq(elections_follower_timer_ns(server, 0, T_MS) / T_MS, 3);
    CK_SAID("the election timeout drawn is 2.0 ms");
    end();
}
END_TEST

START_TEST(elections_note_timer__logs_each_draw_but_only_a_leaders_last)
{
    begin("1");
    say_debug();
    raft_hear_leader(&server->raft, 2, T_MS);
    elections_note_timer(server, 8 * T_MS, T_MS);
    elections_note_timer(server, 6 * T_MS, T_MS);
    ck_assert_str_eq(said, "");
    server_enter(server, RAFT_CANDIDATE, "no leader was heard");
    CK_SAID("drawn at the leader's last message was 5 ms");
    election_leader_gone(&server->raft, T_MS);
    elections_note_timer(server, 4 * T_MS, T_MS);
    CK_SAID("the election timeout drawn is 3.0 ms");
    end();
}
END_TEST

START_TEST(elections_answer__says_who_got_a_vote_and_why)
{
    begin("1 1");
    say_debug();
    struct message request = vote_of(2, 1, (struct entry_id){1, 1}); /* lacks entry 2 */
    ck_assert(!elections_answer(server, &request, false));
    CK_SAID("vote for server 2 in term 1: no, the candidate's log is behind");
    request.as.vote_request.last.index = 2;
    ck_assert(elections_answer(server, &request, false));
    CK_SAID("vote for server 2 in term 1: yes, the candidate's log is up to date");
    ck_assert(server_flush(server, NULL));
    ck_assert(newest(MESSAGE_REQUEST_VOTE_REPLY)->as.vote_reply.granted);
    end();
}
END_TEST

START_TEST(reasons__people_get_the_text_and_programs_the_key)
{
    begin("1");
    say_debug();
    server_enter(server, RAFT_CANDIDATE, "no leader was heard");
    CK_SAID("-> candidate: no heartbeat from a leader");
    const struct transitions *counted = &server->transitions;
    ck_assert_str_eq(counted->kinds[counted->count - 1].why, "no leader was heard");

    const struct message request = vote_of(2, 1, (struct entry_id){1, 1});
    ck_assert(!elections_answer(server, &request, true));
    CK_SAID("no, the current leader is active");
    ck_assert_str_eq(server->votes_given.to[0].news.why, "a leader is heard");
    end();
}
END_TEST

/* Kept for who asks later, also where nobody follows the log: the last answer to each. */
START_TEST(elections_answer__is_kept)
{
    begin("1 1");
    struct message request = vote_of(2, 1, (struct entry_id){1, 1});
    (void)elections_answer(server, &request, false);
    request = vote_of(3, 1, (struct entry_id){1, 2});
    (void)elections_answer(server, &request, false);
    request = vote_of(2, 1, (struct entry_id){1, 2});
    (void)elections_answer(server, &request, false);
    const struct votes_given *given = &server->votes_given;
    ck_assert_uint_eq(given->count, 2);
    ck_assert_uint_eq(given->to[0].news.peer, 2);
    ck_assert_str_eq(given->to[0].news.why, vote_reasons[VOTE_GIVEN_AWAY].words);
    ck_assert(given->to[1].news.granted);
    for (server_id id = 4; id < 4 + 2 * SERVERS_MAX; id++) { /* strangers push each other out */
        request = vote_of(id, 1, (struct entry_id){1, 2});
        (void)elections_answer(server, &request, false);
    }
    ck_assert_uint_eq(given->count, SERVERS_MAX);
    end();
}
END_TEST

START_TEST(elections_count__says_each_answer_once_and_none_of_an_earlier_try)
{
    begin("1 1");
    struct outbox *outbox = &server->outbox;
    votes_begin_campaign(&server->raft, &election, CAMPAIGN_PRE_VOTE, T_MS, outbox);
    outbox_send_all(outbox, &transport);
    struct message no = {.kind = MESSAGE_PRE_VOTE_REPLY, .from = 3, .to = 1, .term = 1};
    no.call = newest(MESSAGE_PRE_VOTE)->call;
    votes_begin_campaign(&server->raft, &election, CAMPAIGN_PRE_VOTE, 2 * T_MS, outbox);
    outbox_send_all(outbox, &transport);
    say_debug();
    elections_count(server, &election, &no);
    ck_assert_str_eq(said, "");
    no.call = newest(MESSAGE_PRE_VOTE)->call;
    elections_count(server, &election, &no);
    CK_SAID("pre-vote of server 3 in term 2: no; this server has 1 of 3");
    said[0] = '\0';
    elections_count(server, &election, &no);
    ck_assert_str_eq(said, "");
    end();
}
END_TEST

/* ---- the timer ---- */

START_TEST(elections_take_settings__the_earlier_deadline_holds)
{
    begin("1");
    time_out_after(100 * T_MS);
    u64 deadline_ns = 500 * T_MS;
    elections_take_settings(server, &deadline_ns, T_MS);
    ck_assert_uint_eq(deadline_ns, 500 * T_MS); /* nothing has changed */
    server->settings_changed = true;
    elections_take_settings(server, &deadline_ns, T_MS);
    ck_assert_uint_eq(deadline_ns / T_MS, 101);
    server->settings_changed = true;
    elections_take_settings(server, &deadline_ns, 50 * T_MS);
    ck_assert_uint_eq(deadline_ns / T_MS, 101);
    end();
}
END_TEST

START_TEST(elections_time_is_up__when_all_mail_from_before_was_read)
{
    begin("1");
    time_out_after(100 * T_MS);
    u64 deadline_ns = 500 * T_MS;
    /* The time has passed, but mail from before it is still to be read. */
    ck_assert(!elections_time_is_up(server, true, &deadline_ns, 499 * T_MS, 600 * T_MS));
    ck_assert(elections_time_is_up(server, true, &deadline_ns, 500 * T_MS, 600 * T_MS));
    ck_assert_uint_eq(deadline_ns, 500 * T_MS);
    /* Who may not campaign waits for another timeout. */
    ck_assert(!elections_time_is_up(server, false, &deadline_ns, 500 * T_MS, 600 * T_MS));
    ck_assert_uint_eq(deadline_ns / T_MS, 700);
    end();
}
END_TEST

UNIT_MAIN("elections")
