/* check_apply.c - committed entries go to the machine, once and in order; writers and readers get
 * their answers. */
#include "server/replica/apply.h"

#include "server/kv/kv.h"
#include "server/replica/batch.h"
#include "server/replica/commands/answers.h"
#include "test/unit/support/server_unit.h"

enum { LARGE = 2 * 1024 * 1024 };

static struct leader_pending lead;

/* Server 1 leads, and all it has is on the disks of all. */
static void begin_leading(const char *terms)
{
    begin(terms);
    pending_begin(&server->raft, &lead, clock_monotonic_ns());
    ck_assert(server_save(server));
    for (server_id id = 2; id <= 3; id++)
        leadership_peer(&lead.leadership, id)->match_index = server->raft.log.last_index;
    lead.room_bytes = lead.room_soon_bytes = MIB;
    tape[0] = '\0';
}

static void end_leading(void)
{
    command_list_fail(&lead.writes, COMMAND_STOPPING);
    command_list_fail(&lead.reads, COMMAND_STOPPING);
    end();
}

static u64 write(char client, u64 slot, const char *body)
{
    enum command_failure why;
    struct command *command = command_of(client, COMMAND_WRITE, slot, body);
    ck_assert_int_eq(pending_take_write(&server->raft, &lead, command, &why), PENDING_APPENDED);
    return command->wait_index;
}

static void read(char client, u64 slot, const char *body)
{
    pending_take_read(&server->raft, &lead, command_of(client, COMMAND_READ, slot, body), 0);
}

/* Both others have answered every round so far, and the one that is due. */
static void confirm(void)
{
    for (server_id id = 2; id <= 3; id++)
        leadership_peer(&lead.leadership, id)->round_acked = lead.leadership.round + 1;
}

/* ---- server_apply ---- */

START_TEST(server_apply__a_command_is_applied_and_its_writer_answered)
{
    begin_leading("1 1");
    struct command *writer = command_of('A', COMMAND_WRITE, 1, "x");
    u64 size = server_apply(server, 2, writer).bytes;
    CK_TAPE("apply 2:x, answer A1:+done x");
    ck_assert_uint_eq(size, strlen("+done x\r\n"));
    ck_assert_uint_eq(server->sink_count, 1);
    end_leading();
}
END_TEST

START_TEST(server_apply__nobody_waits_and_no_answer_is_made)
{
    begin("1 1");
    machine_works = 100;
    struct work_cost cost = server_apply(server, 2, NULL);
    ck_assert(cost.bytes == 0 && cost.estimate == 100);
    CK_TAPE("apply 2:x");
    ck_assert_uint_eq(server->sink_count, 0);
    end();
}
END_TEST

/* They are nothing to the machine; who ordered one is told. */
START_TEST(server_apply__entries_of_raft_itself_do_not_reach_the_machine)
{
    static const enum entry_type types[] = {ENTRY_NOOP, ENTRY_CONFIGURATION, ENTRY_FEATURE};
    begin("1");
    for (size_t i = 0; i < ARRAY_LENGTH(types); i++) {
        struct entry entry = command_entry(1, "not for the machine");
        entry.type = types[i];
        u64 index = log_append(&server->raft.log, &entry, NULL, 0);
        (void)server_apply(server, index, NULL);
        CK_TAPE("");
        (void)server_apply(server, index, command_of('A', COMMAND_TRANSFER, 1, "order"));
        CK_TAPE("answer A1:+OK");
    }
    end();
}
END_TEST

START_TEST(server_apply__counts_toward_the_next_snapshot)
{
    begin("1 1");
    u64 before = server->snapshot.log_bytes;
    (void)server_apply(server, 2, NULL);
    ck_assert_uint_eq(server->snapshot.log_bytes - before, RECORD_HEADER_SIZE + 1);
    end();
}
END_TEST

/* ---- server_apply_committed ---- */

