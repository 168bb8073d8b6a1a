/* check_membership.c - how a leader changes who the members are (§6, thesis chapter 4). */
#include "server/rules/membership/membership.h"

#include "server/rules/membership/catch_up.h"
#include "server/rules/membership/reconfigure.h"
#include "test/unit/support/leader_unit.h"

static u64 now_ns;
static u64 index_of_change;
static server_id who;

static void commit_all(void)
{
    log_saved(&raft.log, raft.log.last_index);
    raft.commit_index = raft.log.last_index;
    raft.last_applied = raft.commit_index;
    leadership.uncommitted_bytes = 0;
}

/* A leader of so many, all of whom hold everything and answer. */
static void lead_changing(u32 servers)
{
    now_ns = T_BEGIN;
    lead(servers, "1", 2);
    raft.configuration.feature = FEATURE_NEWEST;
    raft.configuration.incarnation = 7;
    for (u32 p = 0; p < servers; p++)
        raft.configuration.members[p].directory_id = 101 + p;
    for (server_id id = 2; id <= servers; id++)
        catch_up(id);
    commit_all();
}

static enum transfer_result order(struct membership_order wanted)
{
    return membership_begin(&raft, &leadership, &wanted, now_ns, &index_of_change, &who);
}

static struct membership_order joining(enum membership_kind kind, server_id replaced)
{
    struct membership_order wanted = {.kind = kind, .replaced = replaced, .directory_id = 900};
    (void)snprintf(wanted.peer_address, sizeof(wanted.peer_address), "new:1");
    return wanted;
}

static void settle(void)
{
    (void)membership_settle(&raft, &leadership, now_ns);
}

/* The server has everything, and answers now. */
static void catches_up(server_id id)
{
    settle(); /* its round begins */
    struct progress *progress = peer(id);
    progress->match_index = raft.log.last_index;
    progress->mode = PROGRESS_PIPELINE;
    progress->contact_ns = now_ns;
    settle();
}

/* "1 2 (3 4) -5": voters of both sets, of the new one, learners ~, and the old one. */
static const char *members(void)
{
    static char text[256];
    size_t used = 0;
    const struct configuration *newest = &raft.configuration;
    text[0] = '\0';
    for (u32 p = 0; p < newest->count; p++) {
        bool voter = (newest->voters >> p & 1) != 0;
        bool old = (newest->voters_old >> p & 1) != 0;
        const char *mark = newest->joint == 0 ? (voter ? "" : "~")
                           : voter && old     ? ""
                           : voter            ? "+"
                           : old              ? "-"
                                              : "~";
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s%u", used == 0 ? "" : " ",
                                 mark, newest->members[p].id);
    }
    return text;
}

START_TEST(add__a_learner_first_and_a_voter_when_it_has_caught_up)
{
    lead_changing(3);
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), TRANSFER_BEGUN);
    ck_assert_uint_eq(who, 4);
    ck_assert_str_eq(members(), "1 2 3 ~4");
    ck_assert_uint_eq(raft.configuration.highest_id, 4);
    commit_all();
    settle();
    ck_assert_str_eq(members(), "1 2 3 ~4");
    catches_up(4);
    ck_assert_str_eq(members(), "1 2 3 +4"); /* [Changes 3, §6] */
    ck_assert_uint_eq(raft.configuration.joint, index_of_change);
    settle();
    ck_assert_str_eq(members(), "1 2 3 +4"); /* not before that is committed */
    ck_assert(!membership_is_due(&raft, &leadership));
    commit_all();
    ck_assert(membership_is_due(&raft, &leadership));
    settle();
    ck_assert_str_eq(members(), "1 2 3 4"); /* [Changes 4, §6] */
    ck_assert_uint_eq(raft.configuration.ended.change, index_of_change);
    ck_assert_int_eq(raft.configuration.ended.how, CHANGE_DONE);
    ck_assert(raft.configuration_complete);
    release();
}
END_TEST

