/* readmission.h - how a wiped or rolled-back server becomes a voter again.
 *
 * It is a membership change that replaces one voter by another under the same server ID:
 *
 * 1. Demote. On the operator's order the leader appends a configuration that names no voter ID for
 *    the member. No directory counts for it, so a majority commits this entry without it.
 * 2. Draw. When the server knows that entry to be committed, it draws a fresh voter ID and saves
 *    it with the entry's index. No earlier copy of its directory has that ID (identity_rename).
 * 3. Promote. The leader sees the ID in a handshake, and appends a configuration that records it.
 *
 * The member stays in its voter set throughout. Every quorum of the middle configuration is also
 * one of its neighbours, so no joint configuration is needed, and other changes can go on. The
 * state is in the log: any leader continues it, without a deadline.
 *
 * Step 1 names the data directory that the leader sees, so a wrong mount is never readmitted
 * unasked. If that directory returns with a name that cannot be recorded, the leader repeats step
 * 1: it is a copy from before step 2, or an older release had begun its readmission.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_READMISSION_H
#define MAILRAFT_RULES_READMISSION_H

#include "server/rules/transfer.h"

/* Step 1. TRANSFER_BEGUN: `*index` is the entry's. Any other result says why nothing was done. */
enum transfer_result readmission_begin(struct raft *raft, struct leadership *leadership,
                                       server_id id, u64 *index);

/* Step 3, or step 1 again. Returns the index of what it appended, or 0. A leader calls it with
 * every pile. */
u64 readmission_settle(struct raft *raft, struct leadership *leadership);

/* Whether the member is expected to take part at once: it is connected and has caught up. */
bool readmission_is_quick(const struct raft *raft, struct leadership *leadership, server_id id,
                          u64 now_ns);

/* Whether the member counts, and holds a committed configuration that says so. */
bool readmission_is_done(const struct raft *raft, struct leadership *leadership, server_id id);

#endif
