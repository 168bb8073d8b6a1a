/* model.c - the world in which a command runs, with its faults and the last two checks; see
 * model.h. */
#include "test/unit/deploy/model.h"

#include <stdarg.h>
#include <stdlib.h>

#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/plan.h"

/* One raftctl. */
struct process {
    struct run run;
    struct model *model;
    const struct invocation *command;
    struct hosts fenced;
    u32 step_count;
    bool is_dead;
    bool is_cut[HOST_COUNT];
    u32 exited; /* the host whose service a fault has ended; 0: none */
    bool has_announced;
    enum harm harm;
    bool is_excused; /* a host has failed since the last permission */
    struct model_data states[SLOT_COUNT];
};

void model_violate(struct model *model, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (model->violation[0] == '\0')
        (void)vsnprintf(model->violation, sizeof(model->violation), format, arguments);
    va_end(arguments);
}

/* ---- the directory ---- */

void model_revise(struct model *model, struct directory *directory)
{
    size_t size = strlen(directory->revisions);
    (void)snprintf(directory->revisions + size, sizeof(directory->revisions) - size, "%u\n",
                   ++model->revision_count);
}

void model_init(struct model *model, u64 seed, u32 server_count, struct directory *directory)
{
    u32 members = ((1U << server_count) - 1) << 1U;
    *model = (struct model){0};
    rng_init(&model->rng, seed);
    for (u32 host = 1; host < HOST_COUNT; host++)
        (void)snprintf(model->hosts[host].version, PACKAGE_VERSION_SIZE, "0.7.0");
    *directory = (struct directory){.members = members, .first_starts = members, .password = 1};
    model_revise(model, directory);
}

void model_deinit(struct model *model)
{
    for (u32 host = 0; host < HOST_COUNT; host++)
        model_host_deinit(&model->hosts[host]);
    buffer_deinit(&model->output);
}

static struct host host_named(u32 number)
{
    struct host host = {.kind = HOST_NAME};
    (void)snprintf(host.text, sizeof(host.text), "h%u", number);
    (void)snprintf(host.bracketed, sizeof(host.bracketed), "h%u", number);
    return host;
}

static u32 host_of(const struct task *task)
{
    return (u32)strtoul(task->node.host.text + 1, NULL, 10);
}

static void write_config(const struct directory *directory, bool for_balancer, struct buffer *to)
{
    buffer_clear(to);
    if (!for_balancer)
        buffer_append_format(to,
                             "cluster-id model\nslowlog-max-len %u\nhttp-bind [::]:%u\n"
                             "user a on >secret%u\nuser b on >secret%u\n%s%s",
                             directory->slowlog, 8001 + directory->http_port,
                             directory->user_lines[0], directory->user_lines[1],
                             directory->holds_level ? "hold-feature-level yes\n" : "",
                             directory->mistake != NULL ? directory->mistake : "");
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        if ((directory->members & 1U << id) != 0 && for_balancer)
            buffer_append_format(to, "    server s%u h%u:6001 port %u\n", id, id,
                                 8001 + directory->http_port);
        else if ((directory->members & 1U << id) != 0)
            buffer_append_format(to, "server %u h%u:%u client=h%u:6001\n", id, id,
                                 7001 + directory->peer_port, id);
    }
    (void)overrides_text(to);
}

static void write_bundle(const struct directory *directory, struct task *task)
{
    bool is_balancer = task->node.role == NODE_BALANCER;
    task->file_count = is_balancer ? 1 : 2;
    (void)snprintf(task->files[0].path, sizeof(task->files[0].path), "%s",
                   is_balancer ? SECTION_PATH : CONFIG_PATH);
    (void)snprintf(task->files[1].path, sizeof(task->files[1].path), PASSWORD_PATH);
    write_config(directory, is_balancer, &task->files[0].wanted);
    buffer_clear(&task->files[1].wanted);
    buffer_append_format(&task->files[1].wanted, "%u\n", directory->password);
    (void)overrides_text(&task->files[1].wanted);
    buffer_clear(&task->revisions);
    buffer_append_string(&task->revisions, directory->revisions);
    (void)overrides_text(&task->revisions);
}

