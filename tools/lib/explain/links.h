/* links.h - which servers can reach each other, and what that means for elections.
 *
 * Each server reports the members that it cannot send to. A link is up unless one of its ends
 * reports it. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_LINKS_H
#define MAILRAFT_TOOLS_EXPLAIN_LINKS_H

#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/reasons.h"

/* Whether an injected fault drops all messages in at least one direction. */
bool link_is_cut(const struct target *one, const struct target *other);
bool link_is_up(const struct target *one, const struct target *other);

/* The size of the largest subset in which all links are up. A quorum of that kind elects a leader
 * whatever its logs are; a quorum that is connected only through one server may not. */
u32 links_largest_group(const struct target *const *servers, u32 count);

/* Adds a reason for each broken link between running members. */
void links_explain(const struct raftctl *raftctl, struct reasons *reasons);

/* Adds a reason if only servers whose logs are too old to win reach a quorum. */
void links_explain_old_logs(const struct verdict *verdict, struct reasons *reasons);

#endif
