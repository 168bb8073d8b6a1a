/* restore_source.c - fetches and verifies the state that raftctl deploy restore installs. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "server/kv/snapshot/kv_verify.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/log_dates.h"
#include "tools/raftctl/deploy/restore_job.h"

#define INCOMING RESTORE_STATE ".part"

enum error_code restore_inspect(const char *path, struct restore_state *state, struct error *error)
{
    struct loaded_backup loaded = {.machine = kv_create_verifier(), .head = &state->head};
    enum error_code code = backup_read(path, &loaded, error);
    state->keys = kv_verifier_key_count(loaded.machine);
    state->checksum = loaded.info.checksum;
    loaded.machine->ops->destroy(loaded.machine);
    if (code == ERROR_NONE && loaded.custom)
        return error_set(error, ERROR_FORMAT,
                         "%s has the state of a custom state machine, which raftd cannot run",
                         path);
    if (code == ERROR_NONE && !backup_date_read(path, &state->date))
        return error_set_errno(error, ERROR_IO, errno, "read %s", path);
    return code;
}

u64 restore_age_ms(const struct restore_state *state)
{
    u64 now_ms = clock_wall_ns() / NS_PER_MS;
    return now_ms - u64_min(now_ms, state->date.date_ms);
}

void restore_print_state(const char *label, const struct restore_state *state)
{
    char date[BACKUP_DATE_TEXT_SIZE];
    printf("%s: cluster %s through entry %" PRIu64 ", %" PRIu64 " keys, %s\n", label,
           state->head.cluster_id, state->head.last.index, state->keys,
           backup_date_describe(&state->date, clock_wall_ns() / NS_PER_MS, date));
}

/* Replaces RESTORE_STATE with what the step sends, unless that is nothing. */
static enum error_code receive(struct restore_job *job, const struct restore_host *host,
                               const char *const *call, bool *received, struct error *error)
{
    struct buffer warnings = {0};
    struct run_io io = {.output_path = INCOMING, .errors = &warnings};
    struct restore_state state = {0};
    enum error_code code = restore_step(job, host, call, &io, error);
    if (io.status == SSH_FAILED)
        (void)error_add(error, RESTORE_RETRY);
    *received = code == ERROR_NONE && io.output_size > 0;
    if (*received && warnings.size > 0)
        printf("%s: %s", host->node.host.text, overrides_text(&warnings));
    if (*received)
        code = restore_inspect(INCOMING, &state, error);
    if (*received && code == ERROR_NONE && rename(INCOMING, RESTORE_STATE) != 0)
        code = error_set_errno(error, ERROR_IO, errno, "write " RESTORE_STATE);
    if (*received && code == ERROR_NONE) {
        job->state = state;
        if (!state.date.is_stored) /* the copy's modification time means nothing */
            job->state.date.date_ms = 0;
    }
    (void)unlink(INCOMING);
    buffer_deinit(&warnings);
    return code;
}

static enum error_code fetch_from_archive(struct restore_job *job, struct error *error)
{
    const struct restore_options *options = &job->options->restore;
    char date[STAMP_SIZE] = "";
    u64 date_ms;
    bool received;
    if (options->point != NULL && date_parse(options->point, &date_ms))
        restore_stamp(date_ms, date);
    const char *const newest[] = {"send_newest", NULL};
    const char *const earlier[] = {"send_point", options->point_option, options->point, date, NULL};
    if (receive(job, job->archiver, options->point != NULL ? earlier : newest, &received, error) !=
        ERROR_NONE)
        return error_add(error, "read the archive");
    return received ? ERROR_NONE : error_set(error, ERROR_MISSING, "the archive sent no state");
}

enum error_code restore_fetch(struct restore_job *job, struct error *error)
{
    const char *file = job->options->restore.file;
    if (file[0] == '\0' && job->archiver == NULL)
        return error_set(error, ERROR_MISSING,
                         "the archiver's host is unknown or fenced. Give --archiver HOST, or the "
                         "backup file to restore");
    if (file[0] == '\0')
        return fetch_from_archive(job, error);
    if (restore_inspect(file, &job->state, error) != ERROR_NONE)
        return error->code;
    (void)unlink(RESTORE_STATE);
    if (symlink(file, RESTORE_STATE) != 0)
        return error_set_errno(error, ERROR_IO, errno, "write " RESTORE_STATE);
    return ERROR_NONE;
}

/* The archiver polls, so it lacks the last writes that the servers acknowledged. */
enum error_code restore_fetch_final(struct restore_job *job, struct error *error)
{
    const struct snapshot_head *head = &job->state.head;
    char entry[128];
    if (fetch_from_archive(job, error) != ERROR_NONE)
        return error->code;
    (void)snprintf(entry, sizeof(entry),
                   "\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",.*\"time_ns\":%" PRIu64 ",",
                   head->last.index, head->last.term, head->time_ns);
    for (u32 i = 0; i < job->host_count; i++) {
        const struct restore_host *host = &job->hosts[i];
        char term[24];
        char index[24];
        struct error cause;
        bool received;
        (void)snprintf(term, sizeof(term), "%" PRIu64, head->last.term);
        (void)snprintf(index, sizeof(index), "%" PRIu64, head->last.index);
        const char *const call[] = {"send_if_newer", term, index, entry, NULL};
        if (!host->has_data)
            continue;
        enum error_code code = receive(job, host, call, &received, &cause);
        if (code == ERROR_UNAVAILABLE && !received) { /* it may have acknowledged writes */
            *error = cause;
            return code;
        }
        if (code != ERROR_NONE)
            printf("Warning: any later entries of server %u are left out: %s\n", host->node.id,
                   cause.text);
        else if (received)
            printf("%s (%s): its log continues the archive through entry %" PRIu64 "\n",
                   host->node.bundle, host->node.host.text, head->last.index);
    }
    return ERROR_NONE;
}
