/* gateway_faults.c - what befalls the gateway and its links, beside the faults of the servers.
 *
 * Each fault begins with a burst of commands, so that it strikes while replies are due. */
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/roles.h"

static u64 draw_ns(struct sim_gateway *gateway, u64 low_ms, u64 high_ms)
{
    return rng_range(&gateway->rng, low_ms * NS_PER_MS, high_ms * NS_PER_MS);
}

static void later(struct sim_gateway *gateway, u64 after_ns, void (*action)(void *, u64),
                  void *object)
{
    struct world *world = &sim_gateway_cluster(gateway)->world;
    sim_gateway_disturb(gateway, world->now_ns + after_ns);
    world_at(world, world->now_ns + after_ns, action, object, 0);
}

/* Returns when a delay of this length ends. */
static u64 delay(struct sim_gateway *gateway, u64 for_ns)
{
    u64 until_ns = sim_gateway_now_ns(gateway) + for_ns;
    gateway->delayed_until_ns = u64_max(gateway->delayed_until_ns, until_ns);
    sim_gateway_disturb(gateway, until_ns);
    return until_ns;
}

static void hold(struct wire_way *way, u64 until_ns)
{
    way->held_until_ns = u64_max(way->held_until_ns, until_ns);
}

/* ---- events ---- */

static void suspect_now(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    if (gateway->core != nullptr)
        sim_gateway_suspect(gateway);
}

static void break_now(void *wire, [[maybe_unused]] u64 unused)
{
    wire_break(wire);
}

static void kill_now(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    if (gateway->core != nullptr)
        sim_gateway_kill(gateway);
}

static void stop_now(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    if (gateway->core != nullptr)
        sim_gateway_stop(gateway);
}

static void follow_freeze(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    if (gateway->core != nullptr)
        process_pause(gateway->host.process,
                      sim_gateway_now_ns(gateway) < gateway->frozen_until_ns);
}

/* ---- faults; `wire` is the one in use ---- */

static void leave_soon(struct sim_gateway *gateway, struct wire *wire, u64 within_ms)
{
    u64 after_ns = draw_ns(gateway, 0, within_ms);
    if (rng_chance(&gateway->rng, 1, 2))
        later(gateway, after_ns, break_now, wire);
    else
        later(gateway, after_ns, suspect_now, gateway);
}

/* A move may interrupt the previous one. */
static void suspect(struct sim_gateway *gateway, [[maybe_unused]] struct wire *wire)
{
    u64 after_ns = 0;
    for (u64 count = rng_range(&gateway->rng, 1, 5); count > 0; count--) {
        after_ns += draw_ns(gateway, 0, 40) >> rng_range(&gateway->rng, 0, 4);
        later(gateway, after_ns, suspect_now, gateway);
    }
}

static void reset(struct sim_gateway *gateway, struct wire *wire)
{
    later(gateway, draw_ns(gateway, 0, 20), break_now, wire);
}

static void lose_replies(struct sim_gateway *gateway, struct wire *wire)
{
    hold(&wire->down, delay(gateway, draw_ns(gateway, 300, 1000)));
    leave_soon(gateway, wire, 300);
}

/* The server gets commands after another has executed them, and does not learn of the move. */
static void deliver_late(struct sim_gateway *gateway, struct wire *wire)
{
    u64 for_ns = draw_ns(gateway, 10, 2000) >> rng_range(&gateway->rng, 0, 4);
    hold(&wire->up, delay(gateway, for_ns));
    wire->lingers_until_ns = delay(gateway, for_ns + draw_ns(gateway, 0, 1000));
    leave_soon(gateway, wire, for_ns / NS_PER_MS);
}

static void stall(struct sim_gateway *gateway, struct wire *wire)
{
    u64 until_ns = delay(gateway, draw_ns(gateway, 100, 2500));
    hold(&wire->up, until_ns);
    hold(&wire->down, until_ns);
}

static void sever(struct sim_gateway *gateway, [[maybe_unused]] struct wire *in_use)
{
    u64 until_ns = delay(gateway, draw_ns(gateway, 100, 2500));
    gateway->severed_until_ns = u64_max(gateway->severed_until_ns, until_ns);
    for (struct wire *wire = gateway->wires; wire != nullptr; wire = wire->older) {
        if (wire->near.client_has_closed)
            continue;
        hold(&wire->up, until_ns);
        hold(&wire->down, until_ns);
    }
}

