/* version.h - the leader logs the version of a custom state machine (common/machine_version.h).
 *
 * The entry restarts every server's digest. It is due when all members run one version, and either
 * the log names another one or some member's digest is paused, as it is after a rollback. A new
 * cluster logs its leader's version at once, so that its first command is compared too.
 *
 * A restart of the digest would hide a known divergence, so it waits until that is repaired.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_VERSION_H
#define MAILRAFT_RULES_VERSION_H

#include "server/rules/replication.h"

/* Whether version_settle would append an entry. */
bool version_is_due(const struct raft *raft, const struct leadership *leadership);

/* Appends an ENTRY_MACHINE_VERSION if one is due. Returns its index, or 0. */
u64 version_settle(struct raft *raft, struct leadership *leadership);

#endif