static void list_tasks(struct process *process)
{
    const struct invocation *command = process->command;
    const struct directory *directory = command->directory;
    struct survey *survey = &process->run.survey;
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        const struct host host = host_named(id);
        if ((directory->members & 1U << id) == 0)
            continue;
        struct task *task = survey_add_server(survey, id, &host, STANDING_CURRENT);
        (void)snprintf(task->peer_address, ADDRESS_SIZE, "h%u:%u", id, 7001 + directory->peer_port);
        task->has_first_start = (directory->first_starts & 1U << id) != 0;
        task->joining = id == directory->successor ? JOINS_AS_SUCCESSOR : JOINS_NOT;
        task->predecessor = (server_id)__builtin_ctz(directory->leaving | 1U << 31U);
    }
    const struct node others[] = {{NODE_BALANCER, 0, "balancer", host_named(BALANCER_HOST)},
                                  {NODE_ARCHIVER, 0, "archiver", host_named(ARCHIVER_HOST)}};
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        (void)survey_add(survey, &others[i], STANDING_CURRENT);
    FOR_TASKS (task, survey) {
        write_bundle(directory, task);
        task->is_skipped = !command->intent.restores && (command->left_out & 1U << host_of(task));
    }
    for (u32 host = 1; host < HOST_COUNT; host++) {
        const struct host named = host_named(host);
        if ((directory->leaving & 1U << host) != 0)
            (void)survey_add_server(survey, host, &named, STANDING_LEAVING);
        if ((command->left_out & 1U << host) != 0)
            process->fenced.items[process->fenced.count++] = named;
    }
}

static void change_directory(struct process *process, const struct step *step, struct task *task)
{
    struct directory *directory = process->command->directory;
    if (step->kind == STEP_HOLD_LEVEL) {
        directory->holds_level = process->run.survey.intent.holds_level = true;
        model_revise(process->model, directory);
        FOR_TASKS (each, &process->run.survey) {
            if (each->standing == STANDING_CURRENT)
                write_bundle(directory, each);
        }
    } else if (task == NULL) {
        if (step->kind == STEP_FORGET_PASSWORD)
            directory->previous_password = 0;
    } else if (step->kind == STEP_KEEP_PASSWORD) {
        directory->previous_password = (u32)strtoul(text_of(&task->files[1].found), NULL, 10);
    } else if (step->kind == STEP_END_FIRST_START) {
        directory->first_starts &= ~(1U << task->node.id);
        task->has_first_start = false;
    } else if (step->kind == STEP_END_DEPARTURE) {
        directory->leaving &= ~(1U << task->node.id);
    }
}

/* ---- hosts ---- */

static void describe_state(const struct model_data *data, struct saved_state *state)
{
    *state = (struct saved_state){.exists = true, .has_changed_users = data->users > 0};
    state->head.last = (struct entry_id){.term = 1, .index = data->index};
    (void)snprintf(state->head.cluster_id, sizeof(state->head.cluster_id), "model");
    struct configuration *members = &state->head.configuration;
    members->incarnation = data->incarnation;
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        if ((data->members & 1U << id) == 0)
            continue;
        members->voters |= 1U << members->count;
        struct member *member = &members->members[members->count++];
        member->id = id;
        (void)snprintf(member->peer_address, sizeof(member->peer_address), "h%u:7001", id);
    }
}

static enum error_code take_state(struct process *process, const struct model_data *data,
                                  enum slot slot, struct error *error)
{
    if (!data->exists || data->is_corrupt)
        return error_set(error, data->exists ? ERROR_CORRUPT : ERROR_MISSING,
                         "there is no intact state");
    process->states[slot] = *data;
    describe_state(data, &process->run.survey.states[slot]);
    return ERROR_NONE;
}

