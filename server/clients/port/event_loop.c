/* event_loop.c - the client port's thread: one poller for all connections, and the table of what it
 * does in each round. */
#include "common/clock.h"
#include "server/clients/commands/fan_out.h"
#include "server/clients/port/admission.h"
#include "server/clients/port/gateway.h"
#include "server/clients/port/pushes.h"
#include "server/clients/requests/conditions.h"
#include "server/clients/requests/gateway_feeds.h"
#include "server/clients/requests/master_switch.h"
#include "server/clients/requests/peer_health.h"
#include "server/clients/requests/publishing.h"
#include "server/clients/requests/readonly.h"
#include "server/clients/requests/revocation.h"
#include "server/clients/requests/sentinel.h"

/* ---- the chores that have no module of their own ---- */

static void begin_round(struct clients *clients)
{
    clients->now_ns = clock_monotonic_ns();
    crowd_look(&clients->port->crowd, clients->now_ns);
    info_note_rate(clients);
    clients->conditions.has_patient_balancer = balancer_is_patient(clients);
    clients->conditions.unhealthy_ns = clients->port->balancer.unhealthy_ns;
    conditions_refresh(clients);
    atomic_store_explicit(&clients->port->balancer.drains_from_ns, clients->service.unready_ns,
                          memory_order_relaxed);
    flow_update(&clients->flow, clients->tunables.leader_wait_ns, clients->now_ns);
}

static void serve_events(struct clients *clients)
{
    const struct port *port = clients->port;
    for (int i = 0; i < port->event_count; i++) {
        void *tag = port->events[i].data.ptr;
        if (tag == clients && port->listeners.set >= 0)
            (void)port_accept(clients);
        else if (tag != clients && tag != &clients->poller)
            port_serve_event(clients, tag, port->events[i].events);
    }
}

static void stop_input(struct clients *clients)
{
    clients->conditions.is_stopped = true;
    conditions_refresh(clients);
    pubsub_flush(&clients->feeds.pubsub);
    clients->feeds.pubsub.send = NULL; /* the peers may now be destroyed */
    clients->options.peers.is_unreachable = NULL;
    clients->options.peers.judge = NULL;
    port_close_listeners(clients);
    dispatch_post(clients);
    mutex_lock(&clients->shared.lock);
    clients->shared.input_stopped = true;
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
}

/* Serves the connections that other threads have handed over. */
static void serve_handed_over(struct clients *clients)
{
    mutex_lock(&clients->shared.lock);
    struct connection *first = clients->shared.port_first;
    clients->shared.port_first = NULL;
    bool stops = clients->shared.stop_asked && !service_is_stopped(&clients->service);
    clients->port->has_ended = clients->shared.end_asked;
    mutex_unlock(&clients->shared.lock);
    if (stops)
        stop_input(clients);
    while (first != NULL) {
        struct connection *connection = first;
        first = connection->port_next;
        replies_note_taken(&connection->replies);
        if (!connection_is_closed(connection)) {
            steering_note_reply(clients, connection);
            bool was_blocked = connection->blocked != NULL;
            bool has_relayed =
                !sentinel_defers_reply(clients, connection) && dispatch_resume(clients, connection);
            if (has_relayed && !was_blocked) /* such as EXEC's reply */
                steering_note_reply(clients, connection);
            port_serve(clients, connection);
        }
        connection_release(connection, 1);
    }
}

static void serve_turns(struct clients *clients)
{
    bool refuses_all = clients->service.refusal.failed;
    for (struct connection *next; (next = flow_next_turn(&clients->flow, refuses_all)) != NULL;)
        port_serve(clients, next);
}

static int turns_timeout_ms(struct clients *clients)
{
    return flow_timeout_ms(&clients->flow);
}

/* ---- the round ---- */

struct chore {
    void (*run)(struct clients *clients);
    /* Time until it is due without an event or a wake-up; -1: never. NULL: it never is. */
    int (*timeout_ms)(struct clients *clients);
};

