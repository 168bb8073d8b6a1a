/* gateway_lane.h - what a connection has in addition if it is a lane of a gateway.
 *
 * common/gateway_protocol.h defines the terms. The port treats a lane as an ordinary connection,
 * whose input and output pass through a link instead of a socket.
 *
 * Thread: the port's, except where noted. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_LANE_H
#define MAILRAFT_CLIENTS_GATEWAY_LANE_H

#include "common/gateway_protocol.h"
#include "server/clients/policy/phase.h"

struct gateway_lane {
    struct gateway_attach attach;     /* as received */
    struct gateway_progress progress; /* of the latest frame */

    /* ---- the link ---- */

    /* ---- subscriptions ---- */

    /* ---- marks and resends ---- */
    bool is_resuming; /* the preamble has not ended */
    bool is_fresh;    /* see DETACH_AFRESH */
};

struct gateway_lane *gateway_lane_create(const struct gateway_attach *attach);
/* NULL is a no-op. Thread: any. */
void gateway_lane_destroy(struct gateway_lane *lane);

/* What the gateway is told when the connection has ended for this reason. */
enum gateway_detach gateway_lane_detach(const struct gateway_lane *lane, enum end_reason why);

#endif
