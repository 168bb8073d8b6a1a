/* parked.h - commands that wait for a leader to be known, the oldest first.
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_PARKED_H
#define MAILRAFT_REPLICA_PARKED_H

#include "server/mail/command.h"

/* Takes the command in. */
void parked_put(struct command_list *parked, struct command *command);

/* The oldest that can expire, or NULL. A patient write that may be in a log cannot, so the calls
 * below pass over it. */
const struct command *parked_oldest(const struct command_list *parked);

/* When the first of them will have waited for `wait_ns`; UINT64_MAX when there is none. */
u64 parked_until_ns(const struct command_list *parked, u64 wait_ns);

/* Moves the first commands to `patient` until one can expire, so that each is passed over only
 * once. Merging the two lists restores the order. */
void parked_set_aside(struct command_list *parked, struct command_list *patient);

/* After parked_set_aside: takes out the first if it has waited so long; else NULL. */
struct command *parked_expired(struct command_list *parked, u64 wait_ns, u64 now_ns);

#endif
