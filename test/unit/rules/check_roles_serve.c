/* check_roles_serve.c - what a leader's Raft says to clients: indexes and rounds. Which transfers
 * and readmissions are possible is check_transfer.c's and check_identities.c's. */
#include "server/rules/requests/serve.h"

#include "server/rules/identity/trust.h"
#include "server/rules/replicate.h"
#include "test/unit/support/roles_unit.h"

static struct transfer transfer;

/* Server 1 of three leads in term 2; its log is "1 1 2", of which `committed` entries are. */
static void lead_with(u64 committed)
{
    lead(3, "1 1", 2);
    raft.commit_index = committed;
    transfer_init(&transfer);
}

static struct serve_answer asked(struct serve_request request)
{
    return serve_client(&raft, &leadership, &transfer, &request, T_BEGIN);
}

/* ---- serve_client ---- */

START_TEST(serve_client__a_write_is_told_the_index_of_its_entry)
{
    lead_with(2);
    struct serve_request write = {.kind = SERVE_APPEND, .command = (const u8 *)"set", .size = 3};
    ck_assert_uint_eq(asked(write).index, 4);
    ck_assert_uint_eq(asked(write).index, 5);
    ck_assert_str_eq(terms_of(&raft.log), "1 1 2 2 2");
    struct entry entry = log_entry(&raft.log, 5);
    ck_assert_int_eq(entry.type, ENTRY_COMMAND);
    ck_assert_mem_eq(entry.payload, "set", 3);
    release();
}
END_TEST

/* Whoever led before may have answered for entries that this leader does not know to be committed:
 * they lie before its own first one. */
START_TEST(serve_client__a_read_of_a_new_leader_waits_for_its_first_entry)
{
    lead_with(1);
    struct serve_answer answer = asked((struct serve_request){.kind = SERVE_READ});
    ck_assert_uint_eq(answer.index, 3);
    ck_assert_uint_eq(answer.round, leadership.round + 1);
    release();
}
END_TEST

START_TEST(serve_client__a_read_waits_for_the_readers_own_write_alone)
{
    lead_with(3);
    struct serve_request write = {.kind = SERVE_APPEND, .command = (const u8 *)"x", .size = 1};
    ck_assert_uint_eq(asked(write).index, 4);
    ck_assert_uint_eq(asked((struct serve_request){.kind = SERVE_READ}).index, 3);
    ck_assert_uint_eq(asked((struct serve_request){.kind = SERVE_READ, .after_write = true}).index,
                      4);
    release();
}
END_TEST

/* All reads of a pile share a round. */
START_TEST(serve_client__reads_share_the_next_round)
{
    lead_with(3);
    u64 first = asked((struct serve_request){.kind = SERVE_READ}).round;
    ck_assert_uint_eq(asked((struct serve_request){.kind = SERVE_READ}).round, first);
    struct fetch_orders orders;
    replicate_to_peers(&raft, &leadership, T_BEGIN, &outbox, &orders);
    (void)staged();
    ck_assert_uint_eq(asked((struct serve_request){.kind = SERVE_READ}).round, first + 1);
    release();
}
END_TEST

START_TEST(serve_client__a_transfer_to_itself_is_done)
{
    lead_with(3);
    struct serve_answer answer =
        asked((struct serve_request){.kind = SERVE_TRANSFER, .target = raft.self});
    ck_assert_int_eq(answer.result, TRANSFER_DONE);
    ck_assert_uint_eq(answer.who, 1);
    ck_assert(!transfer_goes_on(&transfer));
    release();
}
END_TEST

START_TEST(serve_client__a_transfer_begins_or_says_why_not)
{
    lead_with(3);
    catch_up(2);
    struct serve_answer answer = asked((struct serve_request){.kind = SERVE_TRANSFER, .target = 9});
    ck_assert_int_eq(answer.result, TRANSFER_UNKNOWN);
    ck_assert_uint_eq(answer.who, 9);
    answer = asked((struct serve_request){.kind = SERVE_TRANSFER, .target = SERVER_NONE});
    ck_assert_int_eq(answer.result, TRANSFER_BEGUN);
    ck_assert_uint_eq(answer.who, 2);
    ck_assert_uint_eq(transfer.target, 2);
    release();
}
END_TEST

