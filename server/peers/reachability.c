/* reachability.c - whether a link counts as down, for health checks. See peers.h. */
#include "common/clock.h"
#include "server/peers/peer.h"

#define RECONNECT_NS (500 * NS_PER_MS)
#define DELAY_NS_MAX (5 * NS_PER_S)

enum { ALL_PPM = 1000000 };

static bool blocks_everything(const struct link_fault *fault)
{
    return fault->to != SERVER_NONE && fault->only == MESSAGE_NONE &&
           (fault->cut || fault->loss >= ALL_PPM || fault->delay.low >= DELAY_NS_MAX);
}

bool peers_is_unreachable(struct peers *peers, server_id id)
{
    struct peer *peer = peers_find(peers, id);
    if (peer == NULL)
        return false;
    mutex_lock(&peer->lock);
    bool unreachable =
        blocks_everything(&peer->fault) ||
        (peer->outgoing < 0 && clock_monotonic_ns() >= peer->outgoing_lost_ns + RECONNECT_NS);
    mutex_unlock(&peer->lock);
    return unreachable;
}
