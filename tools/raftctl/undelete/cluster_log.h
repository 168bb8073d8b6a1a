/* cluster_log.h - continues the later writes (later_writes.h) from the running cluster's log.
 *
 * A backup, a stopped server's directory and an archive all end before the present. The rest comes
 * from the leader, or from any server that has not compacted it. What no source has is a gap. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_CLUSTER_LOG_H
#define MAILRAFT_TOOLS_RAFTCTL_CLUSTER_LOG_H

#include "tools/raftctl/backup/archive_feed.h"
#include "tools/raftctl/backup/archive_holds.h"
#include "tools/raftctl/undelete/later_writes.h"

/* Starts as zeros, but for the first two fields. */
struct cluster_log {
    u64 incarnation; /* of the earlier state; 0: unknown */
    /* Borrowed, or NULL. Its entries after a gap, or not known to be committed, are used only where
     * the cluster has compacted its own. */
    struct log_source *source;
    struct archive_feed leader;
    struct archive_holds holds;
    struct buffer records;
    bool is_compared;    /* with the last entry that the source had */
    const char *refusal; /* why the log is of no use; NULL: it is */
};

/* Adds all writes that the cluster had acknowledged before this call to `later`, or notes a gap
 * there. Errors: ERROR_BUSY (try again), and those of later_writes_read. Blocks. */
WARN_UNUSED enum error_code cluster_log_follow(struct cluster_log *log, struct raftctl *raftctl,
                                               struct later_writes *later, struct error *error);
void cluster_log_deinit(struct cluster_log *log);

#endif
