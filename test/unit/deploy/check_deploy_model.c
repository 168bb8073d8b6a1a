/* check_deploy_model.c - raftctl deploy apply and restore on the model of model.h.
 *
 * DEPLOY_SEEDS=FIRST..LAST chooses the random histories. A failure prints the history's output. */
#include <inttypes.h>

#include "common/feature.h"
#include "server/settings/overrides.h"
#include "test/unit/deploy/model.h"
#include "test/unit/support/unit.h"
#include "tools/raftctl/deploy/restoration_plan.h"
#include "tools/raftctl/deploy/user_lines.h"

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
    MOVE,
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
    directory.peer_port += operation == MOVE;
    directory.password += operation == ROTATE;
    directory.user_lines[directory.slowlog % 2] += operation == EDIT_USER;
    command.intent.retires_password = operation == ROTATE && rng_chance(&model.rng, 1, 2);
    if (operation == UPGRADE)
        (void)snprintf(command.intent.version, PACKAGE_VERSION_SIZE, "0.7.%" PRIu64,
                       rng_range(&model.rng, 1, 9));
    if (operation == REPLACE) { /* the new host needs the package of the others */
        memcpy(command.intent.version, model.hosts[ARCHIVER_HOST].version, PACKAGE_VERSION_SIZE);
        replace_a_server();
    }
    if (operation >= STOP_WRITES && operation <= REFUSED)
        directory.mistake = operation == REFUSED ? REFUSED_SETTING : FULL_SETTING;
    if (operation > RESTORE_NEWEST)
        command.intent.source = operation == RESTORE_POINT ? SOURCE_POINT : SOURCE_FILE;
    model.condemned = model.incarnations;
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
    command.intent.retires_password = command.intent.force = false;
    directory.mistake = NULL;
    model_revise(&model, &directory);
    for (u32 host = 1; host < HOST_COUNT; host++) {
        model.hosts[host].is_full = model.hosts[host].data.is_corrupt = false;
        model_power(&model, host, true);
    }
    write_some();
    memcpy(check.intent.version, command.intent.version, PACKAGE_VERSION_SIZE);
    struct invocation next = command.intent.restores ? apply : command;
    for (u32 round = 0; round < 8 && !succeeds(next); round++) {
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
        command.intent.force = command.intent.restores && rng_chance(&model.rng, 1, 5);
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

START_TEST(apply__puts_back_the_other_hosts_if_one_fails)
{
    deploy(1, 3);
    struct invocation command = begin(RELOAD);
    command.fault = FAULT_EXIT;
    command.only_at = STEP_CHECK_HEALTH;
    command.fault_at = 3 + 2; /* that of server 2, after the three before the change */
    ck_assert(!succeeds(command));
    for (u32 id = 1; id <= 3; id++)
        ck_assert_ptr_nonnull(
            strstr(text_of(model_file(&model.hosts[id].files, CONFIG_PATH)), "slowlog-max-len 0"));
    finish(1);
}
END_TEST

START_TEST(apply__a_change_that_no_server_keeps_locks_out_no_copy)
{
    for (enum operation operation = STOP_WRITES; operation <= REFUSED; operation++) {
        deploy(1, 3);
        struct directory clone = directory;
        struct invocation colleague = apply;
        colleague.directory = &clone;
        directory.http_port += operation == REFUSED; /* the balancer is installed first */
        ck_assert(!succeeds(begin(operation)));
        clone.slowlog++;
        model_revise(&model, &clone);
        ck_assert_msg(succeeds(colleague), "%s", text_of(&model.output));
        finish(1);
    }
}
END_TEST

START_TEST(apply__every_host_refuses_an_older_copy_after_a_success)
{
    deploy(1, 3);
    struct directory clone = directory;
    struct invocation colleague = apply;
    colleague.directory = &clone;
    ck_assert(succeeds(begin(RELOAD)) && !succeeds(colleague));
    ck_assert(has_printed("balancer: this is an older") &&
              has_printed("archiver: this is an older"));
    finish(1);
}
END_TEST

START_TEST(apply__reports_an_interrupted_upgrade_without_the_package)
{
    for (u32 upgraded = 0; upgraded < 3; upgraded++) { /* servers; the archiver comes first */
        deploy(1, 3);
        directory.holds_level = true;
        ck_assert(succeeds(begin(RELOAD)));
        struct invocation command = begin(UPGRADE);
        struct invocation check = apply;
        check.intent.dry_run = true;
        command.fault = FAULT_KILL_BEFORE;
        command.only_at = STEP_RESTART;
        command.fault_at = 1 + upgraded;
        ck_assert(!succeeds(command) && succeeds(apply) && !succeeds(check));
        ck_assert(has_printed("different packages"));
        command.fault = FAULT_NONE;
        ck_assert(succeeds(command) && succeeds(check));
        finish(1);
    }
}
END_TEST

START_TEST(apply__refuses_a_small_size_without_a_unit)
{
    static const struct {
        const char *lines;
        bool is_refused;
    } cases[] = {{"max-value-bytes 64\n", true},
                 {"Max-Value-Bytes = \"512\" # KiB\n", true},
                 {"max-key-bytes 64\n", true},
                 {"max-answer-bytes 2048\n", true},
                 {"maxmemory 512\nmaxmemory-policy allkeys-lru\n", true},
                 {"max-value-bytes 64B\n", false},
                 {"max-value-bytes 65536\n", false},
                 {"max-key-bytes 512\n", false},
                 {"watch-history-bytes 0\nmax-clients 64\n", false}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        deploy(1, 3);
        directory.mistake = cases[i].lines;
        ck_assert_msg(succeeds(begin(RELOAD)) != cases[i].is_refused, "%s", cases[i].lines);
        ck_assert_int_eq(has_printed("has no unit") && !has_printed("Applying"),
                         cases[i].is_refused);
        finish(1);
    }
}
END_TEST

START_TEST(apply__keeps_a_size_without_a_unit_that_the_servers_have)
{
    struct buffer config = {0};
    deploy(1, 3);
    directory.mistake = "max-value-bytes 64\n";
    buffer_append_format(&config, "%s%s", text_of(model_file(&model.hosts[1].files, CONFIG_PATH)),
                         directory.mistake);
    for (u32 id = 1; id <= 3; id++)
        model_put(&model.hosts[id].files, CONFIG_PATH, &config);
    ck_assert(succeeds(begin(RELOAD)));
    buffer_deinit(&config);
    finish(1);
}
END_TEST

START_TEST(apply__changes_every_peer_address_while_the_cluster_serves)
{
    for (u32 stopped = 0; stopped <= 3; stopped++) {
        deploy(1, 3);
        for (u32 id = 1; id <= stopped; id++)
            model.hosts[id].is_active = false;
        ck_assert_msg(succeeds(begin(MOVE)), "%s", text_of(&model.output));
        ck_assert_int_eq(has_printed("member move"), stopped < 2);
        for (u32 id = 1; id <= 3; id++)
            ck_assert_uint_eq(model.hosts[model_leader(&model, 0)].data.peer_ports[id], 1);
        finish(1);
    }
}
END_TEST

START_TEST(apply__takes_back_the_address_of_a_server_that_does_not_start)
{
    for (u32 is_stopped = 0; is_stopped <= 1; is_stopped++) {
        deploy(1, 3);
        model.hosts[3].is_active = !is_stopped;
        directory.mistake = REFUSED_SETTING;
        ck_assert(!succeeds(begin(MOVE)) && has_printed(":7001 for server"));
        for (u32 id = 1; id <= 3; id++)
            ck_assert_uint_eq(model.hosts[model_leader(&model, 0)].data.peer_ports[id], 0);
        converge(apply);
        finish(1);
    }
}
END_TEST

START_TEST(run__refuses_old_builds_except_for_a_cold_upgrade)
{
    deploy(1, 3);
    for (u32 host = 1; host <= ARCHIVER_HOST; host++)
        (void)snprintf(model.hosts[host].version, PACKAGE_VERSION_SIZE, "0.6.0");
    const struct invocation upgrade = begin(UPGRADE);
    const struct invocation commands[] = {apply, restore, upgrade};
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
        ck_assert(!succeeds(commands[i]) && model_accepts_writes(&model));
        ck_assert_ptr_nonnull(strstr(error.text, "has release 0.6.0"));
    }
    for (u32 id = 1; id <= 3; id++)
        model.hosts[id].is_active = false;
    ck_assert(!succeeds(apply) && succeeds(upgrade));
    finish(1);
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

START_TEST(apply__knows_which_user_lines_name_channels)
{
    struct buffer lines = {0};
    struct buffer found = {0};
    buffer_append_string(&lines, "user a on ~a:* +@all\nuser b on ~* &b:*\nuser c AllChannels\n"
                                 "user d resetchannels\nuser &e on >&secret\n");
    for (struct setting setting = {0}; setting_next(&lines, &setting);) {
        if (user_line_names_channels(&setting.line))
            buffer_append_string(&found, setting.line.words[1]);
    }
    ck_assert_str_eq(overrides_text(&found), "bcd");
    buffer_deinit(&lines);
    buffer_deinit(&found);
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

START_TEST(restore__a_repeat_with_force_finishes_it)
{
    deploy(1, 3);
    model.hosts[ARCHIVER_HOST].is_active = false;
    write_some();
    struct invocation command = begin(RESTORE_NEWEST);
    command.intent.force = true;
    command.fault = FAULT_KILL_BEFORE;
    command.only_at = STEP_REPLACE;
    command.fault_at = 4; /* that of the archive, which lacks writes */
    ck_assert(!succeeds(command));
    command.fault = FAULT_NONE;
    ck_assert(succeeds(command));
    ck_assert_uint_eq(model.hosts[model_leader(&model, 0)].data.writes, model.acknowledged);
    finish(1);
}
END_TEST

START_TEST(restore__keeps_the_users_if_the_archiver_has_missed_a_restore)
{
    for (u32 serves = 0; serves <= 1; serves++) {
        deploy(1, 3);
        struct invocation command = begin(RESTORE_FILE);
        command.left_out = 1U << ARCHIVER_HOST;
        model_power(&model, ARCHIVER_HOST, false);
        ck_assert(succeeds(command));
        model_power(&model, ARCHIVER_HOST, true);
        u32 leader = model_leader(&model, 0);
        u32 users = model.users = ++model.hosts[leader].data.users;
        model_commit(&model, leader);
        for (u32 id = 1; id <= 3; id++)
            model.hosts[id].is_active = serves;
        command = begin(RESTORE_NEWEST);
        command.answers_yes = true;
        ck_assert(succeeds(command));
        ck_assert_uint_ge(model.hosts[model_leader(&model, 0)].data.users, users);
        finish(1);
    }
}
END_TEST

START_TEST(restore__is_not_advised_again_when_a_fenced_host_returns)
{
    deploy(1, 3);
    struct invocation command = begin(RESTORE_FILE);
    command.fault = FAULT_KILL_AFTER;
    command.only_at = STEP_MARK;
    command.fault_at = 3;
    ck_assert(!succeeds(command));
    model_power(&model, 3, false);
    command.fault = FAULT_NONE;
    command.left_out = 1U << 3U;
    ck_assert(succeeds(command));
    model_power(&model, 3, true);
    ck_assert(!succeeds(apply) && has_printed("--abandon") && !has_printed("begin it again"));
    converge(apply);
    finish(1);
}
END_TEST

START_TEST(restore__says_if_it_cannot_find_the_newest_users)
{
    for (u32 has_archive = 0; has_archive <= 1; has_archive++) {
        deploy(1, 3);
        for (u32 id = 1; id <= 3; id++)
            model.hosts[id].is_active = model.hosts[id].data.exists = false;
        model.hosts[ARCHIVER_HOST].is_active = false;
        model.hosts[ARCHIVER_HOST].data.exists = has_archive;
        model.hosts[ARCHIVER_HOST].data.is_corrupt = has_archive;
        model.users = 0;
        ck_assert_int_eq(succeeds(begin(RESTORE_FILE)), !has_archive);
        ck_assert(has_printed(has_archive ? "archive cannot be read" : "no server or archive has"));
        ck_assert_uint_eq(model.question_count, has_archive);
        finish(1);
    }
}
END_TEST

START_TEST(restore__keeps_a_held_level_or_says_that_it_rises)
{
    constexpr u32 held = FEATURE_OLDEST_PEER;
    static const struct {
        bool has_setting;
        u32 cluster; /* 0: it is down */
        u32 state;
        bool holds;
        const char *plan; /* NULL: it says nothing of the level */
    } cases[] = {{true, held, held, true, "is held at"},
                 {true, 0, held, true, "is held at"},
                 {true, held, held - 1, true, "is held at"},
                 {true, held - 1, held - 1, true, "level rises"},
                 {true, held, FEATURE_NEWEST, true, "level rises"},
                 {false, held, held, false, "level rises"},
                 {true, FEATURE_NEWEST, held, false, NULL},
                 {false, 0, held, false, NULL}};
    static struct survey survey = {.intent.cluster_id = "model"};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct buffer plan = {0};
        survey.intent.holds_level = cases[i].has_setting;
        survey.cluster.level = cases[i].cluster;
        survey.cluster.level_max = cases[i].cluster != 0 ? FEATURE_NEWEST : 0;
        survey.states[SLOT_RESTORED].head.configuration.feature = cases[i].state;
        restoration_describe(&survey, 0, &plan);
        bool says = strstr(text_of(&plan), cases[i].plan != NULL ? cases[i].plan : "level") != NULL;
        ck_assert_msg(restoration_holds_level(&survey) == cases[i].holds &&
                          says == (cases[i].plan != NULL),
                      "case %zu", i);
        buffer_deinit(&plan);
    }
}
END_TEST

/* The model's logs have one term. The state here ends with entry 10 of term 2, of three voters. */
START_TEST(restore__orders_logs_by_term_and_then_by_index)
{
    static const struct {
        struct entry_id last; /* of servers 1 and 2 */
        u64 term_at;
        bool is_complete;
        bool is_source;
        bool contradicts;
        bool may_lose;
    } cases[] = {
        {{.term = 2, .index = 10}, 2, true, false, false, false},
        {{.term = 2, .index = 10}, 2, false, false, false, true},
        {{.term = 1, .index = 12}, 1, true, false, false, false}, /* never committed */
        {{.term = 2, .index = 11}, 2, true, true, false, true},
        {{.term = 3, .index = 99}, 0, true, true, false, true}, /* compacted */
        {{.term = 3, .index = 11}, 3, true, true, true, true},
        {{.term = 3, .index = 9}, 0, true, true, true, true},
    };
    static struct survey survey;
    static struct saved_state state = {.exists = true, .head.last = {.term = 2, .index = 10}};
    state.head.configuration = (struct configuration){
        .incarnation = 7, .count = 3, .voters = 7, .members = {{.id = 1}, {.id = 2}, {.id = 3}}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const bool was_tried[TASKS_MAX] = {0};
        const struct log_end log = {.is_read = true,
                                    .is_complete = cases[i].is_complete,
                                    .incarnation = 7,
                                    .last = cases[i].last,
                                    .term_at = cases[i].term_at};
        struct buffer losses = {0};
        for (server_id id = 1; id <= 2; id++)
            survey_add_server(&survey, id, &(struct host){0}, STANDING_CURRENT)->log = log;
        losses_describe(&survey, &state, HARM_DOWNTIME, &losses);
        ck_assert_msg((losses_next_source(&survey, &state, 7, was_tried) != NULL) ==
                              cases[i].is_source &&
                          losses_log_contradicts(&log, &state.head) == cases[i].contradicts &&
                          (losses.size > 0) == cases[i].may_lose,
                      "case %zu", i);
        buffer_deinit(&losses);
        survey_deinit(&survey);
    }
}
END_TEST

UNIT_MAIN("deploy_model")
