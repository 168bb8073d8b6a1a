/* message.h - what servers say to each other: the arguments and results of the paper's RPCs.
 *
 * A message is a plain value in memory. How it becomes bytes is the peers room's business
 * (peers/codec.h); rules fill and read it without knowing that there is a network.
 *
 * Every request carries a `call`, and its receiver sends exactly one reply that echoes it, refusals
 * included; acknowledgements are never merged. (FORWARD has its reply when its last command is
 * done. TIMEOUT_NOW has none: the election that follows is the answer. UNRECOGNISED has none.) */
#ifndef MAILRAFT_RULES_MESSAGE_H
#define MAILRAFT_RULES_MESSAGE_H

#include "common/bytes.h"
#include "common/machine_version.h"
#include "common/quota.h"
#include "common/types.h"
#include "server/rules/identity/identity.h"
#include "server/rules/placement/priority_table.h"
#include "server/rules/safeguards/digest.h"

/* X(NAME, word for traces and scenario files). The order is the number on the wire; never reuse. */
#define MESSAGE_KINDS(X)                        \
    X(PRE_VOTE, "pre-vote")                     \
    X(PRE_VOTE_REPLY, "pre-vote-reply")         \
    X(REQUEST_VOTE, "vote")                     \
    X(REQUEST_VOTE_REPLY, "vote-reply")         \
    X(APPEND_ENTRIES, "append")                 \
    X(APPEND_ENTRIES_REPLY, "append-reply")     \
    X(FORWARD, "forward")                       \
    X(FORWARD_REPLY, "forward-reply")           \
    X(TIMEOUT_NOW, "timeout-now")               \
    X(INSTALL_SNAPSHOT, "snapshot")             \
    X(INSTALL_SNAPSHOT_REPLY, "snapshot-reply") \
    X(UNRECOGNISED, "unrecognised")

enum message_kind {
    MESSAGE_NONE = 0,
#define X(name, word) MESSAGE_##name,
    MESSAGE_KINDS(X)
#undef X
        MESSAGE_KIND_END
};

/* PRE_VOTE and REQUEST_VOTE [RequestVote arguments, §5.2; pre-vote: thesis §9.6]. The candidate is
 * message.from. In a PRE_VOTE message.term is the term it *would* campaign in. */
struct vote_request {
    struct entry_id last; /* candidate's last log entry (§5.4.1) */
    bool transfer;        /* leadership was handed to it: voters put stickiness aside */
    bool recorded;        /* its configuration names its directory (trust.h) */
    bool probe;           /* a PRE_VOTE that only tests the link (reach.h) */
};

/* PRE_VOTE_REPLY and REQUEST_VOTE_REPLY. message.term is the voter's own current term. */
struct vote_reply {
    bool granted;
};

/* How far a wall clock is from the majority's. At most one field is not 0. */
struct clock_offset {
    u64 ahead_ms;
    u64 behind_ms;
};

/* Why a leader makes all commands wait (overdue.h). The numbers are on the wire. */
enum command_hold {
    HOLD_NONE = 0,
    HOLD_CHECKING = 1, /* it has yet to learn whether anything is overdue */
    HOLD_EXPIRING = 2  /* more is overdue than one tick expires */
};

/* APPEND_ENTRIES [AppendEntries arguments, §5.3]. The leader is message.from; the records are in
 * message.spans, in the form of entry.h, `count` of them with indexes prev.index + 1 and up. */
struct append_request {
    struct entry_id prev; /* prevLogTerm and prevLogIndex */
    u64 leader_commit;
    u64 round; /* a leader's confirming rounds rise; echoed in the reply (reads_confirmed_round) */
    u32 count; /* 0: a heartbeat */
    u64 lease_ns;   /* for so long the receiver is to vote for no one else (read_lease.h); 0: as it
                       likes */
    u64 checkpoint; /* sample the state digest at this index (divergence.h); 0: none */
    enum digest_verdict verdict;     /* on the receiver's state */
    bool lacks_space;                /* the sender refuses growing writes (reserve.h) */
    enum command_hold hold;          /* the sender's */
    struct entry_id lacking;         /* such an entry that its log lacks; {0, 0}: none */
    u64 busy_ns;                     /* not 0: a keep-alive, or one relayed (keep_alive.h) */
    struct clock_offset offset;      /* of the receiver's wall clock (dates.h) */
    struct priority_report priority; /* the sender's (priority.h) */
};

