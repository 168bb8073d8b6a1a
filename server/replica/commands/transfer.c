/* transfer.c - see transfer.h. */
#include "server/replica/commands/transfer.h"

#include "common/value.h"
#include "server/replica/commands/answers.h"

/* The number of the server that leads, or why not. */
void server_answer_order(struct server *server, struct command *command,
                         enum transfer_result result, server_id who)
{
    if (result != TRANSFER_DONE) {
        server_fail_order(server, command, result, who);
        return;
    }
    buffer_clear(&server->answer);
    value_integer(&server->answer, who);
    server_answer(server, command, server->answer.data, server->answer.size);
}

void server_conclude_order(struct server *server, struct command *command)
{
    server_id who;
    enum transfer_result result =
        transfer_conclude(&server->raft, (server_id)command->wait_index, &who);
    server_answer_order(server, command, result, who);
}
