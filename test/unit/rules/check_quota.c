/* check_quota.c - how the leader derives the quota. */
#include "server/rules/safeguards/quota.h"

#include "test/unit/support/leader_unit.h"

static void lead_at(u32 level)
{
    lead(3, "1", 2);
    raft.configuration.feature = level;
    raft.usage.supported = true;
    raft.capacity = (struct capacity){.memory_bytes = 2304 * MIB, .disk_bytes = 1600};
    raft.commit_index = raft.last_applied = raft.log.last_index;
}

static void report(server_id id, struct capacity capacity)
{
    const struct message request = {.from = 1, .to = id, .term = 2};
    struct message reply = reply_to(&request, APPEND_ACCEPTED);
    reply.as.append_reply.capacity = capacity;
    replicate_reply(&raft, peer(id), &reply, T_BEGIN);
}

/* Expects exactly one new entry, and applies it. */
static struct quota settle(void)
{
    u64 index = quota_settle(&raft, &leadership);
    ck_assert_uint_ne(index, 0);
    ck_assert(!quota_is_due(&raft, &leadership));
    struct entry entry = log_entry(&raft.log, index);
    ck_assert(quota_decode(entry.payload, entry.payload_size, &raft.usage.quota));
    raft.commit_index = raft.last_applied = index;
    ck_assert(!quota_is_due(&raft, &leadership));
    return raft.usage.quota;
}

START_TEST(quota__follows_the_smallest_voter)
{
    lead_at(FEATURE_QUOTAS);
    ck_assert_uint_eq(settle().derived_bytes, 1024 * MIB);
    report(2, (struct capacity){.memory_bytes = 2300 * MIB});
    ck_assert(!quota_is_due(&raft, &leadership));
    report(2, (struct capacity){.memory_bytes = 512 * MIB});
    ck_assert_uint_eq(settle().derived_bytes, 128 * MIB);
    report(2, raft.capacity);
    ck_assert(!quota_is_due(&raft, &leadership)); /* server 3 might be small too */
    report(3, raft.capacity);
    ck_assert_uint_eq(settle().derived_bytes, 1024 * MIB);
    report(3, (struct capacity){.maxmemory = 5});
    ck_assert_uint_eq(settle().configured_bytes, 5);
    raft.configuration.voters = 3; /* server 3 becomes a learner */
    ck_assert_uint_eq(settle().configured_bytes, 0);
    release();
}
END_TEST

static void report_rule(server_id id, enum eviction_policy policy, u16 spared)
{
    struct capacity capacity = raft.capacity;
    capacity.eviction = (struct eviction_rule){policy, spared};
    report(id, capacity);
}

START_TEST(eviction__needs_every_voter_and_the_level)
{
    lead_at(FEATURE_DUE_KEYS);
    raft.capacity.eviction = (struct eviction_rule){EVICTION_ALL_KEYS, 1};
    report_rule(2, EVICTION_ALL_KEYS, 1);
    report_rule(3, EVICTION_ALL_KEYS, 1);
    ck_assert_uint_eq(eviction_rule_pack(settle().eviction), 0);
    raft.configuration.feature = FEATURE_EVICTION;
    peer(3)->capacity_known = false;
    ck_assert_uint_eq(settle().eviction.policy, EVICTION_NONE);
    report_rule(3, EVICTION_ALL_KEYS, 2);
    const struct eviction_rule agreed = settle().eviction;
    ck_assert_uint_eq(agreed.policy, EVICTION_ALL_KEYS);
    ck_assert_uint_eq(agreed.spared, 3);
    peer(3)->capacity_known = false; /* as after a failover */
    ck_assert(!quota_is_due(&raft, &leadership));
    report_rule(2, EVICTION_VOLATILE, 1);
    ck_assert_uint_eq(settle().eviction.policy, EVICTION_NONE);
    release();
}
END_TEST

START_TEST(disk_quota__follows_a_live_quorum)
{
    lead_at(FEATURE_QUOTAS);
    report(2, (struct capacity){.disk_bytes = 100});
    ck_assert_uint_eq(settle().disk_bytes, 1600);
    report(3, (struct capacity){.disk_bytes = 400});
    ck_assert_uint_eq(settle().disk_bytes, 400);
    peer(2)->contact_ns = leadership.awake_ns += 2 * raft.election_timeout_ns_max;
    ck_assert(!quota_is_due(&raft, &leadership)); /* server 3 has only paused */
    leadership.awake_ns += 60 * NS_PER_S;
    ck_assert(!quota_is_due(&raft, &leadership));
    peer(2)->contact_ns = leadership.awake_ns;
    ck_assert_uint_eq(settle().disk_bytes, 100);
    release();
}
END_TEST

START_TEST(quota__is_not_logged_before_its_level)
{
    lead_at(FEATURE_OWNERS);
    ck_assert_uint_eq(quota_settle(&raft, &leadership), 0);
    release();
}
END_TEST

static void lead_with_lua(void)
{
    lead_at(FEATURE_REFUSALS);
    raft.configuration.incarnation = 77;
    raft.capacity.lua_fingerprint = 5;
    ck_assert_uint_eq(settle().lua.cluster, 0);
}

static void report_lua(server_id id, u32 fingerprint)
{
    struct capacity capacity = raft.capacity;
    capacity.lua_fingerprint = fingerprint;
    report(id, capacity);
}

START_TEST(lua__is_recorded_after_a_script_of_this_cluster)
{
    lead_with_lua();
    raft.usage.script_cluster = 66; /* before a restore */
    raft.usage.quota.lua = (struct lua_record){66, 6};
    ck_assert_uint_eq(settle().lua.cluster, 0);
    raft.usage.script_cluster = 77;
    ck_assert_uint_eq(settle().lua.fingerprint, 5);
    report_lua(2, 6);
    ck_assert(!quota_is_due(&raft, &leadership));
    release();
}
END_TEST

START_TEST(lua__a_conflict_lasts_until_all_members_agree)
{
    lead_with_lua();
    raft.usage.script_cluster = 77;
    raft.configuration.voters = 3; /* server 3 becomes a learner */
    report_lua(3, 6);
    const struct lua_record record = settle().lua;
    ck_assert(lua_record_is_conflict(&record, 77));
    report_lua(3, 5);
    ck_assert(!quota_is_due(&raft, &leadership)); /* server 2 has not reported */
    report_lua(2, 5);
    ck_assert_uint_eq(settle().lua.fingerprint, 5);
    release();
}
END_TEST

UNIT_MAIN("quota")
