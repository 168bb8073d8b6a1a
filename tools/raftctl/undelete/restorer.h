/* restorer.h - adds keys of an earlier state to a cluster that is in use.
 *
 * A key is built under a temporary name, and appears with one RENAMENX. So clients see all of it or
 * nothing, whatever its size, and nothing is overwritten. RENAMENX consumes the temporary key, so
 * repeating it after a failover cannot restore a key twice.
 *
 * All functions block, and fail as import_retry does. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_RESTORER_H
#define MAILRAFT_TOOLS_RAFTCTL_RESTORER_H

#include "server/kv/snapshot/kv_export.h"
#include "tools/raftctl/migrate/import_job.h"
#include "tools/raftctl/undelete/cluster_log.h"

#define STAGING_PREFIX "raftctl-undelete:"

enum { RESTORE_BATCH_KEYS = 1000 };

enum restore_outcome {
    RESTORE_PENDING,
    RESTORE_DONE,
    RESTORE_UNCHANGED,
    RESTORE_EXPIRED,
    RESTORE_EVICTED,
    RESTORE_CONFLICT,
    RESTORE_FAILED,
    RESTORE_OUTCOMES
};

struct restorer {
    struct import import; /* its source is the earlier state */
    struct later_writes later;
    struct cluster_log log;
    const char *suffix; /* for the earlier value of a conflicting key; NULL: that is not restored */
    bool restores_all_missing; /* later writes cause no conflict */
    bool ignores_gap;
    bool has_warned_of_gap;
    bool has_leftovers; /* temporary keys may remain */
    u64 named_later;    /* restored keys that a later write named */
    u64 counts[RESTORE_OUTCOMES];
};

/* Brings `later` up to the present. */
WARN_UNUSED enum error_code restorer_follow(struct restorer *restorer, struct error *error);

/* At a gap in the later writes: ERROR_USAGE, or a warning if the risk was accepted. */
WARN_UNUSED enum error_code restorer_check_gap(struct restorer *restorer, struct error *error);

/* Takes up to RESTORE_BATCH_KEYS keys of one database. Prints conflicts, failures, and all other
 * keys that a later write named. */
WARN_UNUSED enum error_code restorer_run(struct restorer *restorer, const struct kv_exported *keys,
                                         u32 count, struct error *error);

/* Deletes all temporary keys, also those of other runs. */
WARN_UNUSED enum error_code restorer_clean(struct restorer *restorer, struct error *error);

#endif
