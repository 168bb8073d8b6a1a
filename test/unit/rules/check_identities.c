/* check_identities.c - what a leader logs about who the servers are, and how one that is not
 * recognised becomes a voter again. */
#include "server/rules/identity/identities.h"

#include "server/rules/identity/kinship.h"
#include "server/rules/identity/peer_identity.h"
#include "server/rules/identity/readmission.h"
#include "server/rules/identity/trust.h"
#include "server/rules/membership/lineage.h"
#include "test/unit/support/leader_unit.h"

/* Server `id` shows itself on this directory, in this start, by a program of this feature level. */
static void meet(server_id id, u64 directory_id, u64 start_count, u32 feature)
{
    struct identity shown = {
        .directory_id = directory_id, .start_count = start_count, .feature = feature};
    for (u64 i = 0; i < IDENTITY_STARTS && i < start_count; i++)
        shown.starts[i] = directory_id * 1000 + start_count - i;
    (void)trust_meet(&raft, id, &shown);
    struct progress *progress = leadership_peer(&leadership, id);
    if (progress != NULL)
        progress->allows_upgrade = feature >= FEATURE_VOLUME;
}

/* A leader of three, in term 2, all of whose log is committed. */
static void lead_three(void)
{
    lead(3, "1", 2);
    raft.trust.own = (struct identity){
        .directory_id = 101, .start_count = 1, .starts = {5}, .feature = FEATURE_NEWEST};
    log_saved(&raft.log, raft.log.last_index);
    raft.commit_index = raft.log.last_index;
    leadership.uncommitted_bytes = 0;
}

static void commit_all(void)
{
    log_saved(&raft.log, raft.log.last_index);
    raft.commit_index = raft.log.last_index;
    while (trust_settle(&raft) != STANDING_SAME)
        continue;
}

/* Of a cluster that has an incarnation and knows all directories. */
static void lead_identified(void)
{
    lead_three();
    meet(2, 102, 1, FEATURE_NEWEST);
    meet(3, 103, 1, FEATURE_NEWEST);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert(raft.configuration_complete);
}

/* The leader applies all that it has. */
static void apply_all(void)
{
    commit_all();
    while (raft.last_applied < raft.commit_index) {
        struct entry entry = log_entry(&raft.log, ++raft.last_applied);
        if (entry.type == ENTRY_SESSION)
            sessions_register(&raft.sessions, &raft.configuration, &entry);
    }
}

/* Each member's start that is known, one behind the other, once. */
START_TEST(identities_register__each_start_once)
{
    lead_identified();
    ck_assert_uint_eq(identities_register(&raft, &leadership), 0); /* nothing is applied */
    apply_all();
    for (server_id id = 1; id <= 3; id++) {
        if (id != raft.self) { /* not before it has replied to this leader */
            ck_assert(!identities_must_register(&raft, &leadership));
            peer(id)->contact_ns++;
        }
        ck_assert(identities_must_register(&raft, &leadership));
        u64 index = identities_register(&raft, &leadership);
        ck_assert_uint_eq(index, raft.log.last_index);
        ck_assert_int_eq(log_entry(&raft.log, index).type, ENTRY_SESSION);
        ck_assert_uint_eq(identities_register(&raft, &leadership), 0); /* one at a time */
        apply_all();
        ck_assert_uint_eq(sessions_of(&raft.sessions, id)->number, index);
    }
    ck_assert(!identities_must_register(&raft, &leadership));
    ck_assert_uint_eq(raft_own_session(&raft), sessions_of(&raft.sessions, 1)->number);
    meet(3, 103, 2, FEATURE_NEWEST); /* it has started anew */
    u64 again = identities_register(&raft, &leadership);
    ck_assert_uint_ne(again, 0);
    apply_all();
    ck_assert_uint_eq(sessions_of(&raft.sessions, 3)->number, again);
    ck_assert_uint_eq(raft.sessions.count, 3);
    release();
}
END_TEST

START_TEST(identities_register__not_before_all_builds_know_sessions)
{
    lead_three();
    apply_all();
    ck_assert_uint_eq(identities_register(&raft, &leadership), 0);
    meet(2, 102, 1, FEATURE_SESSIONS);
    meet(3, 103, 1, FEATURE_SESSIONS);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    /* The level is in the log, and not known to be committed. */
    ck_assert_uint_eq(identities_register(&raft, &leadership), 0);
    apply_all();
    ck_assert_uint_ne(identities_register(&raft, &leadership), 0);
    release();
}
END_TEST

