/* read_index.c - see read_index.h. */
#include "server/rules/requests/read_index.h"

#include "server/rules/membership/lineage.h"
#include "server/rules/safeguards/lost_commit.h"

bool read_index_is_known(const struct raft *raft)
{
    return lineage_at(raft, u64_max(raft->last_applied, 1))->feature >= FEATURE_REFUSALS;
}

/* Equal index and term imply equal logs up to there (Log Matching, §5.3). */
void read_index_commit(struct raft *raft, const struct read_index *index)
{
    if (index->applied.index > raft->commit_index && log_holds(&raft->log, index->applied))
        raft->commit_index = index->applied.index;
}

/* A restart clears the verdict, so a recovered state is compared before it is used. */
bool read_index_trusts_state(const struct raft *raft)
{
    const struct digest_report *own = &raft->divergence.own;
    return !raft->trust.own.non_voter &&
           (own->version == 0 ||
            (own->verdict == DIGEST_AGREES && own->sample.index != 0 && !own->wants_snapshot));
}

bool read_index_may_serve(const struct raft *raft, const struct read_index *newest)
{
    bool caught_up = raft->commit_index >= u64_max(raft->heard_commit_index, newest->applied.index);
    return caught_up && !lost_commit_contradicts(raft, newest->applied) &&
           read_index_trusts_state(raft) && raft->acked_through.index == 0 &&
           read_index_is_known(raft);
}

u64 read_index_time_ns(const struct raft *raft, const struct read_index *index)
{
    return u64_max(index->time_ns, log_time_at(&raft->log, raft->last_applied));
}
