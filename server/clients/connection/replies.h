/* replies.h - one connection's reply slots and output: all that both threads touch.
 *
 * The port gives each command a *slot*, numbered from 0. The server thread fills slots in any
 * order, and replies leave in the order of the slots. The life of a slot:
 *
 *   replies_give_slots                                  replies_put_publish
 *          |                                                    |
 *          v        replies_retry_deferred                      v
 *      IN_FLIGHT <------------------------- DEFERRED         PUBLISH
 *       |  |  |      the reply is too large    ^                | replies_take_publish
 *       |  |  +--------------------------------+                |
 *       |  |  it has a continuation     replies_take_completed  v
 *       |  +--------------------> COMPLETED ----------------> TAKEN
 *       |  any other reply                       replies_settle | | replies_await_receipts
 *       +---------------------------> REPLIED <-----------------+ v
 *                                        |  ^--------------- PUBLISHED
 *                                        |     replies_confirm_publishes
 *                                        |
 *                                        |  it is the first, and neither refused nor held
 *                                        v
 *                                     output
 *
 * replies_audit.c recomputes every counter from the slots. An idle connection holds no memory
 * beyond the struct.
 *
 * Deferred reads. The size of a reply is known only afterwards. If an unlogged read's reply does
 * not fit, it is dropped, and so are those of the reads that follow it. The port submits them again
 * in order, once all have returned and the client has made room. They count as in flight until
 * then, so no write overtakes them. A logged command cannot be repeated, and its reply is kept.
 * A local read that the server declines is deferred too. A repeated read is always linearizable.
 *
 * Waiting. When a command may not be taken yet, `wait` says why, and the port stops parsing. The
 * call that removes the reason returns NOTICE_PORT under the same lock, so no wake-up is lost.
 *
 * Refusals. go-redis resends a whole pipeline if its first reply is -CLUSTERDOWN. So that reply
 * promises that no write which was sent with it runs either. The port refuses further commands
 * until it has consumed all input, and only the port releases the reply: after the connection's
 * writes in flight have ended, and as -BUSY if one of those may have been executed. If the
 * whole pipeline has had no effect, the port may close the connection instead (verdict.h).
 *
 * Thread: the port's, except where noted. Every function takes the lock. */
#ifndef MAILRAFT_CLIENTS_REPLIES_H
#define MAILRAFT_CLIENTS_REPLIES_H

#include "common/sync.h"
#include "server/clients/connection/continuation.h"
#include "server/clients/connection/ordering.h"
#include "server/clients/connection/output.h"
#include "server/clients/connection/reply_kind.h"
#include "server/clients/policy/phase.h"
#include "server/status/status.h"

struct gateway_lane;
struct tls_stream;

enum {
    SLOTS_BUILT_IN = 2, /* that need no allocation */
    SLOTS_MAX = 1024,   /* of one connection; a power of two */
    REPEATS_MAX = 63,   /* of a slot that waits for receipts */
    GUESS_DIVISOR = 16  /* the first replies are guessed to take this part of the output limit */
};

enum slot_state : u8 {
    SLOT_IN_FLIGHT, /* the server has the command */
    SLOT_DEFERRED,  /* a read to be submitted again; `bytes` is its body */
    SLOT_COMPLETED, /* the port has to resume its continuation with `bytes` */
    SLOT_PUBLISH,   /* `bytes` is a message that leaves when the earlier commands are done */
    SLOT_PUBLISHED, /* the message has left, and its reply waits for receipts */
    SLOT_TAKEN,     /* the port is writing the reply */
    SLOT_REPLIED    /* `bytes` is the reply, in the client's protocol */
};

/* What the reply to a PUBLISH waits for (push/receipts.h). */
struct published {
    u64 batch;
    u32 peers;
    u32 receivers; /* the reply */
};

