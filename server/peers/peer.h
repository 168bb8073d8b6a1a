/* peer.h - private to the peers room: one peer, and the threads around it.
 *
 *   acceptor (one)       acceptor.c   takes connections, judges hellos, hands them to the readers
 *   reader   (one each)  reader.c     frames to mail
 *   writer   (one each)  writer.c     connects, shakes hands, sends what send.c had to leave
 *   server's thread      send.c       sends at once, or queues
 *
 * Each peer has one lock, a leaf. Sockets are closed only by the thread that works on them, under
 * the lock, so that whoever holds it may use or shut down what it finds. */
#ifndef MAILRAFT_PEERS_PEER_H
#define MAILRAFT_PEERS_PEER_H

#include <stdatomic.h>

#include "common/sync.h"
#include "common/tls.h"
#include "server/peers/door.h"
#include "server/peers/faults.h"
#include "server/peers/peers.h"
#include "server/peers/pulse.h"
#include "server/rules/identity/kinship.h"
#include "server/rules/membership/addresses.h"

enum {
    /* Connections that have not said who they are. More are not worth a file descriptor each: an
     * honest one is known one round trip after it was taken. */
    PENDING_MAX = 16,
    SAID_SIZE = 256,
    /* Servers that a process may have met. They come and go; what a few hundred leave behind is two
     * idle threads each. */
    PEERS_MAX = 8 * SERVERS_MAX
};

/* For how long a server that is no member is called after anybody had to do with it. */
#define PEER_WANTED_NS (10 * NS_PER_S)

/* The last line of its sort, so that it is said again only when it has changed. */
struct said {
    char text[SAID_SIZE];
};

/* Whether the text is new; remembers it. */
bool said_anew(struct said *said, const char *text);

/* REPORT_LIMITED, unless `reason` is the one last logged. A reason that the limit or the log level
 * suppresses is not remembered, so a failure that persists is logged once they allow it. */
#define REPORT_IF_NEW(last, reason, to, limit, rank, ...)                     \
    do {                                                                      \
        if (said_anew((last), (reason)) &&                                    \
            !report_say_limited((to), (limit), (rank), "peers", __VA_ARGS__)) \
            (last)->text[0] = '\0';                                           \
    } while (0)

/* A frame that could not be sent at once. */
struct frame_out {
    struct frame_out *next;
    u32 size;   /* of the whole frame */
    u32 sent;   /* bytes of it that the socket has taken */
    u64 due_ns; /* a fault keeps it back until then; 0: none does */
    bool is_chunk;
    bool is_publication;
    u32 span_count;
    struct frame_head head;
    struct span spans[]; /* hold references */
};

/* The publications to and from one peer. Batches are numbered, so the receiver notices a loss. */
struct peer_stream {
    u64 id;             /* of the outgoing stream; 0: no batch yet */
    u64 batches;        /* sent or dropped */
    u64 last_ns;        /* when the last one was */
    bool may_have_lost; /* an empty batch is due, which reveals a loss at the end of the stream */
    u64 queued_bytes;
    u64 progress_bytes; /* peer.bytes_sent at `progress_ns` */
    u64 progress_ns;
    u64 paused_until_ns;
    u64 incoming_id;
    u64 incoming_batches;
};

struct peer {
    struct peers *peers;
    server_id id;
    int wake; /* eventfd: the writer is to look around */
    struct thread writer;
    struct thread reader;
    struct said refused; /* The acceptor's, as the two below. */
    struct report_limit refusals;
    struct report_limit arrivals;
    struct report_limit calls; /* The writer's, as the one below. */
    struct resolver resolver;
    char called[ADDRESS_SIZE]; /* The writer's: where it was called last, as the two below. */
    u64 shown_readmitted;      /* what it was shown then (struct identity) */
    u64 shown_limit_changes;   /* peers.limit_changes at that time */
    struct tls_stream *tls; /* The writer's: of our connection; NULL: it is plain. It changes only
                               while `outgoing` is -1, so that others may look whether it is */
    bool tls_failed;        /* the next one is to be plain, where TLS is only offered */
    struct said unsafe;     /* why */
    bool joining;           /* The last handshake came to nothing because one side is to join
                               the other's cluster first, or there is none yet */
    struct mutex lock;
    struct condition arrived; /* incoming_next has been set, or all is to stop */