/* Every voter can hold 1 GiB, of which the data takes 100 MiB. */
static void lead_with_quotas(u32 servers)
{
    lead_changing(servers);
    raft.capacity = (struct capacity){.memory_bytes = 2304 * MIB, .disk_bytes = 1024 * MIB};
    raft.usage =
        (struct quota_usage){.supported = true,
                             .quota = {.derived_bytes = 1024 * MIB, .disk_bytes = 1024 * MIB},
                             .used_bytes = 100 * MIB,
                             .memory_source = "derived"};
}

static void joins_with(server_id id, struct capacity capacity)
{
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), TRANSFER_BEGUN);
    commit_all();
    peer(id)->capacity = capacity;
    peer(id)->capacity_known = true;
}

START_TEST(add__holds_only_a_server_that_lowers_a_quota_below_the_data)
{
    static const struct {
        u32 voters;
        u64 used_mib;
        struct capacity capacity;
        const char *source;
        const char *members;
    } cases[] = {
        {2, 100, {.memory_bytes = 384 * MIB}, "derived", "1 2 ~3"},
        {2, 64, {.memory_bytes = 384 * MIB}, "derived", "1 2 +3"},
        {2, 100, {.memory_bytes = 384 * MIB}, "command", "1 2 +3"},
        {2, 100, {.maxmemory = 99 * MIB}, "derived", "1 2 ~3"},
        {2, 2000, {.memory_bytes = 2300 * MIB}, "derived", "1 2 +3"}, /* full, and about equal */
        {1, 100, {.disk_bytes = 50 * MIB}, "derived", "1 ~2"},
        {2, 100, {.disk_bytes = 50 * MIB}, "derived", "1 2 +3"}, /* a majority has the space */
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        lead_with_quotas(cases[i].voters);
        raft.usage.used_bytes = cases[i].used_mib * MIB;
        raft.usage.memory_source = cases[i].source;
        joins_with(cases[i].voters + 1, cases[i].capacity);
        catches_up(cases[i].voters + 1);
        ck_assert_msg(strcmp(members(), cases[i].members) == 0, "case %zu: %s", i, members());
        release();
    }
}
END_TEST

START_TEST(add__a_small_server_waits_until_the_leader_has_applied_its_log)
{
    lead_with_quotas(2);
    joins_with(3, (struct capacity){.memory_bytes = 384 * MIB});
    raft.usage.used_bytes = 0;
    raft.last_applied = leadership.first_index - 1;
    catches_up(3);
    ck_assert_str_eq(members(), "1 2 ~3");
    commit_all();
    settle();
    ck_assert_str_eq(members(), "1 2 +3");
    release();
}
END_TEST

START_TEST(promote__a_held_server_needs_force)
{
    lead_with_quotas(2);
    joins_with(3, (struct capacity){.memory_bytes = 384 * MIB});
    catches_up(3);
    struct membership_order promotion = {.kind = MEMBERSHIP_PROMOTE, .server = 3};
    ck_assert_int_eq(order(promotion), MEMBER_TOO_SMALL);
    promotion.force = true;
    ck_assert_int_eq(order(promotion), TRANSFER_DONE);
    settle();
    ck_assert_str_eq(members(), "1 2 +3");
    release();
}
END_TEST

START_TEST(add__asked_again_gets_the_same_id)
{
    lead_changing(3);
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), TRANSFER_BEGUN);
    commit_all();
    u64 last = raft.log.last_index;
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), TRANSFER_DONE);
    ck_assert_uint_eq(who, 4);
    ck_assert_uint_eq(raft.log.last_index, last);
    release();
}
END_TEST

START_TEST(add__refusals)
{
    lead_changing(3);
    struct membership_order wanted = joining(MEMBERSHIP_ADD, 0);
    wanted.server = 3;
    ck_assert_int_eq(order(wanted), MEMBER_ID_USED);
    wanted.server = raft.configuration.highest_id = 4; /* of a server that was removed */
    ck_assert_int_eq(order(wanted), MEMBER_ID_USED);
    wanted.server = 0;
    (void)snprintf(wanted.peer_address, sizeof(wanted.peer_address), "host:7002");
    ck_assert_int_eq(order(wanted), MEMBER_ADDRESS_TAKEN);
    wanted.peer_address[0] = '\0';
    ck_assert_int_eq(order(wanted), MEMBER_ADDRESS_BAD);
    raft.configuration.feature = FEATURE_IDENTITY;
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), MEMBER_TOO_OLD);
    release();
}
END_TEST

