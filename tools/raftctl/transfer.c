/* transfer.c - raftctl transfer: hands leadership to another server. */
#include <inttypes.h>
#include <stdio.h>

#include "tools/lib/explain/judge.h"
#include "tools/lib/explain/priorities.h"
#include "tools/raftctl/subcommand.h"

static struct {
    server_id to; /* 0: the leader chooses */
} options;

/* The order is answered when the next leader is known, which may take an election. */
#define PATIENCE_NS (10 * NS_PER_S)

/* `before` led when the servers were last asked. */
static void warn_of_priority(const struct raftctl *raftctl, const struct target *before,
                             server_id leader)
{
    server_id higher = priorities_find_higher(raftctl, before, leader);
    if (higher == SERVER_NONE)
        return;
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "raftctl: warning: this transfer will be undone as soon as server %u is ready, "
                  "because it has a higher leader-priority. To move leadership permanently, change "
                  "leader-priority.\n",
                  higher);
}

static enum error_code transfer_run(struct raftctl *raftctl, struct error *error)
{
    const struct target *leader = ask_for_leader(raftctl);
    if (leader == NULL)
        return no_leader_error(raftctl, error);
    char to[16];
    (void)snprintf(to, sizeof(to), "%u", options.to);
    const char *words[] = {"RAFT.TRANSFER", to};
    struct answer *reply;
    enum error_code code =
        ask_one(leader, PATIENCE_NS, options.to != SERVER_NONE ? 2 : 1, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    if (reply->kind == VALUE_INTEGER)
        printf("server %" PRId64 " leads\n", reply->integer);
    else
        code =
            error_set(error, ERROR_UNAVAILABLE, "%s returned a non-integer reply", leader->address);
    if (code == ERROR_NONE)
        warn_of_priority(raftctl, leader, (server_id)reply->integer);
    answer_free(reply);
    return code;
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    u64 id = 0;
    switch (key) {
    case ARGP_KEY_ARG:
        if (options.to != SERVER_NONE)
            argp_error(state, "expected at most one target server");
        if (!quantity_parse_u64(value, &id) || id == 0 || id > UINT32_MAX)
            argp_error(state, "%s: expected a server ID", value);
        options.to = (server_id)id;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = state->input;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct subcommand transfer_command = {
    .name = "transfer",
    .summary = "transfer leadership",
    .run = transfer_run,
    .argp = {.parser = parse_option,
             .args_doc = "[N]",
             .doc =
                 "Transfer leadership to server N, or to the nearest follower of the highest "
                 "leader-priority.\v"
                 "Writes pause during the transfer. If it fails, the old leader continues. "
                 "A transfer to a server with a lower leader-priority than another voter's is "
                 "undone within seconds.\n\n"
                 "Exit status: 0 success; 69 the transfer was rejected or failed; 64 usage error; "
                 "78 invalid "
                 "configuration.",
             .children = connection_options}};
