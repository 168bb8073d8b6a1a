/* check_deploy_model.c - raftctl deploy apply and restore on the model of model.h.
 *
 * DEPLOY_SEEDS=FIRST..LAST chooses the random histories. A failure prints the history's output. */
#include <inttypes.h>

#include "test/unit/deploy/model.h"
#include "test/unit/support/unit.h"

static struct model model;
static struct directory directory;
static struct error error;

static const struct invocation apply = {.directory = &directory, .intent.yes = true};
static const struct invocation restore = {.directory = &directory,
                                          .intent = {.yes = true, .restores = true}};

static bool succeeds(struct invocation command)
{
    return model_run(&model, &command, &error) == ERROR_NONE;
}

static bool has_printed(const char *text)
{
    return strstr(text_of(&model.output), text) != NULL;
}

static void write_some(void)
{
    for (u32 i = 0; i < 4; i++)
        model_write(&model);
}

static void deploy(u64 seed, u32 server_count)
{
    model_init(&model, seed, server_count, &directory);
    ck_assert_msg(succeeds(apply), "%s", error.text);
    write_some();
    model_settle(&model);
    model.backup = model.hosts[1].data;
    write_some();
    buffer_clear(&model.output);
}

static void finish(u64 seed)
{
    if (model.violation[0] != '\0') {
        printf("%s", text_of(&model.output));
        (void)fflush(stdout);
        ck_abort_msg("seed %" PRIu64 ": %s", seed, model.violation);
    }
    model_deinit(&model);
}

/* ---- operations ---- */

enum operation {
    RELOAD,
    RESTART,
    ROTATE,
    EDIT_USER,
    UPGRADE,
    REPLACE,
    STOP_WRITES,
    STOP_WRITES_AND_RESTART,
    REFUSED,
    RESTORE_NEWEST,
    RESTORE_POINT,
    RESTORE_FILE,
    OPERATION_COUNT
};

static void replace_a_server(void)
{
    server_id next = (server_id)(32 - __builtin_clz(directory.members));
    u32 leaving = directory.members & -directory.members;
    if (next > LAST_SERVER || directory.members == leaving)
        return;
    directory.members ^= leaving | 1U << next;
    directory.first_starts |= 1U << next;
    directory.leaving = leaving;
    directory.successor = next;
}

/* Edits the directory, and returns the command that carries the operation out. */
static struct invocation begin(enum operation operation)
{
    struct invocation command = operation >= RESTORE_NEWEST ? restore : apply;
    directory.slowlog += operation == RELOAD;
    directory.http_port += operation == RESTART || operation == STOP_WRITES_AND_RESTART;
    directory.password += operation == ROTATE;
    directory.user_lines[directory.slowlog % 2] += operation == EDIT_USER;
    command.intent.retires_password = operation == ROTATE && rng_chance(&model.rng, 1, 2);
    if (operation == UPGRADE)
        (void)snprintf(command.intent.version, PACKAGE_VERSION_SIZE, "0.7.%" PRIu64,
                       rng_range(&model.rng, 1, 9));
    if (operation == REPLACE)
        replace_a_server();
    if (operation >= STOP_WRITES && operation <= REFUSED)
        directory.mistake = operation == REFUSED ? REFUSED_SETTING : FULL_SETTING;
    if (operation > RESTORE_NEWEST)
        command.intent.source = operation == RESTORE_POINT ? SOURCE_POINT : SOURCE_FILE;
    model_revise(&model, &directory);
    return command;
}

/* As the runbook says for a server that was fenced during a restore. */
static void wipe_strays(void)
{
    u32 leader = model_leader(&model, 0);
    for (u32 id = 1; id <= LAST_SERVER && leader != 0; id++) {
        struct model_data *data = &model.hosts[id].data;
        if (data->exists && data->incarnation != model.hosts[leader].data.incarnation)
            *data = (struct model_data){.exists = true};
    }
    struct model_data *archive = &model.hosts[ARCHIVER_HOST].data;
    archive->exists &= leader == 0 || archive->incarnation == model.hosts[leader].data.incarnation;
}

/* The operator repairs the hosts, corrects the directory, and does what the last error says. */
static void converge(struct invocation command)
{
    struct invocation abandon = restore;
    struct invocation check = apply;
    abandon.intent.abandons = check.intent.dry_run = command.answers_yes = true;
    command.fault = FAULT_NONE;
    command.left_out = 0;
    command.intent.retires_password = false;
    directory.mistake = NULL;
    model_revise(&model, &directory);
    for (u32 host = 1; host < HOST_COUNT; host++) {
        model.hosts[host].is_full = model.hosts[host].data.is_corrupt = false;
        model_power(&model, host, true);
    }
    write_some();
    memcpy(check.intent.version, command.intent.version, PACKAGE_VERSION_SIZE);
    struct invocation next = command.intent.restores ? apply : command;
    for (u32 round = 0; round < 4 && !succeeds(next); round++) {
        if (strstr(error.text, "Finish it") != NULL)
            (void)succeeds(command);
        else if (strstr(error.text, "Abandon it") != NULL)
            (void)succeeds(rng_chance(&model.rng, 1, 2) ? abandon : command);
        next.intent.force = check.intent.force = has_printed("older copy");
        wipe_strays();
    }
    if (!succeeds(check))
        model_violate(&model, "a repeat does not converge: %s", error.text);
    model_settle(&model);
}

