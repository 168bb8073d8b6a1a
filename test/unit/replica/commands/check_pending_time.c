/* check_pending_time.c - commands at a leader that lacks the date, or has an outage to skip. */
#include "server/replica/commands/pending.h"

#include "server/rules/time/dates.h"
#include "server/rules/time/outages.h"
#include "server/rules/time/ticks.h"
#include "test/unit/support/rules_unit.h"

#define T_BEGIN   (1000 * T_MS)
#define DATE_MS   ((u64)5000000)
#define OUTAGE_MS ((u64)60000)

static struct raft raft;
static struct leader_pending lead;
static struct command_sink client;

/* The body of a write is its date. 0 stands for a command that needs none. */
static u64 get_clock(const u8 *command, size_t size)
{
    (void)size;
    return load_u64(command);
}

static void set_clock(u8 *command, size_t size, u64 date_us)
{
    (void)size;
    store_u64(command, date_us);
}

/* Server 1 of three has just been elected, and knows only its own clock. */
static void begin(u32 level)
{
    raft_of(&raft, 3, 1, "1");
    adopt_term(&raft, 2);
    raft.configuration.feature = level;
    pending_begin(&raft, &lead, T_BEGIN);
    leadership_note_poll(&raft, &lead.leadership, T_BEGIN);
    raft.date_ms = DATE_MS;
    lead.room_bytes = lead.room_soon_bytes = MIB;
    lead.get_clock = get_clock;
    lead.set_clock = set_clock;
}

static void begin_after_an_outage(void)
{
    begin(FEATURE_NEWEST);
    raft.counts_outages = raft.keeps_anchor = true;
    raft.anchor_date_ms = DATE_MS - OUTAGE_MS;
}

static void end(void)
{
    struct command_list *lists[] = {&lead.writes, &lead.reads, &lead.held};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        while (lists[i]->first != NULL)
            command_destroy(command_list_take(lists[i]));
    }
    raft_deinit(&raft);
}

static void hear_date(u64 date_ms)
{
    raft.date_ms = date_ms;
    dates_note_report(&raft, &lead.leadership, leadership_peer(&lead.leadership, 2), date_ms,
                      T_BEGIN);
}

static void apply_all(void)
{
    raft.last_applied = raft.commit_index = raft.log.last_index;
}

static struct command *command_of(enum command_class class, u64 date_us)
{
    struct block *block = block_create(sizeof(date_us));
    store_u64(block->data, date_us);
    return command_create(class, (struct span){block, block->data, block->size}, &client);
}

static enum pending_verdict take_write(u64 date_us)
{
    enum command_failure why;
    lead.awaits_room = false; /* earlier writes do not hold this one */
    return pending_take_write(&raft, &lead, command_of(COMMAND_WRITE, date_us), &why);
}

/* Returns the time that the appended tick skips. */
static u64 tick(void)
{
    u64 index = ticks_settle(&raft, &lead.leadership);
    ck_assert_uint_ne(index, 0);
    const struct entry entry = log_entry(&raft.log, index);
    return entry_skipped_ns(&entry);
}

static void check_commands_wait(bool wait)
{
    if (lead.reads.first == NULL)
        pending_take_read(&raft, &lead, command_of(COMMAND_READ, 0), T_BEGIN);
    struct command *read = pending_ready_read(&raft, &lead, UINT64_MAX);
    ck_assert_int_eq(read == NULL, wait);
    if (read != NULL)
        command_destroy(read);
    ck_assert_int_eq(take_write(0), wait ? PENDING_HELD : PENDING_APPENDED);
}

START_TEST(pending_take_write__only_a_write_with_a_date_waits_for_the_majority)
{
    begin(FEATURE_NEWEST);
    ck_assert_int_eq(take_write(0), PENDING_APPENDED);
    ck_assert_int_eq(take_write(1), PENDING_HELD);
    hear_date(DATE_MS);
    ck_assert_int_eq(take_write(1), PENDING_APPENDED);
    ck_assert_uint_eq(load_u64(log_entry(&raft.log, raft.log.last_index).payload), DATE_MS * 1000);
    end();
}
END_TEST

START_TEST(pending_take_write__does_not_wait_for_releases_that_report_no_clock)
{
    begin(FEATURE_LIBRARIES);
    ck_assert_int_eq(take_write(1), PENDING_APPENDED);
    end();
}
END_TEST

/* The inherited log may hold a later anchor. */
START_TEST(outage__is_skipped_only_with_the_date_and_the_whole_log)
{
    for (int date_first = 0; date_first <= 1; date_first++) {
        begin_after_an_outage();
        if (date_first)
            hear_date(DATE_MS);
        else
            apply_all();
        ck_assert_uint_eq(ticks_settle(&raft, &lead.leadership), 0);
        hear_date(DATE_MS);
        apply_all();
        ck_assert_uint_eq(tick(), OUTAGE_MS * T_MS);
        end();
    }
}
END_TEST

START_TEST(outage__is_not_skipped_without_an_anchor)
{
    begin_after_an_outage();
    raft.anchor_date_ms = 0;
    hear_date(DATE_MS);
    apply_all();
    ck_assert_uint_eq(tick(), 0);
    end();
}
END_TEST

