/* check_sim_predict.c - servers that take time: what is predicted follows from the table of costs.
 *
 * The tables here are simple enough to say what must come out. */
#include "tools/raftsim/world/predict.h"

#include <string.h>
#include <unistd.h>

#include "test/unit/support/unit.h"
#include "tools/raftsim/world/processors.h"

/* Nothing takes time. */
static struct predict_options free_of_cost(void)
{
    struct predict_options options;
    predict_options_init(&options);
    memset(&options.costs, 0, sizeof(options.costs));
    options.duration_ns = 100 * NS_PER_MS;
    options.one_machine = false;
    return options;
}

static struct prediction predicted(const struct predict_options *options)
{
    struct prediction prediction;
    struct error error = {0};
    ck_assert_msg(predict(options, &prediction, &error) == ERROR_NONE, "%s", error.text);
    return prediction;
}

/* ---- processors ---- */

struct ends {
    struct world *world;
    u64 at_ns[4];
};

static void note_end(void *object, u64 number)
{
    struct ends *ends = object;
    ends->at_ns[number] = ends->world->now_ns;
}

START_TEST(processors__work_waits_for_a_free_one)
{
    struct world world;
    struct processors processors;
    struct process *ran;
    struct ends ends = {.world = &world};
    struct stay stays[3] = {{.ended_ns = 1}, {.ended_ns = 1}, {.ended_ns = 1}};
    world_init(&world, 1);
    processors_init(&processors, &world, 2);
    for (u64 i = 0; i < 3; i++)
        processors_work(&processors, &stays[i], 100, note_end, &ends, i);
    while (world_step(&world, 1000, &ran))
        continue;
    ck_assert_uint_eq(ends.at_ns[0], 100);
    ck_assert_uint_eq(ends.at_ns[1], 100);
    ck_assert_uint_eq(ends.at_ns[2], 200);
    ck_assert_uint_eq(processors.worked_ns, 300);
    processors_deinit(&processors);
    world_deinit(&world);
}
END_TEST

/* Two workers share a processor: each keeps it until it has nothing to do, or its slice is over. */
START_TEST(processors__who_has_one_keeps_it)
{
    struct world world;
    struct processors processors;
    struct process *ran;
    struct ends ends = {.world = &world};
    world_init(&world, 1);
    processors_init(&processors, &world, 1);
    struct worker busy = {.on = &processors};
    struct worker other = {.on = &processors};
    worker_do(&busy, NS_PER_MS, note_end, &ends, 0);
    worker_do(&other, NS_PER_MS, note_end, &ends, 3);
    worker_do(&busy, 2 * NS_PER_MS, note_end, &ends, 1);
    worker_do(&busy, NS_PER_MS, note_end, &ends, 2);
    while (world_step(&world, 10 * NS_PER_MS, &ran))
        continue;
    ck_assert_uint_eq(ends.at_ns[0], 1 * NS_PER_MS);
    ck_assert_uint_eq(ends.at_ns[1], 3 * NS_PER_MS);
    ck_assert_uint_eq(ends.at_ns[3], 4 * NS_PER_MS);
    ck_assert_uint_eq(ends.at_ns[2], 5 * NS_PER_MS);
    processors_deinit(&processors);
    world_deinit(&world);
}
END_TEST

START_TEST(worker__does_one_thing_after_the_other)
{
    struct world world;
    struct processors processors;
    struct process *ran;
    struct ends ends = {.world = &world};
    world_init(&world, 1);
    processors_init(&processors, &world, 4);
    struct worker worker = {.on = &processors, .wake_ns = 7};
    worker_do(&worker, 100, note_end, &ends, 0);
    worker_do(&worker, 100, note_end, &ends, 1);
    while (world_step(&world, 1000, &ran))
        continue;
    worker_do(&worker, 100, note_end, &ends, 2);
    while (world_step(&world, 2000, &ran))
        continue;
    ck_assert_uint_eq(ends.at_ns[0], 107);
    ck_assert_uint_eq(ends.at_ns[1], 207); /* it was awake */
    ck_assert_uint_eq(ends.at_ns[2], 1107);
    worker_do(&worker, 100, note_end, &ends, 3); /* never done, and never lost */
    ck_assert(world_step(&world, 3000, &ran));
    worker_deinit(&worker);
    processors_deinit(&processors);
    world_deinit(&world);
}
END_TEST

/* ---- costs ---- */

