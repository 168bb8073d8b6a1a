/* check_version.c - when the leader logs the version of a custom state machine. */
#include "server/rules/safeguards/version.h"

#include "test/unit/support/leader_unit.h"

static const struct machine_version upgraded = {
    .running = 2, .logged = 1, .logged_index = 1, .paused = true};

static void lead_with(struct machine_version own)
{
    lead(3, "1", 2);
    raft.configuration.feature = FEATURE_VERSIONS;
    raft.version.state = own;
    raft.commit_index = raft.last_applied = raft.log.last_index;
}

/* Returns whether an entry is due afterwards. */
static bool report(server_id id, struct machine_version state, enum digest_verdict verdict,
                   bool repaired)
{
    const struct message request = {.from = 1, .to = id, .term = 2};
    struct message reply = reply_to(&request, APPEND_ACCEPTED);
    reply.as.append_reply.version = (struct version_report){state, repaired};
    reply.as.append_reply.digest.verdict = verdict;
    replicate_reply(&raft, peer(id), &reply, T_BEGIN);
    return version_is_due(&raft, &leadership);
}

START_TEST(version__waits_for_every_member_and_the_level)
{
    lead_with(upgraded);
    ck_assert(!report(2, upgraded, DIGEST_AGREES, false));
    ck_assert(!report(3, (struct machine_version){.running = 1}, DIGEST_AGREES, false));
    ck_assert(report(3, upgraded, DIGEST_AGREES, false));
    raft.configuration.feature = FEATURE_VOLUME;
    ck_assert_uint_eq(version_settle(&raft, &leadership), 0);
    release();
}
END_TEST

START_TEST(version__is_logged_once_while_a_member_lags)
{
    lead_with(upgraded);
    (void)report(2, upgraded, DIGEST_AGREES, false);
    (void)report(3, upgraded, DIGEST_AGREES, false);
    u64 index = version_settle(&raft, &leadership);
    ck_assert_uint_eq(load_u32(log_entry(&raft.log, index).payload), 2);
    ck_assert(!version_is_due(&raft, &leadership));
    struct machine_version applied = {.running = 2, .logged = 2, .logged_index = index};
    raft.commit_index = raft.last_applied = index;
    raft.version.state = applied;
    ck_assert(!report(3, upgraded, DIGEST_AGREES, false));
    applied.paused = true; /* it has run another version since */
    ck_assert(report(3, applied, DIGEST_AGREES, false));
    release();
}
END_TEST

START_TEST(version__waits_until_a_dispute_is_decided_by_repairs)
{
    lead_with(upgraded);
    raft.divergence.own.verdict = DIGEST_DISPUTED;
    (void)report(2, upgraded, DIGEST_DISPUTED, true);
    ck_assert(!report(3, upgraded, DIGEST_DISPUTED, false));
    ck_assert(!report(3, upgraded, DIGEST_UNVERIFIED, false));
    ck_assert(report(3, upgraded, DIGEST_DISPUTED, true));
    raft.divergence.own.verdict = DIGEST_DIVERGED;
    ck_assert(!version_is_due(&raft, &leadership));
    release();
}
END_TEST

UNIT_MAIN("version")
