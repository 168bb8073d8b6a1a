/* status.c - see status.h. */
#include "tools/raftctl/status.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/clock.h"
#include "server/status/status.h"
#include "tools/lib/explain/absent.h"
#include "tools/lib/explain/clusters.h"
#include "tools/lib/explain/explain.h"
#include "tools/lib/explain/json.h"
#include "tools/lib/explain/priorities.h"
#include "tools/raftctl/assessment.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool json;
    u64 wait_ns;
    struct server_ids with; /* must follow the leader too */
} options;

enum {
    AGAIN_MS = 20,   /* pause between two rounds of --wait */
    SETTLE_S = 2,    /* how much longer --wait gives running voters to catch up */
    INDEX_WIDTH = 10 /* at least; indexes have 16 digits after a restore */
};

/* ---- showing it ---- */

static const char row_format[] = "%3s  %-*s  %-11s  %6s  %6s  %*s  %*s  %12s";

/* What is wrong with a server that is who it should be. */
static void print_troubles(const struct raftctl *raftctl, const struct verdict *verdict,
                           const struct target *target)
{
    struct reasons reasons = {.count = 0};
    explain_server(raftctl, verdict, target, &reasons);
    for (u32 i = 0; i < reasons.count; i++)
        printf("  %s", reasons.list[i].text);
}

static void print_row(const struct raftctl *raftctl, const struct verdict *verdict,
                      const struct target *target, int width, int digits)
{
    char id[24] = "?";
    char term[24] = "-";
    char leader[24] = "-";
    char commit[24] = "-";
    char trails[24] = "-";
    char contact[24] = "-";
    const char *state = target->refuses        ? "refuses"
                        : target->info == NULL ? "unreachable"
                                               : "stranger";
    if (target_known_id(target) != 0)
        (void)snprintf(id, sizeof(id), "%u", target_known_id(target));
    if (target_is_valid(target)) {
        state = target->state;
        (void)snprintf(term, sizeof(term), "%" PRIu64, target->term);
        (void)snprintf(commit, sizeof(commit), "%" PRIu64, target->commit);
        if (target->leader != 0)
            (void)snprintf(leader, sizeof(leader), "%u", target->leader);
    }
    if (absent_is_non_member(raftctl, verdict, target))
        state = "non-member";
    u64 count;
    u64 ms;
    if (progress_of(verdict, target, &count, &ms)) {
        (void)snprintf(trails, sizeof(trails), "%" PRIu64, count);
        (void)reason_ms(ms, contact);
    }
    printf(row_format, id, width, target->address, state, term, leader, digits, commit, digits - 1,
           trails, contact);
    if (target_is_valid(target))
        print_troubles(raftctl, verdict, target);
    else
        printf("%s%s", target->trouble[0] != '\0' ? "  " : "", target->trouble);
    printf("\n");
}

/* ---- disks ---- */

static const char disk_format[] = "%3s  %*s  %*s  %10s  %10s  %8s  %12s";

static const char *of_bytes(u64 bytes, char text[24])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    size_t unit = 0;
    u64 shown = bytes;
    while (shown >= 10000 && unit + 1 < ARRAY_LENGTH(units)) {
        shown /= 1024;
        unit++;
    }
    (void)snprintf(text, 24, "%" PRIu64 "%s", shown, units[unit]);
    return text;
}

static const char *of_us(u64 us, char text[24])
{
    if (us < 10000)
        (void)snprintf(text, 24, "%" PRIu64 "us", us);
    else
        (void)snprintf(text, 24, "%" PRIu64 "ms", us / 1000);
    return text;
}

/* What else there is to say of a server's disk. */
static void print_disk_news(const struct target *target)
{
    char missing[WORD_SIZE];
    if (info_number(target, "raft_repairing") != 0)
        printf("  corrupt: recovering entries from the leader (missing: %s), does not campaign",
               info_value(target, "raft_missing_entries", missing));
    if (info_number(target, "raft_snapshot_going_on") != 0)
        printf("  taking a snapshot");
    u64 size = info_number(target, "raft_snapshot_incoming_size");
    if (size != 0)
        printf("  receiving a snapshot: %" PRIu64 "%%",
               info_number(target, "raft_snapshot_incoming_bytes") * 100 / size);
}

