/* reach.h - a follower that outranks its leader finds out which members it can reach.
 *
 * With the link between servers 2 and 3 cut, all serve under leader 1, but server 3 would not under
 * leader 2. Followers normally exchange no messages, and an idle connection stays open when its
 * link fails. So the follower probes the other members at the pace of the leader's heartbeats, and
 * reports in its replies which of them have replied lately.
 *
 * A probe is a pre-vote for the current term. Every release refuses that, and the refusal shows
 * that both directions work.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_REACH_H
#define MAILRAFT_RULES_REACH_H

#include "server/rules/outbox.h"
#include "server/rules/raft.h"

/* Takes an AppendEntries of the current term, and returns the members that this server reaches,
 * itself included; 0: it does not probe, or not for long enough yet. */
member_set reach_follow(struct raft *raft, const struct message *request, u64 now_ns);

/* Stages the probes that are due. Call it after each batch of messages. */
void reach_probe(struct raft *raft, struct outbox *outbox);

/* Call for every message. */
void reach_observe(struct raft *raft, const struct message *message, u64 now_ns);

#endif
