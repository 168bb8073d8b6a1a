/* divergence.h - detects replicas that applied the same log and reached different states.
 *
 * Five times a second the leader declares its last index a checkpoint, and names it in every
 * AppendEntries. No server can have applied beyond it yet. Each server samples its digest on
 * applying exactly that entry, and reports the sample in its replies. The leader compares samples
 * of one index and one digest version, and returns each server's verdict. Nothing is logged and no
 * message is added, so older releases simply take no part.
 *
 * A server in dispute still sends snapshots, marked as disputed. The receiver stores that its state
 * is a copy before it accepts the last chunk. A copy is compared, but is no *witness*: it does not
 * count towards a majority, which its source could otherwise create for itself. A leader that is
 * known to have diverged sends no snapshots.
 *
 * A verdict and the mark are lifted when the digest equals that of a majority of the voters, all
 * of them witnesses, or that of all members after a removal. Silence lifts nothing. An operator
 * can make a server a witness for the leader's state by a forced repair.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_DIVERGENCE_H
#define MAILRAFT_RULES_DIVERGENCE_H

#include "server/rules/replication.h"

#define CHECKPOINT_INTERVAL_NS (200 * NS_PER_MS)

/* Follower: takes checkpoint and verdict from an AppendEntries, and fills in the report. */
void divergence_answer(struct raft *raft, const struct message *request,
                       struct digest_report *report);

/* Leader, before it sends: begins a checkpoint if one is due, and declares disputes. */
void divergence_settle(struct raft *raft, struct leadership *leadership, u64 now_ns);

/* Leader: takes the report in an AppendEntries reply, and begins a repair if it asks for one. */
void divergence_take_reply(struct raft *raft, struct leadership *leadership,
                           struct progress *progress, const struct message *reply, u64 now_ns);

/* Leader: whether it knows of a dispute, also from the reports on an earlier leader's verdicts. */
bool divergence_has_dispute(const struct raft *raft, const struct leadership *leadership);

/* Leader: whether digests differ, and it is still waiting for the reports that may decide. */
bool divergence_awaits_verdict(const struct leadership *leadership);

/* Leader, in a dispute: a server whose state would win, by the reports so far, if `after` were in
 * force. SERVER_NONE: the dispute would continue. */
server_id divergence_winner(const struct raft *raft, const struct leadership *leadership,
                            const struct configuration *after);

#endif
