/* check_primer.c - the primer's rules, through each of its control flows.
 *
 * Every test runs twice: `_i` is 0 for the per-state loops and 1 for the dispatch handler. */
#include "test/unit/support/primer_unit.h"

#define STATE(term, voted_for, log) ((struct state_on_disk){term, voted_for, log})

/* ---- followers ---- */

START_TEST(vote__one_candidate_in_each_term)
{
    start(_i, 3, STATE(1, NOBODY, ""));
    ck_assert(grants_vote(2, 2, 0, 0));
    ck_assert(!grants_vote(3, 2, 0, 0));
    ck_assert(grants_vote(2, 2, 0, 0));
    ck_assert(grants_vote(3, 3, 0, 0));
    ck_assert(!grants_vote(3, 2, 0, 0));
    ck_assert_uint_eq(sent[3].message.term, 3);
}
END_TEST

START_TEST(vote__last_term_counts_before_length)
{
    start(_i, 3, STATE(2, NOBODY, "1 2 2"));
    ck_assert(!grants_vote(2, 3, 9, 1));
    ck_assert(!grants_vote(2, 4, 2, 2));
    ck_assert(grants_vote(2, 5, 3, 2));
    ck_assert(grants_vote(2, 6, 1, 3));
}
END_TEST

START_TEST(vote__is_durable_when_it_leaves)
{
    start(_i, 3, STATE(2, NOBODY, ""));
    ck_assert(grants_vote(3, 2, 0, 0));
    ck_assert_uint_eq(sent[3].durable.voted_for, 3);
    ck_assert(grants_vote(2, 3, 0, 0));
    ck_assert_uint_eq(sent[2].durable.term, 3);
    ck_assert_uint_eq(sent[2].durable.voted_for, 2);
}
END_TEST

START_TEST(vote__holds_after_a_restart)
{
    start(_i, 3, STATE(2, 3, ""));
    ck_assert(!grants_vote(2, 2, 0, 0));
}
END_TEST

START_TEST(append__is_durable_when_it_is_acknowledged)
{
    start(_i, 3, STATE(1, NOBODY, "1"));
    ck_assert(accepts(2, 2, 1, 1, "2 2", 0));
    ck_assert_uint_eq(sent[2].message.match_index, 3);
    ck_assert_str_eq(sent[2].durable.log, "1 2 2");
}
END_TEST

START_TEST(append__needs_the_previous_entry_and_the_current_term)
{
    start(_i, 3, STATE(3, NOBODY, "1 2"));
    ck_assert(!accepts(2, 3, 3, 2, "3", 2));
    ck_assert(!accepts(2, 3, 2, 1, "3", 2));
    ck_assert_uint_eq(sent[2].message.mismatch_index, 2);
    ck_assert(!accepts(3, 2, 2, 2, "2", 2));
    CK_LOG("1 2");
    ck_assert_uint_eq(server.commit_index, 0);
}
END_TEST

START_TEST(append__a_conflict_deletes_all_later_entries)
{
    start(_i, 3, STATE(2, NOBODY, "1 2 2 2"));
    ck_assert(accepts(2, 3, 0, 0, "1 3", 0));
    ck_assert_str_eq(sent[2].durable.log, "1 3");
}
END_TEST

START_TEST(append__a_delayed_request_deletes_nothing)
{
    start(_i, 3, STATE(1, NOBODY, ""));
    ck_assert(accepts(2, 1, 0, 0, "1 1 1", 2));
    ck_assert(accepts(2, 1, 0, 0, "1", 0));
    ck_assert(accepts(2, 1, 1, 1, "", 0));
    CK_LOG("1 1 1");
    ck_assert_uint_eq(server.commit_index, 2);
}
END_TEST

START_TEST(append__commits_only_what_was_compared)
{
    start(_i, 3, STATE(1, NOBODY, "1 1 1"));
    ck_assert(accepts(2, 2, 1, 1, "", 3));
    ck_assert_uint_eq(server.last_applied, 1);
}
END_TEST

START_TEST(timer__heartbeats_and_granted_votes_restart_it)
{
    start(_i, 3, STATE(1, NOBODY, ""));
    for (uint64_t term = 2; term < 8; term++) {
        pass_ms(ELECTION_TIMEOUT_MS - 1);
        ck_assert(grants_vote(2, term, 0, 0));
        pass_ms(ELECTION_TIMEOUT_MS - 1);
        ck_assert(accepts(2, term, 0, 0, "", 0));
    }
    ck_assert_uint_ge(await_election(), ELECTION_TIMEOUT_MS);
}
END_TEST

