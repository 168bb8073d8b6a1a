/* check_quota.c - how the leader derives the quota. */
#include "server/rules/quota.h"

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

UNIT_MAIN("quota")
