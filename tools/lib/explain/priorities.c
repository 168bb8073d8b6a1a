/* priorities.c - see priorities.h. */
#include "tools/lib/explain/priorities.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/rules/placement/successor.h"

static const char *const causes[] = {
    [OBSTACLE_NONE] = "it is ready, and leadership is about to move",
    [OBSTACLE_LEARNER] = "it is a learner",
    [OBSTACLE_DOWN] = "it does not reply to the leader",
    [OBSTACLE_STOPPING] = "it is stopping",
    [OBSTACLE_IDENTITY] = "it has an identity mismatch, and may not vote",
    [OBSTACLE_DIVERGED] = "its state has diverged, is disputed or is being repaired",
    [OBSTACLE_UNHEALTHY] = "its log has been deleted or its memory is corrupt; see raftctl health",
    [OBSTACLE_FULL] = "it is short of disk space or file descriptors",
    [OBSTACLE_SNAPSHOT] = "it is installing a snapshot",
    [OBSTACLE_LAGS] = "it lags behind the leader",
    [OBSTACLE_MEMBERSHIP] = "a membership change is in progress",
    [OBSTACLE_LINK] = "it cannot reach server",
    [OBSTACLE_SLOW_DISK] = "its disk is much slower than a majority's",
    [OBSTACLE_EXPIRY] = "the leader must first expire overdue keys",
    [OBSTACLE_WAITING] = "it must stay healthy for another",
    [OBSTACLE_BACKOFF] =
        "its recent turns as leader were short, so it must stay healthy for another",
};

static const char *row_of(const struct target *by, const char *list, u64 id, char row[WORD_SIZE])
{
    char key[40];
    (void)snprintf(key, sizeof(key), "%s%" PRIu64, list, id);
    return info_value(by, key, row);
}

static const struct target *find_valid(const struct raftctl *raftctl, server_id id)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        if (target_is_valid(&raftctl->targets[i]) && raftctl->targets[i].answered_id == id)
            return &raftctl->targets[i];
    }
    return NULL;
}

/* As the leader knows it, or else as the server itself reports. */
static u64 priority_by(const struct raftctl *raftctl, const struct target *leader, server_id id)
{
    char row[WORD_SIZE];
    u64 priority;
    if (field_number(row_of(leader, "raft_peer_", id, row), "priority", &priority))
        return priority;
    const struct target *target = find_valid(raftctl, id);
    return target != NULL ? info_number(target, "raft_priority") : PRIORITY_DEFAULT;
}

/* Steps through the leader's raft_member_N lines. `*at` starts at its reply. */
static bool next_member(const char **at, server_id *id)
{
    static const char key[] = "\nraft_member_";
    while ((*at = strstr(*at, key)) != NULL) {
        *at += strlen(key);
        *id = (server_id)strtoul(*at, NULL, 10);
        if (*id != SERVER_NONE)
            return true;
    }
    return false;
}

server_id priorities_find_higher(const struct raftctl *raftctl, const struct target *leader,
                                 server_id id)
{
    server_id best = id;
    server_id member;
    for (const char *at = leader->info; next_member(&at, &member);) {
        char row[WORD_SIZE];
        u64 is_voter = 0;
        (void)field_number(row_of(leader, "raft_member_", member, row), "voter", &is_voter);
        if (is_voter != 0 &&
            priority_by(raftctl, leader, member) > priority_by(raftctl, leader, best))
            best = member;
    }
    return best != id ? best : SERVER_NONE;
}

/* `row` is the leader's raft_peer_N. Returns false if it names no obstacle. */
static bool describe_obstacle(const char *row, char cause[REASON_SIZE])
{
    for (u32 obstacle = 0; obstacle < ARRAY_LENGTH(causes); obstacle++) {
        char field[40];
        (void)snprintf(field, sizeof(field), ",obstacle=%s,", obstacle_word(obstacle));
        if (strstr(row, field) == NULL)
            continue;
        char wait[24];
        u64 number = 0;
        if (field_number(row, "unreached", &number) && number != 0)
            (void)snprintf(cause, REASON_SIZE, "%s %" PRIu64 ", which would stop serving",
                           causes[obstacle], number);
        else if (obstacle >= OBSTACLE_WAITING && field_number(row, "wait_ms", &number))
            (void)snprintf(cause, REASON_SIZE, "%s %s", causes[obstacle], reason_ms(number, wait));
        else
            (void)snprintf(cause, REASON_SIZE, "%s", causes[obstacle]);
        return true;
    }
    return false;
}

/* A setting that gives all members the same priority is probably a mistake: a single number in a
 * file that all servers share, or the ID of a server that is no member. */
static void remark_on_equal_priorities(const struct raftctl *raftctl, const struct target *leader,
                                       u64 own, struct reasons *reasons)
{
    const struct priority_setting *setting = &raftctl->settings.values.server.priorities;
    bool is_set = own != PRIORITY_DEFAULT;
    for (u32 i = 0; i < setting->count; i++)
        is_set |=
            setting->listed[i].priority != own &&
            row_of(leader, "raft_member_", setting->listed[i].id, (char[WORD_SIZE]){0})[0] == '\0';
    u32 members = 0;
    server_id id;
    for (const char *at = leader->info; next_member(&at, &id); members++) {
        if (priority_by(raftctl, leader, id) != own)
            return;
    }
    if (is_set && members > 1)
        reason_set_step(
            reasons_add(reasons, REASON_PRIORITY, SERVER_NONE,
                        "leader-priority prefers no member: all have priority %" PRIu64, own),
            "name a member's ID in leader-priority, as in \"leader-priority %" PRIu32 "=10\"",
            leader->answered_id);
}

void priorities_explain(const struct raftctl *raftctl, const struct verdict *verdict,
                        struct reasons *reasons)
{
    const struct target *leader = verdict->leader;
    if (leader == NULL)
        return;
    u64 own = priority_by(raftctl, leader, leader->answered_id);
    remark_on_equal_priorities(raftctl, leader, own, reasons);
    server_id id;
    for (const char *at = leader->info; next_member(&at, &id);) {
        char row[WORD_SIZE];
        char cause[REASON_SIZE];
        u64 priority = priority_by(raftctl, leader, id);
        if (priority <= own || !describe_obstacle(row_of(leader, "raft_peer_", id, row), cause))
            continue;
        (void)reasons_add(reasons, REASON_PRIORITY, id,
                          "its leader-priority of %" PRIu64 " exceeds the leader's %" PRIu64
                          ", but it does not lead: %s",
                          priority, own, cause);
    }
}
