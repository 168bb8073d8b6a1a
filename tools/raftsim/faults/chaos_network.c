/* chaos_network.c - faults of links and connections. */
#include "tools/raftsim/faults/chaos_fault.h"

#define ALL_SERVERS (~(cluster_set)1)

void chaos_links_add(struct chaos_fault *fault, cluster_set from, cluster_set to)
{
    for (server_id id = 1; id <= fault->cluster->count; id++) {
        if (cluster_set_has(from, id))
            fault->links.to[id] |= to & ~cluster_set_of(id);
    }
}

static void cut_between(struct chaos_fault *fault, cluster_set a, cluster_set b)
{
    fault->links.cut = true;
    chaos_links_add(fault, a, b);
    chaos_links_add(fault, b, a);
}

void chaos_links_isolate(struct chaos_fault *fault, cluster_set group)
{
    cut_between(fault, group, ALL_SERVERS & ~group);
}

static void update_link(const struct chaos_plan *plan, struct link *link)
{
    bool stalled = false;
    network_link_clear(link);
    for (u32 i = 0; i < plan->count; i++) {
        const struct chaos_links *links = &plan->faults[i].links;
        if (!plan->faults[i].active || !cluster_set_has(links->to[link->from], link->to))
            continue;
        stalled |= links->stalled;
        link->cut |= links->cut;
        if (links->latency.max_ns > link->latency.max_ns)
            link->latency = links->latency;
        link->loss_ppm = (u32)u64_max(link->loss_ppm, links->loss_ppm);
        link->full_ppm = (u32)u64_max(link->full_ppm, links->full_ppm);
        link->duplicate_ppm = (u32)u64_max(link->duplicate_ppm, links->duplicate_ppm);
        link->reorder_ppm = (u32)u64_max(link->reorder_ppm, links->reorder_ppm);
        link->corrupt_ppm = (u32)u64_max(link->corrupt_ppm, links->corrupt_ppm);
        link->malformed_ppm = (u32)u64_max(link->malformed_ppm, links->malformed_ppm);
    }
    network_link_stall(link, stalled);
}

void chaos_links_update(const struct chaos_fault *fault)
{
    struct cluster *cluster = fault->cluster;
    bool any = false;
    for (server_id from = 1; from <= cluster->count; from++) {
        for (server_id to = 1; fault->links.to[from] != 0 && to <= cluster->count; to++) {
            if (cluster_set_has(fault->links.to[from], to))
                update_link(fault->plan, cluster_link(cluster, from, to));
            any = true;
        }
    }
    if (!any)
        return;
    if (!fault->active)
        story_note(cluster, SERVER_NONE,
                   network_is_faulty(cluster) ? "NetworkJoined" : "NetworkHealed");
    else if (fault->links.cut)
        story_note(cluster, SERVER_NONE, "NetworkCut");
    checks_faults_changed(cluster);
}

/* One direction between the leader and a follower, or all links from some servers to others. */
static void add_directed(struct chaos_fault *fault)
{
    server_id leader = chaos_leader(fault);
    cluster_set a = cluster_set_of(leader);
    cluster_set b = cluster_set_of(chaos_other(fault, leader));
    u64 shape = rng_range(&fault->rng, 0, 3);
    if (shape >= 2) {
        a = chaos_some(fault);
        b = chaos_some(fault);
    }
    chaos_links_add(fault, shape == 0 ? a : b, shape == 0 ? b : a);
}

static void cut_ring(struct chaos_fault *fault)
{
    server_id ring[CLUSTER_SERVERS_MAX];
    u32 count = 0;
    for (cluster_set rest = cluster_members_now(fault->cluster); rest != 0; rest &= rest - 1)
        ring[count++] = cluster_set_first(rest);
    for (u32 i = 0; i < count; i++) {
        for (u32 distance = 2; distance + 1 < count; distance++)
            cut_between(fault, cluster_set_of(ring[i]),
                        cluster_set_of(ring[(i + distance) % count]));
    }
}

static void cut_around_bridge(struct chaos_fault *fault)
{
    cluster_set others = cluster_members_now(fault->cluster) & ~cluster_set_of(chaos_one(fault));
    cluster_set half = 0;
    while (cluster_set_count(half) < cluster_set_count(others) / 2)
        half |= cluster_set_of(cluster_pick(&fault->rng, others & ~half));
    cut_between(fault, half, others & ~half);
}

