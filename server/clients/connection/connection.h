/* connection.h - one client: its places for answers, and the bytes on their way to it.
 *
 * Two threads meet here. The port reads, parses and gives each command a *place*, numbered from 0
 * up; the server thread answers places in any order. Answers leave in the order of the places: an
 * answer whose turn it is goes straight to the output, another waits in its place.
 *
 * An idle connection holds this struct and nothing else: input, output, parser and the ring of
 * places beyond the built-in ones exist only while they hold something.
 *
 * Lifetime: counted. The port has a reference until it closes the connection; so has each command
 * under way and each list that the connection is in. Answers to a closed connection are dropped.
 *
 * Memory: what a connection holds, on both sides, is charged to the account that all share
 * (struct connection_bounds). While memory is short, a connection whose unread replies exceed its
 * share gets no further commands taken (see also flow.h). Beyond the limit, the port disconnects
 * the largest and slowest (bounds.c).
 *
 * Deferred reads: the size of a reply is known only afterwards. If an unlogged read's reply does
 * not fit, it is dropped, and so are those of the reads that follow it. The port submits them again
 * in order, once all have returned and the client has made room. They count as in flight until
 * then, so no write overtakes them. A logged command cannot be repeated, and its reply is kept.
 *
 * Waiting: when a command may not be taken yet (see connection_may_take), the connection notes why,
 * and the port stops parsing it. Whoever makes the reason go away under the lock asks for the port
 * in the same breath; so no wake-up is lost.
 *
 * Refusals: go-redis resends a whole pipeline if its first reply is -CLUSTERDOWN. So that reply
 * promises that no write which was sent with it runs either. The port refuses further commands
 * until it has consumed all input, and only the port releases the reply: after the connection's
 * writes in flight have ended, and as -BUSY if one of those may have been executed. */
#ifndef MAILRAFT_CLIENTS_CONNECTION_H
#define MAILRAFT_CLIENTS_CONNECTION_H

#include <stdatomic.h>

#include "common/bytes.h"
#include "common/sha256.h"
#include "common/sync.h"
#include "server/clients/connection/continuation.h"
#include "server/clients/connection/ordering.h"
#include "server/clients/connection/output.h"
#include "server/clients/connection/reply_kind.h"
#include "server/clients/push/subscribers.h"
#include "server/clients/resp/resp_parser.h"
#include "server/clients/statistics/error_counts.h"
#include "server/mail/command.h"
#include "server/status/status.h"

struct flow_queue;
struct kv_user;
struct tls_stream;
struct tracked_client;
struct transaction;

enum {
    SOCKET_NAME_SIZE = 64,       /* an IPv6 address in brackets, and a port */
    SCRATCH_SIZE = 64 * 1024,    /* a read of a connection that holds no input */
    PLACES_BUILT_IN = 2,         /* places that need no allocation */
    PLACES_MAX = 1024,           /* commands of one connection under way; a power of two */
    INLINE_SEND_MAX = 64 * 1024, /* the most queued output that the server thread sends */
    /* The part of the bound on output that an answer is guessed to have while none was seen: how
     * deep the first pipeline of reads may be. */
    GUESS_DIVISOR = 16
};

/* The two paths of store commands, which flow control treats separately. */
enum lane { LANE_READS, LANE_LOG, LANE_COUNT };

static inline enum lane lane_of(enum command_class class)
{
    return class == COMMAND_READ ? LANE_READS : LANE_LOG;
}

/* The commands that have left a lane since the start. */
struct lane_totals {
    _Atomic u64 bytes; /* as in struct window_load; added first */
    _Atomic u64 succeeded;
    _Atomic u64 failed; /* with -CLUSTERDOWN or -TIMEOUT */
};

/* One connection's part in a lane. */
struct connection_lane {
    u32 awaited; /* replies in flight that may be large */
    /* A cautious size for those, which limits the depth of a pipeline. It rises at once, and falls
     * only while it holds up the connection. */
    u32 guess_bytes;
    _Atomic u32 recent_bytes; /* their measured size; the port reads it without the lock */
    u16 succeeded;            /* these three are yet to be added to struct lane_totals */
    u16 failed;
    u64 done_bytes;
};

