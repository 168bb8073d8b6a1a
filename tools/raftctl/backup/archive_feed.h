/* archive_feed.h - a connection over which the archiver reads one server's committed entries.
 *
 * The server's status comes over the same connection as its entries, so both are from one process
 * and one cluster. An entry on its disk is final if the status had it committed and durable.
 *
 * Every function but archive_feed_close blocks. After an error the caller closes the feed. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_FEED_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_FEED_H

#include "tools/raftctl/ask.h"
#include "tools/raftctl/backup/archive_file.h"
#include "tools/raftctl/log.h"

/* Starts as zeros. */
struct archive_feed {
    struct caller *connection; /* NULL: closed */
    struct target server;      /* with the reply to the last archive_feed_refresh */
    bool continues;            /* its log does not contradict the archive's last entry */
    bool unverified;           /* it had compacted that entry, so they were not compared */
};

/* What a server's status says. The range is inclusive, and empty if `last` is below `first`. */
u64 server_incarnation(const struct target *server);
struct log_range server_final_entries(const struct target *server);

WARN_UNUSED enum error_code archive_feed_open(struct archive_feed *feed,
                                              const struct raftctl *raftctl,
                                              const struct target *server, struct error *error);
void archive_feed_close(struct archive_feed *feed);

/* Reads the server's status. Errors: ERROR_UNAVAILABLE, and ERROR_MISMATCH if its cluster or its
 * history is not the archive's. `incarnation` 0 accepts any cluster. */
WARN_UNUSED enum error_code archive_feed_refresh(struct archive_feed *feed, u64 incarnation,
                                                 const struct archive_end *end,
                                                 struct error *error);

/* Whether the server's process is known to have run since that time on this host's wall clock. */
bool archive_feed_has_run_since(struct archive_feed *feed, u64 wall_ms);

/* Replaces `records` with verified, final entries from `first` on; with none if the server has
 * compacted that one. Errors: ERROR_UNAVAILABLE, and ERROR_MISMATCH if they cannot follow `end`. */
WARN_UNUSED enum error_code archive_feed_read(struct archive_feed *feed, u64 first,
                                              const struct archive_end *end, struct buffer *records,
                                              struct error *error);

#endif