START_TEST(costs__a_file_says_some_and_leaves_the_rest)
{
    char path[] = "/tmp/check-costs-XXXXXX";
    int fd = mkstemp(path);
    FILE *file = fdopen(fd, "w");
    struct costs costs;
    struct costs usual;
    struct error error = {0};
    ck_assert_ptr_nonnull(file);
    ck_assert_int_gt(fprintf(file, "leader-command 2.5us\nsync 1ms..2ms\n"), 0);
    ck_assert_int_eq(fclose(file), 0);
    costs_init(&costs);
    costs_init(&usual);
    ck_assert_int_eq(costs_load(&costs, path, &error), ERROR_NONE);
    ck_assert_uint_eq(costs.leader.command_ns, 2500);
    ck_assert_uint_eq(costs.sync.high, 2 * NS_PER_MS);
    ck_assert_uint_eq(costs.follower.turn_ns, usual.follower.turn_ns);
    ck_assert_int_eq(unlink(path), 0);
    ck_assert_int_eq(costs_load(&costs, path, &error), ERROR_MISSING);
}
END_TEST

/* ---- predictions ---- */

START_TEST(predict__the_same_again)
{
    struct predict_options options;
    predict_options_init(&options);
    options.duration_ns = 50 * NS_PER_MS;
    struct prediction first = predicted(&options);
    struct prediction second = predicted(&options);
    ck_assert_mem_eq(&first, &second, sizeof(first));
    ck_assert(first.rate > 0);
}
END_TEST

/* The leader's disk works while the entry is under way: a round trip and one sync. */
START_TEST(predict__one_client_waits_for_a_round_trip_and_a_sync)
{
    struct predict_options options = free_of_cost();
    options.clients = 1;
    options.round_trip_ns = 10 * NS_PER_MS;
    options.costs.sync = (struct quantity_range){NS_PER_MS, NS_PER_MS};
    for (u32 design = CLUSTER_PER_STATE; design <= CLUSTER_MIXED; design++) {
        options.design = (enum cluster_design)design;
        struct prediction found = predicted(&options);
        ck_assert_uint_eq(found.p50_ns, 11 * NS_PER_MS);
        ck_assert_uint_eq(found.longest_ns, 11 * NS_PER_MS);
    }
}
END_TEST

/* Clients are served by one thread, however many processors there are; and by as many as there are.
 */
START_TEST(predict__no_more_than_a_thread_can_do)
{
    struct predict_options options = free_of_cost();
    options.costs.port.command_ns = 100 * NS_PER_US;
    options.processors = 8;
    struct prediction found = predicted(&options);
    ck_assert(found.rate > 9500 && found.rate < 10500);
    ck_assert(found.busy > 0.95 && found.busy < 1.05);
}
END_TEST

START_TEST(predict__a_machine_is_shared)
{
    struct predict_options options = free_of_cost();
    options.costs.port.command_ns = 50 * NS_PER_US;
    options.costs.follower.command_ns = 25 * NS_PER_US;
    options.processors = 1;
    struct prediction apart = predicted(&options);
    options.one_machine = true;
    struct prediction together = predicted(&options);
    ck_assert(apart.rate > 19000 && apart.rate < 21000);
    ck_assert(together.rate > 9000 && together.rate < 11000);
}
END_TEST

/* An open loop: nobody waits for answers before he asks. */
START_TEST(predict__so_many_are_due)
{
    struct predict_options options = free_of_cost();
    options.clients = 4;
    options.rate = 2000;
    options.round_trip_ns = 30 * NS_PER_MS;
    options.duration_ns = NS_PER_S;
    struct prediction found = predicted(&options);
    ck_assert(found.rate > 1800 && found.rate < 2200);
    ck_assert_uint_eq(found.p50_ns, 30 * NS_PER_MS);
}
END_TEST

/* What is under way to a follower is a window at most, in each round trip. */
START_TEST(predict__a_small_window_is_felt_on_a_long_way)
{
    struct predict_options options = free_of_cost();
    options.round_trip_ns = 30 * NS_PER_MS;
    options.duration_ns = 300 * NS_PER_MS;
    options.window_bytes = KIB;
    options.message_bytes = KIB;
    struct prediction narrow = predicted(&options);
    options.window_bytes = 8 * MIB;
    struct prediction wide = predicted(&options);
    ck_assert(wide.rate > 2000 && wide.rate < 2200); /* 64 in 30 ms */
    ck_assert(narrow.rate < wide.rate / 2);
}
END_TEST

START_TEST(predict__a_narrow_link_is_felt)
{
    struct predict_options options = free_of_cost();
    options.value_bytes = 4096;
    options.bytes_per_s = 10 * MIB;
    options.clients = 8; /* 4 KiB and more each, in each direction */
    struct prediction found = predicted(&options);
    ck_assert(found.rate > 2000 && found.rate < 2600);
}
END_TEST

UNIT_MAIN("sim_predict")