START_TEST(server_apply_committed__applies_each_entry_once_and_no_uncommitted_one)
{
    begin("1 1 1 1");
    server->raft.commit_index = 3;
    server_apply_committed(server, NULL);
    CK_TAPE("apply 2:x, apply 3:x");
    ck_assert_uint_eq(server->raft.last_applied, 3);
    server_apply_committed(server, NULL);
    CK_TAPE("");
    server->raft.commit_index = 4;
    server_apply_committed(server, NULL);
    CK_TAPE("apply 4:x");
    end();
}
END_TEST

START_TEST(server_apply_committed__a_quarantined_leader_withholds_results)
{
    for (int batched = 0; batched <= 1; batched++) {
        with_kv = batched;
        begin_leading("1");
        (void)write('A', 1, "x");
        server->raft.commit_index = write('A', 2, "y");
        server->raft.divergence.own.verdict = DIGEST_DIVERGED;
        while (server->raft.last_applied < server->raft.commit_index)
            server_apply_committed(server, &lead);
        ck_assert_msg(strstr(tape, "A1:-TIMEOUT") && strstr(tape, "A2:-TIMEOUT"), "%s", tape);
        end_leading();
    }
    with_kv = false;
}
END_TEST

/* In a row as well as alone: what comes again is passed over, and what a batch leaves is not lost.
 */
START_TEST(server_apply_committed__what_comes_again_is_not_executed_again)
{
    static const struct {
        const char *command;
        u64 serial;
    } commands[] = {{"a", 1}, {"b", 2}, {"a", 1}, {"b", 2}, {"c", 3}, {"c", 3}, {"d", 4}};
    begin("1");
    u8 payload[SESSION_PAYLOAD_SIZE];
    session_encode(2, 77, payload);
    struct entry registration = {.id.term = 1,
                                 .type = ENTRY_SESSION,
                                 .version = ENTRY_VERSION,
                                 .payload = payload,
                                 .payload_size = sizeof(payload)};
    ck_assert_uint_eq(log_append(&server->raft.log, &registration, NULL, 0), 2);
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
        struct entry entry = command_entry(1, commands[i].command);
        entry.session = 2;
        entry.serial = commands[i].serial;
        (void)log_append(&server->raft.log, &entry, NULL, 0);
    }
    server->raft.commit_index = server->raft.log.last_index;
    server_apply_committed(server, NULL);
    CK_TAPE("apply 3:a, apply 4:b, apply 7:c, apply 9:d");
    ck_assert_uint_eq(machine_told, 2);
    ck_assert_uint_eq(server->raft.last_applied, 9);
    end();
}
END_TEST

START_TEST(server_apply_committed__each_writer_gets_the_answer_to_its_own_entry)
{
    begin_leading("1 1"); /* 3: the no-op */
    ck_assert_uint_eq(write('A', 1, "a"), 4);
    ck_assert_uint_eq(write('B', 1, "b"), 5);
    ck_assert_uint_eq(write('A', 2, "c"), 6);
    ck_assert(server_save(server));
    tape[0] = '\0';
    server->raft.commit_index = 5;
    server_apply_committed(server, &lead);
    CK_TAPE("apply 2:x, apply 4:a, answer A1:+done a, apply 5:b, answer B1:+done b");
    ck_assert_uint_eq(lead.writes.count, 1);
    server->raft.commit_index = 6;
    server_apply_committed(server, &lead);
    CK_TAPE("apply 6:c, answer A2:+done c");
    end_leading();
}
END_TEST

/* As SET or GET of the key-value store, which is given several at once. */
static u64 write_kv(char client, u64 slot, enum kv_command code, const char *key, const char *value)
{
    static const struct kv_limits limits = {1000, 1000, 1000};
    const struct kv_argument arguments[] = {{(const u8 *)key, (u32)strlen(key)},
                                            {(const u8 *)value, (u32)strlen(value)}};
    u32 count = code == KV_SET ? 2 : 1;
    struct block *block = block_create((u32)kv_command_size(arguments, count));
    kv_command_encode(&limits, code, arguments, count, block->data);
    struct command *command = command_create(
        COMMAND_WRITE, span_of(block, block->data, block->size), &clients[client - 'A'].sink);
    block_release(block);
    command->slot = slot;
    enum command_failure why;
    ck_assert_int_eq(pending_take_write(&server->raft, &lead, command, &why), PENDING_APPENDED);
    return command->wait_index;
}

