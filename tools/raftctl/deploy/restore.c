/* restore.c - see restore.h. */
#include "tools/raftctl/deploy/restore.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/login.h"
#include "tools/raftctl/deploy/restore_job.h"

#define UNFINISHED "the restore is unfinished. Correct the cause, and repeat this command"

static bool takes_newest(const struct restore_options *options)
{
    return options->file[0] == '\0' && options->point == NULL;
}

/* ---- the record: a line "STAMP SEED CHECKSUM", and then the arguments that chose the state ----
 */

static void append_arguments(struct buffer *to, const struct restore_options *options)
{
    buffer_append_string(to, "raftctl deploy restore .");
    if (options->file[0] != '\0')
        buffer_append_format(to, " %s", options->file);
    if (options->point != NULL)
        buffer_append_format(to, " %s %s", options->point_option, options->point);
    if (options->age != NULL)
        buffer_append_format(to, " --subtract-age %s", options->age);
}

static enum error_code write_record(const struct restore_job *job, struct error *error)
{
    struct files files = {0};
    struct buffer *text = files_add(&files, ".", RESTORE_RECORD);
    buffer_append_format(text, "%s %u %u\n", job->stamp, job->seed->node.id, job->state.checksum);
    append_arguments(text, &job->options->restore);
    enum error_code code = files_write(&files, error);
    files_deinit(&files);
    return code;
}

struct record {
    char stamp[STAMP_SIZE];
    u64 seed;
    u64 checksum;
    char command[ERROR_TEXT_SIZE / 2];
    bool matches; /* the command is that of the options */
};

static enum error_code read_record(const struct restore_options *options, struct record *record,
                                   struct error *error)
{
    struct buffer text = {0};
    struct buffer given = {0};
    enum error_code code = config_read(RESTORE_RECORD, &text, error);
    (void)overrides_text(&text);
    char *rest = (char *)text.data;
    const char *stamp = strsep(&rest, " ");
    const char *seed = strsep(&rest, " ");
    const char *checksum = strsep(&rest, "\n");
    append_arguments(&given, options);
    if (rest != NULL && strlen(stamp) == STAMP_SIZE - 1 &&
        strspn(stamp, "0123456789TZ") == STAMP_SIZE - 1 &&
        quantity_parse_u64(seed, &record->seed) &&
        quantity_parse_u64(checksum, &record->checksum)) {
        memcpy(record->stamp, stamp, STAMP_SIZE);
        (void)snprintf(record->command, sizeof(record->command), "%s", rest);
        record->matches = strcmp(rest, overrides_text(&given)) == 0;
    } else if (code == ERROR_NONE) {
        code = error_set(error, ERROR_CORRUPT,
                         RESTORE_RECORD " is corrupt. Delete it, and start the restore again");
    }
    buffer_deinit(&text);
    buffer_deinit(&given);
    return code;
}

static enum error_code refuse_unfinished(const struct record *record, struct error *error)
{
    return error_set(error, ERROR_BUSY,
                     "a restore is unfinished. Finish it with: %s. To restore another state "
                     "instead, first delete " RESTORE_RECORD,
                     record->command);
}

enum error_code restore_check_finished(const struct deploy_options *options, struct error *error)
{
    struct record record = {0};
    if (options->action == RESTORE || access(RESTORE_RECORD, F_OK) != 0)
        return ERROR_NONE;
    if (read_record(&options->restore, &record, error) != ERROR_NONE)
        return error->code;
    return refuse_unfinished(&record, error);
}

static enum error_code resume(struct restore_job *job, struct error *error)
{
    struct record record = {0};
    if (read_record(&job->options->restore, &record, error) != ERROR_NONE)
        return error->code;
    if (!record.matches)
        return refuse_unfinished(&record, error);
    memcpy(job->stamp, record.stamp, STAMP_SIZE);
    if (restore_inspect(RESTORE_STATE, &job->state, error) != ERROR_NONE ||
        job->state.checksum != record.checksum)
        return error_set(error, ERROR_MISMATCH,
                         "the state of the unfinished restore, " RESTORE_STATE
                         ", is missing or has "
                         "changed. Put it back, or delete " RESTORE_RECORD " to start again");
    restore_print_state("Resuming the restore of", &job->state);
    if (restore_survey(job, error) != ERROR_NONE)
        return error->code;
    job->seed = NULL;
    for (u32 i = 0; i < job->host_count; i++) {
        struct restore_host *host = &job->hosts[i];
        if (host->is_target && host->is_reachable && host->node.id == record.seed)
            job->seed = host;
    }
    if (job->seed == NULL)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the unfinished restore needs server %" PRIu64
                         ". Bring it back. To go on without it, move " RESTORE_STATE
                         " elsewhere, delete " RESTORE_RECORD ", and restore the moved file: the "
                         "archive may lack its last writes",
                         record.seed);
    return restore_stop(job, error) == ERROR_NONE ? ERROR_NONE : error_add(error, UNFINISHED);
}

