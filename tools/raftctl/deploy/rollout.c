/* rollout.c - carries out the plan of raftctl deploy apply, and puts back a change that does harm;
 * see run.h. */
#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/journal.h"
#include "tools/raftctl/deploy/plan.h"
#include "tools/raftctl/deploy/run.h"

#define UNCHANGED "no host was changed. Correct that, and repeat this command"

/* A change that can be put back. */
struct change {
    struct change *earlier;
    struct step step;      /* that undoes it */
    struct buffer section; /* a balancer's previous one */
};

struct rollout {
    struct run *run;
    struct survey *survey;
    struct change *last;
    bool is_final;            /* something was done that is never taken back */
    bool has_regression;      /* a check that passed before the run has failed */
    const struct task *moved; /* by STEP_MOVE_MEMBER; NULL: none */
    struct buffer moved_from; /* its peer address before that */
    struct buffer described;  /* the task of the current group, before its change */
};

/* ---- the survey ---- */

static enum error_code connect_all(struct run *run, struct error *error)
{
    enum error_code first = ERROR_NONE;
    FOR_TASKS (task, &run->survey) {
        struct error cause;
        if (task->is_skipped || task->standing == STANDING_FORMER ||
            run_do(run, STEP_CONNECT, task, &cause) == ERROR_NONE || task->is_optional)
            continue;
        (void)fprintf(run->complaints,
                      "%s\n  To log in as another user, give --ssh \"-l USER\". If the host is "
                      "down, give --skip %s.\n",
                      cause.text, task->node.host.text);
        first = first != ERROR_NONE ? first : cause.code;
    }
    return first != ERROR_NONE ? error_set(error, first, UNCHANGED) : ERROR_NONE;
}

static enum error_code check_hosts(struct run *run, struct error *error)
{
    enum error_code first = ERROR_NONE;
    FOR_TASKS (task, &run->survey) {
        struct error cause;
        const struct step check = {.kind = STEP_CHECK,
                                   .task = task,
                                   .with_package = task->unit.gets_newer || task->unit.gets_older};
        if (task->is_skipped || task->standing != STANDING_CURRENT ||
            run_step(run, check, &cause) == ERROR_NONE)
            continue;
        (void)fprintf(run->complaints, "%s\n", cause.text);
        first = first != ERROR_NONE ? first : cause.code;
    }
    return first != ERROR_NONE ? error_set(error, first, UNCHANGED) : ERROR_NONE;
}

/* An upgrade holds the feature level, so that it can be rolled back. */
static enum error_code examine(struct run *run, struct error *error)
{
    struct survey *survey = &run->survey;
    if (connect_all(run, error) != ERROR_NONE || run_lock_and_read(run, error) != ERROR_NONE ||
        plan_refuse_old_builds(survey, error) != ERROR_NONE ||
        (!survey->intent.restores && journal_refuse_apply(survey, error) != ERROR_NONE) ||
        check_hosts(run, error) != ERROR_NONE ||
        run_do(run, STEP_VIEW, NULL, error) != ERROR_NONE ||
        plan_refuse(survey, error) != ERROR_NONE)
        return error->code;
    if (!plan_upgrades(survey))
        return ERROR_NONE;
    survey->backs_up = true;
    FOR_TASKS (task, survey) { /* one that has the package shows that the upgrade has begun */
        if (task_is_server(task) && task->unit.has_data && !needs_of(survey, task).changes_package)
            survey->backs_up = false;
    }
    /* A cluster that is down cannot be backed up, and the package may be the cure. */
    if (survey->backs_up && survey->cluster.leader == SERVER_NONE) {
        run_print(run, "Warning: this machine finds no leader, so the upgrade takes no backup.\n");
        survey->backs_up = false;
    }
    if (survey->intent.holds_level)
        return ERROR_NONE;
    if (run_do(run, STEP_HOLD_LEVEL, NULL, error) != ERROR_NONE)
        return error->code;
    return check_hosts(run, error);
}

static void print_plan(const struct run *run)
{
    struct buffer text = {0};
    FOR_TASKS (task, &run->survey) {
        for (u32 i = 0; i < task->file_count; i++) {
            if (file_was_altered(task, &task->files[i]))
                run_print(run,
                          "Warning: %s on %s was changed after its last install, by hand or from "
                          "an older copy of this directory.\n",
                          task->files[i].path, task->node.host.text);
        }
    }
    plan_describe(&run->survey, &text);
    run_print(run, "%s", text_of(&text));
    buffer_deinit(&text);
}

