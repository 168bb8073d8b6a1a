/* fleet.c - reads the directory into a survey, performs the steps that change the directory, and
 * passes on the others; see fleet.h. */
#include "tools/raftctl/deploy/fleet.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <pwd.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/config_edit.h"
#include "common/memory.h"
#include "common/text_file.h"
#include "server/kv/acl/kv_users.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/local.h"

/* ---- the directory ---- */

const char *fleet_path(const struct fleet *fleet, const struct task *task, const char *name,
                       char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s%s%s/%s", fleet->scratch,
                   fleet->scratch[0] != '\0' ? "/copy/" : "", task->node.bundle, name);
    return path;
}

/* ssh needs the real directory as its working directory, so a dry run only visits the copy. */
static enum error_code update(struct fleet *fleet, struct error *error)
{
    if (fleet->scratch[0] == '\0')
        return directory_update(fleet->deployment, &fleet->options->roles, error);
    int home = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum error_code code =
        home >= 0 && chdir(fleet->scratch) == 0 && chdir("copy") == 0
            ? directory_update(fleet->deployment, &fleet->options->roles, error)
            : error_set_errno(error, ERROR_IO, errno, "enter %s", fleet->scratch);
    if (home >= 0 && (fchdir(home) != 0 || close(home) != 0))
        code = error_set_errno(error, ERROR_IO, errno, "leave %s", fleet->scratch);
    return code;
}

/* tar gives the inner directory the mode of the original. */
static enum error_code copy_directory(struct fleet *fleet, struct error *error)
{
    static const char copy[] = "mkdir \"$1/copy\" && tar --exclude='./*.snap*' --exclude=./.git "
                               "-chf - . | tar -C \"$1/copy\" -xf -";
    char scratch[] = "/tmp/raftctl-deploy-XXXXXX";
    if (mkdtemp(scratch) == NULL)
        return error_set_errno(error, ERROR_IO, errno, "create %s", scratch);
    memcpy(fleet->scratch, scratch, sizeof(scratch));
    return local_run(WORDS("sh", "-c", copy, "sh", scratch), NULL, error);
}

static enum error_code read_whole(const char *path, struct buffer *to, struct error *error)
{
    buffer_clear(to);
    enum error_code code = config_read(path, to, error);
    (void)overrides_text(to);
    return code;
}

static void read_joining(const struct fleet *fleet, struct task *task)
{
    static const char replace[] = "--replace ";
    char path[PATH_MAX];
    char line[64];
    struct error ignored;
    task->has_first_start = access(fleet_path(fleet, task, "first-start", path), F_OK) == 0;
    if (text_file_first_line(fleet_path(fleet, task, "join", path), line, sizeof(line), &ignored) !=
        ERROR_NONE)
        return;
    task->joining = strcmp(line, "--learner") == 0 ? JOINS_AS_LEARNER : JOINS_AS_VOTER;
    if (strncmp(line, replace, strlen(replace)) == 0) {
        task->joining = JOINS_AS_SUCCESSOR;
        task->predecessor = (server_id)strtoul(line + strlen(replace), NULL, 10);
    }
}

static enum error_code read_bundle(const struct fleet *fleet, struct task *task,
                                   struct error *error)
{
    char path[PATH_MAX];
    glob_t found = {0};
    size_t skipped = strlen(fleet_path(fleet, task, "", path)) - 1;
    enum error_code code =
        read_whole(fleet_path(fleet, task, "revisions", path), &task->revisions, error);
    read_joining(fleet, task);
    (void)glob(fleet_path(fleet, task, "etc/{*/*,*/*/*,*/*/*/*}", path), GLOB_BRACE | GLOB_MARK,
               NULL, &found);
    task->file_count = 0;
    for (size_t i = 0; i < found.gl_pathc && code == ERROR_NONE; i++) {
        const char *name = found.gl_pathv[i] + skipped;
        if (name[strlen(name) - 1] == '/')
            continue;
        if (task->file_count == TASK_FILES_MAX || strlen(name) >= sizeof(task->files[0].path)) {
            code = error_set(error, ERROR_CONFIG, "%s/etc has foreign files: remove them",
                             task->node.bundle);
            break;
        }
        struct task_file *file = &task->files[task->file_count++];
        (void)snprintf(file->path, sizeof(file->path), "%s", name);
        code = read_whole(found.gl_pathv[i], &file->wanted, error);
    }
    globfree(&found);
    return code;
}

