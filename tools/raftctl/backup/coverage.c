/* coverage.c - see coverage.h. */
#include "tools/raftctl/backup/coverage.h"

#include <inttypes.h>
#include <stdio.h>

#include "server/machine/machine.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/log_source.h"

struct position {
    u64 index; /* 0: none */
    u64 date_ms;
};

/* Walks through bases and entries together, by rising index. */
struct coverage {
    struct log_source *source;
    size_t next_base;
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

static bool is_intact(struct log_source *source, const struct archive_base *base)
{
    char path[PATH_MAX];
    struct loaded_backup loaded;
    struct error error = {0};
    (void)snprintf(path, sizeof(path), "%s/%s", source->vfs->root, base->path);
    enum error_code code = backup_load(path, &loaded, &error);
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
        if (is_intact(coverage->source, base))
            cover(coverage, base->last, base->time_ns);
    }
}

static void take_entry(void *context, const struct entry *entry)
{
    struct coverage *coverage = context;
    take_bases_before(coverage, entry->id.index);
    if (entry->id.index == coverage->last.index + 1 &&
        (coverage->first.index != 0 || coverage->source->is_data_directory))
        cover(coverage, entry->id, entry->time_ns);
}

enum error_code coverage_run(struct backup_job *job, struct error *error)
{
    struct log_source source;
    struct coverage coverage = {.source = &source};
    const struct entry_visitor visitor = {take_entry, &coverage};
    enum error_code code = log_source_open(&source, job->file, error);
    if (code == ERROR_NONE)
        code = log_source_read_dates(&source, error);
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
    return code == ERROR_NONE ? code : error_add(error, "verify");
}
