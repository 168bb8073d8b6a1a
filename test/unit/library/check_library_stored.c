/* check_library_stored.c - a state on disk, through mailraft.h. check_sim_stored.c has the crashes.
 */
#include "test/unit/support/library_unit.h"

/* What outlives a server. The test reads it only while that server is stopped, or atomically. */
struct disk {
    struct told told;
    u8 position[MAILRAFT_POSITION_SIZE_MAX];
    size_t position_size; /* 0: sync has stored nothing */
};

static struct disk disks[CLUSTER_MAX];
static _Atomic u32 applied[CLUSTER_MAX];
static _Atomic u32 restored[CLUSTER_MAX];
static _Atomic bool fails;
static _Atomic u32 liar = CLUSTER_MAX; /* the place of a server that applies something else */

static _Atomic u32 refuser = CLUSTER_MAX; /* the place of one that refuses every call */

struct state {
    struct told told;
    u32 place;
    pid_t batch_thread; /* 0: it has no unsynced commands */
};

static void check_thread(const struct state *state)
{
    ck_assert_msg(state->batch_thread == 0 || state->batch_thread == gettid(),
                  "a batch has moved to another thread");
}

static void destroy(void *state)
{
    check_thread(state);
    free(state);
}

static void work_slowly(struct mailraft_progress *progress, u32 ms)
{
    for (u64 end_ns = clock_monotonic_ns() + ms * NS_PER_MS; clock_monotonic_ns() < end_ns;
         usleep(1000))
        progress->report(progress);
}

static void *create(void *context)
{
    struct state *state = calloc(1, sizeof(*state));
    state->place = (u32)((struct told **)context - cluster_told);
    return state;
}

static void apply(void *context, const struct mailraft_entry *entry, const void *command,
                  size_t size, struct mailraft_writer *answer)
{
    struct state *state = context;
    check_thread(state);
    state->batch_thread = gettid();
    applied[state->place]++;
    if (*(const char *)command == 's')
        work_slowly(entry->progress, 50);
    told_apply(state, entry, state->place == liar ? "!" : command, size, answer);
    if (state->place == refuser)
        entry->refuse(entry, "the disk has failed");
}

/* Version 2 adds the command "n". */
static void apply_as(u32 version, void *state, const struct mailraft_entry *entry,
                     const void *command, size_t size, struct mailraft_writer *answer)
{
    if (*(const char *)command != 'n' || (version >= 2 && entry->logged_version >= 2))
        apply(state, entry, command, size, answer);
    else if (entry->logged_version > version)
        entry->refuse(entry, "unknown command");
}

static void apply_1(void *state, const struct mailraft_entry *entry, const void *command,
                    size_t size, struct mailraft_writer *answer)
{
    apply_as(1, state, entry, command, size, answer);
}

static void apply_2(void *state, const struct mailraft_entry *entry, const void *command,
                    size_t size, struct mailraft_writer *answer)
{
    apply_as(2, state, entry, command, size, answer);
}

static void query(void *context, const struct mailraft_entry *entry, const void *question,
                  size_t size, struct mailraft_writer *answer)
{
    const struct state *state = context;
    told_read(context, entry, question, size, answer);
    char version = (char)('0' + entry->logged_version);
    if (*(const char *)question == 'v')
        answer->write(answer, &version, 1);
    if (state->place == refuser)
        entry->refuse(entry, "the disk has failed");
}

static bool restore(void *context, struct mailraft_reader *from)
{
    struct state *state = context;
    restored[state->place]++;
    return told_restore(state, from);
}

static bool sync_state(void *context, const void *position, size_t size)
{
    struct state *state = context;
    struct disk *disk = &disks[state->place];
    check_thread(state);
    if (fails)
        return false;
    state->batch_thread = 0;
    *disk = (struct disk){.told = state->told, .position_size = size};
    memcpy(disk->position, position, size);
    return true;
}

static bool reopen(void *context, void **stored, struct mailraft_writer *position)
{
    const struct disk *disk = &disks[(struct told **)context - cluster_told];
    if (fails || (disk->position_size == 0 && disk->told.size == 0))
        return !fails;
    struct state *state = *stored = create(context);
    state->told = disk->told;
    position->write(position, disk->position, disk->position_size);
    return true;
}

