/* bounded_commands.h - a server replies to every command in bounded time, if only with an error.
 *
 * This covers the reads, writes, transfers, readmissions and membership changes that simulated
 * clients have submitted, also after the client has stopped waiting. A blocking pop is a series of
 * such commands. The limit holds whatever the network and the other servers do. It runs on the
 * server's clock, and starts again after that server was paused or its disk was slow: raftd's
 * client port then fails the commands, which is not simulated. Long commands extend it. */
#ifndef MAILRAFT_SIM_BOUNDED_COMMANDS_H
#define MAILRAFT_SIM_BOUNDED_COMMANDS_H

#include "tools/raftsim/world/cluster.h"

/* Of one server. All zeros is the initial state. */
struct bounded_commands {
    u64 excused_ns; /* when it was last unable to reply, by its clock */
    u64 limit_ns;   /* the longest that its settings have allowed */
};

/* Called periodically. Fails the run with "commands end in bounded time" if one is overdue. */
void bounded_commands_tick(struct cluster *cluster);

/* Whether the server can reply, and has yet to for a command submitted by that time of its clock.
 */
bool bounded_commands_owes(const struct cluster *cluster, server_id id, u64 submitted_ns);

/* Lets time pass until the commands sent so far have their replies, except on servers that cannot
 * reply now. Returns false if the run has failed. */
bool bounded_commands_await(struct cluster *cluster);

#endif