/* [Changes 1, §6] The mistake of 2015: a leader that has nothing of its own term committed may lack
 * a configuration that its predecessor's quorum counts by. */
START_TEST(begin__waits_for_an_entry_of_its_own_term)
{
    lead_changing(3);
    raft.commit_index = 1;
    ck_assert(!reconfigure_may(&raft, &leadership));
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_REMOVE, .server = 3}),
                     MEMBER_WAIT);
    raft.commit_index = 2;
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_REMOVE, .server = 3}),
                     TRANSFER_BEGUN);
    ck_assert_str_eq(members(), "1 2 -3");
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_DEMOTE, .server = 2}),
                     MEMBER_WAIT);
    commit_all(); /* both sets are still in force */
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_DEMOTE, .server = 2}),
                     MEMBER_WAIT);
    release();
}
END_TEST

START_TEST(remove__one_that_could_not_be_spared)
{
    struct membership_order wanted = {.kind = MEMBERSHIP_REMOVE, .server = 2};
    lead_changing(3);
    peer(3)->contact_ns = T_BEGIN - 200 * T_MS;
    ck_assert_int_eq(order(wanted), MEMBER_NO_QUORUM); /* 1 of {1, 3} answers */
    wanted.force = true;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    release();
    lead_changing(1);
    wanted = (struct membership_order){.kind = MEMBERSHIP_REMOVE, .server = 1};
    ck_assert_int_eq(order(wanted), MEMBER_LAST);
    wanted.server = 9;
    ck_assert_int_eq(order(wanted), MEMBER_UNKNOWN);
    release();
}
END_TEST

/* The others seem to be there when a leader begins, since their silence does not count yet. */
START_TEST(remove__before_it_is_known_who_answers)
{
    struct membership_order wanted = {.kind = MEMBERSHIP_REMOVE, .server = 2};
    lead_changing(3);
    adopt_term(&raft, 3);
    leadership_begin(&raft, &leadership, now_ns);
    commit_all();
    peer(2)->contact_ns = ++now_ns;
    ck_assert_int_eq(order(wanted), MEMBER_WAIT); /* 3 was killed, or its answer is on its way */
    now_ns = T_BEGIN + raft.election_timeout_ns_min;
    ck_assert_int_eq(order(wanted), MEMBER_NO_QUORUM);
    peer(3)->contact_ns = now_ns;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    release();
}
END_TEST

START_TEST(replace__takes_the_place_in_one_joint_change)
{
    lead_changing(3);
    peer(3)->contact_ns = 0; /* it is dead */
    ck_assert_int_eq(order(joining(MEMBERSHIP_REPLACE, 3)), TRANSFER_BEGUN);
    ck_assert_str_eq(members(), "1 2 3 ~4");
    commit_all();
    /* Nobody else may change it meanwhile; other changes go on. */
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_REMOVE, .server = 3}),
                     MEMBER_IN_CHANGE);
    struct membership_order moved = {.kind = MEMBERSHIP_MOVE, .server = 2, .peer_address = "x:1"};
    ck_assert_int_eq(order(moved), TRANSFER_BEGUN);
    ck_assert_str_eq(configuration_member(&raft.configuration, 2)->peer_address, "x:1");
    commit_all();
    catches_up(4);
    ck_assert_str_eq(members(), "1 2 -3 +4");
    commit_all();
    settle();
    ck_assert_str_eq(members(), "1 2 4");
    release();
}
END_TEST

START_TEST(remove__who_is_waited_for_ends_the_change)
{
    lead_changing(3);
    ck_assert_int_eq(order(joining(MEMBERSHIP_REPLACE, 3)), TRANSFER_BEGUN);
    u64 change = index_of_change;
    commit_all();
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_REMOVE, .server = 4}),
                     TRANSFER_BEGUN);
    ck_assert_str_eq(members(), "1 2 3");
    ck_assert_uint_eq(configuration_member(&raft.configuration, 3)->plan.change, 0);
    ck_assert_uint_ne(change, index_of_change);
    commit_all();
    settle();
    ck_assert_str_eq(members(), "1 2 3");
    release();
}
END_TEST

