/* plan.c - see plan.h. */
#include "tools/raftctl/deploy/plan.h"

#include "common/config_edit.h"
#include "common/feature.h"
#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/user_lines.h"

struct planner {
    const struct survey *survey;
    struct steps *steps;
    struct needs needs[TASKS_MAX];
};

static const struct needs *needs_at(const struct planner *planner, const struct task *task)
{
    return &planner->needs[task - planner->survey->tasks];
}

static bool is_done(const struct planner *planner, enum step_kind kind, const struct task *task)
{
    return ((task != NULL ? task->done : planner->survey->done) & STEP_BIT(kind)) != 0;
}

static struct step *add(struct planner *planner, enum step_kind kind, const struct task *task)
{
    return steps_add(planner->steps, kind, task);
}

static void add_once(struct planner *planner, enum step_kind kind, const struct task *task)
{
    if (!is_done(planner, kind, task))
        (void)add(planner, kind, task);
}

static void end_group(struct planner *planner)
{
    if (planner->steps->count > 0)
        planner->steps->items[planner->steps->count - 1].ends_group = true;
}

/* A check that failed before the run is left for its end: a cure may need every host. */
static void add_check(struct planner *planner, enum step_kind kind, const struct task *task,
                      server_id server)
{
    if (((task != NULL ? task->passed : planner->survey->passed) & STEP_BIT(kind)) != 0)
        add(planner, kind, task)->server = server;
}

static void end_task(struct planner *planner, const struct task *task)
{
    add_check(planner, STEP_CHECK_WRITE, NULL, SERVER_NONE);
    (void)add(planner, STEP_REPORT, task);
    end_group(planner);
}

/* ---- before the servers ---- */

/* The hosts forget the old password, but a cluster that is down has yet to learn the new one. */
static void add_password(struct planner *planner)
{
    const struct survey *survey = planner->survey;
    FOR_TASKS (task, survey) {
        const struct task_file *file = task_file(task, PASSWORD_PATH);
        if (task_is_server(task) && task->has_record[RECORD_OWNER] && file != NULL &&
            file->found.size > 0 && !buffers_equal(&file->found, &file->wanted)) {
            add_once(planner, STEP_KEEP_PASSWORD, task);
            break;
        }
    }
    if (survey->cluster.lacks_password && survey->cluster.leader != SERVER_NONE)
        add_once(planner, STEP_ADD_PASSWORD, NULL);
}

/* An older archiver cannot save what newer servers write. */
static void begin_upgrade(struct planner *planner)
{
    const struct task *archiver = survey_archiver(planner->survey);
    archiver = archiver != NULL && archiver->unit.is_active ? archiver : NULL;
    if (planner->survey->backs_up && !is_done(planner, STEP_BACK_UP, NULL))
        (void)add(planner, STEP_BACK_UP, archiver);
    if (archiver != NULL && needs_at(planner, archiver)->changes_package &&
        archiver->unit.gets_newer && !is_done(planner, STEP_UPGRADE, archiver)) {
        (void)add(planner, STEP_PREPARE, archiver);
        add(planner, STEP_UPGRADE, archiver)->with_package = true;
        (void)add(planner, STEP_REPORT, archiver);
    }
    end_group(planner);
}

/* ---- servers ---- */

static struct step *add_with_package(struct planner *planner, enum step_kind kind,
                                     const struct task *task)
{
    struct step *step = add(planner, kind, task);
    step->with_package = needs_at(planner, task)->changes_package;
    return step;
}

static void prepare(struct planner *planner, const struct task *task)
{
    if (needs_at(planner, task)->changes_package)
        add_once(planner, STEP_PREPARE, task);
}

/* Such a server takes itself for a copy, and dials only its lines, where no peer listens yet. */
static bool would_match_no_line(const struct survey *survey)
{
    u32 changed = 0;
    FOR_TASKS (task, survey) {
        const struct member_view *member = survey_member(survey, task->node.id);
        if (!task_is_member(task) || member == NULL)
            continue;
        if (strcmp(member->peer_address, task->peer_address) == 0)
            return false;
        changed++;
    }
    return changed > 1;
}

