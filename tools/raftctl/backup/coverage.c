/* coverage.c - see coverage.h. */
#include "tools/raftctl/backup/coverage.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/machine/machine.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/log_source.h"
#include "tools/raftctl/backup/recover.h"

struct position {
    u64 index; /* 0: none */
    u64 date_ms;
};

/* Walks through bases and entries together, by rising index. */
struct coverage {
    struct log_source *source;
    size_t next_base;
    struct error refusal;  /* why recovery from one of the bases would fail */
    struct position first; /* of the range that is being extended, */
    struct position last;  /* or of the last one printed */
};

static void print_range(const struct coverage *coverage)
{
    char first[DATE_TEXT_SIZE];
    char last[DATE_TEXT_SIZE];
    printf("recoverable: entries %" PRIu64 "..%" PRIu64 ", %s to %s\n", coverage->first.index,
           coverage->last.index, date_format(coverage->first.date_ms, first),
           date_format(coverage->last.date_ms, last));
}

/* The state at this position can be recovered. */
static void cover(struct coverage *coverage, struct entry_id id, u64 time_ns)
{
    const struct position position = {id.index,
                                      log_dates_find(&coverage->source->dates, id.term, time_ns)};
    if (coverage->first.index != 0 && id.index > coverage->last.index + 1) {
        print_range(coverage);
        printf("gap: entries %" PRIu64 "..%" PRIu64 "\n", coverage->last.index + 1, id.index - 1);
        coverage->first.index = 0;
    }
    if (coverage->first.index == 0)
        coverage->first = position;
    coverage->last = position;
}

static bool is_intact(struct coverage *coverage, const struct archive_base *base)
{
    struct log_source *source = coverage->source;
    char path[PATH_MAX];
    struct loaded_backup loaded;
    struct error error = {0};
    (void)snprintf(path, sizeof(path), "%s/%s", source->vfs->root, base->path);
    enum error_code code = backup_load(path, &loaded, &error);
    if (code == ERROR_NONE) {
        const struct quota_usage usage = loaded.machine->ops->usage(loaded.machine);
        (void)!recover_check_lua(&usage.quota, base->incarnation, &coverage->refusal);
    }
    loaded.machine->ops->destroy(loaded.machine);
    if (code != ERROR_NONE && code != ERROR_MISSING) { /* missing: just rotated */
        error_print("raftctl", &error);
        source->corrupt = true;
    }
    return code == ERROR_NONE;
}

static void take_bases_before(struct coverage *coverage, u64 index)
{
    const struct archive *archive = &coverage->source->archive;
    for (; coverage->next_base < archive->base_count; coverage->next_base++) {
        const struct archive_base *base = &archive->bases[coverage->next_base];
        if (base->last.index >= index)
            return;
        if (is_intact(coverage, base))
            cover(coverage, base->last, base->time_ns);
    }
}

static void compare_bases_at(struct coverage *coverage, const struct entry *entry)
{
    const struct archive *archive = &coverage->source->archive;
    for (size_t i = coverage->next_base;
         i < archive->base_count && archive->bases[i].last.index == entry->id.index; i++) {
        const struct archive_base *base = &archive->bases[i];
        if (base->last.term != entry->id.term || base->time_ns != entry->time_ns)
            (void)error_set(&coverage->refusal, ERROR_MISMATCH,
                            "%s does not match the log: remove it from %s", base->path,
                            coverage->source->vfs->root);
    }
}

static void take_entry(void *context, const struct entry *entry)
{
    struct coverage *coverage = context;
    take_bases_before(coverage, entry->id.index);
    compare_bases_at(coverage, entry);
    if (entry->id.index == coverage->last.index + 1 &&
        (coverage->first.index != 0 || coverage->source->is_data_directory))
        cover(coverage, entry->id, entry->time_ns);
}

/* Does what --from would. It lists the directory again, since bases may have been rotated
 * meanwhile. */
static enum error_code recover_latest(const struct backup_job *job, struct error *error)
{
    struct log_source source;
    struct salvage state = {0};
    enum error_code code = log_source_open(&source, job->file, error);
    source.scanned = true; /* its warnings have been printed */
    if (code == ERROR_NONE)
        code = recover_state(job, &source, &state, error);
    salvage_deinit(&state);
    log_source_close(&source);
    return code == ERROR_NONE ? code : error_add(error, "the latest state cannot be recovered");
}

enum error_code coverage_run(struct backup_job *job, struct error *error)
{
    struct log_source source;
    struct coverage coverage = {.source = &source};
    const struct entry_visitor visitor = {take_entry, &coverage};
    enum error_code code = log_source_open(&source, job->file, error);
    if (code == ERROR_NONE)
        code = log_source_read_dates(&source, (struct log_range){0}, error);
    if (code == ERROR_NONE)
        code = log_source_scan(&source, (struct log_range){0}, &visitor, error);
    if (code == ERROR_NONE)
        take_bases_before(&coverage, UINT64_MAX);
    if (coverage.first.index != 0)
        print_range(&coverage);
    if (code == ERROR_NONE && source.corrupt)
        code = error_set(error, ERROR_CORRUPT, "%s has corrupt files", job->file);
    if (code == ERROR_NONE && coverage.first.index == 0)
        code = error_set(error, ERROR_MISSING, "%s has no base backup, so nothing can be recovered",
                         job->file);
    log_source_close(&source);
    if (code == ERROR_NONE) {
        *error = coverage.refusal;
        code = error->code != ERROR_NONE ? error->code : recover_latest(job, error);
    }
    return code == ERROR_NONE ? code : error_add(error, "verify");
}