struct slot {
    u8 *bytes; /* NULL if `size` is 0 */
    size_t size;
    union {
        const struct continuation *then; /* NULL: none */
        u64 batch;                       /* while SLOT_PUBLISHED, as in struct published */
    };
    u32 argument; /* for the continuation; while SLOT_PUBLISHED, the reply */
    enum slot_state state;
    enum command_class class; /* COMMAND_READ for a logged read */
    enum reply_kind reply_kind;
    bool logged_read : 1;
    bool local_read : 1;  /* while it is in flight for the first time */
    bool after_write : 1; /* of a deferred read */
    bool muted : 1;       /* by CLIENT REPLY */
    bool given_up : 1;    /* the server has stalled, and its reply will be dropped */
    bool patient : 1;     /* as in struct command, so it is not given up */
    bool guarded : 1;     /* an EXEC that relies on state which a resend would lack */
    bool refused : 1;     /* holds a -CLUSTERDOWN, or a lane's passing failure, for the port */

    struct command_outcome outcome; /* while SLOT_COMPLETED */
    union {
        u32 expected_bytes; /* of the reply */
        u32 peers;          /* while SLOT_PUBLISHED */
    };
    u32 command_bytes; /* 0: the port replies by itself */
    union {
        u32 given_ms; /* when the command was taken; it wraps around */
        u32 repeats;  /* while SLOT_PUBLISHED: further messages that share the slot */
    };
    u64 revision; /* the reply is held for the invalidations through this; 0: it is not */
};

/* What has to be true before the next command may be taken. */
enum connection_wait : u8 {
    WAIT_NOTHING,
    WAIT_READS,  /* the reads have replies: a write must not overtake them */
    WAIT_ALL,    /* all commands have replies */
    WAIT_SLOTS,  /* slots are free again */
    WAIT_OUTPUT, /* the client has read some of its replies, or its gateway has confirmed them */
    WAIT_TURN,   /* flow control has released the connection */
    WAIT_OVER,   /* nothing any more, but its input has yet to be parsed */
    WAIT_BLOCKED /* the blocking command has ended, or the hold of master_switch.h */
};

/* What kind of command wants to be taken. */
enum connection_take { TAKE_LOCAL, TAKE_ALONE, TAKE_READ, TAKE_WRITE, TAKE_STATUS };

/* What the caller must do for the connection. Each list holds a reference. */
enum connection_notice {
    NOTICE_NONE = 0,
    NOTICE_DIRTY = 1, /* put it into the list of those to be flushed */
    NOTICE_PORT = 2,  /* hand it to the port */
    NOTICE_LINK = 4   /* of replies_flush: flush the lane's link, after the other lanes */
};

enum connection_sent : u8 {
    SENT_ALL,
    SENT_PARTLY, /* the port has to wait for room in the socket */
    SENT_RESET,  /* the socket has failed: all output is dropped from now on */
    SENT_LAST    /* the connection must close: it is done, or a write's reply had to be dropped */
};

/* One connection's part in a lane. */
struct replies_lane {
    u32 awaited; /* replies in flight that may be large */
    /* A cautious size for those, which limits the depth of a pipeline. It rises at once, and falls
     * only while it holds up the connection. */
    u32 guess_bytes;
    _Atomic u32 recent_bytes; /* their measured size */
    u16 succeeded;            /* these three are yet to be added to struct lane_totals */
    u16 failed;
    u64 done_bytes;
};

struct deferrals {
    _Atomic u32 count; /* slots in SLOT_DEFERRED */
    u64 from;          /* no earlier slot is deferred */
    u64 kept_end;      /* 1 + the slot of the newest unlogged read whose reply was kept */
};

struct refusals {
    u16 count;          /* slots that are `refused` */
    _Atomic u16 reason; /* 1 + the failure for further commands; 0: none */
    u64 executed_end;   /* 1 + the slot of the newest write that may have been executed */
};

/* `lock` guards all but the atomics, which the port also reads without it. */
struct replies {
    struct mutex lock;
    struct account *account;
    struct output output;
    struct slot built_in[SLOTS_BUILT_IN];
    struct slot *slots; /* a ring, by number modulo `capacity`: built_in, or allocated */
    u32 capacity;       /* a power of two */
    u16 published; /* slots from `first` through the newest in SLOT_PUBLISHED; 0: there is none */
    u16 completed; /* slots in SLOT_COMPLETED */
    u64 first;     /* the oldest slot whose reply is not in the output */
    struct ordering ordering;
    struct replies_lane lanes[LANE_COUNT];
    struct deferrals deferrals;
    struct refusals refusals;
    struct watched watched;

