/* restoration.c - carries out raftctl deploy restore; see run.h, and journal.h for interruptions.
 */
#include <inttypes.h>
#include <stdlib.h>

#include "common/clock.h"
#include "tools/raftctl/deploy/plan.h"
#include "tools/raftctl/deploy/restoration_plan.h"
#include "tools/raftctl/deploy/run.h"

#define UNFINISHED "the restore is unfinished. Correct the cause, and repeat this command"

/* ---- the hosts ---- */

static bool is_fenced(const struct survey *survey, const struct task *task)
{
    const struct hosts *fenced = survey->intent.fenced;
    for (u32 i = 0; i < fenced->count; i++) {
        if (strcmp(fenced->items[i].text, task->node.host.text) == 0)
            return true;
    }
    return false;
}

/* Connects, locks and reads the hosts that were not tried yet. The data needs no balancer. */
static enum error_code reach_hosts(struct run *run, u32 *tried, struct error *error)
{
    struct survey *survey = &run->survey;
    struct buffer missing = {0};
    struct error cause = {0};
    for (; *tried < survey->count; ++*tried) {
        struct task *task = &survey->tasks[*tried];
        struct error failure;
        task->is_optional |= task->node.role == NODE_BALANCER || task->node.role == NODE_PROMETHEUS;
        if (task->standing == STANDING_LEAVING) /* the old cluster may still count on it */
            task->is_optional = false;
        if (run_do(run, STEP_CONNECT, task, &failure) == ERROR_NONE)
            continue;
        task->is_skipped = is_fenced(survey, task);
        if (!task->is_skipped && !task->is_optional) {
            buffer_append_format(&missing, ",%s", task->node.host.text);
            cause = failure;
        }
    }
    if (missing.size > 0)
        (void)error_set(error, ERROR_UNAVAILABLE,
                        "an unreachable host could keep the old cluster running (%.300s). Bring it "
                        "back, or log in as another user with --ssh \"-l USER\". If it is off or "
                        "cut off, and will stay so, add --fenced %.*s",
                        cause.text, (int)missing.size - 1, (const char *)missing.data + 1);
    buffer_deinit(&missing);
    return cause.code != ERROR_NONE ? error->code : run_lock_and_read(run, error);
}

static enum error_code add_former(struct survey *survey, server_id id, const char *address,
                                  bool is_optional, struct error *error)
{
    struct host host;
    if (host_of_address(address, &host, error) != ERROR_NONE)
        return error_add(error, "the former address of server %u", id);
    FOR_TASKS (task, survey) {
        if (task->node.id == id && strcmp(task->node.host.text, host.text) == 0)
            return ERROR_NONE;
    }
    struct task *task = survey_add_server(survey, id, &host, STANDING_FORMER);
    if (task == NULL)
        return error_set(error, ERROR_CONFIG, "the hosts name too many former servers");
    task->is_optional = is_optional;
    return ERROR_NONE;
}