static enum error_code confirm_downtime(struct run *run, struct error *error)
{
    run_print(run,
              "With fewer than three voters, the cluster is down while one of them restarts.\n");
    if (run->survey.intent.dry_run)
        return ERROR_NONE;
    if (run_ask(run, HARM_DOWNTIME, run->survey.intent.yes, "Continue?", error) != ERROR_NONE)
        return error_add(error, "to skip the question, give --yes");
    return ERROR_NONE;
}

static enum error_code announce(struct run *run, struct error *error)
{
    print_plan(run);
    FOR_TASKS (task, &run->survey) {
        if (needs_of(&run->survey, task).work == WORK_RESTART &&
            plan_costs_downtime(&run->survey, task))
            return confirm_downtime(run, error);
    }
    return ERROR_NONE;
}

/* A lost host is noticed by the first change. */
static void take_baseline(struct run *run)
{
    struct steps steps = {0};
    plan_baseline(&run->survey, &steps);
    for (u32 i = 0; i < steps.count; i++) {
        const struct step *step = &steps.items[i];
        struct error ignored;
        if (run_step(run, *step, &ignored) != ERROR_NONE)
            continue;
        if (step->task == NULL)
            run->survey.passed |= STEP_BIT(step->kind);
        else
            run->survey.tasks[step->task - run->survey.tasks].passed |=
                STEP_BIT(step->kind) | STEP_BIT(STEP_AWAIT_SERVER);
    }
    steps_deinit(&steps);
}

/* ---- putting back ---- */

/* A host keeps only a server's files from before the run, so the server has one entry. */
static void remember_change(struct rollout *rollout, const struct step *step)
{
    const struct task *task = step->task;
    enum step_kind kind = step->kind;
    rollout->is_final |= kind == STEP_UPGRADE || kind == STEP_REMOVE_MEMBER ||
                         kind == STEP_SET_USERS || kind == STEP_RETIRE_PASSWORD;
    const struct member_view *member =
        kind == STEP_MOVE_MEMBER ? survey_member(rollout->survey, task->node.id) : NULL;
    if (member != NULL) {
        rollout->moved = task;
        buffer_append_string(&rollout->moved_from, member->peer_address);
        (void)overrides_text(&rollout->moved_from);
    }
    if (kind != STEP_START && kind != STEP_RELOAD && kind != STEP_RESTART && kind != STEP_INSTALL)
        return;
    rollout->is_final |= needs_of(rollout->survey, task).is_final;
    const struct task_file *section = task_file(task, SECTION_PATH);
    if (kind == STEP_INSTALL && !balancer_serves(task))
        return;
    struct change *change = memory_alloc_zero(1, sizeof(*change));
    change->step = (struct step){.kind = kind == STEP_INSTALL ? STEP_INSTALL : STEP_REVERT,
                                 .task = task,
                                 .text = &change->section,
                                 .restarts = kind == STEP_START || kind == STEP_RESTART,
                                 .pause_s = step->pause_s};
    if (section != NULL)
        buffer_append(&change->section, section->found.data, section->found.size);
    change->earlier = rollout->last;
    rollout->last = change;
}

/* If the server may not stop, a reload still takes back the settings that need no restart. */
static enum error_code undo(struct run *run, struct step step, struct error *error)
{
    const struct survey *survey = &run->survey;
    struct error refusal;
    if (step.kind == STEP_REVERT && (step.task->done & STEP_BIT(STEP_REVERT)) != 0)
        return ERROR_NONE;
    bool accepts_downtime =
        (survey->done & STEP_BIT(STEP_ASK)) != 0 && plan_costs_downtime(survey, step.task);
    if (step.restarts && step.task->unit.is_active && !accepts_downtime &&
        (plan_require_majority(survey, &refusal) != ERROR_NONE ||
         run_do(run, STEP_PERMIT, step.task, &refusal) != ERROR_NONE)) {
        run_print(run, "  %s gets only a reload: %s\n", step.task->node.bundle, refusal.text);
        step.restarts = false;
    }
    if (run_step(run, step, error) != ERROR_NONE)
        return error->code;
    run_print(run, "  %-11s %-15s put back\n", step.task->node.bundle, step.task->node.host.text);
    if (step.restarts) /* the next one must get its own permission in any case */
        (void)!run_do(run, STEP_AWAIT_SERVER, step.task, &refusal);
    return ERROR_NONE;
}

