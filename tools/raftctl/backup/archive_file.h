/* archive_file.h - one file of archived log entries, FIRST.log with 20 decimal digits.
 *
 * Little-endian:
 *
 *   offset size
 *        0    8  "MRARCHIV"
 *        8    8  cluster UUID
 *       16    8  index of the first entry
 *       24    8  index of the last entry; 0 while the file is open
 *       32   24  the newest date mark before the file: term, log time in ns, date in ms; or zeros
 *       56    4  version, 1
 *       60    4  crc32c of bytes 0 .. 59
 *       64    -  records (rules/entry.h) of committed entries, with consecutive indexes
 *
 * Each append is synced. Closing rewrites the header, which reveals a later truncation even at a
 * record boundary. Bytes after the last entry of a closed file are ignored. An open file may end
 * with an incomplete record, unless intact records show that only its size field is corrupt.
 *
 * Every function that takes a file system or a writer blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_FILE_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_FILE_H

#include "common/vfs.h"
#include "tools/raftctl/backup/log_dates.h"

enum { ARCHIVE_NAME_SIZE = 32, ARCHIVE_HEADER_SIZE = 64 };

struct archive_file {
    char name[ARCHIVE_NAME_SIZE];
    u64 incarnation; /* 0: the file is empty */
    u64 first;
    u64 last; /* inclusive; 0: the file is open */
    struct log_mark mark;
};

/* Where a sequence of entries ends. */
struct archive_end {
    struct entry_id last; /* index 0: there is no entry */
    u64 time_ns;          /* that entry's log time */
    u32 checksum;         /* of that entry's record */
    struct log_mark mark; /* the newest so far */
    bool incomplete;      /* the scanned file is open, and ends with part of a record */
};

struct entry_visitor {
    void (*visit)(void *context, const struct entry *entry); /* NULL: entries are only checked */
    void *context;
};

bool archive_file_is_name(const char *name);

/* Errors: ERROR_MISSING, ERROR_CORRUPT, ERROR_MISMATCH (a newer version), ERROR_IO. */
WARN_UNUSED enum error_code archive_file_read_header(struct vfs *vfs, const char *name,
                                                     struct archive_file *file,
                                                     struct error *error);

/* Reads the first entry's term, log time and date. The date is 0 if it is unknown. */
void archive_file_read_start(struct vfs *vfs, const struct archive_file *file,
                             struct log_mark *start);

/* Visits the entries in order. After an error, `end` describes the intact ones before it.
 * Errors: ERROR_MISSING, ERROR_CORRUPT, ERROR_IO. */
WARN_UNUSED enum error_code archive_file_scan(struct vfs *vfs, const struct archive_file *file,
                                              const struct entry_visitor *visitor,
                                              struct archive_end *end, struct error *error);

/* Prints a warning if the scan that set `end` found an incomplete record. */
void archive_file_warn_incomplete(const struct vfs *vfs, const struct archive_file *file,
                                  const struct archive_end *end);

/* Closes a file that an earlier process left open, with `last` as its last entry. */
WARN_UNUSED enum error_code archive_file_close(struct vfs *vfs, const struct archive_file *file,
                                               u64 last, struct error *error);

/* Starts as zeros, with `vfs` and `incarnation` set, and `end` if it continues an archive. */
struct archive_writer {
    struct vfs *vfs;
    u64 incarnation;
    struct archive_end end;  /* of all synced entries */
    struct vfs_file *handle; /* NULL: the next append creates a file */
    struct archive_file file;
    u64 size;       /* of the synced part of that file */
    bool is_marked; /* as the newest (archive_newest.h) */
};

/* Appends and syncs whole, verified records. While a file is open, they must follow its last entry.
 * After ERROR_NO_SPACE the call can be repeated. */
WARN_UNUSED enum error_code archive_writer_append(struct archive_writer *writer, const u8 *records,
                                                  size_t size, struct error *error);
/* Closes the open file, if any. After ERROR_NO_SPACE the call can be repeated. */
WARN_UNUSED enum error_code archive_writer_close(struct archive_writer *writer,
                                                 struct error *error);

#endif
