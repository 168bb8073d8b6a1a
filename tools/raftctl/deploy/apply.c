/* apply.c - raftctl deploy apply: updates the directory, shows the plan, and carries it out. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/config_edit.h"
#include "common/memory.h"
#include "common/text_file.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/deploy/remote.h"
#include "tools/raftctl/deploy/restore.h"
#include "tools/raftctl/deploy/rollout.h"

/* Writes the bundles. A dry run writes them to `scratch`, a copy of the directory. */
static enum error_code update(const struct deploy_options *options, struct deployment *deployment,
                              const char *scratch, struct error *error)
{
    if (scratch == NULL)
        return directory_update(deployment, &options->roles, error);
    int home = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum error_code code = home >= 0 && chdir(scratch) == 0
                               ? directory_update(deployment, &options->roles, error)
                               : error_set_errno(error, ERROR_IO, errno, "enter %s", scratch);
    if (home >= 0 && (fchdir(home) != 0 || close(home) != 0))
        code = error_set_errno(error, ERROR_IO, errno, "leave %s", scratch);
    return code;
}

static bool upgrades(const struct task *task)
{
    return task->node.role == NODE_SERVER && strcmp(task->order, "newer") == 0 &&
           task_has(task, "installed");
}

/* An upgrade holds the feature level, so that it can be rolled back. */
static enum error_code survey(struct rollout *rollout, struct deployment *deployment,
                              const char *scratch, struct error *error)
{
    struct plan *plan = &rollout->plan;
    if (update(plan->options, deployment, scratch, error) != ERROR_NONE ||
        plan_survey(plan, scratch, error) != ERROR_NONE)
        return error->code;
    bool any_upgrades = false;
    bool has_begun = false;
    for (u32 i = 0; i < plan->count; i++) {
        const struct task *task = &plan->tasks[i];
        any_upgrades |= upgrades(task);
        has_begun |= task->node.role == NODE_SERVER && task_has(task, "installed") &&
                     !task_changes_package(task);
    }
    rollout->backs_up = any_upgrades && !has_begun;
    if (!any_upgrades || deployment->settings.values.server.holds_feature_level)
        return ERROR_NONE;
    config_edit(&deployment->config, "hold-feature-level", "yes");
    if (update(plan->options, deployment, scratch, error) != ERROR_NONE)
        return error->code;
    return plan_survey(plan, scratch, error);
}

static server_id successor_of(const struct plan *plan, server_id id)
{
    for (u32 i = 0; i < plan->count && plan->tasks[i].node.role == NODE_SERVER; i++) {
        char path[BUNDLE_NAME_SIZE + 8];
        char line[64];
        char wanted[64];
        struct error ignored;
        (void)snprintf(path, sizeof(path), "%s/join", plan->tasks[i].node.bundle);
        (void)snprintf(wanted, sizeof(wanted), "--replace %u", id);
        if (text_file_first_line(path, line, sizeof(line), &ignored) == ERROR_NONE &&
            strcmp(line, wanted) == 0)
            return plan->tasks[i].node.id;
    }
    return SERVER_NONE;
}

static enum error_code find_departures(struct rollout *rollout, struct error *error)
{
    const struct configuration *members = &rollout->plan.deployment->settings.values.configuration;
    glob_t found = {0};
    enum error_code code = ERROR_NONE;
    (void)glob("state/leaving-*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && i < SERVERS_MAX && code == ERROR_NONE; i++) {
        const char *path = found.gl_pathv[i];
        char line[CONFIG_LINE_SIZE];
        u64 id = 0;
        if (!quantity_parse_u64(strchr(path, '-') + 1, &id) || id > UINT32_MAX)
            continue;
        if (configuration_member(members, (server_id)id) != NULL) { /* its line is back */
            code = rollout->plan.options->dry_run ? ERROR_NONE : files_remove(path, error);
            continue;
        }
        struct departure *departure = &rollout->departures[rollout->departure_count++];
        departure->id = (server_id)id;
        departure->successor = successor_of(&rollout->plan, departure->id);
        code = text_file_first_line(path, line, sizeof(line), error);
        if (code == ERROR_NONE)
            code = host_parse(line, &departure->host, error);
    }
    globfree(&found);
    return code;
}

