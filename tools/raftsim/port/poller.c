/* poller.c - readiness for the simulated port (common/sockets.h), and the schedule of its thread.
 *
 * The thread wakes late, and is preempted after it releases a lock, so that the server thread runs
 * between its critical sections.
 *
 * Other clients' traffic soon hides a lost wake-up. So the port is sometimes woken for no reason
 * while its server is idle: that round must find no work. */
#include "common/clock.h"
#include "common/sockets.h"
#include "tools/raftsim/port/host.h"

enum { PREEMPTED_ONE_IN = 200, DELAYED_ONE_IN = 4, PROBED_ONE_IN = 3 };

#define DELAY_NS_MAX (2 * NS_PER_MS)
#define PROBE_NS     (20 * NS_PER_US)
/* A port that sleeps for less than this may be polling. */
#define PROBED_SLEEP_NS_MIN (150 * NS_PER_MS)

static struct sim_port *port_of(const struct poller *poller)
{
    return ports_current()->current[poller->set - FD_POLLER];
}

static u32 events_of(const struct sim_socket *socket)
{
    return socket->tag != NULL
               ? sim_socket_readiness(socket) & (socket->interest | EPOLLERR | EPOLLHUP)
               : 0;
}

static bool listener_is_ready(const struct sim_port *port)
{
    return port->unaccepted > 0 && (port->listener_interest & EPOLLIN) != 0;
}

static void rouse(struct sim_port *port)
{
    if (port->is_up && port->sleeper != NULL)
        coroutine_wake(port->sleeper);
    port->sleeper = NULL;
}

void sim_poller_notice(struct sim_port *port, const struct sim_socket *socket)
{
    if (socket != NULL ? events_of(socket) != 0 : listener_is_ready(port))
        rouse(port);
}

/* ---- lost wake-ups ---- */

static void probe_wakeups(void *object, u64 unused)
{
    (void)unused;
    struct sim_port *port = object;
    if (!port->is_up || port->sleeper == NULL || port->server->server == NULL ||
        sim_port_healthy_since_ns(port) == TIME_NEVER || port->live->liveness.round_ns != 0)
        return;
    u64 now_ns = skewed_clock_local_ns(&port->server->clock, ports_now_ns(port->ports));
    if (port->sleeps_until_ns < now_ns + PROBED_SLEEP_NS_MIN)
        return;
    port->is_probed = port->is_woken = true;
    rouse(port);
}

void sim_poller_probe_soon(struct sim_port *port)
{
    struct ports *ports = port->ports;
    if (rng_chance(&ports->rng, 1, PROBED_ONE_IN))
        world_at(&ports->cluster->world, ports_now_ns(ports) + PROBE_NS, probe_wakeups, port, 0);
}

void sim_poller_note_work(struct sim_port *port, const char *what)
{
    if (port->is_probed)
        PORT_FAIL(port, "port: no lost wake-up",
                  "the port of server %u was asleep with work to do: a needless wake-up %s",
                  port->server->id, what);
}

/* ---- the thread ---- */

static void delay(struct sim_port *port, u64 one_in)
{
    struct rng *rng = &port->ports->rng;
    if (!port->is_probed && rng_chance(rng, 1, one_in))
        coroutine_sleep(world_current(), rng_range(rng, 1, DELAY_NS_MAX >> rng_range(rng, 0, 6)));
}

static void preempt(void)
{
    struct sim_port *port = sim_port_running();
    u64 before_ns = ports_now_ns(port->ports);
    delay(port, PREEMPTED_ONE_IN);
    port->was_preempted |= ports_now_ns(port->ports) != before_ns;
}

static bool has_events(const struct sim_port *port)
{
    bool any = port->is_woken || listener_is_ready(port);
    for (u32 i = 0; i < port->socket_count && !any; i++)
        any = events_of(port->sockets[i]) != 0;
    return any;
}

static int collect(struct sim_port *port, struct poller *poller, struct epoll_event *events,
                   int capacity)
{
    int count = 0;
    ASSERT(capacity > 2);
    if (port->is_woken)
        events[count++] = (struct epoll_event){EPOLLIN, {.ptr = poller}};
    port->is_woken = false;
    if (listener_is_ready(port))
        events[count++] = (struct epoll_event){EPOLLIN, {.ptr = port->listener_tag}};
    u64 first = rng_range(&port->ports->rng, 0, port->socket_count);
    for (u32 i = 0; i < port->socket_count && count < capacity; i++) {
        struct sim_socket *socket = port->sockets[(first + i) % port->socket_count];
        u32 ready = events_of(socket);
        if (ready != 0)
            events[count++] = (struct epoll_event){ready, {.ptr = socket->tag}};
        if ((ready & EPOLLERR) != 0)
            socket->read_before_reset = u64_min(socket->read_before_reset, socket->in.read);
    }
    return count;
}

int poller_wait(struct poller *poller, struct epoll_event *events, int capacity, int timeout_ms)
{
    struct sim_port *port = port_of(poller);
    struct world *world = world_current();
    bool was_probed = port->is_probed;
    bool sleeps = timeout_ms != 0 && !has_events(port);
    port->is_probed = false;
    world->running->is_metered = true;
    world->running->preempt = preempt;
    meter_check(port, sleeps);
    port->was_preempted = false;
    if (sleeps) {
        if (!was_probed)
            sim_poller_probe_soon(port);
        port->sleeper = world->running;
        port->sleeps_until_ns =
            timeout_ms < 0 ? TIME_NEVER : clock_monotonic_ns() + (u64)timeout_ms * NS_PER_MS;
        (void)coroutine_wait(world, port->sleeps_until_ns);
        port->sleeper = NULL;
        delay(port, DELAYED_ONE_IN);
    } else {
        coroutine_sleep(world, 5 * NS_PER_US); /* a busy port must not stop the time */
    }
    conditions_note_round(port);
    int count = collect(port, poller, events, capacity);
    if (port->ports->note_events != NULL)
        port->ports->note_events(port);
    return count;
}

void poller_wake(const struct poller *poller)
{
    struct sim_port *port = port_of(poller);
    port->is_woken = true;
    rouse(port);
}

/* ---- descriptors ---- */

bool poller_open(struct poller *poller)
{
    poller->set = poller->wake = FD_POLLER + (int)sim_port_running()->server->id;
    return true;
}

void poller_close(struct poller *poller)
{
    *poller = (struct poller){-1, -1};
}

int poller_spare(const struct poller *poller)
{
    return poller->set - FD_POLLER + FD_SPARE;
}

bool poller_add(struct poller *poller, int fd, u32 interest, void *tag)
{
    struct sim_port *port = port_of(poller);
    if (fd < FD_SOCKET) {
        port->listener_interest = interest;
        port->listener_tag = tag;
        return true;
    }
    struct sim_socket *socket = sim_socket_of(fd);
    socket->interest = interest;
    socket->tag = tag;
    sim_poller_notice(port, socket);
    return true;
}

bool poller_change(struct poller *poller, int fd, u32 interest, void *tag)
{
    bool is_watched = fd >= FD_POLLER && (fd < FD_SOCKET || sim_socket_of(fd)->tag != NULL);
    return is_watched && poller_add(poller, fd, interest, tag);
}

void poller_remove(struct poller *poller, int fd)
{
    (void)poller_change(poller, fd, 0, NULL);
}

bool poller_set_batching(bool batching)
{
    (void)batching;
    return false;
}
