/* lua_agreement.h - the leader decides which build of Lua the cluster depends on.
 *
 * A cluster that has logged no script depends on none, and may mix builds. While it does mix them,
 * the record says so, and scripts are refused. Otherwise the leader records its own fingerprint
 * directly after the first script. That is permanent: a member that was absent then, and has
 * another one, is refused when it returns.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_LUA_AGREEMENT_H
#define MAILRAFT_RULES_LUA_AGREEMENT_H

#include "server/rules/replication.h"

/* What the next quota entry must hold. raft->usage must be current. */
struct lua_record lua_agreement_wanted(const struct raft *raft,
                                       const struct leadership *leadership);

#endif
