/* gateway_lane.c - see gateway_lane.h. */
#include "server/clients/connection/gateway_lane.h"

#include "common/memory.h"

struct gateway_lane *gateway_lane_create(const struct gateway_attach *attach)
{
    struct gateway_lane *lane = memory_alloc_zero(1, sizeof(*lane));
    lane->attach = *attach;
    lane->progress = attach->progress;
    lane->is_resuming = attach->preamble_size > 0;
    return lane;
}

void gateway_lane_destroy(struct gateway_lane *lane)
{
    if (lane == nullptr)
        return;
    memory_free(lane);
}

enum gateway_detach gateway_lane_detach(const struct gateway_lane *lane, enum end_reason why)
{
    switch (why) {
    case END_NONE:
    case END_INTERRUPTED:
    case END_UNBLOCKED:
    case END_DRAINED:
    case END_STOP_TIMEOUT:
    case END_SHED:
    case END_REFUSED:
    case END_MOVED:
    case END_RESET:
    case END_OVERDUE:
    case END_EXIT:
        return lane->is_fresh ? DETACH_AFRESH : DETACH_MOVE;
    case END_NO_RESUME:
    case END_GAP:
        return DETACH_LOST;
    case END_CLIENT_LEFT:
    case END_QUIT:
    case END_PROTOCOL_ERROR:
    case END_CLIENT_LIMIT:
    case END_UNREAD_OUTPUT:
    case END_STALLED:
    case END_IDLE:
    case END_MEMORY:
    case END_USER_REVOKED:
    case END_SLOW_SUBSCRIBER:
    case END_KILLED:
        return DETACH_CLOSE;
    }
    UNREACHABLE();
}
