/* kv_listing_cost.h - what listing keys costs a transaction, from FEATURE_REFUSALS on.
 *
 * The results of SCAN, RANDOMKEY and RAFT.SCAN depend on the layout of the tables, which differs
 * between servers. So they are charged in advance, from the number and lengths of the database's
 * keys, and then cannot fail. KEYS visits all keys, so every server runs it and finds the same
 * cost.
 *
 * Each function returns false after refusing the command. Outside a transaction, and at earlier
 * levels, they return true.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_LISTING_COST_H
#define MAILRAFT_KV_LISTING_COST_H

#include "server/kv/kv_execute.h"

bool kv_afford_scan(const struct execution *execution, const struct kv_scan_options *options);
bool kv_afford_random_key(const struct execution *execution);
bool kv_afford_state_chunk(const struct execution *execution);
/* After KEYS has matched its pattern in so many steps, and gathered so many bytes. */
bool kv_afford_keys(const struct execution *execution, u64 steps, u64 bytes);

#endif
