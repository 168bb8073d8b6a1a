/* eviction.h - which keys a full store may evict, as plain data and as text. Thread: any. */
#ifndef MAILRAFT_COMMON_EVICTION_H
#define MAILRAFT_COMMON_EVICTION_H

#include "common/bytes.h"

/* The numbers are stored. */
enum eviction_policy : u8 {
    EVICTION_NONE = 0,
    EVICTION_ALL_KEYS = 1,
    EVICTION_VOLATILE = 2, /* only keys with a TTL or an expiry date */
};
constexpr u32 EVICTION_POLICIES = 3;

/* All zeros is the default. Keys that are bound to a session are outside every rule. */
struct eviction_rule {
    enum eviction_policy policy;
    u16 spared; /* a bit for each database that eviction-databases leaves out */
};

static inline bool eviction_rules_are_equal(struct eviction_rule one, struct eviction_rule other)
{
    return one.policy == other.policy && one.spared == other.spared;
}

/* The policy in the low byte, and the spared databases above it. 0 is the default rule. */
static inline u32 eviction_rule_pack(struct eviction_rule rule)
{
    return rule.policy | (u32)rule.spared << 8;
}

/* An unknown policy evicts nothing. */
static inline struct eviction_rule eviction_rule_unpack(u32 packed)
{
    u8 policy = (u8)packed;
    return (struct eviction_rule){policy < EVICTION_POLICIES ? policy : EVICTION_NONE,
                                  (u16)(packed >> 8)};
}

/* As Redis names it. */
const char *eviction_policy_name(enum eviction_policy policy);

/* These return an error message, or NULL. Databases are "all", or numbers that are separated by
 * spaces or commas. */
const char *eviction_policy_parse(const char *text, enum eviction_policy *policy);
const char *eviction_databases_parse(const char *text, u16 *spared);

void eviction_databases_format(u16 spared, struct buffer *to);

#endif