static void forgive_users(struct model *model)
{
    model->users = 0;
    model->forgives_users = true;
}

/* This is when a confirmed loss happens. */
static void choose_incoming(struct process *process, const struct step *step, u32 host)
{
    struct model *model = process->model;
    struct model_data *incoming = &model->hosts[host].incoming;
    *incoming = (struct model_data){.exists = host != ARCHIVER_HOST};
    if (!step->is_seed || !process->states[SLOT_RESTORED].exists)
        return;
    *incoming = process->states[SLOT_RESTORED];
    incoming->incarnation = ++model->incarnations;
    incoming->members = process->command->directory->members;
    incoming->joined = 0;
    for (u32 id = 1; id <= LAST_SERVER; id++)
        incoming->peer_ports[id] = process->command->directory->peer_port;
    u64 reachable = 0;
    for (u32 other = 1; other <= LAST_SERVER; other++)
        reachable |= model->is_off[other] ? 0 : model->hosts[other].data.writes;
    if (process->harm != HARM_DOWNTIME)
        model->forgiven |= process->harm == HARM_LATER_WRITES ? ~incoming->writes : ~reachable;
    if (process->command->intent.keeps_users || process->harm == HARM_MISSING_WRITES)
        forgive_users(model);
}

static void check_stop(struct process *process, const struct step *step, u32 host)
{
    struct model *model = process->model;
    bool stops = step->kind == STEP_RESTART || step->kind == STEP_STOP_UNIT ||
                 step->kind == STEP_DISABLE_UNIT || (step->kind == STEP_REVERT && step->restarts);
    if (stops && !process->has_announced && !process->is_excused && model_leader(model, 0) != 0 &&
        model_leader(model, 1U << host) == 0)
        model_violate(model, "a run has stopped a majority with server %u, unannounced", host);
    model->lags[host] |= stops;
}

static enum error_code on_host(struct process *process, const struct step *step, struct task *task,
                               struct error *error)
{
    struct model *model = process->model;
    u32 number = host_of(task);
    struct model_host *host = &model->hosts[number];
    const struct model_data *data = &host->data;
    if (step->kind == STEP_LOCK && model->holders[number] != NULL)
        return error_set(error, ERROR_BUSY, "another raftctl deploy holds h%u", number);
    if (step->kind == STEP_LOCK) {
        model->holders[number] = process;
        host->has_kept = false;
    }
    if (step->kind == STEP_READ_LOG)
        task->log = (struct log_end){.is_read = true,
                                     .is_blank = data->incarnation == 0,
                                     .is_complete = !data->is_corrupt,
                                     .incarnation = data->incarnation,
                                     .last = {.term = 1, .index = data->index}};
    if (step->kind == STEP_EXPORT) {
        bool is_point =
            process->command->intent.source == SOURCE_POINT && step->slot == SLOT_RESTORED;
        return take_state(process, is_point ? &model->backup : data, step->slot, error);
    }
    if (step->kind == STEP_CHECK_ARCHIVE) {
        model_settle(model);
        if (data->incarnation != model->hosts[model_leader(model, 0)].data.incarnation)
            return error_set(error, ERROR_BUSY, "the archive is not up to date");
    }
    if (step->kind == STEP_REPLACE)
        choose_incoming(process, step, number);
    check_stop(process, step, number);
    if (step->kind == STEP_READ || step->kind == STEP_CHECK || step_changes_host(step->kind))
        return model_host_perform(host, &process->run.survey, step, task, error);
    return ERROR_NONE;
}

/* ---- the cluster ---- */

