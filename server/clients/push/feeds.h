/* feeds.h - the state of everything that a client receives unasked or later.
 *
 * Thread: the port's, except where a part says otherwise. */
#ifndef MAILRAFT_CLIENTS_FEEDS_H
#define MAILRAFT_CLIENTS_FEEDS_H

#include "server/clients/push/audience.h"
#include "server/clients/push/keyspace.h"
#include "server/clients/push/monitors.h"
#include "server/clients/push/raft_events.h"
#include "server/clients/push/tracking.h"
#include "server/clients/push/waiters.h"
#include "server/clients/push/watch.h"
#include "server/clients/push/watched_keys.h"

struct feeds {
    struct push push;
    struct pubsub pubsub;
    struct pubsub sentinel_pubsub; /* the Sentinel port's separate channels */
    struct census census;
    struct audience audience;
    struct keyspace keyspace;
    struct watches watches;
    struct tracking tracking;
    struct watched_keys watched_keys; /* of WATCH */
    struct raft_events events;
    struct monitors monitors;
    struct waiters waiters; /* blocked clients */
    bool holds_history;     /* it has readers that keep unread changes in it */
};

static inline struct pubsub *feeds_pubsub(struct feeds *feeds, const struct connection *connection)
{
    return connection->is_sentinel ? &feeds->sentinel_pubsub : &feeds->pubsub;
}

/* Cancels the connection's subscriptions, watch, events, tracking and MONITOR. */
void feeds_forget(struct feeds *feeds, struct connection *connection);
/* The index through which keyspace notifications and invalidations have been delivered; UINT64_MAX:
 * no client wants any. */
u64 feeds_notified_through(const struct feeds *feeds);
/* Tells the history how far its readers have come. Call it after their turn in each round. */
void feeds_hold_history(struct feeds *feeds, u64 now_ns);
void feeds_deinit(struct feeds *feeds);

#endif