/* Nothing is appended meanwhile, and so nothing that changes who the voters are. */
START_TEST(serve_client__voters_do_not_change_during_a_transfer)
{
    lead_with(3);
    catch_up(2);
    struct serve_request order = {.kind = SERVE_READMIT, .target = 9};
    ck_assert_int_eq(asked(order).result, READMIT_NO_MEMBER);
    (void)asked((struct serve_request){.kind = SERVE_TRANSFER, .target = 2});
    ck_assert_int_eq(asked(order).result, READMIT_WAIT);
    struct membership_order change = {.server = 3};
    ck_assert_int_eq(asked((struct serve_request){.kind = SERVE_MEMBERS, .change = &change}).result,
                     MEMBER_WAIT);
    ck_assert_uint_eq(raft.log.last_index, 3);
    release();
}
END_TEST

/* ---- serve_settle ---- */

START_TEST(serve_settle__says_who_the_servers_are_but_not_during_a_transfer)
{
    lead_with(3);
    raft.trust.own = (struct identity){
        .directory_id = 101, .start_count = 1, .starts = {5}, .feature = FEATURE_NEWEST};
    for (server_id id = 2; id <= 3; id++) {
        struct identity shown = raft.trust.own;
        shown.directory_id = 100 + id;
        (void)trust_meet(&raft, id, &shown);
        catch_up(id);
    }
    (void)asked((struct serve_request){.kind = SERVE_TRANSFER, .target = 2});
    ck_assert_uint_eq(serve_settle(&raft, &leadership, &transfer, T_BEGIN), 0);
    transfer_init(&transfer);
    ck_assert_uint_eq(serve_settle(&raft, &leadership, &transfer, T_BEGIN), 4);
    ck_assert_int_eq(log_entry(&raft.log, 4).type, ENTRY_FEATURE);
    release();
}
END_TEST

/* ---- serve_next_ns ---- */

START_TEST(serve_next_ns__the_next_heartbeat_or_at_once_to_tell_the_target)
{
    lead_with(3);
    struct fetch_orders orders;
    replicate_to_peers(&raft, &leadership, T_BEGIN, &outbox, &orders);
    (void)staged();
    ck_assert_uint_eq(serve_next_ns(&raft, &leadership, &transfer), T_BEGIN + raft.heartbeat_ns);
    log_saved(&raft.log, 3);
    raft.last_applied = 3;
    peer(2)->match_index = 3;
    (void)asked((struct serve_request){.kind = SERVE_TRANSFER, .target = 2});
    ck_assert_uint_eq(serve_next_ns(&raft, &leadership, &transfer), 0);
    release();
}
END_TEST

/* ---- serve_take_refusal ---- */

static void refused_by(server_id from, enum forward_result result, bool leads, server_id leader)
{
    struct message reply = {.kind = MESSAGE_FORWARD_REPLY, .from = from, .to = 1, .term = 1};
    reply.as.forward_reply.result = result;
    reply.as.forward_reply.leads = leads;
    raft.leader = 2;
    serve_take_refusal(&raft, &reply);
    ck_assert_uint_eq(raft.leader, leader);
}

START_TEST(serve_take_refusal__only_the_leader_itself_can_say_that_it_does_not_lead)
{
    raft_of(&raft, 3, 1, "1 1");
    refused_by(2, FORWARD_NOT_LEADER, false, SERVER_NONE);
    refused_by(3, FORWARD_NOT_LEADER, false, 2);
    refused_by(2, FORWARD_NOT_LEADER, true, 2); /* it hands over, and leads as yet */
    refused_by(2, FORWARD_DONE, false, 2);
    release();
}
END_TEST

UNIT_MAIN("roles_serve")