/* A cluster forms once all its servers run. */
static void found_cluster(struct process *process)
{
    struct model *model = process->model;
    const struct directory *directory = process->command->directory;
    u32 blank = 0;
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        const struct model_host *host = &model->hosts[id];
        blank |= (u32)(host->is_active && host->data.exists && host->data.incarnation == 0) << id;
    }
    if (model->incarnations == 0 && blank == directory->members)
        model->hosts[__builtin_ctz(blank)].data =
            (struct model_data){.exists = true,
                                .incarnation = ++model->incarnations,
                                .index = 1,
                                .members = blank,
                                .passwords = 1U << directory->password};
}

static enum error_code view(struct process *process, bool waits, struct error *error)
{
    struct model *model = process->model;
    const struct directory *directory = process->command->directory;
    struct cluster_view *view = &process->run.survey.cluster;
    found_cluster(process);
    if (waits)
        model_settle(model);
    u32 leader = model_leader(model, 0);
    const struct model_data *data = &model->hosts[leader].data;
    *view = (struct cluster_view){.leader = leader, .incarnation = data->incarnation};
    if (leader == 0)
        return waits ? error_set(error, ERROR_UNAVAILABLE, "no leader") : ERROR_NONE;
    u32 known = 1U << directory->password | 1U << directory->previous_password;
    FOR_TASKS (task, &process->run.survey)
        known |= task->file_count > 1 ? 1U << strtoul(text_of(&task->files[1].found), NULL, 10) : 0;
    if ((known & data->passwords) == 0)
        return error_set(error, ERROR_CONFIG, "the cluster accepts no known password");
    view->lacks_password = (data->passwords & 1U << directory->password) == 0;
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        if ((data->members & 1U << id) == 0)
            continue;
        struct member_view *member = &view->members[view->member_count++];
        *member =
            (struct member_view){.id = id,
                                 .is_voter = true,
                                 .is_healthy = model->hosts[id].is_active && !model->lags[id]};
        (void)snprintf(member->peer_address, ADDRESS_SIZE, "h%u:%u", id,
                       7001 + data->peer_ports[id]);
    }
    return ERROR_NONE;
}

static void set_users(const struct buffer *lines, struct model_data *data)
{
    for (struct setting setting = {0}; setting_next(lines, &setting);)
        data->user_lines[setting.line.words[1][0] - 'a'] =
            (u32)strtoul(setting.line.words[3] + strlen(">secret"), NULL, 10);
    data->users++;
}

static enum error_code change_cluster(struct process *process, const struct step *step,
                                      struct error *error)
{
    struct model *model = process->model;
    u32 password = 1U << process->command->directory->password;
    model_settle(model);
    u32 leader = model_leader(model, 0);
    struct model_data *data = &model->hosts[leader].data;
    if (leader == 0)
        return error_set(error, ERROR_UNAVAILABLE, "no leader");
    if (step->kind == STEP_ADD_PASSWORD || step->kind == STEP_RETIRE_PASSWORD) {
        data->passwords = password | (step->kind == STEP_ADD_PASSWORD ? data->passwords : 0);
        process->run.survey.cluster.lacks_password = false;
    }
    if (step->kind == STEP_SET_USERS) {
        set_users(step->text, data);
        model->users = data->users;
    }
    if (step->kind == STEP_MOVE_MEMBER)
        data->peer_ports[step->task->node.id] =
            (u32)strtoul(strchr(text_of(step->text), ':') + 1, NULL, 10) - 7001;
    if (step->kind == STEP_REMOVE_MEMBER) {
        u32 before = data->members;
        u32 joins = step->server != SERVER_NONE ? 1U << step->server : 0;
        if (joins != 0 && !model->hosts[step->server].is_active)
            return error_set(error, ERROR_UNAVAILABLE, "the successor is down");
        data->members = before | joins;
        data->peer_ports[step->server] = model->hosts[step->server].peer_port;
        model_commit(model, leader);
        model_settle(model);
        if (model_leader(model, 1U << step->task->node.id) == 0 && joins == 0)
            return error_set(error, ERROR_UNAVAILABLE, "the rest would be no majority");
        for (u32 id = 1; id <= LAST_SERVER; id++) {
            if (model->hosts[id].data.index == data->index)
                model->hosts[id].data.members &= ~(1U << step->task->node.id);
        }
    } else {
        model_commit(model, leader);
    }
    model_settle(model);
    return ERROR_NONE;
}

