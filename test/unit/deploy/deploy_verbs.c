/* deploy_verbs.c - holds the verbs of model_host.h against the real agent on a real host.
 *
 * deploy_verbs SEED SESSIONS PACKAGE PACKAGE, in the directory of a new deployment with one server.
 * It performs random steps on both, and exits with 1 once they report different things.
 * test_deploy_faults.py runs it. */
#include <stdlib.h>

#include "common/memory.h"
#include "common/rng.h"
#include "server/settings/overrides.h"
#include "test/unit/deploy/model_host.h"
#include "tools/raftctl/deploy/fleet.h"

enum { STEPS_PER_SESSION = 5 };

static struct rng rng;
static struct model_host host;
static struct survey modelled;
static struct deploy_options options = {.action = APPLY, .directory = "."};

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    printf("the model and the host differ in: %s\n", what);
    exit(EXIT_FAILURE);
}

static void must(enum error_code code, const struct error *error)
{
    if (code != ERROR_NONE)
        error_print("deploy_verbs", error);
    require(code == ERROR_NONE, "a step that cannot fail");
}

static void edit_directory(const struct buffer *original, bool may_refuse)
{
    struct files files = {0};
    struct error error;
    struct buffer *text = files_add(&files, ".", "cluster.conf");
    buffer_append(text, original->data, original->size);
    buffer_append_format(text, "slowlog-max-len %u\nhttp-bind 0.0.0.0:%u\n",
                         (u32)rng_range(&rng, 1, 2), (u32)rng_range(&rng, 8001, 8002));
    if (may_refuse && rng_chance(&rng, 1, 3))
        buffer_append_string(text, REFUSED_SETTING);
    else
        buffer_append_format(text, "user app on >secret%u\n", (u32)rng_range(&rng, 1, 2));
    must(files_write(&files, &error), &error);
    files_deinit(&files);
}

static void copy_text(struct buffer *to, const struct buffer *from)
{
    buffer_append(to, from->data, from->size);
    (void)overrides_text(to);
}

/* Gives the model's survey the same bundle. */
static struct task *mirror(const struct survey *survey)
{
    const struct task *real = &survey->tasks[0];
    survey_deinit(&modelled);
    modelled.intent = survey->intent;
    struct task *task = survey_add(&modelled, &real->node, STANDING_CURRENT);
    ASSERT(task != NULL);
    task->has_first_start = real->has_first_start;
    task->file_count = real->file_count;
    copy_text(&task->revisions, &real->revisions);
    for (u32 i = 0; i < real->file_count; i++) {
        memcpy(task->files[i].path, real->files[i].path, sizeof(task->files[i].path));
        copy_text(&task->files[i].wanted, &real->files[i].wanted);
    }
    host.has_kept = false;
    return task;
}

static bool have_same_lines(const struct buffer *one, const struct buffer *other)
{
    struct buffer lines = {0};
    settings_subtract(one, other, NULL, &lines);
    settings_subtract(other, one, NULL, &lines);
    bool are_same = lines.size == 0;
    buffer_deinit(&lines);
    return are_same;
}

static void compare(const struct task *real, struct task *model)
{
    static const char *const names[RECORD_COUNT] = {"owner",   "revisions", "sums",
                                                    "config",  "users",     "pending",
                                                    "journal", "restoring", "restored"};
    struct error error;
    must(model_host_perform(&host, &modelled, &(struct step){.kind = STEP_READ}, model, &error),
         &error);
    require(real->unit.is_active == model->unit.is_active, "active");
    require(real->unit.is_enabled == model->unit.is_enabled, "enabled");
    require(real->unit.is_marked == model->unit.is_marked, "marked");
    require(real->unit.has_data == model->unit.has_data, "data");
    require(strcmp(real->unit.version, model->unit.version) == 0 &&
                real->unit.gets_newer == model->unit.gets_newer &&
                real->unit.gets_older == model->unit.gets_older,
            "package");
    for (u32 i = 0; i < RECORD_COUNT; i++)
        require(have_same_lines(&real->records[i], &model->records[i]), names[i]);
    for (u32 i = 0; i < real->file_count; i++)
        require(buffers_equal(&real->files[i].found, &model->files[i].found), real->files[i].path);
}

