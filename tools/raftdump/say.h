/* say.h - what raftdump knows, and how it says what is wrong. Private to raftdump. */
#ifndef MAILRAFT_TOOLS_RAFTDUMP_SAY_H
#define MAILRAFT_TOOLS_RAFTDUMP_SAY_H

#include <inttypes.h>
#include <string.h>

#include "server/storage/log_index.h"
#include "server/storage/log_repair.h"
#include "server/storage/storage.h"
#include "tools/lib/explain/entries.h"
#include "tools/lib/explain/json.h"

/* Live entries without a gap. */
struct run {
    u64 base; /* index before the first */
    struct log_index index;
};

struct dump {
    const char *path; /* of a data directory, or of a snapshot file */
    bool entries, batches, json;

    struct vfs *vfs;
    char cluster_id[CLUSTER_ID_SIZE]; /* "": unknown */
    u64 directory_id;                 /* 0: unknown */
    u64 incarnation;                  /* 0: unknown */
    u64 *ids;                         /* of the segments, ascending */
    size_t id_count, id_capacity;

    u64 damages;
    u64 log_damages; /* of those, the ones in the log, which later entries may replace */
    bool foreign;    /* a segment is of another directory */
    bool lost;       /* bytes of the log were passed over; what follows tells if any counted */
    struct entry_id acked_through; /* by the metadata: what the log lacks is still to come */
    struct end_mark end_mark;
    struct rebuild rebuild;   /* what raftd makes of the log */
    struct log_index certain; /* rebuild's */
    u64 torn_bytes;
    u64 batch_count;
    u64 sequence; /* of the batch before, 0: none */
    u64 commit_hint;
    u64 disk_bytes;
    size_t snapshot_count;
    struct entry_id snapshot; /* of the newest that is whole */
    struct entry_id last;
    struct run *runs; /* one when nothing is missing */
    size_t run_count, run_capacity;
};

/* One thing that is wrong. It goes to standard output, as all that was asked for. */
void damage(struct dump *dump, const char *file, u64 offset, const char *format, ...)
    PRINTF_LIKE(4, 5);

enum error_code dump_metadata(struct dump *dump, struct error *error);
enum error_code dump_snapshots(struct dump *dump, struct error *error);
/* `named`: what its name says, or NULL. */
enum error_code dump_snapshot(struct dump *dump, struct vfs *vfs, const char *path,
                              const struct entry_id *named, struct error *error);

/* What a directory is compared by. */
struct standing {
    const char *path;
    char cluster_id[CLUSTER_ID_SIZE];
    u64 incarnation; /* 0: not known */
    struct entry_id last;
    u64 commit_hint;
    bool damaged; /* nobody knows how much of its log can be used before raftd has tried */
};

struct standing standing_of(const struct dump *dump, bool damaged);
/* One line, the newest first; `standings` are sorted. Errors: ERROR_MISMATCH. */
enum error_code show_newest(struct standing *standings, size_t count, bool json,
                            struct error *error);

#endif