/* What all connections share. */
struct connection_bounds {
    u64 output_max;             /* bytes of unsent answers of one connection */
    _Atomic u64 memory_max;     /* bytes that all connections together may hold */
    _Atomic u64 spare_bytes;    /* what the quota leaves of the host's memory; 0: unknown */
    _Atomic u64 memory;         /* bytes that they hold */
    _Atomic u32 connections;    /* how many there are */
    _Atomic u64 output_bytes;   /* sent to all of them */
    struct error_counts errors; /* among their replies */

    struct connection *_Atomic granted;  /* see flow.h; only compared */
    struct lane_totals done[LANE_COUNT]; /* written often: apart from the limits above */
};

enum place_state {
    PLACE_WAITING,   /* not answered */
    PLACE_COMPLETED, /* the port has to resume its continuation */
    PLACE_DEFERRED,  /* a read to be submitted again; `bytes` is its body */
    PLACE_PUBLISH,   /* a message that leaves when its slot is the first (publishing.h) */
    PLACE_ANSWERED
};

/* A reply slot. */
struct place {
    u8 *bytes; /* the answer, or a struct server_status; NULL when size is 0 */
    size_t size;
    const struct continuation *then; /* NULL: none */
    u32 argument;                    /* for the continuation */
    u8 state;                        /* enum place_state */
    u8 class;                        /* enum command_class; COMMAND_READ for a logged read */
    bool logged_read : 1;
    bool muted : 1;    /* the client does not want to hear this answer */
    bool given_up : 1; /* the port has answered it, as the server did not; that answer is dropped */
    bool refused : 1;  /* holds a -CLUSTERDOWN that the port has not released */
    bool after_write : 1; /* of a deferred read */
    u8 reply_kind;        /* enum reply_kind */
    u32 expected;         /* bytes of the reply */
    u32 flying;           /* bytes of the command under way */
    u32 given_ms;         /* when the command was taken; it wraps around */
    u64 revision;         /* the reply waits for the invalidations through this; 0: it does not */
};

/* What has to be true before the next command may be taken. */
enum connection_wait {
    WAIT_NOTHING,
    WAIT_READS,  /* reads answered: a write must not overtake them */
    WAIT_ALL,    /* everything answered: the command changes how answers look */
    WAIT_PLACES, /* places free again */
    WAIT_OUTPUT, /* the client has read some of its answers */
    WAIT_TURN,   /* flow control has released the connection */
    WAIT_OVER,   /* nothing any more, but its input has yet to be parsed */
    WAIT_BLOCKED /* the blocking command has ended: see connection_set_wait */
};

/* What kind of command wants to be taken. */
enum connection_take { TAKE_LOCAL, TAKE_ALONE, TAKE_READ, TAKE_WRITE, TAKE_STATUS };

/* What the caller has to do for the connection after letting go of its lock. */
enum connection_notice {
    NOTICE_NONE = 0,
    NOTICE_DIRTY = 1, /* put it into the list of those to be sent to */
    NOTICE_PORT = 2   /* hand it to the port */
};

/* How far a client has come: compared with what it was, whether it gets on. */
struct connection_progress {
    u64 commands; /* taken */
    u64 received; /* bytes */
    u64 sent;
};

/* What the port waits for from a client, with patience that ends. */
enum connection_patience {
    PATIENCE_NONE,
    PATIENCE_HALF,   /* the rest of a command */
    PATIENCE_ANSWER, /* that it reads answers, so that its next command can be taken */
    PATIENCE_HOST,   /* that its host is there at all: it may read its answers when it likes */
    PATIENCE_NAME    /* that it says who it is, or ends TLS' handshake: others want its place */
};

/* What stands between the socket and the commands (secure.c). */
enum connection_guard {
    GUARD_NONE,
    GUARD_UNDECIDED, /* nothing has come yet: the first byte tells */
    GUARD_TLS        /* connection->tls */
};

/* See login.h. */
enum login_stage {
    LOGIN_IDLE,    /* nothing is known; the version may have been requested */
    LOGIN_VERSION, /* `version` has arrived; a barrier may have been submitted */
    LOGIN_CURRENT, /* the barrier has completed */
    LOGIN_FAILED
};

/* All zeros: provisional, without a password. */
struct login {
    struct digest password;
    i64 version;   /* of the leader's table; -1: unknown */
    u64 failed_at; /* bytes received by then: all commands among them fail without a new attempt */
    enum command_failure failure;
    enum login_stage stage;
    bool is_confirmed;
    bool changes_users; /* the previous command does, and the next must see the result */
};

