/* gateway.c - the round, the timers and the listeners. See gateway.h.
 *
 * A round reads each ready socket once, and then writes to each socket at most once. So commands of
 * many clients reach a server in one write, and an idle client costs nothing. */
#include <errno.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/seed.h"
#include "tools/lib/gateway/inside.h"

constexpr int EVENTS_MAX = 256;
constexpr u32 ACCEPTS_MAX = 64; /* in one round */
constexpr u64 ACCEPT_PAUSE_NS = 100 * NS_PER_MS;
constexpr u32 PINGS_PER_SILENCE = 4;
constexpr u64 SWEEP_NS = NS_PER_S;
constexpr u64 SWEEP_NS_STOPPING = 50 * NS_PER_MS;
/* A timer that is later than this shows that the gateway itself did not run. */
constexpr u64 STALL_NS_MIN = 10 * NS_PER_MS;
/* Descriptors that clients leave for links, name lookups, certificates and HTTP. */
constexpr u64 DESCRIPTORS_RESERVED = 128;

/* ---- beginning and end ---- */

enum error_code gateway_create(const struct gateway_options *options, struct gateway **gateway,
                               struct error *error)
{
    struct gateway *made = memory_alloc_zero(1, sizeof(*made));
    made->options = *options;
    if (options->memory_bytes == 0)
        made->options.memory_bytes = GATEWAY_MEMORY_BYTES;
    if (options->silence_ns == 0)
        made->options.silence_ns = GATEWAY_SILENCE_NS;
    if (options->stop_ns == 0)
        made->options.stop_ns = GATEWAY_STOP_NS;
    gate_list_init(&made->all);
    gate_list_init(&made->waiting);
    gate_list_init(&made->flushes);
    gate_list_init(&made->closed);
    rng_init(&made->rng, seed_draw());
    made->now_ns = made->tick_ns = clock_monotonic_ns();
    made->attach_ns = GATE_NEVER;
    u64 descriptors = sockets_obtain_descriptors(GATEWAY_ATTACHMENTS_MAX + DESCRIPTORS_RESERVED);
    made->clients_max = (u32)(descriptors - u64_min(DESCRIPTORS_RESERVED, descriptors / 2));
    *gateway = nullptr;
    if (!poller_open(&made->poller)) {
        enum error_code code = error_set_errno(error, ERROR_SYSTEM, errno, "create a poller");
        gateway_destroy(made);
        return code;
    }
    *gateway = made;
    return ERROR_NONE;
}

static void stop_listening(struct gateway *gateway)
{
    for (u32 i = 0; i < gateway->listener_count; i++)
        sockets_stop_listening(gateway->listeners[i].listeners);
    gateway->listener_count = 0;
}

static void free_closed(struct gateway *gateway)
{
    GATE_LIST_EACH (node, &gateway->closed)
        memory_free(CONTAINER_OF(node, struct gate_client, in_state));
    gate_list_init(&gateway->closed);
}

void gateway_destroy(struct gateway *gateway)
{
    if (gateway == nullptr)
        return;
    stop_listening(gateway);
    GATE_LIST_EACH (node, &gateway->all)
        gate_client_destroy(gateway, CONTAINER_OF(node, struct gate_client, in_all));
    free_closed(gateway);
    for (u32 i = 0; i < gateway->link_count; i++)
        gate_link_destroy(gateway->links[i]);
    buffer_deinit(&gateway->free_lanes);
    poller_close(&gateway->poller);
    memory_free(gateway);
}

void gateway_stop(struct gateway *gateway)
{
    if (gateway->stop_ns != 0)
        return;
    gateway->now_ns = clock_monotonic_ns();
    gateway->stop_ns = gateway->now_ns + gateway->options.stop_ns;
    stop_listening(gateway);
    for (u32 i = 0; i < gateway->link_count; i++)
        gateway->links[i]->owes_drain = gateway->links[i]->state == GATE_UP;
    gateway->sweep_ns = gateway->now_ns;
    gate_schedule(gateway, gateway->now_ns);
}

