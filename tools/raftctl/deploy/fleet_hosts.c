/* fleet_hosts.c - turns steps into the verbs of the script "agent"; see fleet.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/clock.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/fleet.h"
#include "tools/raftctl/deploy/local.h"

#define PROMETHEUS "/etc/prometheus/mailraft/"

enum { ARCHIVE_WAIT_S = 90, METRICS_WAIT_S = 75, RETRY_MS = 500, RECENT_SCRAPE_S = 30 };

/* ---- requests ---- */

struct ssh_session *fleet_session(const struct fleet *fleet, const struct task *task)
{
    return fleet->links[task - fleet->run.survey.tasks].session;
}

enum error_code fleet_call(struct fleet *fleet, const struct task *task, const char *verb,
                           const char *const *arguments, struct buffer *output, struct error *error)
{
    struct buffer messages = {0};
    const struct ssh_request request = {verb,   task->node.bundle, arguments, NULL,
                                        output, &messages};
    enum error_code code = ssh_call(fleet_session(fleet, task), &request, error);
    /* An error has room only for the last lines. */
    if (code == ERROR_NONE || messages.size > ERROR_TEXT_SIZE / 2)
        (void)fprintf(stderr, "%s", overrides_text(&messages));
    if (output != NULL)
        (void)overrides_text(output);
    buffer_deinit(&messages);
    return code;
}

static enum error_code put(struct fleet *fleet, const struct task *task, const char *name,
                           const char *offset, const struct buffer *bytes, struct error *error)
{
    const struct ssh_request request = {"put", task->node.bundle, WORDS(name, offset),
                                        .input = bytes};
    return ssh_call(fleet_session(fleet, task), &request, error);
}

enum error_code fleet_send(struct fleet *fleet, const struct task *task, const char *path,
                           const char *name, struct error *error)
{
    struct buffer chunk = {0};
    enum error_code code = ERROR_NONE;
    ssize_t size = 0;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    for (off_t at = 0; code == ERROR_NONE; at += size) {
        char offset[24];
        buffer_clear(&chunk);
        size = file < 0 ? -1
                        : pread(file, buffer_reserve(&chunk, SESSION_CHUNK_SIZE),
                                SESSION_CHUNK_SIZE, at);
        if (size <= 0)
            break;
        chunk.size = (size_t)size;
        (void)snprintf(offset, sizeof(offset), "%jd", (intmax_t)at);
        code = put(fleet, task, name, offset, &chunk, error);
    }
    if (size < 0)
        code = error_set_errno(error, ERROR_IO, errno, "read %s", path);
    if (file >= 0)
        (void)close(file);
    buffer_deinit(&chunk);
    return code;
}

static enum error_code send_bundle(struct fleet *fleet, const struct task *task,
                                   struct error *error)
{
    bool *has_bundle = &fleet->links[task - fleet->run.survey.tasks].has_bundle;
    struct buffer archive = {0};
    char path[PATH_MAX];
    if (*has_bundle || task->standing != STANDING_CURRENT)
        return ERROR_NONE;
    enum error_code code = local_run(
        WORDS("tar", "-C", fleet_path(fleet, task, "", path), "-cf", "-", "."), &archive, error);
    if (code == ERROR_NONE)
        code = put(fleet, task, "bundle", "0", &archive, error);
    *has_bundle = code == ERROR_NONE;
    buffer_deinit(&archive);
    return code;
}

/* ---- reading ---- */

static void take_status(char *text, struct unit_state *unit)
{
    const struct {
        const char *key;
        bool *flag;
    } flags[] = {{"newer", &unit->gets_newer},     {"older", &unit->gets_older},
                 {"tools", &unit->has_tools},      {"active", &unit->is_active},
                 {"enabled", &unit->is_enabled},   {"data", &unit->has_data},
                 {"marked", &unit->is_marked},     {"replaced_program", &unit->runs_replaced},
                 {"waits", &unit->waits},          {"shares", &unit->shares_files},
                 {"outdated", &unit->is_outdated}, {"unlinked", &unit->is_unlinked}};
    *unit = (struct unit_state){0};
    for (char *value; (value = strsep(&text, "\n")) != NULL;) {
        const char *key = strsep(&value, "=");
        for (size_t i = 0; i < ARRAY_LENGTH(flags); i++)
            *flags[i].flag |= strcmp(key, flags[i].key) == 0;
        if (value != NULL && strcmp(key, "version") == 0)
            (void)snprintf(unit->version, sizeof(unit->version), "%s", value);
        if (value != NULL && strcmp(key, "release") == 0)
            (void)snprintf(unit->release, sizeof(unit->release), "%s", value);
    }
}

