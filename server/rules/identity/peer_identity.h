/* peer_identity.h - who the others are: what a hello or an acknowledgement shows is judged
 * (trust.h), and who is not recognised is told.
 *
 * A `struct meeting` that is returned says what the caller has to save, before it reads anything
 * more of that peer, and what is worth a line.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_PEER_IDENTITY_H
#define MAILRAFT_RULES_PEER_IDENTITY_H

#include "server/rules/identity/trust.h"
#include "server/rules/outbox.h"
#include "server/rules/replication.h"

/* A peer has connected. `leadership` is NULL in other states. */
struct meeting identity_take_hello(struct raft *raft, struct leadership *leadership,
                                   const struct met *met);

/* A leader has taken a reply of the peer: if that shows that it lacks what it had acknowledged, or
 * says that it is not recognised, it counts no more. */
struct meeting identity_take_acknowledgement(struct raft *raft, struct progress *progress,
                                             const struct append_reply *reply);

/* Takes an UNRECOGNISED if it is a question about an earlier start, or the answer (rollback.h). */
struct meeting identity_verify(struct raft *raft, struct leadership *leadership,
                               const struct message *message, struct outbox *outbox);

/* Stages all reports and questions that are due. Every design calls it at the end of each batch, in
 * any state, and wakes for trust_next_report_ns. No event has to trigger a report. */
void identity_report(struct raft *raft, u64 now_ns, struct outbox *outbox);

#endif
