/* tally.h - the losses and duplicates that a run has counted, but that fail no check. */
#ifndef MAILRAFT_SIM_PORT_TALLY_H
#define MAILRAFT_SIM_PORT_TALLY_H

#include <stdio.h>

#include "common/types.h"

/* Why a command of an application (app.h) may take effect although the application has given up on
 * it. The second to the fifth need a command that was forwarded or logged by then. */
enum port_excuse {
    EXCUSE_TIMEOUT_REPLY,  /* it got -TIMEOUT, and is no blocking pop */
    EXCUSE_SERVER_FAILED,  /* its server crashed or froze */
    EXCUSE_CLIENT_TIMEOUT, /* the client or its balancer timed out */
    EXCUSE_SENTINEL_BOUND, /* the sentinels had stopped waiting for the old master */
    EXCUSE_WAIT_BOUND,     /* a pop had waited a minute for its outcome */
    EXCUSE_SLOW_PIPELINE,  /* during a stop, its pipeline or WATCH paused, or it outlasted
                              stop-timeout */
    /* The master was replaced while it was frozen or cut off, and its client hears of that only
       after both have resumed their work. */
    EXCUSE_MISSED_SWITCH,
    EXCUSE_NONE
};

/* Why a client of the gateway (gateway_host.h) may notice that it has more than one Redis. */
enum gateway_excuse : u8 {
    GATEWAY_EXCUSE_DEPARTURE,      /* it left before its replies, or half-closed during a fault */
    GATEWAY_EXCUSE_CRASH,          /* of the gateway */
    GATEWAY_EXCUSE_REPLY_BOUND,    /* its new server skipped the entry, or has a full cache */
    GATEWAY_EXCUSE_MESSAGE_BOUND,  /* the same for a message, or it is beyond client-output-bytes */
    GATEWAY_EXCUSE_LANE_BOUND,     /* the table of lanes has been replaced since its command */
    GATEWAY_EXCUSE_DIRECT_MESSAGE, /* a message on its channel bypassed the log, or one was lost */
    GATEWAY_EXCUSE_UNKNOWN_LOSS,   /* it lacks a direct message, which no running server knows */
    GATEWAY_EXCUSE_PASSWORD,       /* its user was revoked */
    GATEWAY_EXCUSE_MEMORY,         /* it is large, and the gateway or a server was near its limit */
    GATEWAY_EXCUSE_RESTORE,
    GATEWAY_EXCUSE_PINNED, /* it gets keyspace events, which cannot move */
    GATEWAY_EXCUSE_STALL,  /* it was slow to read or write, for which a server closes any client */
    GATEWAY_EXCUSE_OUTAGE, /* it reached no server for a minute, or until the gateway had to exit */
    GATEWAY_EXCUSE_NONE
};

struct port_tally {
    u64 lost_jobs; /* elements that the blocking pops of actors took, and that reached no client */
    u64 resent;    /* calls of applications */
    u64 excused[EXCUSE_NONE];
    u64 moves; /* of the gateway's clients */
    u64 gateway_excused[GATEWAY_EXCUSE_NONE];
};

void port_tally_add(struct port_tally *sum, const struct port_tally *more);
/* Prints a line each about the applications and the gateway, if they have resent or moved. */
void port_tally_print(const struct port_tally *tally, FILE *to);

#endif