static const struct mailraft_machine machine = {.size = sizeof(machine),
                                                .create = create,
                                                .destroy = destroy,
                                                .apply = apply,
                                                .read = query,
                                                .save = told_save,
                                                .restore = restore,
                                                .sync = sync_state,
                                                .reopen = reopen};

/* Server 1 has the design of this repetition. All servers then hold "ab", with "a" in a snapshot.
 */
static void begin(int design, u32 count)
{
    cluster_first_design = (u32)design;
    cluster_make(count, &machine);
    cluster_start_all();
    cluster_do(0, "a");
    for (u32 i = 0; i < count; i++) {
        CLUSTER_AWAIT(applied[i] == 1);
        ck_assert_int_eq(mailraft_snapshot(cluster[i], NULL), MAILRAFT_OK);
    }
    cluster_do(0, "b");
    for (u32 i = 0; i < count; i++)
        CLUSTER_AWAIT(applied[i] == 2);
}

static void stop(u32 place)
{
    ck_assert_int_eq(mailraft_stop(cluster[place], NULL), MAILRAFT_OK);
    applied[place] = restored[place] = 0;
}

/* The server refuses to start, or soon stops, and leaves the stored state alone. */
static void check_refuses(u32 place, enum mailraft_result wanted, const char *words)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    const struct disk before = disks[place];
    enum mailraft_result result = mailraft_start(cluster[place], &error);
    if (result == MAILRAFT_OK) {
        ck_assert_int_ne(mailraft_read(cluster[place], "?", 1, NULL, NULL), MAILRAFT_OK);
        CLUSTER_AWAIT(!mailraft_running(cluster[place]));
        result = mailraft_stop(cluster[place], &error);
    }
    ck_assert_msg(result == wanted && strstr(error.text, words) != NULL, "%s", error.text);
    ck_assert_mem_eq(&before, &disks[place], sizeof(before));
}

static void rebuild(u32 place)
{
    cluster_rebuilds_state = true;
    cluster_recreate(place, &machine);
    cluster_start(place);
}

static void run_shell(const char *format)
{
    char command[1400];
    (void)snprintf(command, sizeof(command), "cd '%s' && %s", cluster_root, format);
    ck_assert_int_eq(system(command), 0); /* NOLINT(bugprone-command-processor) */
}

START_TEST(start__reopens_the_state_and_repeats_nothing)
{
    begin(_i, 3);
    stop(0);
    cluster_do(1, "c");
    cluster_start(0);
    CLUSTER_AWAIT(cluster_digests_agree() && applied[0] > 0);
    ck_assert(cluster_reads(0, "abc"));
    ck_assert_uint_eq(applied[0], 1);
    ck_assert_uint_eq(restored[0], 0);
    cluster_end();
}
END_TEST

START_TEST(start__rebuilds_a_state_from_before_the_snapshot)
{
    begin(_i, 1);
    stop(0);
    const struct disk old = disks[0];
    cluster_start(0);
    cluster_do(0, "c");
    ck_assert_int_eq(mailraft_snapshot(cluster[0], NULL), MAILRAFT_OK);
    stop(0);
    disks[0] = old;
    cluster_start(0);
    CLUSTER_AWAIT(cluster_reads(0, "abc"));
    ck_assert_uint_eq(restored[0], 1);
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abc");
    cluster_end();
}
END_TEST

START_TEST(start__rebuilds_the_state_of_another_directory)
{
    begin(_i, 3);
    stop(1);
    cluster_wipe(1);
    disks[1].told.text[0] = '!';
    cluster_start(1);
    CLUSTER_AWAIT(cluster_digests_agree());
    stop(1);
    ck_assert_str_eq(disks[1].told.text, "ab");
    cluster_end();
}
END_TEST

START_TEST(start__refuses_the_state_of_another_cluster)
{
    begin(_i, 1);
    cluster_wipe(0);
    check_refuses(0, MAILRAFT_MISMATCH, "the stored state belongs to cluster");
    rebuild(0);
    cluster_do(0, "x");
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "x");
    cluster_end();
}
END_TEST

