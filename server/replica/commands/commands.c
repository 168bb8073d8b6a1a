/* commands.c - see commands.h. */
#include "server/replica/commands/commands.h"

#include "server/replica/commands/answers.h"
#include "server/replica/commands/follow.h"
#include "server/replica/commands/hold.h"
#include "server/replica/commands/lead.h"

void commands_take(struct server *server, struct forwarding *forwarding,
                   struct leader_pending *lead, struct command_list *commands, u64 now_ns)
{
    struct command *command;
    while ((command = command_list_take(commands)) != NULL) {
        if (divergence_is_quarantined(&server->raft.divergence) &&
            (command->class == COMMAND_READ || command->class == COMMAND_WRITE)) {
            server_fail(server, command, COMMAND_DIVERGED);
            continue;
        }
        switch (server->state) {
        case RAFT_FOLLOWER:
            follow_take_command(server, forwarding, command);
            continue;
        case RAFT_CANDIDATE:
            hold_command(server, command);
            continue;
        case RAFT_LEADER: /* [Leaders 2, §5.3] */
            lead_take(server, lead, command, now_ns);
            continue;
        case RAFT_STOPPED:
            server_fail(server, command, COMMAND_STOPPING);
            continue;
        }
    }
}