START_TEST(identities_settle__nothing_new_before_all_have_shown_that_they_know_it)
{
    lead_three();
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    meet(2, 102, 1, FEATURE_NEWEST);
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    meet(3, 103, 1, 0); /* by a program of before */
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    meet(3, 103, 2, FEATURE_NEWEST);
    u64 index = identities_settle(&raft, &leadership);
    ck_assert_uint_eq(index, 3);
    ck_assert_int_eq(log_entry(&raft.log, 3).type, ENTRY_FEATURE);
    /* What the level allows is written when it is committed, and not before. */
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 4);
    ck_assert_int_eq(log_entry(&raft.log, 4).type, ENTRY_CONFIGURATION);
    ck_assert_uint_ne(raft.configuration.incarnation, 0);
    for (u32 p = 0; p < 3; p++)
        ck_assert_uint_eq(raft.configuration.members[p].directory_id, 101 + p);
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    release();
}
END_TEST

/* While the servers are upgraded one by one, the cluster goes up as far as the oldest allows. */
START_TEST(identities_settle__goes_up_as_far_as_all_know)
{
    lead_three();
    meet(2, 102, 1, FEATURE_NEWEST);
    meet(3, 103, 1, FEATURE_IDENTITY);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert_uint_eq(raft.configuration.feature, FEATURE_IDENTITY);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert_uint_ne(raft.configuration.incarnation, 0);
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    meet(3, 103, 2, FEATURE_NEWEST);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    ck_assert_uint_eq(raft.configuration.feature, FEATURE_NEWEST);
    release();
}
END_TEST

START_TEST(identities_settle__any_member_may_hold_the_level)
{
    lead_three();
    meet(2, 102, 1, FEATURE_REFUSALS);
    meet(3, 103, 1, FEATURE_REFUSALS);
    while (identities_settle(&raft, &leadership) != 0)
        commit_all();
    meet(2, 102, 1, FEATURE_NEWEST);
    meet(3, 103, 1, FEATURE_NEWEST);
    struct progress *third = leadership_peer(&leadership, 3);
    third->gone = true;
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    third->gone = false;
    const struct met hello = {3, trust_peer(&raft, 3)->shown};
    (void)identity_take_hello(&raft, &leadership, &hello);
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    third->allows_upgrade = true;
    raft.holds_feature_level = true;
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    raft.holds_feature_level = false;
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    ck_assert_uint_eq(raft.configuration.feature, FEATURE_NEWEST);
    release();
}
END_TEST

START_TEST(identities_settle__waits_for_an_entry_of_its_own_term)
{
    lead_three();
    meet(2, 102, 1, FEATURE_NEWEST);
    meet(3, 103, 1, FEATURE_NEWEST);
    raft.commit_index = 1;
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    raft.commit_index = 2;
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 3);
    release();
}
END_TEST

START_TEST(identities_settle__names_who_was_in_the_cluster_and_not_who_is_not_believed)
{
    lead_three();
    meet(2, 102, 1, FEATURE_NEWEST);
    meet(3, 103, 2, FEATURE_NEWEST);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    commit_all();
    meet(3, 999, 1, FEATURE_NEWEST); /* it was wiped meanwhile */
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    commit_all();
    ck_assert_uint_ne(raft.configuration.incarnation, 0);
    ck_assert_uint_eq(raft.configuration.members[2].directory_id, 103);
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    release();
}
END_TEST

/* The level was logged by a leader that knew all; the next one does not. Whom the entry that says
 * which cluster it is does not name would be a stranger from then on. */
START_TEST(identities_settle__no_incarnation_before_all_directories_are_known)
{
    lead_three();
    meet(2, 102, 1, FEATURE_NEWEST);
    raft.configuration.feature = FEATURE_NEWEST;
    ck_assert_uint_eq(identities_settle(&raft, &leadership), 0);
    meet(3, 103, 1, FEATURE_NEWEST);
    ck_assert_uint_ne(identities_settle(&raft, &leadership), 0);
    ck_assert_uint_ne(raft.configuration.incarnation, 0);
    ck_assert_uint_eq(raft.configuration.members[2].directory_id, 103);
    release();
}
END_TEST

/* ---- readmission ---- */

static enum transfer_result readmit(server_id id)
{
    u64 index;
    return readmission_begin(&raft, &leadership, id, &index);
}

