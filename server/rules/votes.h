/* votes.h - from the rules of elections (election.h) to the outbox: votes are given, asked for and
 * counted.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_VOTES_H
#define MAILRAFT_RULES_VOTES_H

#include "server/rules/election.h"
#include "server/rules/outbox.h"

/* [RequestVote, §5.2, §5.4] Answers a PRE_VOTE or a REQUEST_VOTE of the current term, and fills the
 * news of it. Returns whether a vote was given away (a pre-vote gives none). */
bool votes_answer(struct raft *raft, const struct message *request, bool hears_leader,
                  struct outbox *outbox, struct election_news *news);

/* [Candidates 1, §5.2] Begins a pre-vote or an election, and stages a request to each voter. */
void votes_begin_campaign(struct raft *raft, struct election *election, enum campaign campaign,
                          u64 now_ns, struct outbox *outbox);

/* A peer can be reached now: it gets the request that went nowhere before, unless it has answered,
 * or is not asked at all. */
void votes_request_again(struct raft *raft, const struct election *election, server_id peer,
                         struct outbox *outbox);

/* election_count. Returns whether somebody waited for it, and then fills the news. */
bool votes_count(struct raft *raft, struct election *election, const struct message *reply,
                 struct election_news *news);

#endif
