/* metadata.h - the metadata file: two slots, written one after the other.
 *
 * What is on disk stands at the head of metadata.c. Thread: the server's. All functions that reach
 * the disk block. */
#ifndef MAILRAFT_STORAGE_METADATA_H
#define MAILRAFT_STORAGE_METADATA_H

#include "common/report.h"
#include "common/vfs.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/configuration.h"
#include "server/storage/end_mark.h"

enum { METADATA_STARTS = IDENTITY_STARTS };

/* Who a directory belongs to, and what must survive of Raft's state. */
struct metadata {
    char cluster_id[CLUSTER_ID_SIZE];
    server_id self;
    u64 directory_id; /* random, made by storage_init; another one is another disk */
    u64 start_count;  /* how often a server was started on it; storage_open adds 1 */
    u32 seed_crc;     /* checksum of what cluster.conf said of the members at --init: those of a
                         configuration entry of version 1 */
    u64 current_term;
    server_id voted_for;
    struct entry_id acked_through; /* the log once held all through here; {0, 0}: it still does */
    /* Random ids of the last starts, newest first: starts[i] is that of start `start_count - i`;
     * 0: there was none, or a program made it that gave no ids. By them another server sees whether
     * this directory is the one it met before (rules/identity/trust.h). */
    u64 starts[METADATA_STARTS];
    bool non_voter; /* it was told that it is not what the others once met: it may not vote */
    bool blank; /* it belongs to no cluster yet: its log is empty, and it has promised nothing */
    u64 incarnation;    /* of its cluster (rules/membership/configuration.h); 0: not known */
    u64 removed;        /* index of the entry that removed it from the cluster; 0: none has */
    u64 readmitted;     /* as in struct identity */
    u64 voter_id;       /* the same */
    u64 joined_through; /* as in struct identity (rules/identity/trust.h) */
    struct origin origin;
    struct end_mark end_mark;
};

enum {
    METADATA_SLOTS = 2,
    METADATA_SLOT_PLACE = 4096, /* a slot's place: no sector of any disk holds part of both */
    METADATA_SLOT_SIZE = 268,   /* bytes of it that mean something */
    METADATA_FILE_SIZE = METADATA_SLOTS * METADATA_SLOT_PLACE
};

/* Whether the cluster id has 1 to 63 letters, digits, '.', '_' or '-'. */
bool metadata_cluster_id_valid(const char *cluster_id);

void metadata_slot_encode(const struct metadata *metadata, u64 version, u8 to[METADATA_SLOT_SIZE]);
/* `*why` is a static clause on failure. Errors: ERROR_CORRUPT, ERROR_MISMATCH (another version of
 * the format). */
WARN_UNUSED enum error_code metadata_slot_decode(const u8 *data, struct metadata *metadata,
                                                 u64 *version, const char **why);

struct metadata_file {
    struct vfs_file *file;
    struct metadata
        current; /* as on disk, in both slots unless a save failed; its end mark may be ahead */
    u64 version; /* of the newest slot */
    int oldest;  /* the slot to be written first */
};

/* Writes both slots of the file at `path`, which is made if need be, and syncs it. */
WARN_UNUSED enum error_code metadata_create(struct vfs *vfs, const char *path,
                                            const struct metadata *metadata, struct error *error);

/* Opens `metadata` and takes the newest valid slot; says when the other is damaged. Errors:
 * ERROR_MISSING, ERROR_CORRUPT (no valid slot), ERROR_MISMATCH, ERROR_IO. */
WARN_UNUSED enum error_code metadata_open(struct metadata_file *metadata, struct vfs *vfs,
                                          struct report *report, struct error *error);
/* The same without keeping the file open or needing write access. */
WARN_UNUSED enum error_code metadata_read(struct vfs *vfs, struct report *report,
                                          struct metadata *found, struct error *error);
void metadata_close(struct metadata_file *metadata);

/* Writes both slots, a sync each; the one that is older or damaged comes first. After an error the
 * file must not be used again. */
WARN_UNUSED enum error_code metadata_save(struct metadata_file *metadata,
                                          const struct metadata *changed, struct error *error);

/* Saves `current.end_mark`, with one sync. The rest of both slots is rewritten with the same bytes,
 * which a crash cannot harm. Thread: the server's, or the log writer on its behalf. */
WARN_UNUSED enum error_code metadata_save_end_mark(const struct metadata_file *metadata,
                                                   struct error *error);
/* The same for slot A alone, whose mark a start prefers. Thread: the end marker's. */
WARN_UNUSED enum error_code metadata_advance_end_mark(const struct metadata_file *metadata,
                                                      struct error *error);

#endif
