/* event.h - all that can happen to a step machine.
 *
 * An event is complete: the clocks as they were when it happened, and every fact that the machine
 * could need and is not in its own state. So what follows from an event is determined by it and the
 * state alone. Whatever an event points to is borrowed, until the actions that follow from it have
 * been carried out.
 */
#ifndef MAILRAFT_STEP_EVENT_H
#define MAILRAFT_STEP_EVENT_H

#include "server/mail/mail.h"
#include "server/rules/install.h"
#include "server/rules/requests/serve.h"
#include "server/rules/role.h"

/* X(NAME, word, what it tells). The words are those of the generated table. */
#define STEP_EVENTS(X)                                                                       \
    X(ON_APPEND, "Append", "a command for the log: the result is its index")                 \
    X(ON_READ, "Read", "a read: the result is the round to confirm and the index to apply")  \
    X(ON_TRANSFER, "Transfer", "a request to transfer leadership")                           \
    X(ON_READMIT, "Readmit", "a request to restore a server's vote")                         \
    X(ON_CHANGE_MEMBERS, "ChangeMembers", "a request to change the membership")              \
    X(ON_TIMEOUT, "Timeout", "the timer expired, and all earlier events were delivered")     \
    X(ON_APPEND_ENTRIES_REQ, "AppendEntriesReq", "from a leader")                            \
    X(ON_APPEND_ENTRIES_RESP, "AppendEntriesResp", "from a follower")                        \
    X(ON_VOTE_REQ, "VoteReq", "from a candidate")                                            \
    X(ON_VOTE_RESP, "VoteResp", "from a voter")                                              \
    X(ON_PRE_VOTE_REQ, "PreVoteReq", "from a prospective candidate")                         \
    X(ON_PRE_VOTE_RESP, "PreVoteResp", "from a voter")                                       \
    X(ON_INSTALL_SNAPSHOT_REQ, "InstallSnapshotReq", "a chunk of a leader's snapshot")       \
    X(ON_INSTALL_SNAPSHOT_RESP, "InstallSnapshotResp", "from a follower")                    \
    X(ON_FORWARD_REQ, "ForwardReq", "client commands forwarded by a follower")               \
    X(ON_FORWARD_RESP, "ForwardResp", "replies to forwarded commands")                       \
    X(ON_UNRECOGNISED, "Unrecognised", "a peer reports an identity mismatch")                \
    X(ON_TIMEOUT_NOW, "TimeoutNow", "the leader transfers leadership")                       \
    X(ON_CAMPAIGN, "Campaign", "an operator or test requests an election")                   \
    X(ON_MET, "Met", "a peer has completed its handshake")                                   \
    X(ON_CONNECTED, "Connected", "the connection to a peer is new")                          \
    X(ON_CONNECTION_LOST, "ConnectionLost", "the connection from a peer closed")             \
    X(ON_PERSISTED, "Persisted", "stores have reached the disk")                             \
    X(ON_WRITING, "Writing", "log stores will take a while: send what is durable now")       \
    X(ON_ENTRIES_READ, "EntriesRead", "old entries for a peer were read from disk")          \
    X(ON_PIECE_READ, "PieceRead", "a snapshot chunk for a peer was read from disk")          \
    X(ON_SNAPSHOT_TAKEN, "SnapshotTaken", "a local snapshot is durable")                     \
    X(ON_SNAPSHOT_RECEIVED, "SnapshotReceived", "a leader's snapshot is durable and loaded") \
    X(ON_SNAPSHOT_LOST, "SnapshotLost", "a leader's snapshot was unwritable or corrupt")     \
    X(ON_ROOM, "Room", "free disk space")                                                    \
    X(ON_SETTINGS, "Settings", "settings of struct raft have changed")                       \
    X(ON_BATCH_END, "BatchEnd", "the round's mail was delivered: send pending messages")     \
    X(ON_STOP, "Stop", "the server must stop")

enum step_event_kind {
#define X(name, word, what) name,
    STEP_EVENTS(X)
#undef X
};

/* ON_PERSISTED. Stores are numbered by the actions that asked for them. */
struct step_persisted {
    u64 store;            /* this one and all before it are synced */
    struct entry_id last; /* the last entry of the newest DO_LOG_STORE among them; {0, 0}: none */
};

/* ON_ROOM. */
struct step_room {
    u64 bytes;       /* of records, beyond all stores asked for so far */
    u64 soon_bytes;  /* storage_room_to_lead */
    u64 piece_bytes; /* of a snapshot that is being received */
    bool no_space;   /* the disk was full when a snapshot was last written */
};

/* ON_BATCH_END. The limits count back from the newest snapshot, which any event may replace, so
 * they are valid for this event only. */
struct step_batch_end {
    bool short_of_room; /* a leader's log had no room for a command */
    u64 log_bytes;      /* the log's size on disk */
    struct compaction_limits compaction;
};

struct step_event {
    enum step_event_kind kind;
    u64 now_ns; /* monotonic; never less than in the event before */
    union {
        const struct message *message;       /* all that came from a peer */
        const struct serve_request *request; /* ON_APPEND .. ON_CHANGE_MEMBERS */
        struct next_state campaign;          /* ON_CAMPAIGN: the requested transition */
        server_id peer;                      /* ON_CONNECTED, ON_CONNECTION_LOST */
        const struct met *met;
        struct step_persisted persisted;
        const struct entries_read *read;    /* ON_ENTRIES_READ */
        const struct piece_read *piece;     /* ON_PIECE_READ */
        const struct snapshot_point *point; /* ON_SNAPSHOT_TAKEN, ON_SNAPSHOT_RECEIVED */
        u64 order;                          /* ON_SNAPSHOT_LOST: of the file that failed */
        struct step_room room;
        struct step_batch_end batch_end;
        const char *why; /* ON_STOP */
    } as;
};

/* "AppendEntriesReq", and a sentence about it. */
const char *step_event_word(enum step_event_kind kind);
const char *step_event_meaning(enum step_event_kind kind);

/* Whether it came from a peer, and `as.message` is in use. */
bool step_event_is_message(enum step_event_kind kind);

/* The event that this kind of message is. */
enum step_event_kind step_event_of_message(enum message_kind kind);

#endif
