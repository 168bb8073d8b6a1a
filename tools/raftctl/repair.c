/* repair.c - raftctl repair: orders the repair of a diverged server and waits for the result. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/clock.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool force;
} options;

/* How long to wait while no server writes or receives a snapshot. */
#define IDLE_TIMEOUT_NS (30 * NS_PER_S)

static u64 snapshot_bytes(const struct raftctl *raftctl)
{
    u64 bytes = 0;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (target_is_valid(target))
            bytes += info_number(target, "raft_snapshot_written_bytes") +
                     info_number(target, "raft_snapshot_incoming_bytes");
    }
    return bytes;
}

static enum error_code await_repair(struct raftctl *raftctl, const struct target *server,
                                    struct error *error)
{
    u64 progress_ns = clock_monotonic_ns();
    u64 bytes = 0;
    bool disputed = false;
    while (clock_monotonic_ns() < progress_ns + u64_max(IDLE_TIMEOUT_NS, raftctl->timeout_ns)) {
        char phase[WORD_SIZE];
        (void)nanosleep(&(struct timespec){.tv_nsec = 100 * (long)NS_PER_MS}, NULL);
        ask_all(raftctl);
        if (!target_is_valid(server))
            continue;
        disputed = info_number(server, "raft_disputed") != 0;
        if (strcmp(info_value(server, "raft_state_repair", phase), "failed") == 0 ||
            (disputed && !options.force))
            return error_set(error, ERROR_UNAVAILABLE, "the repair of %s failed; see its log",
                             server->address);
        if (phase[0] != '\0' && !disputed && info_number(server, "raft_diverged") == 0)
            return ERROR_NONE;
        if (snapshot_bytes(raftctl) != bytes && strcmp(phase, "none") != 0)
            progress_ns = clock_monotonic_ns();
        bytes = snapshot_bytes(raftctl);
    }
    if (disputed)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s is still in dispute; a majority may need the repair of more servers",
                         server->address);
    return error_set(error, ERROR_UNAVAILABLE,
                     "the repair of %s is making no progress; run raftctl why", server->address);
}

/* A forced repair adopts the state of the leader that the server follows, even a deposed one. */
static enum error_code await_current_leader(struct raftctl *raftctl, const struct target *server,
                                            struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + raftctl->timeout_ns;
    do {
        const struct target *leader = ask_for_leader(raftctl);
        if (leader != NULL && target_is_valid(server) && server->term == leader->term)
            return ERROR_NONE;
        (void)nanosleep(&(struct timespec){.tv_nsec = 100 * (long)NS_PER_MS}, NULL);
    } while (clock_monotonic_ns() < deadline_ns);
    return error_set(error, ERROR_UNAVAILABLE,
                     "%s is not known to follow the current leader, so no repair was started; "
                     "run raftctl status",
                     server->address);
}

static enum error_code repair_run(struct raftctl *raftctl, struct error *error)
{
    static const char *const words[] = {"RAFT.REPAIR", "FORCE"};
    const struct target *server;
    struct answer *reply;
    if (raftctl->where == NULL)
        return error_set(error, ERROR_USAGE, "repair: name the server, by ID or HOST:PORT");
    enum error_code code = ask_for_server(raftctl, &server, error);
    if (code == ERROR_NONE && options.force)
        code = await_current_leader(raftctl, server, error);
    if (code == ERROR_NONE)
        code = ask_one(server, raftctl->timeout_ns, options.force ? 2 : 1, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    answer_free(reply);
    code = await_repair(raftctl, server, error);
    if (code == ERROR_NONE)
        printf("server %u matches the majority again\n", server->answered_id);
    return code;
}

static const struct argp_option option_table[] = {
    {"force", 'f', NULL, 0, "adopt the leader's state even if no majority agrees with it", 0}, {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key != 'f')
        return parse_server_argument(key, value, state);
    options.force = true;
    return 0;
}

const struct subcommand repair_command = {
    .name = "repair",
    .summary = "replace a diverged server's state",
    .run = repair_run,
    .argp = {.options = option_table,
             .parser = parse_option,
             .args_doc = "SERVER",
             .doc = "Replace a diverged server's state with a snapshot from the leader.\v"
                    "SERVER is an ID or HOST:PORT. Its old state is kept as snapshots/*.diverged "
                    "in its data "
                    "directory. The repair continues if raftctl is interrupted.\n\n"
                    "Exit status: 0 the server matches the majority again; 69 the repair was "
                    "rejected or failed; "
                    "64 usage error; 78 invalid configuration.",
             .children = connection_options}};
