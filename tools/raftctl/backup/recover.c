/* recover.c - see recover.h. */
#include "tools/raftctl/backup/recover.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "server/kv/kv.h"
#include "server/kv/lua/script.h"
#include "server/library/salvage.h"
#include "server/replica/lua_build.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/backup_stream.h"
#include "tools/raftctl/backup/log_source.h"

#define SEE_VERIFY "\"raftctl backup --verify %s\" lists what can be recovered"

static enum error_code not_covered(const struct log_source *source)
{
    return source->corrupt ? ERROR_CORRUPT : ERROR_MISSING;
}

void recover_set_point(struct backup_job *job, bool before, const char *text,
                       struct argp_state *state)
{
    struct log_point *point = &job->point;
    if (point->text != NULL)
        argp_error(state, "expected only one of --before and --through");
    point->text = text;
    job->excludes_point = before;
    if (quantity_parse_u64(text, &point->index) ? point->index == 0
                                                : !date_parse(text, &point->date_ms))
        argp_error(state, "%s %s: expected a log index, or a time with a zone such as %s",
                   before ? "--before" : "--through", text, DATE_EXAMPLE);
}

/* ---- from a date to an index ---- */

struct search {
    const struct log_dates *dates;
    u64 through_ms;
    u64 seen;     /* the last entry visited */
    u64 found;    /* the last one that is not after the date */
    u64 found_ms; /* its date */
    bool passed;  /* an entry after the date follows `found` */
    bool unknown; /* between those two, a command is undated or entries are missing */
    bool done;    /* a command after the date was reached; a clock set back changes nothing now */
};

static void search_entry(void *context, const struct entry *entry)
{
    struct search *search = context;
    if (search->done)
        return;
    u64 date_ms = log_dates_find(search->dates, entry->id.term, entry->time_ns);
    bool is_command = entry->type == ENTRY_COMMAND;
    if (!search->passed && (entry->id.index != search->seen + 1 || (date_ms == 0 && is_command)))
        search->unknown = true;
    search->seen = entry->id.index;
    if (date_ms > search->through_ms) {
        search->passed = true;
        search->done = is_command;
    } else if (date_ms != 0) {
        search->found = entry->id.index;
        search->found_ms = date_ms;
        search->passed = search->unknown = false;
    }
}

static enum error_code find_date(struct log_source *source, u64 through_ms, bool needs_point,
                                 u64 *index, struct error *error)
{
    const struct archive *archive = &source->archive;
    const char *directory = source->vfs->root;
    struct search search = {.dates = &source->dates, .through_ms = through_ms};
    const struct entry_visitor visitor = {search_entry, &search};
    char date[DATE_TEXT_SIZE];
    if (log_source_read_dates(source, (struct log_range){0}, error) != ERROR_NONE ||
        log_source_scan(source, (struct log_range){0}, &visitor, error) != ERROR_NONE)
        return error->code;
    if (source->dates.count == 0)
        return error_set(error, not_covered(source),
                         "%s has no dates, which need feature level 9: give an index", directory);
    if (search.found == 0)
        return error_set(error, not_covered(source), "%s has no entry that early; " SEE_VERIFY,
                         directory, directory);
    bool base_is_later =
        archive->base_count > 0 && archive->bases[archive->base_count - 1].last.index > search.seen;
    if (search.unknown || (!search.passed && base_is_later))
        return error_set(error, not_covered(source),
                         "the writes after entry %" PRIu64 " (%s) are missing or undated: give an "
                         "index; " SEE_VERIFY,
                         search.found, date_format(search.found_ms, date), directory);
    if (!search.passed && needs_point)
        return error_set(error, not_covered(source),
                         "%s ends at %s, before the requested time: check the time's zone and the "
                         "archiver, or give --through %" PRIu64,
                         directory, date_format(search.found_ms, date), search.found);
    if (!search.passed)
        (void)fprintf(stderr, "raftctl: warning: %s ends at %s, before the requested time\n",
                      directory, date_format(search.found_ms, date));
    *index = search.found;
    return ERROR_NONE;
}

static void note_index(void *context, const struct entry *entry)
{
    u64 *last = context;
    *last = u64_max(*last, entry->id.index);
}

static enum error_code find_index(const struct backup_job *job, struct log_source *source,
                                  u64 *index, struct error *error)
{
    const struct log_point *point = &job->point;
    const struct archive *archive = &source->archive;
    u64 excluded = job->excludes_point ? 1 : 0;
    if (point->index != 0) {
        *index = point->index - excluded;
        return ERROR_NONE;
    }
    if (point->text != NULL)
        return find_date(source, point->date_ms - excluded, job->needs_point, index, error);
    const struct entry_visitor visitor = {note_index, index};
    *index = archive->base_count > 0 ? archive->bases[archive->base_count - 1].last.index : 0;
    if (log_source_scan(source, (struct log_range){.first = *index}, &visitor, error) != ERROR_NONE)
        return error->code;
    if (source->corrupt)
        return error_set(error, ERROR_CORRUPT,
                         "%s is corrupt, so its last entries may be lost: give --through %" PRIu64
                         " to accept that",
                         source->vfs->root, *index);
    return ERROR_NONE;
}