static bool balancer_reaches(const struct model *model, u32 id)
{
    const struct buffer *section = model_file(&model->hosts[BALANCER_HOST].loaded, SECTION_PATH);
    const struct buffer *config = model_file(&model->hosts[id].started, CONFIG_PATH);
    const char *bind = config != NULL ? strstr(text_of(config), "[::]:") : NULL;
    char line[64];
    if (section == NULL || bind == NULL || !model->hosts[BALANCER_HOST].is_active)
        return false;
    (void)snprintf(line, sizeof(line), "server s%u h%u:6001 port %.4s", id, id, bind + 5);
    return model->hosts[id].is_active && strstr(text_of(section), line) != NULL;
}

static bool passes(struct process *process, const struct step *step)
{
    struct model *model = process->model;
    u32 host = step->task != NULL ? host_of(step->task) : 0;
    bool found = false;
    if (step->kind == STEP_PERMIT) {
        process->is_excused = false;
        return model_leader(model, 1U << host) != 0;
    }
    if (step->kind == STEP_CHECK_SILENCE) {
        (void)snprintf(process->run.survey.stamp, STAMP_SIZE, "20270101T%06uZ",
                       ++model->stamps % 1000000);
        FOR_TASKS (task, &process->run.survey)
            found |= task->node.role == NODE_SERVER && model->hosts[host_of(task)].is_active;
        return !found;
    }
    model_settle(model);
    if (step->kind == STEP_CHECK_HEALTH || step->kind == STEP_AWAIT_SERVER)
        return model_leader(model, 0) != 0 && model->hosts[host].is_active &&
               !model_is_stranded(model, host) &&
               model->hosts[host].data.incarnation ==
                   model->hosts[model_leader(model, 0)].data.incarnation;
    for (u32 id = 1; id <= LAST_SERVER; id++)
        found |= (step->server == SERVER_NONE || step->server == id) && balancer_reaches(model, id);
    return model_accepts_writes(model) && (step->kind == STEP_CHECK_WRITE || found);
}

/* ---- steps ---- */

/* After a second question, everything may be lost. */
static enum error_code ask(struct process *process, const struct step *step, struct error *error)
{
    struct model *model = process->model;
    model->question_count += !step->is_assumed;
    if (!step->is_assumed && !process->command->answers_yes)
        return error_set(error, ERROR_USAGE, "not confirmed");
    if (strcmp(text_of(step->text), "Restore anyway?") == 0) {
        model->forgiven = UINT64_MAX;
        forgive_users(model);
    }
    process->has_announced = true;
    process->harm = step->harm;
    return ERROR_NONE;
}

static enum error_code take_effect(struct process *process, const struct step *step,
                                   struct task *task, struct error *error)
{
    enum step_kind kind = step->kind;
    if (kind <= STEP_REPLACE && task != NULL)
        return on_host(process, step, task, error);
    if (kind <= STEP_DEMOTE)
        return change_cluster(process, step, error);
    if (kind <= STEP_AWAIT_LEADER) {
        enum error_code code = view(process, kind == STEP_AWAIT_LEADER, error);
        return kind == STEP_GLANCE ? error_forgive(error, code, code) : code;
    }
    if (kind <= STEP_CHECK_SILENCE && !passes(process, step))
        return error_set(error, ERROR_UNAVAILABLE, "check %d failed", (int)kind);
    if (kind == STEP_AWAIT_SERVER)
        return view(process, true, error);
    if (kind == STEP_ASK)
        return ask(process, step, error);
    if (kind == STEP_OPEN_FILE)
        return take_state(process, &process->model->backup, SLOT_RESTORED, error);
    if (kind == STEP_WRITE_USERS) {
        struct model_data *restored = &process->states[SLOT_RESTORED];
        const struct model_data *chosen = &process->states[step->slot];
        restored->users = chosen->users;
        memmove(restored->user_lines, chosen->user_lines, sizeof(restored->user_lines));
        restored->passwords = 1U << process->command->directory->password;
    }
    change_directory(process, step, task);
    return ERROR_NONE;
}