/* Blank directories learn their cluster only after the start. */
START_TEST(start__a_new_cluster_does_not_replace_surviving_states)
{
    cluster_founding = MAILRAFT_AUTO;
    begin(_i, 2);
    cluster_wipe(0);
    cluster_wipe(1);
    const struct disk other = disks[1];
    cluster_start(1);
    check_refuses(0, MAILRAFT_MISMATCH, "the stored state belongs to cluster");
    (void)mailraft_stop(cluster[1], NULL);
    ck_assert_mem_eq(&other, &disks[1], sizeof(other));
    cluster_end();
}
END_TEST

START_TEST(start__a_restore_replaces_the_state_of_the_lost_cluster)
{
    char path[1200];
    begin(_i, 1);
    (void)snprintf(path, sizeof(path), "%s/backup", cluster_root);
    ck_assert_int_eq(mailraft_backup(cluster[0], path, NULL), MAILRAFT_OK);
    cluster_do(0, "c");
    cluster_wipe(0);
    cluster_founding = MAILRAFT_RESTORE;
    cluster_from = path;
    cluster_recreate(0, &machine);
    cluster_start(0);
    cluster_do(0, "x");
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abx");
    cluster_end();
}
END_TEST

/* The new directory begins with a snapshot of a state that applied "b" and was never synced. */
START_TEST(start__a_salvage_replaces_the_state_of_the_lost_cluster)
{
    char path[1200];
    begin(_i, 1);
    (void)snprintf(path, sizeof(path), "%s/1.lost", cluster_root);
    cluster_wipe(0);
    cluster_founding = MAILRAFT_SALVAGE;
    cluster_from = path;
    cluster_recreate(0, &machine);
    cluster_start(0);
    cluster_do(0, "x");
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abx");
    cluster_end();
}
END_TEST

/* The directory would give the same indexes and term to other commands. */
START_TEST(start__refuses_a_state_that_is_ahead_of_the_whole_cluster)
{
    begin(_i, 1);
    stop(0);
    run_shell("cp -a 1 copy");
    cluster_start(0);
    cluster_do(0, "c");
    stop(0);
    run_shell("rm -r 1 && mv copy 1");
    check_refuses(0, MAILRAFT_MISMATCH, "which the cluster's log does not have");
    rebuild(0);
    CLUSTER_AWAIT(cluster_reads(0, "ab"));
    cluster_end();
}
END_TEST

/* The follower's log reaches the position, but with other entries. */
START_TEST(follower__stops_if_the_log_differs_at_its_position)
{
    struct disk old[3];
    begin(_i, 3);
    for (u32 i = 0; i < 3; i++) {
        stop(i);
        old[i] = disks[i];
    }
    run_shell("mkdir copy && cp -a 1 2 3 copy");
    for (u32 i = 0; i < 3; i++)
        cluster_start(i);
    cluster_do(0, "c");
    CLUSTER_AWAIT(applied[0] == 1);
    for (u32 i = 0; i < 3; i++)
        stop(i);
    run_shell("rm -r 1 2 3 && mv copy/* .");
    for (u32 i = 1; i < 3; i++) {
        disks[i] = old[i];
        cluster_start(i);
    }
    for (u32 i = 0; i < 20; i++)
        cluster_do(1, "x");
    cluster_start(0);
    CLUSTER_AWAIT(!mailraft_running(cluster[0]));
    ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_MISMATCH);
    ck_assert_uint_eq(applied[0], 0);
    ck_assert_str_eq(disks[0].told.text, "abc");
    cluster_end();
}
END_TEST

START_TEST(start__refuses_a_state_that_it_cannot_read)
{
    begin(_i, 1);
    stop(0);
    fails = true;
    check_refuses(0, MAILRAFT_IO, "cannot open its stored state");
    fails = false;
    disks[0].position[33] ^= 1;
    check_refuses(0, MAILRAFT_CORRUPT, "options.rebuild_state");
    cluster_end();
}
END_TEST