enum append_result {
    APPEND_ACCEPTED = 1,
    APPEND_REFUSED_TERM = 2,     /* [AppendEntries 1, §5.1] the sender's term is over */
    APPEND_REFUSED_CONFLICT = 3, /* [AppendEntries 2, §5.3] no entry at prev with that term */
    APPEND_REFUSED_SPACE = 4     /* no room on disk; says nothing about the logs */
};

/* Why a log cannot continue after its current segment. The numbers are on the wire. */
enum log_shortage { SHORTAGE_NONE = 0, SHORTAGE_SPACE = 1, SHORTAGE_DESCRIPTORS = 2 };

/* APPEND_ENTRIES_REPLY. While the state machine evicts, which needs FEATURE_EVICTION, the spans may
 * hold its report of hits (machine_ops.take_hits). */
struct append_reply {
    enum append_result result;
    u64 match_index; /* accepted: prev.index + count of the request, or as much of that as is
                        durable (acknowledge.h); else 0 */
    /* Refused for a conflict: where to look next (§5.3, last paragraphs). {0, last + 1} when the
     * log is shorter than prev; else the term at prev and the first index of that term. */
    struct entry_id conflict;
    u64 round;     /* the request's; 0 if refused for its term */
    bool promised; /* what the request asked for: lease_ns */
    bool full;     /* its disk is, nearly at least: it should not be made the leader */
    enum log_shortage shortage;
    u64 room_bytes;       /* with a shortage: what its log can still take (reserve.h) */
    bool repairing;       /* its log lost entries that it had acknowledged, and knows it (raft.h) */
    bool non_voter;       /* it knows that it is unrecognised (trust.h): this is to count nowhere */
    bool follows_commits; /* as in struct raft */
    u64 readmitted;       /* as in struct identity */

    bool allows_upgrade;        /* the sender knows a higher feature level, and has no hold */
    struct entry_id last_acked; /* if repairing: raft_last_acked; {0, 0}: not reported */

    struct capacity capacity; /* the sender's (quota.h) */
    u64 date_ms;              /* the sender's raft->date_ms */
    u64 sync_ns;              /* the sender's slow_disk_report; 0: an older release */
    u64 unapplied_ns;         /* log time of its oldest committed, unapplied entry; 0: none */
    struct digest_report digest;
    struct version_report version;
    struct priority_report priority;
    u32 reached;               /* a member_set: whom the sender reaches (reach.h); 0: not known */
    struct entry_id committed; /* the sender's last committed entry; {0, 0}: not reported */
    u64 busy_ns;               /* not 0: a keep-alive (keep_alive.h), which answers no request */
};

/* INSTALL_SNAPSHOT [InstallSnapshot arguments, Figure 13, §7]. A piece of the snapshot's file is in
 * the spans; `last`, `size` and `checksum` together name that file. Without a piece it asks how
 * much the follower has, and keeps it from campaigning, as a heartbeat does. */
struct install_request {
    struct entry_id last; /* lastIncludedTerm and lastIncludedIndex */
    u64 size;             /* bytes of the whole file; where a piece ends there, it is the last */
    u32 checksum;         /* of the whole file */
    u64 offset;           /* where in the file the piece lies */
    u64 round;            /* as in an AppendEntries */
    bool disputed;        /* the sender's state is (divergence.h) */
    bool catches_up;      /* not a repair: the sender will not take a newer snapshot */
};

enum install_result {
    INSTALL_CONTINUE = 1,    /* send what begins at next_offset; at size: all is there, in work */
    INSTALL_DONE = 2,        /* everything through `last` has been applied here, and is durable */
    INSTALL_BUSY = 3,        /* its disk is behind: again with the next heartbeat */
    INSTALL_NO_SPACE = 4,    /* its disk is full: the same */
    INSTALL_REFUSED_TERM = 5 /* [InstallSnapshot 1, §7] the sender's term is over */
};

