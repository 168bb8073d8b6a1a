/* check_roles_replicate.c - a leader's messages and orders for its peers. What each peer needs is
 * check_replication.c's and check_install_leader.c's. */
#include "server/rules/replicate.h"

#include "server/rules/extensions.h"
#include "server/rules/install.h"
#include "test/unit/support/roles_unit.h"

static struct fetch_orders orders;

static void replicate_now(u64 now_ns)
{
    replicate_to_peers(&raft, &leadership, now_ns, &outbox, &orders);
}

static struct message acceptance_of(server_id from, u64 match_index)
{
    struct message reply = {.kind = MESSAGE_APPEND_ENTRIES_REPLY,
                            .from = from,
                            .to = 1,
                            .term = raft.current_term,
                            .call = newest.call};
    reply.as.append_reply.result = APPEND_ACCEPTED;
    reply.as.append_reply.match_index = match_index;
    return reply;
}

/* A leader of term 2 whose snapshot is what server 2 needs. */
static struct progress *send_snapshot(void)
{
    lead(3, "1 1", 2);
    raft.snapshot = (struct snapshot_name){{1, 2}, 100, 77};
    struct progress *progress = peer(2);
    progress->mode = PROGRESS_SNAPSHOT;
    progress->snapshot = raft.snapshot;
    progress->snapshot_ready = true;
    return progress;
}

/* ---- replicate_to_peers ---- */

START_TEST(replicate_to_peers__entries_leave_before_the_own_disk_has_them)
{
    lead(3, "1 1", 2);
    append_commands(1);
    replicate_now(T_BEGIN);
    CK_STAGED("early append>2:3-4, early append>3:3-4");
    ck_assert_uint_eq(orders.count, 0);
    replicate_now(T_BEGIN); /* nothing new, and no heartbeat is due */
    CK_STAGED("");
    replicate_now(T_BEGIN + raft.heartbeat_ns);
    CK_STAGED("early append>2, early append>3"); /* nobody has answered: no entries twice */
    release();
}
END_TEST

START_TEST(replicate_to_peers__what_memory_has_no_more_is_ordered_from_the_disk)
{
    lead(3, "1 1 1", 2);
    log_saved(&raft.log, 4);
    raft.log.memory_bytes_max = 1; /* of the newest entry alone */
    log_evict(&raft.log, 4);
    peer(2)->mode = PROGRESS_PIPELINE;
    peer(2)->next_index = 2;
    replicate_now(T_BEGIN);
    ck_assert_uint_eq(orders.count, 1);
    ck_assert_uint_eq(orders.items[0].peer, 2);
    ck_assert_uint_eq(orders.items[0].first, 2);
    ck_assert_uint_eq(orders.items[0].snapshot.last.index, 0);
    ck_assert_uint_eq(orders.items[0].number, peer(2)->reading);
    (void)staged();
    replicate_now(T_BEGIN + raft.heartbeat_ns); /* ordered once */
    ck_assert_uint_eq(orders.count, 0);
    (void)staged();
    release();
}
END_TEST

START_TEST(replicate_to_peers__a_piece_of_a_snapshot_is_ordered_by_its_name)
{
    struct progress *progress = send_snapshot();
    progress->snapshot_offset = 40;
    replicate_now(T_BEGIN);
    ck_assert_uint_eq(orders.count, 1);
    ck_assert(snapshot_names_are_equal(&orders.items[0].snapshot, &raft.snapshot));
    ck_assert_uint_eq(orders.items[0].first, 40);
    ck_assert_uint_le(orders.items[0].bytes_max, SNAPSHOT_PIECE_BYTES_MAX);
    (void)staged();
    release();
}
END_TEST

/* ---- replicate_take_entries, replicate_take_piece, replicate_put_off ---- */

