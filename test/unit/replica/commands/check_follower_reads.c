/* check_follower_reads.c - a follower executes reads itself, or leaves them to the leader. */
#include "server/replica/commands/follow.h"
#include "server/replica/commands/forward_format.h"
#include "server/replica/commands/read_index_format.h"
#include "test/unit/support/server_unit.h"

/* Server 2 leads. Entries 1 to 3 are in the log, and the first is applied. */
static void begin_following(void)
{
    begin("1 1 1");
    server->raft.leader = 2;
    server->raft.commit_index = 1;
    ck_assert(server_flush(server, NULL));
    server->raft.configuration.feature = FEATURE_REFUSALS;
    server->forwarding.session_until_ns = UINT64_MAX;
    server->raft.divergence.own =
        (struct digest_report){.sample = {1, 0x1234}, .version = 1, .verdict = DIGEST_AGREES};
    tape[0] = '\0';
}

static void end_following(void)
{
    follow_forwarding_lost(server);
    end();
}

static struct command *read_of(char client, u64 slot, const char *body)
{
    struct command *read = command_of(client, COMMAND_READ, slot, body);
    read->owner = &clients[client - 'A'];
    read->arrival = ++server->arrivals;
    return read;
}

static void end_pile(void)
{
    follow_forward(server, clock_monotonic_ns());
    ck_assert(server_flush(server, NULL));
}

/* A pile with one read. Returns the call of its FORWARD. */
static u64 pile(char client, u64 slot, const char *body)
{
    follow_take_command(server, read_of(client, slot, body));
    end_pile();
    return newest(MESSAGE_FORWARD)->call;
}

static void reply_with(u64 call, const void *value, size_t size)
{
    struct block *block = block_create((u32)size + 4);
    store_u32(block->data, (u32)size);
    memcpy(block->data + 4, value, size);
    struct message reply = {.kind = MESSAGE_FORWARD_REPLY,
                            .from = 2,
                            .call = call,
                            .as.forward_reply = {.result = FORWARD_DONE, .count = 1},
                            .span_count = 1,
                            .spans = {{block, block->data, block->size}}};
    tape[0] = '\0';
    follow_take_forward_reply(server, &reply, 0);
    message_release(&reply);
    end_pile();
}

static void reply_with_index(u64 call, u64 term, u64 index)
{
    struct buffer value;
    buffer_init(&value);
    read_index_encode(&(struct read_index){.applied = {.term = term, .index = index}}, &value);
    reply_with(call, value.data, value.size);
    buffer_deinit(&value);
}

START_TEST(follower_reads__one_index_commits_and_serves_a_batch)
{
    begin_following();
    follow_take_command(server, read_of('A', 1, "a"));
    u64 call = pile('A', 2, "b");
    CK_TAPE("send forward>2:");
    reply_with_index(call, 1, 2);
    CK_TAPE("apply 2:x, read a, answer A1:+read a, read b, answer A2:+read b, flush A");
    ck_assert_uint_eq(server->follower_reads, 2);
    end_following();
}
END_TEST

START_TEST(follower_reads__an_index_covers_earlier_batches_only)
{
    begin_following();
    u64 first = pile('A', 1, "a");
    u64 second = pile('A', 2, "b");
    (void)pile('A', 3, "c");
    reply_with_index(second, 1, 1);
    CK_TAPE("read a, answer A1:+read a, read b, answer A2:+read b, flush A");
    reply_with_index(first, 1, 1);
    CK_TAPE("");
    end_following();
}
END_TEST

/* Its log is too short, has another entry there, or has committed another one. */
START_TEST(follower_reads__without_the_entry_all_reads_are_forwarded_in_order)
{
    static const struct entry_id absent[] = {{1, 4}, {2, 3}, {2, 1}};
    for (u32 i = 0; i < ARRAY_LENGTH(absent); i++) {
        begin_following();
        u64 call = pile('A', 1, "a");
        (void)pile('A', 2, "b");
        follow_take_command(server, read_of('A', 3, "c"));
        reply_with_index(call, absent[i].term, absent[i].index);
        CK_TAPE("send forward>2:a b c");
        ck_assert_uint_eq(server->raft.commit_index, 1);
        end_following();
    }
}
END_TEST