/* One common address suffices, so only the first server needs this. */
static void move_first(struct planner *planner, const struct task *task)
{
    if (survey_member(planner->survey, task->node.id) != NULL &&
        would_match_no_line(planner->survey) && !is_done(planner, STEP_MOVE_MEMBER, NULL))
        (void)add(planner, STEP_MOVE_MEMBER, task);
}

static bool succeeds(const struct task *task, const struct task *leaving)
{
    return task_is_member(task) && task->joining == JOINS_AS_SUCCESSOR &&
           leaving->standing == STANDING_LEAVING && leaving->node.id == task->predecessor;
}

static void start_servers(struct planner *planner)
{
    FOR_TASKS (task, planner->survey) {
        if (!task_is_server(task) || is_done(planner, STEP_START, task))
            continue;
        bool starts = needs_at(planner, task)->work == WORK_START;
        /* A server that this run has changed, and that has stopped since, is a failure. */
        if (starts && !is_done(planner, STEP_RELOAD, task) &&
            !is_done(planner, STEP_RESTART, task)) {
            prepare(planner, task);
            move_first(planner, task);
            struct step *step = add_with_package(planner, STEP_START, task);
            FOR_TASKS (other, planner->survey)
                step->as_learner |= succeeds(task, other);
        } else if (starts) {
            continue;
        } else if (task->has_first_start && task->joining == JOINS_AS_VOTER) {
            add_once(planner, STEP_JOIN, task);
        }
        if (task->has_first_start)
            add_once(planner, STEP_END_FIRST_START, task);
        if (starts)
            end_task(planner, task);
    }
}

static void reload_servers(struct planner *planner)
{
    FOR_TASKS (task, planner->survey) {
        if (task_is_server(task) && needs_at(planner, task)->work == WORK_RELOAD &&
            !is_done(planner, STEP_RELOAD, task)) {
            (void)add(planner, STEP_RELOAD, task);
            end_task(planner, task);
        }
    }
}

static void remove_members(struct planner *planner)
{
    const struct survey *survey = planner->survey;
    FOR_TASKS (task, survey) {
        if (task->standing != STANDING_LEAVING || is_done(planner, STEP_END_DEPARTURE, task))
            continue;
        if (survey_member(survey, task->node.id) != NULL) {
            struct step *step = add(planner, STEP_REMOVE_MEMBER, task);
            FOR_TASKS (other, survey) {
                if (succeeds(other, task) && survey_is_voter(survey, task->node.id) &&
                    !survey_is_voter(survey, other->node.id))
                    step->server = other->node.id;
            }
        }
        if (task->is_connected && task_record_is(task, RECORD_OWNER, survey->intent.deployment_id))
            (void)add(planner, STEP_DISABLE_UNIT, task);
        (void)add(planner, STEP_END_DEPARTURE, task);
        (void)add(planner, STEP_REPORT, task);
        (void)add(planner, STEP_AWAIT_LEADER, NULL);
        end_group(planner);
    }
}

/* ---- restarts ---- */

bool plan_costs_downtime(const struct survey *survey, const struct task *task)
{
    u32 voters = 0;
    for (u32 i = 0; i < survey->cluster.member_count; i++)
        voters += survey->cluster.members[i].is_voter;
    return survey_is_voter(survey, task->node.id) && voters < 3;
}

/* Each balancer follows the restarts, so that it always has the ports on which the servers listen.
 */
static void align_balancers(struct planner *planner, bool again)
{
    FOR_TASKS (task, planner->survey) {
        if (balancer_serves(task) && needs_at(planner, task)->work == WORK_RELOAD &&
            (again || !is_done(planner, STEP_INSTALL, task)))
            (void)add(planner, STEP_INSTALL, task);
    }
}

