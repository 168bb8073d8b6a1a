/* term.h - the reply to a request whose term check_term (raft.h) has not accepted.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_TERM_H
#define MAILRAFT_RULES_TERM_H

#include "server/rules/outbox.h"
#include "server/rules/raft.h"

/* Stages the refusal of a request that is not for this state or term. Replies are just dropped, and
 * so is what has no answer. */
void term_refuse(struct raft *raft, const struct message *request, struct outbox *outbox);

#endif