/* Of which some have no writer here, and some are nothing to the machine. */
START_TEST(server_apply_committed__answers_of_a_row_of_commands)
{
    with_kv = true;
    begin_leading("1"); /* 2: the no-op */
    ck_assert_uint_eq(write_kv('A', 1, KV_SET, "k", "one"), 3);
    ck_assert_uint_eq(write_kv('B', 1, KV_GETDEL, "k", ""), 4);
    ck_assert_uint_eq(write_kv('A', 2, KV_GETDEL, "k", ""), 5);
    struct command *gone = command_list_take(&lead.writes);
    struct entry noop = {.id.term = 1, .type = ENTRY_NOOP, .version = ENTRY_VERSION};
    ck_assert_uint_eq(log_append(&server->raft.log, &noop, NULL, 0), 6);
    ck_assert_uint_eq(write_kv('B', 2, KV_INCR, "n", ""), 7);
    ck_assert_uint_eq(write_kv('A', 3, KV_INCR, "n", ""), 8);
    ck_assert_uint_eq(write_kv('C', 1, KV_INCR, "n", ""), 9);
    ck_assert(server_save(server));
    tape[0] = '\0';
    u64 log_bytes_before = server->snapshot.log_bytes;
    server->raft.commit_index = 8;
    server_apply_committed(server, &lead);
    CK_TAPE("answer B1:$3, answer A2:_, answer B2::1, answer A3::2");
    ck_assert_uint_eq(server->raft.last_applied, 8);
    ck_assert_uint_eq(server->snapshot.log_bytes - log_bytes_before,
                      log_bytes(&server->raft.log, 2, 8));
    ck_assert_uint_eq(lead.writes.count, 1);
    struct command_list others = {0};
    command_list_put(&others, gone);
    command_list_fail(&others, COMMAND_STOPPING);
    end_leading();
    with_kv = false;
}
END_TEST

/* By what is in the log: the entry that makes it too much is the last. */
START_TEST(server_apply_committed__much_is_applied_in_batches)
{
    begin("1 1 1 1 1");
    server->raft.commit_index = 5;
    server->raft.round_bytes_max = RECORD_HEADER_SIZE + 2; /* of "x" and a little */
    server_apply_committed(server, NULL);
    CK_TAPE("apply 2:x, apply 3:x");
    server->raft.round_bytes_max = 1;
    server_apply_committed(server, NULL); /* one at least */
    CK_TAPE("apply 4:x");
    end();
}
END_TEST

static u64 work_slowly(struct machine *machine)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 2 * NS_PER_MS}, NULL);
    return machine_work(machine);
}

/* Each command then takes at least 2 ms. */
static void slow_down_machine(u64 estimate)
{
    static struct machine_ops slow;
    slow = machine_ops;
    slow.work = work_slowly;
    server->machine->ops = &slow;
    machine_works = estimate;
}

/* A short command can be dear. */
START_TEST(server_apply_committed__a_batch_counts_what_the_machine_touches)
{
    begin("1 1 1 1 1");
    server->raft.commit_index = 5;
    server->raft.round_bytes_max = KIB;
    slow_down_machine(KIB / 2);
    server_apply_committed(server, NULL);
    CK_TAPE("apply 2:x, apply 3:x");
    end();
}
END_TEST

/* As with cached scripts. On the slowed clock, each command takes a few nanoseconds. */
START_TEST(server_apply_committed__fast_commands_share_a_batch_despite_high_estimates)
{
    begin_leading("1 1 1 1 1");
    server->raft.commit_index = server->raft.log.last_index;
    slow_down_machine(2 * server->raft.round_bytes_max);
    clock_spoil(&(struct clock_fault){.rate_ppm = 1});
    server_apply_committed(server, &lead);
    ck_assert_uint_eq(server->raft.last_applied, server->raft.commit_index);
    clock_spoil(&(struct clock_fault){0});
    end_leading();
}
END_TEST