static void restart(struct planner *planner, const struct task *task)
{
    const struct survey *survey = planner->survey;
    const struct needs *needs = needs_at(planner, task);
    prepare(planner, task);
    if (plan_costs_downtime(survey, task))
        add_once(planner, STEP_ASK, NULL);
    move_first(planner, task);
    if (!plan_costs_downtime(survey, task))
        (void)add(planner, STEP_PERMIT, task);
    struct step *step = add_with_package(planner, STEP_RESTART, task);
    step->reloads_first = !needs->changes_package && !needs->moves;
    step->pause_s = needs->changes_checks ? balancers_patience_s(survey) : 0;
    (void)add(planner, STEP_AWAIT_SERVER, task);
    if (needs->changes_checks)
        align_balancers(planner, true);
    add_check(planner, STEP_CHECK_WRITE, NULL, SERVER_NONE);
    FOR_TASKS (balancer, survey)
        add_check(planner, STEP_CHECK_BALANCER, balancer, task->node.id);
    (void)add(planner, STEP_REPORT, task);
    end_group(planner);
}

/* An unhealthy server comes first, because no other may stop. The leader comes last, so that
 * leadership moves only once. */
static u32 restart_rank(const struct survey *survey, const struct task *task)
{
    const struct member_view *member = survey_member(survey, task->node.id);
    if (member == NULL || !member->is_healthy)
        return 0;
    return member->id == survey->cluster.leader ? 2 : 1;
}

static void restart_servers(struct planner *planner)
{
    bool is_first = true;
    for (u32 rank = 0; rank <= 2; rank++) {
        FOR_TASKS (task, planner->survey) {
            if (needs_at(planner, task)->work != WORK_RESTART ||
                is_done(planner, STEP_RESTART, task) || restart_rank(planner->survey, task) != rank)
                continue;
            if (is_first)
                align_balancers(planner, false);
            is_first = false;
            restart(planner, task);
        }
    }
}

/* ---- after the servers ---- */

static void install_others(struct planner *planner)
{
    FOR_TASKS (task, planner->survey) {
        enum work work = needs_at(planner, task)->work;
        if (task->node.role == NODE_SERVER || work == WORK_NONE || work == WORK_SKIP ||
            (is_done(planner, STEP_INSTALL, task) && is_done(planner, STEP_REPORT, task)))
            continue;
        prepare(planner, task);
        (void)add_with_package(planner, STEP_INSTALL, task);
        add_check(planner, STEP_CHECK_BALANCER, task, SERVER_NONE);
        (void)add(planner, STEP_REPORT, task);
        end_group(planner);
    }
}

/* These withdraw credentials, so they come after all that can be put back. */
static void change_users(struct planner *planner)
{
    const struct survey *survey = planner->survey;
    struct buffer text = {0};
    user_lines_changed(survey, &text);
    if (text.size > 0 || survey->intent.retires_password)
        add_check(planner, STEP_CHECK_WRITE, NULL, SERVER_NONE);
    if (text.size > 0)
        (void)add(planner, STEP_SET_USERS, NULL);
    buffer_clear(&text);
    user_lines_note(survey, &text);
    FOR_TASKS (task, survey) {
        if (task_is_server(task) && !buffers_equal(&text, &task->records[RECORD_USERS]))
            (void)add(planner, STEP_NOTE_USERS, task);
    }
    buffer_deinit(&text);
    if (survey->intent.retires_password)
        (void)add(planner, STEP_RETIRE_PASSWORD, NULL);
    (void)add(planner, STEP_FORGET_PASSWORD, NULL);
}

void plan_changes(const struct survey *survey, struct steps *steps)
{
    if ((survey->done & STEP_BIT(STEP_FORGET_PASSWORD)) != 0)
        return;
    struct planner *planner = memory_alloc(sizeof(*planner));
    planner->survey = survey;
    planner->steps = steps;
    FOR_TASKS (task, survey)
        planner->needs[task - survey->tasks] = needs_of(survey, task);
    add_password(planner);
    begin_upgrade(planner);
    start_servers(planner);
    reload_servers(planner);
    add_once(planner, STEP_AWAIT_LEADER, NULL);
    end_group(planner);
    remove_members(planner);
    restart_servers(planner);
    install_others(planner);
    change_users(planner);
    memory_free(planner);
}

/* ---- checks ---- */