static void drop_remaining(struct gateway *gateway)
{
    GATE_LIST_EACH (node, &gateway->all) {
        struct gate_client *client = CONTAINER_OF(node, struct gate_client, in_all);
        if (client->fd >= 0 && client->state != GATE_LINGERING)
            gate_client_note_drop(gateway, client->address, DROP_STOP);
        gate_client_destroy(gateway, client);
    }
}

/* ---- servers ---- */

/* A no-op if its address is listed already, or if there is no space for it. */
static void list_server(struct gateway *gateway, const struct gateway_server *server)
{
    u32 at = 0;
    while (at < gateway->link_count &&
           strcmp(gateway->links[at]->server.address, server->address) != 0)
        at++;
    if (at == GATE_LINKS_MAX)
        return;
    if (at == gateway->link_count)
        gateway->links[gateway->link_count++] = gate_link_create(server);
    struct gate_link *link = gateway->links[at];
    if (!link->is_listed)
        link->server = *server;
    link->is_listed = true;
}

static void remove_unlisted(struct gateway *gateway)
{
    u32 kept = 0;
    for (u32 i = 0; i < gateway->link_count; i++) {
        struct gate_link *link = gateway->links[i];
        if (link->is_listed || link->client_count > 0) {
            gateway->links[kept++] = link;
            continue;
        }
        if (gateway->current == link)
            gateway->current = nullptr;
        gate_link_destroy(link);
    }
    gateway->link_count = kept;
}

void gateway_set_servers(struct gateway *gateway, const struct gateway_server *servers, u32 count)
{
    for (u32 i = 0; i < gateway->link_count; i++)
        gateway->links[i]->is_listed = false;
    for (u32 i = 0; i < count && i < GATEWAY_SERVERS_MAX; i++)
        list_server(gateway, &servers[i]);
    remove_unlisted(gateway);
    gate_schedule(gateway, clock_monotonic_ns());
}

/* ---- listeners ---- */

enum error_code gateway_listen(struct gateway *gateway, struct listeners *listeners,
                               struct error *error)
{
    ASSERT(gateway->listener_count < GATEWAY_LISTENERS_MAX);
    struct gate_listener *listener = &gateway->listeners[gateway->listener_count++];
    *listener = (struct gate_listener){.tag = GATE_TAG_LISTENER, .listeners = listeners};
    return poller_add(&gateway->poller, listeners->set, EPOLLIN, listener)
               ? ERROR_NONE
               : error_set_errno(error, ERROR_SYSTEM, errno, "poll a listening socket");
}

static void set_accepting(struct gateway *gateway, bool accepts)
{
    for (u32 i = 0; i < gateway->listener_count; i++)
        (void)poller_change(&gateway->poller, gateway->listeners[i].listeners->set,
                            accepts ? EPOLLIN : 0, &gateway->listeners[i]);
    gateway->accept_ns = accepts ? 0 : gateway->now_ns + ACCEPT_PAUSE_NS;
}

static void accept_clients(struct gateway *gateway, const struct gate_listener *listener)
{
    for (u32 i = 0; i < ACCEPTS_MAX; i++) {
        int fd = sockets_accept(listener->listeners);
        if (fd >= 0) {
            gateway_adopt(gateway, fd);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != ECONNABORTED) {
            /* The connection stays queued, so the listener would be ready in every round. */
            REPORT_LIMITED(gateway->options.report, &gateway->accept_lines, REPORT_WARN, GATE_ROOM,
                           "cannot accept a client: %s", strerror(errno));
            set_accepting(gateway, false);
            return;
        }
    }
}

/* ---- the round ---- */

