/* trust.h - whose votes and acknowledgements count.
 *
 * A server that was wiped or rolled back has forgotten votes and entries. So a voter is not a
 * server ID alone, but a server on a data directory, and the configuration names that directory
 * (identity.h). test/model/identity.pml checks these rules:
 *
 * 1. A candidate or leader counts a reply only from the directory that its own newest configuration
 *    names. If that names none yet, it counts the first one that it met. Any other directory is a
 *    member that never replies: the size of a quorum stays the same.
 * 2. A server campaigns only if its own newest configuration names its directory, or none. One
 *    that has its own uncommitted removal goes by the configuration before.
 * 3. A voter applies Figure 2. It does not judge a candidate by its own log, which may be older. It
 *    applies rule 1 only to a candidate whose configuration names no directory for it.
 * 4. A start with evidence of a rollback against it (rollback.h) does not count and gets no vote.
 * 5. A server that learns that it was wiped or rolled back sets `non_voter` durably. It then grants
 *    no vote and counts nowhere, so that peers without evidence are protected too. It believes its
 *    committed log, or a report from an intact member of the newer of the two committed
 *    configurations.
 *
 * Such a server still replicates and serves clients. It votes again only under a new name
 * (readmission.h). docs/guarantees.md lists what cannot be detected.
 *
 * Rejected: counting a new directory once its log has caught up. It would have the entries again,
 * but not its votes, nor what it had acknowledged to a leader that is gone.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_TRUST_H
#define MAILRAFT_RULES_TRUST_H

#include "server/rules/raft.h"

/* What the caller has to do after a change in what is known of a peer. */
struct meeting {
    enum distrust distrust; /* as reported to operators: trust_mismatch */
    bool remember;          /* save trust.met before reading more from the peer */
    bool changed;           /* log `distrust` */
    bool anew;              /* its earlier replies are from another log: replicate_anew */
    bool new_streams;       /* its earlier commands may be from another directory: streams_forget */
};

/* ---- peers ---- */

/* Takes a peer's handshake. Call it before any message of that connection. */
struct meeting trust_meet(struct raft *raft, server_id id, const struct identity *shown);
/* The connection from the peer has ended. */
void trust_note_disconnect(struct raft *raft, server_id id);

/* The peer lacks entries that it had acknowledged (DISTRUST_LOST_ENTRIES), or says that it is a
 * non-voter (DISTRUST_TOLD). */
struct meeting trust_lost(struct raft *raft, server_id id, enum distrust evidence);

/* Judges all peers again, after the configuration has changed. */
void trust_reconsider(struct raft *raft);
/* Returns the next peer whose verdict has changed since it was last logged, or false. */
bool trust_next_change(struct raft *raft, server_id *id, struct meeting *meeting);

/* NULL if the peer has not connected since this server started. */
const struct peer_trust *trust_peer(const struct raft *raft, server_id id);

/* The verdict to show to operators. It omits those that only mean that this server knows too
 * little yet. */
enum distrust trust_mismatch(const struct raft *raft, server_id id);

/* Rules 1 and 4. True for a peer that has not connected. */
bool trust_counts(const struct raft *raft, server_id id);
/* Whether it has yet to answer for its earlier starts (rollback.h). The leader ignores its replies
 * meanwhile: they may be a copy's, and must neither raise nor reset the original's match index. */
bool trust_is_unverified(const struct raft *raft, server_id id);
/* Whether it counts, or has a later readmission than this server's log. */
bool trust_is_intact(const struct raft *raft, server_id id);
/* Rules 3 and 4. */
bool trust_accepts_candidate(const struct raft *raft, const struct message *request);

/* As quorum() and quorum_value(), without the members that do not count. */
bool trust_quorum(const struct raft *raft, member_set set);
u64 trust_quorum_value(const struct raft *raft, const u64 *values);

/* Fills the UNRECOGNISED that is due for this peer, if any. A report can be lost or refused, so one
 * is due every heartbeat interval until the peer shows `non_voter`, or is a non-member and has
 * disconnected. An open question is repeated in the same way. */
bool trust_tell(struct raft *raft, server_id id, u64 now_ns, struct message *message);
/* When trust_tell next has a message for any peer; UINT64_MAX: never, in the current state. */
u64 trust_next_report_ns(const struct raft *raft);
/* The connection is new, so the next one is due at once. */
void trust_tell_again(struct raft *raft, server_id id);

/* ---- this server ---- */

/* Rules 2 and 5: whether it may campaign, and its own vote counts. */
bool trust_may_vote(const struct raft *raft);
/* Whether the configuration of rule 2 names a directory for it. */
bool trust_is_recorded(const struct raft *raft);

enum own_standing {
    STANDING_SAME,
    STANDING_OTHER_DIRECTORY, /* the committed configuration names another directory */
    STANDING_JOINED,          /* the log has the cluster's incarnation, which is now its own */
    STANDING_RENAMED,         /* it has drawn a voter ID for its readmission */
    STANDING_READMITTED,      /* the committed configuration names that ID */
    STANDING_REMOVED          /* it is no longer a member, and must stop */
};
/* Applies the committed configuration to raft->trust.own, which must be saved before peers see it.
 * Call it until it returns STANDING_SAME. */
enum own_standing trust_settle(struct raft *raft);
/* Whether neither trust_settle nor trust_next_change has anything to return. Cheap. */
static inline bool trust_is_settled(const struct trust *trust, const struct configuration *newest,
                                    u64 commit_index)
{
    return !trust->changed && (newest->index <= trust->settled || newest->index > commit_index);
}

/* Takes a peer's report about this server (rule 5). Returns whether that has set `non_voter`, which
 * must be saved before it sends anything. */
bool trust_take_report(struct raft *raft, const struct message *message);

/* Fills the answer if the message is a question about an earlier start of this server. */
bool trust_answer(struct raft *raft, const struct message *question, struct message *answer);

/* Takes a peer's answer to the question about an earlier start (rollback.h). */
struct meeting trust_take_answer(struct raft *raft, const struct message *message);

#endif
