/* links.c - carries published messages between simulated ports, as server/peers does over TCP.
 *
 * They take the latency of the servers' link and stay in order. A message is lost if that link is
 * down. Once it is up again, the receiver gets a gap. A receiver that has restarted gets one for
 * all that its earlier lives were sent. */
#include "tools/raftsim/port/workload.h"

enum { CONGESTED_BYTES = 64 * 1024 /* in flight to one server */ };

constexpr u64 REVEAL_NS = 100 * NS_PER_MS; /* within which a link that is up again sends its gap */

struct parcel {
    struct parcel *next;
    struct publication head;
    u64 sent_ns;
    u64 due_ns;
    u8 bytes[];
};

static bool is_connected(const struct sim_port *port, server_id from, server_id to)
{
    const struct cluster *cluster = port->ports->cluster;
    if (from == SERVER_NONE || to == SERVER_NONE || u64_max(from, to) > cluster->count)
        return false;
    const struct link *link = cluster_link(cluster, from, to);
    const struct sim_port *sender = port->ports->current[from];
    return link->connected && !link->cut &&
           (sender == NULL || sender->links[to].cut_until_ns <= cluster->world.now_ns);
}

/* In both directions, as in raftd. */
bool port_links_are_connected(void *context, server_id peer)
{
    struct sim_port *port = context;
    if (is_connected(port, peer, port->server->id) && is_connected(port, port->server->id, peer))
        return true;
    port->unlinked_ns = ports_now_ns(port->ports);
    return false;
}

static bool is_open(const struct sim_port *port)
{
    return port != NULL && port->is_up && port->clients != NULL && !port->is_stopping;
}

static bool has_messages(const struct publication *publication)
{
    return !publication->counts &&
           (publication->kind == PUBLICATION_SINGLE || publication->kind == PUBLICATION_BATCH);
}

/* Adds to the sets of each request whose message is in these bytes. */
static void note_fate(const struct ports *ports, const u8 *bytes, size_t size, cluster_set lost_at,
                      cluster_set unsent_to)
{
    if (ports->workload == NULL || ports->workload->gateway == NULL)
        return;
    for (size_t at = 0; at < size; at++) {
        const u8 *token = memchr(bytes + at, '~', size - at);
        if (token == NULL)
            return;
        at = (size_t)(token - bytes);
        struct request *request =
            request_find(ports->workload, token, u64_min(size - at, TOKEN_SIZE));
        if (request == NULL)
            continue;
        request->arrived_ns = ports_now_ns(ports);
        request->lost_at |= lost_at;
        request->unsent_to |= unsent_to;
    }
}

/* No message that the receiver lacks is newer; 0: it lacks none, or has been given the gap. */
static u64 unreported_ns(const struct port_link *link, const struct sim_port *to)
{
    return u64_max(link->lost_ns, link->receiver != to ? link->delivered_ns : 0);
}

/* Also for a time before the clock last changed its rate. */
static u64 local_ns(const struct skewed_clock *clock, u64 true_ns)
{
    return true_ns >= clock->true_ns
               ? skewed_clock_local_ns(clock, true_ns)
               : clock->local_ns - u64_min(clock->local_ns, clock->true_ns - true_ns);
}

static void report_loss(struct sim_port *to, struct port_link *link, server_id from)
{
    u64 lost_ns = unreported_ns(link, to);
    link->lost_ns = 0;
    link->receiver = to;
    if (lost_ns == 0)
        return;
    struct publication *gap = publication_create_gap(local_ns(&to->server->clock, lost_ns));
    gap->from = from;
    to->lost_ns = u64_max(to->lost_ns, lost_ns);
    publications_put(&to->publications, gap);
}

static struct publication *unpack(const struct parcel *parcel)
{
    struct block *block = block_create_copy(parcel->bytes, parcel->head.bytes.size);
    struct publication *publication = publication_create(
        (struct span){block, block->data, block->size}, parcel->head.channel_size);
    publication->kind = parcel->head.kind;
    publication->sharded = parcel->head.sharded;
    publication->counts = parcel->head.counts;
    publication->receipt = parcel->head.receipt;
    publication->index = parcel->head.index;
    publication->from = parcel->head.from;
    return publication;
}

static void hand_over(struct sim_port *to, struct port_link *link, const struct parcel *parcel)
{
    struct world *world = &to->ports->cluster->world;
    struct process *before = process_enter(world, to->server->process);
    report_loss(to, link, parcel->head.from);
    if (has_messages(&parcel->head))
        link->delivered_ns = parcel->sent_ns;
    if (parcel->head.kind != PUBLICATION_GAP)
        publications_put(&to->publications, unpack(parcel));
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
    note_fate(from->ports, parcel->bytes, parcel->head.bytes.size,
              is_open(to) ? 0 : cluster_set_of((server_id)receiver), 0);
    if (!is_open(to))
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
    parcel->sent_ns = cluster->world.now_ns;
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

static void lose(struct sim_port *port, server_id id, const struct publication *publication)
{
    port->links[id].lost_ns = ports_now_ns(port->ports);
    note_fate(port->ports, publication->bytes.data, publication->bytes.size, cluster_set_of(id), 0);
}

u32 port_links_publish(void *context, const struct publication *publication)
{
    struct sim_port *port = context;
    /* The sender may hold it back too. Like those from peers, it then belongs to no client. */
    if (publication->kind == PUBLICATION_BATCH)
        memory_unmeter(publication->bytes.block);
    cluster_set peers = port->ports->cluster->members.all & ~cluster_set_of(port->server->id);
    note_fate(port->ports, publication->bytes.data, publication->bytes.size, 0,
              ~(peers | cluster_set_of(port->server->id)));
    for (; peers != 0; peers &= peers - 1) {
        server_id id = cluster_set_first(peers);
        struct publication addressed;
        if (!publication_address(publication, id, &addressed))
            continue;
        if (is_connected(port, port->server->id, id))
            send_to(port, id, &addressed);
        else if (has_messages(publication))
            lose(port, id, publication);
    }
    return 0;
}

void port_links_cut(struct sim_port *from, server_id to, u64 until_ns)
{
    struct ports *ports = from->ports;
    from->links[to].cut_until_ns = u64_max(from->links[to].cut_until_ns, until_ns);
    ports->uncut_ns =
        u64_max(ports->uncut_ns, until_ns + REVEAL_NS + ports->cluster->config.latency.max_ns);
}

void port_links_reveal_losses(struct sim_port *port)
{
    for (cluster_set rest = port->ports->cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        const struct sim_port *to = port->ports->current[id];
        if (port->links[id].first == NULL && unreported_ns(&port->links[id], to) != 0 &&
            is_open(to) && is_connected(port, port->server->id, id))
            send_to(port, id, &(struct publication){.kind = PUBLICATION_GAP});
    }
}

bool port_links_have_informed(const struct sim_port *from, const struct sim_port *to, u64 sent_ns)
{
    const struct port_link *link = &from->links[to->server->id];
    return unreported_ns(link, to) == 0 && (link->first == NULL || link->first->sent_ns > sent_ns);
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