/* Only steps that a planner could choose in this state. */
static struct step draw_step(const struct task *task, const struct buffer *text)
{
    static const enum step_kind running[] = {
        STEP_RELOAD, STEP_RELOAD, STEP_RESTART, STEP_RESTART,   STEP_REVERT,       STEP_REVERT,
        STEP_RECORD, STEP_MARK,   STEP_JOURNAL, STEP_STOP_UNIT, STEP_DISABLE_UNIT, STEP_NOTE_USERS};
    static const enum step_kind stopped[] = {STEP_START, STEP_START, STEP_START_UNIT, STEP_REPLACE,
                                             STEP_MARK};
    static const struct buffer nothing = {0};
    struct step step = {.task = task, .text = &nothing};
    step.kind = task->unit.is_active ? running[rng_next(&rng) % ARRAY_LENGTH(running)]
                                     : stopped[rng_next(&rng) % ARRAY_LENGTH(stopped)];
    if (!task->unit.has_data)
        step.kind = STEP_START;
    else if (task->unit.is_marked && rng_chance(&rng, 1, 2))
        step.kind = STEP_UNMARK;
    bool either = rng_chance(&rng, 1, 2);
    step.with_package = (step.kind == STEP_START || step.kind == STEP_RESTART) && either &&
                        (task->unit.gets_newer || task->unit.gets_older);
    step.reloads_first = step.kind == STEP_RESTART && !either;
    step.restarts = step.kind == STEP_REVERT && either;
    if (step.kind == STEP_NOTE_USERS || (step.kind == STEP_JOURNAL && either))
        step.text = text;
    return step;
}

static void take_step(struct run *run, struct task *model, u32 number)
{
    const struct task *real = &run->survey.tasks[0];
    struct buffer text = {0};
    struct error error;
    buffer_append_format(&text, "number %u\n", number);
    const struct step step = draw_step(real, &text);
    (void)snprintf(run->survey.stamp, STAMP_SIZE, "20270101T%06uZ", number % 1000000);
    memcpy(modelled.stamp, run->survey.stamp, STAMP_SIZE);
    if (step.with_package)
        must(run_do(run, STEP_PREPARE, real, &error), &error);
    bool succeeds = run_step(run, step, &error) == ERROR_NONE;
    printf("step of kind %d%s: %s\n", (int)step.kind, step.with_package ? " with a package" : "",
           succeeds ? "done" : error.text);
    require(succeeds == (model_host_perform(&host, &modelled, &step, model, &error) == ERROR_NONE),
            "the outcome");
    compare(real, model);
    if (real->has_first_start)
        must(run_do(run, STEP_END_FIRST_START, real, &error), &error);
    if (real->unit.is_active) /* until then, install would restart it */
        must(run_do(run, STEP_AWAIT_LEADER, NULL, &error), &error);
    buffer_deinit(&text);
}

static void run_session(u32 number)
{
    struct deployment *deployment = deployment_create();
    struct fleet *fleet = NULL;
    struct error error;
    must(fleet_create(&options, deployment, &fleet, &error), &error);
    struct run *run = &fleet->run;
    must(run_do(run, STEP_CONNECT, &run->survey.tasks[0], &error), &error);
    must(run_lock_and_read(run, &error), &error);
    if (number == 0)
        memcpy(host.version, run->survey.tasks[0].unit.version, sizeof(host.version));
    struct task *model = mirror(&run->survey);
    for (u32 i = 0; i < (number == 0 ? 1 : STEPS_PER_SESSION); i++)
        take_step(run, model, number * STEPS_PER_SESSION + i);
    fleet_destroy(fleet);
    deployment_destroy(deployment);
}

int main(int argc, char **argv)
{
    struct buffer original = {0};
    struct error error;
    if (argc != 5) {
        (void)fprintf(stderr, "usage: deploy_verbs SEED SESSIONS PACKAGE PACKAGE\n");
        return error_exit_code(ERROR_USAGE);
    }
    rng_init(&rng, strtoull(argv[1], NULL, 10));
    host.incoming.exists = true;
    must(config_read("cluster.conf", &original, &error), &error);
    for (u32 number = 0; number < strtoul(argv[2], NULL, 10); number++) {
        edit_directory(&original, number > 0);
        options.package = argv[3 + number % 2];
        run_session(number);
    }
    printf("the model and the host agree\n");
    buffer_deinit(&original);
    return EXIT_SUCCESS;
}
