/* quota.h - the limits on the size of the replicated state, as plain data.
 *
 * Each server reports its capacity to the leader. The leader derives a quota from the voters'
 * reports and appends it to the log (server/rules/safeguards/quota.h). The state machine enforces
 * the quota at apply, so nothing local to a server ever decides the result of an entry.
 *
 * Quotas are in logical bytes, which the state machine counts identically on every build. */
#ifndef MAILRAFT_COMMON_QUOTA_H
#define MAILRAFT_COMMON_QUOTA_H

#include "common/bytes.h"
#include "common/eviction.h"
#include "common/lua_record.h"

/* Special values of maxmemory. Users write them as "auto" and "0". */
#define MAXMEMORY_AUTO      ((u64)0)
#define MAXMEMORY_UNLIMITED UINT64_MAX
#define MAXMEMORY_SYNTAX    "maxmemory must be a size such as 512mb, 0 (no limit) or auto"

/* What one server can hold. 0: unknown. */
struct capacity {
    u64 memory_bytes; /* available to the process (memory_limit.h) */
    u64 maxmemory;    /* from its configuration */
    u64 disk_bytes;   /* the largest state that its disk can carry */
    u32 lua_fingerprint;
    struct eviction_rule eviction; /* from its configuration */
};

/* The payload of an ENTRY_QUOTA: these fields in order, little-endian. 0: none. */
struct quota {
    u64 derived_bytes;    /* from the smallest voter's memory */
    u64 configured_bytes; /* the smallest maxmemory in a voter's configuration */
    u64 disk_bytes;
    bool advisory; /* the state predates quotas, so derived_bytes and disk_bytes only warn */
    struct lua_record lua; /* from FEATURE_REFUSALS on; omitted if there is none */
    /* What the voters' configurations agree on. From FEATURE_EVICTION on: u8 policy and u16 spared
     * databases, omitted if both are 0. */
    struct eviction_rule eviction;
};

constexpr u32 QUOTA_SIZE = 25;
constexpr u32 QUOTA_EVICTION_SIZE = 3;
constexpr u32 QUOTA_SIZE_MAX = QUOTA_SIZE + LUA_RECORD_SIZE + QUOTA_EVICTION_SIZE;

/* What eviction can do about a quota. All zeros: nothing. */
struct evictable {
    u64 bytes;      /* of the keys inside the rule */
    u64 mark_bytes; /* the ceiling starts here if that is above the quota */
};

/* A state machine's report. All zeros: it does not support quotas. */
struct quota_usage {
    bool supported;
    struct quota quota; /* as last applied */
    u64 used_bytes;
    u64 uncounted_bytes;       /* of scripts, users and sessions: in snapshots too */
    u64 memory_bytes;          /* the memory quota, enforced or advisory; 0: none */
    u64 deducted_bytes;        /* from a derived one, for the structures of the current keys */
    const char *memory_source; /* "command", "configuration", "derived" or "advisory" */
    u64 script_cluster; /* UUID of the last cluster that logged a script at level 9 or above */
    struct evictable evictable;
    u64 eviction_target;           /* the smaller quota, or UINT64_MAX; 0: nothing is evicted */
    struct eviction_rule eviction; /* in force */
    bool has_policy;               /* CONFIG SET has overridden the voters' maxmemory-policy */
    bool has_databases;            /* the same for eviction-databases */
};

/* Whether a quota of `limit_bytes` refuses growth. Eviction makes room for the keys that it may
 * remove, so those count only above a ceiling (server/kv/eviction/kv_eviction.h). */
static inline bool quota_is_exceeded(u64 limit_bytes, u64 used_bytes, struct evictable evictable)
{
    if (used_bytes <= limit_bytes)
        return false;
    u64 base_bytes = u64_max(limit_bytes, evictable.mark_bytes);
    return used_bytes - limit_bytes > evictable.bytes || used_bytes > base_bytes + (base_bytes / 8);
}

/* The disk quota as enforced; UINT64_MAX: none. */
static inline u64 quota_disk_limit(const struct quota *quota)
{
    return !quota->advisory && quota->disk_bytes != 0 ? quota->disk_bytes : UINT64_MAX;
}

/* Whether the disk quota refuses growth of the state. */
static inline bool quota_lacks_disk(const struct quota_usage *usage)
{
    return quota_is_exceeded(quota_disk_limit(&usage->quota), usage->used_bytes, usage->evictable);
}

/* Eviction works in steps of this size, so that one entry serves many writes. */
static inline u64 quota_eviction_step(u64 target_bytes)
{
    return u64_min(target_bytes / 128, 64 * KIB);
}

/* Returns the size. */
u32 quota_encode(const struct quota *quota, u8 to[QUOTA_SIZE_MAX]);
WARN_UNUSED bool quota_decode(const u8 *data, size_t size, struct quota *quota);

/* Accepts what MAXMEMORY_SYNTAX describes. */
WARN_UNUSED bool maxmemory_parse(const char *text, u64 *maxmemory);
/* Appends "auto" or a plain number. */
void maxmemory_format(u64 maxmemory, struct buffer *to);

#endif