static void cut(struct process *process, u32 host)
{
    process->is_cut[host] = true;
    if (process->model->holders[host] == process)
        process->model->holders[host] = NULL;
}

static void kill_process(struct process *process)
{
    process->is_dead = true;
    for (u32 host = 0; host < HOST_COUNT; host++)
        cut(process, host);
}

/* It is killed right after its first or second restart, which is when a server lags. */
static void run_colleague(struct process *process)
{
    struct model *model = process->model;
    struct directory copy = *process->command->directory;
    struct invocation command = *process->command;
    struct error ignored;
    command.directory = &copy;
    command.fault = FAULT_KILL_AFTER;
    command.only_at = command.intent.restores ? STEP_REPLACE : STEP_RESTART;
    command.fault_at = (u32)rng_range(&model->rng, 1, 2);
    (void)model_run(model, &command, &ignored);
}

static void strike_before(struct process *process, enum fault fault, u32 host)
{
    struct model *model = process->model;
    if (fault == FAULT_KILL_BEFORE)
        kill_process(process);
    if (fault == FAULT_CUT_BEFORE)
        cut(process, host);
    if (fault == FAULT_FULL_DISK)
        model->hosts[host].is_full = true;
    if (fault == FAULT_EXIT) {
        model->hosts[host].is_active = false;
        process->exited = host;
        process->is_excused = true;
    }
    if (fault == FAULT_COLLEAGUE)
        run_colleague(process);
    if (fault == FAULT_POWER) {
        model_power(model, (u32)rng_range(&model->rng, 1, HOST_COUNT - 1), false);
        process->is_excused = true;
    }
}

static enum error_code perform(struct run *run, const struct step *step, struct task *task,
                               struct error *error)
{
    struct process *process = run->world;
    struct model *model = process->model;
    const struct invocation *command = process->command;
    bool counts =
        command->only_at == STEP_CONNECT ? step->kind != STEP_PING : step->kind == command->only_at;
    enum fault fault =
        counts && ++process->step_count == command->fault_at ? command->fault : FAULT_NONE;
    u32 host = task != NULL ? host_of(task) : 1 + process->step_count % (HOST_COUNT - 1);
    bool needs_session = task != NULL && step->kind <= STEP_BACK_UP;
    if (counts && rng_chance(&model->rng, 1, 4))
        model_write(model);
    strike_before(process, fault, host);
    enum error_code code = ERROR_NONE;
    model->hosts[host].loses_power = fault == FAULT_CUT_AFTER;
    if (!process->is_dead && !(needs_session && (process->is_cut[host] || model->is_off[host])))
        code = take_effect(process, step, task, error);
    if (fault == FAULT_KILL_AFTER)
        kill_process(process);
    if (fault == FAULT_CUT_AFTER)
        cut(process, host);
    if (needs_session)
        task->is_connected = !process->is_cut[host] && !model->is_off[host];
    if (process->is_dead || (needs_session && !task->is_connected))
        return error_set(error, ERROR_UNAVAILABLE, "the connection is lost");
    return code;
}

/* ---- a command ---- */

static bool has_files(const struct model_files *files, const struct task *task)
{
    bool has = true;
    for (u32 i = 0; i < task->file_count; i++) {
        const struct buffer *content = model_file(files, task->files[i].path);
        has &= content != NULL && buffers_equal(content, &task->files[i].wanted);
    }
    return has;
}

