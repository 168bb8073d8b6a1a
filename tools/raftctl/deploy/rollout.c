/* rollout.c - see rollout.h. */
#include "tools/raftctl/deploy/rollout.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/deploy/remote.h"

/* The hosts forget the old password, but a cluster that was down has yet to learn the new one. */
#define PREVIOUS_PASSWORD "state/previous-password"

static const struct task *end_of(const struct rollout *rollout)
{
    return rollout->plan.tasks + rollout->plan.count;
}

static void report(const struct rollout *rollout, const struct task *task)
{
    task_print(&rollout->plan, task);
    printf(": done\n");
}

static u32 position_of(const struct rollout *rollout, const struct task *task)
{
    return (u32)(task - rollout->plan.tasks);
}

static struct task *archiver_of(struct rollout *rollout)
{
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->node.role == NODE_ARCHIVER && task->work != WORK_SKIP)
            return task;
    }
    return NULL;
}

/* ---- the password ---- */

static bool tries_password(struct live *live, const char *password)
{
    if (password[0] == '\0' || strcmp(password, live->login.password) == 0)
        return false;
    live_use_password(live, password);
    live_refresh(live);
    return !live_rejects_password(live);
}

enum error_code rollout_log_in(struct rollout *rollout, bool *is_new, struct error *error)
{
    struct live *live = &rollout->live;
    char password[CONFIG_LINE_SIZE];
    live_use_password(live, live->deployment->password);
    live_refresh(live);
    *is_new = live_rejects_password(live);
    if (!*is_new)
        return ERROR_NONE;
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (tries_password(live, task_fact(task, "password", password)))
            return ERROR_NONE;
    }
    if (text_file_first_line(PREVIOUS_PASSWORD, password, sizeof(password), error) == ERROR_NONE &&
        tries_password(live, password))
        return ERROR_NONE;
    return error_set(error, ERROR_CONFIG,
                     "the cluster accepts neither this directory's password nor that of its hosts. "
                     "Write the right one to the file \"password\", or see "
                     "security.md#lost-administrator-password");
}

static enum error_code remember_password(struct rollout *rollout, struct error *error)
{
    char password[CONFIG_LINE_SIZE];
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task_fact(task, "password", password)[0] == '\0' ||
            strcmp(password, rollout->plan.deployment->password) == 0)
            continue;
        struct files files = {0};
        buffer_append_format(files_add(&files, ".", PREVIOUS_PASSWORD), "%s\n", password);
        enum error_code code = files_write(&files, error);
        files_deinit(&files);
        return code;
    }
    return ERROR_NONE;
}

static enum error_code add_password(struct rollout *rollout, struct error *error)
{
    bool is_new = false;
    if (rollout_log_in(rollout, &is_new, error) != ERROR_NONE)
        return error->code;
    if (!is_new || rollout->live.leader == NULL)
        return ERROR_NONE;
    if (live_set_password(&rollout->live, false, error) != ERROR_NONE)
        return error->code;
    printf("  the new password works, and so does the old one\n");
    return ERROR_NONE;
}

/* Servers that have just started may accept any password until they have applied the log. */
static enum error_code find_leader(struct rollout *rollout, struct error *error)
{
    struct live *live = &rollout->live;
    if (live_await_leader(live, error) != ERROR_NONE && !live_rejects_password(live))
        return error->code;
    bool is_new = false;
    if (rollout_log_in(rollout, &is_new, error) != ERROR_NONE ||
        live_await_leader(live, error) != ERROR_NONE || add_password(rollout, error) != ERROR_NONE)
        return error->code;
    error_clear(error);
    return live_await_leader(live, error);
}

static enum error_code retire_password(struct rollout *rollout, struct error *error)
{
    if (rollout->plan.options->retires_password) {
        if (live_set_password(&rollout->live, true, error) != ERROR_NONE)
            return error->code;
        printf("  only the password of this directory works now\n");
    }
    return files_remove(PREVIOUS_PASSWORD, error);
}

/* ---- before an upgrade ---- */

