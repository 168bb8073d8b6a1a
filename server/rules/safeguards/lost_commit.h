/* lost_commit.h - detects a leader that lacks an entry that its follower knows to be committed.
 *
 * Raft rules this out while a majority keeps its data (§5.4.3). It happens when a majority returns
 * to older copies, such as volume snapshots, and elects a leader before the newest copy is up. That
 * follower is *ahead* of its leader. It cannot store the leader's entries, so it must not count.
 *
 * Each reply names the follower's last committed entry. A leader that lacks it ignores the
 * follower's replies and reports that in its requests. The follower then stops, with its log
 * unchanged. It only refuses a leader that it knows to be a stale copy (trust.h): that one may have
 * elected itself under an old configuration, and proves nothing about the majority.
 *
 * Not detected: the leader's log has reached that index with the same term, or has been compacted
 * beyond it without contradicting that term.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_LOST_COMMIT_H
#define MAILRAFT_RULES_LOST_COMMIT_H

#include "server/rules/raft.h"

/* The last committed entry of this log, for a reply; {0, 0} if a repair has yet to fetch it. */
struct entry_id lost_commit_last(const struct raft *raft);

/* Whether this log shows that `id` is not part of its history. Of a compacted entry it knows only
 * that the term was at most the base's. */
bool lost_commit_log_lacks(const struct log *log, struct entry_id id);

/* Whether `id`, an entry of the leader's, differs from one that is committed here. */
static inline bool lost_commit_contradicts(const struct raft *raft, struct entry_id id)
{
    return id.index <= raft->commit_index && lost_commit_log_lacks(&raft->log, id);
}

/* Whether the leader lacks an entry that is committed here. Its report may be about a directory
 * that this one has replaced. */
static inline bool lost_commit_is_confirmed(const struct raft *raft,
                                            const struct append_request *request)
{
    struct entry_id id = request->lacking;
    return id.index != 0 && id.index <= raft->commit_index &&
           !lost_commit_log_lacks(&raft->log, id);
}

#endif
