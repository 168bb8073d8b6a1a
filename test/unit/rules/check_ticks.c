/* check_ticks.c - how time passes in the log. */
#include "server/rules/safeguards/keep_alive.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/ticks.h"

#include "test/unit/support/leader_unit.h"

/* An entry that another leader has given this time. */
static void add_timed(u64 term, u64 time_ns)
{
    struct entry entry = command_entry(term, "x");
    entry.time_ns = time_ns;
    log_append(&raft.log, &entry, NULL, 0);
}

static u64 last_time_ns(void)
{
    return log_time_at(&raft.log, raft.log.last_index);
}

/* Server 1 of three has a log that ends at `time_ns`, and takes office at T_BEGIN. */
static void lead_from(u64 time_ns)
{
    raft_of(&raft, 3, 1, "1");
    add_timed(1, time_ns);
    adopt_term(&raft, 2);
    leadership_begin(&raft, &leadership, T_BEGIN);
}

static void apply_all(void)
{
    raft.commit_index = raft.log.last_index;
    raft.last_applied = raft.log.last_index;
}

/* So long after it took office. */
static void after(u64 ns)
{
    leadership_note_poll(&raft, &leadership, T_BEGIN + ns);
}

/* ---- leadership_time_ns ---- */

START_TEST(leadership_time__goes_on_from_the_last_entry)
{
    lead_from(5000 * T_MS);
    ck_assert_uint_eq(last_time_ns(), 5000 * T_MS); /* the no-op's */
    after(70 * T_MS);
    ck_assert_uint_eq(leadership_time_ns(&leadership), 5070 * T_MS);
    append_commands(1);
    ck_assert_uint_eq(last_time_ns(), 5070 * T_MS);
    release();
}
END_TEST

/* What it had given times to and was truncated does not count: another leader has gone on from
 * before that, and whatever lives by its time must not lose what lay in between. */
START_TEST(leadership_time__falls_with_a_truncation)
{
    lead_from(5000 * T_MS);
    after(900 * T_MS);
    append_commands(3);
    ck_assert_uint_eq(last_time_ns(), 5900 * T_MS);
    log_truncate(&raft.log, 3);
    add_timed(3, 5010 * T_MS);
    adopt_term(&raft, 4);
    leadership_begin(&raft, &leadership, T_BEGIN + 950 * T_MS);
    after(951 * T_MS);
    ck_assert_uint_eq(leadership_time_ns(&leadership), 5011 * T_MS);
    release();
}
END_TEST

/* ---- ticks ---- */

START_TEST(ticks__none_while_nothing_is_due)
{
    lead_from(5000 * T_MS);
    apply_all();
    after(3600 * NS_PER_S);
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), UINT64_MAX);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
    release();
}
END_TEST

START_TEST(ticks__when_something_is_due)
{
    lead_from(5000 * T_MS);
    apply_all();
    raft.due_ns = 5100 * T_MS;
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), T_BEGIN + 100 * T_MS);
    after(100 * T_MS - 1);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
    after(100 * T_MS);
    u64 bytes = leadership.uncommitted_bytes;
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 4);
    struct entry tick = log_entry(&raft.log, 4);
    ck_assert_int_eq(tick.type, ENTRY_NOOP);
    ck_assert_uint_eq(tick.time_ns, 5100 * T_MS);
    ck_assert_uint_eq(tick.payload_size, 0);
    ck_assert_uint_eq(leadership.uncommitted_bytes, bytes + RECORD_HEADER_SIZE);
    release();
}
END_TEST

/* The next leader goes on from the last entry: that must not be old. */
START_TEST(ticks__each_second_while_something_is_to_come)
{
    lead_from(5000 * T_MS);
    raft.due_ns = UINT64_MAX / 2;
    static const u64 times_ms[] = {125, 250, 500, 1000, 2000, 3000};
    for (size_t i = 0; i < ARRAY_LENGTH(times_ms); i++) {
        apply_all();
        ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), T_BEGIN + times_ms[i] * T_MS);
        after(times_ms[i] * T_MS - 1);
        ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
        after(times_ms[i] * T_MS);
        ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
    }
    /* Any entry does. */
    apply_all();
    after(3500 * T_MS);
    append_commands(1);
    apply_all();
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), T_BEGIN + 4500 * T_MS);
    release();
}
END_TEST

START_TEST(ticks_before_transfer__logs_the_time_if_something_expires)
{
    lead_from(5000 * T_MS);
    apply_all();
    after(3 * T_MS);
    ticks_before_transfer(&raft, &leadership);
    ck_assert_uint_eq(last_time_ns(), 5000 * T_MS);
    raft.due_ns = 9000 * T_MS;
    ticks_before_transfer(&raft, &leadership);
    ck_assert_uint_eq(last_time_ns(), 5003 * T_MS);
    release();
}
END_TEST

START_TEST(ticks__one_at_a_time)
{
    lead_from(5000 * T_MS);
    apply_all();
    raft.due_ns = 5100 * T_MS;
    after(100 * T_MS);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 4);
    after(60 * NS_PER_S);
    raft.commit_index = 4;
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), UINT64_MAX);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
    raft.last_applied = 4;
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 5);
    release();
}
END_TEST

