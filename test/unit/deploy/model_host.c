/* model_host.c - see model_host.h. */
#include "test/unit/deploy/model_host.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/sha256.h"
#include "server/settings/overrides.h"

static const char *const record_paths[RECORD_COUNT] = {
    "deployment-id", "revisions", "sums",      CONFIG_PATH, "applied-users",
    "pending",       "restore",   "restoring", "restored"};

/* ---- files ---- */

static void assign(struct buffer *to, const struct buffer *from)
{
    buffer_clear(to);
    if (from != NULL)
        buffer_append(to, from->data, from->size);
    (void)overrides_text(to);
}

static u32 position_of(const struct model_files *files, const char *path)
{
    u32 i = 0;
    while (i < MODEL_FILES_MAX && strcmp(files->items[i].path, path) != 0)
        i++;
    return i;
}

const struct buffer *model_file(const struct model_files *files, const char *path)
{
    u32 i = position_of(files, path);
    return i < MODEL_FILES_MAX ? &files->items[i].content : NULL;
}

void model_put(struct model_files *files, const char *path, const struct buffer *content)
{
    u32 i = position_of(files, position_of(files, path) < MODEL_FILES_MAX ? path : "");
    ASSERT(i < MODEL_FILES_MAX);
    (void)snprintf(files->items[i].path, sizeof(files->items[i].path), "%s",
                   content != NULL ? path : "");
    assign(&files->items[i].content, content);
}

static void put_line(struct model_files *files, enum record record, const char *line)
{
    struct buffer text = {0};
    buffer_append_format(&text, "%s\n", line);
    model_put(files, record_paths[record], &text);
    buffer_deinit(&text);
}

static const char *file_text(const struct model_files *files, const char *path)
{
    const struct buffer *content = model_file(files, path);
    return content != NULL ? text_of(content) : "";
}

static void copy_files(struct model_files *to, const struct model_files *from)
{
    for (u32 i = 0; i < MODEL_FILES_MAX; i++) {
        memcpy(to->items[i].path, from->items[i].path, sizeof(to->items[i].path));
        if (from->items[i].path[0] != '\0')
            assign(&to->items[i].content, &from->items[i].content);
    }
}

void model_host_deinit(struct model_host *host)
{
    struct model_files *all[] = {&host->files, &host->kept, &host->started, &host->loaded};
    for (size_t i = 0; i < ARRAY_LENGTH(all) * MODEL_FILES_MAX; i++)
        buffer_deinit(&all[i / MODEL_FILES_MAX]->items[i % MODEL_FILES_MAX].content);
}

/* ---- the service ---- */

static bool is_refused(const struct model_host *host)
{
    return strstr(file_text(&host->files, CONFIG_PATH), REFUSED_SETTING) != NULL;
}

bool model_host_start(struct model_host *host)
{
    if (host->is_active || host->is_marked || is_refused(host))
        return host->is_active;
    const char *port = strstr(file_text(&host->files, CONFIG_PATH), ":70");
    host->peer_port = port != NULL ? (u32)strtoul(port + 1, NULL, 10) - 7001 : 0;
    copy_files(&host->started, &host->files);
    copy_files(&host->loaded, &host->files);
    return host->is_active = true;
}

static bool reload(struct model_host *host)
{
    if (host->is_active && !is_refused(host))
        copy_files(&host->loaded, &host->files);
    return host->is_active && !is_refused(host);
}

static void describe_pending(const struct model_host *host, struct buffer *to)
{
    static const char *const secrets[] = {PASSWORD_PATH, "/etc/mailraft/token"};
    const struct buffer *started = model_file(&host->started, CONFIG_PATH);
    const struct buffer *loaded = model_file(&host->loaded, CONFIG_PATH);
    struct buffer lines = {0};
    const char *name = NULL;
    buffer_clear(to);
    if (!host->is_active || started == NULL || loaded == NULL)
        return;
    settings_subtract(loaded, started, "http-bind", &lines);
    settings_subtract(started, loaded, "http-bind", &lines);
    name = lines.size > 0 ? "http-bind" : NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(secrets); i++) {
        if (strcmp(file_text(&host->started, secrets[i]), file_text(&host->loaded, secrets[i])) !=
            0)
            name = i == 0 ? "requirepass" : "http-token-file";
    }
    if (name != NULL)
        buffer_append_format(to, "a restart is needed to apply: %s\n", name);
    (void)overrides_text(to);
    buffer_deinit(&lines);
}

