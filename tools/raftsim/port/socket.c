/* socket.c - see socket.h and common/sockets.h. */
#include "tools/raftsim/port/socket.h"

#include <errno.h>
#include <netinet/in.h>

#include "common/sockets.h"
#include "tools/raftsim/port/host.h"

enum { CLIENT_PORT = 6379 };

#define CORK_NS      (200 * NS_PER_MS)
#define HOST_DOWN_NS (400 * NS_PER_MS) /* until a client gives up on a failed host */

static struct world *world_of(const struct sim_socket *socket)
{
    return &socket->port->ports->cluster->world;
}

/* ---- streams ---- */

static size_t stream_put(struct sim_stream *stream, const u8 *bytes, size_t size)
{
    size = u64_min(size, stream->capacity - (stream->written - stream->read));
    size_t at = stream->written % stream->capacity;
    size_t first = u64_min(size, stream->capacity - at);
    memcpy(stream->ring + at, bytes, first);
    memcpy(stream->ring, bytes + first, size - first);
    stream->written += size;
    return size;
}

static size_t stream_take(struct sim_stream *stream, u8 *to, size_t room)
{
    size_t size = u64_min(room, stream->arrived - stream->read);
    size_t at = stream->read % stream->capacity;
    size_t first = u64_min(size, stream->capacity - at);
    memcpy(to, stream->ring + at, first);
    memcpy(to + first, stream->ring, size - first);
    stream->read += size;
    return size;
}

static u64 departure_ns(const struct sim_socket *socket)
{
    return u64_max(world_of(socket)->now_ns, socket->severed_until_ns);
}

static void schedule(struct sim_socket *socket, struct sim_stream *stream, u64 delay_ns,
                     void (*arrive)(void *socket, u64 unused))
{
    u64 due_ns = departure_ns(socket) + delay_ns;
    if (stream->due_ns != 0 && stream->due_ns <= due_ns)
        return;
    stream->due_ns = due_ns;
    world_at(world_of(socket), due_ns, arrive, socket, 0);
}

void sim_socket_deinit(struct sim_socket *socket)
{
    sim_free(socket->in.ring);
    sim_free(socket->out.ring);
    socket->in.ring = socket->out.ring = NULL;
}

/* ---- what arrives ---- */

static void notify_client(void *object, u64 unused)
{
    (void)unused;
    struct sim_socket *socket = object;
    socket->is_notified = false;
    socket->notify(socket);
}

static void notify_soon(struct sim_socket *socket)
{
    if (socket->is_notified)
        return;
    socket->is_notified = true;
    world_at(world_of(socket), world_of(socket)->now_ns + socket->latency_ns, notify_client, socket,
             0);
}

static void reset_client(void *object, u64 unused)
{
    (void)unused;
    struct sim_socket *socket = object;
    socket->out.is_reset = true;
    socket->notify(socket);
}

static void reset_port(void *object, u64 unused)
{
    (void)unused;
    struct sim_socket *socket = object;
    socket->in.arrived = socket->in.written;
    socket->in.is_reset = true;
    sim_poller_notice(socket->port, socket);
}

static void send_reset(struct sim_socket *socket, void (*reset)(void *socket, u64 unused))
{
    world_at(world_of(socket), departure_ns(socket) + socket->latency_ns, reset, socket, 0);
}

static void arrive_at_port(void *object, u64 unused)
{
    (void)unused;
    struct sim_socket *socket = object;
    struct sim_stream *in = &socket->in;
    if (socket->closer != CLOSED_BY_NOBODY && in->arrived < in->written)
        send_reset(socket, reset_client);
    in->due_ns = 0;
    if (in->arrived < in->written)
        in->data_ns = world_of(socket)->now_ns;
    in->arrived = in->written;
    in->end_has_arrived = in->is_ended;
    sim_poller_notice(socket->port, socket);
}

/* Half of the capacity is the client's receive buffer. The rest stays unacknowledged. */
static void arrive_at_client(void *object, u64 unused)
{
    (void)unused;
    struct sim_socket *socket = object;
    struct sim_stream *out = &socket->out;
    out->due_ns = 0;
    if (socket->client_has_closed && out->arrived < out->written)
        send_reset(socket, reset_port);
    if (socket->client_has_closed || out->is_reset)
        return;
    out->arrived = u64_min(out->written, out->read + out->capacity / 2);
    out->end_has_arrived = out->is_ended && out->arrived == out->written;
    sim_poller_notice(socket->port, socket);
    socket->notify(socket);
}