    u64 stored_bytes;    /* in slots */
    u64 flying_bytes;    /* of the commands in flight */
    u64 popped_bytes;    /* of REPLY_POPPED replies, since all was last sent */
    u64 charged;         /* bytes in the account */
    u64 charged_replies; /* and in its reply_memory */
    u64 sent;            /* bytes */
    u64 quorum_ns;       /* when a command that needs a quorum last succeeded; 0: none has */

    u32 logged_bytes_max; /* of the newest logged reply; see replies_guess_min_locked */

    _Atomic enum pipeline_effect effect;
    enum connection_sent loss; /* why output is dropped; SENT_ALL: it is not */
    bool port_sends : 1;       /* the server thread leaves the socket to the port */
    bool is_dirty : 1;         /* NOTICE_DIRTY was returned, and replies_flush has not followed */
    bool wants_port : 1; /* NOTICE_PORT was returned, and replies_note_taken has not followed */

    /* Only the port changes the rest, so it reads them without the lock. They begin a new word,
     * because the compiler may read neighbouring flags with one load. */
    alignas(u64) u64 end;   /* the next slot to be given */
    u64 input_bytes;        /* that the port holds for the connection besides slots and output */
    struct tls_stream *tls; /* NULL: plaintext. Only the port uses it, and so sends everything */
    struct gateway_lane *gateway; /* owned; NULL: a direct client. Set before the first input */
    char *name;                   /* of CLIENT SETNAME; NULL: none */
    int fd;                       /* -1: closed, or a lane */
    u16 publishes;                /* slots in SLOT_PUBLISH */
    enum connection_wait wait : 3;
    enum connection_phase phase : 3;
    enum client_link link : 2;
    enum end_reason ending : 5;
    unsigned protocol : 2; /* 2 or 3 */
    bool is_tracked : 1;   /* CLIENT TRACKING is on, so the port is told of every reply */
};

/* ---- replies.c: slots ---- */

/* `own_bytes` is the first value of `input_bytes`. */
void replies_init(struct replies *replies, int fd, struct account *account, u64 own_bytes);
/* It must be closed. Thread: any. */
void replies_deinit(struct replies *replies);

/* Gives the next slots to `first` and the commands after it in its list, and sets their `slot` and
 * `after_write`. Returns their number. */
u32 replies_give_slots(struct replies *replies, struct command *first,
                       const struct continuation *then, u32 argument, bool muted);
/* A reply of the port's own, after all slots so far. */
void replies_put_local(struct replies *replies, const struct slot_reply *reply, bool muted);
/* Takes the first slot whose continuation is due; false if there is none. The caller owns the
 * copy's bytes, and must settle the slot. */
bool replies_take_completed(struct replies *replies, u64 *number, struct slot *slot);
/* Gives the next slot to a copy of an encoded message (publishing.h). */
void replies_put_publish(struct replies *replies, const struct buffer *message, bool muted);
/* Whether a message may leave at once: each slot so far has its reply, or waits for receipts. */
bool replies_may_publish(struct replies *replies);
/* As replies_take_completed, for a message before which that holds. */
bool replies_take_publish(struct replies *replies, u64 *number, struct slot *slot);
/* Makes a taken slot wait for receipts. */
void replies_await_receipts(struct replies *replies, u64 number, struct published published);
/* The same for the next slot, or for the previous one if it waits for the same. */
void replies_put_published(struct replies *replies, struct published published, bool muted);
/* Gives the messages their replies, oldest first, while `is_complete`, which must not block, allows
 * it. Returns whether there were any, and stores whether one still waits. */
bool replies_confirm_publishes(struct replies *replies,
                               bool (*is_complete)(const void *context, u64 batch, u32 peers),
                               const void *context, bool *waits);
