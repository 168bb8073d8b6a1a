/* check_latency.c - how long commands take, by samples. */
#include "server/replica/reporting/latency.h"

#include "common/clock.h"
#include "test/unit/support/rules_unit.h"

static struct latency latency;
static struct raft raft;
static struct leadership leadership;

/* The end of a round that has begun just now, with a log that reaches so far. */
static void look(u64 last_index, u64 commit_index, const struct leadership *leads)
{
    raft.log.last_index = last_index;
    raft.commit_index = commit_index;
    latency_look(&latency, &raft, leads, clock_monotonic_ns());
}

START_TEST(latency_look__one_entry_at_a_time_is_followed)
{
    raft_of(&raft, 3, 1, "1");
    look(10, 10, NULL); /* a follower's entries do not count */
    ck_assert_uint_eq(latency.write.number, 0);
    look(12, 10, &leadership);
    ck_assert_uint_eq(latency.write.number, 12);
    look(15, 11, &leadership);
    ck_assert_uint_eq(latency.writes.count, 0);
    look(20, 12, &leadership);
    ck_assert_uint_eq(latency.writes.count, 1);
    ck_assert_uint_gt(latency.writes.total_ns, 0);
    look(20, 20, &leadership); /* nothing new */
    ck_assert_uint_eq(latency.writes.count, 1);
    look(21, 21, &leadership); /* alone: committed at once */
    ck_assert_uint_eq(latency.writes.count, 2);
    /* What was under way when leadership ended is nobody's any more. */
    look(22, 21, &leadership);
    look(22, 21, NULL);
    look(22, 22, &leadership);
    ck_assert_uint_eq(latency.writes.count, 2);
    raft.log.last_index = 1;
    raft_deinit(&raft);
}
END_TEST

START_TEST(latency_note_apply__one_in_sixteen)
{
    latency = (struct latency){0};
    for (u32 i = 0; i < 160; i++)
        latency_note_apply(&latency, 1000);
    ck_assert_uint_eq(latency.applying.count, 10);
    latency_reset(&latency);
    ck_assert_uint_eq(latency.applying.count, 0);
}
END_TEST

UNIT_MAIN("latency")
