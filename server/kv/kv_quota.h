/* kv_quota.h - enforces the replicated memory and disk quotas (common/quota.h).
 *
 * An entry is checked once, before its first write, so it is applied whole or not at all. The state
 * can therefore exceed a quota by what one entry adds.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_QUOTA_H
#define MAILRAFT_KV_QUOTA_H

#include "server/kv/kv.h"

/* Logical bytes per key, on top of its name and value. A change needs a feature level. */
enum { KV_KEY_OVERHEAD = 80 };

struct kv_quota {
    struct quota logged;        /* by the leader */
    u64 maxmemory;              /* set by RAFT.MAXMEMORY; takes precedence unless MAXMEMORY_AUTO */
    u64 used_bytes;             /* of all keys; recomputed when a snapshot is loaded */
    struct kv_quota_view *view; /* borrowed; may be NULL */
};

/* The error for a write that can enlarge the state, or NULL if no quota is exceeded. */
const char *kv_quota_error(const struct kv_quota *quota);

struct quota_usage kv_quota_usage(const struct kv_quota *quota);

/* Updates the view. */
void kv_quota_publish(const struct kv_quota *quota);

/* The contribution to the state's digest; 0 until a quota is set. */
u64 kv_quota_digest(const struct kv_quota *quota);

#endif