/* ---- the client's end ---- */

static void add_socket(struct sim_socket *socket, struct sim_port *port, u64 capacity,
                       u64 latency_ns)
{
    struct ports *ports = port->ports;
    *socket = (struct sim_socket){.port = port,
                                  .number = ++ports->socket_count,
                                  .latency_ns = latency_ns,
                                  .in = {.ring = sim_alloc(capacity), .capacity = capacity},
                                  .out = {.ring = sim_alloc(capacity), .capacity = capacity},
                                  .read_before_reset = UINT64_MAX};
    ports->sockets =
        sim_grow(ports->sockets, &ports->socket_capacity, socket->number, sizeof(socket));
    ports->sockets[socket->number] = socket;
    port->sockets =
        sim_grow(port->sockets, &port->socket_capacity, port->socket_count, sizeof(socket));
    port->sockets[port->socket_count++] = socket;
    port->unaccepted++;
}

/* The sockets that wait at either listener are the last ones of the port. */
static int accept_socket(struct sim_port *port, u32 position)
{
    struct sim_socket **waiting = port->sockets + port->socket_count - port->unaccepted;
    struct sim_socket *socket = waiting[position];
    memmove(waiting + 1, waiting, position * sizeof(struct sim_socket *));
    waiting[0] = socket;
    port->unaccepted--;
    socket->is_accepted = true;
    return FD_SOCKET + (int)socket->number;
}

bool sim_socket_connect(struct sim_socket *socket, struct sim_port *port, u64 capacity,
                        u64 latency_ns)
{
    if (port == NULL || !port->is_listening)
        return false;
    add_socket(socket, port, capacity, latency_ns);
    if (port->socket_count > port->ports->values.clients.connections_max)
        port->full_ns = ports_now_ns(port->ports);
    sim_poller_notice(port, NULL);
    return true;
}

int sim_socket_dial(struct sim_socket *socket, struct sim_port *port, u64 capacity, u64 latency_ns)
{
    add_socket(socket, port, capacity, latency_ns);
    return accept_socket(port, port->unaccepted - 1);
}

size_t sim_socket_write(struct sim_socket *socket, const u8 *bytes, size_t size)
{
    size = stream_put(&socket->in, bytes, size);
    if (size > 0)
        schedule(socket, &socket->in, socket->latency_ns, arrive_at_port);
    return size;
}

size_t sim_socket_read(struct sim_socket *socket, u8 *to, size_t room)
{
    size_t size = stream_take(&socket->out, to, room);
    if (size > 0 && socket->out.arrived < socket->out.written)
        schedule(socket, &socket->out, socket->latency_ns, arrive_at_client);
    sim_poller_notice(socket->port, socket);
    return size;
}

void sim_socket_shut_output(struct sim_socket *socket)
{
    socket->in.is_ended = true;
    schedule(socket, &socket->in, socket->latency_ns, arrive_at_port);
}

void sim_socket_close(struct sim_socket *socket, bool resets)
{
    socket->client_has_closed = true;
    if (resets || socket->out.read < socket->out.arrived)
        send_reset(socket, reset_port);
    else
        sim_socket_shut_output(socket);
    if (socket->out.arrived < socket->out.written)
        schedule(socket, &socket->out, socket->latency_ns, arrive_at_client);
    if (socket->closer != CLOSED_BY_NOBODY)
        sim_socket_deinit(socket);
}

bool sim_socket_is_over(const struct sim_socket *socket)
{
    const struct sim_stream *out = &socket->out;
    return out->read == out->arrived && (out->end_has_arrived || out->is_reset);
}

/* ---- the port's end ---- */

struct sim_socket *sim_socket_of(int fd)
{
    const struct ports *ports = ports_current();
    ASSERT(fd > FD_SOCKET && (u32)(fd - FD_SOCKET) <= ports->socket_count);
    struct sim_socket *socket = ports->sockets[fd - FD_SOCKET];
    ASSERT(socket->closer == CLOSED_BY_NOBODY); /* the kernel might have reused the descriptor */
    return socket;
}