/* ---- the plan ---- */

/* A member that was a learner, or that was to become one, must not gain a vote. */
static bool is_learner(const struct restore_job *job, const struct node *node)
{
    const struct snapshot_head *head = &job->state.head;
    const struct member *former = configuration_member(&head->configuration, node->id);
    if (former != NULL &&
        strcmp(head->cluster_id, job->deployment->settings.values.cluster_id) == 0)
        return !configuration_is_voter(&head->configuration, node->id) && former->plan.change == 0;
    char path[BUNDLE_NAME_SIZE + sizeof("/join")];
    struct buffer join = {0};
    struct error ignored;
    (void)snprintf(path, sizeof(path), "%s/join", node->bundle);
    bool learns = config_read(path, &join, &ignored) == ERROR_NONE &&
                  strcmp(overrides_text(&join), "--learner\n") == 0;
    buffer_deinit(&join);
    return learns;
}

static void print_running_cluster(const struct restore_job *job)
{
    const struct settings_values *values = &job->deployment->settings.values;
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        struct answer *size;
        struct error ignored;
        if (!host->is_target || !host->has_data)
            continue;
        struct login login = {
            .values = values,
            .address = configuration_member(&values->configuration, host->node.id)->client_address,
            .user = "default",
            .password = job->deployment->password};
        if (login_ask(&login, (const char *const[]){"DBSIZE", NULL}, &size, &ignored) != ERROR_NONE)
            continue;
        printf("Warning: the cluster still serves, with %" PRId64 " keys in database 0. To bring "
               "back deleted keys without downtime, use raftctl undelete instead.\n",
               size->integer);
        answer_free(size);
        return;
    }
}

static void print_plan(const struct restore_job *job)
{
    const struct restore_options *options = &job->options->restore;
    const char *name = job->deployment->settings.values.cluster_id;
    restore_print_state(options->file[0] != '\0' ? "The backup is intact" : "The archive has",
                        &job->state);
    if (strcmp(job->state.head.cluster_id, name) != 0)
        printf("Warning: that is not this deployment's cluster, %s.\n", name);
    print_running_cluster(job);
    printf("%s\n", takes_newest(options)
                       ? "Lost: later writes, unless the archive or the log of a reachable server "
                         "has them once all servers have stopped."
                       : "Lost: all later writes, including changes to users.");
    if (options->age == NULL)
        printf("TTLs and sessions are shortened by the state's age. To resume them where they "
               "were, add --subtract-age 0s.\n");
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        const char *plan = "stop it";
        if (!host->is_reachable)
            plan = "fenced, and left out";
        else if (host->node.role == NODE_ARCHIVER)
            plan = "move the archive aside, and start a new one";
        else if (host->is_target)
            plan = host->has_data ? "stop it, move its data aside, and restore" : "restore";
        else if (!host->is_ours)
            continue;
        printf("  %s (%s): %s%s\n", host->node.bundle, host->node.host.text, plan,
               host->is_target && is_learner(job, &host->node) ? " (a learner)" : "");
    }
}

/* The age that --subtract-age asks for, as raftd takes it. The host's copy has another mtime. */
static enum error_code resolve_age(const struct restore_job *job, char text[QUANTITY_TEXT_SIZE],
                                   struct error *error)
{
    const u64 skew_ms_max = 60000;
    const char *age = job->options->restore.age;
    u64 date_ms = job->state.date.date_ms;
    (void)snprintf(text, QUANTITY_TEXT_SIZE, "%s", age != NULL ? age : "0s");
    if (strcmp(text, "file") != 0)
        return ERROR_NONE;
    if (date_ms == 0 || date_ms > clock_wall_ns() / NS_PER_MS + skew_ms_max)
        return error_set(error, ERROR_USAGE,
                         "--subtract-age file: the state's date is unknown or in the future. Give "
                         "the age as a duration");
    (void)snprintf(text, QUANTITY_TEXT_SIZE, "%" PRIu64 "ms", restore_age_ms(&job->state));
    return ERROR_NONE;
}

