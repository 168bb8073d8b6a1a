/* check_sim_chaos.c - what plans contain, and how faults overlap. */
#include "test/unit/support/unit.h"

#include "server/rules/membership/membership.h"
#include "tools/raftsim/faults/chaos_fault.h"

static const struct chaos_scope everything = {
    .members = true, .upgrade = true, .settings = true, .recovery = true, .overrun = true};

static struct cluster *cluster_of(u32 servers)
{
    struct cluster_config config;
    struct cluster *cluster = NULL;
    struct error error = {0};
    cluster_config_init(&config);
    config.servers = servers;
    ck_assert_int_eq(cluster_create(&config, &cluster, &error), ERROR_NONE);
    cluster_run(cluster, NS_PER_S);
    return cluster;
}

START_TEST(chaos_plan_init__draws_every_kind_in_varying_subsets)
{
    u32 plans_with[CHAOS_KIND_END] = {0};
    u32 narrow = 0;
    u32 overrunning = 0;
    for (u64 seed = 1; seed <= 200; seed++) {
        struct chaos_plan plan;
        bool seen[CHAOS_KIND_END] = {false};
        u32 kinds = 0;
        chaos_plan_init(&plan, seed, 30 * NS_PER_S, &everything);
        for (u32 i = 0; i < plan.count; i++)
            seen[plan.faults[i].kind] = true;
        for (u32 kind = 0; kind < CHAOS_KIND_END; kind++) {
            kinds += seen[kind];
            plans_with[kind] += seen[kind];
        }
        narrow += kinds <= 8;
        overrunning += chaos_plan_end_ns(&plan) >= 60 * NS_PER_S;
        chaos_plan_deinit(&plan);
    }
    for (u32 kind = 0; kind < CHAOS_KIND_END; kind++)
        ck_assert_msg(plans_with[kind] > 0, "%s is never drawn", chaos_kind_word(kind));
    ck_assert_uint_gt(narrow, 10);
    ck_assert_uint_gt(overrunning, 5);
}
END_TEST

START_TEST(chaos_plan_init__with_lulls_draws_every_kind_and_planned_runs)
{
    struct chaos_scope scope = everything;
    bool is_drawn[CHAOS_KIND_END] = {false};
    u32 planned_faults = 0;
    scope.lulls = true;
    for (u64 seed = 1; seed <= 600; seed++) {
        struct chaos_plan plan;
        scope.upgrade = seed % 2 == 0;
        chaos_plan_init(&plan, seed, 30 * NS_PER_S, &scope);
        for (u32 i = 0; i < plan.count; i++) {
            const struct chaos_fault *fault = &plan.faults[i];
            is_drawn[fault->kind] = true;
            if (!plan.is_planned)
                continue;
            planned_faults++;
            ck_assert(fault->kind == CHAOS_STOP_ANY || fault->kind == CHAOS_TRANSFER);
            ck_assert(i == 0 || fault[-1].at_ns + fault[-1].for_ns < fault->at_ns);
        }
        chaos_plan_deinit(&plan);
    }
    for (u32 kind = 0; kind < CHAOS_KIND_END; kind++)
        ck_assert_msg(is_drawn[kind], "%s is never drawn", chaos_kind_word(kind));
    ck_assert_uint_gt(planned_faults, 50);
}
END_TEST

START_TEST(chaos_plan_init__a_shorter_plan_is_a_prefix)
{
    struct chaos_plan shorter;
    struct chaos_plan longer;
    chaos_plan_init(&shorter, 7, 10 * NS_PER_S, &everything);
    chaos_plan_init(&longer, 7, 30 * NS_PER_S, &everything);
    ck_assert(shorter.count > 0 && shorter.count < longer.count);
    for (u32 i = 0; i < shorter.count; i++)
        ck_assert_uint_eq(shorter.faults[i].seed, longer.faults[i].seed);
    chaos_plan_deinit(&shorter);
    chaos_plan_deinit(&longer);
}
END_TEST

static void expect_only_the_cut(void *context)
{
    const struct link *there = cluster_link(context, 1, 2);
    const struct link *back = cluster_link(context, 2, 1);
    ck_assert(there->cut && back->cut);
    ck_assert_uint_eq(there->loss_ppm + back->loss_ppm, 0);
}

static void expect_only_the_full_disk(void *context)
{
    const struct cluster *cluster = context;
    ck_assert(cluster->servers[1].disk.full && !cluster->servers[1].disk.stalled);
}

static void overlap(u32 servers, enum chaos_kind outer, enum chaos_kind inner,
                    void (*expect)(void *cluster))
{
    struct cluster *cluster = cluster_of(servers);
    struct chaos_fault faults[] = {{.kind = outer, .for_ns = NS_PER_S},
                                   {.kind = outer, .at_ns = 1, .for_ns = NS_PER_MS},
                                   {.kind = inner, .at_ns = 2, .for_ns = NS_PER_MS}};
    struct chaos_plan plan = {.faults = faults, .count = ARRAY_LENGTH(faults)};
    cluster_at(cluster, cluster_now_ns(cluster) + NS_PER_S / 2, expect, cluster);
    chaos_carry_out(cluster, &plan);
    ck_assert_ptr_null(cluster_failure(cluster));
    cluster_destroy(cluster);
}

START_TEST(chaos_carry_out__overlapping_faults_heal_separately)
{
    overlap(2, CHAOS_CUT_PAIR, CHAOS_LOSS, expect_only_the_cut);
    overlap(1, CHAOS_DISK_FULL, CHAOS_DISK_STALL, expect_only_the_full_disk);
}
END_TEST

