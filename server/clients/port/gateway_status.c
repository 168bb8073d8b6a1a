/* gateway_status.c - tells the gateways whether to use this server. See gateway.h.
 *
 * An election, a stall, a change of the members and a stop each wake the port, which reports them
 * in the same round. Lag and a full disk come from the health checks, which it polls. */
#include "common/quantity.h"
#include "server/clients/port/gateway.h"
#include "server/clients/requests/login.h"
#include "server/clients/requests/submit.h"
#include "server/status/health.h"

constexpr u64 CHECK_INTERVAL_NS = 500 * NS_PER_MS;
constexpr u64 RECHECK_INTERVAL_NS = 50 * NS_PER_MS; /* while it has a leader, but is not ready */

bool gateway_turns_away(const struct clients *clients)
{
    return clients->configuration.feature < FEATURE_EVICTION || clients->shared.drain_asked ||
           clients->service.state >= SERVICE_DRAINING || clients->service.refusal.failed;
}

/* ---- the status ---- */

/* Without a leader the checks would fail, and their verdict would outlast the election.
 *
 * A server that replays its log would report an old index, with which a new gateway's first writes
 * look like those of a forgotten lane (kv_lane_entry.h). */
static void check_health(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    struct gateways *gateways = &clients->port->gateways;
    server_id leader = clients->sentinel.leader;
    if (options->peers.judge == nullptr || options->liveness == nullptr) {
        gateways->is_healthy = true;
        return;
    }
    if (clients->service.failure.failed || leader == SERVER_NONE || !login_has_caught_up(clients))
        return;
    struct server_status status;
    struct health health;
    status_take_stalled(options->liveness, clients->now_ns, &status);
    status.head.parts &= ~(u32)STATUS_STALL;
    status.raft_leader_id = leader;
    options->peers.judge(options->peers.judge_context, &status, &health);
    gateways->is_healthy = health.ready;
}

static bool is_ready(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    return !gateway_turns_away(clients) && !clients->service.failure.failed &&
           !clients->conditions.is_diverged && clients->now_ns < clients->service.stale_from_ns &&
           clients->port->gateways.is_healthy && (liveness == nullptr || !liveness->is_stopping);
}

/* The applied index stands in for the commit index: a lower one is always safe. */
static struct gateway_status status_now(const struct clients *clients)
{
    return (struct gateway_status){.commit_index = clients->feeds.pubsub.applied_index,
                                   .cluster = clients->configuration.incarnation,
                                   .level = clients->configuration.feature,
                                   .is_ready = is_ready(clients),
                                   .is_leader = clients->sentinel.leader == clients->options.self};
}

static void send_status(struct connection *link, struct gateway_status status)
{
    status.echo = link->gateway_link->echo;
    gateway_link_put(link, &(struct gateway_frame){.kind = GATEWAY_STATUS, .status = status});
}

/* Returns whether there was a change, which all links have then been told. */
static bool report_change(struct clients *clients)
{
    struct gateways *gateways = &clients->port->gateways;
    dispatch_take_members(clients);
    const struct gateway_status before = gateways->status;
    const struct gateway_status now = gateways->status = status_now(clients);
    if (now.cluster == before.cluster && now.level == before.level &&
        now.is_ready == before.is_ready && now.is_leader == before.is_leader)
        return false;
    for (struct connection *link = gateways->links; link != nullptr; link = link->next)
        send_status(link, now);
    return true;
}

void gateway_send_status(struct clients *clients, struct connection *link)
{
    if (clients->gateway_link_count == 1 && link->commands == 0)
        check_health(clients); /* nothing was checked while there was no link */
    if (!report_change(clients))
        send_status(link, clients->port->gateways.status);
}

/* ---- the round ---- */

/* Input in the socket shows that the silence was this server's own. */
static void close_silent_links(struct clients *clients)
{
    u64 limit_ns = clients->options.stall_ns_max;
    for (struct connection *link = clients->port->gateways.links, *next; link != nullptr;
         link = next) {
        next = link->next;
        if (clients->now_ns - link->input.heard_ns < limit_ns ||
            ((link->interest & EPOLLIN) != 0 && sockets_has_input(link->replies.fd)))
            continue;
        char address[SOCKET_NAME_SIZE];
        char limit[QUANTITY_TEXT_SIZE];
        connection_address(link, true, address, sizeof(address));
        REPORT_LIMITED(clients->report, &clients->port->eviction.stall_lines, REPORT_WARN,
                       "clients", "gateway at %s disconnected: for %s (client-stall-timeout) it %s",
                       address, quantity_format_duration(limit_ns, limit),
                       (link->interest & EPOLLIN) != 0 ? "sent nothing" : "read too little");
        clients->counters.vanished++;
        port_close(clients, link, END_STALLED);
    }
}

static void move_lanes(struct clients *clients)
{
    for (struct connection *link = clients->port->gateways.links; link != nullptr;
         link = link->next) {
        const struct gateway_link *state = link->gateway_link;
        for (u32 number = 1; number < state->capacity; number++)
            if (state->lanes[number] != nullptr)
                gateway_lane_move(clients, state->lanes[number]);
    }
}

void gateway_status_work(struct clients *clients)
{
    struct gateways *gateways = &clients->port->gateways;
    if (gateways->links == nullptr)
        return;
    if (gateway_status_timeout_ms(clients) == 0) {
        gateways->checked_ns = clients->now_ns;
        check_health(clients);
        close_silent_links(clients);
    }
    (void)report_change(clients);
    if (clients->gateway_lane_count > 0 && gateway_turns_away(clients))
        move_lanes(clients);
}

int gateway_status_timeout_ms(struct clients *clients)
{
    const struct gateways *gateways = &clients->port->gateways;
    if (gateways->links == nullptr || service_is_stopped(&clients->service))
        return -1;
    bool recovers = !gateways->status.is_ready && !clients->service.failure.failed &&
                    !gateway_turns_away(clients);
    return poller_timeout_ms(gateways->checked_ns +
                                 (recovers ? RECHECK_INTERVAL_NS : CHECK_INTERVAL_NS),
                             clients->now_ns);
}