static void flap(void *context)
{
    struct chaos_fault *fault = context;
    fault->links.cut = !fault->links.cut;
    chaos_links_update(fault);
    chaos_later(fault, rng_range(&fault->rng, 20, 500) * NS_PER_MS, flap);
}

static void degrade(struct chaos_fault *fault)
{
    struct rng *rng = &fault->rng;
    struct chaos_links *links = &fault->links;
    u32 ppm = (u32)rng_range(rng, 1, 40) * 10000;
    chaos_links_add(fault, rng_chance(rng, 1, 2) ? ALL_SERVERS : chaos_some(fault), ALL_SERVERS);
    links->loss_ppm = fault->kind == CHAOS_LOSS ? ppm : 0;
    links->full_ppm = fault->kind == CHAOS_QUEUE_FULL ? 2 * ppm : 0;
    links->duplicate_ppm = fault->kind == CHAOS_DUPLICATE ? ppm : 0;
    links->reorder_ppm = fault->kind == CHAOS_REORDER ? ppm : 0;
    links->corrupt_ppm = fault->kind == CHAOS_CORRUPT ? ppm / 4 : 0;
    links->malformed_ppm = fault->kind == CHAOS_MALFORMED ? ppm : 0;
    if (fault->kind == CHAOS_DELAY) {
        links->latency.min_ns = rng_range(rng, 1, 80) * NS_PER_MS;
        links->latency.max_ns = links->latency.min_ns + rng_range(rng, 0, 120) * NS_PER_MS;
    }
}

static void reset_links(struct chaos_fault *fault)
{
    for (server_id from = 1; from <= fault->cluster->count; from++) {
        if (fault->links.to[from] == 0)
            continue;
        if (fault->kind == CHAOS_RESET_ONE_WAY)
            cluster_reset_one_way(fault->cluster, cluster_set_of(from), fault->links.to[from]);
        else
            cluster_reset(fault->cluster, cluster_set_of(from), fault->links.to[from]);
    }
}

/* Requests or replies vanish, the connection breaks, and the requests are sent again. */
static void drop_then_reset(void *context)
{
    struct chaos_fault *fault = context;
    fault->links.cut = !fault->links.cut;
    chaos_links_update(fault);
    if (!fault->links.cut)
        reset_links(fault);
    chaos_later(fault, rng_range(&fault->rng, 5, 140) * NS_PER_MS, drop_then_reset);
}

static void network_begin(struct chaos_fault *fault)
{
    server_id one = fault->kind == CHAOS_ISOLATE_LEADER ? chaos_leader(fault) : chaos_one(fault);
    switch ((int)fault->kind) {
    case CHAOS_PARTITION:
        chaos_links_isolate(fault, chaos_some(fault));
        break;
    case CHAOS_ISOLATE_LEADER:
    case CHAOS_ISOLATE_ANY:
        chaos_links_isolate(fault, cluster_set_of(one));
        break;
    case CHAOS_CUT_PAIR:
        cut_between(fault, cluster_set_of(one), cluster_set_of(chaos_other(fault, one)));
        break;
    case CHAOS_BRIDGE:
        cut_around_bridge(fault);
        break;
    case CHAOS_RING:
        cut_ring(fault);
        break;
    case CHAOS_CUT_ONE_WAY:
    case CHAOS_STALL:
        add_directed(fault);
        fault->links.stalled = fault->kind == CHAOS_STALL;
        fault->links.cut = !fault->links.stalled;
        break;
    case CHAOS_FLAP:
    case CHAOS_LOSE_THEN_RESET:
        add_directed(fault);
        chaos_later(fault, 0, fault->kind == CHAOS_FLAP ? flap : drop_then_reset);
        break;
    default:
        degrade(fault);
    }
}

static void reset_begin(struct chaos_fault *fault)
{
    add_directed(fault);
    reset_links(fault);
    fault->links = (struct chaos_links){0};
}

const struct chaos_family chaos_network = {network_begin, NULL};
const struct chaos_family chaos_reset = {reset_begin, NULL};
