/* read_index.h - when a follower may answer reads from its own state (thesis §6.4).
 *
 * The follower asks the leader once for a whole batch of reads. The leader treats that request as
 * a read: it confirms its leadership, and waits until it has applied what the read must see. Its
 * reply is a *read index*. Any state from that entry on is linearizable for all reads that arrived
 * before the request was sent.
 *
 * A follower has no clock for the log, so the reply also carries the leader's. With the time of
 * its last entry, it would overstate every TTL by up to a second.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_READ_INDEX_H
#define MAILRAFT_RULES_READ_INDEX_H

#include "server/rules/raft.h"

struct read_index {
    struct entry_id applied; /* the leader's last applied entry, which is therefore committed */
    u64 time_ns;             /* the leader's log time (ticks.h) */
    u64 date_ms;             /* the majority's date (dates.h); 0: unknown */
};

/* Whether every server knows read indexes, as of this server's last applied entry. */
bool read_index_is_known(const struct raft *raft);

/* Commits through the read index if the log has that entry. The next AppendEntries would do the
 * same, but may be a heartbeat away. */
void read_index_commit(struct raft *raft, const struct read_index *index);

/* Whether a follower's state and identity are verified. */
bool read_index_trusts_state(const struct raft *raft);

/* Whether a follower has committed all that it knows to be committed, and its state is trusted.
 * `newest` is the newest read index that it has received, or all zeros. */
bool read_index_may_serve(const struct raft *raft, const struct read_index *newest);

/* The log time of a read at the last applied entry, which may be later than the read index. */
u64 read_index_time_ns(const struct raft *raft, const struct read_index *index);

#endif