static void read_host(const struct model_host *host, const struct survey *survey, struct task *task)
{
    int order =
        survey->intent.version[0] != '\0' ? strverscmp(survey->intent.version, host->version) : 0;
    task->unit =
        (struct unit_state){.gets_newer = order > 0,
                            .gets_older = order < 0,
                            .is_active = host->is_active,
                            .is_enabled = host->is_enabled,
                            .has_data = host->data.exists && task->node.role == NODE_SERVER,
                            .is_marked = host->is_marked};
    memcpy(task->unit.version, host->version, sizeof(host->version));
    memcpy(task->unit.release, host->version, sizeof(host->version));
    for (u32 i = 0; i < RECORD_COUNT; i++) {
        task->has_record[i] = model_file(&host->files, record_paths[i]) != NULL;
        assign(&task->records[i], model_file(&host->files, record_paths[i]));
    }
    if (task->node.role == NODE_SERVER)
        describe_pending(host, &task->records[RECORD_PENDING]);
    for (u32 i = 0; i < task->file_count; i++) {
        task->files[i].exists = model_file(&host->files, task->files[i].path) != NULL;
        assign(&task->files[i].found, model_file(&host->files, task->files[i].path));
    }
}

/* ---- the script install ---- */

static bool accepts_revision(const struct model_host *host, const struct survey *survey,
                             const struct task *task)
{
    const char *own = file_text(&host->files, record_paths[RECORD_REVISIONS]);
    return survey->intent.force || strncmp(text_of(&task->revisions), own, strlen(own)) == 0;
}

static const struct buffer *bundled(const struct task *task, const struct step *step, u32 position)
{
    const struct task_file *file = &task->files[position];
    return strcmp(file->path, SECTION_PATH) == 0 ? step->text : &file->wanted;
}

static void append_sum(struct buffer *to, const struct buffer *content)
{
    char text[SHA256_TEXT_SIZE];
    const struct digest digest =
        content != NULL ? sha256_of(text_of(content), content->size) : sha256_of("", 0);
    digest_format(&digest, text);
    buffer_append_format(to, " %s", text);
}

static void record(struct model_host *host, const struct step *step, const struct task *task)
{
    struct buffer sums = {0};
    for (u32 i = 0; i < task->file_count; i++) {
        buffer_append_string(&sums, task->files[i].path);
        append_sum(&sums, bundled(task, step, i));
        append_sum(&sums, model_file(&host->files, task->files[i].path));
        buffer_append_string(&sums, "\n");
    }
    model_put(&host->files, record_paths[RECORD_SUMS], &sums);
    if (task->node.role == NODE_SERVER || step->kind == STEP_RECORD)
        model_put(&host->files, record_paths[RECORD_REVISIONS], &task->revisions);
    buffer_deinit(&sums);
}

static void put_files(struct model_host *host, const struct survey *survey, const struct step *step,
                      const struct task *task)
{
    const struct buffer *old = model_file(&host->files, CONFIG_PATH);
    if (model_file(&host->files, record_paths[RECORD_OWNER]) != NULL && old != NULL &&
        model_file(&host->files, record_paths[RECORD_USERS]) == NULL) {
        struct buffer users = {0};
        settings_normalise(old, "user", &users);
        model_put(&host->files, record_paths[RECORD_USERS], &users);
        buffer_deinit(&users);
    }
    put_line(&host->files, RECORD_OWNER, survey->intent.deployment_id);
    for (u32 i = 0; i < task->file_count; i++)
        model_put(&host->files, task->files[i].path, bundled(task, step, i));
}

static bool install(struct model_host *host, const struct survey *survey, const struct step *step,
                    const struct task *task)
{
    if (host->is_full || !accepts_revision(host, survey, task))
        return false;
    put_files(host, survey, step, task);
    if (task->node.role == NODE_SERVER && !host->data.exists && !task->has_first_start)
        return false;
    host->data.exists |= task->node.role == NODE_SERVER;
    host->is_enabled = true;
    host->is_active &= task->node.role != NODE_ARCHIVER;
    if (!(host->is_active ? reload(host) : model_host_start(host)))
        return false;
    record(host, step, task);
    return true;
}

/* ---- the agent ---- */

static void keep_once(struct model_host *host)
{
    if (!host->has_kept)
        copy_files(&host->kept, &host->files);
    host->has_kept = true;
}

static void put_back(struct model_host *host, const struct task *task)
{
    for (u32 i = 0; i < task->file_count + 2 && host->has_kept; i++) {
        const char *path =
            i < task->file_count
                ? task->files[i].path
                : record_paths[i == task->file_count ? RECORD_SUMS : RECORD_REVISIONS];
        model_put(&host->files, path, model_file(&host->kept, path));
    }
    host->has_kept = false;
}

static bool change_package(struct model_host *host, const struct survey *survey,
                           const struct step *step)
{
    if (step->with_package && !host->is_full)
        memcpy(host->version, survey->intent.version, sizeof(host->version));
    return !step->with_package || !host->is_full;
}