    /* Guarded by lock, as all below. Where it may be: the first by the configuration, the second by
     * its own word or this server's file; "": not known. They are tried by turns. */
    char address[2][ADDRESS_SIZE];
    char configured[2][ADDRESS_SIZE]; /* its newest and previous address as a member */
    char announced[ADDRESS_SIZE]; /* by its last accepted handshake, else its line; "": neither */
    bool lines_only;              /* that of the peers, as of when it was last a member */
    struct member_limits limits;  /* the newest that it has sent; in force while it is a member */
    bool limits_from_hello;       /* a hello has set `limits` since the writer's handshake began */
    u32 turn;
    char dialled[ADDRESS_SIZE]; /* it is called here, and nowhere else (struct dials); "": it is not
                                 */
    /* `dialled` has changed since the writer began its current attempt. */
    bool dial_changed;
    bool member;   /* of the newest configuration. Others are called only while somebody is */
    u64 wanted_ns; /* to send to them, or they call: last at this time */
    /* Our connection to it, hands shaken; -1: none. */
    int outgoing;
    u64 outgoing_start;           /* the start counter shown on it */
    u64 outgoing_start_id;        /* the random ID of that start */
    u64 outgoing_directory;       /* and the directory */
    u64 outgoing_since_ns;        /* when it was: that process lived then */
    u64 outgoing_lost_ns;         /* when the last one closed; 0: none has */
    u64 outgoing_frame_bytes_max; /* what the other side takes */
    bool outgoing_broken;         /* nothing more can be sent on it; the writer will close it */
    struct frame_out *queue_first;
    struct frame_out *queue_last;
    /* Chunks of large replies, and later replies. Each enters the queue when that is empty. */
    struct frame_out *bulk_first;
    struct frame_out *bulk_last;
    u64 queue_bytes;         /* of both lists */
    u64 chunk_bytes;         /* the part of that which is chunks */
    struct link_fault fault; /* what happens to messages to it; `to` is NONE: nothing */
    struct rng chance;       /* and how often */
    u64 fault_order_ns;      /* when the newest that was not overtaken is due */
    u64 messages_spoiled;
    bool room_awaited; /* answers wait for room in the queue; the writer says when there is some */
    u64 queue_peak;    /* most bytes of the queue since its memory was last given back */
    struct report_limit lost_answers;
    bool large_said;   /* that a message was too large for a frame */
    struct pulse said; /* the newest that was sent on this connection */
    struct peer_stream stream;

    int incoming;                    /* its connection to us, which the reader reads; -1: none */
    int incoming_next;               /* takes the place of `incoming`; -1: none */
    struct tls_stream *incoming_tls; /* of `incoming`, the reader's; NULL: it is plain */
    struct tls_stream *incoming_next_tls;
    u64 incoming_start;                     /* start counter shown on it */
    struct identity incoming_next_identity; /* what was shown on that */

    u64 messages_sent;
    u64 messages_dropped;
    u64 bytes_sent;
    _Atomic u64 bytes_received; /* not guarded: the reader's */
};

/* The first frame of the other side, as it comes in. */
struct greeting {
    u8 bytes[HELLO_FRAME_MAX];
    u32 have;
};

/* A connection that has not said who it is. */
struct pending {
    int socket;             /* -1: free */
    struct tls_stream *tls; /* NULL: it is plain, */
    bool undecided;         /* or that is not known yet */
    char name[SOCKET_NAME_SIZE];
    u64 since_ns;
    struct greeting greeting;
    u8 challenge[CHALLENGE_SIZE]; /* that it was given; all 0: none yet */
};

