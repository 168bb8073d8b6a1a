/* gateway_wires.c - the network between the gateway and the servers. See gateway_host.h.
 *
 * A wire is the client of two sockets, and copies between them. It decodes the frames, to note
 * where each actor is attached and to tell the story. */
#include <stdlib.h>

#include "common/gateway_protocol.h"
#include "tools/raftsim/port/gateway_host.h"

constexpr size_t WAITING_BYTES_MAX = 256 * 1024;

/* ---- frames ---- */

static void note_attach(struct wire *wire, const struct gateway_attach *attach)
{
    const struct ports *ports = wire->near.port->ports;
    const char *colon = strrchr(attach->address, ':');
    unsigned long number = colon != nullptr ? strtoul(colon + 1, nullptr, 10) : 0;
    wire->attached_ns = ports_now_ns(ports);
    if (number == 0) /* the client was reset before the gateway accepted it */
        return;
    struct actor *actor = CONTAINER_OF(ports->sockets[number], struct actor, client.socket);
    if (attach->preamble_size > 0) {
        actor->moved_ns = wire->attached_ns;
        wire->gateway->tally.moves++;
    }
    if (wire->far.port == nullptr)
        return;
    actor->lane_port = wire->far.port;
    actor->lane_servers |= cluster_set_of(wire->far.port->server->id);
}

static void note_cluster(struct sim_gateway *gateway, u64 cluster)
{
    for (u32 i = 0; i < gateway->cluster_count; i++) {
        if (gateway->clusters[i] == cluster)
            return;
    }
    ASSERT(gateway->cluster_count < ARRAY_LENGTH(gateway->clusters));
    gateway->clusters[gateway->cluster_count++] = cluster;
}

static void describe(const struct gateway_frame *frame, struct buffer *to)
{
    const struct gateway_attach *attach = &frame->attach;
    if (frame->kind == GATEWAY_ATTACH)
        buffer_append_format(to, "ATTACH %s epoch %u, resends %" PRIu64 " from %" PRIu64,
                             attach->address, attach->epoch, attach->resent_end - attach->start,
                             attach->start - GATEWAY_FIRST_OFFSET);
    else if (frame->kind == GATEWAY_DETACH)
        buffer_append_format(to, "DETACH %u", frame->detach);
    else if (frame->kind == GATEWAY_LEAVE || frame->kind == GATEWAY_ABANDON)
        buffer_append_string(to, frame->kind == GATEWAY_LEAVE ? "LEAVE" : "ABANDON");
    else
        buffer_append_format(to, "%s %u ", frame->kind == GATEWAY_INPUT ? "INPUT" : "OUTPUT",
                             frame->payload_size);
    for (u32 i = 0; i < frame->payload_size && i < 140; i++) {
        u8 byte = frame->payload[i];
        if (byte != '\r' && byte != 0)
            buffer_append(to, byte >= ' ' && byte < 127 ? (const char *)&byte : " ", 1);
    }
}

static void tell_frame(const struct wire *wire, const struct gateway_frame *frame)
{
    struct cluster *cluster = sim_gateway_cluster(wire->gateway);
    if (cluster->config.story == nullptr || wire->far.port == nullptr || frame->number == 0 ||
        frame->kind == GATEWAY_CREDIT)
        return;
    struct buffer line = {};
    buffer_append_format(&line, "link to %u, #%u: ", wire->far.port->server->id, frame->number);
    describe(frame, &line);
    buffer_append(&line, "", 1);
    cluster_say(cluster, (const char *)line.data);
    buffer_deinit(&line);
}

static void observe(struct wire *wire, struct wire_way *way, const u8 *bytes, size_t size)
{
    if (way->greeting_left == sizeof(GATEWAY_WELCOME) - 1 && way == &wire->down && bytes[0] == '-')
        way->greeting_left = SIZE_MAX; /* a refusal, which no frame follows */
    size_t skipped = u64_min(size, way->greeting_left);
    way->greeting_left -= skipped;
    if (skipped == size)
        return;
    buffer_append(&way->frames, bytes + skipped, size - skipped);
    size_t at = 0;
    for (size_t used = 0; at < way->frames.size; at += used) {
        struct gateway_frame frame = {};
        enum gateway_decoded decoded =
            gateway_frame_decode(way->frames.data + at, way->frames.size - at, &frame, &used);
        if (decoded == GATEWAY_MALFORMED)
            PORT_FAIL(wire->near.port, "frames", "%s sent a malformed frame on a link",
                      way == &wire->up ? "the gateway" : "a server");
        if (decoded != GATEWAY_WHOLE)
            break;
        if (frame.kind == GATEWAY_ATTACH)
            note_attach(wire, &frame.attach);
        if (frame.kind == GATEWAY_STATUS && frame.status.cluster != 0 &&
            wire->near.port == wire->gateway->port)
            note_cluster(wire->gateway, frame.status.cluster);
        tell_frame(wire, &frame);
    }
    buffer_drop_front(&way->frames, at);
}

/* ---- bytes ---- */

static void timer_due(void *object, [[maybe_unused]] u64 unused)
{
    struct wire *wire = object;
    if (wire->timer_ns <= sim_gateway_now_ns(wire->gateway))
        wire->timer_ns = 0;
    wire_pump(wire);
}

