/* run.c - see run.h. */
#include "tools/raftctl/deploy/run.h"

#include <stdarg.h>

#include "server/settings/overrides.h"

static struct task *task_of(struct run *run, const struct task *task)
{
    return task != NULL ? &run->survey.tasks[task - run->survey.tasks] : NULL;
}

static enum error_code perform(struct run *run, const struct step *step, struct error *error)
{
    struct task *task = task_of(run, step->task);
    enum error_code code = run->perform(run, step, task, error);
    if (code == ERROR_NONE || task == NULL || task->is_connected || step->kind == STEP_CONNECT ||
        step->kind > STEP_BACK_UP)
        return code;
    if (task->is_optional)
        return error_forgive(error, code, code);
    if (step_changes_host(step->kind))
        (void)error_add(error, "the outcome of the last step on %s is unknown", task->node.bundle);
    return error_add(error, "repeat this command once %s is reachable", task->node.bundle);
}

/* A host that replies has kept its lock, and will for another minute. */
static enum error_code confirm_locks(struct run *run, struct error *error)
{
    FOR_TASKS (task, &run->survey) {
        const struct step ping = {.kind = STEP_PING, .task = task};
        if (task->is_locked && perform(run, &ping, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* The archiver may share the files and the package of a server. */
static enum error_code read_again(struct run *run, const struct task *changed, struct error *error)
{
    FOR_TASKS (task, &run->survey) {
        const struct step read = {.kind = STEP_READ, .task = task};
        bool may_share = task->node.role == NODE_ARCHIVER && changed->node.role == NODE_SERVER &&
                         (task->unit.shares_files || !task->unit.is_active);
        if (task->is_connected && (task == changed || may_share) &&
            perform(run, &read, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

enum error_code run_step(struct run *run, struct step step, struct error *error)
{
    struct task *task = task_of(run, step.task);
    ASSERT(!step_needs_locks(step.kind) || !run->survey.intent.dry_run);
    if (step_needs_locks(step.kind) && confirm_locks(run, error) != ERROR_NONE)
        return error->code;
    enum error_code code = step.kind == STEP_REPORT ? ERROR_NONE : perform(run, &step, error);
    if (code == ERROR_NONE && task != NULL)
        task->done |= STEP_BIT(step.kind);
    if (code == ERROR_NONE)
        run->survey.done |= STEP_BIT(step.kind);
    struct error later;
    if (task != NULL && step_changes_host(step.kind) && step.kind != STEP_PREPARE &&
        read_again(run, task, &later) != ERROR_NONE && code == ERROR_NONE) {
        *error = later;
        code = later.code;
    }
    return code;
}

enum error_code run_do(struct run *run, enum step_kind kind, const struct task *task,
                       struct error *error)
{
    return run_step(run, (struct step){.kind = kind, .task = task}, error);
}

enum error_code run_lock_and_read(struct run *run, struct error *error)
{
    FOR_TASKS (task, &run->survey) {
        if (!task->is_connected || task->is_locked || run->survey.intent.dry_run)
            continue;
        if (run_do(run, STEP_LOCK, task, error) != ERROR_NONE)
            return error_add(error, "no host was changed");
        task->is_locked = task->is_connected;
    }
    FOR_TASKS (task, &run->survey) {
        if (task->is_connected && run_do(run, STEP_READ, task, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

bool run_holds_hosts(const struct run *run)
{
    bool holds = true;
    FOR_TASKS (task, &run->survey)
        holds &= task->is_connected || !task->is_locked || task->is_optional;
    return holds;
}

enum error_code run_ask(struct run *run, enum harm harm, bool is_assumed, const char *question,
                        struct error *error)
{
    struct buffer text = {0};
    buffer_append_string(&text, question);
    (void)overrides_text(&text);
    enum error_code code = run_step(
        run, (struct step){.kind = STEP_ASK, .text = &text, .harm = harm, .is_assumed = is_assumed},
        error);
    buffer_deinit(&text);
    return code;
}

void run_print(const struct run *run, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vfprintf(run->out, format, arguments);
    va_end(arguments);
}
