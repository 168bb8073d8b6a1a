/* check_date_marks.c - when the leader writes dates into the log. */
#include "server/rules/time/date_marks.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/ticks.h"

#include "test/unit/support/leader_unit.h"

#define DATE_MS UINT64_C(1800000000000)

/* Server 1 of three takes office at T_BEGIN, when its clock shows DATE_MS. */
static void lead_at_level(u32 level)
{
    raft_of(&raft, 3, 1, "1");
    raft.configuration.feature = level;
    raft.date_ms = DATE_MS;
    adopt_term(&raft, 2);
    leadership_begin(&raft, &leadership, T_BEGIN);
}

static void after(u64 ms)
{
    leadership_note_poll(&raft, &leadership, T_BEGIN + ms * T_MS);
    raft.date_ms = DATE_MS + ms;
}

static void apply_all(void)
{
    raft.commit_index = raft.last_applied = raft.log.last_index;
}

/* The date of the mark that the leader appends now; 0: it appends none. */
static u64 settle(void)
{
    u64 index = ticks_settle(&raft, &leadership);
    if (index == 0)
        return 0;
    struct entry entry = log_entry(&raft.log, index);
    ck_assert_int_eq(entry.type, ENTRY_NOOP);
    ck_assert_uint_eq(entry.payload_size, 0); /* a date there would expire keys */
    ck_assert_uint_ne(entry.serial, 0);
    return entry.serial;
}

START_TEST(date_marks__a_term_begins_with_one)
{
    lead_at_level(FEATURE_REFUSALS);
    ck_assert_uint_eq(log_entry(&raft.log, 2).serial, DATE_MS);
    append_commands(1);
    ck_assert_uint_eq(settle(), 0);
    release();
}
END_TEST

START_TEST(date_marks__the_first_includes_a_slow_sync_of_the_vote)
{
    raft_of(&raft, 1, 1, "1");
    raft.configuration.feature = FEATURE_REFUSALS;
    raft.date_ms = DATE_MS;
    raft.date_ns = T_BEGIN;
    adopt_term(&raft, 2);
    leadership_begin(&raft, &leadership, T_BEGIN + 400 * T_MS);
    ck_assert_uint_eq(log_entry(&raft.log, 2).serial, DATE_MS + 400);
    ck_assert_uint_eq(dates_stamp_us(&raft, &leadership), (DATE_MS + 400) * 1000);
    release();
}
END_TEST

START_TEST(date_marks__a_slow_sync_is_no_clock_offset)
{
    lead_at_level(FEATURE_REFUSALS);
    raft.date_ns = T_BEGIN;
    for (u32 peer = 1; peer < 3; peer++)
        dates_note_report(&raft, &leadership, &leadership.peers[peer], DATE_MS, T_BEGIN);
    leadership_note_poll(&raft, &leadership, T_BEGIN + 400 * T_MS);
    ck_assert_uint_eq(dates_own_offset(&raft, &leadership).behind_ms, 0);
    ck_assert_uint_eq(date_marks_now_ms(&raft, &leadership), DATE_MS + 400);
    release();
}
END_TEST

START_TEST(date_marks__none_until_the_level_has_risen)
{
    lead_at_level(FEATURE_LIBRARIES);
    ck_assert_uint_eq(log_entry(&raft.log, 2).serial, 0);
    append_commands(DATE_MARK_ENTRIES);
    ck_assert_uint_eq(settle(), 0);
    raft.configuration.feature = FEATURE_REFUSALS;
    ck_assert_uint_eq(settle(), DATE_MS);
    release();
}
END_TEST

START_TEST(date_marks__an_idle_leader_waits_for_the_next_write)
{
    lead_at_level(FEATURE_REFUSALS);
    append_commands(1);
    apply_all();
    after(DATE_MARK_MS);
    ck_assert_uint_eq(settle(), 0);
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), UINT64_MAX);
    append_commands(1);
    ck_assert_uint_eq(settle(), DATE_MS + DATE_MARK_MS);
    apply_all();
    append_commands(1);
    ck_assert_uint_eq(settle(), 0);
    release();
}
END_TEST

START_TEST(date_marks__after_many_entries_or_bytes)
{
    static const u8 large[DATE_MARK_BYTES];
    lead_at_level(FEATURE_REFUSALS);
    append_commands(DATE_MARK_ENTRIES - 1);
    ck_assert_uint_eq(settle(), 0);
    append_commands(1);
    ck_assert_uint_eq(settle(), DATE_MS);
    apply_all();
    (void)leadership_append(&raft, &leadership, (struct command_id){0}, large, sizeof(large));
    ck_assert_uint_eq(settle(), DATE_MS);
    release();
}
END_TEST

START_TEST(date_marks__after_the_clock_has_jumped)
{
    lead_at_level(FEATURE_REFUSALS);
    for (u64 date_ms = DATE_MS + 5000; date_ms >= DATE_MS; date_ms -= 5000) {
        raft.date_ms = date_ms;
        append_commands(1);
        ck_assert_uint_eq(settle(), date_ms);
        apply_all();
    }
    release();
}
END_TEST

START_TEST(date_marks__none_without_room_in_the_log)
{
    lead_at_level(FEATURE_REFUSALS);
    append_commands(DATE_MARK_ENTRIES);
    raft.room_bytes = 0;
    ck_assert_uint_eq(settle(), 0);
    release();
}
END_TEST

UNIT_MAIN("date_marks")