/* See key_listing.h. All zeros: none. */
struct key_listing {
    enum { LISTING_NONE, LISTING_WHOLE, LISTING_CHUNKS, LISTING_DONE, LISTING_FAILED } stage;
    i64 cursor;
    u64 count;
    struct buffer reply; /* the keys so far, or an error */
};

struct blocked;
struct watch;
struct host;

struct connection {
    _Atomic u32 references;
    int fd; /* closed by the port, under the lock */
    struct connection_bounds *bounds;
    u64 id;

    /* ---- the port's alone ---- */
    struct connection *next; /* in the port's list of all */
    struct connection *previous;
    struct buffer input;        /* unparsed bytes from input_start on */
    size_t input_start;         /* a prefix already parsed */
    struct resp_parser *parser; /* of a command begun and not complete; NULL: none */
    char *name;                 /* NULL: none; also the two below. Changed under lock, for others */
    char *library_name;
    char *library_version;
    const char *last_command;
    struct transaction *transaction; /* what was queued since MULTI; NULL: there was none */
    u64 created_ns;
    u64 active_ns; /* of the last command */
    u64 heard_ns;  /* when bytes last came */
    u64 quiet_ns;  /* the drain's: since when it has seen nothing under way; 0: not so */
    struct connection *patient_next; /* in the list of those whose patience ends, by deadline */
    struct connection *patient_previous;
    u64 patience_ends_ns;
    struct connection_progress seen; /* when that patience began */
    u64 idle_ns;                     /* since when admission.c has seen it idle; 0: it has not */
    u64 idle_bytes;                  /* received and sent by then */
    u64 commands;                    /* taken */
    u64 received;                    /* bytes */
    u64 input_noted;                 /* bytes that the account knows of */
    struct watch *watch;             /* NULL: it does not watch */
    struct blocked *blocked;         /* its blocking command in progress; NULL: none */
    u64 blocked_memory;              /* bytes of that */
    u64 tracking_memory;             /* bytes of `tracked` */
    struct ear *ear;                 /* NULL: it hears no events of the server's */
    struct subscriber listens;       /* to what others publish */
    struct connection *pushed_next;  /* in the list of those that were told something this round */
    struct host *host;               /* where it comes from (hosts.h); NULL: nobody counts */
    u32 interest;                    /* what epoll watches */
    u8 patience;                     /* enum connection_patience */
    u8 guard;                        /* enum connection_guard */
    bool redirect;                   /* answer -MOVED instead of forwarding */
    bool is_monitor;                 /* it has sent MONITOR */
    const struct kv_user *user;      /* of clients->access.users; NULL: it has not said who it is */
    struct login login;
    struct saved_login *saved_login; /* from before an AUTH inside MULTI; NULL: none */
    struct key_listing listing;
    u8 database;  /* selected */
    bool selects; /* the previous command may select another or log in, so the next waits */
    bool end_of_input;
    bool hung_up;    /* the client has closed its side, after input that is not read yet */
    bool quiet;      /* CLIENT REPLY OFF */
    bool quiet_next; /* CLIENT REPLY SKIP: the next command */
    bool quiet_this; /* ... which is this one */
    bool no_evict;
    bool no_touch;
    bool has_gap : 1;          /* it may have missed a message, and is disconnected */
    bool is_throttled : 1;     /* it is in publishing.throttled */
    unsigned prerequisite : 2; /* enum prerequisite */
    bool has_published : 1;
    bool awaits_peers : 1; /* the previous command does (fan_out.h), so the next waits */
    bool is_sentinel;      /* it came to the Sentinel port */
    bool is_reserved;      /* it came when max-clients was reached: see admission.h */
    bool pushed;           /* is in that list */
    bool too_slow;         /* there was no room for what it was to be told: it is hung up on */

    struct flow_queue *queue; /* that it waits in; NULL: none */
    struct connection *queue_next;
    struct connection *queue_previous;
    u64 queued_ns;  /* when its next command first had to wait; 0: it has not */
    u64 drained_ns; /* when its socket last became full, or had room again */

    /* The port's alone, too, which therefore sends all; NULL: plain. Set before the first command.
     */
    struct tls_stream *tls;

