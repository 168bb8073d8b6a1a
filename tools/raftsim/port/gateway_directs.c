/* gateway_directs.c - what direct messages mean for a subscriber behind the gateway.
 *
 * It gets each one or is disconnected, and it is disconnected only for one that it may have missed.
 * Both rules follow "Messages through a gateway" in docs/specification.md. */
#include "tools/raftsim/port/gateway_host.h"

constexpr u64 SHORTLY_NS = 3 * NS_PER_S; /* the documented 2 s, and the commit of a position */
constexpr u64 MARGIN_NS = NS_PER_S;      /* for an entry's age, or a message that is held back */

static bool has_visited(const struct actor *actor, const struct sim_port *port)
{
    return !port->is_gateway && cluster_set_has(actor->lane_servers, port->server->id);
}

/* ---- messages that it has missed ---- */

/* Whether it is, or may yet be, an acknowledged direct message that the subscriber lacks. */
static bool is_lacking(const struct actor *actor, const struct request *request)
{
    return request->kind == REQUEST_PUBLISH && request->exec == nullptr && request->index == 0 &&
           !actor_has_gateway(request->actor) && request->actor->has_all_features &&
           (request->settled_ns == 0 || request->has_succeeded) &&
           pushes_is_missing(actor, request);
}

/* Its sender has ended, or a server of the lane was no member. Here a server notices at once that a
 * link is down, so that is no excuse. */
static bool is_unknown_loss(const struct actor *actor, const struct request *message)
{
    return (message->unsent_to & actor->lane_servers) != 0 ||
           (!message->actor->client.socket.port->is_up &&
            (message->lost_at != 0 || actor->lane_port->started_ns > message->created_ns));
}

/* The oldest message that the subscriber lacks without an excuse; nullptr: there is none. */
static const struct request *first_lacking(struct actor *actor)
{
    struct workload *workload = actor->workload;
    for (; actor->directs_seen < workload->request_count; actor->directs_seen++) {
        const struct request *message = workload->requests[actor->directs_seen + 1];
        if (!is_lacking(actor, message))
            continue;
        if (message->settled_ns == 0 || !is_unknown_loss(actor, message))
            return message;
        workload->gateway->tally.gateway_excused[GATEWAY_EXCUSE_UNKNOWN_LOSS]++;
    }
    return nullptr;
}

void gateway_directs_check(struct actor *actor, u64 served_ns)
{
    u32 before = actor->directs_seen;
    const struct request *message = actor->is_subscribed ? first_lacking(actor) : nullptr;
    if (actor->directs_seen != before || actor->moved_ns >= actor->informed_ns)
        actor->informed_ns = 0;
    if (message == nullptr || message->settled_ns == 0)
        return;
    if (actor->informed_ns == 0 && port_links_have_informed(message->actor->client.socket.port,
                                                            actor->lane_port, message->settled_ns))
        actor->informed_ns = actor_now_ns(actor);
    if (actor->informed_ns != 0 && served_ns > actor->informed_ns + MARGIN_NS)
        actor_fail(actor, message, "gateway: no direct message is missed silently",
                   "a subscriber lacks a message that was acknowledged %" PRIu64
                   " ms ago, and is still served",
                   (actor_now_ns(actor) - message->settled_ns) / NS_PER_MS);
}

/* ---- disconnections ---- */

void gateway_directs_sample(struct actor *actor)
{
    u64 now_ns = actor_now_ns(actor);
    u64 calm_ns = u64_max(sim_port_healthy_since_ns(actor->client.socket.port),
                          u64_max(actor->subscribed_ns, actor->lagged_ns));
    if (actor->is_subscribed && now_ns > SHORTLY_NS && calm_ns < now_ns - SHORTLY_NS)
        actor->position_ns = now_ns - SHORTLY_NS;
}

/* A subscriber's first position is that of the last logged message, however old that is. */
static u64 first_position_ns(const struct actor *actor)
{
    const struct workload *workload = actor->workload;
    for (u32 i = workload->message_count; i > 0; i--) {
        const struct request *message = workload->messages[i - 1];
        if (message->kind == REQUEST_PUBLISH && message->applied_ns < actor->opened_ns)
            return message->created_ns - u64_min(message->created_ns, MARGIN_NS);
    }
    return 0;
}

/* From when direct messages count against it. All do if a server lacked a link, or does not know
 * the time of its position: after a start, a snapshot, or an overflow of its ring. */
static u64 suspected_from_ns(const struct actor *actor)
{
    const struct ports *ports = actor->workload->ports;
    u64 from_ns = u64_max(first_position_ns(actor), actor->position_ns);
    for (const struct sim_port *port = ports->newest; port != nullptr; port = port->older) {
        if (has_visited(actor, port) && (u64_max(port->unlinked_ns, port->started_ns) >= from_ns ||
                                         port->server->witness.restored_ns >= from_ns))
            return 0;
    }
    return ports->cluster->config.lanes.message_bytes < MIB ? 0 : from_ns;
}

bool gateway_directs_may_end(struct actor *actor, bool may_have_moved)
{
    const struct workload *workload = actor->workload;
    u64 from_ns = suspected_from_ns(actor);
    for (const struct sim_port *port = workload->ports->newest; port != nullptr; port = port->older)
        if (has_visited(actor, port) && port->lost_ns > from_ns)
            return true;
    for (u32 id = workload->request_count; may_have_moved && id > 0; id--) {
        const struct request *each = workload->requests[id];
        if (each->kind == REQUEST_PUBLISH && each->exec == nullptr && each->index == 0 &&
            (each->topic & actor->topics) != 0 &&
            (!actor_has_gateway(each->actor) || gateway_checks_may_lack_space(each)) &&
            (each->settled_ns == 0 || u64_max(each->settled_ns, each->arrived_ns) >= from_ns))
            return true;
    }
    return false;
}