static void print_disk(const struct target *target, int digits)
{
    char id[24];
    char log[64];
    char snapshot[24] = "-";
    char bytes[24];
    char disk[24];
    char usual[24];
    char worst[24];
    if (!target_is_valid(target))
        return;
    (void)snprintf(id, sizeof(id), "%u", target_known_id(target));
    u64 first = info_number(target, "raft_log_first_index");
    u64 last = info_number(target, "raft_last_index");
    if (first > last)
        (void)snprintf(log, sizeof(log), "empty");
    else
        (void)snprintf(log, sizeof(log), "%" PRIu64 "..%" PRIu64, first, last);
    if (info_number(target, "raft_snapshot_index") != 0)
        (void)snprintf(snapshot, sizeof(snapshot), "%" PRIu64,
                       info_number(target, "raft_snapshot_index"));
    printf(disk_format, id, 2 * digits + 1, log, digits, snapshot,
           of_bytes(info_number(target, "raft_snapshot_bytes"), bytes),
           of_bytes(info_number(target, "raft_disk_bytes"), disk),
           of_us(info_number(target, "raft_sync_us_p99"), usual),
           of_us(info_number(target, "raft_disk_us_max_recent"), worst));
    print_disk_news(target);
    printf("\n");
}

/* ---- the store ---- */

static const char store_format[] = "%3s  %10s  %5s  %12s  %10s  %12s  %10s  %8s\n";

static const char *value_of(const struct target *target, const char *key, char text[WORD_SIZE])
{
    return info_value(target, key, text)[0] != '\0' ? text : "-";
}

static const char *quota_of(const struct target *target, const char *key, char text[24])
{
    return info_number(target, key) != 0 ? of_bytes(info_number(target, key), text) : "-";
}

static void print_store(const struct target *target)
{
    char cells[8][WORD_SIZE];
    if (target_is_valid(target))
        printf(store_format, value_of(target, "raft_id", cells[0]),
               value_of(target, "mailraft_version", cells[1]),
               value_of(target, "raft_feature_level", cells[2]),
               value_of(target, "machine_keys", cells[3]),
               of_bytes(info_number(target, "raft_state_bytes"), cells[4]),
               quota_of(target, "raft_memory_quota_bytes", cells[5]),
               quota_of(target, "raft_disk_quota_bytes", cells[6]),
               value_of(target, "raft_priority", cells[7]));
}

/* ---- the verdict ---- */

/* Whether the first table or the closing lines already have this finding. */
static bool is_shown(const struct reason *reason)
{
    enum reason_kind kind = reason->kind;
    if (reason->server != SERVER_NONE)
        return kind != REASON_FAULTS &&
               (reason->check[0] == '\0' || strcmp(reason->check, "leader") == 0);
    return kind == REASON_NO_LEADER || kind == REASON_NO_QUORUM || kind == REASON_NOT_FOLLOWED ||
           kind == REASON_NOT_WRITABLE || kind == REASON_CLUSTERS;
}

/* Why too few voters count for there to be a leader: a line for each that does not. */
static void print_absent(const struct raftctl *raftctl, const struct verdict *verdict)
{
    if (verdict->voters == 0 || verdict->counted * 2 > verdict->voters)
        return;
    printf("no quorum:");
    const char *comma = "";
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        const char *why = target->info == NULL                       ? "is unreachable"
                          : !target_is_valid(target)                 ? "is a different server"
                          : stalled_ms(target) != 0                  ? "has stalled"
                          : !is_recognised(raftctl, verdict, target) ? "has an identity mismatch"
                                                                     : NULL;
        if (why == NULL || absent_is_non_member(raftctl, verdict, target))
            continue;
        printf("%s server %u %s", comma, target_known_id(target), why);
        comma = ",";
    }
    printf("\n");
}

static void print_priorities(const struct raftctl *raftctl, const struct verdict *verdict)
{
    struct reasons reasons = {.count = 0};
    priorities_explain(raftctl, verdict, &reasons);
    for (u32 i = 0; i < reasons.count; i++)
        printf("server %u: %s\n", reasons.list[i].server, reasons.list[i].text);
}

static void print_verdict(const struct raftctl *raftctl, const struct verdict *verdict)
{
    struct reasons reasons = {.count = 0};
    explain_cluster(verdict, &reasons);
    printf("\n");
    assessment_print(assessment_of(raftctl), is_shown);
    print_priorities(raftctl, verdict);
    if (verdict->agreed)
        printf("further failures tolerated: %u\n", verdict->tolerated);
    for (u32 i = 0; i < reasons.count; i++)
        printf("%s\n", reasons.list[i].text);
    if (verdict->leader == NULL && verdict->refuser == NULL)
        print_absent(raftctl, verdict);
}