START_TEST(sync__a_failure_stops_the_server_and_loses_nothing)
{
    begin(_i, 1);
    ck_assert(cluster_reads(0, "ab"));
    fails = true;
    (void)mailraft_do(cluster[0], "c", 1, NULL, NULL);
    CLUSTER_AWAIT(!mailraft_running(cluster[0]));
    ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_IO);
    fails = false;
    cluster_start(0);
    CLUSTER_AWAIT(cluster_reads(0, "abc"));
    cluster_end();
}
END_TEST

/* ---- refusals ---- */

static void run_version(u32 place, u32 version)
{
    struct mailraft_machine versioned = machine;
    versioned.version = version;
    versioned.apply = version == 1 ? apply_1 : apply_2;
    cluster_recreate(place, &versioned);
}

static bool has_logged(u32 place, char version)
{
    struct mailraft_answer reply = MAILRAFT_ANSWER;
    bool has = mailraft_read(cluster[place], "v", 1, &reply, NULL) == MAILRAFT_OK &&
               ((const char *)reply.data)[reply.data_size - 1] == version;
    mailraft_answer_free(&reply);
    return has;
}

static void check_stops(u32 place, enum mailraft_result wanted, const char *words)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    CLUSTER_AWAIT(!mailraft_running(cluster[place]));
    ck_assert_int_eq(mailraft_stop(cluster[place], &error), wanted);
    ck_assert_msg(strstr(error.text, words) != NULL, "%s", error.text);
}

START_TEST(refuse__a_rollback_stops_at_a_newer_command)
{
    cluster_first_design = (u32)_i;
    cluster_make(3, &machine);
    for (u32 i = 0; i < 3; i++)
        run_version(i, 2);
    cluster_start_all();
    CLUSTER_AWAIT(has_logged(1, '2'));
    stop(0);
    CLUSTER_AWAIT(cluster_reads(1, ""));
    cluster_do(1, "a");
    cluster_do(1, "n");
    cluster_do(1, "b");
    run_version(0, 1);
    cluster_start(0);
    check_stops(0, MAILRAFT_MISMATCH, "logged under version 2: unknown command");
    ck_assert_uint_le(disks[0].told.size, 1);
    run_version(0, 2);
    cluster_start(0);
    CLUSTER_AWAIT(cluster_digests_agree());
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "anb");
    cluster_end();
}
END_TEST

/* Neither version takes it for the other's command, now or in a rebuild. */
START_TEST(refuse__a_command_before_its_version_stops_nobody)
{
    cluster_first_design = (u32)_i;
    cluster_make(1, &machine);
    run_version(0, 1);
    cluster_start_all();
    CLUSTER_AWAIT(has_logged(0, '1'));
    cluster_do(0, "n");
    cluster_rebuilds_state = true;
    run_version(0, 2);
    cluster_start(0);
    CLUSTER_AWAIT(has_logged(0, '2'));
    cluster_do(0, "n");
    ck_assert(cluster_reads(0, "n"));
    cluster_end();
}
END_TEST

START_TEST(refuse__stores_nothing_of_the_command_and_loses_nothing)
{
    begin(_i, 1);
    refuser = 0;
    ck_assert_int_eq(mailraft_do(cluster[0], "c", 1, NULL, NULL), MAILRAFT_UNKNOWN);
    check_stops(0, MAILRAFT_IO, "the disk has failed");
    ck_assert_str_eq(disks[0].told.text, "ab");
    refuser = CLUSTER_MAX;
    cluster_start(0);
    CLUSTER_AWAIT(cluster_reads(0, "abc"));
    cluster_end();
}
END_TEST

static void apply_in_memory(void *state, const struct mailraft_entry *entry, const void *command,
                            size_t size, struct mailraft_writer *answer)
{
    const struct mailraft_entry copy = *entry;
    told_apply(state, entry, command, size, answer);
    if (refuser == 0)
        copy.refuse(&copy, NULL);
}

START_TEST(refuse__also_stops_a_state_in_memory)
{
    cluster_first_design = (u32)_i;
    cluster_machine.apply = apply_in_memory;
    cluster_begin(1);
    refuser = 0;
    ck_assert_int_eq(mailraft_do(cluster[0], "a", 1, NULL, NULL), MAILRAFT_UNKNOWN);
    check_stops(0, MAILRAFT_IO, "refuses entry");
    refuser = CLUSTER_MAX;
    cluster_start(0);
    CLUSTER_AWAIT(cluster_reads(0, "a"));
    cluster_end();
}
END_TEST