static enum error_code check_members(const struct rollout *rollout, struct error *error)
{
    static const char key[] = "\nraft_member_";
    const struct target *leader = rollout->live.leader;
    const struct configuration *members = &rollout->plan.deployment->settings.values.configuration;
    for (const char *at = leader->info; (at = strstr(at, key)) != NULL; at++) {
        server_id id = (server_id)strtoul(at + strlen(key), NULL, 10);
        bool is_known = id == SERVER_NONE || configuration_member(members, id) != NULL;
        for (u32 i = 0; i < rollout->departure_count; i++)
            is_known |= rollout->departures[i].id == id;
        if (!is_known)
            return error_set(error, ERROR_CONFIG,
                             "server %u is a member, but cluster.conf lacks its line. Copy that "
                             "from raftctl member list, or run raftctl member remove %u",
                             id, id);
    }
    for (u32 i = 0; i < members->count; i++) {
        const struct task *task = &rollout->plan.tasks[i];
        if (task->work != WORK_SKIP && task_has(task, "installed") &&
            !is_member(leader, task->node.id) &&
            task->node.id <= info_number(leader, "raft_highest_id"))
            return error_set(error, ERROR_CONFIG,
                             "server %u is no longer a member: run raftctl deploy remove %s %u",
                             task->node.id, rollout->plan.options->directory, task->node.id);
    }
    return ERROR_NONE;
}

/* One server at a time cannot cross releases that refuse each other. */
static enum error_code check_releases(const struct plan *plan, struct error *error)
{
    for (u32 i = 0; plan->version[0] != '\0' && i < plan->count; i++) {
        char installed[CONFIG_LINE_SIZE];
        const struct task *task = &plan->tasks[i];
        if (task->node.role != NODE_SERVER || !task_has(task, "active") ||
            task_fact(task, "version", installed)[0] == '\0')
            continue;
        if ((package_is_too_old(installed) && package_refuses_old_peers(plan->version)) ||
            (package_is_too_old(plan->version) && package_refuses_old_peers(installed)))
            return error_set(error, ERROR_MISMATCH,
                             "server %" PRIu32 " runs release %s, which cannot share a cluster "
                             "with %s. Apply the package of 0.6.0 first, or stop all servers and "
                             "repeat this command",
                             task->node.id, installed, plan->version);
    }
    return ERROR_NONE;
}