void status_print(const struct raftctl *raftctl, const struct verdict *verdict)
{
    int width = (int)strlen("address");
    for (u32 i = 0; i < raftctl->target_count; i++)
        width = (int)u64_max((u64)width, strlen(raftctl->targets[i].address));
    int digits = INDEX_WIDTH;
    for (u32 i = 0; i < raftctl->target_count; i++)
        digits = (int)u64_max((u64)digits,
                              1 + (u64)snprintf(NULL, 0, "%" PRIu64, raftctl->targets[i].commit));
    printf(row_format, "id", width, "address", "state", "term", "leader", digits, "commit",
           digits - 1, "lags by", "last contact");
    printf("\n");
    for (u32 i = 0; i < raftctl->target_count; i++)
        print_row(raftctl, verdict, &raftctl->targets[i], width, digits);
    printf("\n");
    printf(disk_format, "id", 2 * digits + 1, "log", digits, "snapshot", "its size", "on disk",
           "sync p99", "slowest sync");
    printf("\n");
    for (u32 i = 0; i < raftctl->target_count; i++)
        print_disk(&raftctl->targets[i], digits);
    printf("\n");
    printf(store_format, "id", "release", "level", "keys", "data", "memory quota", "disk quota",
           "priority");
    for (u32 i = 0; i < raftctl->target_count; i++)
        print_store(&raftctl->targets[i]);
    if (verdict->clusters > 1)
        clusters_print(raftctl);
    print_verdict(raftctl, verdict);
}

void status_add_json(json_t *to, const struct target *target, const char *name, const char *key)
{
    char value[WORD_SIZE];
    const struct status_field *field = status_find(key);
    ASSERT(field != NULL);
    (void)info_value(target, key, value);
    if (value[0] == '\0')
        return;
    if (field->kind == STATUS_HEX || !status_is_number(field->kind)) {
        json_object_set_new(to, name, json_text(value));
    } else if (field->kind == STATUS_FLAG) {
        json_object_set_new(to, name, json_boolean(strcmp(value, "0") != 0));
    } else if (isdigit((unsigned char)value[0])) {
        json_object_set_new(to, name, json_u64(info_number(target, key)));
    }
}

static void add_json_server(json_t *to, const struct target *target)
{
    static const char *const keys[][2] = {
        {"state", "raft_state"},
        {"term", "raft_current_term"},
        {"leader", "raft_leader_id"},
        {"priority", "raft_priority"},
        {"commit", "raft_commit_index"},
        {"applied", "raft_last_applied"},
        {"last_index", "raft_last_index"},
        {"machine_digest", "raft_machine_digest"},
        {"incarnation", "raft_incarnation"},
        {"stalled_ms", "raft_stalled_ms"},
        {"status_age_ms", "raft_status_age_ms"},
        {"log_first", "raft_log_first_index"},
        {"log_disk_bytes", "raft_log_disk_bytes"},
        {"disk_bytes", "raft_disk_bytes"},
        {"snapshot_index", "raft_snapshot_index"},
        {"snapshot_bytes", "raft_snapshot_bytes"},
        {"snapshot_incoming_bytes", "raft_snapshot_incoming_bytes"},
        {"snapshot_incoming_size", "raft_snapshot_incoming_size"},
        {"sync_p99_us", "raft_sync_us_p99"},
        {"sync_max_us", "raft_sync_us_max"},
        {"sync_recent_us", "raft_disk_us_max_recent"},
        {"snapshot_sync_p99_us", "raft_snapshot_sync_us_p99"},
        {"snapshot_sync_max_us", "raft_snapshot_sync_us_max"},
        {"incoming_sync_p99_us", "raft_snapshot_incoming_sync_us_p99"},
        {"incoming_sync_max_us", "raft_snapshot_incoming_sync_us_max"},
        {"loop_p99_us", "raft_loop_us_p99"},
        {"loop_max_us", "raft_loop_us_max"},
        {"loop_nodisk_max_us", "raft_loop_nodisk_us_max"},
        {"loop_cpu_max_us", "raft_loop_cpu_us_max"},
        {"repairing", "raft_repairing"},
        {"missing_entries", "raft_missing_entries"},
        {"taking_snapshot", "raft_snapshot_going_on"},
        {"full", "raft_full"},
        {"diverged", "raft_diverged"},
        {"disputed", "raft_disputed"},
        {"feature_level", "raft_feature_level"},
        {"keys", "machine_keys"},
        {"data_bytes", "raft_state_bytes"},
        {"memory_quota_bytes", "raft_memory_quota_bytes"},
        {"disk_quota_bytes", "raft_disk_quota_bytes"},
    };
    char release[WORD_SIZE];
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++)
        status_add_json(to, target, keys[i][0], keys[i][1]);
    json_object_set_new(to, "release", json_text(info_value(target, "mailraft_version", release)));
}

