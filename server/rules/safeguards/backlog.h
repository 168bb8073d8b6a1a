/* backlog.h - how far a follower lags in applying the entries that it has stored.
 *
 * A new leader serves no read until it has applied its whole log, so a transfer avoids a server
 * with a backlog. The measure is the age of the oldest entry that waits: a count of entries would
 * say nothing about their cost. An age below the election timeout does not count.
 *
 * None of this is needed for safety. Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_BACKLOG_H
#define MAILRAFT_RULES_BACKLOG_H

#include "server/rules/replication.h"

/* The value for append_reply.unapplied_ns. */
u64 backlog_report(const struct raft *raft);

/* Updates progress->backlog_ns from a reply or a keep-alive. */
void backlog_take_reply(const struct raft *raft, const struct leadership *leadership,
                        struct progress *progress, const struct append_reply *reply);

#endif