/* Every round runs all of them, in this order. */
static const struct chore chores[] = {
    {begin_round, conditions_timeout_ms},
    {thaw_work, thaw_timeout_ms},
    {accept_work, accept_timeout_ms},
    {users_take, NULL},
    {revocation_work, revocation_timeout_ms},
    {admission_follow_limit, NULL},
    {gateway_status_work, gateway_status_timeout_ms},
    {publishing_resume, NULL}, /* throttled publishers go before new ones */

    /* Commands are read, and replies sent. */
    {serve_events, NULL},
    {serve_handed_over, NULL},
    {gateway_serve_queues, NULL},
    {serve_turns, turns_timeout_ms},
    {gateway_drain_work, gateway_drain_timeout_ms},

    /* Applied changes reach the clients that wait for them. */
    {pushes_resume_blocked, pushes_blocked_timeout_ms},
    {pushes_serve_watches, pushes_watches_timeout_ms},
    {pushes_invalidate_caches, pushes_caches_timeout_ms},
    {pushes_notify, pushes_notify_timeout_ms},
    {pushes_send, pushes_send_timeout_ms},
    {fan_out_work, fan_out_timeout_ms},

    /* The round's commands go to the server in one mail. Later chores submit none. */
    {users_seed, users_timeout_ms},
    {gateway_feeds_work, gateway_feeds_timeout_ms},
    {readonly_renew, readonly_timeout_ms},
    {dispatch_post, NULL},

    {stall_work, stall_timeout_ms},
    {drain_prepare, NULL},
    {steering_work, master_switch_timeout_ms},
    {drain_work, drain_timeout_ms},
    {bounds_work, bounds_timeout_ms},
    {admission_work, admission_timeout_ms},
    {peer_health_work, peer_health_timeout_ms},
    {pushes_count_subscribers, pushes_census_timeout_ms},
    {publishing_end_round, publishing_timeout_ms},
    {gateway_send_links, gateway_send_timeout_ms},
    {port_release_buried, NULL},
    {figures_work, NULL},
    {port_audit, NULL}};

static int next_timeout_ms(struct clients *clients)
{
    int soonest = -1;
    for (size_t i = 0; i < ARRAY_LENGTH(chores); i++) {
        int timeout = chores[i].timeout_ms != NULL ? chores[i].timeout_ms(clients) : -1;
        if (timeout >= 0 && (soonest < 0 || timeout < soonest))
            soonest = timeout;
    }
    return soonest;
}

/* ---- the thread ---- */

/* The last replies may have left connections in that list. */
static void drop_handed_over(struct clients *clients)
{
    clients_flush(clients);
    mutex_lock(&clients->shared.lock);
    struct connection *first = clients->shared.port_first;
    clients->shared.port_first = NULL;
    mutex_unlock(&clients->shared.lock);
    while (first != NULL) {
        struct connection *connection = first;
        first = connection->port_next;
        connection_release(connection, 1);
    }
}

static void close_all(struct clients *clients)
{
    drop_handed_over(clients);
    while (clients->connections != NULL) {
        steering_release_refusals(clients, clients->connections);
        (void)connection_send(clients->connections);
        port_close(clients, clients->connections, END_EXIT);
    }
    gateway_close_all(clients);
    while (clients->feeds.push.scheduled != NULL)
        connection_release(push_take(&clients->feeds.push), 1);
    port_release_buried(clients);
    drain_end(clients);
}

void port_run(void *context)
{
    struct clients *clients = context;
    struct port *port = clients->port;
    while (!port->has_ended) {
        port->event_count =
            poller_wait(&clients->poller, port->events, EVENTS_MAX, next_timeout_ms(clients));
        for (size_t i = 0; i < ARRAY_LENGTH(chores); i++)
            chores[i].run(clients);
    }
    close_all(clients);
}