u32 sim_socket_readiness(const struct sim_socket *socket)
{
    const struct sim_stream *in = &socket->in;
    const struct sim_stream *out = &socket->out;
    if (in->is_reset)
        return EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | EPOLLERR;
    u32 events = in->arrived > in->read ? EPOLLIN : 0U;
    if (in->end_has_arrived)
        events |= EPOLLIN | EPOLLRDHUP | (out->is_ended ? EPOLLHUP : 0U);
    if (out->written - out->read <= out->capacity / 3 * 2)
        events |= EPOLLOUT;
    return events;
}

ssize_t sockets_receive(int fd, void *to, size_t room)
{
    struct sim_socket *socket = sim_socket_of(fd);
    struct sim_stream *in = &socket->in;
    bool was_full = in->written - in->read == in->capacity;
    size_t size = stream_take(in, to, room);
    if (was_full)
        notify_soon(socket);
    if (size > 0 || (in->end_has_arrived && !in->is_reset))
        return (ssize_t)size;
    errno = in->is_reset ? ECONNRESET : EAGAIN;
    return -1;
}

ssize_t sockets_send_pieces(int fd, struct iovec *pieces, size_t count)
{
    struct sim_socket *socket = sim_socket_of(fd);
    struct sim_stream *out = &socket->out;
    bool is_broken = socket->in.is_reset || out->is_ended;
    size_t size = 0;
    meter_sample(socket->port);
    for (size_t i = 0; i < count && !is_broken; i++)
        size += stream_put(out, pieces[i].iov_base, pieces[i].iov_len);
    if (size == 0) {
        errno = is_broken ? EPIPE : EAGAIN;
        return -1;
    }
    sim_poller_note_work(socket->port, "sent to a client");
    bool is_held = socket->is_corked && out->written - out->read < out->capacity;
    schedule(socket, out, is_held ? CORK_NS : socket->latency_ns, arrive_at_client);
    return (ssize_t)size;
}

ssize_t sockets_send(int fd, const void *bytes, size_t size)
{
    struct iovec piece = {.iov_len = size};
    memcpy(&piece.iov_base, &bytes, sizeof(bytes)); /* the field is not const, but only read */
    return sockets_send_pieces(fd, &piece, 1);
}

bool sockets_has_input(int fd)
{
    const struct sim_socket *socket = sim_socket_of(fd);
    return socket->in.arrived > socket->in.read;
}

u64 sockets_unacknowledged(int fd)
{
    const struct sim_socket *socket = sim_socket_of(fd);
    return socket->in.is_reset ? 0 : socket->out.written - socket->out.arrived;
}

bool sockets_has_hung_up(int fd)
{
    return fd >= 0 && (sim_socket_readiness(sim_socket_of(fd)) & EPOLLRDHUP) != 0;
}

bool sockets_has_timed_out(int fd)
{
    (void)sim_socket_of(fd);
    return false;
}

u64 sockets_input_age_ns(int fd)
{
    const struct sim_socket *socket = sim_socket_of(fd);
    return socket->in.data_ns != 0 ? world_of(socket)->now_ns - socket->in.data_ns : 0;
}

bool sockets_host_is_gone(int fd, u64 silence_ns)
{
    (void)silence_ns;
    return sockets_has_timed_out(fd);
}

void sockets_tune(int fd, u64 idle_s, u64 interval_s)
{
    (void)sim_socket_of(fd), (void)idle_s, (void)interval_s;
}

bool sockets_address(int fd, bool peer, struct sockaddr_storage *address)
{
    const struct sim_socket *socket = fd >= 0 ? sim_socket_of(fd) : NULL;
    if (socket == NULL || (peer && socket->in.is_reset))
        return false;
    const struct sockaddr_in local = {.sin_family = AF_INET,
                                      .sin_port = htons(peer ? (u16)socket->number : CLIENT_PORT),
                                      .sin_addr = {htonl(INADDR_LOOPBACK)}};
    memcpy(address, &local, sizeof(local));
    return true;
}

