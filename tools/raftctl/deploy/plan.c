/* plan.c - see plan.h. */
#include "tools/raftctl/deploy/plan.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/remote.h"

EMBEDDED(steps, "raftctl_deploy_steps");

/* Finds the next line KEY=VALUE from `*at` on, and advances that. */
static bool next_fact(const char **at, const char *key, char value[CONFIG_LINE_SIZE])
{
    char start[32];
    int size = snprintf(start, sizeof(start), "\n%s=", key);
    const char *found = *at != NULL ? strstr(*at, start) : NULL;
    value[0] = '\0';
    if (found == NULL)
        return false;
    *at = found + size;
    (void)snprintf(value, CONFIG_LINE_SIZE, "%.*s", (int)strcspn(*at, "\r\n"), *at);
    return true;
}

const char *task_fact(const struct task *task, const char *key, char value[CONFIG_LINE_SIZE])
{
    const char *at = (const char *)task->facts.data;
    (void)next_fact(&at, key, value);
    return value;
}

bool task_has(const struct task *task, const char *key)
{
    char value[CONFIG_LINE_SIZE];
    return task_fact(task, key, value)[0] != '\0';
}

bool task_changes_package(const struct task *task)
{
    return strcmp(task->order, "same") != 0;
}

static void add_reason(struct task *task, const char *reason)
{
    const char *known = overrides_text(&task->reasons);
    size_t size = strlen(reason);
    for (const char *at = known; (at = strstr(at, reason)) != NULL; at++) {
        if ((at == known || at[-1] == ' ') && (at[size] == '\0' || at[size] == ','))
            return;
    }
    buffer_append_format(&task->reasons, "%s%s", task->reasons.size > 0 ? ", " : "", reason);
    (void)overrides_text(&task->reasons);
}

static void need_restart(struct task *task, const char *reason)
{
    add_reason(task, reason);
    task->work = WORK_RESTART;
    task->changes_checks |= strncmp(reason, "http-b", 6) == 0 || strcmp(reason, "server") == 0;
}

/* What the server itself reports. That includes changes that an earlier install left pending. */
static void note_pending(struct task *task, const char *facts)
{
    char value[CONFIG_LINE_SIZE];
    while (next_fact(&facts, "pending", value)) {
        char *rest = value;
        for (const char *name; (name = strsep(&rest, ",")) != NULL;)
            need_restart(task, name + strspn(name, " "));
    }
}

/* The lines of other servers and of users are not run-time settings, but a restart would not apply
 * them either. */
static bool setting_needs_restart(const char *name)
{
    const struct config_key *key = config_find(settings_table(), name);
    return key != NULL && (key->flags & CONFIG_RUNTIME) == 0 && strcmp(name, "server") != 0 &&
           strcmp(name, "user") != 0;
}

static void decide(struct task *task)
{
    char value[CONFIG_LINE_SIZE];
    bool is_server = task->node.role == NODE_SERVER;
    if (task_has(task, "order"))
        task->order = strcmp(task_fact(task, "order", value), "older") == 0 ? "older" : "newer";
    if (!task_has(task, "active") || task_has(task, "waits")) {
        task->work = WORK_START;
        return;
    }
    if (task_has(task, "changed") || !task_has(task, "enabled") || task_changes_package(task))
        task->work = is_server && task_changes_package(task) ? WORK_RESTART : WORK_RELOAD;
    const char *const facts = (const char *)task->facts.data;
    for (const char *at = facts; next_fact(&at, "changed", value);) {
        if ((task->node.role == NODE_PROMETHEUS || task->node.role == NODE_BALANCER) &&
            !task_has(task, "installed"))
            break;
        if (is_server && (strcmp(value, "password") == 0 || strcmp(value, "token") == 0))
            need_restart(task, value[0] == 'p' ? "requirepass" : "http-token-file");
        else if (strcmp(value, "cluster.conf") != 0 || !task_has(task, "setting"))
            add_reason(task, value);
    }
    for (const char *at = facts; next_fact(&at, "setting", value);)
        (setting_needs_restart(value) ? need_restart : add_reason)(task, value);
    if (task_has(task, "moves"))
        need_restart(task, "server");
    note_pending(task, facts);
}

static enum error_code run_step(const struct plan *plan, const struct task *task, const char *step,
                                struct run_io *io, struct error *error)
{
    struct buffer script = {0};
    APPEND_EMBEDDED(&script, steps);
    buffer_append_format(&script, "%sstep %s", plan->options->force ? ": >force\n" : "", step);
    buffer_append_string(io->output, "\n");
    enum error_code code = remote_run_in_bundle(&plan->deployment->roles, &task->node,
                                                overrides_text(&script), io, error);
    (void)overrides_text(io->output);
    buffer_deinit(&script);
    return code;
}

enum error_code task_run(const struct plan *plan, struct task *task, struct error *error,
                         const char *format, ...)
{
    char step[CONFIG_LINE_SIZE];
    struct buffer output = {0};
    struct buffer errors = {0};
    struct run_io io = {.output = &output, .errors = &errors};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(step, sizeof(step), format, arguments);
    va_end(arguments);
    enum error_code code = run_step(plan, task, step, &io, error);
    if (errors.size > 0 && io.status != SSH_FAILED)
        (void)fprintf(stderr, "%s", overrides_text(&errors));
    if (code == ERROR_NONE)
        note_pending(task, overrides_text(&output));
    else if (io.status == SSH_FAILED)
        (void)error_add(error, "repeat this command once %s is reachable", task->node.bundle);
    else if (errors.size > 0) /* they were printed in full */
        (void)error_set(error, code, "stopped at %s on %s", task->node.bundle,
                        task->node.host.text);
    buffer_deinit(&output);
    buffer_deinit(&errors);
    return code;
}

