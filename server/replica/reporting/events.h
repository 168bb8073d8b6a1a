/* events.h - the event trace: what this server does, as JSON lines for programs.
 *
 * One line an event, with the names of etcd-raft's state trace where it has one:
 *   {"name":"BecomeLeader","nid":"1","t":12345,"role":"leader",
 *    "state":{"term":2,"vote":"1","commit":3},"log":5,"durable":5,"applied":3}
 * t is the monotonic clock in ns. Events of messages carry "msg" with type, from, to, term, call
 * and what its kind adds (index, logTerm, commit, entries, reject ...). All pictures of a run are
 * drawn from this trace, and it can be checked against a specification of Raft.
 *
 * A reader need not infer any state. The first event after a change also carries
 *   "base":4,"terms":[[5,2],[9,3]]   a snapshot covers the entries through 4, those from 5 on have
 *                                    term 2, and those from 9 through "log" have term 3
 *   "member":"learner"               or "voter", "removed", or "none" before the server has joined
 * Both are repeated after lines were dropped.
 *
 * Nothing is done when there is no trace. Thread: the server's. */
#ifndef MAILRAFT_REPLICA_EVENTS_H
#define MAILRAFT_REPLICA_EVENTS_H

#include "common/bytes.h"
#include "common/trace.h"
#include "server/rules/election.h"
#include "server/rules/raft.h"

/* What the trace last said about the server. */
struct traced_state {
    u64 term, commit_index, last_index;
    u64 base_index;
    struct term_run last_run; /* by Log Matching, it identifies all earlier runs */
    const char *member;       /* a constant; NULL: this and the runs must be written again */
    u64 dropped;              /* lines that the trace had dropped by then */
};

struct events {
    struct trace *trace; /* NULL: no trace is kept */
    const struct raft *raft;
    const enum raft_state *state;
    struct traced_state traced;
    struct buffer line; /* scratch */
};

void events_init(struct events *events, struct trace *trace, const struct raft *raft,
                 const enum raft_state *state);
void events_deinit(struct events *events);

/* InitState, once, with the server's design, the configuration and the terms of the log. */
void events_started(struct events *events, const char *design);
/* BecomeFollower, BecomeCandidate, BecomeLeader, Stop; `why` is what people read too. */
void events_became(struct events *events, const char *why);
/* Vote: it has decided on a request for its vote or pre-vote, and says why. */
void events_voted(struct events *events, const struct election_news *news);
/* Replicate: a leader appended an entry of its own. */
void events_appended(struct events *events, u64 index);
/* Persist: term, vote and log through `index` are synced. */
void events_persisted(struct events *events, u64 index);
/* Commit: commit_index has moved. */
void events_committed(struct events *events);
/* Apply: the entry has reached the machine. */
void events_applied(struct events *events, u64 index);
/* InstallSnapshot: a leader's snapshot has replaced machine and log through commit_index. */
void events_installed(struct events *events);
/* StateChanged, if the term, log or commit index differ from the last event's. Call it before the
 * server blocks, so that the trace shows a change at the time when it happened. */
void events_note_changes(struct events *events);
/* PeerDisconnected: a peer's connection has closed. A killed server leaves no other evidence. */
void events_disconnected(struct events *events, server_id peer);
/* SendAppendEntriesRequest, ReceiveRequestVoteResponse, ... when it leaves, and when it is read. */
void events_sent(struct events *events, const struct message *message);
void events_received(struct events *events, const struct message *message);

#endif
