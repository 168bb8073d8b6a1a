/* ok_to_stop.c - `raftctl ok-to-stop`: whether the cluster keeps its quorum without some servers.
 */
#include <poll.h>
#include <stdio.h>

#include "common/clock.h"
#include "tools/lib/explain/links.h"
#include "tools/raftctl/assessment.h"
#include "tools/raftctl/subcommand.h"

static struct {
    u64 wait_ns;
    struct server_ids stopped;
} options;

enum { RETRY_MS = 50 };

static bool is_stopped(const struct target *target)
{
    for (u32 i = 0; i < options.stopped.count; i++) {
        if (options.stopped.ids[i] == target->answered_id)
            return true;
    }
    return false;
}

static enum error_code check(struct raftctl *raftctl, struct error *error)
{
    ask_members(raftctl);
    struct verdict verdict = judge(raftctl);
    if (verdict.leader == NULL || verdict.clusters > 1)
        return verdict_complain(raftctl, &verdict, error);
    if (info_number(verdict.leader, "raft_change_joint") != 0)
        return error_set(error, ERROR_UNAVAILABLE, "a membership change is in progress");
    u32 quorum = verdict.voters / 2 + 1;
    for (u32 i = 0; i < options.stopped.count; i++) {
        if (!is_member(verdict.leader, options.stopped.ids[i]))
            return error_set(error, ERROR_USAGE, "server %u is not a member",
                             options.stopped.ids[i]);
    }
    const struct target *voters[SERVERS_MAX];
    u32 remaining = 0;
    bool keeps_leader = false;
    for (u32 i = 0; i < verdict.healthy; i++) {
        if (is_stopped(verdict.healthy_voters[i]))
            continue;
        voters[remaining++] = verdict.healthy_voters[i];
        keeps_leader |= verdict.healthy_voters[i] == verdict.leader;
    }
    if (remaining < quorum)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%u of %u voters would remain healthy, and the quorum is %u; see raftctl "
                         "health --voter",
                         remaining, verdict.voters, quorum);
    u32 meshed = links_largest_group(voters, remaining);
    if (meshed < quorum && !keeps_leader)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the remaining voters might elect no leader, because links between them "
                         "are down");
    printf("ok to stop: %u of %u voters remain healthy; further failures tolerated: %u\n",
           remaining, verdict.voters, meshed > quorum ? meshed - quorum : 0);
    return ERROR_NONE;
}

static enum error_code ok_to_stop_run(struct raftctl *raftctl, struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + options.wait_ns;
    enum error_code code;
    while ((code = check(raftctl, error)) == ERROR_UNAVAILABLE) {
        if (clock_monotonic_ns() >= deadline_ns) {
            assessment_ask(raftctl);
            assessment_print(assessment_of(raftctl), NULL);
            (void)fflush(stdout);
            return error_add(error, "not safe to stop");
        }
        (void)poll(NULL, 0, RETRY_MS);
    }
    return code;
}

enum { OPTION_WAIT = 256 };

static const struct argp_option option_table[] = {
    {"wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
     "retry until it is safe, for at most TIME (default: 10s)", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    switch (key) {
    case OPTION_WAIT:
        options.wait_ns = argument_wait(value, state);
        return 0;
    case ARGP_KEY_ARG:
        argument_add_id(&options.stopped, "server", value, state);
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, "expected the ID of the server to stop");
        return 0;
    default:
        return parse_no_arguments(key, value, state);
    }
}

const struct subcommand ok_to_stop_command = {
    .name = "ok-to-stop",
    .summary = "check that stopping a server keeps the quorum",
    .run = ok_to_stop_run,
    .argp = {.options = option_table,
             .parser = parse_option,
             .args_doc = "N...",
             .doc =
                 "Check that the cluster keeps its quorum without these servers.\v"
                 "Run it before each step of a rolling restart, upgrade or replacement. Only "
                 "caught-up voters "
                 "that follow the leader and have disk space count. If the leader stops, they must "
                 "also reach each other. The check reserves nothing.\n\n"
                 "Exit status: 0 safe; 69 not safe; 64 usage error or no such member; 78 invalid "
                 "configuration.",
             .children = connection_options}};