START_TEST(follower_reads__an_unfit_follower_forwards_what_awaits_an_index)
{
    enum { LAGS, SLOW, UNVERIFIED, REPLACED, DISPUTED, DIVERGED, REPAIR, MISMATCH, LOST, OLD, END };
    for (u32 unfit = 0; unfit < END; unfit++) {
        begin_following();
        (void)pile('A', 1, "a");
        CK_TAPE("send forward>2:");
        struct raft *raft = &server->raft;
        struct digest_report *own = &raft->divergence.own;
        raft->heard_commit_index = unfit == LAGS ? 2 : 1;
        server->apply_lags = unfit == SLOW;
        own->verdict = unfit == UNVERIFIED ? DIGEST_UNVERIFIED
                       : unfit == DISPUTED ? DIGEST_DISPUTED
                       : unfit == DIVERGED ? DIGEST_DIVERGED
                                           : DIGEST_AGREES;
        own->sample.index = unfit != REPLACED;
        own->wants_snapshot = unfit == REPAIR;
        raft->trust.own.non_voter = unfit == MISMATCH;
        raft->acked_through.index = unfit == LOST ? 9 : 0;
        raft->configuration.feature -= unfit == OLD;
        follow_forward(server, clock_monotonic_ns());
        outbox_send_all(&server->outbox, &transport);
        CK_TAPE("send forward>2:a");
        end_following();
    }
}
END_TEST

START_TEST(follower_reads__wait_for_a_forwarded_read_of_their_connection)
{
    begin_following();
    server->raft.heard_commit_index = 2;
    u64 forwarded = pile('A', 1, "a");
    CK_TAPE("send forward>2:a");
    server->raft.commit_index = 2;
    follow_take_command(server, read_of('B', 1, "b"));
    reply_with_index(pile('A', 2, "c"), 1, 2);
    CK_TAPE("read b, answer B1:+read b, flush B");
    reply_with(forwarded, "+far\r\n", 6);
    CK_TAPE("answer A1:+far, flush A, send forward>2:");
    reply_with_index(newest(MESSAGE_FORWARD)->call, 1, 2);
    CK_TAPE("read c, answer A2:+read c, flush A");
    end_following();
}
END_TEST

START_TEST(follower_reads__a_read_after_a_write_goes_to_the_leader)
{
    begin_following();
    struct command *marked = read_of('B', 1, "b");
    marked->after_write = true;
    follow_take_command(server, marked);
    (void)pile('A', 1, "a");
    CK_TAPE("send forward>2:, send forward>2:b");
    end_following();
}
END_TEST

START_TEST(follower_reads__an_error_of_the_leader_ends_the_batch)
{
    begin_following();
    follow_take_command(server, read_of('A', 1, "a"));
    reply_with(pile('A', 2, "b"), "-TIMEOUT\r\n", 10);
    CK_TAPE("answer A1:-TIMEOUT, answer A2:-TIMEOUT, flush A");
    end_following();
}
END_TEST

START_TEST(follower_reads__a_barrier_of_a_non_voter_asks_for_a_round)
{
    begin_following();
    server->raft.trust.own.non_voter = true;
    follow_take_command(server, read_of('A', 1, ""));
    struct message message;
    ck_assert(forwarding_next(&server->forwarding, &server->raft, MIB, UINT64_MAX, &message));
    ck_assert_uint_eq(message.spans[0].data[1], FLAG_AFTER_WRITE);
    message_release(&message);
    end_following();
}
END_TEST

/* Confirms the state by a read that arrived at that time. */
static void confirm_as_of(u64 arrived_ns)
{
    struct command *read = read_of('A', 1, "a");
    read->arrived_ns = arrived_ns;
    follow_take_command(server, read);
    end_pile();
    reply_with_index(newest(MESSAGE_FORWARD)->call, 1, 1);
}

static bool executes_local_read(void)
{
    struct command_list commands = {0};
    struct command *read = read_of('B', 1, "b");
    u64 before = server->local_reads.count;
    read->is_local_read = true;
    command_list_put(&commands, read);
    follow_take_commands(server, &commands);
    end_pile();
    ck_assert_ptr_null(server->local_reads.waiting.first);
    return server->local_reads.count > before;
}

START_TEST(local_reads__the_bound_counts_from_the_request)
{
    begin_following();
    ck_assert(!executes_local_read());
    confirm_as_of(clock_monotonic_ns() - LOCAL_READ_STALENESS_NS);
    ck_assert(!executes_local_read());
    end_following();
}
END_TEST

START_TEST(local_reads__need_a_trusted_state_but_no_leader)
{
    begin_following();
    confirm_as_of(clock_monotonic_ns() + 3600 * NS_PER_S); /* it cannot expire on a slow host */
    server->raft.leader = SERVER_NONE;
    ck_assert(executes_local_read());
    server->raft.divergence.own.verdict = DIGEST_DISPUTED;
    ck_assert(!executes_local_read());
    end_following();
}
END_TEST

UNIT_MAIN("follower_reads")
