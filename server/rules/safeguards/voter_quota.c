/* voter_quota.c - see voter_quota.h. */
#include "server/rules/safeguards/voter_quota.h"

#include <string.h>

#include "server/rules/safeguards/quota.h"

#define UNLIMITED UINT64_MAX

static bool has_quotas(const struct raft *raft)
{
    return raft->usage.supported && raft->configuration.feature >= FEATURE_QUOTAS;
}

/* CONFIG SET maxmemory overrides whatever the voters report. */
static bool is_set_by_command(const struct quota_usage *usage)
{
    return strcmp(usage->memory_source, "command") == 0;
}

/* NULL: it has not reported to this server. */
static const struct capacity *capacity_of(const struct raft *raft,
                                          const struct leadership *leadership, u32 position)
{
    if (raft->configuration.members[position].id == raft->self)
        return &raft->capacity;
    if (leadership == NULL || !leadership->peers[position].capacity_known)
        return NULL;
    return &leadership->peers[position].capacity;
}

static u64 or_unlimited(u64 bytes)
{
    return bytes != 0 ? bytes : UNLIMITED;
}

static struct quota memory_quota_of(const struct raft *raft, const struct leadership *leadership,
                                    member_set voters)
{
    struct quota quota = {0};
    for (u32 p = 0; p < raft->configuration.count; p++) {
        if ((voters >> p & 1) != 0)
            quota_tighten(&quota, raft, capacity_of(raft, leadership, p));
    }
    return quota;
}

/* What the store would enforce (kv_quota.c). */
static u64 memory_limit(const struct quota_usage *usage, struct quota quota)
{
    if (quota.configured_bytes != MAXMEMORY_AUTO)
        return quota.configured_bytes;
    if (usage->quota.advisory || quota.derived_bytes == 0)
        return UNLIMITED;
    return quota.derived_bytes - u64_min(quota.derived_bytes - 1, usage->deducted_bytes);
}

static u64 disk_of(const struct raft *raft, const struct leadership *leadership, u32 position)
{
    if (leadership != NULL)
        return quota_disk_of(raft, leadership, position);
    const struct capacity *capacity = capacity_of(raft, NULL, position);
    return or_unlimited(capacity != NULL ? capacity->disk_bytes : raft->usage.quota.disk_bytes);
}

/* The most that a majority of these voters can carry; 0: no majority replies. */
static u64 disk_limit(const struct raft *raft, const struct leadership *leadership,
                      member_set voters)
{
    u64 sizes[SERVERS_MAX];
    u32 count = 0;
    u64 limit = 0;
    for (u32 p = 0; p < raft->configuration.count; p++) {
        if ((voters >> p & 1) != 0)
            sizes[count++] = disk_of(raft, leadership, p);
    }
    for (u32 i = 0; i < count; i++) {
        u32 carriers = 0;
        for (u32 j = 0; j < count; j++)
            carriers += sizes[j] >= sizes[i];
        if (2 * carriers > count)
            limit = u64_max(limit, sizes[i]);
    }
    return limit;
}

static struct quota_drop drop_of(const struct raft *raft, const char *quota, u64 from, u64 to)
{
    return (struct quota_drop){.quota = quota,
                               .from_bytes = from != UNLIMITED ? from : 0,
                               .to_bytes = to,
                               .below_data = raft->usage.used_bytes > to};
}

static struct quota_drop memory_drop(const struct raft *raft, const struct leadership *leadership,
                                     u32 position, member_set before, member_set after)
{
    const struct quota_usage *usage = &raft->usage;
    struct quota lowered = memory_quota_of(raft, leadership, after);
    u64 from = memory_limit(usage, memory_quota_of(raft, leadership, before));
    u64 to = memory_limit(usage, lowered);
    u64 own = memory_limit(usage, memory_quota_of(raft, leadership, (member_set)1 << position));
    bool is_measured = lowered.configured_bytes == MAXMEMORY_AUTO;
    if (is_set_by_command(usage) || to >= from || own > to ||
        (is_measured && !quota_has_drifted(from, to)))
        return (struct quota_drop){0};
    return drop_of(raft, "memory", from, to);
}

static struct quota_drop disk_drop(const struct raft *raft, const struct leadership *leadership,
                                   u32 position, member_set before, member_set after)
{
    u64 from = disk_limit(raft, leadership, before);
    u64 to = disk_limit(raft, leadership, after);
    if (raft->usage.quota.advisory || to == 0 || to >= from ||
        disk_of(raft, leadership, position) != to || !quota_has_drifted(from, to))
        return (struct quota_drop){0};
    return drop_of(raft, "disk", from, to);
}

struct quota_drop voter_quota_drop(const struct raft *raft, const struct leadership *leadership,
                                   u32 position, member_set before, member_set after)
{
    if (!has_quotas(raft) || before == 0 || capacity_of(raft, leadership, position) == NULL)
        return (struct quota_drop){0};
    struct quota_drop memory = memory_drop(raft, leadership, position, before, after);
    struct quota_drop disk = disk_drop(raft, leadership, position, before, after);
    bool disk_is_lower =
        disk.quota != NULL && (memory.quota == NULL || disk.to_bytes < memory.to_bytes);
    return disk_is_lower ? disk : memory;
}

server_id voter_quota_smallest(const struct raft *raft, const struct leadership *leadership)
{
    const struct configuration *members = &raft->configuration;
    server_id smallest = SERVER_NONE;
    u64 least = UNLIMITED;
    if (!has_quotas(raft) || is_set_by_command(&raft->usage))
        return SERVER_NONE;
    for (u32 p = 0; p < members->count; p++) {
        if (((members->voters | members->voters_old) >> p & 1) == 0)
            continue;
        struct quota own = memory_quota_of(raft, leadership, (member_set)1 << p);
        u64 bytes =
            or_unlimited(raft->usage.quota.configured_bytes != MAXMEMORY_AUTO ? own.configured_bytes
                                                                              : own.derived_bytes);
        /* A voter that has not reported is named only if no other explains the logged quota. */
        if (bytes != UNLIMITED && capacity_of(raft, leadership, p) == NULL)
            bytes += bytes / QUOTA_DRIFT_DIVISOR + 1;
        if (bytes < least) {
            least = bytes;
            smallest = members->members[p].id;
        }
    }
    return smallest;
}