static void check_host(const struct process *process, const struct task *task)
{
    struct model *model = process->model;
    const struct model_host *host = &model->hosts[host_of(task)];
    const char *version = process->run.survey.intent.version;
    const struct buffer *started = model_file(&host->started, CONFIG_PATH);
    struct buffer unapplied = {0};
    if (task->node.role == NODE_SERVER && started != NULL)
        settings_subtract(&task->files[0].wanted, started, "http-bind", &unapplied);
    bool may_keep_lines = task->node.role == NODE_BALANCER && process->command->left_out != 0;
    if (!host->is_active || !host->is_enabled || host->is_marked || unapplied.size > 0 ||
        model_file(&host->files, "restore") != NULL ||
        (!may_keep_lines && !(has_files(&host->files, task) && has_files(&host->loaded, task))) ||
        (task->node.role != NODE_BALANCER && version[0] != '\0' &&
         strcmp(host->version, version) != 0))
        model_violate(model, "status 0, but %s lacks the directory's state", task->node.bundle);
    buffer_deinit(&unapplied);
}

/* A host that has failed since its last step is not the run's fault. */
static void check_success(const struct process *process)
{
    struct model *model = process->model;
    const struct directory *directory = process->command->directory;
    const struct model_data *data = &model->hosts[model_leader(model, 0)].data;
    FOR_TASKS (task, &process->run.survey) {
        if (task->standing == STANDING_CURRENT && !model->is_off[host_of(task)] &&
            host_of(task) != process->exited &&
            (process->command->left_out & 1U << host_of(task)) == 0)
            check_host(process, task);
    }
    if (data->exists &&
        (data->members != directory->members || (data->passwords & 1U << directory->password) == 0))
        model_violate(model, "status 0, but the cluster has other members or passwords");
    if (data->exists && !model->forgives_users &&
        memcmp(data->user_lines, directory->user_lines, sizeof(data->user_lines)) != 0)
        model_violate(model, "status 0, but a user does not follow its line");
    if (data->exists && process->command->intent.restores && data->incarnation <= model->condemned)
        model_violate(model, "status 0, but the restore has not replaced the cluster");
}

static ssize_t keep_output(void *context, const char *text, size_t size)
{
    buffer_append(context, text, size);
    return (ssize_t)size;
}

enum error_code model_run(struct model *model, const struct invocation *command,
                          struct error *error)
{
    static const char *const commands[] = {"restore", "restore --before", "restore FILE"};
    struct process *process = memory_alloc_zero(1, sizeof(*process));
    struct run *run = &process->run;
    struct intent *intent = &run->survey.intent;
    process->model = model;
    process->command = command;
    run->perform = perform;
    run->world = process;
    run->out = run->complaints =
        fopencookie(&model->output, "w", (cookie_io_functions_t){.write = keep_output});
    *intent = command->intent;
    intent->directory = intent->deployment_id = intent->cluster_id = "model";
    intent->holds_level = command->directory->holds_level;
    intent->command = commands[intent->source];
    intent->fenced = &process->fenced;
    list_tasks(process);
    model->question_count = 0;
    error_clear(error);
    run_print(run, "$ %s%s%s %s, without %x, fault %d at %u\n",
              intent->restores ? intent->command : "apply", intent->abandons ? " --abandon" : "",
              intent->force ? " --force" : "", intent->version, command->left_out,
              (int)command->fault, command->fault_at);
    enum error_code code = (intent->restores ? restoration_run : rollout_run)(run, error);
    if (code == ERROR_NONE && !intent->dry_run && !intent->abandons)
        check_success(process);
    if (code == ERROR_NONE && intent->dry_run && plan_has_changes(&run->survey))
        code = error_set(error, ERROR_BUSY, "changes are pending");
    run_print(run, "status %d %s\n", error_exit_code(code), code != ERROR_NONE ? error->text : "");
    (void)fclose(run->out);
    (void)overrides_text(&model->output);
    model->step_count = process->step_count;
    kill_process(process);
    survey_deinit(&run->survey);
    memory_free(process);
    return code;
}
