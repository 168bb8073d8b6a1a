/* check_sim_time.c - the judge watches how time passes in the log: as check_sim_checks.c. */
#include "server/kv/kv.h"
#include "test/unit/support/judge_unit.h"

/* Server 2 gets an entry of a time that is so far from the last one's. */
static void append_timed(i64 later_ns)
{
    struct process *before = process_enter(&cluster->world, nth(2)->process);
    struct log *log = &nth(2)->server->raft.log;
    struct block *block = block_create(RECORD_HEADER_SIZE);
    struct entry entry = {.id = {nth(2)->server->raft.current_term, log->last_index + 1},
                          .type = ENTRY_NOOP,
                          .version = 1,
                          .time_ns = log_time_at(log, log->last_index) + (u64)later_ns};
    record_encode(&entry, block->data);
    log_append_record(log, block, block->data, block->size);
    block_release(block);
    (void)process_enter(&cluster->world, before);
    checks_ran(cluster, nth(2));
}

START_TEST(judge__times_of_entries_never_fall)
{
    begin_well();
    set_key("three");
    append_timed(-1);
    end_violating("valid log time");
}
END_TEST

START_TEST(judge__times_of_entries_do_not_outrun_the_clocks)
{
    begin_well();
    set_key("three");
    append_timed((i64)NS_PER_S);
    end_violating("valid log time");
}
END_TEST

/* The leader's machine is told that years have passed, and the log knows nothing of that. */
START_TEST(judge__a_lease_that_ends_early)
{
    begin_well();
    cluster_leases(cluster, 20 * NS_PER_S);
    cluster_run(cluster, 50 * NS_PER_MS);
    ck_assert(cluster_has_leases(cluster));
    struct sim_server *leader = nth(cluster_leader(cluster));
    struct machine *machine = leader->server->machine;
    const struct machine_context later = {.id = log_last(&leader->server->raft.log),
                                          .time_ns = UINT64_MAX / 2,
                                          .level = FEATURE_LIVES};
    struct process *before = process_enter(&cluster->world, leader->process);
    leader->witness.inner->pass_time(machine, &later);
    model_pass_time(&cluster->checks.acknowledged.model, &later,
                    true); /* or the oracle fails first */
    (void)process_enter(&cluster->world, before);
    cluster_run(cluster, 400 * NS_PER_MS);
    end_violating("no early expiry");
}
END_TEST

UNIT_MAIN("sim_time")