/* More was due than one entry ends: the next one comes at once, unless it is under way. */
START_TEST(ticks__again_while_more_is_due)
{
    lead_from(5000 * T_MS);
    raft.due_ns = 4000 * T_MS;
    after(1);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0); /* the no-op is not applied yet */
    apply_all();
    ck_assert_uint_le(ticks_next_ns(&raft, &leadership), T_BEGIN);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 4);
    apply_all();
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 5);
    release();
}
END_TEST

START_TEST(ticks__with_a_pause_between_small_lives)
{
    lead_from(5000 * T_MS);
    apply_all();
    raft.due_ns = 5000 * T_MS + 1;
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), T_BEGIN + 10 * T_MS);
    release();
}
END_TEST

/* A full disk is not filled to the last byte with them. */
START_TEST(ticks__none_without_room)
{
    lead_from(5000 * T_MS);
    apply_all();
    raft.due_ns = 5100 * T_MS;
    raft.room_bytes = ROOM_TO_LEAD - 1;
    after(60 * NS_PER_S);
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), UINT64_MAX);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
    raft.room_bytes = ROOM_TO_LEAD;
    ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
    release();
}
END_TEST

START_TEST(ticks__a_date_needs_the_clocks_of_a_majority)
{
    lead_from(5000 * T_MS);
    apply_all();
    raft.due_date_ms = 1020;
    raft.date_ms = 999999; /* far ahead */
    after(0);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
    struct progress *peer = &leadership.peers[1];
    dates_note_report(&raft, &leadership, peer, 1000, T_BEGIN);
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), T_BEGIN + 20 * T_MS);
    after(20 * T_MS);
    u64 index = ticks_settle(&raft, &leadership);
    ck_assert_uint_ne(index, 0);
    ck_assert_uint_eq(load_u64(log_entry(&raft.log, index).payload), 1020);
    release();
}
END_TEST

START_TEST(dates__a_late_report_does_not_set_the_date_back)
{
    lead_from(5000 * T_MS);
    raft.date_ms = 999999;
    after(0);
    struct progress *peer = &leadership.peers[1];
    dates_note_report(&raft, &leadership, peer, 5000, T_BEGIN);
    dates_note_report(&raft, &leadership, peer, 2000, T_BEGIN);
    ck_assert_uint_eq(dates_majority_ms(&raft, &leadership), 5000);
    ck_assert_uint_eq(dates_stamp_us(&raft, &leadership), 5000000);
    release();
}
END_TEST

START_TEST(dates_stamp_us__rises_unless_the_clocks_are_set_back)
{
    lead_from(5000 * T_MS);
    after(0);
    dates_note_report(&raft, &leadership, &leadership.peers[1], 999999, T_BEGIN);
    raft.date_ms = 5000;
    for (u64 i = 0; i < 2000; i++) {
        ck_assert(dates_can_stamp(&raft, &leadership));
        ck_assert_uint_eq(dates_stamp_us(&raft, &leadership), 5000000 + i);
    }
    ck_assert(!dates_can_stamp(&raft, &leadership));
    raft.date_ms = 5001;
    ck_assert(dates_can_stamp(&raft, &leadership));
    ck_assert_uint_eq(dates_stamp_us(&raft, &leadership), 5002000);
    raft.date_ms = 4753;
    ck_assert(!dates_can_stamp(&raft, &leadership));
    raft.date_ms = 4752;
    ck_assert(dates_can_stamp(&raft, &leadership));
    ck_assert_uint_eq(dates_stamp_us(&raft, &leadership), 4752000);
    release();
}
END_TEST

START_TEST(keep_alive__has_no_round_and_no_lease)
{
    struct outbox outbox;
    outbox_init(&outbox);
    lead_from(5000 * T_MS);
    raft.metadata_unsaved = false;
    raft.lease_ns = 100 * T_MS;
    leadership.round = 7;
    keep_alive_stage(&raft, &leadership, T_MS, &outbox);
    ck_assert_ptr_nonnull(outbox.first);
    const struct append_request *request = &outbox.first->message.as.append_request;
    ck_assert_uint_eq(request->leader_commit, raft.commit_index);
    ck_assert_uint_eq(request->round, 0);
    ck_assert_uint_eq(request->lease_ns, 0);
    ck_assert_uint_eq(leadership.peers[1].asked_until_ns, 0);
    outbox_deinit(&outbox);
    release();
}
END_TEST

START_TEST(keep_alive_relay__reaches_each_other_follower_once)
{
    lead(3, "1", 2);
    keep_alive_relay(&leadership, peer(2), 20 * T_MS);
    ck_assert_uint_eq(sent_to(2, T_BEGIN).as.append_request.busy_ns, 0);
    struct message first = sent_to(3, T_BEGIN);
    ck_assert_uint_eq(first.as.append_request.busy_ns, 20 * T_MS);
    accepts(&first, T_BEGIN);
    append_commands(1);
    ck_assert_uint_eq(sent_to(3, T_BEGIN).as.append_request.busy_ns, 0);
    release();
}
END_TEST

UNIT_MAIN("ticks")