static enum error_code back_up(struct rollout *rollout, struct error *error)
{
    char name[PACKAGE_VERSION_SIZE + 32];
    char part[sizeof(name) + 8];
    if (!rollout->backs_up)
        return ERROR_NONE;
    (void)snprintf(name, sizeof(name), "before-%s.snap", rollout->plan.version);
    struct task *archiver = archiver_of(rollout);
    if (archiver != NULL && task_has(archiver, "active")) {
        if (task_run(&rollout->plan, archiver, error, "back_up '%s'", name) != ERROR_NONE)
            return error->code;
        printf("  backed up to %s:/var/lib/mailraft-archiver/%s\n", archiver->node.host.text, name);
        return ERROR_NONE;
    }
    (void)snprintf(part, sizeof(part), "%s.new", name);
    (void)unlink(part);
    const char *const words[] = {"raftctl", "backup", "-c", "cluster.conf", part, NULL};
    if (local_run(words, NULL, error) != ERROR_NONE || rename(part, name) != 0)
        return error_add(error, "no server was upgraded, because the backup failed");
    printf("  backed up to %s/%s\n", rollout->plan.options->directory, name);
    return ERROR_NONE;
}

/* On a server's host, the package would restart that server too. */
static enum error_code change_archiver_package(struct rollout *rollout, struct task *archiver,
                                               struct error *error)
{
    bool is_shared = task_has(archiver, "shared");
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++)
        is_shared |= task->node.role == NODE_SERVER &&
                     strcmp(task->node.host.text, archiver->node.host.text) == 0;
    if (is_shared || !task_changes_package(archiver))
        return ERROR_NONE;
    if (task_send_package(&rollout->plan, archiver, error) != ERROR_NONE)
        return error->code;
    return task_run(&rollout->plan, archiver, error, "install_package");
}

/* An older archiver cannot save what newer servers write. */
static enum error_code upgrade_archiver(struct rollout *rollout, struct error *error)
{
    struct task *archiver = archiver_of(rollout);
    if (archiver == NULL || strcmp(archiver->order, "newer") != 0 ||
        !task_has(archiver, "active") || task_has(archiver, "shared"))
        return ERROR_NONE;
    if (change_archiver_package(rollout, archiver, error) != ERROR_NONE)
        return error->code;
    printf("  %-11s %-15s upgrade to %s: done\n", archiver->node.bundle, archiver->node.host.text,
           rollout->plan.version);
    archiver->order = "same";
    return ERROR_NONE;
}

/* ---- servers ---- */

static enum error_code end_first_start(const struct task *task, struct error *error)
{
    char path[BUNDLE_NAME_SIZE + 16];
    (void)snprintf(path, sizeof(path), "%s/first-start", task->node.bundle);
    return files_remove(path, error);
}

/* A successor joins as a learner, so that its predecessor may still be running. */
static enum error_code start_servers(struct rollout *rollout, struct error *error)
{
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->node.role != NODE_SERVER || task->work == WORK_SKIP)
            continue;
        if (task->work == WORK_START) {
            bool succeeds = false;
            for (u32 i = 0; i < rollout->departure_count; i++)
                succeeds |= rollout->departures[i].successor == task->node.id;
            if (task_send_package(&rollout->plan, task, error) != ERROR_NONE ||
                task_run(&rollout->plan, task, error, "start_server %s %s", task->order,
                         succeeds ? "--learner" : "") != ERROR_NONE)
                return error->code;
            report(rollout, task);
            task->work = WORK_NONE;
            rollout->has_disturbed_scrape = true;
        } else if (task_has(task, "joins") &&
                   task_run(&rollout->plan, task, error, "finish_join") != ERROR_NONE) {
            return error->code;
        }
        if (end_first_start(task, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

static enum error_code reload_servers(struct rollout *rollout, struct error *error)
{
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->node.role != NODE_SERVER || task->work != WORK_RELOAD)
            continue;
        if (task_run(&rollout->plan, task, error, "install_files") != ERROR_NONE)
            return error->code;
        if (task->work == WORK_RELOAD)
            report(rollout, task);
    }
    return ERROR_NONE;
}

