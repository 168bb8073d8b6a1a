/* archive.h - the contents of an archive: base backups (series.c) and log files (archive_file.h).
 *
 * There is no index file. The headers describe the archive, so it can be copied file by file. Its
 * cluster is that of its log files, or without any, that of its backups.
 *
 * Every function but archive_deinit blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_H

#include <limits.h>

#include "tools/raftctl/backup/archive_file.h"

/* A backup or snapshot from which a replay can start. */
struct archive_base {
    char path[NAME_MAX + 1]; /* relative to the directory */
    struct entry_id last;
    u64 time_ns;
    u64 incarnation;
};

/* All zeros is empty. */
struct archive {
    u64 incarnation;            /* 0: there is no readable file */
    struct archive_base *bases; /* by rising index */
    size_t base_count;
    struct archive_file *files; /* by rising index */
    size_t file_count;
    bool corrupt; /* a file with an unreadable header, or a missing newest one, was reported */
};

/* Reads the headers of an archive. Backups of other clusters are reported and omitted.
 * Errors: ERROR_MISMATCH (log files of two clusters, a newer format, a custom state machine), and
 * those of vfs_list. The caller calls archive_deinit, also after an error. */
WARN_UNUSED enum error_code archive_list(struct vfs *vfs, struct archive *archive,
                                         struct error *error);
/* The same for the snapshots of a data directory. */
WARN_UNUSED enum error_code archive_list_snapshots(struct vfs *vfs, struct archive *archive,
                                                   struct error *error);
void archive_deinit(struct archive *archive);

/* Closes the file that the last archiver left open, and prepares `writer` to continue after it.
 * `*next` is the first entry that the archive lacks, or 0 if it has none. Reports corruption. */
WARN_UNUSED enum error_code archive_resume(struct vfs *vfs, const struct archive *archive,
                                           struct archive_writer *writer, u64 *next,
                                           struct error *error);

/* Hard-links all files into the subdirectory `name`, which becomes an archive that is never
 * rotated. No log file may be open. A repeat completes an interrupted call. */
WARN_UNUSED enum error_code archive_preserve(struct vfs *vfs, const struct archive *archive,
                                             const char *name, struct error *error);

/* Removes the log files that end before the oldest base. */
WARN_UNUSED enum error_code archive_trim(struct vfs *vfs, const struct archive *archive,
                                         struct error *error);

#endif