    struct mutex lock;
    /* ---- Guarded by lock ---- */
    struct output output;
    struct buffer watched; /* what WATCH has answered (kv/kv_transaction.h) */
    bool watch_failed;     /* or has not: then no transaction may rely on it */
    bool was_executed;     /* the transaction that `selects` */
    u8 next_database;      /* once the command that `selects` has completed */
    bool port_sends;       /* the server thread keeps its hands off the socket */
    bool broken;           /* the socket failed, or an answer had to be dropped */
    bool in_dirty;         /* is in that list, which holds a reference */
    bool in_port;
    u64 sent;         /* bytes */
    u64 input_memory; /* bytes of input, parser and transaction */
    u64 flying_bytes; /* of commands under way */
    u64 charged;      /* bytes in the account */
    struct place built_in[PLACES_BUILT_IN];
    struct place *places; /* ring, by number modulo capacity: built_in, or allocated */
    u32 capacity;         /* a power of two */
    u32 completed;        /* places in PLACE_COMPLETED */
    u64 first;            /* number of the oldest place not yet in the output */
    u64 end;              /* number of the next place to be given */
    struct ordering ordering;
    u64 stored_bytes; /* answers in places */
    struct connection_lane lanes[LANE_COUNT];
    u32 refused_places;
    _Atomic u32 deferred; /* slots in PLACE_DEFERRED; the port reads it without the lock */
    u64 deferred_from;    /* no earlier slot is deferred */
    u64 reads_end;        /* 1 + the slot of the newest unlogged read whose reply was kept */
    u64 popped_bytes;     /* of REPLY_POPPED replies, since all was last sent */
    u64 executed_end;     /* 1 + the number of the newest write that may have been executed */
    /* The error for further commands; NULL: none. The port reads it without the lock. */
    const char *_Atomic refusal;
    struct connection *dirty_next; /* Guarded by the lists' lock, as port_next. */
    struct connection *port_next;

    /* Only the port changes these, under the lock, and it reads them without. They have a word to
     * themselves, because the compiler may read neighbouring flags with one load. */
    _Alignas(u64) u8 wait; /* enum connection_wait */
    u8 protocol;           /* 2 or 3 */
    bool leaving;          /* the port drains: it sends all answers, since each may be the last */
    bool closing;          /* to be closed when all answers are out */
    bool closed;
    u16 publishes;                  /* slots in PLACE_PUBLISH */
    struct tracked_client *tracked; /* NULL: CLIENT TRACKING is off */
};

/* With one reference, the port's. */
struct connection *connection_create(int fd, u64 id, u64 now_ns, struct connection_bounds *bounds);
void connection_hold(struct connection *connection, u32 count);
void connection_release(struct connection *connection, u32 count);

/* How many commands of that kind may be taken now, one behind the other; but for reads and writes
 * it is one at a time. 0: none; then the reason is noted, and the port gets the connection back
 * when it has gone. All that were taken before have their places. */
struct allowance {
    u32 count;
    /* If the commands go to the log (ordering.h): how many may, and how many of them may return
     * data. Both are 0 otherwise. */
    u32 logged;
    u32 logged_data;
};
/* Thread: port. */
struct allowance connection_may_take(struct connection *connection, enum connection_take take);

/* Gives the next places to commands that have arrived and go to the server: to `first` and all that
 * follow it in its list. Sets the `slot` of each; its `owner`, with a reference; and its
 * `after_write`: whether writes of this connection are unanswered. Thread: port. */
void connection_give_places(struct connection *connection, struct command *first,
                            const struct continuation *then, u32 argument);

/* Takes the name over; NULL: it has none. Thread: port. */
void connection_put_name(struct connection *connection, char *name);

/* From the next answer on. Nothing of the connection may be under way. Thread: port. */
void connection_set_protocol(struct connection *connection, u8 protocol);

/* An answer of the port's own, behind all places given so far. Thread: port. */
void connection_answer_local(struct connection *connection, const u8 *bytes, size_t size);

/* Tells the client something that it has not asked for just now: behind the answers that are in
 * order already, whatever it wants to hear of answers. Returns false, and tells nothing, when it
 * has left too much unread. Thread: port. */
bool connection_push(struct connection *connection, const u8 *bytes, size_t size);

/* Bytes that wait to be sent to it. Thread: port. */
u64 connection_unread(struct connection *connection);

/* The server's answer to a place, a value. Returns enum connection_notice. Thread: any. */
u32 connection_answer_place(struct connection *connection, const struct command *command,
                            const u8 *value, size_t size);
/* The same for a COMMAND_STATUS. */
u32 connection_answer_status(struct connection *connection, u64 number,
                             const struct server_status *status);