START_TEST(replicate_take_entries__those_that_are_waited_for)
{
    lead(3, "1 1 1", 2);
    peer(2)->mode = PROGRESS_PIPELINE;
    peer(2)->next_index = 2;
    peer(2)->reading = 7;
    struct block *block = block_create_copy("record", 6);
    struct entries_read read = {
        .order = 6, .peer = 2, .first = 2, .count = 2, .records = {block, block->data, 6}};
    replicate_take_entries(&raft, &leadership, &read, T_BEGIN, &outbox); /* of an older order */
    CK_STAGED("");
    read.order = 7;
    read.peer = 9; /* no member */
    replicate_take_entries(&raft, &leadership, &read, T_BEGIN, &outbox);
    CK_STAGED("");
    read.peer = 2;
    replicate_take_entries(&raft, &leadership, &read, T_BEGIN, &outbox);
    CK_STAGED("early append>2:2-3");
    ck_assert_uint_eq(block->references, 1);
    block_release(block);
    release();
}
END_TEST

START_TEST(replicate_take_piece__what_is_put_off_is_asked_for_again)
{
    struct progress *progress = send_snapshot();
    struct block *block = block_create(100);
    memset(block->data, 0, 100);
    replicate_now(T_BEGIN);
    (void)staged();
    replicate_put_off(&raft, &leadership, &orders.items[0]);
    ck_assert_uint_eq(progress->reading, 0);
    replicate_now(T_BEGIN);
    ck_assert_uint_eq(orders.count, 0); /* not before a heartbeat was answered */
    (void)staged();
    progress->probe_sent = false;
    replicate_now(T_BEGIN);
    ck_assert_uint_eq(orders.count, 1);
    struct piece_read read = {
        .order = orders.items[0].number, .peer = 2, .piece = {block, block->data, 100}};
    replicate_take_piece(&raft, &leadership, &read, T_BEGIN, &outbox);
    CK_STAGED("early snapshot>2");
    block_release(block);
    release();
}
END_TEST

/* ---- replies ---- */

START_TEST(replicate_take_reply__counts_toward_the_commit)
{
    lead(3, "1 1", 2);
    replicate_now(T_BEGIN);
    CK_STAGED("early append>2:3-3, early append>3:3-3");
    log_saved(&raft.log, 3);
    struct message reply = acceptance_of(9, 3);
    ck_assert(!replicate_take_reply(&raft, &leadership, &reply, T_BEGIN).changed);
    ck_assert(!commit_advance(&raft, &leadership));
    reply.from = 3;
    ck_assert(!replicate_take_reply(&raft, &leadership, &reply, T_BEGIN).changed);
    ck_assert(commit_advance(&raft, &leadership));
    ck_assert_uint_eq(raft.commit_index, 3);
    release();
}
END_TEST

START_TEST(replicate_take_install_reply__leads_back_to_entries)
{
    struct progress *progress = send_snapshot();
    struct message reply = {
        .kind = MESSAGE_INSTALL_SNAPSHOT_REPLY, .from = 9, .term = 2, .call = UINT64_MAX};
    reply.as.install_reply.result = INSTALL_DONE;
    replicate_take_install_reply(&raft, &leadership, &reply, T_BEGIN);
    ck_assert_int_eq(progress->mode, PROGRESS_SNAPSHOT);
    reply.from = 2;
    replicate_take_install_reply(&raft, &leadership, &reply, T_BEGIN);
    ck_assert_int_ne(progress->mode, PROGRESS_SNAPSHOT);
    ck_assert_uint_eq(progress->match_index, 2);
    release();
}
END_TEST

/* ---- connections ---- */

START_TEST(role_peer_connected__what_was_on_its_way_is_sent_again)
{
    const struct role role = {RAFT_LEADER, .leadership = &leadership};
    lead(3, "1 1", 2);
    catch_up(2);
    catch_up(3);
    append_commands(1);
    replicate_now(T_BEGIN);
    CK_STAGED("early append>2:4-4, early append>3:4-4");
    role_peer_disconnected(&raft, &role, 2, NULL, T_BEGIN);
    role_peer_disconnected(&raft, &role, 9, NULL, T_BEGIN);
    ck_assert(peer(2)->gone && !peer(3)->gone);
    role_peer_connected(&raft, &role, 9, &outbox);
    role_peer_connected(&raft, &role, 2, &outbox);
    replicate_now(T_BEGIN);
    CK_STAGED("early append>2:4-4");
    release();
}
END_TEST

UNIT_MAIN("roles_replicate")