bool sockets_cork(int fd, bool corked)
{
    struct sim_socket *socket = sim_socket_of(fd);
    socket->is_corked = corked;
    if (corked)
        socket->arrived_when_corked = socket->in.arrived;
    else
        schedule(socket, &socket->out, socket->latency_ns, arrive_at_client);
    return true;
}

static void end_output(struct sim_socket *socket)
{
    socket->out.is_ended = true;
    schedule(socket, &socket->out, socket->latency_ns, arrive_at_client);
}

void sockets_shut_output(int fd)
{
    struct sim_socket *socket = sim_socket_of(fd);
    if (socket->note_end != NULL)
        socket->note_end(socket);
    end_output(socket);
}

static void forget(struct sim_socket *socket, enum socket_closer closer)
{
    struct sim_port *port = socket->port;
    if (port->socket_count > port->ports->values.clients.connections_max)
        port->full_ns = ports_now_ns(port->ports);
    u32 at = 0;
    while (port->sockets[at] != socket)
        at++;
    port->socket_count--;
    memmove(port->sockets + at, port->sockets + at + 1, (port->socket_count - at) * sizeof(socket));
    port->unaccepted -= !socket->is_accepted;
    socket->closer = closer;
    socket->closed_first = !socket->client_has_closed;
    socket->tag = NULL;
    if (socket->client_has_closed)
        sim_socket_deinit(socket);
}

static void close_socket(struct sim_socket *socket, enum socket_closer closer)
{
    forget(socket, closer);
    if (socket->in.arrived > socket->in.read || !socket->is_accepted)
        send_reset(socket, reset_client);
    else
        end_output(socket);
}

void sockets_close(int fd)
{
    if (fd < FD_SOCKET)
        return;
    struct sim_socket *socket = sim_socket_of(fd);
    meter_sample(socket->port);
    if (socket->note_end != NULL)
        socket->note_end(socket);
    close_socket(socket, socket->port->is_stopping ? CLOSED_BY_EXIT : CLOSED_BY_PORT);
    notify_soon(socket);
}

void sim_sockets_drop(struct sim_port *port, bool closed)
{
    port->is_listening = false;
    while (port->socket_count > 0) {
        struct sim_socket *socket = port->sockets[port->socket_count - 1];
        if (closed) {
            close_socket(socket, CLOSED_BY_EXIT);
            continue;
        }
        forget(socket, CLOSED_BY_EXIT);
        socket->out.written = socket->out.arrived;
        world_at(world_of(socket), world_of(socket)->now_ns + HOST_DOWN_NS, reset_client, socket,
                 0);
    }
}

/* ---- listening ---- */

/* The port opens its client port first, and closes both together. */
enum error_code sockets_listen(struct listeners *listeners, [[maybe_unused]] const char *address,
                               [[maybe_unused]] struct error *error)
{
    struct sim_port *port = sim_port_running();
    int base = port->is_listening ? FD_SENTINEL_LISTENER : FD_LISTENER;
    port->is_listening = true;
    *listeners =
        (struct listeners){.set = base + (int)port->server->id, .count = 1, .names = "127.0.0.1"};
    return ERROR_NONE;
}

int sockets_accept(const struct listeners *listeners)
{
    struct sim_port *port = sim_port_running();
    errno = EAGAIN;
    if (listeners->count == 0 || port->unaccepted == 0)
        return -1;
    struct sim_socket **waiting = port->sockets + port->socket_count - port->unaccepted;
    for (u32 i = 0; i < port->unaccepted; i++) {
        if (waiting[i]->is_for_sentinel == (listeners->set >= FD_SENTINEL_LISTENER))
            return accept_socket(port, i);
    }
    return -1;
}

u16 sockets_listening_port(const struct listeners *listeners)
{
    return listeners->count > 0 ? CLIENT_PORT : 0;
}

void sockets_stop_listening(struct listeners *listeners)
{
    struct sim_port *port = sim_port_running();
    if (listeners->count > 0)
        port->is_listening = false;
    while (listeners->count > 0 && port->unaccepted > 0)
        close_socket(port->sockets[port->socket_count - 1], CLOSED_BY_EXIT);
    listeners->count = 0;
    listeners->set = -1;
}

u64 sockets_obtain_descriptors(u64 wanted)
{
    return wanted;
}
