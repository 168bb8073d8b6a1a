/* commands.h - what becomes of clients' commands in each state.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_COMMANDS_H
#define MAILRAFT_REPLICA_COMMANDS_H

#include "server/replica/replica.h"

/* Takes the commands, and empties the list: a follower forwards them, a candidate lets them wait, a
 * leader carries them out. `forwarding` is used by followers only, `lead` by leaders. */
void commands_take(struct server *server, struct forwarding *forwarding,
                   struct leader_pending *lead, struct command_list *commands, u64 now_ns);

#endif