static enum error_code begin(struct restore_job *job, struct error *error)
{
    char age[QUANTITY_TEXT_SIZE];
    if (restore_survey(job, error) != ERROR_NONE || restore_fetch(job, error) != ERROR_NONE ||
        resolve_age(job, age, error) != ERROR_NONE ||
        restore_survey_former(job, error) != ERROR_NONE)
        return error->code;
    print_plan(job);
    if (confirm(job->options->yes, "Stop the cluster and restore this state?", error) != ERROR_NONE)
        return error->code;
    bool newest = takes_newest(&job->options->restore);
    enum error_code code = restore_stop(job, error);
    if (code == ERROR_NONE && newest)
        code = restore_fetch_final(job, error);
    if (code != ERROR_NONE)
        return error_add(error,
                         "no data has changed. Correct the cause and repeat this command, or "
                         "start the old cluster again with raftctl deploy apply");
    if (newest)
        restore_print_state("Restoring", &job->state);
    restore_stamp(clock_wall_ns() / NS_PER_MS, job->stamp);
    return write_record(job, error);
}

/* ---- the new cluster ---- */

static enum error_code replace_data(const struct restore_job *job, const struct restore_host *host,
                                    struct error *error)
{
    char age[QUANTITY_TEXT_SIZE];
    char first_start[BUNDLE_NAME_SIZE + sizeof("/first-start")];
    (void)snprintf(first_start, sizeof(first_start), "%s/first-start", host->node.bundle);
    if (files_remove(first_start, error) != ERROR_NONE)
        return error->code;
    if (!host->is_reachable || host->is_replaced)
        return ERROR_NONE;
    if (remote_run_in_bundle(&job->deployment->roles, &host->node,
                             "put_mailraft_files; record_revision", NULL, error) != ERROR_NONE ||
        resolve_age(job, age, error) != ERROR_NONE)
        return error->code;
    struct buffer aside = {0};
    struct buffer warnings = {0};
    bool is_seed = host == job->seed;
    const char *const call[] = {"replace_data", is_seed ? "restore" : "init",
                                job->options->restore.age != NULL ? "--subtract-age" : NULL, age,
                                NULL};
    struct run_io io = {
        .input_path = is_seed ? RESTORE_STATE : NULL, .output = &aside, .errors = &warnings};
    enum error_code code = restore_step(job, host, call, &io, error);
    if (code == ERROR_NONE)
        printf("%s%s (%s): %s%s%s\n", overrides_text(&warnings), host->node.bundle,
               host->node.host.text, is_seed ? "restored" : "ready to copy the state",
               aside.size > 0 ? "; its old data is in " : "", overrides_text(&aside));
    buffer_deinit(&aside);
    buffer_deinit(&warnings);
    return code;
}

static enum error_code replace_archive(const struct restore_job *job, struct error *error)
{
    const struct restore_host *host = job->archiver;
    struct buffer aside = {0};
    if (host == NULL)
        return ERROR_NONE;
    enum error_code code = restore_step(job, host, (const char *const[]){"replace_archive", NULL},
                                        &(struct run_io){.output = &aside}, error);
    if (code == ERROR_NONE && aside.size > 0)
        printf("archiver (%s): the old archive is in %s\n", host->node.host.text,
               overrides_text(&aside));
    buffer_deinit(&aside);
    return code;
}

static enum error_code demote_learners(const struct restore_job *job, struct error *error)
{
    (void)unsetenv("MAILRAFT_USER");
    (void)setenv("REDISCLI_AUTH", job->deployment->password, 1);
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        char id[16];
        (void)snprintf(id, sizeof(id), "%u", host->node.id);
        const char *const words[] = {"raftctl", "member", "demote", id, NULL};
        if (host->is_target && is_learner(job, &host->node) &&
            local_run(words, NULL, error) != ERROR_NONE)
            return error_add(error, "make server %s a learner again", id);
    }
    return ERROR_NONE;
}

/* No server starts before all have lost their old data, and the seed comes first: if it refuses
 * the state, nothing has moved. */
