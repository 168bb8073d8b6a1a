/* check_overdue.c - when a leader holds commands for overdue expiry dates. */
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

UNIT_MAIN("overdue")
