/* phase.h - the phases of a connection, and the reasons for its end.
 *
 *          connection_hold_input
 *   OPEN <-----------------------> HELD      Data commands wait for a switch of the master.
 *     |                              |
 *     +--------------+---------------+       connection_end moves down, and may skip phases.
 *                    v
 *                 REFUSING                   Each further command gets an error.
 *                    v
 *                 LINGERING                  No command is taken. After the last reply, the drain
 *                    v                       takes over the socket.
 *                 FINISHING                  No command is taken. It closes as its reason says.
 *                    v  port_close
 *                  CLOSED                    The socket is gone, and later replies are dropped.
 *
 * verdict.h decides what the server does on its own account. replies_audit_locked and port_audit
 * assert what holds in each phase. */
#ifndef MAILRAFT_CLIENTS_PHASE_H
#define MAILRAFT_CLIENTS_PHASE_H

#include "common/types.h"

enum connection_phase : u8 {
    PHASE_OPEN,
    PHASE_HELD,
    PHASE_REFUSING,
    PHASE_LINGERING,
    PHASE_FINISHING,
    PHASE_CLOSED
};

/* A later reason replaces an earlier one. A close tells a library to resend its commands, so only
 * the reasons marked `safe` may be the server's own choice; verdict.h has their conditions. The
 * others are all exceptions to that rule. */
enum end_reason : u8 {
    END_NONE,
    /* PHASE_REFUSING */
    END_INTERRUPTED, /* safe: a transaction has got -LOADING, so its client starts again */
    END_UNBLOCKED,   /* safe: a drain has ended a blocking command that follows an effect */
    /* PHASE_LINGERING */
    END_DRAINED, /* safe */
    END_STOP_TIMEOUT,
    /* PHASE_FINISHING, until all commands have their replies */
    END_SHED, /* safe */
    END_CLIENT_LEFT,
    END_QUIT,
    END_PROTOCOL_ERROR,
    END_CLIENT_LIMIT,
    END_UNREAD_OUTPUT, /* of a client that has not authenticated */
    /* The same, until the output is sent */
    END_REFUSED, /* safe: the close replaces a refusal and all later replies */
    /* The same, until the port next looks at it */
    END_MOVED,     /* of a gateway's lane, which continues elsewhere. That is always safe */
    END_NO_RESUME, /* of a lane whose cookies were refused */
    END_RESET,
    END_OVERDUE, /* after a minute: a lone blocking pop, or the write of a client that has left */
    END_STALLED,
    END_IDLE,
    END_MEMORY,
    END_USER_REVOKED,
    END_GAP,
    END_SLOW_SUBSCRIBER,
    END_KILLED,
    END_EXIT
};

static inline bool end_is_abrupt(enum end_reason why)
{
    return why > END_REFUSED;
}

static inline enum connection_phase end_phase(enum end_reason why)
{
    return why >= END_SHED      ? PHASE_FINISHING
           : why >= END_DRAINED ? PHASE_LINGERING
                                : PHASE_REFUSING;
}

/* The client's side of the socket, as far as the port has noticed. */
enum client_link : u8 {
    LINK_UP,
    LINK_HUNG_UP, /* it sends no more; input may still be unread */
    LINK_RESET    /* the socket has failed, and has left the poller */
};

/* What the current pipeline has done. It ends when the client may have seen all its replies. */
enum pipeline_effect : u8 {
    EFFECT_NONE,
    EFFECT_EARLIER,   /* nothing, but the previous one wrote, and the client has not paused since */
    EFFECT_SUBMITTED, /* a write, which is in flight or has done nothing */
    EFFECT_DONE       /* a write may have been executed, or a message published */
};

#endif
