/* check_crowd.c - the scheduling policy of the port's thread, as the kernel reports it. */
#include "server/clients/port/crowd.h"

#include <sched.h>

#include "test/unit/support/unit.h"

static struct crowd crowd;
static u64 now_ns, heard_ns[CROWD_CONNECTIONS_MIN];

static void begin(int policy)
{
    const struct sched_param no_priority = {0};
    ck_assert_int_eq(sched_setscheduler(0, policy, &no_priority), 0);
    crowd = (struct crowd){0};
    now_ns += NS_PER_S;
    crowd_look(&crowd, now_ns);
}

/* So many connections send ten commands each. Returns the policy `pause_ns` later. */
static int policy_after(u32 connections, u64 pause_ns)
{
    for (u32 i = 0; i < 10 * connections; i++) {
        crowd_hear(&crowd, heard_ns[i % connections]);
        heard_ns[i % connections] = now_ns;
    }
    now_ns += pause_ns;
    crowd_look(&crowd, now_ns);
    return sched_getscheduler(0);
}

START_TEST(look__follows_the_number_of_active_connections)
{
    begin(SCHED_OTHER);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN - 1, CROWD_WINDOW_NS), SCHED_OTHER);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN, CROWD_WINDOW_NS), SCHED_BATCH);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN, CROWD_WINDOW_NS), SCHED_BATCH);
    ck_assert_int_eq(policy_after(1, CROWD_WINDOW_NS), SCHED_OTHER);
}
END_TEST

START_TEST(look__silence_ends_a_crowd)
{
    begin(SCHED_OTHER);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN, CROWD_WINDOW_NS), SCHED_BATCH);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN, NS_PER_S), SCHED_OTHER);
}
END_TEST

START_TEST(look__leaves_the_operators_policy_alone)
{
    begin(SCHED_BATCH);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN, CROWD_WINDOW_NS), SCHED_BATCH);
    ck_assert_int_eq(policy_after(1, CROWD_WINDOW_NS), SCHED_BATCH);
    begin(SCHED_IDLE);
    ck_assert_int_eq(policy_after(CROWD_CONNECTIONS_MIN, CROWD_WINDOW_NS), SCHED_IDLE);
}
END_TEST

UNIT_MAIN("crowd")
