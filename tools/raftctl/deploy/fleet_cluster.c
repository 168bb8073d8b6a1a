/* fleet_cluster.c - the steps that ask or change the running cluster; see fleet.h. */
#include <poll.h>
#include <stdlib.h>

#include "common/clock.h"
#include "server/settings/overrides.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/deploy/fleet.h"
#include "tools/raftctl/deploy/local.h"
#include "tools/raftctl/deploy/login.h"

enum { HEALTH_WAIT_S = 30, PROBE_WAIT_S = 30, QUICK_WAIT_S = 2, RETRY_MS = 250 };

#define RAFTCTL(...) WORDS("raftctl", "-c", "cluster.conf", __VA_ARGS__)

struct id_text {
    char text[16];
};

static struct id_text text_of_id(server_id id)
{
    struct id_text result;
    (void)snprintf(result.text, sizeof(result.text), "%u", id);
    return result;
}

/* ---- the view ---- */

static void take_view(struct fleet *fleet)
{
    static const char key[] = "\nraft_member_";
    const struct live *live = &fleet->live;
    const struct target *leader = live->leader;
    struct cluster_view *view = &fleet->run.survey.cluster;
    char value[WORD_SIZE];
    *view = (struct cluster_view){
        .lacks_password = strcmp(live->login.password, fleet->deployment->password) != 0};
    for (u32 i = 0; i < live->view.target_count; i++) {
        const struct target *target = &live->view.targets[i];
        if (!target_is_valid(target))
            continue;
        view->level = u64_max(view->level, info_number(target, "raft_feature_level"));
        u64 supported = info_number(target, "raft_feature_level_max");
        view->level_max = view->level_max != 0 ? u64_min(view->level_max, supported) : supported;
    }
    if (leader == NULL)
        return;
    view->leader = leader->answered_id;
    view->highest_id = info_number(leader, "raft_highest_id");
    view->incarnation = strtoull(info_value(leader, "raft_incarnation", value), NULL, 16);
    for (const char *at = leader->info; (at = strstr(at, key)) != NULL; at++) {
        server_id id = (server_id)strtoul(at + strlen(key), NULL, 10);
        if (id == SERVER_NONE || view->member_count == SERVERS_MAX)
            continue;
        struct member_view *member = &view->members[view->member_count++];
        *member = (struct member_view){.id = id, .is_voter = live_is_voter(live, id)};
        live_peer_address(live, id, member->peer_address);
        for (u32 i = 0; i < live->view.target_count; i++) {
            const struct target *target = &live->view.targets[i];
            member->is_healthy |=
                target->id == id && target_is_valid(target) && is_healthy_voter(target, leader);
        }
    }
}

static bool tries_password(struct live *live, const char *text)
{
    char password[CONFIG_LINE_SIZE];
    (void)snprintf(password, sizeof(password), "%.*s", (int)strcspn(text, "\r\n"), text);
    if (password[0] == '\0' || strcmp(password, live->login.password) == 0)
        return false;
    live_use_password(live, password);
    live_refresh(live);
    return !live_rejects_password(live);
}

/* With the directory's password, or else a previous one. */
static enum error_code log_in(struct fleet *fleet, struct error *error)
{
    struct live *live = &fleet->live;
    struct error ignored;
    live_use_password(live, fleet->deployment->password);
    live_refresh(live);
    if (!live_rejects_password(live))
        return ERROR_NONE;
    FOR_TASKS (task, &fleet->run.survey) {
        const struct task_file *file = task_file(task, PASSWORD_PATH);
        if (file != NULL && tries_password(live, text_of(&file->found)))
            return ERROR_NONE;
    }
    /* It may be a line that text_file_secret refuses, and that this run replaces. */
    struct buffer previous = {0};
    bool works = config_read(PREVIOUS_PASSWORD, &previous, &ignored) == ERROR_NONE &&
                 tries_password(live, overrides_text(&previous));
    buffer_deinit(&previous);
    if (works)
        return ERROR_NONE;
    return error_set(error, ERROR_CONFIG,
                     "the cluster accepts neither this directory's password nor that of its hosts. "
                     "Write the right one to the file \"password\", or see "
                     "security.md#lost-administrator-password");
}

/* The client address in the server's own line on its host, or "". */
static const char *installed_address(const struct task *task, char address[ADDRESS_SIZE])
{
    address[0] = '\0';
    for (struct setting setting = {0};
         task->has_record[RECORD_OWNER] && setting_next(&task->records[RECORD_CONFIG], &setting);) {
        if (!setting_is(&setting, "server") ||
            strtoull(setting.line.words[1], NULL, 10) != task->node.id)
            continue;
        for (size_t i = 2; i < setting.line.count; i++) {
            const char *value = config_word_value(setting.line.words[i], "client");
            if (value != NULL)
                (void)snprintf(address, ADDRESS_SIZE, "%s", value);
        }
    }
    return address;
}

