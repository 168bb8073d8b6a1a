/* lua_build.c - see lua_build.h. */
#include "server/replica/lua_build.h"

#include <inttypes.h>

enum error_code lua_build_check(const struct lua_record *record, u64 cluster, u32 own,
                                struct error *error)
{
    u32 required = lua_record_required(record, cluster);
    if (!lua_fingerprints_differ(required, own))
        return ERROR_NONE;
    return error_set(error, ERROR_MISMATCH,
                     "this build of Lua could change the results of logged scripts: its "
                     "fingerprint is %08" PRIx32 ", and the cluster's is %08" PRIx32
                     "; " LUA_RECORD_ADVICE,
                     own, required);
}

void lua_build_follow(struct server *server, const struct lua_record *before)
{
    const struct lua_record *record = &server->raft.usage.quota.lua;
    u64 cluster = server->raft.configuration.incarnation;
    u32 own = server->raft.capacity.lua_fingerprint;
    if (lua_record_is_conflict(record, cluster) && !lua_record_is_conflict(before, cluster))
        REPORT(server->world.report, REPORT_WARN, "server",
               "scripts are disabled because the servers have different builds of Lua: this one's "
               "fingerprint is %08" PRIx32 "; " LUA_RECORD_ADVICE,
               own);
    if (!lua_record_is_conflict(record, cluster) && lua_record_is_conflict(before, cluster))
        REPORT(server->world.report, REPORT_INFO, "server",
               "scripts are enabled: all servers have the same build of Lua");
    u32 required = lua_record_required(record, cluster);
    if (required == atomic_load(&server->lua_required))
        return;
    atomic_store(&server->lua_required, required);
    if (server->failure.code == ERROR_NONE &&
        lua_build_check(record, cluster, own, &server->failure) == ERROR_NONE)
        REPORT(server->world.report, REPORT_INFO, "server",
               "the cluster requires the Lua fingerprint %08" PRIx32, required);
}