/* A longer batch of read-only scripts would delay every write. */
START_TEST(server_answer_reads__a_batch_ends_by_its_estimates_however_fast_it_is)
{
    begin_leading("1");
    server->raft.commit_index = server->raft.log.last_index;
    server_apply_committed(server, &lead);
    slow_down_machine(ANSWERED_READ_BYTES_MAX / 2);
    for (u64 slot = 1; slot <= 3; slot++)
        read('A', slot, "k");
    confirm();
    clock_spoil(&(struct clock_fault){.rate_ppm = 1});
    server_answer_reads(server, &lead);
    clock_spoil(&(struct clock_fault){0});
    CK_TAPE("read k, answer A1:+read k, read k, answer A2:+read k");
    ck_assert(lead.reads_left);
    end_leading();
}
END_TEST

START_TEST(server_apply_committed__a_follower_does_more_when_entries_pile_up)
{
    static const u8 much[2 * MEMORY_TAIL_BYTES];
    const struct entry entry = {.id.term = 1, .type = ENTRY_COMMAND, .version = ENTRY_VERSION};
    begin("1 1 1 1 1");
    (void)log_append(&server->raft.log, &entry, much, sizeof(much));
    server->raft.commit_index = 5;
    server->raft.round_bytes_max = KIB;
    slow_down_machine(3 * KIB);
    server_apply_committed(server, NULL);
    ck_assert_uint_gt(server->raft.last_applied, 2);
    ck_assert_uint_lt(server->raft.last_applied, 5);
    end();
}
END_TEST

START_TEST(server_apply_committed__is_traced_entry_by_entry)
{
    begin("1 1 1");
    server->raft.commit_index = 3;
    server_apply_committed(server, NULL);
    ck_assert_str_eq(traced, "Apply Apply");
    end();
}
END_TEST

/* ---- server_read ---- */

static const struct machine_context reading = {0};

START_TEST(server_read__is_answered_from_the_machine)
{
    begin("1");
    machine_works = 1000;
    struct work_cost cost = server_read(server, command_of('A', COMMAND_READ, 1, "k"), &reading);
    CK_TAPE("read k, answer A1:+read k");
    ck_assert_uint_eq(cost.bytes, 1000 + strlen("+read k\r\n"));
    end();
}
END_TEST

/* ---- the scratch for answers ---- */

START_TEST(server_apply__large_scratch_does_not_stay)
{
    begin("1");
    machine_answers = LARGE;
    (void)server_read(server, command_of('A', COMMAND_READ, 1, "k"), &reading);
    ck_assert_uint_eq(server->answer.capacity, 0);
    machine_answers = 0;
    (void)server_read(server, command_of('A', COMMAND_READ, 2, "k"), &reading);
    ck_assert_uint_gt(server->answer.capacity, 0); /* small scratch does */
    end();
}
END_TEST

/* ---- server_answer_reads ---- */

START_TEST(server_answer_reads__only_when_confirmed)
{
    begin_leading("1 1");
    server->raft.commit_index = server->raft.log.last_index;
    server_apply_committed(server, &lead);
    tape[0] = '\0';
    read('A', 1, "k");
    server_answer_reads(server, &lead);
    CK_TAPE("");
    leadership_begin_round(&server->raft, &lead.leadership);
    leadership_peer(&lead.leadership, 2)->round_acked = lead.leadership.round - 1;
    server_answer_reads(server, &lead);
    CK_TAPE("");
    leadership_peer(&lead.leadership, 2)->round_acked = lead.leadership.round;
    server_answer_reads(server, &lead);
    CK_TAPE("read k, answer A1:+read k");
    ck_assert(!lead.reads_left);
    end_leading();
}
END_TEST

/* A new leader does not know what is committed until an entry of its own is. */
START_TEST(server_answer_reads__only_when_what_they_must_see_is_applied)
{
    begin_leading("1 1"); /* 3: the no-op */
    read('A', 1, "k");
    confirm();
    server_answer_reads(server, &lead);
    CK_TAPE("");
    server->raft.commit_index = 2;
    server_apply_committed(server, &lead);
    server_answer_reads(server, &lead);
    CK_TAPE("apply 2:x");
    server->raft.commit_index = 3;
    server_apply_committed(server, &lead);
    server_answer_reads(server, &lead);
    CK_TAPE("read k, answer A1:+read k");
    end_leading();
}
END_TEST