/* ---- every step, and random histories ---- */

static void break_every_step(enum fault fault)
{
    for (enum operation operation = 0; operation < OPERATION_COUNT; operation++) {
        for (u32 step = 1, count = 1; step <= count; step++) {
            deploy(step, 3);
            struct invocation command = begin(operation);
            command.fault = fault;
            command.fault_at = step;
            (void)succeeds(command);
            count = model.step_count >= step ? step + 1 : 0;
            converge(command);
            finish(step);
        }
    }
}

START_TEST(run__killed_before_every_step)
{
    break_every_step(FAULT_KILL_BEFORE);
}
END_TEST

START_TEST(run__loses_a_reply_at_every_step)
{
    break_every_step(FAULT_CUT_AFTER);
}
END_TEST

static void disturb(struct invocation *command)
{
    struct rng *rng = &model.rng;
    u32 host = (u32)rng_range(rng, 1, HOST_COUNT - 1);
    u64 trouble = rng_range(rng, 0, 9);
    command->fault = (enum fault)rng_range(rng, FAULT_NONE, FAULT_COUNT - 1);
    command->only_at = STEP_CONNECT;
    command->fault_at = (u32)rng_range(rng, 1, 120);
    if (rng_chance(rng, 1, 2)) {
        command->only_at = command->intent.restores ? STEP_REPLACE : STEP_RESTART;
        command->fault_at = (u32)rng_range(rng, 1, 3);
    }
    command->answers_yes = rng_chance(rng, 1, 4);
    if (trouble <= 1)
        model_power(&model, host, false);
    model.hosts[ARCHIVER_HOST].is_active &= trouble != 2;
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        struct model_host *server = &model.hosts[id];
        server->data.is_corrupt |= trouble == 3 && rng_chance(rng, 2, 3);
        server->is_marked &= trouble != 4 || model_file(&server->files, "restored") != NULL ||
                             model_file(&server->files, "restoring") != NULL;
        if ((trouble == 4 || trouble == 5) && server->is_enabled && !model.is_off[id])
            (void)model_host_start(server);
    }
    write_some();
    command->left_out = 0;
    for (host = 1; host < HOST_COUNT; host++)
        command->left_out |= (u32)model.is_off[host] << host;
    command->intent.retires_password &= command->left_out == 0;
}

static void live_through(u64 seed)
{
    static const u32 sizes[] = {3, 3, 3, 5, 1, 2};
    deploy(seed, sizes[seed % ARRAY_LENGTH(sizes)]);
    for (u32 round = 0; round < 3; round++) {
        enum operation operation = (enum operation)rng_range(&model.rng, 0, OPERATION_COUNT + 2);
        struct invocation command = begin(operation < OPERATION_COUNT ? operation : RESTORE_NEWEST);
        command.intent.keeps_users = command.intent.restores && rng_chance(&model.rng, 1, 5);
        for (u32 attempt = 0; attempt < 3; attempt++) {
            disturb(&command);
            if (succeeds(command))
                break;
        }
        converge(command);
    }
    finish(seed);
}

START_TEST(run__random_histories)
{
    const char *range = getenv("DEPLOY_SEEDS");
    char *end = NULL;
    u64 first = strtoull(range != NULL ? range : "1..600", &end, 10);
    u64 last = *end != '\0' ? strtoull(end + 2, NULL, 10) : first;
    for (u64 seed = first; seed <= last; seed++)
        live_through(seed);
}
END_TEST

/* ---- apply ---- */

START_TEST(apply__puts_back_a_setting_that_stops_writes)
{
    for (enum operation operation = STOP_WRITES; operation <= REFUSED; operation++) {
        deploy(1, 3);
        ck_assert(!succeeds(begin(operation)));
        ck_assert(model_accepts_writes(&model));
        ck_assert(operation == REFUSED || strstr(error.text, "was put back") != NULL);
        for (u32 id = 1; id <= 3; id++)
            ck_assert_ptr_null(strstr(text_of(model_file(&model.hosts[id].files, CONFIG_PATH)),
                                      directory.mistake));
        finish(1);
    }
}
END_TEST

