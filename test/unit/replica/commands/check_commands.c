/* check_commands.c - clients' commands in each state. What each does with one is check_follow.c's,
 * check_hold.c's and check_lead.c's. */
#include "server/replica/commands/commands.h"

#include "server/replica/commands/follow.h"
#include "server/replica/commands/lead.h"
#include "test/unit/support/server_unit.h"

static struct forwarding forwarding;
static struct leader_pending lead;

/* A write and a read of client A. */
static void take_two(void)
{
    struct command_list commands = {0};
    struct command *write = command_of('A', COMMAND_WRITE, 1, "w");
    write->serial = 1;
    command_list_put(&commands, write);
    command_list_put(&commands, command_of('A', COMMAND_READ, 2, "r"));
    commands_take(server, &forwarding, &lead, &commands, clock_monotonic_ns());
    ck_assert_ptr_null(commands.first);
}

START_TEST(commands_take__a_follower_forwards)
{
    begin("1 1");
    server->raft.leader = 2;
    forwarding_init(&forwarding, &server->taker);
    take_two();
    follow_forward(server, &forwarding, clock_monotonic_ns());
    outbox_send_all(&server->outbox, &transport);
    CK_TAPE("send forward>2:w, send forward>2:r");
    follow_forwarding_lost(server, &forwarding);
    end();
}
END_TEST

START_TEST(commands_take__a_candidate_lets_them_wait)
{
    begin("1 1");
    server->state = RAFT_CANDIDATE;
    take_two();
    CK_TAPE("");
    ck_assert_uint_eq(server->parked.count, 2);
    end();
}
END_TEST

START_TEST(commands_take__a_leader_appends_the_write)
{
    begin("1 1");
    server->state = RAFT_LEADER;
    lead_begin(server, &lead, clock_monotonic_ns());
    u64 before = server->raft.log.last_index;
    lead_begin_pile(server, &lead);
    take_two();
    CK_TAPE("");
    ck_assert_uint_eq(server->raft.log.last_index, before + 1);
    ck_assert_ptr_nonnull(lead.reads.first);
    lead_end(server, &lead);
    end();
}
END_TEST

START_TEST(commands_take__a_server_that_has_stopped_refuses)
{
    begin("1 1");
    server->state = RAFT_STOPPED;
    take_two();
    CK_TAPE("answer A1:-CLUSTERDOWN this server is stopping, "
            "answer A2:-CLUSTERDOWN this server is stopping");
    end();
}
END_TEST

UNIT_MAIN("commands")