/* INSTALL_SNAPSHOT_REPLY. */
struct install_reply {
    enum install_result result;
    u64 next_offset; /* the first byte that it lacks */
    u64 round;       /* the request's; 0 if refused for its term */
};

/* FORWARD: a follower hands its clients' commands to the leader, writes or reads. The commands are
 * in the spans (encoding: forward.h). Writes are a stream: see streams.h. */
struct forward_request {
    u64 start;          /* the sender's start counter */
    u64 serial;         /* of the message: 1 and up within one start */
    u32 count;          /* commands in the spans, at least 1 */
    u64 attempt;        /* 1 and up within one start; 0: of a build that numbers none */
    u64 first_write;    /* serial of the first write; the others follow it; 0: these are reads */
    u64 previous_write; /* writes: the newest one before them that is under way with this leader;
                           reads: the newest that one of them must see; 0: there is none */
    u64 session; /* writes: the sender's (sessions.h), which it has found in its own log; 0: it
                    has none yet, or these are reads */
};

enum forward_result {
    FORWARD_DONE = 1,      /* the spans hold `count` answers, in the order of the commands */
    FORWARD_NOT_LEADER = 2 /* refused: nothing was executed, or will be */
};

/* FORWARD_REPLY. Answers that do not fit in one message come in several. */
struct forward_reply {
    enum forward_result result;
    u32 count;
    u32 first;        /* position in the FORWARD of the command that the first answer is for */
    u64 refused_from; /* refused: so are all writes of its stream from this serial on
                         (streams_refused_from); 0: this FORWARD alone */
    bool leads;       /* refused: by a leader that goes on to lead */
    u32 chunked_size; /* the spans hold one chunk of answers of this total size; 0: all of them */
    u32 chunk_offset;
    u64 commit_index; /* no answer reflects a later entry; 0: none does, or it is not reported */
};

/* UNRECOGNISED: the receiver is not the server that the sender met before (trust.h). What it shows
 * of itself is echoed, so that a later incarnation of the receiver ignores it. */
struct unrecognised {
    u64 directory_id;
    u64 start_count;
    enum distrust why;
    u64 readmitted;    /* the newest readmission of it that the sender knows of: before another one
                          this says nothing */
    u64 start_id;      /* random ID of that start */
    u64 configuration; /* index of the sender's committed configuration, of which it is a member;
                          0: not sent */
    struct directory_start
        earlier; /* the start that a question or its answer is about (rollback.h) */
};

enum {
    /* Pieces of memory a message's records or commands may lie in: bounded by what one sendmsg
     * takes well, and enough for a full window of entries that arrived one by one. */
    MESSAGE_SPANS_MAX = 32
};

struct message {
    enum message_kind kind;
    server_id from;
    server_id to;
    u64 term; /* the sender's current term; in a PRE_VOTE the term it would campaign in */
    u64 call; /* request: unique among the sender's, also of earlier lives; reply: the request's */
    union {
        struct vote_request vote_request;
        struct vote_reply vote_reply;
        struct append_request append_request;
        struct append_reply append_reply;
        struct forward_request forward_request;
        struct forward_reply forward_reply;
        struct install_request install_request;
        struct install_reply install_reply;
        struct unrecognised unrecognised;
        u64 serving_date_ms; /* TIMEOUT_NOW: as overdue_serving_date_ms */
    } as;
    u32 span_count;
    struct span spans[MESSAGE_SPANS_MAX]; /* the first span_count hold references */
};

/* "append-reply". Never NULL. */
const char *message_kind_word(enum message_kind kind);

/* Whether the kind answers a request. */
bool message_is_reply(enum message_kind kind);

/* Bytes in all spans. */
u64 message_payload_size(const struct message *message);

/* Gives back the spans' references; leaves span_count 0. */
void message_release(struct message *message);

#endif