/* Reduces haproxy.cfg to the deployment's section. */
static void cut_section(const char *deployment_id, struct task_file *file)
{
    char mark[128];
    (void)snprintf(mark, sizeof(mark), "# BEGIN raftctl deploy %s\n", deployment_id);
    const char *start = strstr(text_of(&file->found), mark);
    start = start != NULL ? start + strlen(mark) : NULL;
    (void)snprintf(mark, sizeof(mark), "# END raftctl deploy %s\n", deployment_id);
    const char *end = start != NULL ? strstr(start, mark) : NULL;
    file->exists = end != NULL;
    file->found.size = end != NULL ? (size_t)(end - start) : 0;
    if (end != NULL)
        memmove(file->found.data, start, file->found.size);
    (void)overrides_text(&file->found);
}

static enum error_code read_files(struct fleet *fleet, struct task *task, struct error *error)
{
    char history[128] = "/etc/mailraft/revisions";
    char sums[sizeof(history) + 8];
    char pending[64];
    if (task->node.role == NODE_BALANCER)
        (void)snprintf(history, sizeof(history), "/etc/haproxy/mailraft-%s.revisions",
                       fleet->deployment->id);
    if (task->node.role == NODE_PROMETHEUS)
        (void)snprintf(history, sizeof(history), PROMETHEUS "revisions");
    (void)snprintf(sums, sizeof(sums), "%s.sums", history);
    (void)snprintf(pending, sizeof(pending), "/run/mailraft-%u/pending-restart", task->node.id);
    const char *const paths[RECORD_COUNT] = {[RECORD_OWNER] = "/etc/mailraft/deployment-id",
                                             [RECORD_REVISIONS] = history,
                                             [RECORD_SUMS] = sums,
                                             [RECORD_CONFIG] = CONFIG_PATH,
                                             [RECORD_USERS] = "/etc/mailraft/applied-users",
                                             [RECORD_PENDING] = pending,
                                             [RECORD_JOURNAL] = "/etc/mailraft/restore",
                                             [RECORD_RESTORING] = "/etc/mailraft/restoring",
                                             [RECORD_RESTORED] = "/etc/mailraft/restored"};
    struct remote_file files[RECORD_COUNT + TASK_FILES_MAX];
    for (u32 i = 0; i < RECORD_COUNT; i++)
        files[i] = (struct remote_file){paths[i], &task->records[i], false};
    for (u32 i = 0; i < task->file_count; i++) {
        struct task_file *file = &task->files[i];
        bool is_section = strcmp(file->path, SECTION_PATH) == 0;
        files[RECORD_COUNT + i] = (struct remote_file){
            is_section ? "/etc/haproxy/haproxy.cfg" : file->path, &file->found, false};
    }
    if (ssh_read(fleet_session(fleet, task), files, RECORD_COUNT + task->file_count, error) !=
        ERROR_NONE)
        return error->code;
    for (u32 i = 0; i < RECORD_COUNT; i++)
        task->has_record[i] = files[i].exists;
    for (u32 i = 0; i < task->file_count; i++) {
        task->files[i].exists = files[RECORD_COUNT + i].exists;
        if (strcmp(task->files[i].path, SECTION_PATH) == 0)
            cut_section(fleet->deployment->id, &task->files[i]);
    }
    return ERROR_NONE;
}

static enum error_code read_host(struct fleet *fleet, const struct step *step, struct task *task,
                                 struct error *error)
{
    const struct intent *intent = &fleet->run.survey.intent;
    bool is_first = (task->done & STEP_BIT(step->kind)) == 0 && !intent->restores;
    struct buffer status = {0};
    enum error_code code = send_bundle(fleet, task, error);
    if (code == ERROR_NONE)
        code = fleet_call(fleet, task, "status", WORDS(intent->version, is_first ? "first" : ""),
                          &status, error);
    if (code == ERROR_NONE)
        take_status((char *)status.data, &task->unit);
    buffer_deinit(&status);
    return code == ERROR_NONE ? read_files(fleet, task, error) : code;
}

