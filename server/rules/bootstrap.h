/* bootstrap.h - how a cluster comes into being: first start and disaster recovery.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_BOOTSTRAP_H
#define MAILRAFT_RULES_BOOTSTRAP_H

#include "common/types.h"

/* The log index at which a cluster continues after --restore or --force-new-cluster.
 *
 * Session IDs, revisions and fencing tokens are log indexes, and the lost cluster issued an unknown
 * number of them after `last_index`. The wall clock in microseconds is above all of those if that
 * cluster averaged under a million entries a second, differs each time one backup is restored, and
 * stays below 2^53. If the clock is not ahead of `last_index`, the result is last_index + 2^40. */
u64 bootstrap_recovery_index(u64 last_index, u64 wall_ns);

#endif