static enum error_code depart(struct rollout *rollout, const struct departure *departure,
                              struct error *error)
{
    char id[16];
    char successor[16];
    char text[PATH_MAX];
    (void)snprintf(id, sizeof(id), "%u", departure->id);
    (void)snprintf(successor, sizeof(successor), "%u", departure->successor);
    const char *const remove[] = {"raftctl", "-c", "cluster.conf", "member", "remove", id, NULL};
    const char *const replace[] = {"raftctl", "-c", "cluster.conf", "member",
                                   "replace", id,   successor,      NULL};
    if (live_await_leader(&rollout->live, error) != ERROR_NONE)
        return error->code;
    bool replaces = departure->successor != SERVER_NONE &&
                    live_is_voter(&rollout->live, departure->id) &&
                    !live_is_voter(&rollout->live, departure->successor);
    if (is_member(rollout->live.leader, departure->id) &&
        local_run(replaces ? replace : remove, NULL, error) != ERROR_NONE)
        return error_add(error, "server %s is still a member; correct this, and repeat the command",
                         id);
    (void)snprintf(text, sizeof(text),
                   "[ \"$(cat /etc/mailraft/deployment-id)\" != '%s' ] ||\n"
                   "systemctl disable --quiet --now mailraft@%s",
                   rollout->plan.deployment->id, id);
    struct error failure;
    bool is_stopped = remote_run(&rollout->plan.deployment->roles, &departure->host, text, NULL,
                                 &failure) == ERROR_NONE;
    printf("  server-%-4s %-15s remove: done\n", id, departure->host.text);
    if (!is_stopped)
        printf("    If its host returns, run there: systemctl disable --now mailraft@%s\n", id);
    (void)snprintf(text, sizeof(text), LEAVING_FILE, departure->id);
    return files_remove(text, error);
}

static enum error_code change_members(struct rollout *rollout, struct error *error)
{
    for (u32 i = 0; i < rollout->departure_count; i++) {
        if (depart(rollout, &rollout->departures[i], error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* ---- restarts ---- */

static bool is_serving_balancer(const struct task *task)
{
    return task->node.role == NODE_BALANCER && task_has(task, "active") &&
           task_has(task, "installed");
}

/* Each balancer follows the restarts, so that it always has the ports on which the servers listen.
 */
static enum error_code align_balancers(struct rollout *rollout, struct error *error)
{
    struct buffer kept = {0};
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->node.role == NODE_SERVER &&
            (task->work == WORK_SKIP || (task->work == WORK_RESTART && task->changes_checks)))
            buffer_append_format(&kept, " %u", task->node.id);
    }
    enum error_code code = ERROR_NONE;
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (code == ERROR_NONE && is_serving_balancer(task) && task->work == WORK_RELOAD)
            code = task_run(&rollout->plan, task, error, "keep_servers%s", overrides_text(&kept));
    }
    buffer_deinit(&kept);
    return code;
}

/* How long a balancer takes to give up on a server. If the server returned sooner on another port,
 * the old check would fail afterwards, and disconnect its new clients. */
static u64 balancer_patience_s(struct rollout *rollout)
{
    u64 ms = 0;
    char value[CONFIG_LINE_SIZE];
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (is_serving_balancer(task))
            ms = u64_max(ms, strtoull(task_fact(task, "patience_ms", value), NULL, 10) + 1000);
    }
    return ms / 1000;
}

static bool costs_downtime(const struct rollout *rollout, const struct task *task)
{
    return task->work == WORK_RESTART && live_is_voter(&rollout->live, task->node.id) &&
           live_voter_count(&rollout->live) < 3;
}

enum error_code rollout_confirm_downtime(struct rollout *rollout, struct error *error)
{
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (rollout->accepts_downtime || !costs_downtime(rollout, task))
            continue;
        printf("With fewer than three voters, the cluster is down while one of them restarts.\n");
        if (!rollout->plan.options->dry_run &&
            confirm(rollout->plan.options->yes, "Continue?", error) != ERROR_NONE)
            return error->code;
        rollout->accepts_downtime = true;
    }
    return ERROR_NONE;
}

static enum error_code await_permission(struct rollout *rollout, const struct task *task,
                                        struct error *error)
{
    char id[16];
    if (costs_downtime(rollout, task))
        return rollout_confirm_downtime(rollout, error);
    (void)snprintf(id, sizeof(id), "%u", task->node.id);
    const char *const words[] = {"raftctl", "-c", "cluster.conf", "ok-to-stop", "--wait=30s",
                                 id,        NULL};
    if (local_run(words, NULL, error) == ERROR_NONE)
        return ERROR_NONE;
    return error_add(error, "server %s needs a restart. Repeat this command once that is safe", id);
}