struct peers {
    struct transport transport;
    struct peers_options options; /* its pointer to a configuration is not used, nor its identity
                                     after the start */
    struct mutex lock;            /* a leaf, too */
    struct hello identity;        /* Guarded by lock, as all below: what this server shows */
    u64 limit_changes;            /* how often identity.limits has changed */
    struct kin kin;               /* what the log says of the members' directories */
    struct origin origin;
    struct configuration logged; /* the newest; no members: none yet */
    bool lines_only; /* logged addresses may not be dialled (rules/membership/addresses.h) */
    struct dials dials;
    struct faults faults;
    struct said crowd; /* that a server cannot be called */
    struct other_cluster other_cluster;
    u64 other_cluster_ns; /* the time of its last handshake */
    /* Not guarded. */
    struct configuration file; /* the `server` lines at start-up */
    struct mail_slot *slot;
    struct report *report;
    _Atomic bool stopping;
    _Atomic enum tls_mode tls_mode;
    _Atomic u64 pulse_ns; /* as in the options, until transport_ops.pulse changes them */
    _Atomic u64 pulse_ns_max;
    _Atomic u64 busy_since_ns; /* the server thread deals with mail; 0: it waits for some */
    struct door door;
    int wake; /* eventfd: the acceptor is to look around */
    struct thread acceptor;
    struct pending pending[PENDING_MAX]; /* The acceptor's, as all below. */
    struct said stranger;
    struct report_limit strangers;
    u64 accept_after_ns; /* no connection is taken before: descriptors had run out */
    /* All servers but this one that are members, were some since it was started, or have shown that
     * they belong to the cluster. Only ever added to, under `lock`; read by anybody. */
    _Atomic u32 count;
    struct peer *peer[PEERS_MAX];
};

/* The peer of that id, or NULL. Thread: any. */
struct peer *peers_find(struct peers *peers, server_id id);

/* The same; one that is not known yet is one from now on, to be called at `address`. NULL: there
 * have been too many, or the system gives no more threads, which is said. Thread: any. */
struct peer *peers_find_or_add(struct peers *peers, server_id id, const char *address);

/* Locks: that of the peers is held while the result is used. */
static inline struct address_book peers_address_book(const struct peers *peers)
{
    return (struct address_book){peers->options.identity.from, &peers->file, &peers->logged,
                                 peers->options.roams};
}

/* Where it is to be called now: the caller's copy. "": no address may be dialled. */
void peer_address(struct peer *peer, char address[ADDRESS_SIZE]);
/* It says where it listens, or somebody wants to talk to it. */
void peer_note_address(struct peer *peer, const char *address);

static inline bool peers_stopping(struct peers *peers)
{
    return atomic_load_explicit(&peers->stopping, memory_order_acquire);
}

/* The threads. `argument` is the peers or the peer. */
void acceptor_run(void *argument);
void reader_run(void *argument);
void writer_run(void *argument);

/* Hands a connection whose hello was accepted to the peer's reader.
 * Thread: the acceptor. */
void reader_give(struct peer *peer, const struct pending *pending, const struct hello *hello);

/* Records the limits in the peer's hello. Thread: the acceptor. */
void peer_learn_limits(struct peer *peer, const struct hello *hello);

/* Records the limits in the peer's reply, unless a hello was recorded since the writer's handshake
 * began: the reply may then be older. If it is newer, the peer is about to dial again, as it does
 * after every change. Thread: the writer. */
void peer_learn_limits_from_reply(struct peer *peer, const struct hello *reply);

/* transport_ops.send for this peer. Thread: the server's. */
bool peer_send(struct peer *peer, struct message *message);

/* Sends a publication, or queues it. Returns false when it is lost, since too much waits already.
 * It is not when there is nobody to hear it: no connection, no member. Thread: any.
 */
