/* check_replica_identity.c - what is seen of servers is saved and said. What is made of it is
 * check_trust.c's, who is told is check_roles_identity.c's. */
#include "server/replica/identity.h"

#include "server/replica/elections.h"
#include "server/rules/identity/peer_identity.h"
#include "test/unit/support/server_unit.h"

#define METADATA "write metadata, sync metadata, write metadata, sync metadata"
#define PEERS    "write peers, sync peers, write peers, sync peers"

static u32 shown; /* how often connections were told what they show */

static void note_shown(struct transport *to, const struct identity *own,
                       const struct configuration *configuration)
{
    (void)to, (void)own, (void)configuration;
    shown++;
}

static void begin_shown(const char *terms)
{
    static const struct transport_ops ops = {.send = transport_send, .identify = note_shown};
    static struct transport shows = {&ops};
    begin(terms);
    server->transport = &shows;
    identity_settle(server);
    shown = 0;
}

/* What server 2 said in its connection: this directory, in this start. */
static void hello(u64 directory_id, u64 start_count)
{
    struct met met = {2, {.directory_id = directory_id, .start_count = start_count}};
    for (u64 i = 0; i < IDENTITY_STARTS && i < start_count; i++)
        met.identity.starts[i] = directory_id * 1000 + start_count - i;
    identity_handle_hello(server, NULL, &met);
}

static void restart(void)
{
    struct server_options options = founded_options(DESIGN_PER_STATE);
    stop();
    start(&options);
}

/* ---- the others ---- */

/* Before anything that it says is read: after a crash it is still known. */
START_TEST(identity_handle_hello__who_is_met_is_remembered_across_starts)
{
    begin("1");
    hello(5, 3);
    CK_TAPE(PEERS);
    hello(5, 3); /* another connection of the same start */
    CK_TAPE("");
    restart();
    hello(6, 1);
    CK_SAID("server 2 has an identity mismatch: ");
    CK_SAID("raftctl member readmit 2");
    ck_assert(!trust_counts(&server->raft, 2));
    end();
}
END_TEST

START_TEST(identity_handle_hello__who_comes_back_is_recognised_again)
{
    begin("1");
    hello(5, 3);
    hello(6, 1);
    said[0] = '\0';
    hello(5, 4);
    CK_SAID("server 2 has a verified identity again");
    ck_assert(trust_counts(&server->raft, 2));
    end();
}
END_TEST

START_TEST(identity_handle_hello__a_disk_that_fails_stops_the_server)
{
    begin("1");
    disk_fails = "sync peers";
    hello(5, 3);
    CK_SAID("stopping: save peer identities");
    ck_assert_int_eq(server->failure.code, ERROR_IO);
    ck_assert(!server_flush(server, NULL));
    end();
}
END_TEST

START_TEST(elections_count__a_vote_of_one_that_is_recognised_costs_nothing)
{
    begin("1");
    hello(5, 3);
    tape[0] = '\0';
    struct message vote = {.kind = MESSAGE_REQUEST_VOTE_REPLY, .from = 2, .to = 1, .term = 1};
    struct election election = {0};
    elections_count(server, &election, &vote);
    CK_TAPE("");
    ck_assert_str_eq(said, "");
    end();
}
END_TEST

START_TEST(identity_carry_out__who_lost_entries_is_named_once)
{
    begin("1");
    hello(5, 3);
    said[0] = tape[0] = '\0';
    struct progress progress = {.id = 2, .lost_acked = true};
    struct append_reply reply = {0};
    struct meeting meeting = identity_take_acknowledgement(&server->raft, &progress, &reply);
    identity_carry_out(server, 2, &meeting);
    CK_SAID("server 2 has an identity mismatch: ");
    CK_TAPE(PEERS);
    said[0] = '\0';
    meeting = identity_take_acknowledgement(&server->raft, &progress, &reply);
    identity_carry_out(server, 2, &meeting);
    ck_assert_str_eq(said, "");
    CK_TAPE("");
    end();
}
END_TEST

/* ---- this server itself ---- */

