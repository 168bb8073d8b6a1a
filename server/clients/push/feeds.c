/* feeds.c - see feeds.h. */
#include "server/clients/push/feeds.h"

#include "server/clients/connection/gateway_lane.h"

/* RESET deletes the cookies and pins, but the lane stays the target of other clients. */
static void forget_lane(struct feeds *feeds, struct connection *connection)
{
    connection->replies.gateway->feed.keyspace_topics = 0;
    lane_subscribers_update(&feeds->pubsub.lanes, connection);
    tracking_pin_lane(connection);
}

void feeds_forget(struct feeds *feeds, struct connection *connection)
{
    subscribers_remove_all(&feeds_pubsub(feeds, connection)->subscribers, &connection->listens);
    if (connection_is_lane(connection))
        forget_lane(feeds, connection);
    watch_forget(&feeds->watches, connection);
    tracking_disable(connection);
    watched_keys_remove(&feeds->watched_keys,
                        watched_keys_find(&feeds->watched_keys, connection->id));
    monitors_remove(&feeds->monitors, connection);
    raft_events_select(&feeds->events, connection, 0);
}

u64 feeds_notified_through(const struct feeds *feeds)
{
    const struct tracking_table *table = &feeds->tracking.table;
    return u64_min(keyspace_read_through(&feeds->keyspace),
                   table->count > 0 ? table->through : UINT64_MAX);
}

/* An outdated position only keeps more, so it is renewed when the history has grown for it. */
void feeds_hold_history(struct feeds *feeds, u64 now_ns)
{
    struct kv_history *history = feeds->watches.history;
    u64 through = feeds_notified_through(feeds);
    if (feeds->watched_keys.watchers.count > 0)
        through = u64_min(through, feeds->watched_keys.through);
    bool has_readers = through != UINT64_MAX || feeds->watches.count > 0;
    if (history == NULL ||
        (has_readers == feeds->holds_history && !kv_history_is_overfull(history)))
        return;
    through = u64_min(through, watch_read_through(&feeds->watches, now_ns));
    feeds->holds_history = through != UINT64_MAX;
    kv_history_hold(history, through);
}

void feeds_deinit(struct feeds *feeds)
{
    buffer_deinit(&feeds->watches.changes);
    lane_subscribers_deinit(&feeds->pubsub.lanes);
    subscribers_deinit(&feeds->pubsub.subscribers);
    subscribers_deinit(&feeds->sentinel_pubsub.subscribers);
    buffer_deinit(&feeds->pubsub.batch);
    message_order_deinit(&feeds->pubsub.order);
    buffer_deinit(&feeds->audience.table);
    census_deinit(&feeds->census);
    waiters_deinit(&feeds->waiters);
    tracking_deinit(&feeds->tracking);
    monitors_deinit(&feeds->monitors);
    keyspace_deinit(&feeds->keyspace);
    raft_events_deinit(&feeds->events);
    push_deinit(&feeds->push);
}
