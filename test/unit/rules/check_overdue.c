/* check_overdue.c - when a leader holds commands for overdue expiry dates. */
#include "server/rules/extensions.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/overdue.h"
#include "server/rules/time/ticks.h"

#include "test/unit/support/leader_unit.h"

enum { DATE_MS = 1000000 };

/* Server 1 of three leads with two inherited entries, which it has not applied. */
static void lead_with_dates(void)
{
    raft_of(&raft, 3, 1, "1 1");
    raft.configuration.feature = FEATURE_NEWEST;
    raft.keeps_dates = true;
    raft.date_ms = DATE_MS;
    adopt_term(&raft, 2);
    leadership_begin(&raft, &leadership, T_BEGIN);
}

static void apply_all(u64 due_date_ms)
{
    raft.commit_index = raft.last_applied = raft.log.last_index;
    raft.due_date_ms = due_date_ms;
}

static void report(u64 date_ms)
{
    dates_note_report(&raft, &leadership, peer(2), date_ms, leadership.awake_ns);
}

static void pass(u64 ms)
{
    raft.date_ms += ms;
    leadership_note_poll(&raft, &leadership, leadership.awake_ns + ms * T_MS);
}

static bool holds(void)
{
    return overdue_holds_commands(&raft, &leadership);
}

START_TEST(overdue__waits_for_the_log_the_date_and_the_expiry)
{
    lead_with_dates();
    raft.configuration.feature = FEATURE_DUE_KEYS - 1;
    ck_assert(holds());
    apply_all(DATE_MS - 1);
    pass(0);
    ck_assert(holds());
    report(DATE_MS);
    pass(0);
    ck_assert(holds());
    ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
    apply_all(DATE_MS);
    ck_assert(holds());
    apply_all(DATE_MS + 1);
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__no_wait_without_dates)
{
    lead_with_dates();
    raft.keeps_dates = false;
    ck_assert(!holds());
    raft.keeps_dates = true;
    raft.configuration.feature = FEATURE_QUOTAS - 1;
    ck_assert(!holds());
    raft.configuration.feature = FEATURE_QUOTAS;
    ck_assert(holds());
    raft.last_applied = leadership.first_index - 1;
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__later_dates_do_not_extend_the_wait)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    pass(0);
    pass(900);
    apply_all(DATE_MS + 500);
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__ends_if_the_clocks_are_set_back)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    pass(0);
    raft.date_ms = DATE_MS - 50;
    ck_assert(!holds());
    pass(0);
    pass(100);
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__no_wait_for_peers_without_clocks)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    ck_assert(holds());
    report(0);
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__no_wait_while_disks_are_full)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    raft.room_bytes = 0;
    pass(1);
    ck_assert(!holds());
    raft.room_bytes = UINT64_MAX;
    ck_assert(holds());
    peer(2)->no_space = peer(2)->full = peer(3)->no_space = peer(3)->full = true;
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__waits_again_after_a_pause)
{
    lead_with_dates();
    apply_all(DATE_MS + 500);
    report(DATE_MS);
    pass(0);
    pass(1000);
    ck_assert(!holds());
    pass(5000);
    ck_assert(holds());
    ck_assert_uint_eq(leadership_time_ns(&leadership), leadership.base_time_ns + 6000 * T_MS);
    release();
}
END_TEST

START_TEST(overdue__log_time_stands_still_meanwhile)
{
    lead_with_dates();
    u64 time_ns = leadership_time_ns(&leadership);
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    pass(900);
    ck_assert_uint_eq(leadership_time_ns(&leadership), time_ns);
    apply_all(0);
    raft.due_ns = time_ns + 100 * T_MS;
    ck_assert_uint_eq(ticks_next_ns(&raft, &leadership), T_BEGIN + 1000 * T_MS);
    pass(30);
    ck_assert_uint_eq(leadership_time_ns(&leadership), time_ns + 30 * T_MS);
    release();
}
END_TEST

START_TEST(overdue__one_dated_tick_ends_the_hold)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    ticks_before_transfer(&raft, &leadership); /* this tick has no date yet */
    ck_assert_uint_ne(leadership.tick_index, 0);
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    pass(0);
    u64 last = raft.log.last_index;
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), last + 1);
    ck_assert_int_eq(overdue_hold(&raft, &leadership), HOLD_CHECKING);
    apply_all(DATE_MS - 1);
    ck_assert(!holds());
    pass(5000); /* a pause */
    ck_assert(holds());
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), last + 2);
    apply_all(DATE_MS - 1);
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__a_hold_that_crosses_the_rise_needs_a_tick_of_the_new_level)
{
    lead_with_dates();
    raft.configuration.feature = FEATURE_DUE_KEYS - 1;
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
    raft.configuration.feature = FEATURE_DUE_KEYS;
    apply_all(DATE_MS - 1);
    ck_assert(holds());
    ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
    apply_all(DATE_MS - 1);
    ck_assert(!holds());
    release();
}
END_TEST

