/* pushes.c - see pushes.h. */
#include "server/clients/port/pushes.h"

#include "server/clients/port/port.h"
#include "server/clients/push/blocking_steps.h"
#include "server/clients/requests/blocking.h"
#include "server/clients/requests/publishing.h"
#include "server/clients/requests/sentinel.h"

/* Of two timeouts; -1: never. */
static int sooner(int one, int other)
{
    return (unsigned)one < (unsigned)other ? one : other;
}

/* ---- the sources ---- */

void pushes_resume_blocked(struct clients *clients)
{
    if (clients->feeds.waiters.count == 0 || clients->service.hold >= HOLD_PIPELINE_ENDS)
        return;
    waiters_deliver(&clients->feeds.waiters);
    users_take(clients); /* a change of users may precede the push that wakes a client */
    blocking_work(clients);
}

int pushes_blocked_timeout_ms(struct clients *clients)
{
    if (clients->service.hold >= HOLD_PIPELINE_ENDS)
        return -1;
    return blocking_timeout_ms(clients);
}

void pushes_serve_watches(struct clients *clients)
{
    struct watches *watches = &clients->feeds.watches;
    if (!watch_work(watches, port_watch_clock(clients), clients->port->event_count == 0))
        return;
    pushes_send(clients);
    watch_end_slice(watches);
}

int pushes_watches_timeout_ms(struct clients *clients)
{
    return watch_timeout_ms(&clients->feeds.watches, port_watch_clock(clients));
}

void pushes_invalidate_caches(struct clients *clients)
{
    struct tracking_table *table = &clients->feeds.tracking.table;
    table->keys_max = clients->tunables.tracked_keys_max;
    table->bytes_max = clients->account.memory_max / 2;
    tracking_work(&clients->feeds.tracking, clients->now_ns, clients->service.stale_from_ns);
}

int pushes_caches_timeout_ms(struct clients *clients)
{
    return tracking_table_timeout_ms(&clients->feeds.tracking.table, clients->now_ns,
                                     clients->service.stale_from_ns);
}

void pushes_notify(struct clients *clients)
{
    keyspace_work(&clients->feeds.keyspace);
    watched_keys_work(&clients->feeds.watched_keys);
    feeds_hold_history(&clients->feeds, clients->now_ns);
    raft_events_work(&clients->feeds.events);
    sentinel_work(clients);
}

int pushes_notify_timeout_ms(struct clients *clients)
{
    return sooner(keyspace_timeout_ms(&clients->feeds.keyspace), sentinel_timeout_ms(clients));
}

void pushes_count_subscribers(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    struct census *census = &clients->feeds.census;
    u32 level = census->is_wanted ? FEATURE_QUOTAS : FEATURE_DUE_KEYS;
    if (clients->configuration.feature < level)
        dispatch_take_members(clients);
    if (clients->configuration.feature >= level)
        census_work(census, clients->now_ns,
                    service_is_stopped(&clients->service) ? NULL : options->peers.is_connected,
                    options->peers.judge_context);
}

int pushes_census_timeout_ms(struct clients *clients)
{
    return census_timeout_ms(&clients->feeds.census, clients->now_ns);
}

/* ---- sending ---- */

void pushes_send(struct clients *clients)
{
    struct push *push = &clients->feeds.push;
    pubsub_flush(&clients->feeds.pubsub);
    publishing_receive(clients, false);
    port_close_killed(clients); /* by a peer's CLIENT KILL */
    /* A connection may publish while it is served, and so schedule others. */
    while (push->scheduled != NULL) {
        struct connection *connection = push_take(push);
        port_serve(clients, connection);
        connection_release(connection, 1);
    }
}

int pushes_send_timeout_ms(struct clients *clients)
{
    return clients->feeds.push.scheduled != NULL ? 0 : -1;
}
