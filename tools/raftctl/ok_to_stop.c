/* ok_to_stop.c - see ok_to_stop.h. */
#include "tools/raftctl/ok_to_stop.h"

#include <poll.h>
#include <stdio.h>

#include "common/clock.h"
#include "tools/lib/explain/judge.h"

enum { RETRY_MS = 50 };

static bool counts(const struct raftctl *raftctl, const struct target *leader, server_id id)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (target->answered_id == id && is_healthy_voter(target, leader))
            return true;
    }
    return false;
}

static enum error_code check(struct raftctl *raftctl, struct error *error)
{
    ask_members(raftctl);
    struct verdict verdict = judge(raftctl);
    if (verdict.leader == NULL || verdict.clusters > 1)
        return verdict_complain(raftctl, &verdict, error);
    if (info_number(verdict.leader, "raft_change_joint") != 0)
        return error_set(error, ERROR_UNAVAILABLE, "a membership change is in progress");
    u32 remaining = verdict.healthy;
    u32 quorum = verdict.voters / 2 + 1;
    for (u32 i = 0; i < raftctl->with_count; i++) {
        if (!is_member(verdict.leader, raftctl->with[i]))
            return error_set(error, ERROR_USAGE, "server %u is not a member", raftctl->with[i]);
        remaining -= counts(raftctl, verdict.leader, raftctl->with[i]);
    }
    if (remaining < quorum)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%u of %u voters would remain healthy, and the quorum is %u; see raftctl "
                         "health --voter",
                         remaining, verdict.voters, quorum);
    printf("ok to stop: %u of %u voters remain healthy; further failures tolerated: %u\n",
           remaining, verdict.voters, remaining - quorum);
    return ERROR_NONE;
}

enum error_code ok_to_stop_run(struct raftctl *raftctl, struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + raftctl->wait_ns;
    enum error_code code;
    while ((code = check(raftctl, error)) == ERROR_UNAVAILABLE) {
        if (clock_monotonic_ns() >= deadline_ns)
            return error_add(error, "not safe to stop");
        (void)poll(NULL, 0, RETRY_MS);
    }
    return code;
}