START_TEST(readmission_begin__refusals)
{
    lead_three();
    ck_assert_int_eq(readmit(9), READMIT_NO_MEMBER);
    ck_assert_int_eq(readmit(1), READMIT_RECOGNISED);
    ck_assert_int_eq(readmit(3), READMIT_TOO_OLD);
    release();
    lead_identified();
    u64 before = raft.log.last_index;
    ck_assert_int_eq(readmit(3), READMIT_RECOGNISED);
    meet(3, 999, 1, FEATURE_NEWEST);
    raft.configuration.feature = FEATURE_LIBRARIES;
    ck_assert_int_eq(readmit(3), READMIT_TOO_OLD);
    raft.configuration.feature = FEATURE_NEWEST;
    meet(2, 888, 1, FEATURE_NEWEST); /* the demotion could never commit */
    ck_assert_int_eq(readmit(3), READMIT_WAIT);
    meet(2, 102, 2, FEATURE_NEWEST);
    raft.commit_index--;
    ck_assert_int_eq(readmit(3), READMIT_WAIT);
    ck_assert_uint_eq(raft.log.last_index, before);
    release();
}
END_TEST

static const struct identity wiped = {.directory_id = 999,
                                      .start_count = 1,
                                      .starts = {999001},
                                      .incarnation = 7,
                                      .feature = FEATURE_NEWEST};

START_TEST(readmission__only_a_voter_id_drawn_after_the_demotion_counts)
{
    lead_identified();
    const struct member *member = &raft.configuration.members[2];
    (void)trust_meet(&raft, 3, &wiped);
    ck_assert_int_eq(readmit(3), TRANSFER_BEGUN);
    u64 demotion = raft.log.last_index;
    peer(3)->match_index = demotion;
    log_saved(&raft.log, demotion);
    ck_assert(!commit_advance(&raft, &leadership));
    commit_all();
    ck_assert_int_eq(trust_mismatch(&raft, 3), DISTRUST_READMITTED);
    ck_assert_int_eq(readmit(3), READMIT_AGAIN);
    ck_assert_uint_eq(readmission_settle(&raft, &leadership), 0);

    struct identity drawn = wiped;
    ck_assert(identity_rename(&drawn, member));
    ck_assert(!identity_rename(&drawn, member));
    (void)trust_meet(&raft, 3, &drawn);
    ck_assert(!trust_counts(&raft, 3));
    const struct member demoted = *member;
    ck_assert_uint_eq(readmission_settle(&raft, &leadership), demotion + 1);
    ck_assert(trust_counts(&raft, 3));
    commit_all();
    ck_assert_uint_eq(readmission_settle(&raft, &leadership), 0);

    meet(3, 103, 2, FEATURE_NEWEST); /* the original directory */
    ck_assert(!trust_counts(&raft, 3));
    ck_assert_uint_eq(readmission_settle(&raft, &leadership), 0);

    struct identity copy = wiped; /* it replays the demotion in another start */
    copy.start_count = 2;
    copy.starts[0] = 999002;
    ck_assert(identity_rename(&copy, &demoted));
    (void)trust_meet(&raft, 3, &copy);
    ck_assert(!trust_counts(&raft, 3));
    ck_assert_uint_eq(readmission_settle(&raft, &leadership), demotion + 2);
    ck_assert_uint_eq(member_voter_id(member), 0);
    release();
}
END_TEST

/* Gives server 2 a newest configuration with this entry for itself. */
static void configure(u64 index, u64 directory_id, struct readmission readmission)
{
    struct configuration configuration = raft.configuration;
    configuration.feature = FEATURE_NEWEST;
    configuration.incarnation = 7;
    configuration.index = index;
    configuration.members[1].directory_id = directory_id;
    configuration.members[1].readmission = readmission;
    lineage_replace(&raft, &configuration, true);
}

START_TEST(trust_settle__draws_after_the_commit_and_campaigns_after_the_record)
{
    raft_of(&raft, 3, 2, "1 3 3 3");
    raft.trust.own = wiped;
    configure(2, 102, (struct readmission){0});
    ck_assert(!raft_may_campaign(&raft));
    raft.commit_index = 2;
    ck_assert_int_eq(trust_settle(&raft), STANDING_OTHER_DIRECTORY);
    configure(3, 999, (struct readmission){.entry = {3, 3}});
    ck_assert_int_eq(trust_settle(&raft), STANDING_SAME);
    ck_assert(raft.trust.own.non_voter);
    raft.commit_index = 3;
    ck_assert_int_eq(trust_settle(&raft), STANDING_RENAMED);
    ck_assert_int_eq(trust_settle(&raft), STANDING_SAME);
    ck_assert(!raft.trust.own.non_voter && !raft_may_campaign(&raft));
    configure(4, 999, (struct readmission){.entry = {3, 3}, .voter_id = raft.trust.own.voter_id});
    ck_assert(raft_may_campaign(&raft));
    raft.commit_index = 4;
    ck_assert_int_eq(trust_settle(&raft), STANDING_READMITTED);
    ck_assert_int_eq(trust_settle(&raft), STANDING_SAME);
    /* A report about its former name is void. */
    struct message told = {.kind = MESSAGE_UNRECOGNISED, .from = 3, .to = 2};
    told.as.unrecognised =
        (struct unrecognised){.directory_id = 999, .start_count = 1, .why = DISTRUST_SET_BACK};
    told.as.unrecognised.start_id = raft.trust.own.starts[0];
    ck_assert(!trust_take_report(&raft, &told));
    told.as.unrecognised.readmitted = 3;
    ck_assert(trust_take_report(&raft, &told));
    release();
}
END_TEST

