/* later_writes.h - finds the keys that the application has used since they were lost.
 *
 * Such a key can be missing on purpose: a lock was taken and released, or a user has logged out.
 * The first entry after the earlier state is taken for the mistake. A key counts as lost from that
 * entry, or from the first flush, DEL or UNLINK that covers it. If the mistake is a flush, later
 * DELs and UNLINKs are the application's. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_LATER_WRITES_H
#define MAILRAFT_TOOLS_RAFTCTL_LATER_WRITES_H

#include "tools/raftctl/backup/log_source.h"
#include "tools/raftctl/migrate/key_reader.h"
#include "tools/raftctl/migrate/name_set.h"

/* All zeros: none. */
struct later_writes {
    bool begins_with_flush;
    u64 missing_index; /* the first entry of a gap */
    u64 last_index;
    u64 keyless_writes; /* scripts and flushes after the first entry */
    struct later_database {
        bool is_flushed;
        struct name_set named;   /* by any write after the first entry, except a restore */
        struct name_set lost;    /* before any flush */
        struct name_set written; /* after the first entry */
        struct name_set settled; /* after the loss: deleted again, or restored */
    } databases[KV_DATABASES];
};

/* Reads the entries after `index`. Errors: as log_source_scan. Blocks. */
WARN_UNUSED enum error_code later_writes_read(struct later_writes *later, struct log_source *source,
                                              u64 index, struct error *error);
void later_writes_deinit(struct later_writes *later);

/* Why restoring this described, missing key could undo a later write, or NULL. A lost collection
 * without a TTL, such as a queue, is restored although workers have used it. */
const char *later_writes_conflict(const struct later_writes *later, u32 database,
                                  const struct key *key);

#endif