START_TEST(overdue__a_ttl_that_ran_out_in_a_pause_needs_a_tick)
{
    lead_with_dates();
    apply_all(0);
    pass(0);
    raft.due_ns = leadership_time_ns(&leadership) + 500 * T_MS;
    pass(1000);
    ck_assert(!holds());
    pass(5000);
    ck_assert(holds());
    ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
    apply_all(0);
    ck_assert(!holds());
    release();
}
END_TEST

/* For a backlog of dates, and one of TTLs. */
START_TEST(overdue__short_bursts_delete_a_backlog_while_commands_run)
{
    for (u32 dated = 0; dated <= 1; dated++) {
        static const u64 bursts[] = {1, 4, 16, 16};
        lead_with_dates();
        apply_all(0);
        report(DATE_MS);
        pass(100);
        raft.due_ns = dated ? 0 : leadership_time_ns(&leadership);
        for (u32 i = 0; i < ARRAY_LENGTH(bursts); i++) {
            apply_all(dated ? DATE_MS - 1 : 0);
            ck_assert(!holds());
            ck_assert_uint_eq(ticks_settle(&raft, &leadership), raft.last_applied + bursts[i]);
        }
        release();
    }
}
END_TEST

START_TEST(overdue__a_million_keys_take_six_round_trips)
{
    lead_with_dates();
    raft.configuration.feature = FEATURE_DUE_KEYS - 1;
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    u64 trips = 0;
    for (u64 first = raft.log.last_index; raft.log.last_index - first < 1000; trips++) {
        pass(40);
        ck_assert_uint_ne(ticks_settle(&raft, &leadership), 0);
        ck_assert_uint_eq(ticks_settle(&raft, &leadership), 0);
        ck_assert_int_eq(overdue_hold(&raft, &leadership),
                         trips == 0 ? HOLD_CHECKING : HOLD_EXPIRING);
        apply_all(DATE_MS - 1);
    }
    ck_assert_uint_eq(trips, 6);
    ck_assert_uint_eq(overdue_expiring_ms(&raft, &leadership), 160);
    apply_all(0);
    ck_assert_uint_eq(overdue_expiring_ms(&raft, &leadership), 0);
    release();
}
END_TEST

START_TEST(overdue__a_burst_leaves_the_space_for_an_election)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    u64 first = ticks_settle(&raft, &leadership);
    apply_all(DATE_MS - 1);
    raft.room_bytes = ROOM_TO_LEAD;
    ck_assert_uint_eq(ticks_settle(&raft, &leadership), first + 1);
    release();
}
END_TEST

START_TEST(overdue__only_a_serving_leader_sends_its_date)
{
    lead_with_dates();
    apply_all(DATE_MS - 1);
    report(DATE_MS);
    pass(0);
    ck_assert_uint_eq(overdue_serving_date_ms(&raft, &leadership), 0);
    apply_all(DATE_MS + 1);
    pass(10);
    ck_assert_uint_eq(overdue_serving_date_ms(&raft, &leadership), DATE_MS + 10);
    release();
}
END_TEST

/* TimeoutNow arrives in term 2, at DATE_MS. The server wins `term` after `delay_ms`. */
static bool holds_after_transfer(u64 serving_date_ms, u64 term, u64 delay_ms)
{
    raft_of(&raft, 3, 1, "1 1");
    raft.configuration.feature = FEATURE_NEWEST;
    raft.keeps_dates = true;
    raft.date_ms = DATE_MS;
    adopt_term(&raft, 2);
    const struct message order = {
        .kind = MESSAGE_TIMEOUT_NOW, .from = 2, .term = 2, .as.serving_date_ms = serving_date_ms};
    ck_assert(role_accepts_transfer(&raft, &(struct role){.state = RAFT_FOLLOWER}, &order));
    raft.date_ms += delay_ms;
    adopt_term(&raft, term);
    leadership_begin(&raft, &leadership, T_BEGIN);
    apply_all(DATE_MS - 5000);
    report(raft.date_ms);
    pass(1);
    bool result = holds();
    release();
    return result;
}

START_TEST(overdue__only_a_prompt_transfer_skips_the_hold)
{
    ck_assert(!holds_after_transfer(DATE_MS - 20, 3, 50));
    ck_assert(holds_after_transfer(0, 3, 50)); /* its sender held commands, or is older */
    ck_assert(holds_after_transfer(DATE_MS - 20, 4, 50));
    ck_assert(holds_after_transfer(DATE_MS - 3000, 3, 50)); /* it waited in a socket */
    ck_assert(holds_after_transfer(DATE_MS - 20, 3, 3000));
    ck_assert(holds_after_transfer(DATE_MS + 60000, 3, 3000));
}
END_TEST

UNIT_MAIN("overdue")
