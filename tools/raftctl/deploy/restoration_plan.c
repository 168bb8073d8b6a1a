/* restoration_plan.c - see restoration_plan.h. */
#include "tools/raftctl/deploy/restoration_plan.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/feature.h"
#include "server/settings/overrides.h"

static bool names_cluster(const struct buffer *config, const char *cluster_id)
{
    for (struct setting setting = {0}; setting_next(config, &setting);) {
        if (setting_is(&setting, "cluster-id"))
            return strcmp(setting.line.words[1], cluster_id) == 0;
    }
    return false;
}

/* A cluster that was set up by hand has no deployment ID until its first install. */
static bool is_ours(const struct survey *survey, const struct task *task)
{
    if (task->has_record[RECORD_OWNER])
        return task_record_is(task, RECORD_OWNER, survey->intent.deployment_id);
    return task->unit.has_data &&
           names_cluster(&task->records[RECORD_CONFIG], survey->intent.cluster_id);
}

/* A former server's host may be a current one's too. The host has one mark and one journal. */
bool restoration_concerns(const struct survey *survey, const struct task *task)
{
    if (task->node.role != NODE_SERVER || !task->is_connected)
        return false;
    return task->standing == STANDING_CURRENT || (task->unit.has_data && is_ours(survey, task));
}

bool restoration_has_old_data(const struct survey *survey, const struct task *task,
                              const char *stamp)
{
    return restoration_concerns(survey, task) && task->unit.has_data && is_ours(survey, task) &&
           !journal_has_moved(task, stamp);
}

static bool is_own_state(const struct survey *survey)
{
    return strcmp(survey->states[SLOT_RESTORED].head.cluster_id, survey->intent.cluster_id) == 0;
}

static bool serves_another_cluster(const struct survey *survey)
{
    return survey->cluster.leader != SERVER_NONE &&
           survey->cluster.incarnation !=
               survey->states[SLOT_RESTORED].head.configuration.incarnation;
}

enum harm restoration_promise(const struct survey *survey)
{
    const struct configuration *members = &survey->states[SLOT_RESTORED].head.configuration;
    u32 voters = 0;
    u32 reachable = 0;
    if (survey->intent.source != SOURCE_NEWEST || serves_another_cluster(survey))
        return HARM_LATER_WRITES;
    for (u32 i = 0; i < members->count; i++) {
        server_id id = members->members[i].id;
        bool has_data = false;
        FOR_TASKS (task, survey)
            has_data |= task->node.id == id && restoration_has_old_data(survey, task, "");
        voters += configuration_is_voter(members, id);
        reachable += configuration_is_voter(members, id) && has_data;
    }
    return 2 * reachable > voters ? HARM_DOWNTIME : HARM_MISSING_WRITES;
}

/* The archive's newest state is an earlier one if its archiver has missed a restore. */
static bool is_earlier_state(const struct survey *survey)
{
    u64 incarnation = losses_common_incarnation(survey);
    return survey->intent.source != SOURCE_NEWEST || serves_another_cluster(survey) ||
           (incarnation != 0 &&
            incarnation != survey->states[SLOT_RESTORED].head.configuration.incarnation);
}

bool restoration_takes_users(const struct survey *survey)
{
    return is_earlier_state(survey) && !survey->intent.keeps_users && is_own_state(survey);
}

bool restoration_holds_level(const struct survey *survey)
{
    const struct cluster_view *cluster = &survey->cluster;
    return survey->intent.holds_level &&
           cluster->level < u64_max(cluster->level_max, FEATURE_NEWEST);
}

/* A member that was a learner, or that was to become one, must not gain a vote. */
static bool is_learner(const struct survey *survey, const struct task *task)
{
    const struct configuration *members = &survey->states[SLOT_RESTORED].head.configuration;
    const struct member *former = configuration_member(members, task->node.id);
    if (former != NULL && is_own_state(survey))
        return !configuration_is_voter(members, task->node.id) && former->plan.change == 0;
    return task->joining == JOINS_AS_LEARNER;
}

