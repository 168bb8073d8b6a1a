/* acknowledge.h - a reply promises only entries that are durable.
 *
 * A follower replies to every AppendEntries at once, even while its disk is busy, so that
 * heartbeats and read rounds never wait for a sync. As the reply leaves, its match_index is lowered
 * to the durable index. When more is durable, the reply is sent again with a higher match_index.
 *
 * Both are safe. The request proved that the logs match through the full match_index, hence through
 * any lower index, and a matching entry is never replaced within the leader's term. To the leader,
 * the second reply is a delayed duplicate. Older releases therefore need no change. */
#ifndef MAILRAFT_RULES_ACKNOWLEDGE_H
#define MAILRAFT_RULES_ACKNOWLEDGE_H

#include "server/rules/raft.h"

/* Lowers what a message promises of the log to what is durable, and remembers the rest. To be
 * called for every staged message as it leaves. */
void acknowledge_limit(struct raft *raft, struct message *message);

/* Whether more of a lowered reply has become durable. If so, fills `message` with it. */
bool acknowledge_more(struct raft *raft, struct message *message);

#endif