START_TEST(refuse__fails_a_start_and_a_salvage)
{
    char path[1200];
    begin(_i, 1);
    cluster_do(0, "c"); /* it records that "b" is committed */
    stop(0);
    refuser = 0;
    cluster_rebuilds_state = true;
    cluster_recreate(0, &machine);
    ck_assert_int_eq(mailraft_start(cluster[0], NULL), MAILRAFT_IO);
    ck_assert_uint_eq(applied[0], 1);
    (void)snprintf(path, sizeof(path), "%s/1.lost", cluster_root);
    cluster_wipe(0);
    cluster_founding = MAILRAFT_SALVAGE;
    cluster_from = path;
    cluster_recreate(0, &machine);
    check_refuses(0, MAILRAFT_IO, "the disk has failed");
    ck_assert_uint_eq(applied[0], 2);
    ck_assert_str_eq(disks[0].told.text, "abc");
    run_shell("test ! -e 1");
    cluster_end();
}
END_TEST

START_TEST(refuse__fails_only_the_query)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    begin(_i, 1);
    refuser = 0;
    ck_assert_int_eq(mailraft_read(cluster[0], "?", 1, NULL, &error), MAILRAFT_REFUSED);
    ck_assert_ptr_nonnull(strstr(error.text, "the disk has failed"));
    refuser = CLUSTER_MAX;
    cluster_do(0, "c");
    ck_assert(cluster_reads(0, "abc"));
    cluster_end();
}
END_TEST

/* ---- the stored state as the last copy ---- */

static char source[1200];

/* Leaves the stored state "abc", and the directory 1.lost, whose log ends with "b". */
static void lose_the_end_of_the_log(int design)
{
    begin(design, 1);
    stop(0);
    run_shell("cp -a 1 1.lost");
    cluster_start(0);
    cluster_do(0, "c");
    stop(0);
    run_shell("rm -r 1");
    (void)snprintf(source, sizeof(source), "%s/1.lost", cluster_root);
    cluster_founding = MAILRAFT_SALVAGE;
    cluster_from = source;
    cluster_recreate(0, &machine);
}

static enum mailraft_result back_up_state(const struct mailraft_machine *of, const char *words)
{
    struct mailraft_answer told = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    (void)snprintf(source, sizeof(source), "%s/backup", cluster_root);
    const struct mailraft_options options = cluster_options(1, of);
    enum mailraft_result result = mailraft_backup_state(&options, source, &told, &error);
    const char *text = result == MAILRAFT_OK ? told.data : error.text;
    ck_assert_msg(strstr(text, words) != NULL, "%s", text);
    mailraft_answer_free(&told);
    run_shell("! ls | grep part");
    return result;
}

static void restore_backup(void)
{
    cluster_founding = MAILRAFT_RESTORE;
    cluster_from = source;
    cluster_recreate(0, &machine);
    cluster_start(0);
}

START_TEST(salvage__keeps_a_newer_state_which_a_backup_then_recovers)
{
    lose_the_end_of_the_log(_i);
    for (u32 i = 0; i < 2; i++)
        check_refuses(0, MAILRAFT_MISMATCH, "call mailraft_backup_state");
    ck_assert_int_eq(back_up_state(&machine, "sessions"), MAILRAFT_OK);
    ck_assert_int_eq(back_up_state(&machine, "already exists"), MAILRAFT_EXISTS);
    restore_backup();
    cluster_do(0, "x");
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abcx");
    cluster_end();
}
END_TEST

START_TEST(salvage__discards_a_newer_state_on_request_but_only_once)
{
    lose_the_end_of_the_log(_i);
    rebuild(0);
    cluster_do(0, "x");
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abx");
    run_shell("rm -r 1");
    cluster_rebuilds_state = false;
    cluster_recreate(0, &machine);
    check_refuses(0, MAILRAFT_MISMATCH, "ahead of the log");
    disks[0].position_size = 0;
    check_refuses(0, MAILRAFT_MISMATCH, "has no position");
    fails = true;
    check_refuses(0, MAILRAFT_IO, "nothing was created");
    cluster_end();
}
END_TEST