/* ---- simple steps ---- */

static enum error_code connect_host(struct fleet *fleet, const struct step *step, struct task *task,
                                    struct error *error)
{
    (void)step;
    return ssh_open(fleet->pool, &task->node.host,
                    &fleet->links[task - fleet->run.survey.tasks].session, error);
}

static enum error_code call_plainly(struct fleet *fleet, const struct step *step, struct task *task,
                                    struct error *error)
{
    const char *const calls[STEP_KIND_COUNT][2] = {[STEP_LOCK] = {"lock", fleet->holder},
                                                   [STEP_PING] = {"ping", NULL},
                                                   [STEP_MARK] = {"mark", "on"},
                                                   [STEP_UNMARK] = {"mark", "off"},
                                                   [STEP_START_UNIT] = {"unit", "start"},
                                                   [STEP_STOP_UNIT] = {"unit", "stop"},
                                                   [STEP_DISABLE_UNIT] = {"unit", "disable"}};
    return fleet_call(fleet, task, calls[step->kind][0], WORDS(calls[step->kind][1]), NULL, error);
}

static enum error_code check(struct fleet *fleet, const struct step *step, struct task *task,
                             struct error *error)
{
    const struct intent *intent = &fleet->run.survey.intent;
    if (send_bundle(fleet, task, error) != ERROR_NONE)
        return error->code;
    return fleet_call(fleet, task, "check",
                      WORDS(intent->force ? "force" : "", intent->restores ? "restore" : "",
                            step->with_package ? "package" : ""),
                      NULL, error);
}

static enum error_code note(struct fleet *fleet, const struct step *step, struct task *task,
                            struct error *error)
{
    const struct ssh_request request = {
        "note", task->node.bundle, WORDS(step->kind == STEP_JOURNAL ? "restore" : "applied-users"),
        .input = step->text};
    return ssh_call(fleet_session(fleet, task), &request, error);
}

/* ---- installing ---- */

static enum error_code prepare(struct fleet *fleet, const struct step *step, struct task *task,
                               struct error *error)
{
    (void)step;
    if (fleet_send(fleet, task, fleet->options->package, "mailraft.deb", error) != ERROR_NONE ||
        (task->unit.has_tools &&
         fleet_send(fleet, task, fleet->tools_package, "tools.deb", error) != ERROR_NONE))
        return error_add(error, "cannot copy the package; correct that, and repeat this command");
    return fleet_call(fleet, task, "prepare", NULL, NULL, error);
}

static enum error_code install(struct fleet *fleet, const struct step *step, struct task *task,
                               struct error *error)
{
    static const char *const ways[STEP_KIND_COUNT] = {
        [STEP_RECORD] = "record",  [STEP_UPGRADE] = "package", [STEP_INSTALL] = "files",
        [STEP_START] = "start",    [STEP_JOIN] = "join",       [STEP_RELOAD] = "reload",
        [STEP_RESTART] = "restart"};
    char pause[24];
    struct buffer join = {0};
    enum error_code code = ERROR_NONE;
    (void)snprintf(pause, sizeof(pause), "%" PRIu64, step->pause_s);
    if (step->text != NULL && step->text->size > 0)
        code = put(fleet, task, task->node.role == NODE_BALANCER ? &SECTION_PATH[1] : "held.conf",
                   "0", step->text, error);
    buffer_append_string(&join, "--learner\n");
    if (code == ERROR_NONE && step->as_learner)
        code = put(fleet, task, "join", "0", &join, error);
    buffer_deinit(&join);
    if (code != ERROR_NONE)
        return code;
    return fleet_call(fleet, task, "install",
                      WORDS(step->reloads_first ? "reload-and-restart" : ways[step->kind],
                            step->with_package ? fleet->run.survey.intent.version : "", pause),
                      NULL, error);
}

static enum error_code revert(struct fleet *fleet, const struct step *step, struct task *task,
                              struct error *error)
{
    char pause[24];
    (void)snprintf(pause, sizeof(pause), "%" PRIu64, step->pause_s);
    return fleet_call(fleet, task, "revert", WORDS(step->restarts ? "restart" : "reload", pause),
                      NULL, error);
}

