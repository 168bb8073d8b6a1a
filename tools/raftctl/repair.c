/* repair.c - see repair.h. */
#include "tools/raftctl/repair.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/clock.h"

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
            (disputed && !raftctl->force))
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

enum error_code repair_run(struct raftctl *raftctl, struct error *error)
{
    static const char *const words[] = {"RAFT.REPAIR", "FORCE"};
    const struct target *server;
    struct answer *reply;
    if (raftctl->where == NULL)
        return error_set(error, ERROR_USAGE, "repair: name the server, by ID or HOST:PORT");
    enum error_code code = ask_for_server(raftctl, &server, error);
    if (code == ERROR_NONE && raftctl->force)
        code = await_current_leader(raftctl, server, error);
    if (code == ERROR_NONE)
        code = ask_one(server, raftctl->timeout_ns, raftctl->force ? 2 : 1, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    answer_free(reply);
    code = await_repair(raftctl, server, error);
    if (code == ERROR_NONE)
        printf("server %u matches the majority again\n", server->answered_id);
    return code;
}