START_TEST(timer__a_newer_term_alone_does_not_restart_it)
{
    start(_i, 3, STATE(1, NOBODY, "1"));
    for (int round = 0; round < 2; round++) { /* as a follower, then as a candidate */
        uint64_t deadline_ms = server.election_deadline_ms;
        pass_ms(deadline_ms - now_ms - 1);
        ck_assert(!grants_vote(2, server.storage.current_term + 1, 0, 0));
        ck_assert_uint_eq(await_election(), 1);
    }
}
END_TEST

START_TEST(command__only_a_leader_appends_it)
{
    struct client client;
    start(_i, 3, STATE(1, NOBODY, ""));
    submit(&client, set("k", "v"));
    ck_assert_str_eq(client.reply, "not leader");
    await_election();
    submit(&client, set("k", "v"));
    ck_assert_str_eq(client.reply, "not leader");
    CK_LOG("");
}
END_TEST

/* ---- candidates ---- */

START_TEST(election__own_vote_is_durable_before_the_requests)
{
    start(_i, 3, STATE(4, NOBODY, "1 3"));
    await_election();
    ck_assert_int_eq(sent[3].message.type, REQUEST_VOTE);
    ck_assert_uint_eq(sent[3].message.last_log_index, 2);
    ck_assert_uint_eq(sent[3].message.last_log_term, 3);
    ck_assert_uint_eq(sent[2].durable.term, 5);
    ck_assert_uint_eq(sent[2].durable.voted_for, 1);
    ck_assert(!grants_vote(2, 5, 9, 4));
}
END_TEST

START_TEST(election__needs_a_majority_of_distinct_votes_in_one_term)
{
    start(_i, 4, STATE(1, NOBODY, ""));
    await_election();
    receive_vote(2, 2, true);
    await_election();
    receive_vote(2, 2, true);
    receive_vote(2, 3, false);
    receive_vote(3, 3, true);
    receive_vote(3, 3, true);
    ck_assert(!has_sent_heartbeat());
    receive_vote(4, 3, true);
    ck_assert(has_sent_heartbeat());
}
END_TEST

START_TEST(election__the_loser_handles_the_winners_request)
{
    start(_i, 5, STATE(1, NOBODY, ""));
    await_election();
    ck_assert(accepts(5, 2, 0, 0, "2", 0));
    for (uint32_t voter = 2; voter <= 4; voter++)
        receive_vote(voter, 2, true);
    ck_assert(!has_sent_heartbeat());
    CK_LOG("2");
}
END_TEST

START_TEST(election__a_single_server_leads_and_commits_alone)
{
    struct client client;
    start(_i, 1, STATE(1, NOBODY, "1"));
    await_election();
    submit(&client, (Command){GET, "k", ""});
    ck_assert_str_eq(client.reply, "executed: old");
    ck_assert_int_eq(synced_size, lseek(server.storage.fd, 0, SEEK_END));
}
END_TEST

/* ---- leaders ---- */

START_TEST(leader__repeats_heartbeats_and_ignores_late_votes)
{
    start(_i, 3, STATE(1, NOBODY, ""));
    win_election();
    unsigned count = sent[3].count;
    receive_vote(2, 2, true);
    ck_assert(!grants_vote(2, 2, 9, 2));
    pass_ms(20 * HEARTBEAT_MS);
    ck_assert_uint_eq(sent[3].count, count + 20);
    ck_assert_uint_eq(sent[3].message.term, 2);
}
END_TEST

START_TEST(leader__backs_up_once_for_each_refusal)
{
    start(_i, 3, STATE(1, NOBODY, "1 1 1"));
    win_election();
    Message refusal = {.type = APPEND_REPLY, .mismatch_index = 3};
    ck_assert_uint_eq(ask(2, 2, refusal, APPEND_ENTRIES)->prev_log_index, 2);
    ck_assert_uint_eq(sent[2].message.entries_count, 1);

    unsigned count = sent[2].count;
    receive(2, 2, refusal);
    receive(2, 2, (Message){.type = APPEND_REPLY, .success = false}); /* for a request of term 1 */
    receive_success(2, 2, 3);
    receive(2, 2, refusal);
    ck_assert_uint_eq(sent[2].count, count);
    pass_ms(HEARTBEAT_MS);
    ck_assert_uint_eq(sent[2].message.prev_log_index, 3);
}
END_TEST

