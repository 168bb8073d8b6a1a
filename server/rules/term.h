/* term.h - the first look at a message: is it of this server's term, and if not, what is said.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_TERM_H
#define MAILRAFT_RULES_TERM_H

#include "server/rules/outbox.h"
#include "server/rules/raft.h"

/* [All Servers 2, §5.1] check_term (raft.h), and refuses what is stale or to be ignored. A newer
 * term is the caller's to adopt, and to follow. */
enum term_verdict term_check(struct raft *raft, const struct message *message, bool hears_leader,
                             struct outbox *outbox);

/* Stages the refusal of a request that is not for this state or term. Replies are just dropped, and
 * so is what has no answer. */
void term_refuse(struct raft *raft, const struct message *request, struct outbox *outbox);

#endif
