/* salvage.h - all that one server's data directory holds, as one state: for a cluster that has lost
 * its majority for good, and is founded anew from what is left.
 *
 * Raft applies an entry when it is committed. Here nobody can say any more which of the last ones
 * are, so all count: what was committed, and is in this log, is never lost, and a write whose
 * client heard -TIMEOUT may prove done.
 *
 * The directory is only read (storage_salvage).
 *
 * Thread: main, before anything runs. */
#ifndef MAILRAFT_LIBRARY_SALVAGE_H
#define MAILRAFT_LIBRARY_SALVAGE_H

#include "server/machine/machine.h"
#include "server/storage/snapshot.h"

struct salvage {
    struct machine *machine;   /* every entry of the log is in it */
    struct snapshot_head head; /* the last entry, the log's time there, and who the members were */
    struct metadata metadata;  /* of the directory */
    u64 commit_hint;           /* every entry through here was known to be committed */
    bool metadata_lost;        /* then `metadata` names no server or cluster */
    bool end_unknown;          /* the end of the log is corrupt or missing */
    u64 reached_index;         /* the log is known to have reached this far */
    u64 in_snapshot;           /* through here the entries came with a snapshot */
    const char *lacks;         /* a clause that says why much may have been acknowledged behind the
                                * last entry; NULL: it is no worse than any voter's directory */
    bool refused;              /* the machine rejected the snapshot that was read last */
    struct error error;        /* the first entry that this version cannot take */
};

/* Reads it. `empty` is a machine of the right kind, which stays the caller's. The caller calls
 * salvage_deinit, also after an error. Errors: storage_salvage's, and ERROR_MISSING (it is blank).
 */
WARN_UNUSED enum error_code salvage_read(struct salvage *salvage, const struct machine *empty,
                                         struct vfs *vfs, struct report *report,
                                         struct error *error);

/* Begins with the snapshot file `path` instead, or with an empty state if that is NULL. Sets only
 * `machine`, `head` and `in_snapshot`. The caller calls salvage_deinit, also after an error.
 * Errors: as snapshot_load_file. */
WARN_UNUSED enum error_code salvage_load_file(struct salvage *salvage, const struct machine *empty,
                                              struct vfs *vfs, const char *path,
                                              struct snapshot_info *info, struct error *error);
/* Applies the next entry, or skips one that the snapshot includes. May set salvage->error. */
void salvage_apply(struct salvage *salvage, const struct entry *entry);

void salvage_deinit(struct salvage *salvage);

#endif
