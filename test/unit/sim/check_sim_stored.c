/* check_sim_stored.c - a state on disk under crashes, lost directories and recoveries.
 *
 * STORED_SEEDS=FIRST..LAST chooses other seeds for the chaos test. */
#include <inttypes.h>

#include "test/unit/support/unit.h"
#include "tools/raftsim/faults/chaos.h"
#include "tools/raftsim/world/inside.h"

/* ---- a state machine whose every reply depends on all earlier commands ---- */

static void *create(void *context)
{
    (void)context;
    return calloc(1, sizeof(u64));
}

static void query(void *state, const struct mailraft_entry *entry, const void *question,
                  size_t size, struct mailraft_writer *answer)
{
    (void)entry, (void)question, (void)size;
    answer->write(answer, state, sizeof(u64));
}

static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    u64 *hash = state;
    *hash = *hash * 1099511628211 + entry->index + entry->server + size;
    query(state, entry, command, size, answer);
}

static void save(void *state, struct mailraft_writer *to)
{
    to->write(to, state, sizeof(u64));
}

static bool restore(void *state, struct mailraft_reader *from)
{
    return from->read(from, state, sizeof(u64)) == sizeof(u64);
}

static bool sync_elsewhere(void *state, const void *position, size_t size)
{
    (void)state, (void)position, (void)size;
    ck_abort_msg("the simulator stores the state itself");
}

static const struct guest guest = {.machine = {.size = sizeof(guest.machine),
                                               .create = create,
                                               .destroy = free,
                                               .apply = apply,
                                               .read = query,
                                               .save = save,
                                               .restore = restore,
                                               .version = 1,
                                               .sync = sync_elsewhere}};

/* ---- a cluster of three ---- */

static struct cluster *cluster;

static void work(u64 ms)
{
    cluster_load(cluster, 100, ms * NS_PER_MS, 0, 0);
    cluster_run(cluster, ms * NS_PER_MS);
}

/* Returns a follower. */
static server_id begin(u64 seed)
{
    struct cluster_config config;
    struct error error;
    cluster_config_init(&config);
    config.guest = &guest;
    config.seed = seed;
    config.design = CLUSTER_MIXED;
    config.options[config.option_count++] = (struct cluster_option){"snapshot-log-bytes", "1KiB"};
    config.options[config.option_count++] = (struct cluster_option){"trailing-entries", "0"};
    ck_assert_int_eq(cluster_create(&config, &cluster, &error), ERROR_NONE);
    work(1200);
    ck_assert_uint_ne(cluster_leader(cluster), SERVER_NONE);
    return cluster_leader(cluster) % 3 + 1;
}

static struct guest_store *store_of(server_id id)
{
    return &cluster->servers[id].guest_host.store;
}

static void end(void)
{
    struct buffer why;
    work(700);
    cluster_run(cluster, 3 * NS_PER_S);
    buffer_init(&why);
    bool agrees = cluster_agrees(cluster, &why);
    if (cluster_failure(cluster) == NULL)
        cluster_finish(cluster);
    const struct cluster_failure *failure = cluster_failure(cluster);
    ck_assert_msg(failure == NULL, "%s: %s", failure->property, failure->text);
    ck_assert_msg(agrees, "%.*s", (int)why.size, (const char *)why.data);
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        ck_assert_msg(cluster_is_live(cluster, id), "%s", cluster_stop_reason(cluster, id)->text);
        const struct server *server = cluster->servers[id].server;
        ck_assert_uint_eq(server->stored.position.id.index, server->raft.last_applied);
        ck_assert_int_eq(server->raft.divergence.own.verdict, DIGEST_AGREES);
    }
    buffer_deinit(&why);
    cluster_destroy(cluster);
}

/* Lets the server run into a power cut or a kill at its `step`th write or sync, and restarts it. */
static void crash_at(server_id id, u32 step, bool is_kill)
{
    (is_kill ? cluster_kill_at_write : cluster_crash_at_write)(cluster, id, step);
    for (u32 i = 0; i < 50 && cluster_process(cluster, id) == PROCESS_RUNNING; i++)
        work(100);
    ck_assert_int_eq(cluster_process(cluster, id), PROCESS_DEAD);
    cluster_restart(cluster, id);
}