/* Fills a taken slot with a reply in the client's protocol. */
void replies_settle(struct replies *replies, u64 number, const struct slot_reply *reply);

/* For how many bytes of replies deferred reads may be submitted now; 0: none may. */
u64 replies_room_for_deferred(struct replies *replies);
/* Copies the oldest deferred slot, but not its bytes; false if there is none. */
bool replies_peek_deferred(struct replies *replies, u64 *number, struct slot *slot);
void replies_retry_deferred(struct replies *replies, u64 number);

/* If the client tracks, the slot's coming reply is held until it is released. Thread: any. */
void replies_hold(struct replies *replies, u64 number, u64 revision);
/* The oldest slot whose reply has not left. Stores its revision if it is held, otherwise 0. */
u64 replies_first_slot(struct replies *replies, u64 *revision);
void replies_release_first(struct replies *replies);
/* Whether a held write has this revision; if so, stores its slot. */
bool replies_find_write(struct replies *replies, u64 revision, u64 *number);

/* Whether further commands of the pipeline are refused; if so, stores why. */
static inline bool replies_refuse_pipeline(const struct replies *replies, enum command_failure *why)
{
    u32 reason = replies->refusals.reason;
    if (reason != 0 && why != NULL)
        *why = (enum command_failure)(reason - 1);
    return reason != 0;
}

static inline void replies_begin_refusing(struct replies *replies, enum command_failure why)
{
    replies->refusals.reason = (u16)(1 + why);
}

/* Whether the next reply is a refusal, and no write is in flight. */
bool replies_refusal_is_due(struct replies *replies);
/* Lets that reply leave, or this error in its place unless it is NULL. */
void replies_release_refusal(struct replies *replies, const char *error);

/* ---- replies_server.c: what the server thread delivers. These return enum connection_notice. */

/* Thread: any. */
u32 replies_deliver(struct replies *replies, const struct command *command,
                    const struct slot_reply *reply);
u32 replies_deliver_status(struct replies *replies, u64 number, const struct server_status *status);
/* The same for `first` and the commands after it that have the same owner. Each takes the next
 * `answer_size` bytes of `*values`, which advances. Stores their number. */
u32 replies_deliver_all(struct replies *replies, const struct command *first, const u8 **values,
                        u32 *count);

/* What the port replies by itself while the server thread has stalled. */
struct stall_replies {
    u64 now_ns;
    u64 timeout_ns;                     /* of a command */
    u64 internal_timeout_ns;            /* of one that the port has sent for itself */
    bool status_only;                   /* only requests for the status time out */
    const struct server_status *status; /* the last known one */
};

/* Fails the commands that have timed out: reads definitely, and others with an unknown outcome.
 * Returns whether there were any. */
bool replies_give_up(struct replies *replies, const struct stall_replies *stall);

/* ---- replies_wait.c: whether the next command may be taken ---- */

struct allowance {
    u32 count; /* 0: none; only reads and writes come in greater numbers than 1 */
    /* If the commands go to the log (ordering.h): how many may, and how many of them may return
     * data. Both are 0 otherwise. */
    u32 logged;
    u32 logged_data;
};

/* How many commands of that kind may be taken now. If none may, `wait` says why, and the port gets
 * the connection back when that has changed. All earlier commands must have their slots.
 * `reply_bytes_max` is that of the largest among them (reply_kind.h). */
struct allowance replies_may_take(struct replies *replies, enum connection_take take,
                                  u32 reply_bytes_max);
/* As ordering_read_path, except that no read is local while keys are watched. READ_LATER begins
 * WAIT_READS. All earlier commands must have their slots. */
enum read_path replies_choose_read_path(struct replies *replies, u64 confirmed_ns);
/* Begins WAIT_BLOCKED or WAIT_TURN, or replaces it by a wait that can end. */
void replies_set_wait(struct replies *replies, enum connection_wait wait);
/* Whether a wait has just ended. */
bool replies_end_wait(struct replies *replies);
/* The port has taken the connection from its list. */
void replies_note_taken(struct replies *replies);

