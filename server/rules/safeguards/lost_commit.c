/* lost_commit.c - see lost_commit.h. */
#include "server/rules/safeguards/lost_commit.h"

struct entry_id lost_commit_last(const struct raft *raft)
{
    u64 index = raft->commit_index;
    if (index < raft->log.base.index || index > raft->log.last_index)
        return (struct entry_id){0, 0};
    return (struct entry_id){log_term_at(&raft->log, index), index};
}

bool lost_commit_log_lacks(const struct log *log, struct entry_id id)
{
    return id.index < log->base.index ? id.term > log->base.term : !log_holds(log, id);
}
