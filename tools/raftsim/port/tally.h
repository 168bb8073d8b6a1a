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

struct port_tally {
    u64 lost_jobs; /* elements that the blocking pops of actors took, and that reached no client */
    u64 resent;    /* calls of applications */
    u64 excused[EXCUSE_NONE];
};

void port_tally_add(struct port_tally *sum, const struct port_tally *more);
/* Prints a line about the applications, if any has resent a call. */
void port_tally_print(const struct port_tally *tally, FILE *to);

#endif
