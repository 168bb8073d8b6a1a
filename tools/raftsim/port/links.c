/* links.c - carries published messages between simulated ports, as server/peers does over TCP.
 *
 * They take the latency of the servers' link and stay in order. A message is lost if that link is
 * down, and the next one that arrives is preceded by a gap. */
#include "tools/raftsim/port/host.h"

enum { CONGESTED_BYTES = 64 * 1024 /* in flight to one server */ };

struct parcel {
    struct parcel *next;
    struct publication head;
    u64 due_ns;
    u8 bytes[];
};

bool port_links_are_connected(void *context, server_id peer)
{
    const struct sim_port *port = context;
    const struct cluster *cluster = port->ports->cluster;
    if (peer == SERVER_NONE || peer > cluster->count)
        return false;
    const struct link *link = cluster_link(cluster, port->server->id, peer);
    return link->connected && !link->cut;
}

static bool has_messages(const struct publication *publication)
{
    return !publication->counts && publication->kind != PUBLICATION_RECEIPT;
}

static void hand_over(struct sim_port *to, struct port_link *link, const struct parcel *parcel)
{
    struct world *world = &to->ports->cluster->world;
    struct process *before = process_enter(world, to->server->process);
    if (link->lost_ns != 0) {
        struct publication *gap =
            publication_create_gap(skewed_clock_local_ns(&to->server->clock, link->lost_ns));
        gap->from = parcel->head.from;
        publications_put(&to->publications, gap);
    }
    link->lost_ns = 0;
    struct block *block = block_create_copy(parcel->bytes, parcel->head.bytes.size);
    struct publication *publication = publication_create(
        (struct span){block, block->data, block->size}, parcel->head.channel_size);
    publication->kind = parcel->head.kind;
    publication->sharded = parcel->head.sharded;
    publication->counts = parcel->head.counts;
    publication->receipt = parcel->head.receipt;
    publication->index = parcel->head.index;
    publication->from = parcel->head.from;
    publications_put(&to->publications, publication);
    (void)process_enter(world, before);
    sim_poller_probe_soon(to);
}

static void arrive(void *object, u64 receiver)
{
    struct sim_port *from = object;
    struct port_link *link = &from->links[receiver];
    struct sim_port *to = from->ports->current[receiver];
    struct parcel *parcel = link->first;
    u64 now_ns = ports_now_ns(from->ports);
    link->first = parcel->next;
    link->bytes -= parcel->head.bytes.size;
    enum publication_kind kind = parcel->head.kind;
    if (to == NULL || !to->is_up || to->clients == NULL || to->is_stopping)
        link->lost_ns = has_messages(&parcel->head) ? now_ns : link->lost_ns;
    else if (kind == PUBLICATION_PAUSE || kind == PUBLICATION_RESUME)
        to->links[from->server->id].paused_until_ns =
            kind == PUBLICATION_PAUSE ? now_ns + PUBLICATION_PAUSE_NS : 0;
    else
        hand_over(to, link, parcel);
    sim_free(parcel);
}

static void send_to(struct sim_port *port, server_id id, const struct publication *publication)
{
    struct cluster *cluster = port->ports->cluster;
    struct port_link *link = &port->links[id];
    u32 size = publication->bytes.size;
    struct parcel *parcel = sim_alloc(sizeof(*parcel) + size);
    parcel->next = NULL;
    parcel->head = *publication;
    parcel->head.from = port->server->id;
    parcel->due_ns =
        cluster->world.now_ns +
        range_draw(&port->ports->rng, &cluster_link(cluster, port->server->id, id)->latency);
    if (size > 0)
        memcpy(parcel->bytes, publication->bytes.data, size);
    if (link->first != NULL)
        parcel->due_ns = u64_max(parcel->due_ns, link->last->due_ns);
    *(link->first != NULL ? &link->last->next : &link->first) = parcel;
    link->last = parcel;
    link->bytes += size;
    world_at(&cluster->world, parcel->due_ns, arrive, port, id);
}

u32 port_links_publish(void *context, const struct publication *publication)
{
    struct sim_port *port = context;
    /* The sender may hold it back too. Like those from peers, it then belongs to no client. */
    if (publication->kind == PUBLICATION_BATCH)
        memory_unmeter(publication->bytes.block);
    cluster_set peers = port->ports->cluster->members.all & ~cluster_set_of(port->server->id);
    for (; peers != 0; peers &= peers - 1) {
        server_id id = cluster_set_first(peers);
        struct publication addressed;
        if (!publication_address(publication, id, &addressed))
            continue;
        if (port_links_are_connected(port, id))
            send_to(port, id, &addressed);
        else if (has_messages(publication))
            port->links[id].lost_ns = ports_now_ns(port->ports);
    }
    return 0;
}

bool port_links_are_congested(void *context)
{
    const struct sim_port *port = context;
    for (server_id id = 1; id <= port->ports->cluster->count; id++) {
        const struct port_link *link = &port->links[id];
        if (link->bytes > CONGESTED_BYTES || link->paused_until_ns > ports_now_ns(port->ports))
            return true;
    }
    return false;
}

void port_links_deinit(struct sim_port *port)
{
    for (size_t id = 0; id < ARRAY_LENGTH(port->links); id++) {
        for (struct parcel *parcel = port->links[id].first, *next; parcel != NULL; parcel = next) {
            next = parcel->next;
            sim_free(parcel);
        }
    }
}