/* After a failure, the other servers still get their files back, but none of them stops. */
static bool put_back(struct rollout *rollout)
{
    struct error failure;
    bool is_complete = true;
    run_print(rollout->run,
              "That check passed before this run. Putting the previous files back:\n");
    for (const struct change *change = rollout->last; change != NULL; change = change->earlier) {
        struct step step = change->step;
        step.restarts &= is_complete;
        if (!is_complete && (step.kind != STEP_REVERT || !run_holds_hosts(rollout->run)))
            continue;
        if (undo(rollout->run, step, &failure) != ERROR_NONE) {
            (void)fprintf(rollout->run->complaints, "%s\n", failure.text);
            is_complete = false;
        }
    }
    return is_complete;
}

/* The cluster keeps the new address only if the server listens there. */
static void move_back(struct rollout *rollout)
{
    struct run *run = rollout->run;
    const struct task *task = rollout->moved;
    struct error failure;
    if (task == NULL ||
        (task->is_connected && task->unit.is_active && !needs_of(rollout->survey, task).moves))
        return;
    const char *address = text_of(&rollout->moved_from);
    const struct step step = {.kind = STEP_MOVE_MEMBER, .task = task, .text = &rollout->moved_from};
    if (task->is_connected && run_step(run, step, &failure) == ERROR_NONE)
        run_print(run, "The cluster has the address %s for server %u again.\n", address,
                  task->node.id);
    else
        run_print(run,
                  "The cluster may have the address %s for server %u. If you give up this change, "
                  "run: raftctl member move %u %s\n",
                  task->peer_address, task->node.id, task->node.id, address);
}

static void print_hosts(const struct run *run)
{
    run_print(run, "The servers' hosts now have:\n");
    FOR_TASKS (task, &run->survey) {
        if (!task_is_server(task))
            continue;
        bool is_current = true;
        for (u32 i = 0; i < task->file_count; i++)
            is_current &= buffers_equal(&task->files[i].found, &task->files[i].wanted);
        run_print(run, "  %-11s %-15s ", task->node.bundle, task->node.host.text);
        if (!task->is_connected)
            run_print(run, "unknown\n");
        else
            run_print(run, "package %s, %s files; the server %s\n",
                      task->unit.version[0] != '\0' ? task->unit.version : "none",
                      is_current ? "this directory's" : "other",
                      task->unit.is_active ? "runs" : "is down");
    }
}

static enum error_code fail(struct rollout *rollout, struct error *error)
{
    struct run *run = rollout->run;
    struct error ignored;
    move_back(rollout);
    if (rollout->has_regression && rollout->last != NULL && rollout->is_final)
        run_print(run, "Nothing is put back, because this run has changed a package, a member, the "
                       "feature level or a credential.\n");
    else if (rollout->has_regression && rollout->last != NULL && put_back(rollout))
        (void)error_add(error, "the change was put back%s. Correct it, and repeat this command",
                        run_do(run, STEP_CHECK_WRITE, NULL, &ignored) == ERROR_NONE
                            ? ", and the cluster accepts writes"
                            : ", but writes still fail: see raftctl why");
    print_hosts(run);
    return error->code;
}

/* ---- the steps ---- */

static enum error_code require_done(const struct survey *survey, const struct task *task,
                                    struct error *error)
{
    const struct needs needs = needs_of(survey, task);
    if (needs.work <= WORK_SKIP || needs.is_cosmetic)
        return ERROR_NONE;
    return error_set(
        error, ERROR_UNAVAILABLE,
        "%s on %s %s%s. See raftctl health and its journal, and then repeat this "
        "command",
        task->node.bundle, task->node.host.text,
        needs.work == WORK_START ? "has stopped" : "still has a pending change: ", needs.reasons);
}

static void report(struct rollout *rollout, const struct task *task)
{
    /* After a reload, a server may report that it needs a restart. */
    if (needs_of(rollout->survey, task).work != WORK_RESTART)
        run_print(rollout->run, "%s: done\n", text_of(&rollout->described));
    if (task->standing == STANDING_LEAVING && !task->is_connected)
        run_print(rollout->run,
                  "    If its host returns, run there: systemctl disable --now mailraft@%u\n",
                  task->node.id);
}