/* The state outlives its directory, and a start makes a new one before the operator restores. */
START_TEST(restore__that_an_existing_directory_prevents_keeps_the_state)
{
    cluster_founding = MAILRAFT_AUTO;
    begin(_i, 1);
    cluster_wipe(0);
    check_refuses(0, MAILRAFT_MISMATCH, "the stored state belongs to cluster");
    ck_assert_int_eq(back_up_state(&machine, "sessions"), MAILRAFT_OK);
    cluster_founding = MAILRAFT_RESTORE;
    cluster_from = source;
    cluster_recreate(0, &machine);
    check_refuses(0, MAILRAFT_MISMATCH, "the data directory exists");
    disks[0].position_size = 0;
    check_refuses(0, MAILRAFT_MISMATCH, "the data directory exists");
    run_shell("rm -r 1");
    restore_backup();
    cluster_do(0, "x");
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abx");
    cluster_end();
}
END_TEST

/* The second restore is skipped, and its state is an existing database or another cluster's. */
static void check_second_recovery_keeps_the_state(const struct disk *of_another_cluster)
{
    const struct disk states[] = {{.told = {"other", 5}}, *of_another_cluster};
    cluster_founding = MAILRAFT_RESTORE;
    for (size_t i = 0; i < ARRAY_LENGTH(states); i++) {
        disks[0] = states[i];
        run_shell("rm -f backup");
        ck_assert_int_eq(back_up_state(&machine, "backup"), MAILRAFT_OK);
        cluster_recreate(0, &machine);
        check_refuses(0, MAILRAFT_MISMATCH, "the data directory exists");
        ck_assert_str_eq(disks[0].told.text, states[i].told.text);
    }
}

START_TEST(restore__that_the_directory_of_an_earlier_restore_prevents_keeps_the_state)
{
    begin(_i, 1);
    cluster_wipe(0);
    const struct disk first = disks[0];
    ck_assert_int_eq(back_up_state(&machine, "sessions"), MAILRAFT_OK);
    restore_backup();
    cluster_do(0, "x");
    stop(0);
    check_second_recovery_keeps_the_state(&first);
    cluster_end();
}
END_TEST

START_TEST(restore__that_the_directory_of_an_earlier_salvage_prevents_keeps_the_state)
{
    begin(_i, 1);
    cluster_wipe(0);
    const struct disk first = disks[0];
    (void)snprintf(source, sizeof(source), "%s/1.lost", cluster_root);
    cluster_founding = MAILRAFT_SALVAGE;
    cluster_from = source;
    cluster_recreate(0, &machine);
    cluster_start(0);
    stop(0);
    check_second_recovery_keeps_the_state(&first);
    cluster_end();
}
END_TEST

/* The first restore has had no leader, because its other servers never started. */
START_TEST(restore__that_an_unfinished_restore_prevents_keeps_the_state)
{
    begin(_i, 3);
    for (u32 i = 0; i < 3; i++)
        cluster_wipe(i);
    const struct disk first = disks[0];
    ck_assert_int_eq(back_up_state(&machine, "sessions"), MAILRAFT_OK);
    restore_backup();
    stop(0);
    check_second_recovery_keeps_the_state(&first);
    cluster_end();
}
END_TEST

/* Server 3 restores the same backup after the others have formed their cluster, and joins it. */
START_TEST(restore__a_late_server_replaces_its_state)
{
    begin(_i, 3);
    for (u32 i = 0; i < 3; i++)
        cluster_wipe(i);
    disks[0].told = (struct told){"new", 3};
    ck_assert_int_eq(back_up_state(&machine, "sessions"), MAILRAFT_OK);
    restore_backup();
    for (u32 i = 1; i < 3; i++) {
        cluster_recreate(i, &machine);
        cluster_start(i);
        CLUSTER_AWAIT(cluster_reads(i, "new"));
    }
    stop(2);
    ck_assert_str_eq(disks[2].told.text, "new");
    cluster_end();
}
END_TEST