static enum error_code back_up(struct fleet *fleet, const struct step *step, struct task *task,
                               struct error *error)
{
    (void)step;
    char name[PACKAGE_VERSION_SIZE + 32];
    char part[sizeof(name) + 8];
    (void)snprintf(name, sizeof(name), "before-%s.snap", fleet->run.survey.intent.version);
    (void)snprintf(part, sizeof(part), "%s.new", name);
    (void)unlink(part);
    enum error_code code =
        task != NULL
            ? fleet_call(fleet, task, "backup", WORDS(name), NULL, error)
            : local_run(WORDS("raftctl", "backup", "-c", "cluster.conf", part), NULL, error);
    if (code == ERROR_NONE && task == NULL && rename(part, name) != 0)
        code = error_set_errno(error, ERROR_IO, errno, "write %s", name);
    if (code != ERROR_NONE)
        return error_add(error, "no server was upgraded, because the backup failed");
    if (task != NULL)
        printf("  backed up to %s:/var/lib/mailraft-archiver/%s\n", task->node.host.text, name);
    else
        printf("  backed up to %s/%s\n", fleet->options->directory, name);
    return ERROR_NONE;
}

/* ---- checks ---- */

static enum error_code read_clock(struct fleet *fleet, const struct task *task, u64 *seconds,
                                  struct error *error)
{
    struct buffer text = {0};
    enum error_code code = fleet_call(fleet, task, "query", WORDS("clock"), &text, error);
    *seconds = strtoull(text_of(&text), NULL, 10);
    buffer_deinit(&text);
    return code;
}

static bool may_retry(const struct fleet *fleet, const struct task *task, u64 start_ns, u64 limit_s)
{
    (void)poll(NULL, 0, RETRY_MS);
    return !ssh_is_lost(fleet_session(fleet, task)) &&
           clock_monotonic_ns() - start_ns < limit_s * NS_PER_S;
}

static bool has_archived_since(const struct buffer *metrics, u64 since_s)
{
    const char *line = strstr(text_of(metrics), "\nmailraft_archive_last_success");
    const char *value = line != NULL ? memrchr(line, ' ', strcspn(line + 1, "\n") + 1) : NULL;
    return value != NULL && strtoull(value, NULL, 10) >= since_s;
}

static enum error_code check_archive(struct fleet *fleet, const struct step *step,
                                     struct task *task, struct error *error)
{
    (void)step;
    struct buffer metrics = {0};
    struct remote_file file = {"/var/lib/mailraft-archiver/archive.prom", &metrics, false};
    u64 start_ns = clock_monotonic_ns();
    u64 since_s = 0;
    enum error_code code = read_clock(fleet, task, &since_s, error);
    while (code == ERROR_NONE &&
           (code = ssh_read(fleet_session(fleet, task), &file, 1, error)) == ERROR_NONE &&
           !has_archived_since(&metrics, since_s)) {
        if (!may_retry(fleet, task, start_ns, ARCHIVE_WAIT_S))
            code = error_set(error, ERROR_BUSY,
                             "the archive is not up to date. Unless it is still copying its first "
                             "backup, see journalctl -u mailraft-archiver on %s, and repeat this "
                             "command",
                             task->node.host.text);
    }
    buffer_deinit(&metrics);
    return code;
}

static bool is_on_host(const char *target, const struct host *host)
{
    size_t size = strlen(host->bracketed);
    return strncmp(target, host->bracketed, size) == 0 && target[size] == ':';
}

static bool is_skipped_target(const struct fleet *fleet, const char *target)
{
    const struct survey *survey = &fleet->run.survey;
    bool skips =
        survey_archiver(survey) == NULL && is_on_host(target, &fleet->deployment->roles.archiver);
    FOR_TASKS (task, survey)
        skips |= task->is_skipped && is_on_host(target, &task->node.host);
    return skips;
}

/* Appends each target of the task's files that the result of the query lacks. */
static void list_missing(const struct fleet *fleet, const struct task *task, const char *result,
                         struct buffer *to)
{
    static const char start[] = "- targets: [\"";
    for (u32 i = 0; i < task->file_count; i++) {
        const char *at = text_of(&task->files[i].wanted);
        for (; strncmp(at, start, strlen(start)) == 0; at = strchrnul(at, '\n') + 1) {
            const char *target = at + strlen(start);
            int size = (int)strcspn(target, "\"");
            char label[ADDRESS_SIZE + 16];
            (void)snprintf(label, sizeof(label), "instance=\"%.*s\"", size, target);
            if (strstr(result, label) == NULL && !is_skipped_target(fleet, target))
                buffer_append_format(to, " %.*s", size, target);
        }
    }
}