static enum error_code check_cluster(struct rollout *rollout, bool *is_new_password,
                                     struct error *error)
{
    const struct plan *plan = &rollout->plan;
    struct live *live = &rollout->live;
    if (live_init(live, plan->deployment, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0; i < plan->count && plan->tasks[i].node.role == NODE_SERVER; i++) {
        char address[CONFIG_LINE_SIZE];
        (void)snprintf(live->installed_addresses[i], ADDRESS_SIZE, "%.*s", ADDRESS_SIZE - 1,
                       task_fact(&plan->tasks[i], "client", address));
    }
    if (rollout_log_in(rollout, is_new_password, error) != ERROR_NONE ||
        find_departures(rollout, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0; plan->version[0] != '\0' && i < live->view.target_count; i++) {
        const struct target *target = &live->view.targets[i];
        u64 level = target_is_valid(target) ? info_number(target, "raft_feature_level") : 0;
        if (!package_supports_level(plan->version, level))
            return error_set(error, ERROR_MISMATCH,
                             "release %s cannot run at the cluster's feature level %" PRIu64
                             ". To go back, stop all servers, install that package on their hosts "
                             "yourself, and then restore a backup from before the upgrade",
                             plan->version, level);
    }
    /* A cluster that is down cannot be backed up, and the package may be the cure. */
    if (live->leader == NULL && rollout->backs_up) {
        printf("Warning: this machine finds no leader, so the upgrade takes no backup.\n");
        rollout->backs_up = false;
    }
    return live->leader != NULL ? check_members(rollout, error) : ERROR_NONE;
}

static void print_plan(const struct rollout *rollout, bool is_new_password)
{
    const struct plan *plan = &rollout->plan;
    printf("Plan for cluster %s:\n", plan->deployment->settings.values.cluster_id);
    if (is_new_password)
        printf("  add the new password\n");
    if (rollout->backs_up)
        printf("  back up, and hold the feature level\n");
    for (u32 i = 0; i < plan->count; i++) {
        task_print(plan, &plan->tasks[i]);
        printf("\n");
    }
    for (u32 i = 0; i < rollout->departure_count; i++) {
        const struct departure *departure = &rollout->departures[i];
        printf("  server-%-4u %-15s remove", departure->id, departure->host.text);
        if (departure->successor != SERVER_NONE)
            printf(" (server %u takes its place)", departure->successor);
        printf("\n");
    }
    if (plan->options->retires_password)
        printf("  retire every other password of the user default\n");
}

static void print_outcome(const struct rollout *rollout)
{
    const struct plan *plan = &rollout->plan;
    const struct target *leader = rollout->live.leader;
    const char *directory = plan->options->directory;
    if (plan->options->skipped_count > 0)
        printf("The skipped hosts may be out of date. When they return, repeat this command "
               "without --skip.\n");
    else
        printf("Cluster %s is up to date.\n", plan->deployment->settings.values.cluster_id);
    if (plan->deployment->roles.prometheus.text[0] == '\0')
        printf("Warning: metrics%s were neither installed nor checked. Name their host with "
               "--prometheus HOST.\n",
               plan->tasks[plan->count - 1].node.role == NODE_ARCHIVER ? "" : " and backups");
    if (live_password_count(&rollout->live) > 1)
        printf("An old password still works. Once no client uses it, run: raftctl deploy apply %s "
               "--retire-password\n",
               directory);
    if (package_is_later_release(plan->version))
        printf("Install release %s on this machine too.\n", plan->version);
    if (info_number(leader, "raft_feature_level") < info_number(leader, "raft_feature_level_max"))
        printf("The feature level is held, so the previous package can still be applied. To make "
               "the upgrade final, run in %s: raftctl upgrade\n",
               directory);
}

static enum error_code apply(struct rollout *rollout, struct deployment *deployment,
                             const char *scratch, struct error *error)
{
    const struct deploy_options *options = rollout->plan.options;
    bool is_new_password = false;
    if ((options->package != NULL &&
         package_inspect(options->package, rollout->plan.version, error) != ERROR_NONE) ||
        survey(rollout, deployment, scratch, error) != ERROR_NONE ||
        check_releases(&rollout->plan, error) != ERROR_NONE ||
        check_cluster(rollout, &is_new_password, error) != ERROR_NONE)
        return error->code;
    print_plan(rollout, is_new_password);
    if (rollout_confirm_downtime(rollout, error) != ERROR_NONE)
        return error->code;
    if (options->dry_run) {
        printf("This was a dry run: nothing has changed.\n");
        return ERROR_NONE;
    }
    printf("Applying:\n");
    if (rollout_run(rollout, error) != ERROR_NONE)
        return error->code;
    printf("Checking:\n");
    if (rollout_verify(rollout, error) != ERROR_NONE)
        return error->code;
    print_outcome(rollout);
    return ERROR_NONE;
}

enum error_code apply_run(const struct deploy_options *options, struct deployment *deployment,
                          struct error *error)
{
    static const char copy[] =
        "mkdir \"$1\" && tar --exclude='./*.snap*' -chf - . | tar -C \"$1\" -xf -";
    char scratch[] = "/tmp/raftctl-deploy-XXXXXX";
    struct error ignored;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (restore_check_finished(options, error) != ERROR_NONE ||
        directory_load(deployment, error) != ERROR_NONE)
        return error->code;
    if (options->dry_run && mkdtemp(scratch) == NULL)
        return error_set_errno(error, ERROR_IO, errno, "create %s", scratch);
    char inner[sizeof(scratch) + 8]; /* tar gives it the mode of the original */
    (void)snprintf(inner, sizeof(inner), "%s/copy", scratch);
    const char *const words[] = {"sh", "-c", copy, "sh", inner, NULL};
    struct rollout *rollout = memory_alloc_zero(1, sizeof(*rollout));
    rollout->plan.options = options;
    rollout->plan.deployment = deployment;
    enum error_code code = options->dry_run ? local_run(words, NULL, error) : ERROR_NONE;
    if (code == ERROR_NONE)
        code = apply(rollout, deployment, options->dry_run ? inner : NULL, error);
    if (options->dry_run)
        (void)!files_remove(scratch, &ignored);
    live_deinit(&rollout->live);
    plan_deinit(&rollout->plan);
    memory_free(rollout);
    return code;
}