void plan_baseline(const struct survey *survey, struct steps *steps)
{
    bool changes_hosts = false;
    FOR_TASKS (task, survey)
        changes_hosts |= needs_of(survey, task).work > WORK_SKIP;
    if (survey->cluster.leader == SERVER_NONE || !changes_hosts)
        return;
    steps_add(steps, STEP_CHECK_WRITE, NULL)->is_quick = true;
    FOR_TASKS (task, survey) {
        if (task_is_server(task) && task->unit.is_active)
            steps_add(steps, STEP_CHECK_HEALTH, task)->is_quick = true;
        else if (balancer_serves(task))
            steps_add(steps, STEP_CHECK_BALANCER, task)->is_quick = true;
    }
}

void plan_checks(const struct survey *survey, struct steps *steps)
{
    static const enum step_kind kinds[] = {[NODE_SERVER] = STEP_CHECK_HEALTH,
                                           [NODE_ARCHIVER] = STEP_CHECK_ARCHIVE,
                                           [NODE_PROMETHEUS] = STEP_CHECK_METRICS};
    /* First, so that no other role is blamed for the cluster. */
    (void)steps_add(steps, STEP_CHECK_WRITE, NULL);
    FOR_TASKS (task, survey) {
        if (task->standing != STANDING_CURRENT)
            continue;
        if (!task->is_skipped && task->node.role != NODE_BALANCER)
            (void)steps_add(steps, kinds[task->node.role], task);
        FOR_TASKS (server, survey) {
            if (!task->is_skipped && task->node.role == NODE_BALANCER && task_is_server(server))
                steps_add(steps, STEP_CHECK_BALANCER, task)->server = server->node.id;
        }
        (void)steps_add(steps, STEP_REPORT, task);
    }
    (void)steps_add(steps, STEP_CHECK_WRITE, NULL);
}

void plan_records(const struct survey *survey, struct steps *steps)
{
    FOR_TASKS (task, survey) {
        if (task->standing == STANDING_CURRENT && !task->is_skipped && !task->unit.shares_files &&
            !buffers_equal(&task->revisions, &task->records[RECORD_REVISIONS]))
            (void)steps_add(steps, STEP_RECORD, task);
    }
}

/* ---- texts ---- */

/* The host's own cluster.conf with the hold, unless it has that already. */
static void append_held_config(const struct survey *survey, const struct task *task,
                               struct buffer *to)
{
    const struct task_file *file = task_file(task, CONFIG_PATH);
    if (file == NULL || !task->unit.gets_newer || !task->unit.has_data ||
        !survey->intent.holds_level)
        return;
    buffer_append(to, file->found.data, file->found.size);
    config_edit(to, "hold-feature-level", "yes");
    if (file->found.size == 0 || buffers_equal(to, &file->found))
        buffer_clear(to);
}

void plan_text(const struct survey *survey, const struct step *step, struct buffer *to)
{
    const struct task *task = step->task;
    if (step->kind == STEP_SET_USERS)
        user_lines_changed(survey, to);
    else if (step->kind == STEP_NOTE_USERS)
        user_lines_note(survey, to);
    else if (step->kind == STEP_MOVE_MEMBER)
        buffer_append_string(to, task->peer_address);
    else if (step->kind == STEP_START || step->kind == STEP_RESTART)
        append_held_config(survey, task, to);
    else if ((step->kind == STEP_INSTALL || step->kind == STEP_RECORD) &&
             task->node.role == NODE_BALANCER)
        balancer_section(survey, task, step->kind == STEP_INSTALL, to);
    (void)overrides_text(to);
}

bool plan_upgrades(const struct survey *survey)
{
    bool upgrades = false;
    FOR_TASKS (task, survey)
        upgrades |= task_is_server(task) && task->unit.gets_newer && task->unit.has_data;
    return upgrades;
}

/* NULL: the task runs no program of the package, or was not read. */
static const char *installed_version(const struct task *task)
{
    const char *version = task->unit.version[0] != '\0' ? task->unit.version : task->unit.release;
    bool counts = task->standing == STANDING_CURRENT && version[0] != '\0' &&
                  (task->node.role == NODE_SERVER || task->node.role == NODE_ARCHIVER);
    return counts ? version : NULL;
}

