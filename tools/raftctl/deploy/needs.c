/* needs.c - see needs.h. */
#include "tools/raftctl/deploy/needs.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/sha256.h"
#include "server/settings/overrides.h"

/* ---- files ---- */

enum { SUM_DIGITS = SHA256_TEXT_SIZE - 1 };

static bool has_sum(const struct buffer *content, const char *sum)
{
    char text[SHA256_TEXT_SIZE];
    const struct digest digest = sha256_of(text_of(content), content->size);
    digest_format(&digest, text);
    return strncmp(sum, text, SUM_DIGITS) == 0;
}

/* The bundled sum, which the installed one follows after a space. NULL: none is recorded. */
static const char *recorded_sums(const struct task *task, const struct task_file *file)
{
    char start[sizeof(file->path) + 1];
    (void)snprintf(start, sizeof(start), "%s ", file->path);
    const char *found = strstr(text_of(&task->records[RECORD_SUMS]), start);
    if (found == NULL || strcspn(found + strlen(start), "\n") != 2 * SUM_DIGITS + 1)
        return NULL;
    return found + strlen(start);
}

/* A failed install may have left the right file without putting it into effect, so only the record
 * counts. A server has none if it was set up by hand, or its first install still waits for its
 * vote. */
static bool is_in_effect(const struct task *task, const struct task_file *file,
                         const struct buffer *wanted)
{
    const char *sums = recorded_sums(task, file);
    if (sums == NULL)
        return task->node.role == NODE_SERVER && buffers_equal(wanted, &file->found);
    return has_sum(wanted, sums) && has_sum(&file->found, sums + SUM_DIGITS + 1);
}

bool file_was_altered(const struct task *task, const struct task_file *file)
{
    const char *sums = recorded_sums(task, file);
    return sums != NULL && !task->unit.shares_files &&
           !buffers_equal(&file->wanted, &file->found) &&
           !has_sum(&file->found, sums + SUM_DIGITS + 1);
}

/* ---- reasons ---- */

static void add_reason(struct needs *needs, const char *reason, size_t size)
{
    char *known = needs->reasons;
    size_t used = strlen(known);
    for (const char *at = known; *at != '\0'; at += strspn(at, ", ")) {
        if (strcspn(at, ",") == size && memcmp(at, reason, size) == 0)
            return;
        at += strcspn(at, ",");
    }
    if (used + size + 2 < sizeof(needs->reasons))
        (void)snprintf(known + used, sizeof(needs->reasons) - used, "%s%.*s", used > 0 ? ", " : "",
                       (int)size, reason);
}

static void need(struct needs *needs, enum work work, const char *reason)
{
    needs->work = work > needs->work ? work : needs->work;
    add_reason(needs, reason, strlen(reason));
    if (work == WORK_RESTART)
        needs->changes_checks |= strcmp(reason, "http-bind") == 0 ||
                                 strcmp(reason, "http-base") == 0 || strcmp(reason, "server") == 0;
}

/* The lines of other servers and of users are not run-time settings, but a restart would not apply
 * them either. */
static bool setting_needs_restart(const char *name)
{
    const struct config_key *key = config_find(settings_table(), name);
    return key != NULL && (key->flags & CONFIG_RUNTIME) == 0 && strcmp(name, "server") != 0 &&
           strcmp(name, "user") != 0;
}

/* Returns whether any setting differs. */
static bool compare_settings(const struct task *task, const struct task_file *file,
                             struct needs *needs)
{
    struct buffer lines = {0};
    settings_subtract(&file->found, &file->wanted, NULL, &lines);
    settings_subtract(&file->wanted, &file->found, NULL, &lines);
    for (struct setting setting = {0}; setting_next(&lines, &setting);) {
        const char *key = setting.line.count > 0 ? setting.line.words[0] : "cluster.conf";
        bool moves = setting_is(&setting, "server") &&
                     strtoull(setting.line.words[1], NULL, 10) == task->node.id;
        need(needs, moves || setting_needs_restart(key) ? WORK_RESTART : WORK_RELOAD, key);
        needs->moves |= moves;
        needs->is_final |= moves || strcmp(key, "hold-feature-level") == 0 ||
                           strncmp(key, "cluster-secret", strlen("cluster-secret")) == 0 ||
                           strcmp(key, "tls-client-ca-cert-file") == 0;
    }
    bool differs = lines.size > 0;
    buffer_deinit(&lines);
    return differs;
}

