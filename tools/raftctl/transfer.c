/* transfer.c - see transfer.h. */
#include "tools/raftctl/transfer.h"

#include <inttypes.h>
#include <stdio.h>

#include "tools/lib/explain/judge.h"

/* The order is answered when the next leader is known, which may take an election. */
#define PATIENCE_NS (10 * NS_PER_S)

enum error_code transfer_run(struct raftctl *raftctl, struct error *error)
{
    const struct target *leader = ask_for_leader(raftctl);
    if (leader == NULL)
        return no_leader_error(raftctl, error);
    char to[16];
    (void)snprintf(to, sizeof(to), "%u", raftctl->to);
    const char *words[] = {"RAFT.TRANSFER", to};
    struct answer *reply;
    enum error_code code =
        ask_one(leader, PATIENCE_NS, raftctl->to != SERVER_NONE ? 2 : 1, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    if (reply->kind == VALUE_INTEGER)
        printf("server %" PRId64 " leads\n", reply->integer);
    else
        code =
            error_set(error, ERROR_UNAVAILABLE, "%s returned a non-integer reply", leader->address);
    answer_free(reply);
    return code;
}