static enum error_code check_jobs(struct fleet *fleet, const struct task *task, struct error *error)
{
    struct buffer text = {0};
    struct remote_file file = {"/etc/prometheus/prometheus.yml", &text, false};
    enum error_code code = ssh_read(fleet_session(fleet, task), &file, 1, error);
    if (code == ERROR_NONE && fleet->deployment->roles.balancer_count > 0 &&
        strstr(text_of(&text), PROMETHEUS "balancers.yml") == NULL)
        code = error_set(error, ERROR_CONFIG,
                         "no balancer is scraped. Add the job mailraft-balancer of " PROMETHEUS
                         "prometheus.yml to %s on %s, and reload Prometheus",
                         file.path, task->node.host.text);
    buffer_deinit(&text);
    return code;
}

/* After a start or restart, earlier scrapes prove nothing. */
static enum error_code check_metrics(struct fleet *fleet, const struct step *step,
                                     struct task *task, struct error *error)
{
    (void)step;
    bool is_disturbed =
        (fleet->run.survey.done & (STEP_BIT(STEP_START) | STEP_BIT(STEP_RESTART))) != 0 ||
        (task->done & STEP_BIT(STEP_INSTALL)) != 0 || fleet->run.survey.intent.restores;
    struct buffer result = {0};
    struct buffer missing = {0};
    char query[96];
    u64 start_ns = clock_monotonic_ns();
    u64 now_s = 0;
    if (check_jobs(fleet, task, error) != ERROR_NONE ||
        read_clock(fleet, task, &now_s, error) != ERROR_NONE)
        return error->code;
    (void)snprintf(query, sizeof(query),
                   "up{job=~\"mailraft.*\"} == 1 and timestamp(up) >= %" PRIu64,
                   now_s - (is_disturbed ? 0 : RECENT_SCRAPE_S));
    const struct ssh_request request = {"query", task->node.bundle, WORDS("metrics", query),
                                        .output = &result};
    do {
        struct error ignored;
        buffer_clear(&result);
        buffer_clear(&missing);
        (void)!ssh_call(fleet_session(fleet, task), &request, &ignored);
        list_missing(fleet, task, overrides_text(&result), &missing);
    } while (missing.size > 0 && may_retry(fleet, task, start_ns, METRICS_WAIT_S));
    enum error_code code = ERROR_NONE;
    if (missing.size > 0)
        code =
            error_set(error, ERROR_UNAVAILABLE,
                      "Prometheus cannot scrape%.400s. Check the firewall, and the page /targets "
                      "on port 9090 of %s; then repeat this command",
                      overrides_text(&missing), task->node.host.text);
    buffer_deinit(&result);
    buffer_deinit(&missing);
    return code;
}

fleet_step *const fleet_host_steps[STEP_KIND_COUNT] = {
    [STEP_CONNECT] = connect_host,
    [STEP_LOCK] = call_plainly,
    [STEP_PING] = call_plainly,
    [STEP_READ] = read_host,
    [STEP_CHECK] = check,
    [STEP_CHECK_ARCHIVE] = check_archive,
    [STEP_CHECK_METRICS] = check_metrics,
    [STEP_PREPARE] = prepare,
    [STEP_RECORD] = install,
    [STEP_UPGRADE] = install,
    [STEP_INSTALL] = install,
    [STEP_START] = install,
    [STEP_JOIN] = install,
    [STEP_RELOAD] = install,
    [STEP_RESTART] = install,
    [STEP_REVERT] = revert,
    [STEP_NOTE_USERS] = note,
    [STEP_JOURNAL] = note,
    [STEP_MARK] = call_plainly,
    [STEP_UNMARK] = call_plainly,
    [STEP_START_UNIT] = call_plainly,
    [STEP_STOP_UNIT] = call_plainly,
    [STEP_DISABLE_UNIT] = call_plainly,
    [STEP_BACK_UP] = back_up,
};