static enum error_code view(struct fleet *fleet, const struct step *step, struct task *unused,
                            struct error *error)
{
    (void)unused;
    struct survey *survey = &fleet->run.survey;
    FOR_TASKS (task, survey) {
        if (task_is_member(task))
            (void)installed_address(task, fleet->live.installed_addresses[task - survey->tasks]);
    }
    enum error_code code = log_in(fleet, error);
    take_view(fleet);
    return step->kind == STEP_GLANCE ? error_forgive(error, code, code) : code;
}

/* Servers that have just started may accept any password until they have applied the log. */
static enum error_code await_leader(struct fleet *fleet, const struct step *step, struct task *task,
                                    struct error *error)
{
    (void)step, (void)task;
    struct live *live = &fleet->live;
    if ((live_await_leader(live, error) != ERROR_NONE && !live_rejects_password(live)) ||
        log_in(fleet, error) != ERROR_NONE || live_await_leader(live, error) != ERROR_NONE)
        return error->code;
    error_clear(error);
    take_view(fleet);
    return ERROR_NONE;
}

static enum error_code await_server(struct fleet *fleet, const struct step *step, struct task *task,
                                    struct error *error)
{
    (void)step;
    enum error_code code =
        live_await_server(&fleet->live, (u32)(task - fleet->run.survey.tasks), error);
    take_view(fleet);
    return code;
}

/* ---- changes ---- */

static enum error_code set_password(struct fleet *fleet, const struct step *step, struct task *task,
                                    struct error *error)
{
    (void)task;
    bool retires = step->kind == STEP_RETIRE_PASSWORD;
    if (live_set_password(&fleet->live, retires, error) != ERROR_NONE)
        return error->code;
    fleet->run.survey.cluster.lacks_password = false;
    printf(retires ? "  only the password of this directory works now\n"
                   : "  the new password works, and so does the old one\n");
    return ERROR_NONE;
}

/* A line has the classic categories, which older feature levels imply and cannot name. The user
 * default keeps the directory's password, which this run and the hosts need. */
static enum error_code set_user(struct fleet *fleet, const struct config_line *line,
                                struct error *error)
{
    const char *words[CONFIG_WORDS_MAX + 8] = {"ACL", "SETUSER", line->words[1], "reset",
                                               "classic-categories"};
    char rule[CONFIG_LINE_SIZE + 1];
    size_t count = 5;
    for (size_t i = 2; i < line->count; i++)
        words[count++] = line->words[i];
    (void)snprintf(rule, sizeof(rule), ">%s", fleet->deployment->password);
    if (strcmp(line->words[1], "default") == 0)
        words[count] = rule;
    if (fleet->run.survey.cluster.level < FEATURE_REFUSALS)
        words[4] = "reset";
    return live_ask_leader(&fleet->live, words, error);
}

static enum error_code set_users(struct fleet *fleet, const struct step *step, struct task *task,
                                 struct error *error)
{
    (void)task;
    for (struct setting setting = {0}; setting_next(step->text, &setting);) {
        if (setting.line.count < 3)
            continue;
        if (set_user(fleet, &setting.line, error) != ERROR_NONE)
            return error_add(error, "replace the user %s", setting.line.words[1]);
        printf("  the user %s is as its line says\n", setting.line.words[1]);
    }
    return ERROR_NONE;
}

static enum error_code change_member(struct fleet *fleet, const struct step *step,
                                     struct task *task, struct error *error)
{
    (void)fleet;
    const struct id_text id = text_of_id(task->node.id);
    const struct id_text successor = text_of_id(step->server);
    const char *verb = step->kind == STEP_DEMOTE ? "demote" : "remove";
    bool replaces = step->server != SERVER_NONE;
    if (local_run(RAFTCTL("member", replaces ? "replace" : verb, id.text,
                          replaces ? successor.text : NULL),
                  NULL, error) == ERROR_NONE)
        return ERROR_NONE;
    if (step->kind == STEP_DEMOTE)
        return error_add(error, "make server %s a learner again", id.text);
    return error_add(error, "server %s is still a member; correct this, and repeat the command",
                     id.text);
}

static enum error_code move_member(struct fleet *fleet, const struct step *step, struct task *task,
                                   struct error *error)
{
    const struct id_text id = text_of_id(task->node.id);
    const char *address = text_of(step->text);
    live_refresh(&fleet->live);
    if (local_run(RAFTCTL("member", "move", id.text, address), NULL, error) != ERROR_NONE)
        return error_add(error, "record the address %s of server %s", address, id.text);
    if (!task->unit.is_active)
        return ERROR_NONE;
    return live_await_address(&fleet->live, (u32)(task - fleet->run.survey.tasks), address, error);
}

/* ---- checks ---- */

static enum error_code permit(struct fleet *fleet, const struct step *step, struct task *task,
                              struct error *error)
{
    (void)step;
    const struct id_text id = text_of_id(task->node.id);
    live_refresh(&fleet->live);
    if (local_run(RAFTCTL("ok-to-stop", "--wait=30s", id.text), NULL, error) == ERROR_NONE)
        return ERROR_NONE;
    return error_add(error, "server %s needs a restart. Repeat this command once that is safe",
                     id.text);
}