static void freeze(struct sim_gateway *gateway, [[maybe_unused]] struct wire *wire)
{
    u64 for_ns = draw_ns(gateway, 100, 2500);
    gateway->frozen_until_ns = u64_max(gateway->frozen_until_ns, delay(gateway, for_ns));
    later(gateway, draw_ns(gateway, 0, 10), follow_freeze, gateway);
    later(gateway, for_ns, follow_freeze, gateway);
}

static void crash(struct sim_gateway *gateway, [[maybe_unused]] struct wire *wire)
{
    later(gateway, draw_ns(gateway, 0, 20), kill_now, gateway);
}

static void stop(struct sim_gateway *gateway, [[maybe_unused]] struct wire *wire)
{
    later(gateway, draw_ns(gateway, 0, 20), stop_now, gateway);
}

/* Logged messages still arrive there, and advance the subscribers' positions. */
static void lose_direct_messages(struct sim_gateway *gateway, struct wire *wire)
{
    struct workload *workload = gateway->workload;
    server_id to = wire->far.port != nullptr ? wire->far.port->server->id : SERVER_NONE;
    cluster_set others = sim_gateway_cluster(gateway)->members.all & ~cluster_set_of(to);
    if (!gateway->has_direct || to == SERVER_NONE || others == 0)
        return;
    server_id from = cluster_pick(&gateway->rng, others);
    if (actor_start(workload, ROLE_HERALD, from) == nullptr)
        return;
    (void)actor_start(workload, ROLE_AUDIENCE, SERVER_NONE);
    port_links_cut(workload->ports->current[from], to,
                   sim_gateway_now_ns(gateway) + draw_ns(gateway, 500, 2000));
}

static const struct {
    const char *name;
    void (*begin)(struct sim_gateway *gateway, struct wire *wire);
    u32 weight;
} faults[] = {{"the gateway suspects its server", suspect, 12},
              {"the gateway loses a link", reset, 8},
              {"the gateway misses replies", lose_replies, 16},
              {"the gateway's input is late", deliver_late, 16},
              {"the gateway's link stalls", stall, 4},
              {"the gateway reaches no server", sever, 2},
              {"the gateway freezes", freeze, 2},
              {"the gateway crashes", crash, 1},
              {"the gateway stops", stop, 2},
              {"the gateway's server misses direct messages", lose_direct_messages, 6}};

/* ---- the schedule ---- */

static void rush(struct sim_gateway *gateway)
{
    for (struct actor *each = gateway->workload->active; each != nullptr;
         each = each->next_active) {
        if (each->client.socket.port != gateway->port || each->next_turn_ns == 0)
            continue;
        each->next_turn_ns = sim_gateway_now_ns(gateway) + draw_ns(gateway, 0, 10);
        resp_client_wake(&each->client, each->next_turn_ns);
    }
}

static size_t draw_fault(struct sim_gateway *gateway)
{
    size_t chosen = 0;
    u32 total = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(faults); i++) {
        u32 weight = (gateway->faults >> i & 1) * faults[i].weight;
        total += weight;
        if (weight > 0 && rng_chance(&gateway->rng, weight, total))
            chosen = i;
    }
    return chosen;
}

static void strike(void *object, [[maybe_unused]] u64 unused)
{
    struct sim_gateway *gateway = object;
    struct cluster *cluster = sim_gateway_cluster(gateway);
    struct wire *wire = wires_in_use(gateway);
    if (cluster->world.now_ns >= gateway->workload->until_ns)
        return;
    if (wire != nullptr) {
        size_t which = draw_fault(gateway);
        story_note(cluster, SERVER_NONE, faults[which].name);
        rush(gateway);
        faults[which].begin(gateway, wire);
    }
    world_at(&cluster->world,
             cluster->world.now_ns + rng_range(&gateway->rng, 1, gateway->fault_gap_ns), strike,
             gateway, 0);
}

void gateway_faults_start(struct sim_gateway *gateway)
{
    static const u32 gaps_ms[] = {400, 1200, 1200, 3000, 8000};
    gateway->faults = (u32)rng_next(&gateway->rng);
    gateway->faults |= (u32)rng_next(&gateway->rng); /* each kind is in three runs of four */
    gateway->fault_gap_ns =
        gaps_ms[rng_range(&gateway->rng, 0, ARRAY_LENGTH(gaps_ms) - 1)] * NS_PER_MS;
    world_at(&sim_gateway_cluster(gateway)->world, draw_ns(gateway, 0, 2000), strike, gateway, 0);
}