/* The size that flow control assumes for the next reply. */
static inline u32 replies_expected_bytes(const struct replies *replies, enum lane lane,
                                         enum reply_kind kind)
{
    if (kind == REPLY_SHORT)
        return 0;
    return atomic_load_explicit(&replies->lanes[lane].recent_bytes, memory_order_relaxed);
}

/* ---- replies_send.c: the socket ---- */

/* A message that the client has not requested. */
struct push_message {
    const u8 *head; /* copied */
    size_t head_size;
    struct shared_bytes *tail; /* borrowed; NULL: none */
    u64 position; /* of a logged message, for a gateway; 0: it cannot be produced again */
};

/* Queues a message after the replies in the output, unless too many pushes are unsent. While the
 * account is exceeded, that is more than the connection's share if it `has_flushed`, and else any.
 */
bool replies_push(struct replies *replies, const struct push_message *message, bool has_flushed);

/* Sends a small output without blocking, and adds to `*sent_bytes`. Returns enum connection_notice.
 * Thread: any. */
u32 replies_flush(struct replies *replies, u64 *sent_bytes);
/* Sends what the socket takes. `holds_input`: the port has input that it has not parsed. */
enum connection_sent replies_send(struct replies *replies, bool holds_input);
/* Whether the socket, or a lane's inbox, has bytes to be read. It needs no lock. */
bool replies_has_input(const struct replies *replies);
/* The socket has failed. */
void replies_note_reset(struct replies *replies);
/* Closes the socket. In PHASE_LINGERING, ends its output and leaves it to the caller. A lane
 * sends what it can at once. */
void replies_close(struct replies *replies);

/* ---- replies_gateway.c: the records of a lane (gateway_lane.h) ---- */

/* Moves the lane's `records` to the output, after the replies to all its commands so far. */
void replies_put_records(struct replies *replies);

/* ---- replies_state.c: settings and measures ---- */

/* Consumes the name, which may be NULL. */
void replies_set_name(struct replies *replies, char *name);
/* No command may have a slot. */
void replies_set_protocol(struct replies *replies, u8 protocol);
void replies_set_tracked(struct replies *replies, bool is_tracked);
void replies_set_tls(struct replies *replies, struct tls_stream *tls);
void replies_set_input_bytes(struct replies *replies, u64 bytes);

/* Sets for how long the oldest patient write has been in flight, if there is one. Returns whether
 * there is, and no other command has been refused meanwhile. */
bool replies_await_outcome(struct replies *replies, u64 now_ns, u64 *waited_ns);

/* Hands over what was watched; the caller owns the buffer. No WATCH may be in flight. */
struct watched replies_take_watched(struct replies *replies);
/* Lowering it requires that no write is in flight. */
void replies_set_effect(struct replies *replies, enum pipeline_effect effect);
void replies_set_link(struct replies *replies, enum client_link link);
/* Only for the transitions in phase.h. */
void replies_set_phase(struct replies *replies, enum connection_phase phase, enum end_reason why);
/* Marks the newest slot as `guarded`, if there is one. */
void replies_guard_newest(struct replies *replies);
/* Whether keys are watched, or a slot is `guarded`. */
bool replies_are_guarded(struct replies *replies);
/* Adds what WATCH commands have returned at another server. No WATCH may be in flight. */
void replies_add_watched(struct replies *replies, const u8 *keys, size_t size);
/* A WATCH was rejected, so the next EXEC aborts. */
void replies_fail_watch(struct replies *replies);

struct replies_measures {
    u64 slots;         /* commands whose replies are not in the output */
    u64 output_bytes;  /* unsent, with pushes */
    u64 sent_bytes;    /* since the start */
    u64 memory;        /* all that the connection holds, with the shared messages in its output */
    u64 flying_memory; /* a part of that */
    u64 popped_memory; /* at most: data that has no other copy */
    u64 first_slot;
    u64 quorum_ns; /* as in struct replies */
    bool watches_keys;
};

struct replies_measures replies_measure(struct replies *replies);

#endif