static enum error_code restart(struct rollout *rollout, struct task *task, struct error *error)
{
    const struct plan *plan = &rollout->plan;
    bool reloads = !task_changes_package(task) && !task_has(task, "moves");
    if (task_send_package(plan, task, error) != ERROR_NONE ||
        await_permission(rollout, task, error) != ERROR_NONE)
        return error->code;
    task->work = WORK_NONE;
    rollout->has_disturbed_scrape = true;
    if (task_run(plan, task, error, "restart_server %s %s %" PRIu64, task->order,
                 reloads ? "yes" : "no",
                 task->changes_checks ? balancer_patience_s(rollout) : 0) != ERROR_NONE)
        return error->code;
    if (task->work != WORK_NONE)
        return error_set(error, ERROR_UNAVAILABLE,
                         "server %u still reports a pending restart: see raftctl health",
                         task->node.id);
    if (live_await_server(&rollout->live, position_of(rollout, task), error) != ERROR_NONE ||
        (task->changes_checks && align_balancers(rollout, error) != ERROR_NONE))
        return error->code;
    for (struct task *balancer = rollout->plan.tasks; balancer < end_of(rollout); balancer++) {
        if (is_serving_balancer(balancer) &&
            rollout_probe(rollout, balancer, task->node.id, error) != ERROR_NONE)
            return error->code;
    }
    task->work = WORK_RESTART;
    report(rollout, task);
    task->work = WORK_NONE;
    return ERROR_NONE;
}

/* An unhealthy server comes first, because no other may stop. The leader comes last, so that
 * leadership moves only once. */
static u32 restart_rank(const struct rollout *rollout, const struct task *task)
{
    const struct target *target = &rollout->live.view.targets[position_of(rollout, task)];
    const struct target *leader = rollout->live.leader;
    if (leader == NULL || !target_is_valid(target) || !is_healthy_voter(target, leader))
        return 0;
    return target == leader ? 2 : 1;
}

static struct task *next_to_restart(struct rollout *rollout)
{
    struct task *next = NULL;
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->work == WORK_RESTART &&
            (next == NULL || restart_rank(rollout, task) < restart_rank(rollout, next)))
            next = task;
    }
    return next;
}

static enum error_code restart_servers(struct rollout *rollout, struct error *error)
{
    if (next_to_restart(rollout) != NULL && align_balancers(rollout, error) != ERROR_NONE)
        return error->code;
    while (next_to_restart(rollout) != NULL) {
        if (live_await_leader(&rollout->live, error) != ERROR_NONE)
            return error->code;
        struct task *next = next_to_restart(rollout); /* the order depends on the leader */
        ASSERT(next != NULL);
        if (restart(rollout, next, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* ---- the other hosts ---- */

static enum error_code install_others(struct rollout *rollout, struct error *error)
{
    if (align_balancers(rollout, error) != ERROR_NONE)
        return error->code;
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->node.role == NODE_SERVER || task->work == WORK_SKIP || task->work == WORK_NONE)
            continue;
        if (task->node.role == NODE_ARCHIVER &&
            change_archiver_package(rollout, task, error) != ERROR_NONE)
            return error->code;
        bool is_done = is_serving_balancer(task) && task_has(task, "enabled");
        if (!is_done && task_run(&rollout->plan, task, error, "install_files") != ERROR_NONE)
            return error->code;
        rollout->has_disturbed_scrape |= task->node.role == NODE_PROMETHEUS;
        report(rollout, task);
    }
    return ERROR_NONE;
}

/* Also on hosts whose files stay as they are, so that each refuses an older copy. */
static enum error_code record_revisions(struct rollout *rollout, struct error *error)
{
    for (struct task *task = rollout->plan.tasks; task < end_of(rollout); task++) {
        if (task->work == WORK_NONE && !task_has(task, "recorded") &&
            task_run(&rollout->plan, task, error, "record_only") != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

enum error_code rollout_run(struct rollout *rollout, struct error *error)
{
    static enum error_code (*const phases[])(struct rollout *, struct error *) = {
        record_revisions, remember_password, add_password,   back_up,
        upgrade_archiver, start_servers,     reload_servers, find_leader,
        change_members,   restart_servers,   install_others, retire_password};
    for (size_t i = 0; i < ARRAY_LENGTH(phases); i++) {
        if (phases[i](rollout, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}
