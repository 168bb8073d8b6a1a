/* check_library_operations.c - backup, log and membership calls. Runs once per design. */
#include <glob.h>
#include <pthread.h>

#include "common/caller.h"
#include "test/unit/support/library_unit.h"

static struct mailraft_error error = MAILRAFT_ERROR;

#define EXPECT(call, result) ck_assert_msg((call) == (result), "%s: %s", #call, error.text)

static bool is_voting(u32 place)
{
    struct mailraft_health health = MAILRAFT_HEALTH;
    return mailraft_health(cluster[place], &health, NULL) == MAILRAFT_OK && health.voting;
}

static void begin(int design, u32 servers)
{
    cluster_first_design = (u32)design;
    cluster_begin(servers);
    for (u32 place = 0; place < servers; place++)
        CLUSTER_AWAIT(is_voting(place));
    cluster_do(0, "a");
}

START_TEST(backup__from_a_follower_restores_every_acknowledged_command)
{
    char path[1200];
    char *directory = directory_make();
    begin(_i, 3);
    struct mailraft *follower = cluster[cluster_status(0).leader % 3];
    (void)snprintf(path, sizeof(path), "%s/missing/backup", directory);
    EXPECT(mailraft_backup(follower, path, &error), MAILRAFT_MISSING);
    (void)snprintf(path, sizeof(path), "%s/backup", directory);
    cluster_do(0, "b");
    EXPECT(mailraft_backup(follower, path, &error), MAILRAFT_OK);
    cluster_do(0, "x");
    EXPECT(mailraft_backup(follower, path, &error), MAILRAFT_EXISTS);
    cluster_end();

    cluster_founding = MAILRAFT_RESTORE;
    cluster_from = path;
    begin(_i, 1);
    ck_assert_str_eq(cluster_told[0]->text, "aba");
    cluster_end();
    cluster_from = NULL;
    directory_remove(directory);
}
END_TEST

START_TEST(backup__leaves_no_file_when_it_fails)
{
    char path[1200];
    glob_t found;
    cluster_machine.save = NULL;
    cluster_machine.restore = NULL;
    begin(_i, 1);
    (void)snprintf(path, sizeof(path), "%s/backup.snap", cluster_root);
    EXPECT(mailraft_backup(cluster[0], path, &error), MAILRAFT_REFUSED);
    (void)snprintf(path, sizeof(path), "%s/*.*", cluster_root);
    ck_assert_int_eq(glob(path, 0, NULL, &found), GLOB_NOMATCH);
    cluster_end();
}
END_TEST

START_TEST(readmit__restores_the_vote_of_a_wiped_server)
{
    begin(_i, 3);
    cluster_wipe(2);
    cluster_start(2);
    CLUSTER_AWAIT(mailraft_barrier(cluster[2], NULL) == MAILRAFT_OK);
    ck_assert(!is_voting(2));
    CLUSTER_AWAIT(mailraft_readmit(cluster[1], 3, NULL) == MAILRAFT_OK);
    CLUSTER_AWAIT(is_voting(2));
    EXPECT(mailraft_stop(cluster[0], &error), MAILRAFT_OK);
    cluster_do(2, "b");
    cluster_end();
}
END_TEST

START_TEST(set__a_higher_priority_attracts_leadership)
{
    begin(_i, 3);
    u32 place = cluster_status(0).leader % 3;
    EXPECT(mailraft_set(cluster[place], "leader-priority", "10", &error), MAILRAFT_OK);
    CLUSTER_AWAIT(cluster_status(place).leader == place + 1);
    cluster_do(place, "b");
    cluster_end();
}
END_TEST

