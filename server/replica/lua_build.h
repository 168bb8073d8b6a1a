/* lua_build.h - stops a server whose Lua is not the one that its cluster has recorded.
 *
 * Thread: the server thread. Never blocks. */
#ifndef MAILRAFT_REPLICA_LUA_BUILD_H
#define MAILRAFT_REPLICA_LUA_BUILD_H

#include "server/replica/replica.h"

/* Errors: ERROR_MISMATCH if a server with the fingerprint `own` must not run the cluster's log. */
WARN_UNUSED enum error_code lua_build_check(const struct lua_record *record, u64 cluster, u32 own,
                                            struct error *error);

/* Called after raft.usage was refreshed. Updates server->lua_required, and may set
 * server->failure. */
void lua_build_follow(struct server *server, const struct lua_record *before);

#endif
