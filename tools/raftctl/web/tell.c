/* tell.c - see tell.h. */
#include "tools/raftctl/web/tell.h"

#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "tools/raftctl/assessment.h"
#include "tools/raftctl/status.h"
#include "tools/raftctl/web/store.h"

/* ---- what happened ---- */

static void note(struct changes *changes, const struct change *change)
{
    u32 kept = changes->count < CHANGES_MAX ? changes->count : CHANGES_MAX - 1;
    u32 at = 0; /* those that are found at the first look are of several times */
    while (at < kept && changes->list[at].time_ns > change->time_ns)
        at++;
    memmove(&changes->list[at + 1], &changes->list[at], (kept - at) * sizeof(*change));
    changes->list[at] = *change;
    changes->count = kept + 1;
}

static void look_at(struct changes *changes, const struct target *target)
{
    char why[WORD_SIZE];
    if (!target_is_valid(target) || strcmp(target->state, "follower") == 0 ||
        stalled_ms(target) != 0)
        return;
    for (u32 i = 0; i < changes->count; i++) {
        const struct change *known = &changes->list[i];
        if (known->server == target->answered_id && known->term == target->term &&
            strcmp(known->state, target->state) == 0)
            return;
    }
    struct change change = {.server = target->answered_id, .term = target->term};
    change.time_ns = clock_monotonic_ns() - info_number(target, "raft_state_seconds") * NS_PER_S;
    memcpy(change.state, target->state, sizeof(change.state));
    (void)snprintf(change.why, sizeof(change.why), "%.127s",
                   info_value(target, "raft_state_why", why));
    note(changes, &change);
}

static json_t *tell_changes(const struct changes *changes)
{
    u64 now_ns = clock_monotonic_ns();
    json_t *list = json_array();
    for (u32 i = 0; i < changes->count; i++) {
        const struct change *change = &changes->list[i];
        json_array_append_new(
            list,
            JSON_FIELDS({"ago", json_u64((now_ns - change->time_ns) / NS_PER_S)},
                        {"server", json_u64(change->server)}, {"term", json_u64(change->term)},
                        {"state", json_text(change->state)}, {"why", json_text(change->why)}));
    }
    return list;
}

/* ---- the servers ---- */

static void tell_info(const struct target *target, json_t *to)
{
    static const char *const keys[][2] = {{"state", "raft_state"},
                                          {"why", "raft_state_why"},
                                          {"seconds", "raft_state_seconds"},
                                          {"term", "raft_current_term"},
                                          {"follows", "raft_leader_id"},
                                          {"first", "raft_log_first_index"},
                                          {"last", "raft_last_index"},
                                          {"durable", "raft_durable_index"},
                                          {"commit", "raft_commit_index"},
                                          {"applied", "raft_last_applied"},
                                          {"snapshot", "raft_snapshot_index"},
                                          {"keys", "machine_keys"},
                                          {"sync", "raft_sync_us_p99"},
                                          {"disk", "raft_disk_bytes"},
                                          {"level", "raft_feature_level"},
                                          {"data", "raft_state_bytes"},
                                          {"quota", "raft_memory_quota_bytes"},
                                          {"uuid", "raft_incarnation"},
                                          {"design", "raft_design"}};
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++)
        status_add_json(to, target, keys[i][0], keys[i][1]);
    char release[WORD_SIZE];
    json_object_set_new(to, "release", json_text(info_value(target, "mailraft_version", release)));
}

static json_t *tell_server(const struct raftctl *raftctl, const struct verdict *verdict,
                           const struct target *target)
{
    u64 trails;
    u64 contact_ms;
    json_t *to = JSON_FIELDS({"id", json_u64(target_known_id(target))},
                             {"address", json_text(target->address)});
    if (target_is_valid(target)) {
        tell_info(target, to);
        store_add_json(raftctl, target, to);
    } else {
        json_object_set_new(to, "trouble", json_text(target->trouble));
    }
    if (progress_of(verdict, target, &trails, &contact_ms)) {
        json_object_set_new(to, "trails", json_u64(trails));
        json_object_set_new(to, "contact", json_u64(contact_ms));
    }
    if (target->faults != NULL)
        json_object_set_new(to, "faults", json_text(target->faults));
    return to;
}

void tell_cluster(struct raftctl *raftctl, bool allows_faults, struct changes *changes,
                  struct buffer *to)
{
    char cluster[WORD_SIZE] = "";
    ask_members(raftctl);
    assessment_ask(raftctl);
    struct verdict verdict = judge(raftctl);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        look_at(changes, &raftctl->targets[i]);
        if (cluster[0] == '\0' && target_is_valid(&raftctl->targets[i]))
            (void)info_value(&raftctl->targets[i], "raft_cluster_id", cluster);
    }
    json_t *servers = json_array();
    for (u32 i = 0; i < raftctl->target_count; i++)
        json_array_append_new(servers, tell_server(raftctl, &verdict, &raftctl->targets[i]));
    server_id leader = verdict.leader != NULL ? verdict.leader->answered_id : SERVER_NONE;
    json_write(JSON_FIELDS({"leader", json_u64(leader)}, {"orders", json_boolean(allows_faults)},
                           {"cluster", json_text(cluster)}, {"servers", servers},
                           {"changes", tell_changes(changes)},
                           {"says", reasons_json(assessment_of(raftctl))}),
               to);
}
