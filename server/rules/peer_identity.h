/* peer_identity.h - who the others are: what a hello or an acknowledgement shows is judged
 * (trust.h), and who is not recognised is told.
 *
 * A `struct meeting` that is returned says what the caller has to save, before it reads anything
 * more of that peer, and what is worth a line.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_PEER_IDENTITY_H
#define MAILRAFT_RULES_PEER_IDENTITY_H

#include "server/rules/outbox.h"
#include "server/rules/replication.h"
#include "server/rules/trust.h"

/* A peer has connected. `leadership` is NULL in other states. */
struct meeting identity_take_hello(struct raft *raft, struct leadership *leadership,
                                   const struct met *met, u64 now_ns, struct outbox *outbox);

/* A leader has taken a reply of the peer: if that shows that it lacks what it had acknowledged, or
 * says that it is not recognised, it counts no more. */
struct meeting identity_take_acknowledgement(struct raft *raft, struct progress *progress,
                                             const struct append_reply *reply);

/* Takes an UNRECOGNISED if it is a question about an earlier start, or the answer (rollback.h).
 * After either, a peer with an identity mismatch gets a report at once. */
struct meeting identity_verify(struct raft *raft, struct leadership *leadership,
                               const struct message *message, u64 now_ns, struct outbox *outbox);

/* A message of the peer has come: it is told that it is not recognised, if that is so and it does
 * not seem to know. */
void identity_notify(struct raft *raft, server_id peer, u64 now_ns, struct outbox *outbox);
/* Our connection to it is new: what it was told may be lost. */
void identity_notify_again(struct raft *raft, server_id peer, u64 now_ns, struct outbox *outbox);

#endif