/* ---- tests ---- */

START_TEST(kill__never_causes_a_rebuild)
{
    for (u32 step = 1; step <= 30; step++) {
        server_id id = begin(step);
        u64 replacements = store_of(id)->replacements;
        crash_at(id, step, true);
        cluster_run(cluster, 500 * NS_PER_MS);
        ck_assert_uint_eq(store_of(id)->replacements,
                          replacements + cluster->servers[id].server->snapshot.installed);
        end();
    }
}
END_TEST

/* The steps cover several batches and a whole snapshot. */
START_TEST(power_cut__at_every_step_of_sync_and_snapshot)
{
    u32 rebuilt = 0;
    u32 steps = 60;
    for (u32 step = 1; step <= 2 * steps; step++) {
        server_id follower = begin(1);
        server_id id = step % 2 == 0 ? follower : cluster_leader(cluster);
        store_of(id)->power_cuts = step; /* decides how many syncs are lost */
        cluster_take_snapshot(cluster, id);
        crash_at(id, (step + 1) / 2, false);
        cluster_run(cluster, 300 * NS_PER_MS);
        rebuilt += cluster->servers[id].witness.restored;
        end();
    }
    ck_assert_uint_gt(rebuilt, 0);
    ck_assert_uint_lt(rebuilt, 2 * steps);
}
END_TEST

START_TEST(power_cut__at_every_step_of_a_start_and_an_install)
{
    bool has_replaced = false;
    for (u32 step = 2, more = 8; more > 0; step++, more -= has_replaced) {
        server_id id = begin(2);
        cluster_kill(cluster, id);
        work(4000); /* the leader stops keeping entries for it */
        u64 replacements = store_of(id)->replacements;
        cluster->servers[id].options.memory_bytes = step % 2; /* 1: it frees its state first */
        cluster_restart(cluster, id);
        crash_at(id, step / 2, false);
        has_replaced = store_of(id)->replacements > replacements;
        ck_assert_uint_lt(step, 200);
        end();
    }
}
END_TEST

START_TEST(wipe__the_surviving_state_is_rebuilt)
{
    for (u32 step = 1; step <= 40; step += 3) {
        server_id id = begin(step);
        u64 replacements = store_of(id)->replacements;
        cluster_wipe(cluster, id);
        cluster_restart(cluster, id);
        crash_at(id, step, false);
        work(1000);
        ck_assert_uint_gt(store_of(id)->replacements, replacements);
        end();
    }
}
END_TEST

/* The state is then ahead of the whole local log. */
START_TEST(rollback__of_the_directory_alone_is_caught_up)
{
    for (u64 seed = 1; seed <= 6; seed++) {
        server_id id = begin(seed);
        cluster_disk_copy(cluster, id);
        cluster_restart(cluster, id);
        work(150 * seed);
        ck_assert(cluster_set_back(cluster, id));
        cluster_restart(cluster, id);
        while (cluster->servers[id].server == NULL &&
               cluster_process(cluster, id) == PROCESS_RUNNING)
            cluster_run(cluster, 100 * NS_PER_US);
        cluster_take_snapshot(cluster, id);
        end();
    }
}
END_TEST

static void recover(server_id founder, enum cluster_recovery how)
{
    cluster_run(cluster, NS_PER_S);
    ck_assert(cluster_recover(cluster, founder, how));
}

START_TEST(recovery__replaces_the_states_of_the_lost_cluster)
{
    for (u32 step = 1; step <= 30; step++) {
        server_id id = begin(step);
        recover(id, step % 2 == 0 ? CLUSTER_RESTORE : CLUSTER_FORCE_NEW);
        cluster_run(cluster, NS_PER_MS); /* the new directory exists */
        crash_at(id, step, false);
        work(1500);
        end();
    }
}
END_TEST