START_TEST(apply__goes_on_if_writes_failed_before)
{
    deploy(1, 3);
    struct invocation command = begin(STOP_WRITES);
    for (u32 id = 1; id <= 3; id++)
        model.hosts[id].is_active = false;
    ck_assert(!succeeds(command) && !model_accepts_writes(&model));
    directory.mistake = NULL;
    ck_assert(succeeds(begin(RELOAD)) && model_accepts_writes(&model));
    finish(1);
}
END_TEST

START_TEST(apply__never_takes_back_a_package)
{
    deploy(1, 3);
    (void)begin(STOP_WRITES);
    ck_assert(!succeeds(begin(UPGRADE)));
    ck_assert(has_printed("Nothing is put back") && has_printed("package 0.7.0, other files"));
    finish(1);
}
END_TEST

START_TEST(apply__restarts_only_with_a_majority_of_the_hosts)
{
    deploy(1, 3);
    struct invocation command = begin(RESTART);
    command.left_out = 1U << 2U | 1U << 3U;
    ck_assert(!succeeds(command) && strstr(error.text, "only 1 of 3") != NULL);
    finish(1);
}
END_TEST

START_TEST(apply__replaces_only_the_users_whose_lines_changed)
{
    deploy(1, 3);
    struct invocation command = begin(EDIT_USER);
    command.left_out = 1U << 1U;
    ck_assert(succeeds(command));
    ck_assert(has_printed("replace the user a") && !has_printed("replace the user b"));
    ck_assert(!has_printed("secret"));
    buffer_clear(&model.output);
    ck_assert(succeeds(apply)); /* the host that was skipped still has the old line */
    ck_assert(!has_printed("replace the user"));
    finish(1);
}
END_TEST

START_TEST(apply__shows_old_and_new_values_but_no_secret)
{
    struct buffer old = {0};
    struct buffer new = {0};
    struct buffer text = {0};
    buffer_append_string(&old, "cluster-id prod\nTimeout = 5\ncluster-secret one\nmaxmemory 1GiB\n"
                               "user app on >one\nnewer-key one\n");
    buffer_append_string(&new, "cluster-id 'prod' # the same\ntimeout 5\ncluster-secret two\n"
                               "slowlog-max-len 256\nmaxmemory 4\nuser app on >two\n");
    settings_describe_changes(&old, &new, &text);
    ck_assert_str_eq(text_of(&text), "cluster-secret: (hidden) -> (hidden)\n"
                                     "maxmemory: 1GiB -> 4\n"
                                     "user: app (hidden) -> app (hidden)\n"
                                     "newer-key: (hidden) -> none\n"
                                     "slowlog-max-len: 128 (default) -> 256\n");
    buffer_deinit(&old);
    buffer_deinit(&new);
    buffer_deinit(&text);
}
END_TEST

/* ---- restore ---- */

START_TEST(restore__asks_again_for_a_greater_loss_and_restarts_without_a_yes)
{
    deploy(1, 3);
    model.hosts[ARCHIVER_HOST].is_active = false;
    write_some();
    for (u32 id = 1; id <= 3; id++)
        model.hosts[id].data.is_corrupt = true;
    ck_assert(!succeeds(restore) && model.question_count == 1);
    model_settle(&model);
    ck_assert(model_accepts_writes(&model) && succeeds(apply));
    finish(1);
}
END_TEST

START_TEST(restore__another_copy_abandons_it_until_data_has_moved)
{
    for (u32 moved = 0; moved <= 1; moved++) {
        deploy(1, 3);
        struct invocation command = restore;
        struct directory copy = directory;
        command.fault = FAULT_KILL_BEFORE;
        command.only_at = STEP_REPLACE;
        command.fault_at = 1 + moved;
        ck_assert(!succeeds(command) && !succeeds(apply) && !model_host_start(&model.hosts[3]));
        command = restore;
        command.directory = &copy;
        command.intent.abandons = true;
        ck_assert_int_eq(succeeds(command), !moved);
        command.intent.abandons = false;
        ck_assert(!moved || (succeeds(command) && has_printed("Resuming")));
        ck_assert(succeeds(apply));
        finish(1);
    }
}
END_TEST

START_TEST(restore__asks_again_if_the_old_cluster_has_run_since)
{
    deploy(1, 3);
    struct invocation command = restore;
    command.fault = FAULT_KILL_AFTER;
    command.only_at = STEP_REPLACE;
    command.fault_at = 1;
    ck_assert(!succeeds(command));
    for (u32 id = 2; id <= 3; id++) {
        model.hosts[id].is_marked = false;
        ck_assert(model_host_start(&model.hosts[id]));
    }
    model_settle(&model);
    write_some();
    ck_assert(!succeeds(restore) && model.question_count == 1);
    model_settle(&model);
    ck_assert(model_accepts_writes(&model));
    finish(1);
}
END_TEST

UNIT_MAIN("deploy_model")