START_TEST(set__all_at_once)
{
    lead_changing(2);
    struct membership_order wanted = joining(MEMBERSHIP_ADD, 0);
    wanted.learner = true;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    commit_all();
    struct membership_order all = {.kind = MEMBERSHIP_SET, .voter_count = 1, .voters = {3}};
    ck_assert_int_eq(order(all), TRANSFER_BEGUN);
    ck_assert_str_eq(members(), "1 2 ~3");
    commit_all();
    catches_up(3);
    ck_assert_str_eq(members(), "-1 -2 +3");
    /* Each set by itself: 1 and 3 are a majority of neither old voters nor... of the old ones. */
    ck_assert(!quorum(&raft.configuration, 5));
    ck_assert(!quorum(&raft.configuration, 3));
    ck_assert(quorum(&raft.configuration, 7));
    commit_all();
    settle();
    ck_assert_str_eq(members(), "3");
    ck_assert(configuration_has_removed(&raft.configuration, raft.self));
    release();
}
END_TEST

START_TEST(settle__who_never_catches_up_stays_a_learner)
{
    lead_changing(3);
    struct membership_order wanted = joining(MEMBERSHIP_REPLACE, 3);
    wanted.patience_ns = 1000;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    commit_all();
    peer(4)->match_index = 1;
    leadership_note_poll(&raft, &leadership, now_ns + 999);
    ck_assert_uint_eq(membership_settle(&raft, &leadership, now_ns), 0);
    leadership_note_poll(&raft, &leadership, now_ns + 1000);
    ck_assert_uint_ne(membership_settle(&raft, &leadership, now_ns), 0);
    ck_assert_str_eq(members(), "1 2 3 ~4");
    const struct ended_change *ended = &raft.configuration.ended;
    ck_assert_int_eq(ended->how, CHANGE_LATE);
    ck_assert_uint_eq(ended->who, 4);
    ck_assert_uint_eq(ended->reached, 1);
    ck_assert(raft.configuration_complete);
    release();
}
END_TEST

/* The learner is ready, but the new voters would have no quorum. */
START_TEST(settle__a_deferred_change_ends_at_its_deadline)
{
    lead_changing(3);
    struct membership_order wanted = joining(MEMBERSHIP_ADD, 0);
    wanted.patience_ns = 1000;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    commit_all();
    peer(2)->contact_ns = peer(3)->contact_ns = T_BEGIN - 200 * T_MS;
    catches_up(4);
    leadership_note_poll(&raft, &leadership, now_ns + 999);
    ck_assert_uint_eq(membership_settle(&raft, &leadership, now_ns), 0);
    leadership_note_poll(&raft, &leadership, now_ns + 1000);
    ck_assert_uint_ne(membership_settle(&raft, &leadership, now_ns), 0);
    ck_assert_str_eq(members(), "1 2 3 ~4");
    const struct ended_change *ended = &raft.configuration.ended;
    ck_assert_uint_eq(ended->change, index_of_change);
    ck_assert_int_eq(ended->how, CHANGE_LATE);
    ck_assert_uint_eq(ended->who, 2);
    ck_assert_uint_eq(configuration_member(&raft.configuration, 4)->plan.change, 0);
    release();
}
END_TEST

/* Any leader goes on with what it finds, whatever the phase. */
START_TEST(settle__another_leader_goes_on)
{
    lead_changing(3);
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), TRANSFER_BEGUN);
    commit_all();
    for (u64 term = 3; term < 5; term++) {
        adopt_term(&raft, term);
        leadership_begin(&raft, &leadership, now_ns);
        settle();
        ck_assert_str_eq(members(), term == 3 ? "1 2 3 ~4" : "1 2 3 +4");
        commit_all();
        now_ns++;
        for (server_id id = 2; id <= 3; id++)
            peer(id)->contact_ns = now_ns;
        if (term == 3)
            catches_up(4);
        ck_assert_str_eq(members(), "1 2 3 +4");
        commit_all();
    }
    settle();
    ck_assert_str_eq(members(), "1 2 3 4");
    release();
}
END_TEST

