/* extensions.h - everything that a server does beyond Figure 2, written once for all states and
 * designs: pre-votes, forwarding, leadership transfer, connections, identity and disk jobs.
 *
 * rules/extensions.h makes the decisions. This file adds the parts that need a server.
 *
 * Thread: the one that runs the server's rules. May block to save a peer's identity. */
#ifndef MAILRAFT_REPLICA_EXTENSIONS_H
#define MAILRAFT_REPLICA_EXTENSIONS_H

#include "server/replica/replica.h"
#include "server/rules/extensions.h"

/* Called for all mail, before its term is checked. */
void extensions_observe(struct server *server, const struct role *role, const struct mail *mail,
                        u64 now_ns);

/* Handles mail whose input is INPUT_EXTENSION. Returns the transition that it calls for, or STAY.
 */
struct next_state extensions_handle(struct server *server, const struct role *role,
                                    const struct mail *mail, u64 now_ns);

/* Handles a Forward request or reply that role_accepts_forward has accepted. */
void extensions_take_forward(struct server *server, const struct role *role,
                             const struct message *message, u64 now_ns);

/* The earliest time at which the server has work even without mail: an election, a heartbeat, an
 * identity report, or a command that has waited too long. */
u64 server_wake_ns(const struct server *server, const struct role *role);

#endif
