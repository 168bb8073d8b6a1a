/* lane_cookies.h - what a gateway must know to move a lane that subscribes or tracks keys.
 *
 * Subscriptions and tracking become cookies. A tracking client also leaves a null invalidation with
 * the gateway, because the next server does not know what it has cached. Subscriptions
 * that can match keyspace notifications pin the lane, since those have no position.
 *
 * Each function needs a connection that is a lane.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_LANE_COOKIES_H
#define MAILRAFT_CLIENTS_LANE_COOKIES_H

#include "server/clients/push/feeds.h"

/* The lane has gained or lost this subscription. */
void lane_cookies_note_topic(struct connection *connection, enum topic_kind kind,
                             const struct kv_argument *name, bool is_subscribed);
/* Call it after each command that may have changed the subscriptions. */
void lane_cookies_note_subscriptions(struct feeds *feeds, struct connection *connection);
/* Call it after the lane's tracking or protocol has changed. */
void lane_cookies_note_tracking(struct connection *connection);

/* Whether the lane's subscriptions can match keyspace notifications that are enabled. */
bool lane_cookies_hears_keyspace(const struct feeds *feeds, const struct connection *connection);

#endif
