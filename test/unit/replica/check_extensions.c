/* check_extensions.c - what Figure 2 does not cover, in each state. The transitions that follow are
 * tested with the loops, in per_state/. */
#include "server/replica/extensions.h"

#include "server/replica/flush.h"
#include "test/unit/support/server_unit.h"

static u64 deadline_ns = UINT64_MAX;
static struct election election;
static struct leader_pending lead;

/* Observes the mail and, unless it is a message, handles it. Sends what that has staged. */
static struct next_state take(enum raft_state state, struct mail mail)
{
    const struct role role = role_of(state, &deadline_ns, &election, &lead.leadership);
    u64 now_ns = clock_monotonic_ns();
    extensions_observe(server, &role, &mail, now_ns);
    struct next_state next =
        mail_is_message(&mail) ? STAY : extensions_handle(server, &role, &mail, now_ns);
    outbox_send_all(&server->outbox, &transport);
    return next;
}

static void meet(u64 directory_id)
{
    struct mail mail = {.kind = MAIL_MET, .as.met.peer = 2};
    mail.as.met.identity =
        (struct identity){.directory_id = directory_id, .start_count = 1, .starts = {directory_id}};
    ck_assert(!is_transition(take(RAFT_FOLLOWER, mail)));
}

/* Server 2 returns with another data directory. */
static void begin_with_mismatch(void)
{
    begin("1");
    server->raft.heartbeat_ns = 3600 * NS_PER_S; /* no report is repeated by the timer */
    meet(5);
    meet(6);
    ck_assert(server_flush(server, NULL));
    ck_assert_uint_eq(newest(MESSAGE_UNRECOGNISED)->to, 2);
    tape[0] = '\0';
}

START_TEST(server_wake_ns__includes_the_next_report)
{
    begin_with_mismatch();
    const struct role role = {RAFT_FOLLOWER, .deadline_ns = &deadline_ns};
    ck_assert_uint_le(server_wake_ns(server, &role),
                      clock_monotonic_ns() + server->raft.heartbeat_ns);
    end();
}
END_TEST

START_TEST(extensions_handle__a_mismatch_is_reported_again_on_a_new_connection)
{
    begin_with_mismatch();
    (void)take(RAFT_FOLLOWER, (struct mail){.kind = MAIL_CONNECTED, .as.peer = 2});
    ck_assert(server_flush(server, NULL));
    CK_TAPE("send unrecognised>2");
    end();
}
END_TEST

START_TEST(extensions_handle__a_blank_directory_joins)
{
    begin("1");
    server->raft.trust.own.blank = true;
    (void)take(RAFT_FOLLOWER,
               (struct mail){.kind = MAIL_JOIN, .as.joining.identity = {.incarnation = 0xabc}});
    ck_assert_uint_eq(server->raft.trust.own.incarnation, 0xabc);
    end();
}
END_TEST

START_TEST(extensions_handle__who_obeys_a_request_to_campaign)
{
    const struct mail request = {.kind = MAIL_CAMPAIGN};
    begin("1");
    ck_assert_int_eq(take(RAFT_FOLLOWER, request).campaign, CAMPAIGN_FORCED);
    ck_assert(!is_transition(take(RAFT_LEADER, request)));
    server->raft.room_bytes = 0;
    ck_assert(!is_transition(take(RAFT_FOLLOWER, request)));
    ck_assert_int_eq(take(RAFT_CANDIDATE, request).campaign, CAMPAIGN_FORCED);
    end();
}
END_TEST

START_TEST(extensions_handle__a_former_leader_drops_what_it_had_read)
{
    begin("1");
    for (enum raft_state state = RAFT_FOLLOWER; state <= RAFT_CANDIDATE; state++) {
        (void)take(state, (struct mail){.kind = MAIL_ENTRIES_READ, .as.read.peer = 2});
        (void)take(state, (struct mail){.kind = MAIL_PIECE_READ, .as.piece.peer = 2});
    }
    CK_TAPE("");
    end();
}
END_TEST

START_TEST(server_wake_ns__is_the_earliest_deadline)
{
    begin("1");
    u64 timer_ns = UINT64_MAX - 1;
    const struct role role = {RAFT_FOLLOWER, .deadline_ns = &timer_ns};
    ck_assert_uint_eq(server_wake_ns(server, &role), timer_ns);
    struct command *command = command_of('A', COMMAND_WRITE, 1, "w");
    command_list_put(&server->parked, command);
    ck_assert_uint_eq(server_wake_ns(server, &role),
                      command->arrived_ns + server->options.leader_wait_ns);
    end();
}
END_TEST

UNIT_MAIN("extensions")
