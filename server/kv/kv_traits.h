/* kv_traits.h - Redis' flags, ACL categories, key positions and tips for every command.
 *
 * These functions cover all rows of table/: the store's commands, the client port's and their
 * subcommands. test_command_table.py compares the rows with redis-server.
 * Apply checks scripts against the categories, so those of a released command must not change.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_TRAITS_H
#define MAILRAFT_KV_TRAITS_H

#include "server/kv/kv.h"

/* Each list is X(NAME, Redis' name), in Redis' order. */

/* clang-format off */
#define KV_CATEGORIES(X) \
    X(KEYSPACE, "keyspace") X(READ, "read") X(WRITE, "write") X(SET, "set") \
    X(SORTEDSET, "sortedset") X(LIST, "list") X(HASH, "hash") X(STRING, "string") \
    X(BITMAP, "bitmap") X(HYPERLOGLOG, "hyperloglog") X(GEO, "geo") X(STREAM, "stream") \
    X(PUBSUB, "pubsub") X(ADMIN, "admin") X(FAST, "fast") X(SLOW, "slow") X(BLOCKING, "blocking") \
    X(DANGEROUS, "dangerous") X(CONNECTION, "connection") X(TRANSACTION, "transaction") \
    X(SCRIPTING, "scripting")

#define KV_TRAITS(X) \
    X(WRITE, "write") X(READONLY, "readonly") X(DENYOOM, "denyoom") X(ADMIN, "admin") \
    X(PUBSUB, "pubsub") X(NOSCRIPT, "noscript") X(BLOCKING, "blocking") X(LOADING, "loading") \
    X(STALE, "stale") X(SKIP_MONITOR, "skip_monitor") X(SKIP_SLOWLOG, "skip_slowlog") \
    X(FAST, "fast") X(NO_AUTH, "no_auth") X(NO_MANDATORY_KEYS, "no_mandatory_keys") \
    X(NO_ASYNC_LOADING, "no_async_loading") X(NO_MULTI, "no_multi") \
    X(MOVABLEKEYS, "movablekeys") X(ALLOW_BUSY, "allow_busy")

#define KV_KEY_USES(X) \
    X(RO, "RO") X(RW, "RW") X(OW, "OW") X(RM, "RM") X(ACCESS, "access") X(UPDATE, "update") \
    X(INSERT, "insert") X(DELETE, "delete") X(NOT_KEY, "not_key") X(VARIABLE, "variable_flags")

#define KV_TIPS(X) \
    X(VARIES, "nondeterministic_output") X(UNORDERED, "nondeterministic_output_order") \
    X(ALL_NODES, "request_policy:all_nodes") X(ALL_SHARDS, "request_policy:all_shards") \
    X(MULTI_SHARD, "request_policy:multi_shard") X(OWN_REQUEST, "request_policy:special") \
    X(ALL_OK, "response_policy:all_succeeded") X(ONE_OK, "response_policy:one_succeeded") \
    X(SUM, "response_policy:agg_sum") X(MIN, "response_policy:agg_min") \
    X(AND, "response_policy:agg_logical_and") X(OWN_RESPONSE, "response_policy:special")

/* The values of these four are bit numbers. */
#define X(NAME, name) KV_CATEGORY_##NAME,
enum kv_category { KV_CATEGORIES(X) KV_CATEGORY_COUNT };
#undef X
#define X(NAME, name) KV_TRAIT_##NAME,
enum kv_trait { KV_TRAITS(X) };
#undef X
#define X(NAME, name) KV_USE_##NAME,
enum kv_key_use { KV_KEY_USES(X) };
#undef X
#define X(NAME, name) KV_TIP_##NAME,
enum kv_tip { KV_TIPS(X) };
#undef X
/* clang-format on */

enum { KV_TRAITS_ROWS_MAX = 512 };

/* The row with this name in any case, or NULL. */
const struct kv_command_info *kv_traits_find(const struct kv_argument *name);
/* The row of the subcommand that the first argument names, or else the command's own, or NULL. */
const struct kv_command_info *kv_traits_of_call(const char *name,
                                                const struct kv_argument *arguments, u32 count);
/* Rows by position; NULL after the last. Positions change between releases: never store one. */
const struct kv_command_info *kv_traits_at(u32 position);
u32 kv_traits_position(const struct kv_command_info *row);
/* The number of subcommands. They are the rows that follow the command's own. */
u32 kv_traits_subcommands(const struct kv_command_info *row);

/* All flags (enum kv_trait) and all ACL categories (enum kv_category). */
u32 kv_traits_flags(const struct kv_command_info *row);
u32 kv_traits_categories(const struct kv_command_info *row);

/* The category with this name in any case, or KV_CATEGORY_COUNT. */
enum kv_category kv_category_find(const struct kv_argument *name);

#endif