static enum error_code create_cluster(const struct restore_job *job, struct error *error)
{
    if (replace_data(job, job->seed, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        if (host->is_target && host != job->seed && replace_data(job, host, error) != ERROR_NONE)
            return error->code;
    }
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        if (host->is_target && host->is_reachable &&
            restore_step(job, host, (const char *const[]){"start", NULL}, NULL, error) !=
                ERROR_NONE)
            return error->code;
    }
    if (restore_users(job, error) != ERROR_NONE || demote_learners(job, error) != ERROR_NONE)
        return error->code;
    return replace_archive(job, error);
}

static void print_what_remains(const struct restore_job *job)
{
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        if (host->is_target && !host->is_reachable)
            printf(
                "Server %u is a member of the new cluster, but has none of its data. Replace it, "
                "or when its host returns, follow runbooks.md#a-data-directory-is-lost-or-stale, "
                "but "
                "skip the readmission\n",
                host->node.id);
    }
    if (job->archiver == NULL)
        printf("Warning: no archiver was restarted. An existing one needs a new archive: see "
               "runbooks.md#restore-by-hand\n");
    printf("The data is restored. Delete what was moved aside once you have checked the data.\n");
}

/* Updates the other hosts, starts the archiver, and checks the result. */
static enum error_code converge(const struct restore_job *job, struct error *error)
{
    const struct hosts *fenced = &job->options->restore.fenced;
    struct deploy_options *options = memory_alloc(sizeof(*options));
    *options = *job->options;
    options->yes = true;
    for (u32 i = 0; i < job->deployment->node_count; i++) {
        const struct node *node = &job->deployment->nodes[i];
        bool skips = false;
        for (u32 j = 0; j < fenced->count; j++)
            skips |= strcmp(fenced->items[j].text, node->host.text) == 0;
        for (u32 j = 0; j < job->host_count; j++) {
            const struct restore_host *host = &job->hosts[j];
            skips &= !host->is_reachable || strcmp(host->node.host.text, node->host.text) != 0;
        }
        if (skips)
            options->skipped[options->skipped_count++] = node->bundle;
    }
    struct deployment *deployment = deployment_create();
    enum error_code code = apply_run(options, deployment, error);
    deployment_destroy(deployment);
    memory_free(options);
    return code;
}

/* A new restore replaces RESTORE_STATE, and may then have lost the only copy of that state. */
static bool would_delete(const char *file)
{
    struct stat given;
    struct stat kept;
    return stat(file, &given) == 0 && lstat(RESTORE_STATE, &kept) == 0 &&
           given.st_dev == kept.st_dev && given.st_ino == kept.st_ino && kept.st_nlink == 1;
}

static enum error_code run(struct restore_job *job, struct error *error)
{
    struct error ignored;
    if (!job->resumes && would_delete(job->options->restore.file))
        return error_set(error, ERROR_USAGE,
                         "a restore overwrites " RESTORE_STATE ": first move that file elsewhere");
    if (directory_load(job->deployment, error) != ERROR_NONE ||
        directory_update(job->deployment, &job->options->roles, error) != ERROR_NONE)
        return error->code;
    if (job->resumes ? resume(job, error) != ERROR_NONE : begin(job, error) != ERROR_NONE) {
        if (!job->resumes)
            (void)!files_remove(RESTORE_STATE, &ignored);
        return error->code;
    }
    if (create_cluster(job, error) != ERROR_NONE)
        return error_add(error, UNFINISHED);
    enum error_code code = converge(job, error);
    if (code != ERROR_NONE) {
        error_print("raftctl deploy apply", error);
        (void)error_set(error, code,
                        "the data is restored, and only the final apply failed. Do not restore "
                        "again: correct the cause, and run raftctl deploy apply");
    }
    print_what_remains(job);
    if (files_remove(RESTORE_RECORD, error) != ERROR_NONE ||
        files_remove(RESTORE_STATE, error) != ERROR_NONE)
        return error->code;
    return code;
}

enum error_code restore_run(const struct deploy_options *options, struct deployment *deployment,
                            struct error *error)
{
    struct restore_job *job = memory_alloc_zero(1, sizeof(*job));
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    job->options = options;
    job->deployment = deployment;
    job->resumes = access(RESTORE_RECORD, F_OK) == 0;
    enum error_code code = run(job, error);
    memory_free(job);
    return code;
}
