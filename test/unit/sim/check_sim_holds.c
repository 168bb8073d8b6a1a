/* check_sim_holds.c - tests of tools/raftsim/checks/holds.c. */
#include "test/unit/support/judge_unit.h"

#include "server/storage/inside.h"

static struct server *replica;

static void end_step(void)
{
    checks_ran(cluster, nth(2));
}

/* Server 2 holds entry 2 for a second. */
static void begin_holding(void)
{
    begin_well();
    replica = nth(2)->server;
    replica->snapshot.archive_index = 2;
    replica->snapshot.archive_until_ns =
        skewed_clock_local_ns(&nth(2)->clock, cluster->world.now_ns) + NS_PER_S;
    end_step();
}

static void compact_through(u64 index)
{
    struct process *before = process_enter(&cluster->world, nth(2)->process);
    log_compact(&replica->raft.log, index);
    (void)process_enter(&cluster->world, before);
}

/* Compacts all that is applied, which includes the held entry, and ends the step and the test. */
static void drop_hold(bool allowed)
{
    compact_through(replica->raft.last_applied);
    end_step();
    if (!allowed) {
        end_violating("holds are kept");
        return;
    }
    ck_assert_ptr_null(cluster_failure(cluster));
    cluster_destroy(cluster);
}

START_TEST(holds_check__protects_the_held_entry_and_no_earlier_one)
{
    begin_holding();
    compact_through(1);
    end_step();
    ck_assert_ptr_null(cluster_failure(cluster));
    compact_through(2);
    end_step();
    end_violating("holds are kept");
}
END_TEST

START_TEST(holds_check__takes_the_lower_limit_of_a_step)
{
    /* Bytes by which the interval is too small for one segment: earlier, before and after the step.
     */
    static const u64 cases[][3] = {{0, 0, 0}, {0, 1, 0}, {0, 0, 1}, {1, 0, 0}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        begin_holding();
        u64 interval = replica->storage->segment.size / 4;
        for (size_t step = 0; step < 2; step++) {
            replica->options.snapshot_log_bytes = interval - cases[i][step];
            end_step();
        }
        replica->options.snapshot_log_bytes = interval - cases[i][2];
        drop_hold(cases[i][1] != 0 || cases[i][2] != 0);
    }
}
END_TEST

START_TEST(holds_check__takes_the_larger_segments_of_a_step)
{
    begin_holding();
    replica->options.snapshot_log_bytes = replica->storage->segment.size / 4;
    replica->storage->segment.size *= 2;
    end_step();
    replica->storage->segment.size /= 2;
    drop_hold(true);
}
END_TEST

START_TEST(holds_check__allows_compaction_between_expiry_and_renewal)
{
    begin_holding();
    cluster_run(cluster, 2 * NS_PER_S);
    replica->snapshot.archive_until_ns += 10 * NS_PER_S;
    drop_hold(true);
}
END_TEST

START_TEST(holds_check__allows_an_install)
{
    begin_holding();
    replica->snapshot.installed++;
    drop_hold(true);

    begin_holding();
    cluster->checks.servers[2].hold.applied--;
    drop_hold(true);
}
END_TEST

START_TEST(holds_check__forgets_a_hold_at_a_restart)
{
    begin_holding();
    nth(2)->incarnation++;
    drop_hold(true);
}
END_TEST

START_TEST(holds_check__forgets_a_hold_that_moves_back)
{
    begin_holding();
    replica->snapshot.archive_index = 1;
    drop_hold(true);
}
END_TEST

START_TEST(holds_check__omits_disks_with_a_size)
{
    begin_holding();
    replica->disk_space.budget.log_bytes = 1024 * MIB;
    drop_hold(true);
}
END_TEST

UNIT_MAIN("sim_holds")