static void compare_server_file(const struct task *task, const struct task_file *file,
                                struct needs *needs)
{
    const char *name = strrchr(file->path, '/') + 1;
    bool is_token = strcmp(name, "token") == 0;
    if (is_token || strcmp(name, "password") == 0)
        need(needs, WORK_RESTART, is_token ? "http-token-file" : "requirepass");
    else if (strcmp(name, "cluster.conf") != 0 || !compare_settings(task, file, needs))
        need(needs, WORK_RELOAD, name);
    needs->is_final |= is_token || (strcmp(name, "ca.crt") == 0 &&
                                    strstr(text_of(&file->wanted), text_of(&file->found)) == NULL);
}

/* What the server itself reports. That includes changes that an earlier install left pending. */
static void add_pending(const struct task *task, struct needs *needs)
{
    static const char start[] = "a restart is needed to apply: ";
    char names[ERROR_TEXT_SIZE];
    const char *text = text_of(&task->records[RECORD_PENDING]);
    if (task->unit.runs_replaced)
        need(needs, WORK_RESTART, "the installed raftd");
    if (strncmp(text, start, strlen(start)) != 0)
        return;
    text += strlen(start);
    (void)snprintf(names, sizeof(names), "%.*s", (int)strcspn(text, "\n"), text);
    char *rest = names;
    for (const char *name; (name = strsep(&rest, ",")) != NULL;)
        need(needs, WORK_RESTART, name + strspn(name, " "));
}

static void assess_server(const struct task *task, struct needs *needs)
{
    for (u32 i = 0; i < task->file_count; i++) {
        if (!is_in_effect(task, &task->files[i], &task->files[i].wanted))
            compare_server_file(task, &task->files[i], needs);
    }
    add_pending(task, needs);
    if (needs->changes_package)
        needs->work = WORK_RESTART;
    needs->is_final |= !task->unit.has_data;
}

static void assess_other(const struct survey *survey, const struct task *task, bool shares_files,
                         struct needs *needs)
{
    struct buffer section = {0};
    for (u32 i = 0; i < task->file_count && !shares_files; i++) {
        const struct task_file *file = &task->files[i];
        bool is_section = strcmp(file->path, SECTION_PATH) == 0;
        if (is_section)
            balancer_section(survey, task, false, &section);
        if (is_in_effect(task, file, is_section ? &section : &file->wanted))
            continue;
        needs->work = WORK_RELOAD;
        if (file->exists)
            need(needs, WORK_RELOAD, strrchr(file->path, '/') + 1);
    }
    buffer_deinit(&section);
    if (needs->changes_package)
        needs->work = WORK_RELOAD;
    needs->is_cosmetic = needs->work == WORK_NONE;
    /* The archiver reads its password and the servers' addresses only when it starts. */
    if (shares_files && task->unit.is_outdated)
        need(needs, WORK_RELOAD, "cluster.conf");
    if (task->unit.is_unlinked)
        need(needs, WORK_RELOAD, "mailraft.prom");
}

/* There, the archiver's package would restart that server too. */
static bool shares_with_server(const struct survey *survey, const struct task *archiver)
{
    bool shares = archiver->unit.shares_files;
    FOR_TASKS (task, survey)
        shares |=
            task_is_member(task) && strcmp(task->node.host.text, archiver->node.host.text) == 0;
    return shares;
}

