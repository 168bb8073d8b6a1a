/* voter_quotas.h - which members set or lower the quotas, as the leader reports it. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_VOTER_QUOTAS_H
#define MAILRAFT_TOOLS_EXPLAIN_VOTER_QUOTAS_H

#include "server/status/health.h"
#include "tools/lib/explain/info.h"
#include "tools/lib/explain/reasons.h"

struct member_quota {
    char drop[QUOTA_DROP_TEXT_SIZE]; /* as from health_quota_drop; "": its vote lowers no quota */
    bool is_held;                    /* it stays a learner for that reason */
};

struct member_quota voter_quotas_of(const struct target *leader, server_id id);

/* Adds a reason if this member is held. */
void voter_quotas_explain_held(const struct target *leader, server_id id, struct reasons *reasons);

/* Names the voter that sets the memory quota. Unless `always`, it does so only if the quota is
 * nearly used up, or if that voter is smaller than the others. */
void voter_quotas_explain_smallest(const struct target *leader, bool always,
                                   struct reasons *reasons);

#endif
