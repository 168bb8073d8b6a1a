/* gateway_lane.h - what a connection has in addition if it is a lane of a gateway.
 *
 * common/gateway_protocol.h defines the terms. The port treats a lane as an ordinary connection,
 * whose input and output pass through a link instead of a socket.
 *
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_LANE_H
#define MAILRAFT_CLIENTS_GATEWAY_LANE_H

#include "common/gateway_protocol.h"
#include "server/clients/connection/gateway_feed.h"
#include "server/clients/connection/gateway_stream.h"
#include "server/clients/policy/phase.h"

/* The first byte of a cookie's name, and so the order in which a preamble restores the state. */
enum gateway_cookie : u8 {
    COOKIE_LOGIN = 1,
    COOKIE_SETTINGS, /* protocol, name, database and modes */
    COOKIE_WATCH,
    COOKIE_ABORT, /* a command of the open transaction was refused */
    COOKIE_STREAM_IDS,
    COOKIE_TRACKING,
    COOKIE_CHANNEL, /* these are last, because they restrict a RESP2 connection */
    COOKIE_PATTERN,
    COOKIE_SHARD
};

/* State that has no cookie. */
enum gateway_pin : u8 { PIN_REDIRECT = 1, PIN_KEYSPACE = 2 };

enum gateway_step : u8 {
    GATEWAY_BETWEEN,   /* every command so far has its mark */
    GATEWAY_RUNNING,   /* a command is being dispatched */
    GATEWAY_REPLAYING, /* the same for one whose reply the client has had */
    GATEWAY_UNMARKED   /* the latest command has yet to end, or its result changes the state */
};

enum gateway_resume : u8 {
    RESUME_DONE,     /* the preamble has ended, or there was none */
    RESUME_UNFENCED, /* an earlier attachment may still execute resent input */
    RESUME_FENCED    /* none can, and the barrier is next */
};

/* What the gateway's cookies say, so that only changes are sent. */
struct gateway_cookies {
    u32 settings; /* a summary, without the names */
    bool has_login;
    bool has_new_names;
    bool has_failed_watch;
    bool has_abort;
    bool has_stream_ids;
    u32 watch_count;
    u32 watch_bytes;
};

struct gateway_lane {
    struct gateway_attach attach;     /* as received */
    struct gateway_progress progress; /* of the latest frame */

    /* ---- the link ---- */
    struct gateway_stream stream;

    /* ---- subscriptions ---- */
    struct gateway_feed feed;

    /* ---- marks and resends ---- */
    u64 parsed;         /* the offset at which the unparsed input begins */
    u64 current;        /* of the command that is being dispatched, or was last */
    u64 marked;         /* of the latest mark */
    u64 checkpoint;     /* of the latest mark without MARK_KEEP */
    u64 needs_delivery; /* of the latest reply that is neither kept nor confirmed; 0: none */
    u64 executed;       /* an earlier attachment has executed the writes through this offset */
    u32 position;       /* of the next entry */
    u32 unslotted;      /* submitted commands that have no slot yet */
    enum gateway_step step;
    enum gateway_resume resume;
    u8 pins;        /* a set of enum gateway_pin */
    bool is_unsure; /* the lane was forgotten, so those writes only may have been executed */
    bool is_kept;   /* every server keeps the current command's reply, or can repeat it */
    bool has_error; /* the port has given the current command an error of its own */
    _Atomic bool awaits_delivery; /* WAIT_OUTPUT lasts until the gateway confirms it */
    struct gateway_cookies cookies;
    struct buffer records;      /* cookies that go with the next mark */
    struct buffer queued_login; /* the cookie for an AUTH inside MULTI */
    struct buffer stream_ids;   /* from the preamble, for a resent XREAD */

    /* Guarded by the lock of struct replies. */
    bool is_fresh;        /* see DETACH_AFRESH */
    _Atomic u32 unlogged; /* entries that were refused before the log, but have used a position */
    /* Records that wait for replies. Each trailer is a u64 `end`, a u32 size and the records, which
     * follow the replies of the slots before `end`. */
    struct buffer trailers;
    size_t trailers_start;
};

struct gateway_lane *gateway_lane_create(const struct gateway_attach *attach);
/* NULL is a no-op. Thread: any. */
void gateway_lane_destroy(struct gateway_lane *lane);

static inline bool gateway_lane_is_resuming(const struct gateway_lane *lane)
{
    return lane->resume != RESUME_DONE;
}

/* The bytes that only the port's thread holds for it. */
u64 gateway_lane_memory(const struct gateway_lane *lane);

/* These take effect with the next mark. They do nothing during the preamble, whose cookies the
 * gateway has. A cookie's value is the commands that restore its state; a size of 0 deletes it. */
void gateway_lane_set_cookie(struct gateway_lane *lane, enum gateway_cookie kind, const void *name,
                             size_t name_size, const void *commands, size_t size);
/* What the client gets whenever an attachment ends; a size of 0: nothing. */
void gateway_lane_set_farewell(struct gateway_lane *lane, const void *bytes, size_t size);
static inline void gateway_lane_set_pin(struct gateway_lane *lane, enum gateway_pin pin,
                                        bool is_set)
{
    lane->pins = is_set ? lane->pins | pin : lane->pins & ~pin;
}

/* For RESET: deletes all cookies, the farewell and the pins. */
void gateway_lane_reset(struct gateway_lane *lane);
/* Appends the head of a record to those of the next mark. */
void gateway_lane_begin_record(struct gateway_lane *lane, enum gateway_record_kind kind,
                               size_t size);

/* What the gateway is told when the connection has ended for this reason. */
enum gateway_detach gateway_lane_detach(const struct gateway_lane *lane, enum end_reason why);

#endif
