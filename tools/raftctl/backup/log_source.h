/* log_source.h - reads an archive or a stopped server's data directory, without changing it.
 *
 * Both have bases and entries. Corruption is reported on stderr once, and the affected entries are
 * skipped, so a visitor must check that indexes are consecutive where it depends on that.
 *
 * Every function blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_LOG_SOURCE_H
#define MAILRAFT_TOOLS_RAFTCTL_LOG_SOURCE_H

#include "server/storage/metadata.h"
#include "tools/lib/explain/info.h"
#include "tools/raftctl/backup/archive.h"
#include "tools/raftctl/log.h"

struct log_source {
    struct vfs *vfs;
    bool is_data_directory;
    struct archive archive; /* a data directory has no `files` */
    bool *reported;         /* by position in archive.files */
    struct log_dates dates; /* after log_source_read_dates */
    bool corrupt;           /* something was reported */
    /* After a scan: */
    bool scanned;
    u64 committed;                    /* later entries may never have been committed */
    char cluster_id[CLUSTER_ID_SIZE]; /* of a data directory */
};

/* The caller calls log_source_close, also after an error. Errors: ERROR_MISSING, ERROR_MISMATCH. */
WARN_UNUSED enum error_code log_source_open(struct log_source *source, const char *directory,
                                            struct error *error);
void log_source_close(struct log_source *source);

/* Visits the entries of `range` by rising index, and possibly others around it. A limit of 0 is
 * none. Errors: ERROR_LOCKED (a server is running), and those of storage_inspect. */
WARN_UNUSED enum error_code log_source_scan(struct log_source *source, struct log_range range,
                                            const struct entry_visitor *visitor,
                                            struct error *error);

/* Scans for the marks that date the entries of `range`. Errors: as above. */
WARN_UNUSED enum error_code log_source_read_dates(struct log_source *source, struct log_range range,
                                                  struct error *error);

/* Limits `range` to the files that can have entries between these dates. It reads one entry of
 * each. */
void log_source_narrow(const struct log_source *source, u64 first_ms, u64 last_ms,
                       struct log_range *range);

#endif
