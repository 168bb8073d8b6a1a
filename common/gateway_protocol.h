/* gateway_protocol.h - what raftgate and a server send each other.
 *
 * The gateway keeps one *link* to each server's client port. Each of its clients has a *lane*, and
 * a lane's stay at one server is an *attachment*. A command is identified by its *offset*: the
 * position in the lane just after its last byte. The gateway parses no command. It keeps a client's
 * input until the server marks it as answered, and sends the rest again when the lane moves.
 *
 * A link begins with GATEWAY_GREETING, a RESP command. The server replies GATEWAY_WELCOME, or one
 * RESP error. Then both sides send only frames. All numbers are little-endian.
 *
 *   frame:  u8 kind, u24 size of the body, u32 number of the attachment (0 for the link), body
 *
 * The gateway chooses the numbers, from 1 to GATEWAY_ATTACHMENTS_MAX. The server answers every
 * ATTACH with exactly one DETACH, after which the number is free. It ignores frames that cross that
 * DETACH. A lost link ends all its attachments as DETACH_MOVE does.
 *
 * An attachment's input is its *preamble*, and then the client's bytes from `start` on. A new
 * client has no preamble. After a move it is the values of all cookies, in the bytewise order of
 * their names, and then GATEWAY_RESUME. The output is a stream of records, which frames cut
 * anywhere:
 *
 *   record: u8 kind, u32 size of the body, body
 *
 * Flow control works as in TCP. Each side may send GATEWAY_WINDOW bytes of an attachment's stream,
 * and then as many as CREDIT frames add. The server grants input as a direct connection would read
 * it. The gateway grants output unless the client has over a window of released bytes left to read.
 *
 * Each side treats what it receives as untrusted. Cookies hold passwords: never log one. */
#ifndef MAILRAFT_COMMON_GATEWAY_PROTOCOL_H
#define MAILRAFT_COMMON_GATEWAY_PROTOCOL_H

#include "common/bytes.h"

#define GATEWAY_GREETING "*2\r\n$12\r\nRAFT.GATEWAY\r\n$1\r\n1\r\n"
#define GATEWAY_WELCOME  "+OK\r\n"
#define GATEWAY_RESUME   "*1\r\n$11\r\nLANE.RESUME\r\n"

constexpr u32 GATEWAY_FRAME_HEAD_SIZE = 8;
constexpr u32 GATEWAY_RECORD_HEAD_SIZE = 5;
constexpr u32 GATEWAY_PAYLOAD_MAX = 64 * 1024; /* bytes of a stream in one frame */
constexpr u32 GATEWAY_WINDOW = 256 * 1024;
constexpr u32 GATEWAY_ATTACHMENTS_MAX = 65536;
constexpr u32 GATEWAY_ADDRESS_SIZE = 64;
/* A lane's first offset. It exceeds every preamble, whose commands count backwards from `start`. */
constexpr u64 GATEWAY_FIRST_OFFSET = (u64)1 << 32;

/* ---- frames ---- */

enum gateway_frame_kind : u8 {
    /* From the gateway, for the link */
    GATEWAY_PING = 1, /* u64, which the next STATUS echoes */
    GATEWAY_DRAIN,    /* empty. The gateway stops: close each lane when that is harmless */
    /* From the gateway, for an attachment */
    GATEWAY_ATTACH,  /* struct gateway_attach */
    GATEWAY_INPUT,   /* struct gateway_progress, then 0 or more bytes of input */
    GATEWAY_LEAVE,   /* empty. The client has closed: this is the end of the input */
    GATEWAY_ABANDON, /* empty. End the attachment now: the lane has moved, or its client is gone */
    /* From both sides */
    GATEWAY_CREDIT, /* u32 bytes */
    /* From the server */
    GATEWAY_STATUS, /* struct gateway_status: after the welcome, each PING and each change */
    GATEWAY_OUTPUT, /* 1 or more bytes of records */
    GATEWAY_DETACH  /* u8 enum gateway_detach. It may follow an incomplete record */
};

