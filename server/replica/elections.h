/* elections.h - the election timer, and what is said of elections to those who follow the log with
 * -v. Who gets votes, and asks for them: server/rules/votes.h.
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_ELECTIONS_H
#define MAILRAFT_REPLICA_ELECTIONS_H

#include "server/replica/replica.h"

/* Says it in the log, for those who follow it with -v, and keeps what was said to a candidate, for
 * those who ask for the reason later. */
void elections_tell(struct server *server, const struct election_news *news);

/* Logs a request for a vote or a pre-vote, or the reply to one, even if it changes nothing. */
void elections_log_message(struct server *server, const struct message *message);

/* Logs the timeout if the timer was reset since the last call. Every message from a leader resets
 * it, so of those draws only the last is logged: by server_enter, when a candidacy begins. */
void elections_note_timer(struct server *server, u64 deadline_ns, u64 now_ns);

/* Answers a request for a vote or a pre-vote, and logs the answer. Returns whether a vote was
 * granted. */
bool elections_answer(struct server *server, const struct message *request, bool hears_leader);

/* Checks the voter's identity, then counts and logs its reply. May block to save that identity. */
void elections_count(struct server *server, struct election *election, const struct message *reply);

/* [Followers 2, §5.2] The timer of a follower that has not heard of anybody since `now_ns`, and
 * [Candidates 4, §5.2] that of a candidate whose requests went out then: the time when it fires.
 * `kept_ns` is the deadline that the follower inherits (keep_timer), or 0. */
u64 elections_follower_timer_ns(struct server *server, u64 kept_ns, u64 now_ns);
u64 elections_candidate_timer_ns(struct server *server, u64 now_ns);

/* To be called with every pile: if the settings have changed the timer is drawn anew from them, and
 * the earlier of the two deadlines holds. */
void elections_take_settings(struct server *server, u64 *deadline_ns, u64 now_ns);
/* Whether the election timer has gone off, and this server is to campaign: all mail until
 * `heard_ns` has been read, and the deadline has passed by then. Where this server may not campaign
 * the timer is set again. */
bool elections_time_is_up(struct server *server, bool may_campaign, u64 *deadline_ns, u64 heard_ns,
                          u64 now_ns);

#endif
