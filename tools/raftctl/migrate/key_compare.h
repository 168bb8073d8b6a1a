/* key_compare.h - compares keys of two endpoints by type, contents and TTL. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_KEY_COMPARE_H
#define MAILRAFT_TOOLS_RAFTCTL_KEY_COMPARE_H

#include "tools/raftctl/migrate/key_reader.h"

/* A copy's TTL starts when it is written, and stands still while the cluster has no leader. */
enum { TTL_TOLERANCE_MS = 30 * 1000 };

enum comparison {
    COMPARE_COPIED,  /* the keys that the source has */
    COMPARE_WRITTEN, /* the same, for copies that were just written */
    COMPARE_EXACT,   /* also those that it lacks, and the idle times of pending entries */
    COMPARE_RECENT,  /* also that no copy has expired, or will, before its original */
    COMPARE_GROUPS   /* of streams, all that COMPARE_EXACT covers but their entries */
};

/* `keys` are described at `source`. Sets the problem of each one that differs in `copy`. Errors: as
 * endpoint_take. Blocks. */
WARN_UNUSED enum error_code keys_compare(struct endpoint *source, struct endpoint *copy,
                                         struct key *keys, u32 count, bool one_by_one,
                                         enum comparison comparison, struct error *error);

#endif