struct journal restoration_choose(const struct survey *survey)
{
    struct journal journal = {0};
    const struct task *seed = NULL;
    (void)snprintf(journal.command, sizeof(journal.command), "%s", survey->intent.command);
    memcpy(journal.stamp, survey->stamp, STAMP_SIZE);
    FOR_TASKS (task, survey) {
        if (task_is_member(task) && is_learner(survey, task))
            journal.learners[journal.learner_count++] = task->node.id;
        /* The new cluster gets the feature level of the server that creates it. */
        if (task_is_server(task) &&
            (seed == NULL || strverscmp(task->unit.release, seed->unit.release) < 0))
            seed = task;
    }
    journal.seed = seed != NULL ? seed->node.id : SERVER_NONE;
    return journal;
}

/* ---- for people ---- */

void restoration_describe_state(const char *label, const struct saved_state *state, u64 now_ms,
                                struct buffer *to)
{
    char date[BACKUP_DATE_TEXT_SIZE];
    buffer_append_format(to, "%s: cluster %s through entry %" PRIu64 ", %" PRIu64 " keys, %s\n",
                         label, state->head.cluster_id, state->head.last.index, state->keys,
                         backup_date_describe(&state->date, now_ms, date));
    (void)overrides_text(to);
}

static const char *describe_task(const struct survey *survey, const struct task *task)
{
    if (task->node.role != NODE_SERVER && task->node.role != NODE_ARCHIVER)
        return NULL;
    if (!task->is_connected)
        return "fenced, and left out";
    if (task->node.role == NODE_ARCHIVER)
        return "move the archive aside, and start a new one";
    if (task->standing != STANDING_CURRENT)
        return restoration_concerns(survey, task) ? "stop it" : NULL;
    return task->unit.has_data ? "stop it, move its data aside, and restore" : "restore";
}

static void describe_level(const struct survey *survey, struct buffer *to)
{
    const struct cluster_view *cluster = &survey->cluster;
    u64 held =
        u64_max(survey->states[SLOT_RESTORED].head.configuration.feature, FEATURE_OLDEST_PEER);
    u64 level = restoration_holds_level(survey) ? held : cluster->level_max;
    if (cluster->level != 0 && level > cluster->level)
        buffer_append_format(to,
                             "Warning: the feature level rises from %" PRIu64 " to %" PRIu64
                             ", so releases without that level can no longer run.\n",
                             cluster->level, level);
    else if (restoration_holds_level(survey) && level < u64_max(cluster->level_max, FEATURE_NEWEST))
        buffer_append_format(to, "The feature level is held at %" PRIu64 ".\n", level);
}

void restoration_describe(const struct survey *survey, u64 now_ms, struct buffer *to)
{
    static const char *const losses[] = {
        [HARM_DOWNTIME] = "no acknowledged write. Later ones are taken from the newest server.",
        [HARM_MISSING_WRITES] = "later writes that no reachable server has.",
        [HARM_LATER_WRITES] = "all later writes."};
    const struct intent *intent = &survey->intent;
    restoration_describe_state(intent->source == SOURCE_FILE ? "The backup is intact"
                                                             : "The archive has",
                               &survey->states[SLOT_RESTORED], now_ms, to);
    if (!is_own_state(survey))
        buffer_append_format(to, "Warning: that is not this deployment's cluster, %s.\n",
                             intent->cluster_id);
    if (intent->source == SOURCE_NEWEST && serves_another_cluster(survey))
        buffer_append_string(to, "Warning: the archive is not that of the running cluster, all of "
                                 "whose data will be replaced.\n");
    if (survey->cluster.leader != SERVER_NONE)
        buffer_append_string(to, "Warning: the cluster still serves. To bring back deleted keys "
                                 "without downtime, use raftctl undelete instead.\n");
    buffer_append_format(to, "Lost: %s\n", losses[restoration_promise(survey)]);
    if (restoration_takes_users(survey))
        buffer_append_string(to, "The users stay as in the cluster's newest state, if a server or "
                                 "the archive has one. For the earlier users, add --keep-users "
                                 "backup.\n");
    else if (is_earlier_state(survey))
        buffer_append_string(to, "The users get the passwords and rights of that state.\n");
    describe_level(survey, to);
    if (!intent->has_age)
        buffer_append_string(to, "TTLs and sessions are shortened by the state's age. To resume "
                                 "them where they were, add --subtract-age 0s.\n");
    FOR_TASKS (task, survey) {
        const char *plan = describe_task(survey, task);
        if (plan != NULL)
            buffer_append_format(
                to, "  %s (%s): %s%s\n", task->node.bundle, task->node.host.text, plan,
                task_is_member(task) && is_learner(survey, task) ? " (a learner)" : "");
    }
    (void)overrides_text(to);
}

