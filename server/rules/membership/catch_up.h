/* catch_up.h - when a server without a vote holds enough of the log to be given one (thesis
 * §4.2.1).
 *
 * A new server begins with nothing. If it had a vote at once, the cluster might have to wait for it
 * to commit anything. So it is sent the log first, in *rounds*: each brings it to where the log
 * ended when the round began, and is shorter than the one before as long as the server takes
 * entries faster than clients write them. When a round takes less than an election timeout, the
 * server is ready: waiting for what it still lacks is then no longer than an election.
 *
 * Rounds are this leadership's. A new leader begins to count anew.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_CATCH_UP_H
#define MAILRAFT_RULES_CATCH_UP_H

#include "server/rules/replication.h"

/* Looks how far the server has come. To be called with every pile while somebody waits for it. */
void catch_up_look(const struct raft *raft, struct progress *progress, u64 now_ns);

/* [Changes 2, thesis §4.2.1] Whether it may get a vote now: it has caught up, answers, is
 * recognised (trust.h), and has lost nothing and room for more on its disk. */
bool catch_up_is_ready(const struct raft *raft, const struct progress *progress, u64 now_ns);

/* Whether it never will: many rounds in a row were slow, and they do not get shorter. */
bool catch_up_is_hopeless(const struct progress *progress);

#endif