START_TEST(replace__swaps_a_dead_server_for_a_new_one)
{
    char addresses[64];
    u32 peer = free_port();
    u32 client = free_port();
    begin(_i, 3);
    EXPECT(mailraft_stop(cluster[2], &error), MAILRAFT_OK);
    cluster_do(0, "b");
    (void)snprintf(addresses, sizeof(addresses), "127.0.0.1:%u,127.0.0.1:%u", peer, client);
    EXPECT(mailraft_replace(cluster[1], 3, 3, addresses, &error), MAILRAFT_WRONG);
    enum mailraft_result result;
    CLUSTER_AWAIT((result = mailraft_replace(cluster[1], 3, 4, addresses, &error)) !=
                  MAILRAFT_BUSY);
    EXPECT(result, MAILRAFT_OK);
    size_t used = strlen(cluster_config);
    (void)snprintf(cluster_config + used, sizeof(cluster_config) - used,
                   "server 4 127.0.0.1:%u client=127.0.0.1:%u\n", peer, client);
    cluster[cluster_count++] = cluster_create(4, &cluster_machine);
    cluster_start(3);
    CLUSTER_AWAIT(is_voting(3) && cluster_status(3).members[2].id == 4);
    CLUSTER_AWAIT(mailraft_barrier(cluster[3], NULL) == MAILRAFT_OK);
    ck_assert_str_eq(cluster_told[3]->text, "ab");
    cluster_end();
}
END_TEST

/* Collects the first letter of each command, up to a full stop. */
static bool collect(void *context, const struct mailraft_log_entry *entry)
{
    struct told *seen = context;
    if (strcmp(entry->type, "command") != 0)
        return true;
    seen->text[seen->size++] = *(const char *)entry->data;
    return *(const char *)entry->data != '.';
}

START_TEST(log__reads_across_chunks_and_reports_compaction)
{
    static const char large[100 * 1024] = "L";
    struct told seen = {0};
    begin(_i, 1);
    for (u32 i = 0; i < 12; i++)
        EXPECT(mailraft_do(cluster[0], large, sizeof(large), NULL, &error), MAILRAFT_OK);
    cluster_do(0, ".");
    u64 next = cluster_status(0).last_index + 1;
    cluster_do(0, "z");
    EXPECT(mailraft_log(cluster[0], 0, collect, &seen, &error), MAILRAFT_OK);
    EXPECT(mailraft_log(cluster[0], next, collect, &seen, &error), MAILRAFT_OK);
    EXPECT(mailraft_log(cluster[0], next + 100, collect, &seen, &error), MAILRAFT_OK);
    ck_assert_str_eq(seen.text, "aLLLLLLLLLLLL.z");
    EXPECT(mailraft_snapshot(cluster[0], &error), MAILRAFT_OK);
    CLUSTER_AWAIT(cluster_status(0).first_index > 1);
    EXPECT(mailraft_log(cluster[0], 1, collect, &seen, &error), MAILRAFT_MISSING);
    EXPECT(mailraft_log(cluster[0], 0, collect, &seen, &error), MAILRAFT_OK);
    cluster_end();
}
END_TEST

static _Atomic bool keep_saving = true;

static void do_nothing(void *state)
{
    (void)state;
}

static bool save_slowly(void *state, size_t bytes_max, struct mailraft_writer *to)
{
    (void)state, (void)bytes_max, (void)to;
    return keep_saving;
}

static void *take_snapshot(void *server)
{
    ck_assert_int_eq(mailraft_snapshot(server, NULL), MAILRAFT_OK);
    return NULL;
}

START_TEST(status__shows_initialized_joined_and_snapshotting)
{
    pthread_t thread = 0;
    cluster_first_design = (u32)_i;
    cluster_machine.save_begin = cluster_machine.save_end = do_nothing;
    cluster_machine.save_next = save_slowly;
    cluster_make(2, &cluster_machine);
    ck_assert(!cluster_status(1).initialized);
    cluster_start(1);
    ck_assert(cluster_status(1).initialized && !cluster_status(1).joined);
    cluster_start(0);
    CLUSTER_AWAIT(cluster_status(1).joined && cluster_status(1).applied_index > 0);
    ck_assert_int_eq(pthread_create(&thread, NULL, take_snapshot, cluster[1]), 0);
    CLUSTER_AWAIT(cluster_status(1).snapshotting);
    keep_saving = false;
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    CLUSTER_AWAIT(!cluster_status(1).snapshotting);

    struct mailraft_status old = {.size = offsetof(struct mailraft_status, first_index)};
    EXPECT(mailraft_status(cluster[1], &old, &error), MAILRAFT_OK);
    ck_assert(old.id == 2 && !old.initialized); /* an older struct is not overrun */
    EXPECT(mailraft_stop(cluster[1], &error), MAILRAFT_OK);
    ck_assert(cluster_status(1).initialized);
    cluster_end();
}
END_TEST

