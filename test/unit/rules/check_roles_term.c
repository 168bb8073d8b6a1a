/* check_roles_term.c - who is refused, and what nobody answers. What a term asks for is
 * check_raft.c's. */
#include "server/rules/term.h"

#include "test/unit/support/roles_unit.h"

static enum term_verdict look(enum message_kind kind, u64 term, bool hears_leader)
{
    struct message message = {.kind = kind, .from = 2, .to = 1, .term = term, .call = 5};
    return term_check(&raft, &message, hears_leader, &outbox);
}

START_TEST(term_check__a_stale_request_is_refused_and_a_stale_reply_dropped)
{
    raft_of(&raft, 3, 1, "1 1 4");
    ck_assert_int_eq(look(MESSAGE_APPEND_ENTRIES, 3, false), TERM_STALE);
    CK_STAGED("append-reply>2");
    ck_assert_uint_eq(newest.term, 4);
    ck_assert_uint_eq(newest.call, 5);
    ck_assert_int_eq(look(MESSAGE_APPEND_ENTRIES_REPLY, 3, false), TERM_STALE);
    ck_assert_int_eq(look(MESSAGE_TIMEOUT_NOW, 3, false), TERM_STALE);
    CK_STAGED("");
    release();
}
END_TEST

START_TEST(term_check__a_newer_term_is_the_callers_to_adopt)
{
    raft_of(&raft, 3, 1, "1 1 4");
    ck_assert_int_eq(look(MESSAGE_APPEND_ENTRIES, 4, true), TERM_CURRENT);
    ck_assert_int_eq(look(MESSAGE_APPEND_ENTRIES, 5, true), TERM_NEWER);
    CK_STAGED("");
    ck_assert_uint_eq(raft.current_term, 4);
    release();
}
END_TEST

START_TEST(term_check__who_hears_a_leader_refuses_candidates)
{
    raft_of(&raft, 3, 1, "1 1 4");
    ck_assert_int_eq(look(MESSAGE_REQUEST_VOTE, 5, true), TERM_IGNORE);
    CK_STAGED("vote-reply>2");
    ck_assert(!newest.as.vote_reply.granted);
    release();
}
END_TEST

START_TEST(term_refuse__a_copy_of_what_was_taken_is_not_called_unexecuted)
{
    raft_of(&raft, 3, 1, "1 1 4");
    streams_begin(&raft.streams, 4);
    struct message request = {.kind = MESSAGE_FORWARD, .from = 3, .to = 1, .term = 4, .call = 5};
    request.as.forward_request = (struct forward_request){
        .start = 1, .serial = 1, .count = 1, .attempt = 1, .first_write = 1};
    ck_assert_int_eq(streams_take(&raft.streams, &request, false), STREAM_TAKEN);
    term_refuse(&raft, &request, &outbox);
    CK_STAGED("");
    request.as.forward_request.first_write = 2;
    term_refuse(&raft, &request, &outbox);
    CK_STAGED("forward-reply>3");
    release();
}
END_TEST

UNIT_MAIN("roles_term")
