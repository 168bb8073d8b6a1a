/* hold.h - commands while there is no leader, or none is known: they wait, for leader_wait_ns at
 * most.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_HOLD_H
#define MAILRAFT_REPLICA_HOLD_H

#include "server/replica/replica.h"

/* Whether an order is one that any server takes, and the leader carries out: while a follower knows
 * of none it waits, as a write does. */
bool hold_waits_for_leader(const struct server *server, const struct command *order);

/* Takes a command while there is no leader: answers it here, or parks it. */
void hold_command(struct server *server, struct command *command);
/* The same for each of a list, which is emptied. */
void hold_commands(struct server *server, struct command_list *commands);

/* Fails the parked commands that have waited too long; returns when the next one will have. */
u64 hold_expire(struct server *server, u64 now_ns);

/* Before parked commands are forwarded again. Each attempt has a deadline of its own, so this ends
 * those whose attempts keep failing. */
void hold_expire_retries(struct server *server, u64 now_ns);

/* Takes all parked commands, in the order of their arrival. */
struct command_list hold_release(struct server *server);

#endif