/* [Changes 5, §6] */
START_TEST(transfer_without_vote__hands_over_when_the_new_set_is_committed)
{
    struct transfer transfer;
    lead_changing(3);
    transfer_init(&transfer);
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_REMOVE, .server = 1}),
                     TRANSFER_BEGUN);
    commit_all();
    ck_assert(!transfer_without_vote(&raft, &leadership, &transfer, now_ns));
    settle();
    ck_assert_str_eq(members(), "2 3");
    ck_assert(!transfer_without_vote(&raft, &leadership, &transfer, now_ns));
    commit_all();
    ck_assert(transfer_must_part(&raft, &transfer));
    ck_assert(transfer_without_vote(&raft, &leadership, &transfer, now_ns));
    ck_assert(transfer_goes_on(&transfer));
    /* Nobody takes over: in the end it steps down, and they elect one. */
    for (int i = 0; i < 3; i++) {
        ck_assert(!transfer.over);
        transfer.target = SERVER_NONE;
        (void)transfer_without_vote(&raft, &leadership, &transfer, now_ns);
    }
    ck_assert(transfer.over);
    release();
}
END_TEST

START_TEST(remove__refused_if_the_remaining_voters_lack_disk_space)
{
    struct membership_order wanted = {.kind = MEMBERSHIP_REMOVE, .server = 2};
    lead_changing(3);
    peer(3)->full = peer(3)->no_space = true;
    peer(3)->shortage = SHORTAGE_SPACE;
    ck_assert_int_eq(order(wanted), MEMBER_NO_SPACE);
    wanted.kind = MEMBERSHIP_DEMOTE;
    ck_assert_int_eq(order(wanted), MEMBER_NO_SPACE);
    wanted.server = 3;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    release();
}
END_TEST

START_TEST(demote__retried_while_a_follower_waits_for_a_segment)
{
    const struct membership_order wanted = {.kind = MEMBERSHIP_DEMOTE, .server = 2};
    lead_changing(3);
    peer(3)->full = peer(3)->no_space = true;
    ck_assert_int_eq(order(wanted), MEMBER_WAIT);

    /* It accepts entries again, but has none of this term yet. */
    peer(3)->no_space = false;
    peer(3)->match_index = leadership.first_index - 1;
    ck_assert_int_eq(order(wanted), MEMBER_WAIT);
    peer(3)->shortage = SHORTAGE_SPACE;
    ck_assert_int_eq(order(wanted), MEMBER_NO_SPACE);

    peer(3)->match_index = raft.log.last_index;
    ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
    release();
}
END_TEST

START_TEST(demote__retried_while_the_leader_waits_for_a_segment)
{
    const struct membership_order wanted = {.kind = MEMBERSHIP_DEMOTE, .server = 2};
    lead_changing(3);
    raft.room_bytes = 0;
    ck_assert_int_eq(order(wanted), MEMBER_WAIT);
    raft.shortage = SHORTAGE_SPACE;
    ck_assert_int_eq(order(wanted), MEMBER_NO_SPACE);
    release();
}
END_TEST

START_TEST(demote__refused_if_a_remaining_voter_has_no_space_for_a_snapshot)
{
    lead_changing(3);
    peer(3)->mode = PROGRESS_SNAPSHOT;
    peer(3)->snapshot_no_space = true;
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_DEMOTE, .server = 2}),
                     MEMBER_NO_SPACE);
    release();
}
END_TEST

/* One letter for the state of each server, in lower case for a copy; '-': it has not reported. */
static void dispute(const char *states)
{
    lead_changing((u32)strlen(states));
    leadership.checkpoints.index[leadership.checkpoints.newest] = 1;
    raft.divergence.own.verdict = states[0] != '-' ? DIGEST_DISPUTED : DIGEST_UNVERIFIED;
    for (server_id id = 1; states[id - 1] != '\0'; id++) {
        char state = states[id - 1];
        struct digest_progress *known = &peer(id)->digests;
        if (state == '-')
            continue;
        *known = (struct digest_progress){.verdict = DIGEST_DISPUTED, .copied = state >= 'a'};
        known->samples[leadership.checkpoints.newest] = (struct digest_sample){1, (u64)state % 32};
    }
}

