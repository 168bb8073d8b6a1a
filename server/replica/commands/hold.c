/* hold.c - see hold.h. */
#include "server/replica/commands/hold.h"

#include "server/replica/commands/answers.h"
#include "server/replica/commands/local.h"
#include "server/replica/commands/parked.h"
#include "server/replica/commands/transfer.h"

bool hold_waits_for_leader(const struct server *server, const struct command *order)
{
    return command_goes_once(order) && server->raft.configuration.feature >= FEATURE_MEMBERSHIP;
}

void hold_command(struct server *server, struct command *command)
{
    if (command_is_local(command))
        server_answer_local(server, NULL, command);
    else if (command->class == COMMAND_TRANSFER && !hold_waits_for_leader(server, command))
        server_conclude_order(server, command);
    else
        parked_put(&server->parked, command);
}

void hold_commands(struct server *server, struct command_list *commands)
{
    for (struct command *command; (command = server_next_command(server, commands)) != NULL;)
        hold_command(server, command);
}

static struct command *take_expired(struct server *server, u64 extra_ns, u64 now_ns)
{
    parked_set_aside(&server->parked, &server->patient);
    return parked_expired(&server->parked, server_leader_wait_ns(server) + extra_ns, now_ns);
}

u64 hold_expire(struct server *server, u64 now_ns)
{
    struct command *command;
    while ((command = take_expired(server, 0, now_ns)) != NULL) {
        if (command->class == COMMAND_TRANSFER)
            server_conclude_order(server, command);
        else
            server_fail(server, command, COMMAND_NO_LEADER);
    }
    return parked_until_ns(&server->parked, server_leader_wait_ns(server));
}

void hold_expire_retries(struct server *server, u64 now_ns)
{
    u64 attempt_ns = server->options.forward_timeout_ns;
    struct command *command;
    while ((command = take_expired(server, attempt_ns, now_ns)) != NULL) {
        if (command->class == COMMAND_TRANSFER && !hold_waits_for_leader(server, command))
            server_conclude_order(server, command);
        else
            server_fail(server, command,
                        command_goes_once(command) ? COMMAND_UNKNOWN_OUTCOME : COMMAND_LEADER_LOST);
    }
}

struct command_list hold_release(struct server *server)
{
    struct command_list waiting = {0};
    command_list_move(&waiting, &server->patient);
    command_list_merge(&waiting, &server->parked);
    return waiting;
}