static enum error_code add_named(struct survey *survey, const struct buffer *text, bool is_optional,
                                 struct error *error)
{
    for (struct setting setting = {0}; setting_next(text, &setting);) {
        if (setting_is(&setting, "server") && setting.line.count > 2 &&
            add_former(survey, (server_id)strtoul(setting.line.words[1], NULL, 10),
                       setting.line.words[2], is_optional, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* Follows the servers that the hosts' files name. A restore that is not new has marked those that
 * its journal names, and needs no others. */
static enum error_code reach_former(struct run *run, bool is_new, u32 *tried, struct error *error)
{
    struct survey *survey = &run->survey;
    do {
        if (*tried < survey->count && reach_hosts(run, tried, error) != ERROR_NONE)
            return error->code;
        for (u32 i = 0; i < *tried; i++) {
            const struct task *task = &survey->tasks[i];
            bool is_ours = task_record_is(task, RECORD_OWNER, survey->intent.deployment_id) ||
                           restoration_has_old_data(survey, task, "");
            if ((is_new && is_ours &&
                 add_named(survey, &task->records[RECORD_CONFIG], false, error) != ERROR_NONE) ||
                add_named(survey, &task->records[RECORD_JOURNAL], !is_new, error) != ERROR_NONE)
                return error->code;
        }
    } while (*tried < survey->count);
    return ERROR_NONE;
}

/* A host with data has named the current members. It may rightly lack those of an old state. */
static enum error_code add_members_of_state(struct survey *survey, struct error *error)
{
    const struct snapshot_head *head = &survey->states[SLOT_RESTORED].head;
    bool members_are_known = false;
    if (strcmp(head->cluster_id, survey->intent.cluster_id) != 0)
        return ERROR_NONE;
    FOR_TASKS (task, survey)
        members_are_known |= restoration_has_old_data(survey, task, "");
    for (u32 i = 0; i < head->configuration.count; i++) {
        const struct member *member = &head->configuration.members[i];
        if ((survey_server(survey, member->id) != NULL || !members_are_known) &&
            add_former(survey, member->id, member->peer_address, false, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

static enum error_code check_targets(struct run *run, struct error *error)
{
    u32 count = 0;
    u32 reachable = 0;
    FOR_TASKS (task, &run->survey) {
        count += task_is_member(task);
        reachable += task_is_server(task);
        if (task_is_server(task) && !run->survey.intent.abandons &&
            run_do(run, STEP_CHECK, task, error) != ERROR_NONE)
            return error->code;
    }
    if (2 * reachable > count)
        return ERROR_NONE;
    return error_set(error, ERROR_UNAVAILABLE,
                     "only %u of the %u servers can be reached, which is no majority. Write the "
                     "addresses of new hosts in cluster.conf",
                     reachable, count);
}

/* ---- steps ---- */

/* Each host's journal gets its own part. NULL removes it. */
static enum error_code write_journal(struct run *run, const struct task *task,
                                     const struct journal *shared, struct error *error)
{
    struct buffer text = {0};
    if (shared != NULL) {
        struct journal own = *shared;
        const struct journal earlier = journal_of(task);
        own.was_running = task->unit.is_active ||
                          (earlier.was_running && !journal_has_moved(task, earlier.stamp));
        own.last = task->log.last;
        journal_write(&run->survey, &own, &text);
    }
    enum error_code code =
        run_step(run, (struct step){.kind = STEP_JOURNAL, .task = task, .text = &text}, error);
    buffer_deinit(&text);
    return code;
}

/* Consumes the steps. */
static enum error_code take_steps(struct run *run, struct steps *steps,
                                  const struct journal *journal, struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; i < steps->count && code == ERROR_NONE; i++) {
        const struct step *step = &steps->items[i];
        const struct task *task = step->task;
        bool stops = step->kind == STEP_STOP_UNIT && task->unit.is_active;
        code = step->kind == STEP_JOURNAL ? write_journal(run, task, journal, error)
                                          : run_step(run, *step, error);
        if (code == ERROR_NONE && (stops || step->kind == STEP_START_UNIT))
            run_print(run, "%s (%s): %s\n", task->node.bundle, task->node.host.text,
                      stops ? "stopped" : "started");
    }
    steps_deinit(steps);
    return code;
}

static enum error_code stop_servers(struct run *run, const struct journal *journal,
                                    struct error *error)
{
    struct steps steps = {0};
    restoration_plan_stop(&run->survey, journal->stamp, &steps);
    return take_steps(run, &steps, journal, error);
}

static enum error_code abandon(struct run *run, struct error *error)
{
    struct steps steps = {0};
    restoration_plan_abandon(&run->survey, &steps);
    return take_steps(run, &steps, NULL, error);
}

/* A log that cannot be read is judged later. */
static enum error_code read_logs(struct run *run, const char *stamp, u64 index, struct error *error)
{
    FOR_TASKS (task, &run->survey) {
        const struct step step = {.kind = STEP_READ_LOG, .task = task, .index = index};
        if (restoration_has_old_data(&run->survey, task, stamp) &&
            run_step(run, step, error) != ERROR_NONE && !run_holds_hosts(run))
            return error->code;
    }
    error_clear(error);
    return ERROR_NONE;
}

static void print_state(const struct run *run, const char *label)
{
    struct buffer text = {0};
    restoration_describe_state(label, &run->survey.states[SLOT_RESTORED],
                               clock_wall_ns() / NS_PER_MS, &text);
    run_print(run, "%s", text_of(&text));
    buffer_deinit(&text);
}

/* ---- the state ---- */

static enum error_code export(struct run *run, const struct task *task, enum slot slot,
                              struct error *error)
{
    return run_step(run, (struct step){.kind = STEP_EXPORT, .task = task, .slot = slot}, error);
}

static enum error_code fetch(struct run *run, struct error *error)
{
    const struct task *archiver = survey_archiver(&run->survey);
    if (run->survey.intent.source == SOURCE_FILE)
        return run_do(run, STEP_OPEN_FILE, NULL, error);
    if (archiver == NULL)
        return error_set(error, ERROR_MISSING,
                         "the archiver's host is unknown or fenced. Give --archiver HOST, or the "
                         "backup file to restore");
    if (export(run, archiver, SLOT_RESTORED, error) != ERROR_NONE)
        return error_add(error, "read the archive");
    return ERROR_NONE;
}

/* Replaces the slot's state with that of the newest server that can give a later one. */
static enum error_code take_from_servers(struct run *run, enum slot slot, u64 incarnation,
                                         struct error *error)
{
    struct survey *survey = &run->survey;
    const struct saved_state *state = &survey->states[slot];
    bool was_tried[TASKS_MAX] = {0};
    FOR_TASKS (task, survey)
        was_tried[task - survey->tasks] =
            state->exists && losses_log_contradicts(&task->log, &state->head);
    const struct task *source = NULL;
    while ((source = losses_next_source(survey, state, incarnation, was_tried)) != NULL) {
        was_tried[source - survey->tasks] = true;
        if (export(run, source, slot, error) != ERROR_NONE && !run_holds_hosts(run))
            return error->code;
        if (error->code != ERROR_NONE)
            run_print(run, "Warning: server %u cannot give its state: %s\n", source->node.id,
                      error->text);
        else if (slot == SLOT_RESTORED)
            run_print(run, "%s (%s): its log continues the archive through entry %" PRIu64 "\n",
                      source->node.bundle, source->node.host.text, state->head.last.index);
        error_clear(error);
    }
    return ERROR_NONE;
}

/* --yes confirms only the printed plan. */
static enum error_code ask_again(struct run *run, const char *loss, const struct buffer *causes,
                                 struct error *error)
{
    if (causes->size == 0)
        return ERROR_NONE;
    run_print(run, "Warning: %s, which is more than the plan said:\n%.*s", loss, (int)causes->size,
              (const char *)causes->data);
    if (run_ask(run, HARM_LATER_WRITES, false, "Restore anyway?", error) != ERROR_NONE)
        return error_add(error, "this loss needs an answer of its own, even with --yes");
    return ERROR_NONE;
}

/* The archiver polls, and may have been down, so the servers have later writes. */
static enum error_code choose_newest(struct run *run, enum harm promise, struct error *error)
{
    const struct saved_state *state = &run->survey.states[SLOT_RESTORED];
    struct buffer causes = {0};
    if (fetch(run, error) != ERROR_NONE ||
        read_logs(run, "", state->head.last.index, error) != ERROR_NONE ||
        take_from_servers(run, SLOT_RESTORED, state->head.configuration.incarnation, error) !=
            ERROR_NONE)
        return error->code;
    print_state(run, "Restoring");
    losses_describe(&run->survey, state, promise, &causes);
    enum error_code code =
        ask_again(run, "acknowledged writes after that state may be lost", &causes, error);
    buffer_deinit(&causes);
    return code;
}

/* Fills SLOT_NEWEST. The archive is read only if the servers do not suffice. */
static enum error_code fetch_users(struct run *run, struct buffer *causes, struct error *error)
{
    struct survey *survey = &run->survey;
    struct saved_state *newest = &survey->states[SLOT_NEWEST];
    const struct task *archiver = survey_archiver(survey);
    u64 incarnation = losses_common_incarnation(survey);
    struct error unread = {0};
    if (take_from_servers(run, SLOT_NEWEST, incarnation, error) != ERROR_NONE)
        return error->code;
    losses_describe(survey, newest, HARM_DOWNTIME, causes);
    if (causes->size > 0 && archiver != NULL) {
        if (export(run, archiver, SLOT_NEWEST, error) != ERROR_NONE && !run_holds_hosts(run))
            return error->code;
        unread = *error;
        error_clear(error);
        newest->exists &= incarnation == 0 || newest->head.configuration.incarnation == incarnation;
        if (take_from_servers(run, SLOT_NEWEST, incarnation, error) != ERROR_NONE)
            return error->code;
    }
    buffer_clear(causes);
    losses_describe(survey, newest, HARM_MISSING_WRITES, causes);
    if (unread.code != ERROR_NONE && unread.code != ERROR_MISSING)
        buffer_append_format(causes, "  The archive cannot be read: %s\n", unread.text);
    return ERROR_NONE;
}

/* A cluster that was created anew under the same name, and has changed no user, is not the same. */
static bool has_later_users(const struct saved_state *newest, const struct saved_state *restored)
{
    if (!newest->exists)
        return false;
    if (newest->head.configuration.incarnation != restored->head.configuration.incarnation)
        return newest->has_changed_users;
    return newest->head.last.index > restored->head.last.index;
}

static enum error_code choose_users(struct run *run, enum slot *slot, struct error *error)
{
    const struct saved_state *states = run->survey.states;
    struct buffer causes = {0};
    FOR_TASKS (task, &run->survey) /* that was read for another state's last entry */
        task->log.term_at = 0;
    enum error_code code = fetch_users(run, &causes, error);
    if (code == ERROR_NONE &&
        ask_again(run, "users may get back passwords and rights that were withdrawn", &causes,
                  error) != ERROR_NONE)
        code = error_add(error, "to accept the users of that state, give --keep-users backup");
    if (code == ERROR_NONE && !states[SLOT_NEWEST].exists)
        run_print(run, "Warning: no server or archive has a later state, so the users get the "
                       "passwords and rights of the restored one.\n");
    buffer_deinit(&causes);
    if (has_later_users(&states[SLOT_NEWEST], &states[SLOT_RESTORED]))
        *slot = SLOT_NEWEST;
    return code;
}

/* Stops the cluster, chooses the state, and writes the journals. No data moves. */
static enum error_code prepare(struct run *run, enum harm promise, struct journal *journal,
                               struct error *error)
{
    struct survey *survey = &run->survey;
    struct step users = {.kind = STEP_WRITE_USERS, .slot = SLOT_RESTORED};
    (void)snprintf(journal->command, sizeof(journal->command), "%s", survey->intent.command);
    if (stop_servers(run, journal, error) != ERROR_NONE ||
        run_do(run, STEP_CHECK_SILENCE, NULL, error) != ERROR_NONE ||
        (survey->intent.source == SOURCE_NEWEST ? choose_newest(run, promise, error)
                                                : read_logs(run, "", 0, error)) != ERROR_NONE ||
        (restoration_takes_users(survey) && choose_users(run, &users.slot, error) != ERROR_NONE) ||
        run_step(run, users, error) != ERROR_NONE)
        return error->code;
    *journal = restoration_choose(survey);
    FOR_TASKS (task, survey) {
        if (restoration_concerns(survey, task) &&
            write_journal(run, task, journal, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* ---- the new cluster ---- */

static void print_what_remains(const struct run *run)
{
    FOR_TASKS (task, &run->survey) {
        if (task_is_member(task) && task->is_skipped)
            run_print(run,
                      "Server %u is a member of the new cluster, but has none of its data. Replace "
                      "it, or when its host returns, follow "
                      "runbooks.md#a-data-directory-is-lost-or-stale, but skip the readmission\n",
                      task->node.id);
    }
    if (survey_archiver(&run->survey) == NULL)
        run_print(run, "Warning: no archiver was restarted. An existing one needs a new archive: "
                       "see runbooks.md#restore-by-hand\n");
    run_print(
        run, "The data is restored. Delete what was moved aside once you have checked the data.\n");
}

/* The journals stay through the final apply, so that a repeat does not restore again. */
static enum error_code converge(struct run *run, struct error *error)
{
    struct survey *survey = &run->survey;
    bool was_optional[TASKS_MAX] = {0};
    survey->intent.yes = true;
    survey->done = 0;
    FOR_TASKS (task, survey) {
        was_optional[task - survey->tasks] = task->is_optional;
        task->is_optional = task->standing != STANDING_CURRENT;
        task->done = 0;
    }
    struct error failure = {0};
    enum error_code code = rollout_run(run, &failure);
    if (code != ERROR_NONE)
        (void)fprintf(run->complaints, "raftctl deploy apply: %s\n", failure.text);
    FOR_TASKS (task, survey)
        task->is_optional |= was_optional[task - survey->tasks] || task->node.role != NODE_SERVER;
    FOR_TASKS (task, survey) {
        if (task->node.role == NODE_SERVER && task->has_record[RECORD_JOURNAL] &&
            write_journal(run, task, NULL, error) != ERROR_NONE)
            return error_add(error, UNFINISHED);
    }
    print_what_remains(run);
    if (code == ERROR_NONE)
        return code;
    return error_set(error, code,
                     "the data is restored, and only the final apply failed. Do not restore again: "
                     "correct the cause, and run raftctl deploy apply");
}

static enum error_code replace(struct run *run, const struct journal *journal, struct error *error)
{
    struct steps steps = {0};
    memcpy(run->survey.stamp, journal->stamp, STAMP_SIZE);
    restoration_plan_replace(&run->survey, journal, &steps);
    return take_steps(run, &steps, journal, error);
}

/* After a failure, restarts what was stopped, unless data may have moved. */
static enum error_code retreat(struct run *run, struct error *error)
{
    struct error failure;
    if (!run_holds_hosts(run) || journal_in_force(&run->survey) != NULL)
        return error_add(error, UNFINISHED);
    if (abandon(run, &failure) == ERROR_NONE)
        return error_add(error, "no data has changed, and the servers that were stopped run again. "
                                "Correct the cause, and repeat this command");
    (void)fprintf(run->complaints, "%s\n", failure.text);
    return error_add(error, "no data has changed. Repeat this command, or give it --abandon");
}

static enum error_code begin(struct run *run, u32 *tried, struct error *error)
{
    struct survey *survey = &run->survey;
    struct buffer plan = {0};
    struct journal journal = {0};
    if (reach_former(run, true, tried, error) != ERROR_NONE || fetch(run, error) != ERROR_NONE ||
        add_members_of_state(survey, error) != ERROR_NONE ||
        reach_former(run, true, tried, error) != ERROR_NONE ||
        run_do(run, STEP_GLANCE, NULL, error) != ERROR_NONE)
        return error->code;
    enum harm promise = restoration_promise(survey);
    restoration_describe(survey, clock_wall_ns() / NS_PER_MS, &plan);
    run_print(run, "%s", text_of(&plan));
    buffer_deinit(&plan);
    if (run_ask(run, promise, survey->intent.yes, "Stop the cluster and restore this state?",
                error) != ERROR_NONE)
        return error_add(error, "to skip the question, give --yes");
    if (prepare(run, promise, &journal, error) != ERROR_NONE ||
        replace(run, &journal, error) != ERROR_NONE)
        return retreat(run, error);
    return converge(run, error);
}

/* ---- an unfinished restore ---- */

/* Without the seed, the state is only in a cluster that has started. */
static enum error_code check_seed(const struct survey *survey, const struct journal *journal,
                                  struct error *error)
{
    const struct task *seed = survey_server(survey, journal->seed);
    const struct task *leader = survey_server(survey, survey->cluster.leader);
    if ((seed != NULL && journal_has_moved(seed, journal->stamp)) ||
        (leader != NULL && journal_has_moved(leader, journal->stamp)))
        return ERROR_NONE;
    return error_set(error, ERROR_UNAVAILABLE,
                     "the unfinished restore needs server %u. Bring it back. To go on without it, "
                     "move state/restore.snap out of the directory that began the restore, and "
                     "restore that file with --force",
                     journal->seed);
}

/* The marks keep the old cluster from running, but a fenced host has none, and they can be lifted.
 */
static enum error_code confirm_again(struct run *run, const struct journal *journal,
                                     struct error *error)
{
    const struct survey *survey = &run->survey;
    struct buffer causes = {0};
    if (stop_servers(run, journal, error) != ERROR_NONE ||
        read_logs(run, journal->stamp, 0, error) != ERROR_NONE)
        return error->code;
    FOR_TASKS (task, survey) {
        const struct journal own = journal_of(task);
        if (restoration_has_old_data(survey, task, journal->stamp) && !task->log.is_blank &&
            /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): both are arrays */
            (strcmp(own.stamp, journal->stamp) != 0 || own.last.term != task->log.last.term ||
             own.last.index != task->log.last.index))
            buffer_append_format(
                &causes,
                "  %s (%s) may have run since the restore began. Its log ends with "
                "entry %" PRIu64 ".\n",
                task->node.bundle, task->node.host.text, task->log.last.index);
    }
    enum error_code code = ask_again(run, "later writes may be lost", &causes, error);
    buffer_deinit(&causes);
    return code;
}

static enum error_code resume(struct run *run, const struct journal *journal, struct error *error)
{
    struct survey *survey = &run->survey;
    struct steps restarts = {0};
    struct error ignored;
    FOR_TASKS (task, survey) {
        if (restoration_has_old_data(survey, task, journal->stamp) && task->unit.is_active) {
            (void)steps_add(&restarts, STEP_UNMARK, task);
            (void)steps_add(&restarts, STEP_START_UNIT, task);
        }
    }
    run_print(run, "Resuming the restore of %s.\n", journal->stamp);
    enum error_code code = run_do(run, STEP_GLANCE, NULL, error);
    if (code == ERROR_NONE)
        code = check_seed(survey, journal, error);
    if (code == ERROR_NONE && restarts.count > 0)
        code = run_ask(run, HARM_DOWNTIME, survey->intent.yes,
                       "Servers run with their old data. Stop them?", error);
    if (code == ERROR_NONE && (code = confirm_again(run, journal, error)) != ERROR_NONE)
        (void)!take_steps(run, &restarts, NULL, &ignored);
    steps_deinit(&restarts);
    if (code != ERROR_NONE || replace(run, journal, error) != ERROR_NONE)
        return error_add(error, UNFINISHED ", or begin again with --force");
    return converge(run, error);
}

static enum error_code abandon_as_asked(struct run *run, struct error *error)
{
    bool is_unfinished = false;
    FOR_TASKS (task, &run->survey) {
        is_unfinished |= task->has_record[RECORD_JOURNAL] || task->unit.is_marked;
        if (task_is_server(task) && journal_has_moved(task, journal_of(task).stamp))
            run_print(run,
                      "Warning: the restore has replaced the data of server %u. Follow "
                      "runbooks.md#a-data-directory-is-lost-or-stale\n",
                      task->node.id);
    }
    if (abandon(run, error) != ERROR_NONE)
        return error_add(error, "correct the cause, and repeat this command");
    run_print(run, is_unfinished ? "The restore is abandoned.\n" : "No restore is unfinished.\n");
    return ERROR_NONE;
}

static bool is_repeat(const struct survey *survey, const struct task *holder)
{
    const struct journal journal = journal_of(holder);
    return strncmp(journal.command, survey->intent.command, sizeof(journal.command) - 1) == 0;
}

/* A repeat of an interrupted command may still have its --force, so that alone does not suffice. */
static bool begins_again(struct run *run, const struct task *holder)
{
    struct error declined;
    if (!run->survey.intent.force || !is_repeat(&run->survey, holder))
        return run->survey.intent.force;
    run_print(run, "Warning: this restore is unfinished, and has moved data. Beginning again can "
                   "lose writes that finishing it keeps.\n");
    return run_ask(run, HARM_DOWNTIME, false, "Begin again, instead of finishing it?", &declined) ==
           ERROR_NONE;
}

enum error_code restoration_run(struct run *run, struct error *error)
{
    const struct intent *intent = &run->survey.intent;
    u32 tried = 0;
    error_clear(error);
    if (reach_hosts(run, &tried, error) != ERROR_NONE ||
        plan_refuse_old_builds(&run->survey, error) != ERROR_NONE ||
        check_targets(run, error) != ERROR_NONE)
        return error->code;
    const struct task *holder = journal_in_force(&run->survey);
    if (!intent->abandons && (holder == NULL || begins_again(run, holder)))
        return begin(run, &tried, error);
    if (reach_former(run, false, &tried, error) != ERROR_NONE)
        return error->code;
    if (holder == NULL)
        return abandon_as_asked(run, error);
    const struct journal journal = journal_of(holder);
    if (intent->abandons || !is_repeat(&run->survey, holder))
        return error_set(error, ERROR_BUSY,
                         "a restore is unfinished, and has moved data. Finish it with: %.500s. To "
                         "restore another state instead, add --force",
                         journal.command);
    return resume(run, &journal, error);
}