bool peer_publish(struct peer *peer, const struct frame_head *head,
                  const struct publication *publication);
/* The next batch of the peer's stream, without bytes. */
struct publication peer_next_batch_locked(struct peer *peer);
/* Consumes a publication from the peer. Thread: the reader. Blocks as publications_put does. */
void peer_take_publication(struct peer *peer, struct publication *publication);

enum push {
    PUSH_EMPTY,   /* nothing is left to be sent */
    PUSH_MORE,    /* call again */
    PUSH_BLOCKED, /* the socket takes no more now */
    PUSH_HELD,    /* a fault keeps back what is next */
    PUSH_BROKEN   /* the connection is done for */
};
/* Sends one frame of the queue, or a part of it. Sets `*room` when MAIL_ROOM is to be posted, and
 * `*held_ns` to when the next is due if that is held. Thread: the writer. */
enum push peer_push(struct peer *peer, bool *room, u64 *held_ns);

/* From now on this happens to messages to it; what was kept back goes out. Returns to how many
 * something has happened since it was last called. Thread: any. */
u64 peer_spoil(struct peer *peer, const struct link_fault *fault);

/* transport_ops.room for this peer. Thread: the server's. */
u64 peer_room(struct peer *peer);
/* Whether answers have waited for room in the queue, and now there is some: then MAIL_ROOM is to be
 * posted. True once. */
bool peer_has_room_again_locked(struct peer *peer);

/* While the server thread is busy for long: tells the peer again what it was told last, if it is
 * time to. Returns whether anything was told so far, and so may have to be again, after
 * `*interval_ns`. Thread: the writer. */
bool peer_beat(struct peer *peer, u64 *interval_ns);

/* Tells the peer that its bytes have been arriving for this long. Thread: the reader. */
void peer_report_arrival(struct peer *peer, u64 busy_ns);

/* Gives back to the system what a long queue has needed, when nothing has waited in it since that
 * time, and for long enough. Returns when to ask again; UINT64_MAX: there is no need. Thread: the
 * writer. */
u64 peer_trim(struct peer *peer, u64 empty_since_ns);

/* Drops what is queued. Locks: the peer's is held. */
void peer_queue_clear_locked(struct peer *peer);

/* Reads more of the other side's first frame. ERROR_NONE: it is complete; ERROR_BUSY: not yet.
 * `tls`: as for secure_receive. Errors: ERROR_UNAVAILABLE (the connection ended), ERROR_FORMAT,
 * ERROR_MISMATCH (TLS has failed). */
WARN_UNUSED enum error_code greeting_receive(struct greeting *greeting, int socket,
                                             struct tls_stream *tls, bool answer,
                                             struct hello *hello, struct error *error);

/* Sends a first frame; it fits into the empty buffer of a new socket. */
WARN_UNUSED enum error_code greeting_send(int socket, struct tls_stream *tls, bool answer,
                                          const struct hello *hello, struct error *error);

/* Records an authenticated hello or reply if it is from another cluster. `own` is what this
 * server shows to that one. Thread: any. */
void other_cluster_note(struct peers *peers, const struct hello *own, const struct hello *hello);

/* What this server shows now. Thread: any. */
struct hello handshake_hello(struct peers *peers, server_id to);

/* Judges a hello and fills in the answer. Returns the peer that it is from, or NULL when it is
 * refused; answer->refusal says why. `*joining`: only because one of the two is to join the other's
 * cluster first, or neither belongs to one yet: that is no fault. Where it is this one that is to
 * join, the server is told. */
struct peer *handshake_judge(struct peers *peers, const struct hello *hello, struct hello *answer,
                             bool *joining);

/* Judges the answer to our hello; peer->joining as above. Errors: ERROR_MISMATCH, saying why this
 * connection is no use. */
WARN_UNUSED enum error_code handshake_judge_answer(struct peer *peer, const struct hello *answer,
                                                   struct error *error);

#endif