START_TEST(recovery__leaves_a_state_alone_without_an_order)
{
    server_id founder = begin(1);
    server_id other = founder % 3 + 1;
    recover(founder, CLUSTER_RESTORE);
    store_of(other)->policy = STORED_STATE_REOPEN;
    const struct guest_store before = *store_of(other);
    work(2000);
    ck_assert_int_eq(cluster_stop_reason(cluster, other)->code, ERROR_MISMATCH);
    ck_assert_uint_eq(store_of(other)->replacements, before.replacements);
    ck_assert_uint_eq(store_of(other)->sync_count, before.sync_count);
    store_of(other)->policy = STORED_STATE_REBUILD;
    cluster_restart(cluster, other);
    end();
}
END_TEST

/* The refusal comes in a running server, or in the replay of a start. */
START_TEST(refusal__stops_the_server_before_the_entry_counts)
{
    for (u64 seed = 1; seed <= 12; seed++) {
        server_id follower = begin(seed);
        server_id id = seed % 2 == 0 ? follower : cluster_leader(cluster);
        u64 stored_index = guest_store_last_index(store_of(id));
        if (seed % 3 == 0)
            cluster_take_snapshot(cluster, id);
        store_of(id)->refuses = true;
        work(500);
        for (u32 start = 0; start < 2; start++) {
            ck_assert_int_eq(cluster_process(cluster, id), PROCESS_STOPPED);
            ck_assert_ptr_nonnull(strstr(cluster_stop_reason(cluster, id)->text, "refuses entry"));
            if (start == 0)
                ck_assert_uint_eq(guest_store_last_index(store_of(id)), stored_index);
            store_of(id)->policy = STORED_STATE_REBUILD;
            store_of(id)->refuses = start == 0;
            cluster_restart(cluster, id);
            work(1000);
        }
        end();
    }
}
END_TEST

START_TEST(salvage__refuses_a_log_that_is_behind_the_stored_state)
{
    for (u64 seed = 1; seed <= 4; seed++) {
        server_id id = begin(seed);
        struct disk *disk = &cluster->servers[id].disk;
        struct disk_copy *old = disk_copy_take(disk);
        work(300);
        recover(id, CLUSTER_FORCE_NEW);
        struct disk_copy *whole = disk_copy_take(disk);
        u64 stored_index = guest_store_last_index(store_of(id));
        disk_copy_put_back(disk, old); /* before it runs */
        cluster_run(cluster, 100 * NS_PER_MS);
        ck_assert_msg(cluster_failure(cluster) == NULL, "%s", cluster_failure(cluster)->text);
        ck_assert_ptr_nonnull(strstr(cluster_stop_reason(cluster, id)->text, "ahead of the log"));
        ck_assert_uint_eq(guest_store_last_index(store_of(id)), stored_index);
        disk_copy_put_back(disk, whole);
        cluster_restart(cluster, id);
        work(1500);
        disk_copy_destroy(old);
        disk_copy_destroy(whole);
        end();
    }
}
END_TEST

START_TEST(chaos__holds)
{
    const char *seeds = getenv("STORED_SEEDS");
    u64 first = seeds != NULL ? strtoull(seeds, NULL, 10) : 1;
    u64 last = seeds != NULL ? strtoull(strrchr(seeds, '.') + 1, NULL, 10) : 30;
    u32 failed = 0;
    for (u64 seed = first; seed <= last; seed++) {
        char replay[64];
        struct chaos_result result;
        (void)snprintf(replay, sizeof(replay), "STORED_SEEDS=%" PRIu64 "..%" PRIu64, seed, seed);
        const struct chaos_options options = {.servers = seed % 5 == 0   ? 1
                                                         : seed % 5 == 1 ? 5
                                                                         : 3,
                                              .duration_ns = 10 * NS_PER_S,
                                              .seed = seed,
                                              .load_per_second = 100,
                                              .design = CLUSTER_MIXED,
                                              .guest = &guest,
                                              .complaints = stderr,
                                              .replay = replay};
        chaos_run(&options, &result);
        failed += !result.held;
    }
    ck_assert_uint_eq(failed, 0);
}
END_TEST

UNIT_MAIN("sim_stored")