/* ---- replay ---- */

struct replay {
    struct salvage salvage;
    u64 last;     /* the entry to stop at */
    bool foreign; /* the base ends with another entry than the log has at that index */
};

static void replay_entry(void *context, const struct entry *entry)
{
    struct replay *replay = context;
    const struct snapshot_head *head = &replay->salvage.head;
    if (entry->id.index == replay->salvage.in_snapshot && head->last.index == entry->id.index)
        replay->foreign = entry->id.term != head->last.term || entry->time_ns != head->time_ns;
    if (entry->id.index == head->last.index + 1 && entry->id.index <= replay->last &&
        !replay->foreign)
        salvage_apply(&replay->salvage, entry);
}

/* Without an intact base the state is empty, which suffices for a data directory with entry 1. */
static enum error_code load_base(struct log_source *source, const struct machine *empty,
                                 struct replay *replay, struct error *error)
{
    struct snapshot_info info;
    for (size_t i = source->archive.base_count; i-- > 0;) {
        const struct archive_base *base = &source->archive.bases[i];
        if (base->last.index > replay->last)
            continue;
        enum error_code code =
            salvage_load_file(&replay->salvage, empty, source->vfs, base->path, &info, error);
        if (code != ERROR_CORRUPT && code != ERROR_IO)
            return code;
        (void)error_add(error, "skipping a corrupt base");
        error_print("raftctl", error);
        error_clear(error);
        source->corrupt = true;
        salvage_deinit(&replay->salvage);
    }
    return salvage_load_file(&replay->salvage, empty, source->vfs, NULL, &info, error);
}

static enum error_code replay_log(struct log_source *source, struct replay *replay,
                                  struct error *error)
{
    struct salvage *salvage = &replay->salvage;
    const char *directory = source->vfs->root;
    const struct entry_visitor visitor = {replay_entry, replay};
    const struct log_range range = {salvage->in_snapshot, replay->last};
    bool has_base = salvage->in_snapshot != 0;
    if ((has_base || source->is_data_directory) &&
        log_source_scan(source, range, &visitor, error) != ERROR_NONE)
        return error->code;
    if (salvage->error.code != ERROR_NONE) {
        *error = salvage->error;
        return error->code;
    }
    if (replay->foreign)
        return error_set(error, ERROR_MISMATCH,
                         "the base of entry %" PRIu64 " does not match the log: remove it from %s",
                         salvage->in_snapshot, directory);
    if (salvage->head.last.index == 0)
        return error_set(error, not_covered(source),
                         "%s has no base backup or snapshot through entry %" PRIu64 "; " SEE_VERIFY,
                         directory, replay->last, directory);
    if (salvage->head.last.index != replay->last)
        return error_set(error, not_covered(source),
                         "%s lacks entry %" PRIu64 ", which is needed to reach entry %" PRIu64
                         "; " SEE_VERIFY,
                         directory, salvage->head.last.index + 1, replay->last, directory);
    if (!has_base)
        memcpy(salvage->head.cluster_id, source->cluster_id, CLUSTER_ID_SIZE);
    if (replay->last > source->committed)
        (void)fprintf(stderr,
                      "raftctl: warning: this server did not record that the entries after %" PRIu64
                      " were committed; they are included\n",
                      source->committed);
    const struct quota_usage usage = salvage->machine->ops->usage(salvage->machine);
    return recover_check_lua(&usage.quota, salvage->head.configuration.incarnation, error);
}

enum error_code recover_check_lua(const struct quota *quota, u64 incarnation, struct error *error)
{
    return lua_build_check(&quota->lua, incarnation, script_fingerprint(SCRIPT_FINGERPRINT_LEVEL),
                           error);
}

enum error_code recover_state(const struct backup_job *job, struct log_source *source,
                              struct salvage *state, struct error *error)
{
    struct machine *empty = kv_create();
    struct replay replay = {0};
    enum error_code code = find_index(job, source, &replay.last, error);
    if (code == ERROR_NONE)
        code = load_base(source, empty, &replay, error);
    if (code == ERROR_NONE)
        code = replay_log(source, &replay, error);
    empty->ops->destroy(empty);
    *state = replay.salvage;
    return code;
}

u64 recover_date_ms(struct log_source *source, const struct snapshot_head *head)
{
    const struct log_range range = {head->last.index, head->last.index + 1};
    struct error ignored = {0};
    (void)!log_source_read_dates(source, range, &ignored);
    return log_dates_find(&source->dates, head->last.term, head->time_ns);
}

