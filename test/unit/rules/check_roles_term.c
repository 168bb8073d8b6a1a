/* check_roles_term.c - who is refused, and what nobody answers. What a term asks for is
 * check_raft.c's. */
#include "server/rules/term.h"

#include "test/unit/support/roles_unit.h"

static void refuse(enum message_kind kind, u64 term)
{
    struct message message = {.kind = kind, .from = 2, .to = 1, .term = term, .call = 5};
    term_refuse(&raft, &message, &outbox);
}

START_TEST(term_refuse__a_request_is_refused_and_a_reply_dropped)
{
    raft_of(&raft, 3, 1, "1 1 4");
    refuse(MESSAGE_APPEND_ENTRIES, 3);
    CK_STAGED("append-reply>2");
    ck_assert_uint_eq(newest.term, 4);
    ck_assert_uint_eq(newest.call, 5);
    refuse(MESSAGE_REQUEST_VOTE, 5);
    CK_STAGED("vote-reply>2");
    ck_assert(!newest.as.vote_reply.granted);
    refuse(MESSAGE_APPEND_ENTRIES_REPLY, 3);
    refuse(MESSAGE_TIMEOUT_NOW, 3);
    CK_STAGED("");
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