static json_t *target_json(const struct raftctl *raftctl, const struct verdict *verdict,
                           const struct target *target)
{
    json_t *to = JSON_FIELDS({"id", json_u64(target_known_id(target))},
                             {"address", json_text(target->address)},
                             {"reachable", json_boolean(target->info != NULL)});
    if (target_is_valid(target)) {
        add_json_server(to, target);
        json_object_set_new(to, "recognised",
                            json_boolean(is_recognised(raftctl, verdict, target)));
    } else {
        json_object_set_new(to, "trouble", json_text(target->trouble));
    }
    u64 trails;
    u64 contact_ms;
    if (progress_of(verdict, target, &trails, &contact_ms)) {
        json_object_set_new(to, "trails", json_u64(trails));
        json_object_set_new(to, "contact_ms", json_u64(contact_ms));
    }
    return to;
}

/* One object on one line. What is not known is left out, and the leader is 0 when there is none. */
static void print_json(const struct raftctl *raftctl, const struct verdict *verdict)
{
    json_t *servers = json_array();
    for (u32 i = 0; i < raftctl->target_count; i++)
        json_array_append_new(servers, target_json(raftctl, verdict, &raftctl->targets[i]));
    json_print(JSON_FIELDS(
        {"leader", json_u64(verdict->leader != NULL ? verdict->leader->answered_id : 0)},
        {"term", json_u64(verdict->leader != NULL ? verdict->leader->term : 0)},
        {"voters", json_u64(verdict->voters)}, {"counted", json_u64(verdict->counted)},
        {"following", json_u64(verdict->following)}, {"agreed", json_boolean(verdict->agreed)},
        {"writable", json_boolean(verdict->writable)}, {"clusters", json_u64(verdict->clusters)},
        {"failures_tolerated", json_u64(verdict->tolerated)}, {"servers", servers},
        {"assessment", reasons_json(assessment_of(raftctl))}));
}

/* ---- the command ---- */

static enum error_code status_run(struct raftctl *raftctl, struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + options.wait_ns;
    u64 settled_ns = UINT64_MAX;
    struct verdict verdict;
    for (;;) {
        ask_members(raftctl);
        verdict = judge(raftctl);
        for (u32 i = 0; i < options.with.count; i++)
            verdict_require_follower(raftctl, &verdict, options.with.ids[i]);
        if (settled_ns == UINT64_MAX && verdict_is_good(&verdict))
            settled_ns = clock_monotonic_ns() + SETTLE_S * NS_PER_S;
        bool content = verdict_is_good(&verdict) &&
                       (verdict.meshed == verdict.counted || clock_monotonic_ns() >= settled_ns);
        if (content || clock_monotonic_ns() >= deadline_ns)
            break;
        struct timespec pause = {.tv_nsec = (long)(AGAIN_MS * NS_PER_MS)};
        (void)nanosleep(&pause, NULL);
    }
    assessment_ask(raftctl);
    if (options.json)
        print_json(raftctl, &verdict);
    else
        status_print(raftctl, &verdict);
    return verdict_is_good(&verdict) ? ERROR_NONE : verdict_complain(raftctl, &verdict, error);
}

enum { OPTION_WAIT = 256, OPTION_WITH };

static const struct argp_option option_table[] = {
    {"write-out", 'w', "FORMAT", 0, "output format: table (default) or json", 0},
    {"wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
     "wait up to TIME for a majority to follow one leader (default: 10s)", 0},
    {"with", OPTION_WITH, "N", 0, "also require server N to follow the leader; repeatable", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case 'w':
        options.json = argument_is_json(value, state);
        return 0;
    case OPTION_WAIT:
        options.wait_ns = argument_wait(value, state);
        return 0;
    case OPTION_WITH:
        argument_add_id(&options.with, "--with", value, state);
        return 0;
    default:
        return parse_no_arguments(key, value, state);
    }
}

const struct subcommand status_command = {
    .name = "status",
    .summary = "show the leader, followers and replication lag",
    .run = status_run,
    .argp = {.options = option_table,
             .parser = parse_option,
             .doc = "Show each server's state, term, leader, commit index and lag.\v"
                    "With -s, the other members are discovered from the given servers.\n\n"
                    "Examples:\n"
                    "  $ raftctl status --wait=20s\n"
                    "  $ raftctl status -s 10.0.0.1:6001 -w json\n\n"
                    "Exit status: 0 a majority follows one leader and has free space, and no "
                    "server is stalled "
                    "or diverged; "
                    "69 otherwise, or a --with server does not follow; 64 usage error; 78 invalid "
                    "configuration.",
             .children = connection_options}};
