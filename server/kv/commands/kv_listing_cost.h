/* kv_listing_cost.h - what listing keys costs a transaction, from FEATURE_REFUSALS on.
 *
 * The results of SCAN, RANDOMKEY and RAFT.SCAN depend on the layout of the tables, which differs
 * between servers. So they are charged in advance, from the number and lengths of the database's
 * keys, and never abort the entry afterwards. KEYS visits all keys, so every server runs it and
 * finds the same cost.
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
/* Before KEYS, and after it has matched its pattern in so many steps and gathered so many bytes. */
bool kv_afford_all_keys(const struct execution *execution);
bool kv_afford_found_keys(const struct execution *execution, u64 steps, u64 bytes);

/* The size of a chunk of RAFT.SCAN that is paid for. If the values of one table exceed it, the
 * command fails. Only the server that builds the reply notices, so that undoes nothing. */
u64 kv_state_chunk_limit(const struct execution *execution);

#endif
