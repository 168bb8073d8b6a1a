/* readmit_reply.c - see readmit_reply.h. */
#include "server/replica/commands/readmit_reply.h"

#include "common/value.h"
#include "server/replica/commands/answers.h"
#include "server/replica/replica.h"
#include "server/rules/identity/readmission.h"

void readmit_reply_check(struct server *server, struct leader_pending *lead, u64 now_ns)
{
    const struct command *command = lead->readmission;
    if (command == NULL)
        return;
    /* A forwarded command gets its reply before its origin server gives up. */
    lead->readmission_committed = command->wait_index <= server->raft.commit_index;
    u64 wait_ns = server->options.forward_timeout_ns / (lead->readmission_committed ? 2 : 1);
    if (now_ns >= command->arrived_ns + wait_ns ||
        readmission_is_done(&server->raft, &lead->leadership, command_order_target(command)))
        readmit_reply_end(server, lead);
}

void readmit_reply_end(struct server *server, struct leader_pending *lead)
{
    struct command *command = lead->readmission;
    lead->readmission = NULL;
    if (command == NULL)
        return;
    if (!lead->readmission_committed) {
        server_fail(server, command, COMMAND_UNKNOWN_OUTCOME);
        return;
    }
    buffer_clear(&server->answer);
    value_ok(&server->answer);
    server_answer(server, command, server->answer.data, server->answer.size);
}
