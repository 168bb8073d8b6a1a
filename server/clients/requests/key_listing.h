/* key_listing.h - KEYS in a large database, before FEATURE_DUE_KEYS.
 *
 * At those levels the leader refuses to examine more than KV_KEYS_MAX keys in one read.
 *
 * The command stays in the connection's input while the port runs a SCAN for it, so that the server
 * thread never pauses for long. The result then has SCAN's guarantee instead of being atomic.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_KEY_LISTING_H
#define MAILRAFT_CLIENTS_KEY_LISTING_H

#include "server/clients/requests/suspension.h"

bool key_listing_is_needed(struct clients *clients, const struct connection *connection);

/* Submits the next read, or returns true after appending the result to clients->reply. No other
 * command of the connection may be in flight. */
bool key_listing_advance(struct clients *clients, struct connection *connection,
                         const struct kv_argument *pattern, struct command_outcome *outcome);

#endif