START_TEST(backup_state__admits_an_existing_database)
{
    cluster_first_design = (u32)_i;
    cluster_make(3, &machine);
    ck_assert_int_eq(back_up_state(&machine, "no stored state"), MAILRAFT_MISSING);
    ck_assert_int_eq(back_up_state(&cluster_machine, "no sync"), MAILRAFT_WRONG);
    ck_assert_int_eq(back_up_state(NULL, "no sync"), MAILRAFT_WRONG);
    disks[0].told = (struct told){"old", 3};
    cluster_recreate(0, &machine);
    check_refuses(0, MAILRAFT_CORRUPT, "mailraft_backup_state");
    run_shell("rm -r 1");
    ck_assert_int_eq(back_up_state(&machine, "no position"), MAILRAFT_OK);
    restore_backup();
    cluster_start(1);
    cluster_start(2);
    CLUSTER_AWAIT(cluster_reads(2, "old"));
    cluster_do(2, "x");
    CLUSTER_AWAIT(cluster_digests_agree());
    run_shell("rm backup");
    ck_assert_int_eq(back_up_state(&machine, "lock"), MAILRAFT_LOCKED);
    for (u32 i = 0; i < 3; i++) {
        stop(i);
        ck_assert_str_eq(disks[i].told.text, "oldx");
    }
    cluster_end();
}
END_TEST

/* ---- batches ---- */

START_TEST(start__syncs_its_replay_on_its_own_thread)
{
    begin(_i, 1);
    cluster_do(0, "c"); /* it records that "b" is committed */
    stop(0);
    rebuild(0);
    ck_assert_uint_gt(applied[0], 0);
    cluster_do(0, "d");
    ck_assert(cluster_reads(0, "abcd"));
    cluster_end();
}
END_TEST

START_TEST(snapshot__is_not_taken_for_a_slow_command)
{
    cluster_settings = "snapshot-apply-time 1ms\n";
    cluster_first_design = (u32)_i;
    cluster_make(1, &machine);
    cluster_start_all();
    for (u32 i = 0; i < 3; i++)
        cluster_do(0, "s");
    const struct mailraft_status status = cluster_status(0);
    ck_assert(!status.snapshotting && status.snapshot_index == 0);
    cluster_end();
}
END_TEST

static struct disk before_install;

static bool restore_and_note_disk(void *context, struct mailraft_reader *from)
{
    before_install = disks[((struct state *)context)->place];
    return restore(context, from);
}

/* The leader's snapshot has the index of the diverged state, which a crash can leave stored. */
START_TEST(repair__invalidates_the_position_first)
{
    struct mailraft_machine noting = machine;
    noting.restore = restore_and_note_disk;
    cluster_stops_when_diverged = true; /* so it gives up leadership */
    begin(_i, 3);
    cluster_recreate(0, &noting);
    cluster_start(0);
    liar = 0;
    cluster_do(1, "c");
    CLUSTER_AWAIT(cluster_digest_says(0, "has diverged"));
    liar = CLUSTER_MAX;
    CLUSTER_AWAIT(mailraft_repair(cluster[0], NULL) == MAILRAFT_OK);
    CLUSTER_AWAIT(cluster_digests_agree());
    stop(0);
    ck_assert_str_eq(disks[0].told.text, "abc");
    ck_assert_str_eq(before_install.told.text, "ab!");
    disks[0] = before_install;
    cluster_start(0);
    ck_assert_uint_eq(restored[0], 1);
    CLUSTER_AWAIT(cluster_digests_agree());
    cluster_end();
}
END_TEST

START_TEST(create__needs_both_functions_and_snapshots)
{
    struct mailraft_machine wrong = machine;
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server;
    wrong.sync = _i == 0 ? NULL : wrong.sync;
    wrong.reopen = _i == 1 ? NULL : wrong.reopen;
    wrong.save = _i == 2 ? NULL : wrong.save;
    wrong.restore = _i == 2 ? NULL : wrong.restore;
    options.machine = &wrong;
    ck_assert_int_eq(mailraft_create(&options, &server, &error), MAILRAFT_WRONG);
    ck_assert_ptr_nonnull(strstr(error.text, "sync and reopen"));
}
END_TEST

UNIT_MAIN_TIMES(3, "library_stored")