enum gateway_detach : u8 {
    DETACH_MOVE,   /* attach again, here or elsewhere. Drop what is held */
    DETACH_AFRESH, /* the same, but nothing unanswered was executed or will be: treat it as unsent
                    */
    DETACH_CLOSE,  /* release what is held, and close the client. The lane may be reused */
    DETACH_LOST    /* as DETACH_CLOSE, because the client could not be resumed */
};

/* What the gateway knows when it sends a frame. */
struct gateway_progress {
    u64 delivered; /* the highest offset of a mark that it has received */
    /* The highest commit index of any STATUS before it first sent its oldest unanswered byte. */
    u64 known_index;
};

struct gateway_attach {
    u64 lane;          /* random, and never 0 */
    u32 epoch;         /* 1 and up; it rises with each attachment of the lane */
    u32 preamble_size; /* 0: the client is new, and has never been attached */
    u64 start;         /* of the last mark without MARK_KEEP, or where the client began */
    u64 resent_end;    /* the input up to here was sent to an earlier attachment */
    struct gateway_progress progress;
    u64 message_position; /* the highest that was released; 0: none */
    u32 waited_ms;        /* since the later of the last mark and the oldest unanswered byte */
    char address[GATEWAY_ADDRESS_SIZE]; /* of the client, as "host:port"; "": a Unix socket */
};

struct gateway_status {
    u64 echo; /* of the latest PING; 0: there was none */
    u64 commit_index;
    u64 cluster;   /* its incarnation, which changes in a restore; 0: not known yet */
    u32 level;     /* the cluster's feature level; 0: not known yet */
    bool is_ready; /* it has a leader, is not behind, and does not drain */
    bool is_leader;
};

struct gateway_frame {
    enum gateway_frame_kind kind;
    u32 number;
    union {
        u64 ping;
        struct gateway_attach attach;
        struct gateway_progress progress; /* of INPUT */
        u32 credit;
        struct gateway_status status;
        enum gateway_detach detach;
    };
    const u8 *payload; /* of INPUT and OUTPUT; borrowed */
    u32 payload_size;
};

enum gateway_decoded : u8 { GATEWAY_WHOLE, GATEWAY_INCOMPLETE, GATEWAY_MALFORMED };

/* Decodes the frame that `data` begins with, and stores its size if it is whole. It checks all that
 * needs no state, but not whether the sender may send this kind. */
enum gateway_decoded gateway_frame_decode(const u8 *data, size_t size, struct gateway_frame *frame,
                                          size_t *used);
/* Appends a frame. If `payload` is NULL, the caller appends `payload_size` bytes next. */
void gateway_frame_encode(const struct gateway_frame *frame, struct buffer *to);

/* ---- records ----
 *
 * The gateway *holds* replies and cookies until the next mark, which *releases* them together. A
 * push, message or position is held only if something is held before it. So a client gets every
 * byte in the server's order, and what is not released can be produced again elsewhere. */

enum gateway_record_kind : u8 {
    GATEWAY_REPLY = 1, /* bytes for the client */
    GATEWAY_MARK,      /* u64 offset, u8 flags: the commands up to this offset are answered */
    GATEWAY_COOKIE,    /* u32 size, the name, the value. No value: delete it. No name: delete all */
    GATEWAY_FAREWELL,  /* a cookie of its own: bytes for the client whenever an attachment ends */
    GATEWAY_PUSH,      /* bytes for the client, which cannot be produced again */
    GATEWAY_MESSAGE,   /* u64 message position, then bytes for the client, which may be none */
    GATEWAY_CONFIRM    /* empty. Send an INPUT frame now, so that the server learns the progress */
};

enum gateway_mark_flag : u8 {
    MARK_KEEP = 1,  /* send these commands again after a move; the server omits their replies */
    MARK_PINNED = 2 /* until the next mark, the client has state that cannot move */
};

constexpr u32 GATEWAY_MARK_SIZE = 9;

static inline void gateway_record_head(u8 to[static GATEWAY_RECORD_HEAD_SIZE],
                                       enum gateway_record_kind kind, u32 size)
{
    to[0] = kind;
    store_u32(to + 1, size);
}

#endif