bool plan_leaves_mixed_releases(const struct survey *survey)
{
    const char *first = NULL;
    bool differ = false;
    FOR_TASKS (task, survey) {
        const char *version = installed_version(task);
        first = first != NULL ? first : version;
        differ |= version != NULL && strcmp(version, first) != 0;
    }
    return differ && survey->intent.version[0] == '\0';
}

bool plan_has_changes(const struct survey *survey)
{
    struct buffer users = {0};
    user_lines_changed(survey, &users);
    bool has_changes =
        users.size > 0 || survey->cluster.lacks_password || plan_leaves_mixed_releases(survey);
    buffer_deinit(&users);
    FOR_TASKS (task, survey)
        has_changes |=
            task->standing == STANDING_LEAVING || needs_of(survey, task).work > WORK_SKIP;
    return has_changes;
}

static void describe_settings(const struct survey *survey, struct buffer *to)
{
    struct buffer changes = {0};
    FOR_TASKS (task, survey) {
        const struct task_file *file = task_file(task, CONFIG_PATH);
        if (task_is_server(task) && task->unit.has_data && file != NULL)
            settings_describe_changes(&file->found, &file->wanted, &changes);
    }
    if (changes.size > 0)
        buffer_append_string(to, "Settings:\n");
    for (const char *line = text_of(&changes); *line != '\0'; line += strcspn(line, "\n") + 1)
        buffer_append_format(to, "  %.*s\n", (int)strcspn(line, "\n"), line);
    buffer_deinit(&changes);
}

static void describe_users(const struct survey *survey, struct buffer *to)
{
    struct buffer lines = {0};
    user_lines_changed(survey, &lines);
    for (struct setting setting = {0}; setting_next(&lines, &setting);) {
        if (setting.line.count <= 2)
            continue;
        buffer_append_format(to, "  replace the user %s", setting.line.words[1]);
        /* At earlier levels, the same line granted the channels that match its keys. */
        if (survey->cluster.level >= FEATURE_DUE_KEYS && !user_line_names_channels(&setting.line))
            buffer_append_string(to, ", with no channels (pub/sub needs a rule such as &app:*)");
        buffer_append_string(to, "\n");
    }
    buffer_clear(&lines);
    user_lines_removed(survey, &lines);
    for (struct setting setting = {0}; setting_next(&lines, &setting);)
        buffer_append_format(to,
                             "  keep the user %s, whose line is gone (ACL DELUSER deletes it)\n",
                             setting.line.words[1]);
    buffer_deinit(&lines);
}

static void describe_releases(const struct survey *survey, struct buffer *to)
{
    if (!plan_leaves_mixed_releases(survey))
        return;
    buffer_append_string(to, "The hosts have different packages:\n");
    FOR_TASKS (task, survey) {
        if (installed_version(task) != NULL)
            buffer_append_format(to, "  %-11s %-15s %s\n", task->node.bundle, task->node.host.text,
                                 installed_version(task));
    }
    buffer_append_string(to, "To finish the upgrade, or to roll it back, give apply a package.\n");
}

void plan_describe(const struct survey *survey, struct buffer *to)
{
    buffer_append_format(to, "Plan for cluster %s:\n", survey->intent.cluster_id);
    if (survey->cluster.lacks_password)
        buffer_append_string(to, "  add the new password\n");
    if (survey->backs_up)
        buffer_append_string(to, "  back up, and hold the feature level\n");
    if (would_match_no_line(survey))
        buffer_append_string(to, "  record the first server's new address (raftctl member move)\n");
    FOR_TASKS (task, survey) {
        if (task->standing == STANDING_FORMER)
            continue;
        needs_describe(survey, task, to);
        FOR_TASKS (other, survey) {
            if (succeeds(other, task))
                buffer_append_format(to, " (server %u takes its place)", other->node.id);
        }
        buffer_append_string(to, "\n");
    }
    describe_users(survey, to);
    if (survey->intent.retires_password)
        buffer_append_string(to, "  retire every other password of the user default\n");
    describe_settings(survey, to);
    describe_releases(survey, to);
    (void)overrides_text(to);
}