/* ---- the file ---- */

static enum error_code store_date(struct vfs *vfs, const char *name, u64 date_ms,
                                  struct error *error)
{
    u8 start[BACKUP_DATE_END] = {0};
    struct iovec bytes = {.iov_base = start};
    struct vfs_file *file = NULL;
    enum error_code code = vfs_open(vfs, name, VFS_READ_WRITE, &file, error);
    if (code == ERROR_NONE)
        code = vfs_read_at(file, start, sizeof(start), 0, &bytes.iov_len, error);
    backup_date_store(start, bytes.iov_len, date_ms);
    if (code == ERROR_NONE)
        code = vfs_write_at(file, &bytes, 1, 0, error);
    if (code == ERROR_NONE)
        code = vfs_sync(file, error);
    vfs_close(file);
    return code;
}

static bool give_state(void *context, u64 bytes_max, struct buffer *to)
{
    struct machine *machine = context;
    return machine->ops->snapshot_next(machine, bytes_max, to);
}

/* Storage writes a snapshot only into a directory's `snapshots`, hence the scratch directory. */
static enum error_code write_in(const struct backup_job *job, const char *scratch,
                                const struct salvage *salvage, u64 date_ms, struct error *error)
{
    struct machine *machine = salvage->machine;
    const struct snapshot_giver giver = {give_state, machine};
    struct snapshot_info info;
    struct vfs *vfs;
    char name[SNAPSHOT_PATH_SIZE];
    char path[PATH_MAX + SNAPSHOT_PATH_SIZE];
    if (vfs_posix_create(scratch, &vfs, error) != ERROR_NONE)
        return error->code;
    machine->ops->snapshot_begin(machine);
    enum error_code code = snapshot_write_all(vfs, &salvage->head, &giver, &info, error);
    machine->ops->snapshot_end(machine);
    snapshot_path(salvage->head.last, name);
    (void)snprintf(path, sizeof(path), "%s/%s", scratch, name);
    if (code == ERROR_NONE)
        code = store_date(vfs, name, date_ms, error);
    if (code == ERROR_NONE)
        code = backup_rename(job, path, error);
    if (code == ERROR_NONE)
        code = vfs_sync_directory(vfs, "..", error);
    vfs_posix_destroy(vfs);
    (void)unlink(path);
    (void)snprintf(path, sizeof(path), "%s/snapshots", scratch);
    (void)rmdir(path);
    return code;
}

static enum error_code make_scratch(const struct backup_job *job, char scratch[PATH_MAX],
                                    struct error *error)
{
    if (snprintf(scratch, PATH_MAX, "%s.part.XXXXXX", job->file) >= PATH_MAX)
        return error_set(error, ERROR_USAGE, "the file's name is too long");
    if (mkdtemp(scratch) == NULL)
        return error_set_errno(error, vfs_error_code(errno), errno, "%s", job->file);
    return ERROR_NONE;
}

enum error_code recover_write(const struct backup_job *job, const struct salvage *state,
                              u64 date_ms, struct error *error)
{
    char scratch[PATH_MAX];
    if (make_scratch(job, scratch, error) != ERROR_NONE)
        return error->code;
    enum error_code code = write_in(job, scratch, state, date_ms, error);
    (void)rmdir(scratch);
    return code;
}

static enum error_code recover(const struct backup_job *job, const char *scratch,
                               struct error *error)
{
    struct log_source source;
    struct salvage state = {0};
    enum error_code code = log_source_open(&source, job->from, error);
    if (code == ERROR_NONE)
        code = recover_state(job, &source, &state, error);
    if (code == ERROR_NONE)
        code = write_in(job, scratch, &state, recover_date_ms(&source, &state.head), error);
    if (code == ERROR_NONE)
        printf("%s: the state of cluster %s through entry %" PRIu64 ", %" PRIu64
               " keys, digest %016" PRIx64 "\n",
               job->file, state.head.cluster_id, state.head.last.index, kv_key_count(state.machine),
               state.machine->ops->digest(state.machine));
    salvage_deinit(&state);
    log_source_close(&source);
    return code;
}

enum error_code recover_run(struct backup_job *job, struct error *error)
{
    char scratch[PATH_MAX];
    if (backup_is_streamed(job->file))
        return error_set(error, ERROR_USAGE, "--from cannot write to standard output: name a file");
    if (backup_check_free(job, error) != ERROR_NONE ||
        make_scratch(job, scratch, error) != ERROR_NONE)
        return error->code;
    enum error_code code = recover(job, scratch, error);
    (void)rmdir(scratch);
    return code == ERROR_NONE ? code : error_add(error, "backup --from");
}