/* It saved its voter ID, and a crash cost it the end of its log. */
START_TEST(trust_settle__an_older_log_neither_voids_nor_names_a_new_voter_id)
{
    for (u64 named = 0; named <= 102; named += 102) {
        raft_of(&raft, 3, 2, "1 3");
        raft.trust.own = wiped;
        raft.trust.own.readmitted = 9;
        raft.trust.own.voter_id = 555;
        configure(2, named, (struct readmission){0});
        raft.commit_index = 2;
        ck_assert_int_eq(trust_settle(&raft), STANDING_SAME);
        ck_assert(!raft.trust.own.non_voter && !raft_may_campaign(&raft));
        release();
    }
}
END_TEST

START_TEST(trust_settle__a_readmission_of_an_older_release_is_shown_but_never_taken)
{
    raft_of(&raft, 3, 2, "1 3");
    raft.trust.own = wiped;
    configure(2, 999, (struct readmission){.entry = {3, 2}, .start_count = 1, .start_id = 999001});
    raft.commit_index = 2;
    ck_assert_int_eq(trust_settle(&raft), STANDING_SAME);
    ck_assert(!trust_may_vote(&raft));
    raft.trust.own.readmitted = 2;
    ck_assert(trust_may_vote(&raft));
    release();
}
END_TEST

/* ---- clusters ---- */

static enum kinship kin(struct identity own, struct identity shown, u64 its_directory, u32 feature)
{
    const struct kin named = {
        .feature = feature, .count = 2, .members = {{7, 77}, {8, its_directory}}};
    return kinship_judge(&own, &named, 8, &shown);
}

START_TEST(kinship_judge__two_clusters_never_mix)
{
    const struct identity a = {.directory_id = 1, .incarnation = 10, .feature = 1};
    const struct identity b = {.directory_id = 2, .incarnation = 20, .feature = 1};
    const struct identity before = {.directory_id = 3, .feature = 1};
    const struct identity blank = {.directory_id = 4, .blank = true, .feature = 1};
    const struct identity old = {.directory_id = 5};
    ck_assert_int_eq(kin(a, a, 0, 1), KIN);
    ck_assert_int_eq(kin(a, b, 2, 1), KIN_OTHER_CLUSTER);
    ck_assert_int_eq(kin(b, a, 1, 1), KIN_OTHER_CLUSTER);
    ck_assert_int_eq(kin(blank, a, 0, 0), KIN_WE_JOIN);
    ck_assert_int_eq(kin(a, blank, 4, 1), KIN_IT_JOINS);
    ck_assert_int_eq(kin(blank, blank, 0, 0), KIN_BOTH_BLANK);
    ck_assert_int_eq(kin(blank, before, 0, 0), KIN_WE_JOIN);
    ck_assert_int_eq(kin(before, before, 0, 0), KIN);
    /* Who lags behind the entry that says which cluster it is was in it then. */
    ck_assert_int_eq(kin(a, before, 3, 1), KIN);
    ck_assert_int_eq(kin(a, before, 99, 1), KIN_NOT_MET);
    ck_assert_int_eq(kin(a, before, 0, 1), KIN_NOT_MET);
    ck_assert_int_eq(kin(before, a, 0, 0), KIN);
    /* So was who came back empty, and joined through one that was. */
    struct identity joined = {.directory_id = 6, .joined_through = 77, .feature = 1};
    ck_assert_int_eq(kin(a, joined, 3, 1), KIN);
    ck_assert_int_eq(kin(a, joined, 0, 1), KIN);
    joined.joined_through = 78;
    ck_assert_int_eq(kin(a, joined, 3, 1), KIN_NOT_MET);
    joined.directory_id = 77; /* another member's directory is not its own */
    ck_assert_int_eq(kin(a, joined, 3, 1), KIN_NOT_MET);
    ck_assert_int_eq(kin(a, old, 5, 1), KIN_TOO_OLD);
    ck_assert_int_eq(kin(before, old, 5, 0), KIN);
}
END_TEST

UNIT_MAIN("identities")
