/* voter_quotas.c - see voter_quotas.h. */
#include "tools/lib/explain/voter_quotas.h"

#include <stdio.h>
#include <string.h>

struct member_quota voter_quotas_of(const struct target *leader, server_id id)
{
    struct member_quota quota = {0};
    char key[32];
    char row[WORD_SIZE];
    u64 from = 0;
    u64 to = 0;
    u64 held = 0;
    (void)snprintf(key, sizeof(key), "raft_member_%u", id);
    if (!field_number(info_value(leader, key, row), "quota_to", &to))
        return quota;
    (void)field_number(row, "quota_from", &from);
    (void)health_quota_drop(strstr(row, ",lowers=disk") != NULL ? "disk" : "memory", from, to,
                            quota.drop);
    quota.is_held = field_number(row, "held", &held) && held != 0;
    return quota;
}

void voter_quotas_explain_held(const struct target *leader, server_id id, struct reasons *reasons)
{
    struct member_quota quota = voter_quotas_of(leader, id);
    if (!quota.is_held)
        return;
    struct reason *reason = reasons_add(reasons, REASON_HELD, id, "it " HEALTH_HELD, quota.drop);
    (void)snprintf(reason->check, sizeof(reason->check), "promotion");
    reason_set_step(reason, "server %u needs more capacity: " HEALTH_HELD_ADVICE, id, id);
}

void voter_quotas_explain_smallest(const struct target *leader, bool always,
                                   struct reasons *reasons)
{
    char source[WORD_SIZE];
    server_id id = (server_id)info_number(leader, "raft_memory_quota_server");
    u64 bytes = info_number(leader, "raft_memory_quota_bytes");
    u64 kept =
        info_number(leader, "raft_state_bytes") - info_number(leader, "raft_evictable_bytes");
    bool is_tight = kept >= bytes - bytes / 5;
    struct member_quota quota = voter_quotas_of(leader, id);
    bool lowers = strstr(quota.drop, "memory") != NULL;
    if (id == SERVER_NONE || bytes == 0 || !(always || is_tight || lowers))
        return;
    bool is_configured =
        strcmp(info_value(leader, "raft_memory_quota_source", source), "configuration") == 0;
    (void)reasons_add(reasons, REASON_QUOTA_SERVER, id,
                      "it sets the memory quota, because no voter has %s%s%s",
                      is_configured ? "a lower maxmemory" : "less memory",
                      lowers ? "; it lowers " : "", lowers ? quota.drop : "");
}
