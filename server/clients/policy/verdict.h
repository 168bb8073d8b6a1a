/* verdict.h - what the server does with a connection, given its service and the connection's facts.
 *
 * Many workers exit on an error reply, but all libraries reconnect, and many resend what has no
 * reply, or their whole pipeline. So a close is better than an error if nothing has happened, and
 * worse otherwise. The server therefore does not close a connection on its own account:
 *
 * - while a pipeline that has had an effect is still arriving, or lacks a reply;
 * - while it watches keys or is inside MULTI, which a library forgets when it reconnects. Its next
 *   refused command gets -LOADING, which libraries take for a broken connection. Then it closes.
 *
 * A pipeline has ended when its client has paused, or has had all its replies. Two cases get a
 * close regardless. A client that never pauses would otherwise never leave a server that is cut
 * off, so there all its replies are enough. And socket.io exits on an error from PUBLISH, so a
 * pub/sub command gets one only after another command has. */
#ifndef MAILRAFT_CLIENTS_VERDICT_H
#define MAILRAFT_CLIENTS_VERDICT_H

#include "server/clients/policy/phase.h"
#include "server/clients/policy/service.h"

enum occasion : u8 {
    AT_INPUT,   /* bytes have come, and are not yet part of the input */
    AT_COMMAND, /* a data command is next, and the server cannot serve it */
    AT_PUBSUB,  /* the same for a pub/sub command */
    AT_REFUSAL, /* a -CLUSTERDOWN is the next reply, and no write is in flight */
    AT_SWEEP    /* time has passed */
};

/* What the connection waits for, apart from commands that have a timeout. */
enum connection_pending : u8 {
    PENDING_NONE,
    PENDING_LOGIN,   /* a check of the users, for the next command */
    PENDING_OUTCOME, /* of patient writes, and no other command has been refused */
    PENDING_STEP,    /* of its blocking command */
    PENDING_DATA     /* it is blocked, with nothing in flight */
};

enum input_backlog : u8 {
    BACKLOG_NONE,
    BACKLOG_BYTES,   /* a partial command, or bytes in the socket */
    BACKLOG_COMMANDS /* that were read, and wait for their turn */
};

enum client_context : u8 { CONTEXT_NONE, CONTEXT_WATCH, CONTEXT_MULTI };

struct connection_facts {
    enum connection_phase phase;
    enum pipeline_effect effect;
    enum connection_pending pending;
    enum input_backlog backlog;
    enum client_context context; /* that a new connection would lack */
    bool is_refused;             /* a command of its pipeline has been */
    bool uses_cluster;           /* it is no mere monitor */
    bool is_new;         /* opened since shedding began: by no balancer, but perhaps a person */
    bool is_slow_mover;  /* to a new master */
    bool is_paused;      /* no bytes have come for PIPELINE_PAUSE_NS */
    bool is_idle;        /* nor for longer, and it has had all replies as long */
    bool has_held_reply; /* its last reply is held back */
    bool is_overdue;     /* a patient write has waited for a minute */
    bool has_left;       /* known only if it is overdue */
};

enum port_action : u8 {
    ACTION_RUN, /* or continue to wait; a refusal is sent as it is */
    ACTION_HOLD,
    ACTION_REFUSE, /* the next command, or the blocked one; a refusal becomes -LOADING */
    ACTION_DROP,   /* the held commands, if the client has left; otherwise run them */
    ACTION_CLOSE
};

struct port_verdict {
    enum port_action action;
    enum end_reason why; /* for connection_end; END_NONE: the connection stays open */
};

struct port_verdict verdict_decide(const struct service *service,
                                   const struct connection_facts *facts, enum occasion occasion);

#endif
