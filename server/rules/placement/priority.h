/* priority.h - each server's leader-priority, and how often leadership was moved because of it.
 *
 * A priority never decides a vote: the server with the lowest one may have the only complete log.
 * It only makes a leader transfer leadership (successor.h). Each server reports its own priority,
 * so the servers need not agree on the setting.
 *
 * A server that wins and then fails must not cause leader changes without end. So every transfer
 * to it counts as an attempt, until it has led for a minute, and each attempt after the first
 * doubles the time for which it must be healthy before the next. The voters count too, because any
 * of them may be the next leader. A planned stop or transfer is no failure, and cancels one
 * attempt.
 *
 * None of this is needed for safety. Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_PRIORITY_H
#define MAILRAFT_RULES_PRIORITY_H

#include "server/rules/raft.h"

#define PRIORITY_WAIT_NS     (3 * NS_PER_S)
#define PRIORITY_WAIT_NS_MAX (600 * NS_PER_S)
#define PRIORITY_PROVEN_NS   (60 * NS_PER_S)

/* The priority of any server: as it last reported, or else as this server's setting lists it. */
u32 priority_of(const struct raft *raft, server_id id);

struct priority_report priority_report(const struct raft *raft);
void priority_take_report(struct raft *raft, server_id id, struct priority_report report);

/* Takes an AppendEntries of the current term. */
void priority_follow(struct raft *raft, const struct message *request, u64 now_ns);

/* Counts a transfer to that server as an attempt. */
void priority_count_attempt(struct raft *raft, server_id id);
/* Call for every message. Counts the attempts that other leaders make, and cancels them. */
void priority_observe(struct raft *raft, const struct message *message);

/* For how long a server without earlier attempts must be healthy before it gets leadership. */
u64 priority_first_wait_ns(const struct raft *raft);
/* The same for that server. */
u64 priority_wait_ns(const struct raft *raft, server_id id);

/* NULL: nothing is remembered about that server. */
const struct priority_peer *priority_peer(const struct raft *raft, server_id id);
/* Adds the record if necessary. It is valid until the next call. */
struct priority_peer *priority_remember(struct raft *raft, server_id id);

#endif