START_TEST(commit__reads_and_writes_wait_for_a_majority)
{
    struct client writer, reader;
    start(_i, 5, STATE(1, NOBODY, ""));
    win_election();
    submit(&writer, set("k", "new"));
    submit(&reader, (Command){GET, "k", ""});
    receive_success(2, 2, 2);
    receive_success(2, 2, 2);
    receive_success(3, 1, 2);
    ck_assert_str_eq(writer.reply, "");
    receive_success(3, 2, 1);
    ck_assert_str_eq(writer.reply, "executed: new");
    ck_assert_str_eq(reader.reply, "");
    receive_success(4, 2, 2);
    ck_assert_str_eq(reader.reply, "executed: new");
}
END_TEST

/* Server 1 of Figure 8 at (c), and then at (e). */
START_TEST(commit__figure_8)
{
    struct client client;
    start(_i, 5, STATE(3, NOBODY, "1 2"));
    win_election();
    receive_success(2, 4, 2);
    receive_success(3, 4, 2);
    ck_assert_uint_eq(server.commit_index, 0);
    submit(&client, set("k", "new"));
    receive_success(2, 4, 3);
    receive_success(3, 4, 3);
    ck_assert_uint_eq(server.last_applied, 3);
}
END_TEST

START_TEST(deposed__an_overwritten_command_is_neither_confirmed_nor_denied)
{
    struct client client;
    start(_i, 3, STATE(1, NOBODY, ""));
    win_election();
    submit(&client, set("k", "new"));
    ck_assert(accepts(2, 3, 0, 0, "3", 1));
    ck_assert_uint_eq(server.last_applied, 1);
    ck_assert_str_eq(client.reply, "unknown");
}
END_TEST

START_TEST(deposed__waits_a_whole_timeout_and_forgets_its_progress)
{
    struct client first, second, client;
    start(_i, 5, STATE(1, NOBODY, ""));
    win_election();
    submit(&first, set("k", "v"));
    submit(&second, set("k", "v"));
    receive_success(2, 2, 2);
    pass_ms(LONGEST_TIMEOUT_MS);
    receive(3, 3, (Message){.type = APPEND_REPLY, .success = false});
    ck_assert_uint_eq(server.storage.current_term, 3); /* it has not campaigned at once */
    ck_assert_uint_ge(await_election(), ELECTION_TIMEOUT_MS);

    ck_assert(accepts(3, 5, 0, 0, "5", 0));
    win_election();
    submit(&client, set("k", "v"));
    receive_success(3, 6, 2);
    CK_LOG("5 6");
    ck_assert_uint_eq(server.commit_index, 0);
}
END_TEST

/* The handler still has the majority that elected it in term 2. */
START_TEST(deposed__a_vote_reply_does_not_elect_it_again)
{
    start(_i, 3, STATE(1, NOBODY, ""));
    win_election();
    receive_vote(3, 3, false);
    ck_assert_uint_eq(server.storage.current_term, 3);
    ck_assert(!has_sent_heartbeat());
}
END_TEST

START_TEST(restarted__a_former_leader_ignores_late_replies)
{
    start(_i, 3, STATE(2, 1, "2 2"));
    receive_success(2, 2, 1);
    ck_assert_uint_eq(sent[2].count, 0);
    ck_assert_uint_eq(server.commit_index, 0);
}
END_TEST

/* ---- storage ---- */

START_TEST(storage__a_cut_record_is_discarded)
{
    write_journal(STATE(2, 3, "1 2"));
    for (off_t missing = 1; missing <= 512; missing += 73) {
        struct state_on_disk state = recover_prefix(synced_size - missing);
        ck_assert_str_eq(state.log, "1");
        ck_assert_uint_eq(state.voted_for, 3);
    }
}
END_TEST

/* A disk may write unsynced blocks in any order. */
START_TEST(storage__nothing_after_a_torn_record_comes_back)
{
    write_journal(STATE(2, NOBODY, "1"));
    for (uint64_t index = 2; index <= 4; index++)
        storage_set_last_entry(&server.storage, index, &(Entry){.term = 1});
    int fd = open(journal_of(1), O_WRONLY);
    ck_assert_int_eq(pwrite(fd, "torn", 4, synced_size + 100), 4);
    close(fd);
    reopen_storage();
    CK_LOG("1");
    storage_set_last_entry(&server.storage, 2, &(Entry){.term = 2});
    reopen_storage();
    CK_LOG("1 2");
}
END_TEST

UNIT_MAIN_TIMES(2, "primer")