START_TEST(outage__is_skipped_once_in_a_term)
{
    begin_after_an_outage();
    hear_date(DATE_MS);
    apply_all();
    (void)tick();
    apply_all();
    ck_assert_uint_eq(ticks_settle(&raft, &lead.leadership), 0);
    hear_date(DATE_MS + OUTAGE_MS); /* the clocks jump */
    raft.due_ns = 1;
    ck_assert_uint_eq(tick(), 0);
    end();
}
END_TEST

START_TEST(outage__holds_commands_only_until_its_tick_is_applied)
{
    begin_after_an_outage();
    hear_date(DATE_MS);
    apply_all();
    raft.due_ns = OUTAGE_MS * T_MS;
    check_commands_wait(true);
    (void)tick();
    ck_assert_uint_eq(raft.log.last_index, raft.last_applied + 1);
    check_commands_wait(true);
    apply_all();
    check_commands_wait(false);
    end();
}
END_TEST

START_TEST(outage__holds_commands_until_the_overdue_keys_have_expired)
{
    begin_after_an_outage();
    raft.configuration.feature = FEATURE_DUE_KEYS - 1;
    hear_date(DATE_MS);
    apply_all();
    check_commands_wait(true);
    (void)tick();
    check_commands_wait(true);
    apply_all();
    raft.due_ns = OUTAGE_MS * T_MS;
    check_commands_wait(true);
    raft.due_ns++;
    check_commands_wait(false);
    end();
}
END_TEST

START_TEST(outage__holds_no_read_while_the_followers_are_full)
{
    begin_after_an_outage();
    apply_all();
    pending_take_read(&raft, &lead, command_of(COMMAND_READ, 0), T_BEGIN);
    ck_assert_ptr_null(pending_ready_read(&raft, &lead, UINT64_MAX));
    for (server_id id = 2; id <= 3; id++) {
        struct progress *peer = leadership_peer(&lead.leadership, id);
        peer->no_space = peer->full = true;
    }
    struct command *read = pending_ready_read(&raft, &lead, UINT64_MAX);
    ck_assert_ptr_nonnull(read);
    command_destroy(read);
    end();
}
END_TEST

static void poll_at(u64 led_ms)
{
    leadership_note_poll(&raft, &lead.leadership, T_BEGIN + led_ms * T_MS);
}

static u64 anchor_date_ms(void)
{
    return load_u64(log_entry(&raft.log, raft.log.last_index).payload + ANCHOR_AT_DATE);
}

/* The next leader would skip that wait, and take it from the TTLs that were set after it. */
START_TEST(outage__log_time_runs_while_commands_wait_for_the_anchor)
{
    begin_after_an_outage();
    hear_date(DATE_MS);
    apply_all();
    (void)tick();
    u64 anchor_ns = leadership_time_ns(&lead.leadership);
    check_commands_wait(true);
    poll_at(40);
    ck_assert_uint_eq(leadership_time_ns(&lead.leadership), anchor_ns + 40 * T_MS);
    end();
}
END_TEST

START_TEST(outage__a_pause_before_the_anchor_is_applied_needs_another_tick)
{
    begin_after_an_outage();
    raft.keeps_dates = true;
    hear_date(DATE_MS);
    poll_at(0);
    apply_all();
    (void)tick();
    raft.due_ns = leadership_time_ns(&lead.leadership) + 3000 * T_MS;
    raft.date_ms += 10000;
    poll_at(10000);
    apply_all();
    check_commands_wait(true);
    (void)tick();
    apply_all();
    check_commands_wait(false);
    end();
}
END_TEST

START_TEST(outage__a_late_report_does_not_backdate_the_anchor)
{
    for (u64 trip_ms = 0; trip_ms <= 80; trip_ms += 80) { /* 0: not measured yet */
        begin_after_an_outage();
        poll_at(90);
        raft.date_ms = DATE_MS - 500; /* the leader's own clock is behind */
        struct progress *peer = leadership_peer(&lead.leadership, 2);
        peer->trip_ns = trip_ms * T_MS;
        dates_note_report(&raft, &lead.leadership, peer, DATE_MS - 70, lead.leadership.awake_ns);
        apply_all();
        (void)tick();
        ck_assert_uint_ge(anchor_date_ms(), DATE_MS);
        ck_assert_uint_lt(anchor_date_ms(), DATE_MS + 30);
        end();
    }
}
END_TEST

START_TEST(outage__a_slow_clock_gets_a_new_anchor_after_a_command)
{
    begin_after_an_outage();
    hear_date(DATE_MS);
    apply_all();
    (void)tick();
    apply_all();
    ck_assert_int_eq(take_write(0), PENDING_APPENDED);
    ck_assert_uint_eq(ticks_settle(&raft, &lead.leadership), 0);
    apply_all();
    hear_date(DATE_MS + 100); /* in the reply that commits the write */
    ck_assert_uint_eq(tick(), 0);
    ck_assert_uint_ge(anchor_date_ms(), DATE_MS + 100);
    apply_all();
    hear_date(DATE_MS + 200);
    ck_assert_uint_eq(ticks_settle(&raft, &lead.leadership), 0); /* an idle cluster rests */
    end();
}
END_TEST

START_TEST(outage__a_delayed_reading_of_the_date_does_not_lengthen_it)
{
    begin_after_an_outage();
    hear_date(DATE_MS);
    raft.date_ns = T_BEGIN + 30 * T_MS;
    apply_all();
    ck_assert_uint_eq(tick(), (OUTAGE_MS - 30) * T_MS);
    end();
}
END_TEST

UNIT_MAIN("pending_time")
