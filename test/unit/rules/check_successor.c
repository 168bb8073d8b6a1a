/* check_successor.c - the choice of a successor, and what keeps leadership from a preferred one. */
#include "server/rules/placement/priority.h"
#include "server/rules/placement/successor.h"
#include "test/unit/support/leader_unit.h"

#define T_READY (T_BEGIN + PRIORITY_WAIT_NS)

static void reports(server_id id, u16 priority)
{
    peer(id)->priority = (struct priority_report){.value = priority, .is_known = true};
    peer(id)->reached = 0x7;
    priority_take_report(&raft, id, peer(id)->priority);
}

/* Server 1 of three leads, and server 2 has been preferred and healthy since T_BEGIN. */
static void prefer_server_2(void)
{
    lead(3, "1", 2);
    log_saved(&raft.log, raft.log.last_index);
    catch_up(2);
    catch_up(3);
    (void)commit_advance(&raft, &leadership);
    reports(2, 10);
    reports(3, PRIORITY_DEFAULT);
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_BEGIN), SERVER_NONE);
    peer(2)->contact_ns = peer(3)->contact_ns = T_READY;
}

static server_id choose(void)
{
    return successor_choose(&raft, &leadership, UINT64_MAX, T_READY);
}

static void cause(enum obstacle obstacle)
{
    struct progress *preferred = peer(2);
    switch (obstacle) {
    case OBSTACLE_NONE:
        return;
    case OBSTACLE_LEARNER:
        raft.configuration.voters = 0x5;
        return;
    case OBSTACLE_DOWN:
        preferred->gone = true;
        return;
    case OBSTACLE_STOPPING:
        preferred->priority.is_stopping = true;
        return;
    case OBSTACLE_IDENTITY:
        preferred->lost_acked = true;
        return;
    case OBSTACLE_DIVERGED:
        preferred->reports_suspect = true;
        return;
    case OBSTACLE_UNHEALTHY:
        preferred->priority.is_unhealthy = true;
        return;
    case OBSTACLE_FULL:
        preferred->shortage = SHORTAGE_SPACE;
        return;
    case OBSTACLE_SNAPSHOT:
        preferred->mode = PROGRESS_SNAPSHOT;
        return;
    case OBSTACLE_LAGS:
        append_commands(1);
        leadership.awake_ns = T_READY;
        return;
    case OBSTACLE_MEMBERSHIP:
        raft.configuration.members[1].plan.goal = GOAL_GONE;
        return;
    case OBSTACLE_LINK:
        preferred->reached = 0x3;
        return;
    case OBSTACLE_SLOW_DISK:
        preferred->sync_ns = 50 * T_MS;
        return;
    case OBSTACLE_EXPIRY:
        leadership.hold = HOLD_EXPIRING;
        return;
    case OBSTACLE_WAITING:
        preferred->healthy_ns = T_BEGIN + 1;
        return;
    case OBSTACLE_BACKOFF:
        priority_count_attempt(&raft, 2);
        priority_count_attempt(&raft, 2);
        return;
    }
}

START_TEST(successor_preferred__only_without_an_obstacle)
{
    for (enum obstacle obstacle = OBSTACLE_NONE; obstacle <= OBSTACLE_BACKOFF; obstacle++) {
        prefer_server_2();
        cause(obstacle);
        ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY),
                          obstacle == OBSTACLE_NONE ? 2 : SERVER_NONE);
        ck_assert_str_eq(
            obstacle_word(successor_preference(&raft, &leadership, peer(2), T_READY).obstacle),
            obstacle_word(obstacle));
        release();
    }
}
END_TEST

START_TEST(successor_preferred__a_fault_restarts_the_wait)
{
    prefer_server_2();
    peer(2)->gone = true;
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY), SERVER_NONE);
    peer(2)->gone = false;
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY), SERVER_NONE);
    ck_assert_uint_eq(successor_preference(&raft, &leadership, peer(2), T_READY).wait_ns,
                      PRIORITY_WAIT_NS);
    release();
}
END_TEST

START_TEST(successor_preferred__a_burst_of_writes_only_delays)
{
    prefer_server_2();
    cause(OBSTACLE_LAGS);
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY), SERVER_NONE);
    peer(2)->match_index = raft.log.last_index;
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY), 2);
    release();
}
END_TEST

START_TEST(successor_preferred__waits_for_a_better_server)
{
    prefer_server_2();
    reports(3, 20);
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY), SERVER_NONE);
    peer(3)->full = true;
    ck_assert_uint_eq(successor_preferred(&raft, &leadership, T_READY), 2);
    release();
}
END_TEST

START_TEST(successor_choose__priority_before_distance_unless_impaired)
{
    static const enum obstacle impairments[] = {
        OBSTACLE_NONE,    OBSTACLE_STOPPING,  OBSTACLE_LINK,     OBSTACLE_SLOW_DISK,
        OBSTACLE_BACKOFF, OBSTACLE_UNHEALTHY, OBSTACLE_DIVERGED, OBSTACLE_FULL};
    for (size_t i = 0; i < ARRAY_LENGTH(impairments); i++) {
        prefer_server_2();
        peer(2)->trip_min_ns = 70 * T_MS;
        peer(3)->trip_min_ns = 40 * T_MS;
        cause(impairments[i]);
        ck_assert_uint_eq(choose(), i == 0 ? 2 : 3);
        peer(3)->gone = true;
        ck_assert_uint_eq(choose(), 2);
        release();
    }
}
END_TEST

START_TEST(successor_choose__not_a_near_server_that_lags)
{
    prefer_server_2();
    peer(2)->trip_min_ns = T_MS;
    peer(3)->trip_min_ns = 70 * T_MS;
    cause(OBSTACLE_LAGS);
    peer(3)->match_index = raft.log.last_index;
    ck_assert_uint_eq(choose(), 3);
    release();
}
END_TEST

START_TEST(priority_wait_ns__has_a_limit)
{
    prefer_server_2();
    for (int i = 0; i < 100; i++)
        priority_count_attempt(&raft, 2);
    ck_assert_uint_eq(priority_wait_ns(&raft, 2), PRIORITY_WAIT_NS_MAX);
    release();
}
END_TEST

UNIT_MAIN("successor")
