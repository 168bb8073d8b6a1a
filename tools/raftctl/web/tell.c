/* tell.c - see tell.h. */
#include "tools/raftctl/web/tell.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "server/mail/status.h"
#include "tools/lib/explain/json.h"
#include "tools/raftctl/why.h"

static void append_text(struct buffer *to, const char *text)
{
    json_append_string(to, text, WORD_SIZE);
}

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

static void tell_changes(const struct changes *changes, struct buffer *to)
{
    u64 now_ns = clock_monotonic_ns();
    buffer_append_string(to, ",\"changes\":[");
    for (u32 i = 0; i < changes->count; i++) {
        const struct change *change = &changes->list[i];
        buffer_append_format(to,
                             "%s{\"ago\":%" PRIu64 ",\"server\":%" PRIu32 ",\"term\":%" PRIu64
                             ",\"state\":\"%s\",\"why\":",
                             i > 0 ? "," : "", (now_ns - change->time_ns) / NS_PER_S,
                             change->server, change->term, change->state);
        append_text(to, change->why);
        buffer_append_string(to, "}");
    }
    buffer_append_string(to, "]");
}

/* ---- the servers ---- */

static void tell_info(const struct target *target, struct buffer *to)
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
                                          {"design", "raft_design"}};
    char value[WORD_SIZE];
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        const struct status_field *field = status_find(keys[i][1]);
        ASSERT(field != NULL);
        (void)info_value(target, keys[i][1], value);
        if (value[0] == '\0')
            continue; /* an older server */
        buffer_append_format(to, ",\"%s\":", keys[i][0]);
        if (status_is_number(field->kind) && isdigit((unsigned char)value[0]))
            buffer_append_string(to, value);
        else
            append_text(to, value);
    }
}

static void tell_server(const struct verdict *verdict, const struct target *target,
                        struct buffer *to)
{
    u64 trails;
    u64 contact_ms;
    buffer_append_format(to, "{\"id\":%" PRIu32 ",\"address\":", target_known_id(target));
    append_text(to, target->address);
    if (target_is_valid(target)) {
        tell_info(target, to);
    } else {
        buffer_append_string(to, ",\"trouble\":");
        append_text(to, target->trouble);
    }
    if (progress_of(verdict, target, &trails, &contact_ms))
        buffer_append_format(to, ",\"trails\":%" PRIu64 ",\"contact\":%" PRIu64, trails,
                             contact_ms);
    if (target->faults != NULL) {
        buffer_append_string(to, ",\"faults\":");
        append_text(to, target->faults);
    }
    buffer_append_string(to, "}");
}

void tell_cluster(struct raftctl *raftctl, struct changes *changes, struct buffer *to)
{
    static struct reasons reasons; /* large; one thread asks */
    static const struct question anything = {.kind = WHY_ANYTHING};
    char cluster[WORD_SIZE] = "";
    why_ask(raftctl);
    struct verdict verdict = judge(raftctl);
    reasons.count = 0;
    explain(raftctl, &verdict, &anything, &reasons);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        look_at(changes, &raftctl->targets[i]);
        if (cluster[0] == '\0' && target_is_valid(&raftctl->targets[i]))
            (void)info_value(&raftctl->targets[i], "raft_cluster_id", cluster);
    }
    buffer_append_format(to, "{\"leader\":%" PRIu32 ",\"orders\":%s,\"cluster\":",
                         verdict.leader != NULL ? verdict.leader->answered_id : SERVER_NONE,
                         raftctl->force ? "true" : "false");
    append_text(to, cluster);
    buffer_append_string(to, ",\"servers\":[");
    for (u32 i = 0; i < raftctl->target_count; i++) {
        buffer_append_string(to, i > 0 ? "," : "");
        tell_server(&verdict, &raftctl->targets[i], to);
    }
    buffer_append_string(to, "]");
    tell_changes(changes, to);
    buffer_append_string(to, ",\"says\":");
    reasons_write_json(&reasons, to);
    buffer_append_string(to, "}\n");
}