START_TEST(chaos_members__keeps_the_voters_while_one_is_corrupt_and_no_spare_is_left)
{
    struct cluster *cluster = cluster_of(3);
    const struct chaos_plan plan = {0};
    struct chaos_fault fault = {.kind = CHAOS_MEMBERS, .cluster = cluster, .plan = &plan};
    rng_init(&fault.rng, 1);
    ck_assert(cluster_disk_damage(cluster, 1, CLUSTER_FLIP, CLUSTER_LOG, 2));
    for (u32 i = 0; i < 20; i++) {
        chaos_members.begin(&fault);
        cluster_run(cluster, 200 * NS_PER_MS);
    }
    ck_assert_uint_eq(cluster_set_count(cluster_voters(cluster)), 3);
    cluster_destroy(cluster);
}
END_TEST

static void change_members(struct cluster *cluster, enum membership_kind kind, server_id id)
{
    struct client *client = cluster_client(cluster, "members");
    if (kind == MEMBERSHIP_ADD)
        cluster_start_spare(cluster, id);
    client_send(client, &(struct client_request){.op = CLIENT_TRANSFER,
                                                 .change = {.kind = kind, .server = id}});
    cluster_client_wait(cluster, client);
    cluster_run(cluster, 2 * NS_PER_S);
    ck_assert(cluster_set_has(cluster_voters(cluster), id) == (kind == MEMBERSHIP_ADD));
}

/* Server 1 is copied, two voters are added, and `removed` voters leave before it restarts. */
static bool is_rolled_back(u32 servers, u32 removed)
{
    struct cluster_config config;
    struct cluster *cluster = NULL;
    struct error error = {0};
    cluster_config_init(&config);
    config.servers = servers;
    config.spares = 2;
    ck_assert_int_eq(cluster_create(&config, &cluster, &error), ERROR_NONE);
    cluster_run(cluster, 2 * NS_PER_S);
    cluster_disk_copy(cluster, 1);
    change_members(cluster, MEMBERSHIP_ADD, config.servers + 1);
    change_members(cluster, MEMBERSHIP_ADD, config.servers + 2);
    for (server_id id = 2; id < 2 + removed; id++) {
        change_members(cluster, MEMBERSHIP_REMOVE, id);
        cluster_kill(cluster, id);
    }
    cluster_restart(cluster, 1);
    cluster_run(cluster, 3 * NS_PER_S);
    ck_assert(chaos_may_damage(cluster, 1) && cluster_is_well_known(cluster, 1));

    struct chaos_fault fault = {
        .kind = CHAOS_SET_BACK, .cluster = cluster, .struck = cluster_set_of(1)};
    chaos_loss.end(&fault);
    bool rolled_back = cluster_set_has(cluster_lost(cluster), 1);
    ck_assert_ptr_null(cluster_failure(cluster));
    cluster_destroy(cluster);
    return rolled_back;
}

START_TEST(chaos_loss__rolls_back_only_if_the_copy_cannot_win_an_election)
{
    ck_assert(is_rolled_back(2, 0));
    ck_assert(is_rolled_back(3, 0));
    ck_assert(is_rolled_back(5, 1));
    ck_assert(!is_rolled_back(1, 0));
    ck_assert(!is_rolled_back(2, 1));
    ck_assert(!is_rolled_back(3, 1));
    ck_assert(!is_rolled_back(5, 2));
}
END_TEST

static void fill_by_corruption(bool repeatedly)
{
    enum { SEGMENT_BYTES = 16 * KIB };
    struct cluster_config config;
    struct cluster *cluster = NULL;
    struct error error = {0};
    cluster_config_init(&config);
    config.servers = 3;
    config.options[config.option_count++] = (struct cluster_option){"segment-bytes", "16KiB"};
    ck_assert_int_eq(cluster_create(&config, &cluster, &error), ERROR_NONE);
    for (server_id id = 1; id <= 3; id++)
        cluster_disk(cluster, id, CLUSTER_DISK_SIZE, 8 * SEGMENT_BYTES);
    cluster_load(cluster, 20, 2 * NS_PER_S, 1, 1);
    cluster_run(cluster, 3 * NS_PER_S);

    struct disk *disk = &cluster->servers[3].disk;
    cluster_isolate(cluster, cluster_set_of(3));
    for (u32 count = 0; cluster_is_live(cluster, 3); count++) {
        ck_assert_uint_lt(count, 8);
        u64 last = cluster_last_index(cluster, 3);
        cluster_crash(cluster, 3);
        ck_assert(cluster_disk_damage(cluster, 3, CLUSTER_FLIP, CLUSTER_LOG, last - 1));
        cluster_restart(cluster, 3);
        cluster_run(cluster, 100 * NS_PER_MS);
    }
    ck_assert_uint_gt(disk->log_corruptions, 1);

    if (!repeatedly)
        disk->log_corruptions = 1;
    chaos_heal(cluster);
    chaos_add_recovery_space(cluster);
    cluster_run(cluster, 2 * NS_PER_S);
    ck_assert(cluster_is_live(cluster, 3) == repeatedly);
    ck_assert(!repeatedly || cluster_last_index(cluster, 3) == cluster_last_index(cluster, 1));
    ck_assert_ptr_null(cluster_failure(cluster));
    cluster_destroy(cluster);
}

START_TEST(chaos_add_recovery_space__lets_a_repeatedly_corrupted_server_recover)
{
    fill_by_corruption(true);
}
END_TEST

START_TEST(chaos_add_recovery_space__adds_nothing_for_a_single_corruption)
{
    fill_by_corruption(false);
}
END_TEST

UNIT_MAIN("sim_chaos")