/* Returns whether that time has come. Otherwise the wire is pumped again by then. */
static bool has_reached(struct wire *wire, u64 time_ns)
{
    struct world *world = &sim_gateway_cluster(wire->gateway)->world;
    if (time_ns <= world->now_ns)
        return true;
    if (wire->timer_ns == 0 || time_ns < wire->timer_ns) {
        wire->timer_ns = time_ns;
        world_at(world, time_ns, timer_due, wire, 0);
    }
    return false;
}

static size_t take(struct wire *wire, struct wire_way *way, struct sim_socket *from)
{
    size_t size = from->client_has_closed ? 0 : from->out.arrived - from->out.read;
    if (size == 0 || way->waiting.size >= WAITING_BYTES_MAX)
        return 0;
    u8 *bytes = buffer_reserve(&way->waiting, size);
    way->waiting.size += sim_socket_read(from, bytes, size);
    observe(wire, way, bytes, size);
    return size;
}

static size_t pass_on(struct wire *wire, struct wire_way *way, struct sim_socket *to)
{
    size_t size = way->waiting.size;
    if (size == 0)
        return 0;
    if (!to->client_has_closed && !to->out.is_reset && to->closer == CLOSED_BY_NOBODY)
        size = has_reached(wire, way->held_until_ns) ? sim_socket_write(to, way->waiting.data, size)
                                                     : 0;
    buffer_drop_front(&way->waiting, size);
    return size;
}

/* Returns whether the sender has ended, and the receiver has been given everything. */
static bool copy(struct wire *wire, struct wire_way *way, struct sim_socket *from,
                 struct sim_socket *to)
{
    while (take(wire, way, from) + pass_on(wire, way, to) > 0)
        continue;
    return (from->client_has_closed || sim_socket_is_over(from)) && way->waiting.size == 0 &&
           has_reached(wire, way->held_until_ns);
}

static void close_end(struct sim_socket *socket, bool resets)
{
    if (!socket->client_has_closed)
        sim_socket_close(socket, resets);
}

void wire_pump(struct wire *wire)
{
    bool has_gateway_ended = copy(wire, &wire->up, &wire->near, &wire->far);
    bool has_server_ended = copy(wire, &wire->down, &wire->far, &wire->near);
    if (!has_server_ended && !(has_gateway_ended && has_reached(wire, wire->lingers_until_ns)))
        return;
    close_end(&wire->near, wire->far.out.is_reset);
    close_end(&wire->far, wire->near.out.is_reset);
    buffer_deinit(&wire->up.waiting);
    buffer_deinit(&wire->down.waiting);
}

void wire_break(struct wire *wire)
{
    (void)take(wire, &wire->up, &wire->near);
    close_end(&wire->near, true);
    wire_pump(wire);
}

/* ---- all wires ---- */

static void notify_near(struct sim_socket *socket)
{
    wire_pump(CONTAINER_OF(socket, struct wire, near));
}

static void notify_far(struct sim_socket *socket)
{
    wire_pump(CONTAINER_OF(socket, struct wire, far));
}

int wires_dial(struct sim_gateway *gateway, server_id server)
{
    struct ports *ports = gateway->workload->ports;
    u64 capacity = 8 * KIB << rng_range(&gateway->rng, 0, 4);
    u64 latency_ns = rng_range(&gateway->rng, 20, 500) * NS_PER_US;
    struct wire *wire = sim_alloc(sizeof(*wire));
    *wire = (struct wire){.older = gateway->wires,
                          .gateway = gateway,
                          .up.greeting_left = sizeof(GATEWAY_GREETING) - 1,
                          .down.greeting_left = sizeof(GATEWAY_WELCOME) - 1};
    gateway->wires = wire;
    wire->up.held_until_ns = wire->down.held_until_ns = gateway->severed_until_ns;
    int fd = sim_socket_dial(&wire->near, gateway->port, capacity, latency_ns);
    if (!sim_socket_connect(&wire->far, ports->current[server], capacity, latency_ns))
        wire->far = (struct sim_socket){.client_has_closed = true, .out.is_reset = true};
    wire->near.notify = notify_near;
    wire->far.notify = notify_far;
    (void)has_reached(wire, ports_now_ns(ports) + latency_ns);
    return fd;
}

struct wire *wires_in_use(const struct sim_gateway *gateway)
{
    struct wire *found = nullptr;
    for (struct wire *wire = gateway->wires; wire != nullptr; wire = wire->older) {
        if (!wire->near.client_has_closed && wire->near.closer == CLOSED_BY_NOBODY &&
            (found == nullptr || wire->attached_ns > found->attached_ns))
            found = wire;
    }
    return found;
}

bool wires_are_open(const struct sim_gateway *gateway)
{
    for (const struct wire *wire = gateway->wires; wire != nullptr; wire = wire->older) {
        if (wire->far.port != nullptr && wire->far.closer == CLOSED_BY_NOBODY)
            return true;
    }
    return false;
}

void wires_destroy(struct sim_gateway *gateway)
{
    for (struct wire *wire = gateway->wires, *older; wire != nullptr; wire = older) {
        older = wire->older;
        sim_socket_deinit(&wire->near);
        sim_socket_deinit(&wire->far);
        buffer_deinit(&wire->up.waiting);
        buffer_deinit(&wire->up.frames);
        buffer_deinit(&wire->down.waiting);
        buffer_deinit(&wire->down.frames);
        sim_free(wire);
    }
}