/* ---- steps ---- */

void restoration_plan_stop(const struct survey *survey, const char *stamp, struct steps *steps)
{
    FOR_TASKS (task, survey) {
        if (!restoration_concerns(survey, task) || journal_has_moved(task, stamp))
            continue;
        if (stamp[0] == '\0')
            (void)steps_add(steps, STEP_JOURNAL, task);
        (void)steps_add(steps, STEP_MARK, task);
    }
    FOR_TASKS (task, survey) {
        if (restoration_concerns(survey, task) && !journal_has_moved(task, stamp))
            (void)steps_add(steps, STEP_STOP_UNIT, task);
    }
}

/* The seed comes first: if it refuses the state, nothing has moved. No server starts before all
 * have lost their old data. */
void restoration_plan_replace(const struct survey *survey, const struct journal *journal,
                              struct steps *steps)
{
    const struct task *seed = survey_server(survey, journal->seed);
    const struct task *archiver = survey_archiver(survey);
    if (seed != NULL && seed->is_connected &&
        !task_record_is(seed, RECORD_RESTORED, journal->stamp))
        steps_add(steps, STEP_REPLACE, seed)->is_seed = true;
    FOR_TASKS (task, survey) {
        if (task_is_member(task) && task->has_first_start)
            (void)steps_add(steps, STEP_END_FIRST_START, task);
        if (task_is_server(task) && task != seed &&
            !task_record_is(task, RECORD_RESTORED, journal->stamp))
            (void)steps_add(steps, STEP_REPLACE, task);
        if (task->standing != STANDING_CURRENT &&
            restoration_has_old_data(survey, task, journal->stamp))
            (void)steps_add(steps, STEP_DISABLE_UNIT, task);
    }
    FOR_TASKS (task, survey) {
        if (restoration_concerns(survey, task))
            (void)steps_add(steps, STEP_UNMARK, task);
    }
    FOR_TASKS (task, survey) {
        if (task_is_server(task))
            (void)steps_add(steps, STEP_START_UNIT, task);
    }
    (void)steps_add(steps, STEP_AWAIT_LEADER, NULL);
    for (u32 i = 0; i < journal->learner_count; i++) {
        const struct task *learner = survey_server(survey, journal->learners[i]);
        if (learner != NULL)
            (void)steps_add(steps, STEP_DEMOTE, learner);
    }
    if (archiver != NULL)
        (void)steps_add(steps, STEP_REPLACE, archiver);
}

void restoration_plan_abandon(const struct survey *survey, struct steps *steps)
{
    FOR_TASKS (task, survey) {
        if (restoration_concerns(survey, task) && task->unit.is_marked)
            (void)steps_add(steps, STEP_UNMARK, task);
    }
    FOR_TASKS (task, survey) {
        const struct journal journal = journal_of(task);
        if (restoration_has_old_data(survey, task, journal.stamp) && journal.was_running)
            (void)steps_add(steps, STEP_START_UNIT, task);
    }
    FOR_TASKS (task, survey) {
        if (restoration_concerns(survey, task) && task->has_record[RECORD_JOURNAL])
            (void)steps_add(steps, STEP_JOURNAL, task);
    }
}
