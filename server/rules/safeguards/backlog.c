/* backlog.c - see backlog.h. */
#include "server/rules/safeguards/backlog.h"

u64 backlog_report(const struct raft *raft)
{
    u64 next = raft->last_applied + 1;
    bool waits = next <= raft->commit_index && log_in_memory(&raft->log, next);
    return waits ? log_time_at(&raft->log, next) : 0;
}

void backlog_take_reply(const struct raft *raft, const struct leadership *leadership,
                        struct progress *progress, const struct append_reply *reply)
{
    u64 time_ns = leadership_time_ns(leadership);
    u64 age_ns = reply->unapplied_ns != 0 ? time_ns - u64_min(time_ns, reply->unapplied_ns) : 0;
    if (reply->busy_ns != 0) /* a keep-alive knows only the running command */
        age_ns = u64_max(progress->backlog_ns, reply->busy_ns);
    progress->backlog_ns = age_ns >= raft->election_timeout_ns_min ? age_ns : 0;
}