static enum error_code take_step(struct rollout *rollout, struct step step, struct error *error)
{
    struct run *run = rollout->run;
    struct buffer text = {0};
    if (step.kind == STEP_ASK)
        return confirm_downtime(run, error);
    if (step.kind == STEP_RESTART && plan_require_majority(rollout->survey, error) != ERROR_NONE)
        return error->code;
    plan_text(rollout->survey, &step, &text);
    step.text = &text;
    remember_change(rollout, &step);
    enum error_code code = run_step(run, step, error);
    buffer_deinit(&text);
    u64 passed = step.task != NULL ? step.task->passed : rollout->survey->passed;
    if (step.kind == STEP_AWAIT_LEADER && (passed & STEP_BIT(STEP_CHECK_WRITE)) != 0)
        passed |= STEP_BIT(STEP_AWAIT_LEADER);
    rollout->has_regression = code != ERROR_NONE && (passed & STEP_BIT(step.kind)) != 0;
    if (code == ERROR_NONE && step.kind == STEP_RESTART)
        return require_done(rollout->survey, step.task, error);
    return code;
}

static enum error_code take_group(struct rollout *rollout, const struct steps *steps,
                                  struct error *error)
{
    u32 count = 1;
    while (count < steps->count && !steps->items[count - 1].ends_group)
        count++;
    for (u32 i = 0; i < count; i++) {
        if (steps->items[i].kind != STEP_REPORT)
            continue;
        buffer_clear(&rollout->described);
        needs_describe(rollout->survey, steps->items[i].task, &rollout->described);
    }
    for (u32 i = 0; i < count; i++) {
        if (take_step(rollout, steps->items[i], error) != ERROR_NONE)
            return error->code;
        if (steps->items[i].kind == STEP_REPORT)
            report(rollout, steps->items[i].task);
    }
    return ERROR_NONE;
}

static enum error_code change_hosts(struct rollout *rollout, struct error *error)
{
    struct steps steps = {0};
    enum error_code code = ERROR_NONE;
    run_print(rollout->run, "Applying:\n");
    do {
        steps.count = 0;
        plan_changes(rollout->survey, &steps);
    } while (steps.count > 0 && (code = take_group(rollout, &steps, error)) == ERROR_NONE);
    steps_deinit(&steps);
    FOR_TASKS (task, rollout->survey)
        code = code != ERROR_NONE ? code : require_done(rollout->survey, task, error);
    return code;
}

static enum error_code verify(struct rollout *rollout, struct error *error)
{
    static const char *const results[] = {[NODE_SERVER] = "is healthy",
                                          [NODE_BALANCER] =
                                              "passes writes and reads to every server",
                                          [NODE_ARCHIVER] = "has archived every write",
                                          [NODE_PROMETHEUS] = "scrapes every target"};
    struct steps steps = {0};
    enum error_code code = ERROR_NONE;
    run_print(rollout->run, "Checking:\n");
    plan_checks(rollout->survey, &steps);
    plan_records(rollout->survey, &steps);
    for (u32 i = 0; i < steps.count && code == ERROR_NONE; i++) {
        const struct task *task = steps.items[i].task;
        code = take_step(rollout, steps.items[i], error);
        if (steps.items[i].kind == STEP_REPORT)
            run_print(rollout->run, "  %-11s %-15s %s\n", task->node.bundle, task->node.host.text,
                      task->is_skipped ? "was skipped" : results[task->node.role]);
    }
    steps_deinit(&steps);
    return code;
}

enum error_code rollout_run(struct run *run, struct error *error)
{
    struct rollout rollout = {.run = run, .survey = &run->survey};
    if (examine(run, error) != ERROR_NONE || announce(run, error) != ERROR_NONE)
        return error->code;
    if (run->survey.intent.dry_run)
        return ERROR_NONE;
    take_baseline(run);
    bool succeeds =
        change_hosts(&rollout, error) == ERROR_NONE && verify(&rollout, error) == ERROR_NONE;
    enum error_code code = succeeds ? ERROR_NONE : fail(&rollout, error);
    while (rollout.last != NULL) {
        struct change *change = rollout.last;
        rollout.last = change->earlier;
        buffer_deinit(&change->section);
        memory_free(change);
    }
    buffer_deinit(&rollout.moved_from);
    buffer_deinit(&rollout.described);
    return code;
}
