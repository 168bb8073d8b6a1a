/* extensions.h - what each state decides about events that Figure 2 does not cover: leadership
 * transfer, forwarding, connections and identity.
 *
 * Each decision is made here once, for all designs. replica/extensions.c calls these functions for
 * mail, and step/extensions.c for the step machine's events.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_EXTENSIONS_H
#define MAILRAFT_RULES_EXTENSIONS_H

#include "server/rules/outbox.h"
#include "server/rules/role.h"

#define STOP_REQUESTED      to_stopped("it was told to")
#define DISK_FAILED         to_stopped("the disk failed, or it was removed")
#define LEADERSHIP_RECEIVED to_candidate(CAMPAIGN_FORCED, "leadership was handed over")
#define ELECTION_ORDERED    to_candidate(CAMPAIGN_FORCED, "an election was ordered")
#define TIMER_FIRED_EARLY   to_candidate(CAMPAIGN_PRE_VOTE, "the election timer was fired")

/* ---- elections ---- */

/* Whether this server believes that there is an active leader, which may be itself. It then
 * refuses to help depose that leader (thesis §4.2.3). */
bool role_hears_leader(const struct raft *raft, const struct role *role, u64 now_ns);

/* Why a follower's election timer has expired. */
const char *timeout_reason(const struct raft *raft);

/* Returns `elected`, unless the log has no space for the entry that a leader appends first. */
struct next_state unless_log_is_full(const struct raft *raft, struct next_state elected);

/* Returns `request`, a transition to candidate, or STAY if this server leads or may not campaign.
 */
struct next_state role_campaign(const struct raft *raft, const struct role *role,
                                struct next_state request);

/* Whether this server obeys a TimeoutNow message of the current term (thesis §3.10). If so, notes
 * whether its sender was serving commands (overdue.h). */
bool role_accepts_transfer(struct raft *raft, const struct role *role, const struct message *order);

/* ---- forwarding ---- */

/* Whether a Forward request or its reply is meant for this state. If a request is not, its refusal
 * is staged. */
bool role_accepts_forward(struct raft *raft, const struct role *role, const struct message *message,
                          struct outbox *outbox);

/* ---- connections and identity ---- */

/* Called for every message, before its term is checked. A leader notes who campaigns. */
void role_note_sender(struct raft *raft, const struct role *role, const struct message *message,
                      u64 now_ns);

/* The connection to `peer` is new. Repeats what may have been lost with the old one. */
void role_peer_connected(struct raft *raft, const struct role *role, server_id peer,
                         struct outbox *outbox);

/* The connection from `peer` has closed. If that was the leader, the election timer is shortened.
 */
void role_peer_disconnected(struct raft *raft, const struct role *role, server_id peer,
                            struct rng *rng, u64 now_ns);

/* This server has an identity mismatch, and may neither lead nor campaign any longer. */
struct next_state role_lose_vote(const struct role *role);

#endif
