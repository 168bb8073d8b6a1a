/* gateway_drain.c - closes the clients of a gateway that stops. See gateway.h.
 *
 * The verdicts are those of this server's own drain (drain.c), on a schedule that begins with the
 * DRAIN frame. At first, a client that is between two commands gets no more replies. So it pauses,
 * and its last reply then leaves together with the close. The gateway sets the deadline. */
#include "server/clients/port/gateway.h"
#include "server/clients/requests/blocked.h"

/* As long as a corked socket holds a reply. */
constexpr u64 HOLD_NS = 200 * NS_PER_MS;
/* For how long a client that never pauses is spared, and one whose pipeline has had an effect. */
constexpr u64 PAUSE_PATIENCE_NS = 1 * NS_PER_S;
constexpr u64 EFFECT_PATIENCE_NS = 3 * NS_PER_S;
constexpr int POLL_MS = 10;

static u64 drain_began_ns(const struct connection *lane)
{
    return lane->replies.gateway->stream.link->gateway_link->drain_ns;
}

void gateway_drain_hold(const struct clients *clients, struct connection *lane)
{
    u64 began_ns = drain_began_ns(lane);
    if (began_ns == 0)
        return;
    /* The holds alternate with free periods, for a client that sends without waiting. */
    u64 elapsed_ns = clients->now_ns - began_ns;
    lane->replies.gateway->stream.is_held =
        elapsed_ns < EFFECT_PATIENCE_NS && elapsed_ns / HOLD_NS % 2 == 0 &&
        lane->replies.phase == PHASE_OPEN && lane->replies.wait != WAIT_OUTPUT &&
        !connection_is_in_transaction(lane);
}

/* Its input may be on its way, and an earlier attachment may have executed some of that. */
static bool is_arriving(const struct clients *clients, const struct connection *lane)
{
    const struct gateway_lane *state = lane->replies.gateway;
    return clients->now_ns < lane->created_ns + PIPELINE_PAUSE_NS ||
           gateway_lane_is_resuming(state) || state->parsed < state->attach.resent_end;
}

static void steer(struct clients *clients, const struct service *service, struct connection *lane)
{
    push_schedule(&clients->feeds.push, lane); /* a hold may have ended */
    if (is_arriving(clients, lane))
        return;
    steering_follow_replies(clients, lane);
    struct port_verdict verdict = steering_judge(clients, service, lane, AT_SWEEP);
    if (verdict.action == ACTION_REFUSE) {
        blocked_fail_stopping(clients, lane);
        connection_end(lane, verdict.why);
    } else if (verdict.action == ACTION_CLOSE) {
        connection_end(lane, END_QUIT);
    }
}

void gateway_drain_work(struct clients *clients)
{
    struct gateways *gateways = &clients->port->gateways;
    if (gateway_drain_timeout_ms(clients) != 0)
        return;
    gateways->drain_swept_ns = clients->now_ns;
    gateways->has_drains = false;
    for (struct connection *link = gateways->links; link != nullptr; link = link->next) {
        const struct gateway_link *state = link->gateway_link;
        if (state->drain_ns == 0)
            continue;
        gateways->has_drains = true;
        u64 elapsed_ns = clients->now_ns - state->drain_ns;
        const struct service service = {
            .period = elapsed_ns < PAUSE_PATIENCE_NS ? PERIOD_PAUSED : PERIOD_LAST,
            .extended_period = elapsed_ns < EFFECT_PATIENCE_NS ? PERIOD_PAUSED : PERIOD_EMPTY};
        for (u32 number = 1; number < state->capacity; number++)
            if (state->lanes[number] != nullptr)
                steer(clients, &service, state->lanes[number]);
    }
}

int gateway_drain_timeout_ms(struct clients *clients)
{
    const struct gateways *gateways = &clients->port->gateways;
    return gateways->has_drains && !service_is_stopped(&clients->service)
               ? poller_timeout_ms(gateways->drain_swept_ns + POLL_MS * NS_PER_MS, clients->now_ns)
               : -1;
}