static _Atomic u64 backlog;

static void note_backlog(void *state, const struct mailraft_entry *entry, const void *command,
                         size_t size, struct mailraft_writer *answer)
{
    if (*(const char *)command == 'b')
        backlog = entry->commit_index - entry->index;
    told_apply(state, entry, command, size, answer);
}

START_TEST(apply__sees_the_commit_index_while_catching_up)
{
    cluster_machine.apply = note_backlog;
    begin(_i, 3);
    EXPECT(mailraft_stop(cluster[2], &error), MAILRAFT_OK);
    cluster_do(0, "b");
    cluster_do(0, "c");
    cluster_do(0, "d");
    for (u32 place = 0; place < 2; place++)
        CLUSTER_AWAIT(mailraft_barrier(cluster[place], NULL) == MAILRAFT_OK);
    cluster_start(2);
    CLUSTER_AWAIT(mailraft_barrier(cluster[2], NULL) == MAILRAFT_OK);
    ck_assert_uint_ge(backlog, 2);
    ck_assert_uint_lt(backlog, cluster_status(2).commit_index);
    cluster_end();
}
END_TEST

static void store_2_kib(void)
{
    static const char *const words[] = {"SETRANGE", "key", "2048", "x"};
    char address[32];
    struct caller *caller = NULL;
    struct answer *answer = NULL;
    struct error failure = {0};
    ck_assert_int_eq(sscanf(strstr(cluster_config, "client="), "client=%31s", address), 1);
    ck_assert_int_eq(caller_begin(address, CLUSTER_PATIENCE_NS, &caller, &failure), ERROR_NONE);
    ck_assert_int_eq(caller_ask(caller, 4, words, &answer, &failure), ERROR_NONE);
    ck_assert_msg(answer->kind == VALUE_INTEGER, "%s", answer->text);
    answer_free(answer);
    caller_end(caller);
}

static bool reports_that_it_is_held(u32 place)
{
    struct mailraft_health health = MAILRAFT_HEALTH;
    (void)mailraft_health(cluster[place], &health, NULL);
    for (u32 i = 0; i < health.check_count; i++) {
        if (strcmp(health.checks[i].name, "promotion") == 0)
            return strstr(health.checks[i].why, "stays a learner") != NULL;
    }
    return false;
}

START_TEST(add__a_server_that_is_too_small_stays_a_learner)
{
    char address[32];
    cluster_first_design = (u32)_i;
    cluster_make(1, NULL);
    cluster_start_all();
    store_2_kib();
    size_t used = strlen(cluster_config);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", free_port());
    (void)snprintf(cluster_config + used, sizeof(cluster_config) - used,
                   "server 2 %s client=127.0.0.1:%u\nmaxmemory 1000\n", address, free_port());
    cluster[cluster_count++] = cluster_create(2, NULL);
    cluster_start(1);
    CLUSTER_AWAIT(mailraft_add(cluster[0], 2, address, NULL) == MAILRAFT_OK);
    CLUSTER_AWAIT(reports_that_it_is_held(1));
    CLUSTER_AWAIT(mailraft_promote(cluster[1], 2, &error) == MAILRAFT_REFUSED &&
                  strstr(error.text, "below the stored data") != NULL);
    ck_assert(!is_voting(1));
    store_2_kib();
    cluster_end();
}
END_TEST

UNIT_MAIN_TIMES(3, "library_operations")