static bool reload_or_put_back(struct model_host *host, const struct survey *survey,
                               const struct step *step, const struct task *task)
{
    keep_once(host);
    if (install(host, survey, step, task))
        return true;
    put_back(host, task);
    (void)reload(host);
    return false;
}

static bool start(struct model_host *host, const struct survey *survey, const struct step *step,
                  const struct task *task)
{
    bool restarts = step->kind == STEP_RESTART;
    bool holds = step->text != NULL && step->text->size > 0;
    if ((!restarts && host->is_active) || (holds && host->is_full) ||
        (step->reloads_first && !reload_or_put_back(host, survey, step, task)))
        return false;
    if (holds)
        model_put(&host->files, CONFIG_PATH, step->text);
    if (host->data.exists)
        keep_once(host);
    host->is_active = false;
    if (change_package(host, survey, step) && install(host, survey, step, task))
        return true;
    if (restarts) {
        put_back(host, task);
        (void)model_host_start(host);
    }
    return false;
}

static bool revert(struct model_host *host, const struct step *step, const struct task *task)
{
    put_back(host, task);
    host->is_active &= !step->restarts;
    return step->restarts ? model_host_start(host) : reload(host);
}

static bool replace(struct model_host *host, const struct survey *survey, const struct step *step,
                    const struct task *task)
{
    bool is_server = task->node.role == NODE_SERVER;
    enum record mark = is_server ? RECORD_RESTORING : RECORD_RESTORED;
    bool has_begun =
        strncmp(file_text(&host->files, record_paths[mark]), survey->stamp, STAMP_SIZE - 1) == 0;
    if (!is_server && has_begun)
        return true;
    if (host->is_full)
        return false;
    if (is_server && !has_begun) {
        keep_once(host);
        put_files(host, survey, step, task);
        if (is_refused(host)) {
            put_back(host, task);
            return false;
        }
        record(host, step, task);
        put_line(&host->files, RECORD_RESTORING, survey->stamp);
        host->has_kept = false;
    }
    if (!has_begun)
        host->data = host->incoming;
    host->is_active &= is_server;
    if (is_server && host->loses_power)
        return false;
    model_put(&host->files, record_paths[RECORD_RESTORING], NULL);
    put_line(&host->files, RECORD_RESTORED, survey->stamp);
    return true;
}

static bool note(struct model_host *host, const struct step *step)
{
    bool removes = step->text->size == 0;
    if (removes || !host->is_full)
        model_put(&host->files,
                  record_paths[step->kind == STEP_JOURNAL ? RECORD_JOURNAL : RECORD_USERS],
                  removes ? NULL : step->text);
    return removes || !host->is_full;
}

static bool change_unit(struct model_host *host, enum step_kind kind)
{
    if (kind == STEP_MARK && host->is_full)
        return false;
    host->is_marked = kind == STEP_MARK || (host->is_marked && kind != STEP_UNMARK);
    host->is_enabled = kind == STEP_START_UNIT || (host->is_enabled && kind != STEP_DISABLE_UNIT);
    host->is_active &= kind != STEP_STOP_UNIT && kind != STEP_DISABLE_UNIT;
    return kind != STEP_START_UNIT || (host->data.exists && model_host_start(host));
}

static bool change(struct model_host *host, const struct survey *survey, const struct step *step,
                   const struct task *task)
{
    enum step_kind kind = step->kind;
    if (kind == STEP_RECORD && !host->is_full)
        record(host, step, task);
    if (kind == STEP_PREPARE || kind == STEP_RECORD)
        return !host->is_full;
    if (kind == STEP_UPGRADE || kind == STEP_INSTALL)
        return change_package(host, survey, step) &&
               (kind == STEP_UPGRADE || install(host, survey, step, task));
    if (kind == STEP_START || kind == STEP_RESTART)
        return start(host, survey, step, task);
    if (kind == STEP_RELOAD)
        return reload_or_put_back(host, survey, step, task);
    if (kind == STEP_REVERT)
        return revert(host, step, task);
    if (kind == STEP_REPLACE)
        return replace(host, survey, step, task);
    if (kind == STEP_JOURNAL || kind == STEP_NOTE_USERS)
        return note(host, step);
    return kind == STEP_JOIN || change_unit(host, kind);
}

enum error_code model_host_perform(struct model_host *host, const struct survey *survey,
                                   const struct step *step, struct task *task, struct error *error)
{
    if (step->kind == STEP_READ)
        read_host(host, survey, task);
    else if (step->kind == STEP_CHECK && !accepts_revision(host, survey, task))
        return error_set(error, ERROR_EXISTS, "%s: this is an older copy", task->node.bundle);
    else if (step->kind != STEP_CHECK && !change(host, survey, step, task))
        return error_set(error, ERROR_UNAVAILABLE, "%s: step %d failed", task->node.bundle,
                         (int)step->kind);
    return ERROR_NONE;
}
