/* check_input.c - mail is classified by its term first. check_raft.c tests the term rule itself. */
#include "server/mail/input.h"

#include "test/unit/support/rules_unit.h"

static struct raft raft;
static const struct role follower = {.state = RAFT_FOLLOWER};

static enum input input(enum mail_kind kind, u64 term)
{
    struct mail mail = {.kind = kind};
    if (mail_is_message(&mail))
        mail.as.message =
            (struct message){.kind = (enum message_kind)kind, .from = 2, .term = term};
    return input_of(&raft, &follower, &mail, T_MS);
}

START_TEST(input_of__the_term_comes_first)
{
    raft_of(&raft, 3, 1, "1 4");
    ck_assert_int_eq(input(MAIL_APPEND_ENTRIES, 5), INPUT_NEWER_TERM);
    ck_assert_int_eq(input(MAIL_TIMEOUT_NOW, 5), INPUT_NEWER_TERM);
    ck_assert_int_eq(input(MAIL_APPEND_ENTRIES, 3), INPUT_STALE_TERM);
    ck_assert_int_eq(input(MAIL_APPEND_ENTRIES, 4), INPUT_APPEND_ENTRIES);
    ck_assert_uint_eq(raft.current_term, 4);
    raft_deinit(&raft);
}
END_TEST

/* Thesis §4.2.3. */
START_TEST(input_of__a_candidate_does_not_depose_an_active_leader)
{
    raft_of(&raft, 3, 1, "1 4");
    ck_assert_int_eq(input(MAIL_REQUEST_VOTE, 5), INPUT_NEWER_TERM);
    raft_hear_leader(&raft, 3, T_MS);
    ck_assert_int_eq(input(MAIL_REQUEST_VOTE, 5), INPUT_STALE_TERM);
    raft_deinit(&raft);
}
END_TEST

START_TEST(input_of__what_the_paper_lacks_is_an_extension)
{
    raft_of(&raft, 3, 1, "1 4");
    ck_assert_int_eq(input(MAIL_PRE_VOTE, 5), INPUT_EXTENSION);
    ck_assert_int_eq(input(MAIL_FORWARD, 4), INPUT_EXTENSION);
    ck_assert_int_eq(input(MAIL_STOP, 0), INPUT_EXTENSION);
    ck_assert_int_eq(input(MAIL_COMMANDS, 0), INPUT_COMMANDS);
    raft_deinit(&raft);
}
END_TEST

UNIT_MAIN("input")
