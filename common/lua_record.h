/* lua_record.h - which build of Lua a cluster depends on, as plain data.
 *
 * Every server runs a logged script, and runs it again at replay, so all must have a Lua that
 * computes the same. A fingerprint (server/kv/lua/script.h) identifies that. The leader logs the
 * record with the quotas (server/rules/safeguards/lua_agreement.h). */
#ifndef MAILRAFT_COMMON_LUA_RECORD_H
#define MAILRAFT_COMMON_LUA_RECORD_H

#include "common/types.h"

/* Stored as these fields in order, little-endian. */
struct lua_record {
    u64 cluster;     /* its UUID, so that a restored cluster inherits no record; 0: there is none */
    u32 fingerprint; /* 0: the members disagree, and scripts are refused */
};

enum { LUA_RECORD_SIZE = 12 };

/* The fingerprint that the members of this cluster must have. 0: any. */
static inline u32 lua_record_required(const struct lua_record *record, u64 cluster)
{
    return record->cluster == cluster ? record->fingerprint : 0;
}

static inline bool lua_record_is_conflict(const struct lua_record *record, u64 cluster)
{
    return cluster != 0 && record->cluster == cluster && record->fingerprint == 0;
}

/* 0 is unknown, and differs from nothing. */
static inline bool lua_fingerprints_differ(u32 one, u32 other)
{
    return one != 0 && other != 0 && one != other;
}

#define LUA_RECORD_ADVICE "see \"Builds of Lua\" in scripting.md"

#endif