START_TEST(dispute__a_refusal_names_the_state_that_would_win)
{
    static const struct {
        const char *states;
        struct membership_order order;
        enum transfer_result result;
        server_id who;
    } cases[] = {
        {"AB", {.kind = MEMBERSHIP_REMOVE, .server = 1}, MEMBER_SETTLES, 2},
        {"AB", {.kind = MEMBERSHIP_REMOVE, .server = 2, .force = true}, MEMBER_SETTLES, 1},
        {"AB", {.kind = MEMBERSHIP_DEMOTE, .server = 2}, MEMBER_MAY_SETTLE, 2},
        {"AB-", {.kind = MEMBERSHIP_REMOVE, .server = 3}, MEMBER_MAY_SETTLE, 3},
        {"AB-", {.kind = MEMBERSHIP_SET, .voter_count = 1, .voters = {2}}, MEMBER_SETTLES, 2},
        {"ABa", {.kind = MEMBERSHIP_REMOVE, .server = 2}, MEMBER_SETTLES, 1},
        {"ABa", {.kind = MEMBERSHIP_REMOVE, .server = 1}, MEMBER_MAY_SETTLE, 1},
        {"AABB", {.kind = MEMBERSHIP_DEMOTE, .server = 2}, MEMBER_SETTLES, 3},
        {"AABb", {.kind = MEMBERSHIP_DEMOTE, .server = 2}, MEMBER_MAY_SETTLE, 2},
        {"-AB", {.kind = MEMBERSHIP_REMOVE, .server = 2}, MEMBER_SETTLES, 3}, /* a new leader */
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct membership_order wanted = cases[i].order;
        dispute(cases[i].states);
        enum transfer_result result = order(wanted);
        ck_assert_msg(result == cases[i].result && who == cases[i].who, "case %zu: %d about %u", i,
                      result, who);
        wanted.settles_dispute = true;
        ck_assert_int_eq(order(wanted), TRANSFER_BEGUN);
        release();
    }
}
END_TEST

START_TEST(dispute__allows_additions_but_no_replacement)
{
    dispute("AB");
    ck_assert_int_eq(order(joining(MEMBERSHIP_REPLACE, 1)), MEMBER_SETTLES);
    ck_assert_uint_eq(who, 2);
    ck_assert_int_eq(order(joining(MEMBERSHIP_ADD, 0)), TRANSFER_BEGUN);
    release();
}
END_TEST

START_TEST(dispute__is_awaited_and_ends_for_an_absent_party_too)
{
    const struct membership_order removal = {.kind = MEMBERSHIP_REMOVE, .server = 3};
    dispute("AAB");
    raft.divergence.own.verdict = DIGEST_AGREES;
    peer(1)->digests = (struct digest_progress){.verdict = DIGEST_AGREES, .verdict_index = 1};
    leadership.checkpoints.conflict_ns[0] = now_ns;
    ck_assert_int_eq(order(removal), MEMBER_WAIT);
    leadership.checkpoints.conflict_ns[0] = 0;
    ck_assert_int_eq(order(removal), TRANSFER_BEGUN);
    release();
}
END_TEST

START_TEST(joint__a_full_leader_ends_it_before_it_transfers)
{
    struct transfer transfer = {0};
    lead_changing(3);
    ck_assert_int_eq(order((struct membership_order){.kind = MEMBERSHIP_DEMOTE, .server = 3}),
                     TRANSFER_BEGUN);
    ck_assert_str_eq(members(), "1 2 -3");
    raft.room_bytes = 0;
    now_ns += 60 * NS_PER_S; /* a new leader does not transfer */
    catches_up(2);
    ck_assert(!transfer_without_room(&raft, &leadership, &transfer, true, now_ns));
    commit_all();
    catches_up(2);
    ck_assert_str_eq(members(), "1 2 ~3");
    ck_assert(transfer_without_room(&raft, &leadership, &transfer, true, now_ns));
    release();
}
END_TEST

UNIT_MAIN("membership")