static struct message told(u64 directory_id)
{
    struct message told = {.kind = MESSAGE_UNRECOGNISED, .from = 2, .to = 1, .term = 1};
    told.as.unrecognised = (struct unrecognised){.directory_id = directory_id,
                                                 .start_count = server->raft.trust.own.start_count,
                                                 .start_id = server->raft.trust.own.starts[0],
                                                 .why = DISTRUST_SET_BACK};
    return told;
}

START_TEST(identity_handle_unrecognised__is_saved_before_anything_else)
{
    begin_shown("1");
    struct message another = told(server->raft.trust.own.directory_id + 1);
    ck_assert(!identity_handle_unrecognised(server, NULL, &another));
    CK_TAPE("");
    struct message own = told(server->raft.trust.own.directory_id);
    ck_assert(identity_handle_unrecognised(server, NULL, &own));
    CK_TAPE(METADATA);
    CK_SAID("server 2 reports an identity mismatch for this server");
    ck_assert(!raft_may_campaign(&server->raft));
    identity_settle(server);
    ck_assert_uint_eq(shown, 1);                                  /* so do new connections */
    ck_assert(!identity_handle_unrecognised(server, NULL, &own)); /* it knows */
    restart();
    ck_assert(!raft_may_campaign(&server->raft));
    identity_log(server);
    CK_SAID("this server may not vote");
    end();
}
END_TEST

START_TEST(identity_settle__nothing_new_is_not_shown_again)
{
    begin_shown("1 1");
    identity_settle(server);
    identity_settle(server);
    CK_TAPE("");
    ck_assert_uint_eq(shown, 0);
    end();
}
END_TEST

/* ---- a blank directory ---- */

START_TEST(identity_join__is_ignored_by_who_belongs_to_a_cluster)
{
    begin_shown("1");
    struct identity through = {.directory_id = 5, .incarnation = 0xabc};
    u64 before = server->raft.trust.own.incarnation;
    identity_join(server, &through);
    ck_assert_uint_eq(server->raft.trust.own.incarnation, before);
    CK_TAPE("");
    end();
}
END_TEST

START_TEST(identity_join__a_blank_one_belongs_to_the_first_cluster_that_it_meets)
{
    begin_shown("1");
    server->raft.trust.own.blank = true;
    identity_log(server);
    CK_SAID("has not joined a cluster yet");
    struct identity through = {.directory_id = 5, .incarnation = 0xabc};
    identity_join(server, &through);
    CK_TAPE(METADATA);
    CK_SAID("joined cluster 0000000000000abc");
    ck_assert_uint_eq(shown, 1);
    through.incarnation = 0xdef;
    identity_join(server, &through);
    CK_TAPE("");
    restart();
    ck_assert(!server->raft.trust.own.blank);
    ck_assert_uint_eq(server->raft.trust.own.incarnation, 0xabc);
    end();
}
END_TEST

/* A cluster of before has no incarnation yet: the directory through which it joined stands for it.
 */
START_TEST(identity_join__through_a_member_of_an_older_cluster)
{
    begin_shown("1");
    server->raft.trust.own.blank = true;
    struct identity through = {.directory_id = 5, .joined_through = 4};
    identity_join(server, &through);
    ck_assert_uint_eq(server->raft.trust.own.joined_through, 4);
    server->raft.trust.own.blank = true;
    through.joined_through = 0;
    identity_join(server, &through);
    ck_assert_uint_eq(server->raft.trust.own.joined_through, 5);
    end();
}
END_TEST

static void note_removed(void *context)
{
    ++*(u32 *)context;
}

/* Whoever runs it lets it answer its clients first. */
START_TEST(identity_save_own__a_removed_server_is_stopped_by_who_runs_it)
{
    u32 told_of = 0;
    begin("1");
    server->world.removed = note_removed;
    server->world.removed_context = &told_of;
    server->raft.trust.own.removed = 7;
    identity_save_own(server, STANDING_REMOVED);
    CK_TAPE(METADATA);
    CK_SAID("removed from the cluster by entry 7");
    ck_assert_uint_eq(told_of, 1);
    ck_assert_int_eq(server->failure.code, ERROR_NONE);
    server->world.removed = NULL; /* nobody does */
    identity_save_own(server, STANDING_REMOVED);
    ck_assert_int_eq(server->failure.code, ERROR_REMOVED);
    end();
}
END_TEST

UNIT_MAIN("replica_identity")
