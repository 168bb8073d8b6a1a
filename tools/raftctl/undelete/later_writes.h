/* later_writes.h - finds the keys that the application has used since they were lost.
 *
 * Such a key can be missing on purpose: a lock was taken and released, or a user has logged out.
 * The first entry after the earlier state is taken for the mistake. A key counts as lost from that
 * entry, or from the first flush, DEL or UNLINK that covers it. If the mistake is a flush, later
 * DELs and UNLINKs are the application's.
 *
 * A backup file's state is not chosen by the mistake. There the first flush is taken for it, and
 * earlier DELs and UNLINKs are the application's too. Without a flush, they are the mistake, unless
 * the key has a TTL as locks and logins do.
 *
 * A key that was evicted before it could be lost stays deleted. An eviction entry only names its
 * victims, and apply may spare them, so it takes a replay to know which are gone. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_LATER_WRITES_H
#define MAILRAFT_TOOLS_RAFTCTL_LATER_WRITES_H

#include "server/library/salvage.h"
#include "tools/raftctl/backup/admission.h"
#include "tools/raftctl/backup/log_source.h"
#include "tools/raftctl/migrate/key_reader.h"
#include "tools/raftctl/migrate/name_set.h"

/* All zeros: none. */
struct later_writes {
    u64 mistake_index; /* 0: unknown */
    bool begins_with_flush;
    u64 missing_index;    /* the first entry of the first gap; 0: there is none */
    struct entry_id last; /* that was taken; at first that of the earlier state */
    u64 last_time_ns;
    u64 keyless_writes; /* scripts and flushes after the mistake */
    struct admission admission;
    struct salvage *replay; /* takes the entries too, until a gap; borrowed; NULL: none */
    bool needs_replay;      /* without one, every victim counts as evicted */
    struct later_database {
        bool is_flushed;
        struct name_set named;    /* by any write but the mistake and restores */
        struct name_set lost;     /* before any flush */
        struct name_set written;  /* by any write but the mistake */
        struct name_set settled;  /* deleted by the application */
        struct name_set restored; /* since the last flush */
        struct name_set evicted;  /* before they were lost */
    } databases[KV_DATABASES];
};

/* Forgets all writes, and begins after this state. */
void later_writes_begin(struct later_writes *later, const struct salvage *state, u64 mistake_index);

/* Takes the entry after later->last, or a later one and notes the gap. */
void later_writes_take(struct later_writes *later, const struct entry *entry);
void later_writes_note_gap(struct later_writes *later, u64 index);

/* Takes the source's committed entries, up to its first gap. Errors: as log_source_scan. Blocks. */
WARN_UNUSED enum error_code later_writes_read(struct later_writes *later, struct log_source *source,
                                              struct error *error);
/* Takes all its entries through index `last`. Errors: as log_source_scan. Blocks. */
WARN_UNUSED enum error_code later_writes_read_across_gaps(struct later_writes *later,
                                                          struct log_source *source, u64 last,
                                                          struct error *error);
void later_writes_deinit(struct later_writes *later);

/* Whether eviction has removed the key's earlier value. */
bool later_writes_evicted(const struct later_writes *later, u32 database, struct kv_argument name);

/* Why restoring this described, missing key could undo a later write, or NULL. A lost collection
 * without a TTL, such as a queue, is restored although workers have used it. */
const char *later_writes_conflict(const struct later_writes *later, u32 database,
                                  const struct key *key);

#endif