enum error_code task_send_package(const struct plan *plan, struct task *task, struct error *error)
{
    static const char receive[] = "exec 9>/run/mailraft-deploy.lock; flock 9; umask 022\n"
                                  "cat >/var/cache/mailraft-deploy.deb";
    if (!task_changes_package(task))
        return ERROR_NONE;
    struct run_io io = {.input_path = plan->options->package};
    if (remote_run(&plan->deployment->roles, &task->node.host, receive, &io, error) != ERROR_NONE)
        return error_add(error, "cannot copy the package; correct that, and repeat this command");
    return task_run(plan, task, error, "prepare_package");
}

void task_print(const struct plan *plan, const struct task *task)
{
    static const char *const verbs[] = {"up to date", "skipped", "start", "reload", "restart"};
    char version[CONFIG_LINE_SIZE];
    bool restarts = task->node.role == NODE_ARCHIVER && task->work == WORK_RELOAD;
    printf("  %-11s %-15s ", task->node.bundle, task->node.host.text);
    if (task_changes_package(task) && task_fact(task, "version", version)[0] == '\0')
        printf("install %s, ", plan->version);
    else if (task_changes_package(task))
        printf("%s %s to %s, ", task->order[0] == 'o' ? "roll back" : "upgrade", version,
               plan->version);
    printf("%s", verbs[restarts ? WORK_RESTART : task->work]);
    if (task->reasons.size > 0)
        printf(" (%.*s)", (int)task->reasons.size, (const char *)task->reasons.data);
}

static bool names_node(const char *name, const struct node *node)
{
    return strcmp(name, node->bundle) == 0 || strcmp(name, node->host.text) == 0;
}

static enum error_code mark_skipped(struct plan *plan, struct error *error)
{
    for (u32 i = 0; i < plan->options->skipped_count; i++) {
        const char *name = plan->options->skipped[i];
        bool is_known = false;
        for (u32 j = 0; j < plan->count; j++) {
            if (names_node(name, &plan->tasks[j].node)) {
                plan->tasks[j].work = WORK_SKIP;
                is_known = true;
            }
        }
        if (!is_known)
            return error_set(error, ERROR_USAGE,
                             "--skip %s: expected a host of this deployment, or a name such as "
                             "server-1 or balancer",
                             name);
    }
    return ERROR_NONE;
}

static void warn_of_alterations(const struct task *task)
{
    char value[CONFIG_LINE_SIZE];
    const char *const facts = (const char *)task->facts.data;
    for (const char *at = facts; next_fact(&at, "altered", value);) {
        printf("Warning: %s on %s was changed after its last install, by hand or from an older "
               "copy of this directory",
               value, task->node.host.text);
        const char *settings = strstr(value, "cluster.conf") != NULL ? facts : NULL;
        for (const char *lead = ". It differs in "; next_fact(&settings, "setting", value);
             lead = ", ")
            printf("%s%s", lead, value);
        printf(".\n");
    }
}

static enum error_code survey(const struct plan *plan, struct task *task, struct error *error)
{
    char step[PACKAGE_VERSION_SIZE + 16];
    struct run_io io = {.output = &task->facts};
    (void)snprintf(step, sizeof(step), "survey '%s'", plan->version);
    if (run_step(plan, task, step, &io, error) == ERROR_NONE) {
        decide(task);
        warn_of_alterations(task);
        return ERROR_NONE;
    }
    (void)fprintf(stderr, "%s\n", error->text);
    if (io.status == SSH_FAILED || strstr(error->text, "sudo") != NULL)
        (void)fprintf(stderr,
                      "  To log in as another user, give --ssh \"-l USER\". If the host is down, "
                      "give --skip %s.\n",
                      task->node.host.text);
    return error->code;
}

enum error_code plan_survey(struct plan *plan, const char *parent, struct error *error)
{
    plan_deinit(plan);
    plan->count = plan->deployment->node_count;
    for (u32 i = 0; i < plan->count; i++) {
        plan->tasks[i] = (struct task){.node = plan->deployment->nodes[i], .order = "same"};
        plan->tasks[i].node.parent = parent;
    }
    if (mark_skipped(plan, error) != ERROR_NONE)
        return error->code;
    enum error_code first = ERROR_NONE;
    for (u32 i = 0; i < plan->count; i++) {
        struct task *task = &plan->tasks[i];
        enum error_code code = task->work == WORK_SKIP ? ERROR_NONE : survey(plan, task, error);
        first = first != ERROR_NONE ? first : code;
    }
    if (first != ERROR_NONE)
        return error_set(error, first,
                         "no host was changed. Correct that, and repeat this command");
    return ERROR_NONE;
}

void plan_deinit(struct plan *plan)
{
    for (u32 i = 0; i < plan->count; i++) {
        buffer_deinit(&plan->tasks[i].facts);
        buffer_deinit(&plan->tasks[i].reasons);
    }
    plan->count = 0;
}