struct needs needs_of(const struct survey *survey, const struct task *task)
{
    struct needs needs = {.work = task->is_skipped ? WORK_SKIP : WORK_NONE};
    enum node_role role = task->node.role;
    if (task->is_skipped || task->standing != STANDING_CURRENT)
        return needs;
    bool shares = role == NODE_ARCHIVER && shares_with_server(survey, task);
    needs.changes_package = (role == NODE_SERVER || (role == NODE_ARCHIVER && !shares)) &&
                            (task->unit.gets_newer || task->unit.gets_older);
    needs.is_final = needs.changes_package;
    if (role == NODE_SERVER)
        assess_server(task, &needs);
    else
        assess_other(survey, task, shares, &needs);
    if (!task->unit.is_active || task->unit.waits)
        return (struct needs){.work = WORK_START,
                              .changes_package = needs.changes_package,
                              .is_final = needs.is_final};
    if (!task->unit.is_enabled && needs.work == WORK_NONE)
        needs.work = WORK_RELOAD;
    return needs;
}

void needs_describe(const struct survey *survey, const struct task *task, struct buffer *to)
{
    static const char *const verbs[] = {"up to date", "skipped", "start", "reload", "restart"};
    const struct needs needs = needs_of(survey, task);
    const char *version = survey->intent.version;
    bool restarts = task->node.role == NODE_ARCHIVER && needs.work == WORK_RELOAD;
    buffer_append_format(to, "  %-11s %-15s ", task->node.bundle, task->node.host.text);
    if (task->standing != STANDING_CURRENT) {
        buffer_append_string(to, "remove");
    } else if (!needs.changes_package) {
        buffer_append_string(to, verbs[restarts ? WORK_RESTART : needs.work]);
    } else if (task->unit.version[0] == '\0') {
        buffer_append_format(to, "install %s, %s", version, verbs[needs.work]);
    } else {
        buffer_append_format(to, "%s %s to %s, %s", task->unit.gets_older ? "roll back" : "upgrade",
                             task->unit.version, version,
                             verbs[restarts ? WORK_RESTART : needs.work]);
    }
    if (needs.reasons[0] != '\0')
        buffer_append_format(to, " (%s)", needs.reasons);
    (void)overrides_text(to);
}

/* ---- balancers ---- */

#define SERVER_LINE "    server s"

bool balancer_serves(const struct task *task)
{
    const struct task_file *section = task_file(task, SECTION_PATH);
    return section != NULL && section->exists && task->unit.is_active && !task->is_skipped;
}

static bool keeps_line(const struct survey *survey, server_id id, bool follows_restarts)
{
    const struct task *server = survey_server(survey, id);
    if (server == NULL || server->is_skipped || !follows_restarts)
        return server != NULL && server->is_skipped;
    const struct needs needs = needs_of(survey, server);
    return needs.work == WORK_RESTART && needs.changes_checks;
}

void balancer_section(const struct survey *survey, const struct task *balancer,
                      bool follows_restarts, struct buffer *to)
{
    const struct task_file *file = task_file(balancer, SECTION_PATH);
    ASSERT(file != NULL);
    for (const char *line = text_of(&file->wanted); *line != '\0';) {
        const char *old = NULL;
        if (strncmp(line, SERVER_LINE, strlen(SERVER_LINE)) == 0) {
            char start[32];
            server_id id = (server_id)strtoul(line + strlen(SERVER_LINE), NULL, 10);
            (void)snprintf(start, sizeof(start), SERVER_LINE "%u ", id);
            old = keeps_line(survey, id, follows_restarts) ? strstr(text_of(&file->found), start)
                                                           : NULL;
        }
        const char *chosen = old != NULL ? old : line;
        buffer_append_format(to, "%.*s\n", (int)strcspn(chosen, "\n"), chosen);
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
    (void)overrides_text(to);
}

static u64 patience_ms(const struct buffer *section)
{
    const char *interval = strstr(text_of(section), " inter ");
    const char *fall = interval != NULL ? strstr(interval, " fall ") : NULL;
    if (fall == NULL)
        return 0;
    return strtoull(interval + strlen(" inter "), NULL, 10) *
           strtoull(fall + strlen(" fall "), NULL, 10);
}

u64 balancers_patience_s(const struct survey *survey)
{
    u64 seconds = 0;
    FOR_TASKS (task, survey) {
        const struct task_file *file = task_file(task, SECTION_PATH);
        if (file != NULL && balancer_serves(task))
            seconds = u64_max(
                seconds, 1 + u64_max(patience_ms(&file->found), patience_ms(&file->wanted)) / 1000);
    }
    return seconds;
}