static void tick(struct gateway *gateway)
{
    u64 now_ns = gateway->now_ns;
    u64 late_ns = now_ns - gateway->tick_ns;
    bool pings = gateway->ping_ns <= now_ns;
    if (pings)
        gateway->ping_ns = now_ns + gateway->options.silence_ns / PINGS_PER_SILENCE;
    if (gateway->sweep_ns <= now_ns) {
        gateway->sweep_ns = now_ns + (gateway->stop_ns != 0 ? SWEEP_NS_STOPPING : SWEEP_NS);
        gate_clients_sweep(gateway);
    }
    gateway->tick_ns = u64_min(gateway->ping_ns, gateway->sweep_ns);
    gateway->must_route = true;
    remove_unlisted(gateway);
    for (u32 i = 0; i < gateway->link_count; i++)
        gate_link_tick(gateway, gateway->links[i], pings, late_ns >= STALL_NS_MIN ? late_ns : 0);
    gate_note_outage(gateway);
    if (gateway->accept_ns != 0 && gateway->accept_ns <= now_ns)
        set_accepting(gateway, true);
    if (gateway->stop_ns != 0 && gateway->stop_ns <= now_ns)
        drop_remaining(gateway);
}

static void serve(struct gateway *gateway, const struct epoll_event *event)
{
    if (event->data.ptr == &gateway->poller)
        return;
    switch (*(const enum gate_tag *)event->data.ptr) {
    case GATE_TAG_CLIENT:
        gate_client_serve(gateway, event->data.ptr, event->events);
        return;
    case GATE_TAG_LINK:
        gate_link_serve(gateway, event->data.ptr, event->events);
        return;
    case GATE_TAG_LISTENER:
        accept_clients(gateway, event->data.ptr);
        return;
    }
}

static int wait_ms(const struct gateway *gateway, int timeout_ms)
{
    if (gateway->must_route || !gate_list_is_empty(&gateway->flushes))
        return 0;
    int due_ms = poller_timeout_ms(u64_min(gateway->tick_ns, gateway->attach_ns), gateway->now_ns);
    return timeout_ms >= 0 && timeout_ms < due_ms ? timeout_ms : due_ms;
}

bool gateway_run(struct gateway *gateway, int timeout_ms)
{
    struct epoll_event events[EVENTS_MAX];
    gateway->now_ns = clock_monotonic_ns();
    int count = poller_wait(&gateway->poller, events, EVENTS_MAX, wait_ms(gateway, timeout_ms));
    gateway->now_ns = clock_monotonic_ns();
    for (int i = 0; i < count; i++)
        serve(gateway, &events[i]);
    if (gateway->tick_ns <= gateway->now_ns)
        tick(gateway);
    gate_route(gateway);
    while (!gate_list_is_empty(&gateway->flushes)) {
        struct gate_client *client =
            CONTAINER_OF(gateway->flushes.next, struct gate_client, in_flushes);
        gate_list_remove(&client->in_flushes);
        gate_client_flush(gateway, client);
    }
    gate_clients_limit_memory(gateway);
    for (u32 i = 0; i < gateway->link_count; i++)
        gate_link_flush(gateway, gateway->links[i]);
    free_closed(gateway);
    return gateway->stop_ns == 0 || gateway->counters.clients > 0;
}

void gateway_wake(struct gateway *gateway)
{
    poller_wake(&gateway->poller);
}

void gateway_suspect(struct gateway *gateway)
{
    gateway->suspects = gateway->must_route = true;
}

void gateway_count(const struct gateway *gateway, struct gateway_counters *counters)
{
    *counters = gateway->counters;
    counters->clients_waiting = gateway->waiting_count;
    counters->servers = gateway->link_count;
    for (u32 i = 0; i < gateway->link_count; i++) {
        counters->servers_connected += gateway->links[i]->state == GATE_UP;
        counters->servers_ready += gate_link_is_ready(gateway, gateway->links[i]);
    }
    counters->is_ready = counters->servers_ready > 0 && gateway->stop_ns == 0;
}
