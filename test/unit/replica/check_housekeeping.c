/* check_housekeeping.c - the first look at mail, and what no state ever sees. What a term means is
 * check_raft.c's and check_roles_term.c's. */
#include "server/replica/housekeeping.h"

#include "server/replica/commands/lead.h"
#include "test/unit/support/server_unit.h"

static struct leader_pending lead;

/* Looks at it, and sends what is said at once. */
static enum term_verdict look(struct leader_pending *of, const struct mail *mail)
{
    enum term_verdict verdict = housekeeping(server, of, mail, clock_monotonic_ns());
    outbox_send_all(&server->outbox, &transport);
    return verdict;
}

static struct mail mail_of(struct message message)
{
    message.to = 1;
    return (struct mail){.kind = (enum mail_kind)message.kind, .as.message = message};
}

static struct mail met(server_id peer, u64 directory_id)
{
    struct mail mail = {.kind = MAIL_MET, .as.met.peer = peer};
    mail.as.met.identity =
        (struct identity){.directory_id = directory_id, .start_count = 1, .starts = {directory_id}};
    return mail;
}

/* ---- messages ---- */

START_TEST(housekeeping__mail_of_this_term_is_for_the_state)
{
    begin("1 2");
    struct mail vote = mail_of(vote_of(2, 2, (struct entry_id){2, 2}));
    ck_assert_int_eq(look(NULL, &vote), TERM_CURRENT);
    CK_TAPE("");
    end();
}
END_TEST

START_TEST(housekeeping__a_newer_term_is_adopted_and_not_yet_saved)
{
    begin("1 2");
    struct mail vote = mail_of(vote_of(2, 5, (struct entry_id){2, 2}));
    ck_assert_int_eq(look(NULL, &vote), TERM_NEWER);
    ck_assert_uint_eq(server->raft.current_term, 5);
    ck_assert(server->raft.metadata_unsaved);
    ck_assert_int_eq(look(NULL, &vote), TERM_CURRENT); /* for the follower that looks again */
    CK_TAPE("");
    end();
}
END_TEST

START_TEST(housekeeping__what_is_stale_is_refused_and_replies_are_dropped)
{
    begin("1 2");
    struct mail vote = mail_of(vote_of(2, 1, (struct entry_id){1, 1}));
    ck_assert_int_eq(look(NULL, &vote), TERM_STALE);
    CK_TAPE("send vote-reply>2");
    struct mail reply = mail_of(
        (struct message){.kind = MESSAGE_APPEND_ENTRIES_REPLY, .from = 2, .term = 1, .call = 1});
    ck_assert_int_eq(look(NULL, &reply), TERM_STALE);
    CK_TAPE("");
    end();
}
END_TEST

/* Thesis §4.2.3. The leader itself hears one as long as a quorum answers it. */
START_TEST(housekeeping__nobody_is_disturbed_who_hears_a_leader)
{
    begin("1 2");
    struct mail vote = mail_of(vote_of(2, 5, (struct entry_id){2, 2}));
    server->raft.leader = 3;
    server->raft.leader_heard_ns = clock_monotonic_ns();
    ck_assert_int_eq(look(NULL, &vote), TERM_IGNORE);
    server->raft.leader = SERVER_NONE;
    server->raft.leader_heard_ns = 0;
    lead_begin(server, &lead, clock_monotonic_ns());
    ck_assert_int_eq(look(&lead, &vote), TERM_IGNORE);
    ck_assert_uint_eq(server->raft.current_term, 2);
    lead_end(server, &lead);
    end();
}
END_TEST

/* ---- who the others are ---- */

/* With each of its messages, though no more often than heartbeats. */
START_TEST(housekeeping__who_is_not_recognised_is_told)
{
    begin("1");
    struct mail mail = met(2, 5);
    ck_assert_int_eq(look(NULL, &mail), TERM_IGNORE);
    mail = met(2, 6);
    ck_assert_int_eq(look(NULL, &mail), TERM_IGNORE);
    ck_assert_uint_eq(newest(MESSAGE_UNRECOGNISED)->to, 2);
    tape[0] = '\0';
    struct mail vote = mail_of(vote_of(2, 1, (struct entry_id){1, 1}));
    ck_assert_int_eq(look(NULL, &vote), TERM_CURRENT);
    CK_TAPE("");
    server->raft.heartbeat_ns = 1;
    ck_assert_int_eq(look(NULL, &vote), TERM_CURRENT);
    CK_TAPE("send unrecognised>2");
    end();
}
END_TEST

/* What it was told may be lost with the old connection; and the state hears of the new one, too. */
START_TEST(housekeeping__a_new_connection_is_told_anew_and_is_for_the_state)
{
    begin("1");
    struct mail mail = met(2, 5);
    (void)look(NULL, &mail);
    mail = met(2, 6);
    (void)look(NULL, &mail);
    tape[0] = '\0';
    struct mail connected = {.kind = MAIL_CONNECTED, .as.peer = 2};
    ck_assert_int_eq(look(NULL, &connected), TERM_CURRENT);
    CK_TAPE("send unrecognised>2");
    end();
}
END_TEST

START_TEST(housekeeping__a_blank_directory_joins)
{
    begin("1");
    server->raft.trust.own.blank = true;
    struct mail mail = {.kind = MAIL_JOIN, .as.joining.identity = {.incarnation = 0xabc}};
    ck_assert_int_eq(look(NULL, &mail), TERM_IGNORE);
    ck_assert_uint_eq(server->raft.trust.own.incarnation, 0xabc);
    end();
}
END_TEST

/* ---- the rest ---- */

START_TEST(housekeeping__what_has_no_term_is_for_the_state)
{
    static const enum mail_kind kinds[] = {MAIL_COMMANDS,     MAIL_DISCONNECTED,    MAIL_ROOM,
                                           MAIL_ENTRIES_READ, MAIL_PIECE_READ,      MAIL_CAMPAIGN,
                                           MAIL_STOP,         MAIL_ELECTION_TIMEOUT};
    begin("1");
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        struct mail mail = {.kind = kinds[i]};
        ck_assert_int_eq(look(NULL, &mail), TERM_CURRENT);
    }
    CK_TAPE("");
    end();
}
END_TEST

UNIT_MAIN("housekeeping")