static enum error_code read_bundles(struct fleet *fleet, struct error *error)
{
    struct survey *survey = &fleet->run.survey;
    survey->intent.cluster_id = fleet->deployment->settings.values.cluster_id;
    survey->intent.holds_level = fleet->deployment->settings.values.server.holds_feature_level;
    FOR_TASKS (task, survey) {
        fleet->links[task - survey->tasks].has_bundle = false;
        if (task->standing == STANDING_CURRENT && read_bundle(fleet, task, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

static enum error_code add_departures(struct fleet *fleet, struct error *error)
{
    struct survey *survey = &fleet->run.survey;
    glob_t found = {0};
    enum error_code code = ERROR_NONE;
    (void)glob("state/leaving-*", 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && i < SERVERS_MAX && code == ERROR_NONE; i++) {
        const char *path = found.gl_pathv[i];
        char line[CONFIG_LINE_SIZE];
        struct host host;
        u64 id = 0;
        if (!quantity_parse_u64(strchr(path, '-') + 1, &id) || id > UINT32_MAX)
            continue;
        if (survey_server(survey, (server_id)id) != NULL) /* its line is back */
            code = survey->intent.dry_run ? ERROR_NONE : files_remove(path, error);
        else if ((code = text_file_first_line(path, line, sizeof(line), error)) == ERROR_NONE &&
                 (code = host_parse(line, &host, error)) == ERROR_NONE)
            (void)survey_add_server(survey, (server_id)id, &host, STANDING_LEAVING);
    }
    globfree(&found);
    return code;
}

static enum error_code mark_skipped(struct fleet *fleet, struct error *error)
{
    for (u32 i = 0; i < fleet->options->skipped_count; i++) {
        const char *name = fleet->options->skipped[i];
        bool is_known = false;
        FOR_TASKS (task, &fleet->run.survey) {
            if (strcmp(name, task->node.bundle) == 0 || strcmp(name, task->node.host.text) == 0)
                is_known = task->is_skipped = true;
        }
        if (!is_known)
            return error_set(error, ERROR_USAGE,
                             "--skip %s: expected a host of this deployment, or a name such as "
                             "server-1 or balancer",
                             name);
    }
    return ERROR_NONE;
}

/* ---- steps on the workstation ---- */

static enum error_code ask(struct fleet *fleet, const struct step *step, struct task *task,
                           struct error *error)
{
    (void)fleet, (void)task;
    return step->is_assumed ? ERROR_NONE : confirm(text_of(step->text), error);
}

static enum error_code hold_level(struct fleet *fleet, const struct step *step, struct task *task,
                                  struct error *error)
{
    (void)step, (void)task;
    config_edit(&fleet->deployment->config, "hold-feature-level", "yes");
    return update(fleet, error) != ERROR_NONE ? error->code : read_bundles(fleet, error);
}

static enum error_code keep_password(struct fleet *fleet, const struct step *step,
                                     struct task *task, struct error *error)
{
    (void)fleet, (void)step;
    struct files files = {0};
    const struct task_file *file = task_file(task, PASSWORD_PATH);
    ASSERT(file != NULL);
    buffer_append(files_add(&files, ".", PREVIOUS_PASSWORD), file->found.data, file->found.size);
    enum error_code code = files_write(&files, error);
    files_deinit(&files);
    return code;
}

static enum error_code remove_file(struct fleet *fleet, const struct step *step, struct task *task,
                                   struct error *error)
{
    char path[PATH_MAX] = PREVIOUS_PASSWORD;
    if (step->kind == STEP_END_DEPARTURE)
        (void)snprintf(path, sizeof(path), LEAVING_FILE, task->node.id);
    if (step->kind == STEP_END_FIRST_START) {
        (void)fleet_path(fleet, task, "first-start", path);
        task->has_first_start = false;
    }
    return files_remove(path, error);
}

static enum error_code perform(struct run *run, const struct step *step, struct task *task,
                               struct error *error)
{
    static fleet_step *const own_steps[STEP_KIND_COUNT] = {[STEP_ASK] = ask,
                                                           [STEP_HOLD_LEVEL] = hold_level,
                                                           [STEP_KEEP_PASSWORD] = keep_password,
                                                           [STEP_FORGET_PASSWORD] = remove_file,
                                                           [STEP_END_FIRST_START] = remove_file,
                                                           [STEP_END_DEPARTURE] = remove_file};
    fleet_step *const choices[] = {own_steps[step->kind], fleet_host_steps[step->kind],
                                   fleet_cluster_steps[step->kind], fleet_state_steps[step->kind]};
    struct fleet *fleet = run->world;
    fleet_step *chosen = choices[0];
    for (size_t i = 1; i < ARRAY_LENGTH(choices); i++)
        chosen = choices[i] != NULL ? choices[i] : chosen;
    ASSERT(chosen != NULL);
    enum error_code code = chosen(fleet, step, task, error);
    if (task != NULL)
        task->is_connected =
            fleet_session(fleet, task) != NULL && !ssh_is_lost(fleet_session(fleet, task));
    return code;
}

/* ---- the fleet ---- */

static void name_holder(struct fleet *fleet)
{
    char host[64] = "";
    char date[32] = "";
    struct tm parts;
    const time_t now = time(NULL);
    const struct passwd *user = getpwuid(getuid());
    (void)gethostname(host, sizeof(host) - 1);
    if (gmtime_r(&now, &parts) != NULL)
        (void)strftime(date, sizeof(date), "%FT%TZ", &parts);
    (void)snprintf(fleet->holder, sizeof(fleet->holder), "%s by %.64s@%s, process %d, since %s",
                   fleet->options->action == RESTORE ? "restore" : "apply",
                   user != NULL ? user->pw_name : "", host, (int)getpid(), date);
}

static enum error_code load(struct fleet *fleet, struct error *error)
{
    const struct deploy_options *options = fleet->options;
    struct deployment *deployment = fleet->deployment;
    struct survey *survey = &fleet->run.survey;
    if (directory_load(deployment, error) != ERROR_NONE ||
        (options->package != NULL &&
         package_inspect(options->package, survey->intent.version, error) != ERROR_NONE) ||
        (options->dry_run && copy_directory(fleet, error) != ERROR_NONE) ||
        update(fleet, error) != ERROR_NONE)
        return error->code;
    survey->intent.has_tools =
        options->package != NULL &&
        package_find_tools(options->package, survey->intent.version, fleet->tools_package);
    for (u32 i = 0; i < deployment->node_count; i++)
        (void)survey_add(survey, &deployment->nodes[i], STANDING_CURRENT);
    const struct configuration *members = &deployment->settings.values.configuration;
    for (u32 i = 0; i < members->count; i++)
        memcpy(survey->tasks[i].peer_address, members->members[i].peer_address, ADDRESS_SIZE);
    if (add_departures(fleet, error) != ERROR_NONE || mark_skipped(fleet, error) != ERROR_NONE ||
        read_bundles(fleet, error) != ERROR_NONE)
        return error->code;
    return live_init(&fleet->live, deployment, error);
}

enum error_code fleet_create(const struct deploy_options *options, struct deployment *deployment,
                             struct fleet **fleet, struct error *error)
{
    struct fleet *made = memory_alloc_zero(1, sizeof(*made));
    *fleet = made;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    made->options = options;
    made->deployment = deployment;
    made->pool = ssh_pool_create(deployment->roles.ssh);
    made->run.perform = perform;
    made->run.world = made;
    made->run.out = stdout;
    made->run.complaints = stderr;
    made->run.survey.intent = (struct intent){.directory = options->directory,
                                              .deployment_id = deployment->id,
                                              .dry_run = options->dry_run,
                                              .force = options->force,
                                              .yes = options->yes,
                                              .retires_password = options->retires_password};
    name_holder(made);
    return load(made, error);
}

void fleet_destroy(struct fleet *fleet)
{
    struct error ignored;
    ssh_pool_destroy(fleet->pool);
    if (fleet->scratch[0] != '\0')
        (void)!files_remove(fleet->scratch, &ignored);
    for (u32 i = 0; i < SLOT_COUNT; i++)
        kv_users_release(fleet->users[i]);
    live_deinit(&fleet->live);
    survey_deinit(&fleet->run.survey);
    memory_free(fleet);
}
