/* slowness.h - what slows a server down, by its own measurements and its leader's.
 *
 * These are remarks, never complaints: a slow cluster is still correct, and what is slow on one
 * machine is normal on another. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_SLOWNESS_H
#define MAILRAFT_TOOLS_RAFTCTL_SLOWNESS_H

#include "tools/lib/explain/info.h"
#include "tools/lib/explain/reasons.h"

/* `peer_row` is the leader's raft_peer_N for this server; "" if there is none. */
void slowness_explain(const struct target *target, const char *peer_row, struct reasons *reasons);

#endif