START_TEST(server_answer_reads__in_the_order_in_which_they_came)
{
    begin_leading("1 1");
    server->raft.commit_index = 3;
    server_apply_committed(server, &lead);
    tape[0] = '\0';
    u64 index = write('A', 1, "w");
    struct command *behind = command_of('A', COMMAND_READ, 2, "mine");
    behind->after_write = true;
    pending_take_read(&server->raft, &lead, behind, 0);
    read('B', 1, "other");
    confirm();
    server_answer_reads(server, &lead); /* the first one's write is not applied */
    CK_TAPE("");
    server->raft.commit_index = index;
    ck_assert(server_save(server));
    tape[0] = '\0';
    server_apply_committed(server, &lead);
    server_answer_reads(server, &lead);
    CK_TAPE("apply 4:w, answer A1:+done w, read mine, answer A2:+read mine, read other, "
            "answer B1:+read other");
    end_leading();
}
END_TEST

/* The rest waits for the next flush, which must not wait for mail. */
START_TEST(server_answer_reads__a_crowd_of_large_ones_is_answered_in_batches)
{
    begin_leading("1 1");
    server->raft.commit_index = 3;
    server_apply_committed(server, &lead);
    tape[0] = '\0';
    machine_answers = ANSWERED_READ_BYTES_MAX / 2;
    for (u64 slot = 1; slot <= 3; slot++)
        read('A', slot, "k");
    confirm();
    clock_spoil(&(struct clock_fault){.rate_ppm = 1}); /* so that time does not end the batch */
    server_answer_reads(server, &lead);
    clock_spoil(&(struct clock_fault){0});
    CK_TAPE("read k, answer A1:+read k, read k, answer A2:+read k");
    ck_assert(lead.reads_left);
    ck_assert_uint_ne(server->long_work.backlog_ns, 0);
    server_answer_reads(server, &lead);
    CK_TAPE("read k, answer A3:+read k");
    ck_assert(!lead.reads_left);
    ck_assert_uint_eq(server->long_work.backlog_ns, 0);
    end_leading();
}
END_TEST

/* A follower that the leader does not hear must still time out its clients. */
START_TEST(server_answer_reads__a_backlog_pauses_timeouts_here_and_at_reachable_followers)
{
    begin_leading("1 1");
    time_out_after(WORK_BATCH_NS_MAX);
    leadership_peer(&lead.leadership, 2)->contact_ns = clock_monotonic_ns() + 3600 * NS_PER_S;
    server->apply_lags = true;
    server_answer_reads(server, &lead);
    (void)nanosleep(&(struct timespec){.tv_nsec = 2 * WORK_BATCH_NS_MAX}, NULL);
    server_answer_reads(server, &lead);
    ck_assert_uint_ge(pauses_since(&server->pauses, 0), 2 * WORK_BATCH_NS_MAX);
    ck_assert_uint_ge(leadership_peer(&lead.leadership, 2)->relay_ns, 2 * WORK_BATCH_NS_MAX);
    ck_assert_uint_eq(leadership_peer(&lead.leadership, 3)->relay_ns, 0);
    end_leading();
}
END_TEST

START_TEST(server_answer_reads__a_follower_has_a_backlog_only_if_a_client_waits_for_it)
{
    begin("1 1");
    server->apply_lags = true;
    server_answer_reads(server, NULL);
    ck_assert_uint_eq(server->long_work.backlog_ns, 0);
    command_list_put(&server->barriers, command_of('A', COMMAND_READ, 1, ""));
    server_answer_reads(server, NULL);
    ck_assert_uint_ne(server->long_work.backlog_ns, 0);
    command_list_fail(&server->barriers, COMMAND_STOPPING);
    end();
}
END_TEST

UNIT_MAIN("apply")