/* The same for `first` and the commands behind it, as long as they are this connection's: each
 * takes the next `answer_size` bytes of `*answers`, which moves on. Sets `*count` to how many they
 * are. The commands stay the caller's, as do their references. */
u32 connection_answer_places(struct connection *connection, const struct command *first,
                             const u8 **answers, u32 *count);

/* ---- deferred reads. Thread: port. ---- */

/* For how many bytes of replies deferred reads may be submitted now; 0: none may. */
u64 connection_room_for_deferred(struct connection *connection);
/* Copies the oldest deferred slot, whose bytes stay the connection's; false if there is none. */
bool connection_peek_deferred(struct connection *connection, u64 *number, struct place *place);
/* That slot waits for the server again, whose command gets a reference. */
void connection_retry_deferred(struct connection *connection, u64 number);

/* ---- messages in slots (publishing.h). Thread: port. ---- */

/* Whether any command has a slot. */
bool connection_has_places(struct connection *connection);
/* Gives the next slot to a copy of an encoded message. */
void connection_put_publish(struct connection *connection, const struct buffer *message);
/* If the first slot holds a message, as connection_take_completed. */
bool connection_take_publish(struct connection *connection, u64 *number, struct place *place);

/* ---- client-side caching (push/tracking.h). Thread: port, except where noted. ---- */

/* While it is set, the port is told of every reply. */
void connection_set_tracked(struct connection *connection, struct tracked_client *tracked);
/* If the connection tracks, the slot's coming reply waits for its release. Thread: any. */
void connection_hold_reply(struct connection *connection, u64 number, u64 revision);
/* The oldest slot whose reply has not left. Stores its revision if it is held, otherwise 0. */
u64 connection_first_place(struct connection *connection, u64 *revision);
/* Releases that slot. */
void connection_release_reply(struct connection *connection);
/* Whether a held write has this revision; if so, stores its slot. */
bool connection_find_write(struct connection *connection, u64 revision, u64 *number);

/* ---- transactions, stalls and sending ---- */

/* What was watched, for a transaction; nothing is any more. The buffer is the caller's. Returns
 * false when that is not known: a WATCH was answered by an error. None of them may be under way.
 * Thread: port. */
bool connection_take_watched(struct connection *connection, struct buffer *watched);

/* What the port answers by itself while the server's thread has stalled. */
struct stall_answers {
    u64 now_ns;
    u64 patience_ns;                    /* so long a command waits for the server's answer */
    u64 status_patience_ns;             /* the same for an internal one (continuation.h) */
    bool status_only;                   /* all other commands keep waiting */
    const struct server_status *status; /* what is known */
};

/* Answers the commands whose time is up: by the status where that is asked, by a definite error for
 * reads, and that the outcome is unknown for all others. The server's answers to these are dropped
 * when they come. Thread: port. */
void connection_give_up(struct connection *connection, const struct stall_answers *answers);

/* The first slot whose continuation is due; false if there is none. The caller owns its bytes, and
 * must settle it. Thread: port. */
bool connection_take_completed(struct connection *connection, u64 *number, struct place *place);
/* Fills a slot with a reply in the client's protocol. Thread: port. */
void connection_settle(struct connection *connection, u64 number, const u8 *bytes, size_t size);

enum connection_sent {
    SENT_ALL,     /* nothing is left, or somebody else sends it */
    SENT_PARTLY,  /* the port has to wait for room in the socket */
    SENT_NOT_MORE /* the connection is broken */
};

/* Sends what is in order, without blocking, in the server thread. Returns enum connection_notice.
 */
u32 connection_flush(struct connection *connection, u64 *sent_bytes);
/* The same in the port, with no limit but the socket's. SENT_NOT_MORE also when it was to be closed
 * behind its last answer, and that is out. */
enum connection_sent connection_flush_port(struct connection *connection);

/* Begins WAIT_BLOCKED or WAIT_TURN, or replaces it by a wait that can end. Thread: port. */
void connection_set_wait(struct connection *connection, enum connection_wait wait);

/* Whether the wait is over; if so, none is noted any more. Thread: port. */
bool connection_may_go_on(struct connection *connection);

/* The port has taken it out of its list: whoever needs the port from now on asks again. */
void connection_note_taken(struct connection *connection);

