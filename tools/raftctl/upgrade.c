/* upgrade.c - raftctl upgrade: raises a feature level that hold-feature-level holds.
 *
 * Any member can hold the level, so the command lifts every hold until the level has risen. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/feature.h"
#include "tools/lib/explain/judge.h"
#include "tools/raftctl/subcommand.h"

enum { POLL_MS = 50, WAIT_S = 10 };

static const char setting[] = "hold-feature-level";

static u64 level_of(const struct target *target)
{
    return info_number(target, "raft_feature_level");
}

static enum error_code get_hold(const struct raftctl *raftctl, const struct target *server,
                                bool *holds, struct error *error)
{
    const char *words[] = {"CONFIG", "GET", setting};
    struct answer *reply;
    enum error_code code = ask_one(server, raftctl->timeout_ns, 3, words, &reply, error);
    if (code != ERROR_NONE)
        return error_add(error, "server %u", server->answered_id);
    if (reply->count == 2 && info_number(server, "raft_feature_level_max") >= FEATURE_NEWEST)
        *holds = strcmp(reply->items[1].text, "yes") == 0;
    else
        code = error_set(error, ERROR_UNAVAILABLE,
                         "server %u runs an older release; upgrade it first", server->answered_id);
    answer_free(reply);
    return code;
}

static enum error_code set_hold(const struct raftctl *raftctl, const struct target *server,
                                const char *value, struct error *error)
{
    const char *words[] = {"CONFIG", "SET", setting, value};
    struct answer *reply;
    enum error_code code = ask_one(server, raftctl->timeout_ns, 4, words, &reply, error);
    answer_free(reply);
    return code == ERROR_NONE ? code
                              : error_add(error, "CONFIG SET %s %s on server %u", setting, value,
                                          server->answered_id);
}

/* A member that is down could return with the older release, and would be rejected. Sets
 * holds[i] for each target that holds the level. */
static enum error_code check_members(const struct raftctl *raftctl, const struct target *leader,
                                     bool *holds, struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; code == ERROR_NONE && i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!is_member(leader, target_known_id(target)))
            continue;
        code = target_is_valid(target) ? get_hold(raftctl, target, &holds[i], error)
                                       : error_set(error, ERROR_UNAVAILABLE,
                                                   "server %u: %s; start it or remove it first",
                                                   target_known_id(target), target->trouble);
    }
    return code;
}

/* Tries every server, even after a failure. Returns the first error. */
static enum error_code restore_holds(const struct raftctl *raftctl, const bool *holds,
                                     struct error *error)
{
    enum error_code code = ERROR_NONE;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        struct error failure;
        if (holds[i] && set_hold(raftctl, &raftctl->targets[i], "yes", &failure) != ERROR_NONE &&
            code == ERROR_NONE)
            code = error_set(error, failure.code, "%s", failure.text);
    }
    return code;
}

static enum error_code lift_holds(const struct raftctl *raftctl, const bool *holds,
                                  struct error *error)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        if (holds[i] && set_hold(raftctl, &raftctl->targets[i], "no", error) != ERROR_NONE) {
            struct error ignored;
            (void)restore_holds(raftctl, holds, &ignored);
            return error->code;
        }
    }
    return ERROR_NONE;
}

static bool await_newest_level(struct raftctl *raftctl, const struct target *leader)
{
    u64 deadline_ns = clock_monotonic_ns() + WAIT_S * NS_PER_S;
    u64 appended = 0;
    while (clock_monotonic_ns() < deadline_ns) {
        (void)poll(NULL, 0, POLL_MS);
        ask_all(raftctl);
        if (ask_leader(raftctl) != leader)
            return false;
        if (appended == 0 && level_of(leader) >= FEATURE_NEWEST)
            appended = info_number(leader, "raft_last_index");
        if (appended != 0 && leader->commit >= appended)
            return true;
    }
    return false;
}

static enum error_code upgrade_run(struct raftctl *raftctl, struct error *error)
{
    ask_members(raftctl);
    const struct target *leader = ask_leader(raftctl);
    if (leader == NULL)
        return no_leader_error(raftctl, error);
    u64 before = level_of(leader);
    if (before >= FEATURE_NEWEST) {
        printf("the cluster is already at feature level %" PRIu64 "\n", before);
        return ERROR_NONE;
    }
    bool holds[ARRAY_LENGTH(raftctl->targets)] = {false};
    enum error_code code = check_members(raftctl, leader, holds, error);
    if (code == ERROR_NONE)
        code = lift_holds(raftctl, holds, error);
    if (code != ERROR_NONE)
        return code;
    bool risen = await_newest_level(raftctl, leader);
    if (risen)
        printf("feature level raised from %" PRIu64 " to %" PRIu64 "\n", before, level_of(leader));
    code = restore_holds(raftctl, holds, error);
    return risen || code != ERROR_NONE
               ? code
               : error_set(error, ERROR_UNAVAILABLE,
                           "the new feature level is not confirmed, and may still take effect; "
                           "check raftctl status, and run this command again");
}

const struct subcommand upgrade_command = {
    .name = "upgrade",
    .summary = "raise a feature level that is held",
    .run = upgrade_run,
    .argp = {.parser = parse_no_arguments,
             .doc = "Raise the feature level that the setting hold-feature-level holds.\v"
                    "WARNING: afterwards the servers cannot go back to the previous release. Every "
                    "member must "
                    "be running this release.\n\n"
                    "Exit status: 0 the cluster is at the newest level; 69 a member is older or "
                    "unreachable, or "
                    "there is no leader; 64 usage error; 78 invalid configuration.",
             .children = connection_options}};