static enum error_code check_write(struct fleet *fleet, const struct step *step, struct task *task,
                                   struct error *error)
{
    (void)task;
    struct live *live = &fleet->live;
    if (step->is_quick && live->leader == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "the cluster has no leader");
    if ((!step->is_quick && live_await_leader(live, error) != ERROR_NONE) ||
        live_probe(live, live->leader->address, SERVER_NONE,
                   step->is_quick ? QUICK_WAIT_S : PROBE_WAIT_S, error) != ERROR_NONE)
        return error_add(error, "the cluster accepts no write (see raftctl why)");
    return ERROR_NONE;
}

static enum error_code check_balancer(struct fleet *fleet, const struct step *step,
                                      struct task *task, struct error *error)
{
    char address[ADDRESS_SIZE];
    (void)snprintf(address, sizeof(address), "%s:6379", task->node.host.bracketed);
    if (live_probe(&fleet->live, address, step->server,
                   step->is_quick ? QUICK_WAIT_S : PROBE_WAIT_S, error) == ERROR_NONE)
        return ERROR_NONE;
    return error_add(error,
                     "the probe through %s failed. Check that this machine reaches it, and that it "
                     "reaches each server's client and HTTP ports; then repeat this command",
                     task->node.bundle);
}

/* Prints the warnings and failures. */
static enum error_code check_health(struct fleet *fleet, const struct step *step, struct task *task,
                                    struct error *error)
{
    const struct id_text id = text_of_id(task->node.id);
    const char *const *words =
        RAFTCTL("health", id.text, live_is_voter(&fleet->live, task->node.id) ? "--voter" : NULL);
    struct buffer output = {0};
    u64 deadline_ns = clock_monotonic_ns() + (step->is_quick ? 0 : HEALTH_WAIT_S * NS_PER_S);
    enum error_code code = ERROR_NONE;
    while ((code = local_run(words, &output, error)) != ERROR_NONE &&
           clock_monotonic_ns() < deadline_ns) {
        buffer_clear(&output);
        (void)poll(NULL, 0, RETRY_MS);
    }
    const char *text = overrides_text(&output);
    if (!step->is_quick && strchr(text, '\n') != strrchr(text, '\n'))
        printf("%s", text);
    buffer_deinit(&output);
    if (code == ERROR_NONE)
        return code;
    return error_set(error, ERROR_UNAVAILABLE,
                     "server %s is unhealthy. See raftctl why, and then repeat this command",
                     id.text);
}

/* Finds a server that runs outside systemd, or on a host that is fenced only for SSH. */
static enum error_code require_silence(const struct fleet *fleet,
                                       const struct configuration *members, struct error *error)
{
    for (u32 i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        struct login login = {.values = &fleet->deployment->settings.values,
                              .address = member->client_address,
                              .user = "default",
                              .password = fleet->deployment->password};
        struct error ignored;
        (void)!login_ask(&login, WORDS("PING"), NULL, &ignored);
        if (login.answered)
            return error_set(error, ERROR_BUSY, "server %u still runs at %s. Stop it", member->id,
                             member->client_address);
    }
    return ERROR_NONE;
}

static enum error_code check_silence(struct fleet *fleet, const struct step *step,
                                     struct task *unused, struct error *error)
{
    (void)step, (void)unused;
    struct survey *survey = &fleet->run.survey;
    const struct snapshot_head *head = &survey->states[SLOT_RESTORED].head;
    bool has_former = false;
    FOR_TASKS (task, survey)
        has_former |= task->standing == STANDING_FORMER;
    fleet_stamp(clock_wall_ns() / NS_PER_MS, survey->stamp);
    if (require_silence(fleet, &fleet->deployment->settings.values.configuration, error) !=
        ERROR_NONE)
        return error->code;
    return has_former && strcmp(head->cluster_id, survey->intent.cluster_id) == 0
               ? require_silence(fleet, &head->configuration, error)
               : ERROR_NONE;
}

fleet_step *const fleet_cluster_steps[STEP_KIND_COUNT] = {
    [STEP_ADD_PASSWORD] = set_password,
    [STEP_RETIRE_PASSWORD] = set_password,
    [STEP_SET_USERS] = set_users,
    [STEP_REMOVE_MEMBER] = change_member,
    [STEP_MOVE_MEMBER] = move_member,
    [STEP_DEMOTE] = change_member,
    [STEP_VIEW] = view,
    [STEP_GLANCE] = view,
    [STEP_AWAIT_LEADER] = await_leader,
    [STEP_AWAIT_SERVER] = await_server,
    [STEP_PERMIT] = permit,
    [STEP_CHECK_WRITE] = check_write,
    [STEP_CHECK_BALANCER] = check_balancer,
    [STEP_CHECK_HEALTH] = check_health,
    [STEP_CHECK_SILENCE] = check_silence,
};