/* Tells the account what input and parser hold by now. Thread: port. */
void connection_note_input(struct connection *connection);
/* Gives back what a closed connection held of its input. Thread: port. */
void connection_drop_input(struct connection *connection);
/* Bytes that it holds, of both sides; those that its end would give back. Thread: port. */
u64 connection_memory(struct connection *connection);
u64 connection_evictable(struct connection *connection);
struct connection_progress connection_progress(struct connection *connection);
/* Whether the server has commands of the connection, and a slot before `end` has no reply yet. */
bool connection_awaits_server(struct connection *connection, u64 end);
/* Unsent bytes that were removed from the store, at most. Thread: port. */
u64 connection_popped(struct connection *connection);

/* From how many bytes of all connections memory is short, and whether it is. Thread: any. */
u64 connection_short_from(const struct connection_bounds *bounds);
bool connection_memory_is_short(const struct connection_bounds *bounds);
/* Whether memory is short, and a command or reply of this size exceeds a connection's share. */
bool connection_needs_grant(const struct connection_bounds *bounds, u64 bytes);

/* The size that flow control assumes for the connection's next reply. Thread: port. */
static inline u32 connection_expected_reply(const struct connection *connection, enum lane lane,
                                            enum reply_kind kind)
{
    if (kind == REPLY_SHORT)
        return 0;
    return atomic_load_explicit(&connection->lanes[lane].recent_bytes, memory_order_relaxed);
}

/* To be closed as soon as all answers are out. Thread: port. */
void connection_close_when_done(struct connection *connection);

/* Whether nothing is under way: all its commands are answered, and all answers are sent. Thread:
 * port. */
bool connection_is_quiet(struct connection *connection);

/* From now on the server thread leaves all sending to the port. Thread: port. */
void connection_begin_leaving(struct connection *connection);
/* Whether answers wait to be sent, and no more are due. Thread: port. */
bool connection_has_last_answer(struct connection *connection);
/* Whether a WATCH or a MULTI waits for its EXEC. Thread: port. */
bool connection_is_in_transaction(struct connection *connection);

/* Whether the client listens to anything. */
static inline bool connection_listens(const struct connection *connection)
{
    const u32 *counts = connection->listens.count;
    return counts[TOPIC_CHANNEL] + counts[TOPIC_PATTERN] + counts[TOPIC_SHARD] > 0;
}

/* Whether the client receives push messages of any kind. */
static inline bool connection_is_streaming(const struct connection *connection)
{
    return connection_listens(connection) || connection->watch != NULL || connection->ear != NULL ||
           connection->is_monitor;
}

/* A RESP2 client cannot tell such messages from replies, so it may run only a few commands. */
static inline bool connection_is_restricted(const struct connection *connection)
{
    return connection->protocol < 3 && connection_is_streaming(connection);
}

/* Where the client is, or which of our addresses it has called. */
void connection_address(const struct connection *connection, bool peer, char *text, size_t size);

/* Closes the socket, drops all answers. Thread: port. */
void connection_close(struct connection *connection);

/* ---- for connection*.c alone, with the lock held ---- */

enum { CHARGE_STEP = 4 * 1024 /* what a connection may hold uncharged between two flushes */ };

static inline struct place *place_at(struct connection *connection, u64 number)
{
    return &connection->places[number & (connection->capacity - 1)];
}

static inline bool is_unlogged_read(const struct place *place)
{
    return place->class == COMMAND_READ && !place->logged_read;
}

/* Bytes that it holds, of both sides. */
u64 connection_memory_locked(const struct connection *connection);
/* Charges to the account of all what has changed, if that is more than `step`. */
void connection_charge_locked(struct connection *connection, u64 step);
/* Bytes that the client has not got yet, wherever they are. */
u64 connection_unsent_locked(const struct connection *connection);
/* Whether the reason for waiting has gone. */
bool connection_wait_is_over_locked(const struct connection *connection);
/* Unsent bytes beyond which no command is taken. */
u64 connection_output_max(const struct connection *connection);
/* Whether this one has to bear it that all together hold too much. */
bool connection_is_over_its_share_locked(const struct connection *connection);

/* Sends as much of the output as the socket takes, and adds that to `*sent_bytes`. */
enum connection_sent connection_send_locked(struct connection *connection, u64 *sent_bytes);

/* Appends the first slot's reply to the output. A large reply to a lone read is offered to the
 * socket first, which saves a copy and a hand-off to the port. A flush must still follow. */
void connection_output_reply_locked(struct connection *connection, const u8 *reply, size_t size);

#endif
