/* check_acknowledge.c - a reply promises only entries that are durable. */
#include "server/rules/acknowledge.h"
#include "test/unit/support/rules_unit.h"

static struct raft raft;

/* A follower in term 2 with five entries, of which two are durable. */
static void begin(void)
{
    raft_init(&raft, 1, MIB);
    raft.current_term = 2;
    log_add(&raft.log, "1 2 2 2 2");
    log_saved(&raft.log, 2);
}

/* The match_index with which an acceptance leaves. */
static u64 accept_through(u64 index, u64 call)
{
    struct message reply;
    const struct message request = {.call = call};
    raft_message(&raft, MESSAGE_APPEND_ENTRIES_REPLY, 2, &request, &reply);
    reply.as.append_reply = (struct append_reply){.result = APPEND_ACCEPTED, .match_index = index};
    acknowledge_limit(&raft, &reply);
    return reply.as.append_reply.match_index;
}

/* The match_index of the reply that is due once this much is durable; 0: none is. */
static u64 sync_through(u64 index)
{
    struct message more;
    log_saved(&raft.log, index);
    return acknowledge_more(&raft, &more) ? more.as.append_reply.match_index : 0;
}

START_TEST(acknowledge_more__follows_the_durable_index_up_to_what_matched)
{
    begin();
    ck_assert_uint_eq(accept_through(4, 7), 2);
    ck_assert_uint_eq(sync_through(2), 0);
    ck_assert_uint_eq(sync_through(3), 3);
    ck_assert_uint_eq(sync_through(3), 0);
    ck_assert_uint_eq(sync_through(5), 4); /* entry 5 may be a former leader's */
    ck_assert_uint_eq(sync_through(5), 0);
    raft_deinit(&raft);
}
END_TEST

START_TEST(acknowledge_more__a_late_request_does_not_cancel_it)
{
    begin();
    ck_assert_uint_eq(accept_through(5, 8), 2);
    ck_assert_uint_eq(accept_through(1, 7), 1);
    ck_assert_uint_eq(sync_through(5), 5);
    raft_deinit(&raft);
}
END_TEST

START_TEST(acknowledge_more__nothing_is_owed_to_an_earlier_leader)
{
    begin();
    ck_assert_uint_eq(accept_through(5, 7), 2);
    adopt_term(&raft, 3);
    ck_assert_uint_eq(sync_through(4), 0);
    ck_assert_uint_eq(accept_through(1, 1), 1);
    ck_assert_uint_eq(sync_through(5), 0);
    raft_deinit(&raft);
}
END_TEST

START_TEST(acknowledge_limit__a_snapshot_is_done_only_when_its_entries_are_durable)
{
    begin();
    raft.commit_index = 4;
    for (u64 durable = 3; durable <= 4; durable++) {
        struct message reply = {.kind = MESSAGE_INSTALL_SNAPSHOT_REPLY,
                                .as.install_reply = {.result = INSTALL_DONE}};
        log_saved(&raft.log, durable);
        acknowledge_limit(&raft, &reply);
        ck_assert_int_eq(reply.as.install_reply.result, durable < 4 ? INSTALL_BUSY : INSTALL_DONE);
    }
    raft_deinit(&raft);
}
END_TEST

UNIT_MAIN("acknowledge")
