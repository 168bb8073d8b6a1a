/* check_why.c - the questions of raftctl why, and the answers that are drawn from what servers say
 * of themselves. */
#include <stdio.h>
#include <string.h>

#include "common/memory.h"
#include "server/clients/commands/status_text.h"
#include "server/rules/election.h"
#include "server/rules/reason_text.h"
#include "test/unit/support/unit.h"
#include "tools/lib/explain/explain.h"
#include "tools/lib/explain/links.h"
#include "tools/raftsim/audit.h"

static struct raftctl raftctl;
static struct server_status status[4]; /* by server */
static struct reasons reasons;
static struct buffer said;

/* Three servers, 1 leads, all is well. */
static void begin(void)
{
    memset(&raftctl, 0, sizeof(raftctl));
    memset(status, 0, sizeof(status));
    for (u32 id = 1; id <= 3; id++) {
        struct server_status *of = &status[id];
        of->head = (struct status_head){id, STATUS_SERVER | (id == 1 ? STATUS_LEADER : 0)};
        of->raft_id = id;
        of->raft_design = of->raft_memory_quota_source = of->raft_last_entry = of->raft_change_end =
            "-";
        of->raft_state = id == 1 ? "leader" : "follower";
        of->raft_state_why = "a quorum voted for it";
        of->raft_state_seconds = 60;
        of->raft_current_term = 5;
        of->raft_leader_id = 1;
        of->raft_election_timeout_ms = 300;
        of->raft_state_repair = "none";
        of->raft_read_lease = "off";
        of->raft_may_vote = 1;
        of->raft_commit_index = 7;
        of->raft_last_index = of->raft_durable_index = 9;
        of->raft_members = 3;
        for (u32 i = 0; i < 3; i++)
            of->member[i] = (struct status_member){.head = {i + 1, 0}, .voter = 1, .becomes = "-"};
    }
    status[1].peer_count = 2;
    for (u32 i = 0; i < 2; i++)
        status[1].peers[i] = (struct status_peer){
            .head = {i + 2, 0}, .mode = "pipeline", .match = 9, .next = 10, .recognised = 1};
}

/* What is said to the question, of the servers in `who`; true: something is wrong. */
static bool why(const char *who, const char *question)
{
    struct question asked;
    const char *strange;
    raftctl.target_count = 3;
    for (u32 i = 0; i < 3; i++) {
        struct target *target = &raftctl.targets[i];
        struct buffer text;
        target->id = i + 1;
        (void)snprintf(target->address, sizeof(target->address), "host:%u", i + 1);
        (void)snprintf(target->trouble, sizeof(target->trouble), "Connection refused");
        if (strchr(who, (int)('1' + i)) == NULL)
            continue;
        buffer_init(&text);
        status_write(&status[i + 1], &text);
        buffer_append(&text, "", 1);
        target_take_info(target, (const char *)text.data);
        buffer_deinit(&text);
    }
    ck_assert(question_parse(&question, 1, &asked, &strange));
    struct verdict verdict = judge(&raftctl);
    memset(&reasons, 0, sizeof(reasons));
    explain(&raftctl, &verdict, &asked, &reasons);
    buffer_clear(&said);
    reasons_write(&reasons, &said);
    buffer_append(&said, "", 1);
    for (u32 i = 0; i < 3; i++) {
        memory_free(raftctl.targets[i].info);
        raftctl.targets[i].info = NULL;
    }
    ck_assert_uint_gt(reasons.count, 0);
    return reasons_complain(&reasons);
}

#define CK_SAYS(words) \
    ck_assert_msg(strstr((const char *)said.data, words) != NULL, "%s", (const char *)said.data)
#define CK_SAYS_NOT(words) \
    ck_assert_msg(strstr((const char *)said.data, words) == NULL, "%s", (const char *)said.data)

static void ck_question(const char *text, enum question_kind kind, u64 number, server_id other)
{
    struct question question;
    const char *strange;
    ck_assert_msg(question_parse(&text, 1, &question, &strange), "%s", text);
    ck_assert_int_eq(question.kind, kind);
    ck_assert_uint_eq(question.number, number);
    ck_assert_uint_eq(question.other, other);
}

START_TEST(question_parse__as_people_ask)
{
    ck_question("", WHY_ANYTHING, 0, 0);
    ck_question("why is there no leader?", WHY_LEADER, 0, 0);
    ck_question("why did server 2 not vote for server 3", WHY_VOTE, 2, 3);
    ck_question("in term 7, why did 2 not vote for 3", WHY_VOTE, 2, 3);
    ck_question("vote 2 3", WHY_VOTE, 2, 3);
    ck_question("why is index 17 not committed", WHY_INDEX, 17, 0);
    ck_question("why does server 3 lag", WHY_LAG, 3, 0);
    ck_question("why does 3 not follow the leader", WHY_LAG, 3, 0);
    ck_question("3", WHY_LAG, 3, 0);
    ck_question("why was this command refused", WHY_REFUSED, 0, 0);
    ck_question("(error) BUSY too many commands", WHY_REFUSED, 0, 0);
}
END_TEST

START_TEST(question_parse__what_is_none)
{
    static const char *const none[] = {"vote 2",    "vote",           "index",  "vote 1 2 3",
                                       "1 2",       "leader in term", "term 0", "lag 3 in term 2",
                                       "lead me on"};
    struct question question;
    const char *strange;
    for (size_t i = 0; i < ARRAY_LENGTH(none); i++)
        ck_assert_msg(!question_parse(&none[i], 1, &question, &strange), "%s", none[i]);
    ck_assert_str_eq(strange, "me on");
}
END_TEST

START_TEST(explain__all_is_well)
{
    begin();
    ck_assert(!why("123", ""));
    CK_SAYS("server 1 leads in term 5; 3 of 3 voters follow it [§5.2");
    CK_SAYS("the cluster is healthy\n");
    ck_assert(!why("123", "leader"));
    CK_SAYS("server 1: it has led for 60 s: a quorum voted for it");
    ck_assert(!why("123", "lag 2"));
    CK_SAYS("server 2: it is up to date with the leader");
}
END_TEST

START_TEST(explain__a_follower_that_replies_but_makes_no_progress)
{
    begin();
    status[1].peers[1].stuck_ms = 4999;
    ck_assert(!why("123", ""));
    status[1].peers[1].stuck_ms = 5000;
    ck_assert(why("123", ""));
    CK_SAYS("server 3: it has acknowledged no new entries for 5.0s");
}
END_TEST

/* Five voters without a leader, linked only through server 1. Server 4 has the newest log. */
static void explain_star(u32 hub_index)
{
    memset(&raftctl, 0, sizeof(raftctl));
    for (u32 id = 1; id <= 5; id++) {
        buffer_clear(&said);
        buffer_append_format(&said, "raft_id:%u\nraft_last_index:%u\n", id,
                             id == 1 ? hub_index : 8U + (id == 4));
        for (u32 peer = 1; peer <= 5; peer++)
            buffer_append_format(&said, "raft_member_%u:peer=,voter=1\nraft_unreachable_%u:%d\n",
                                 peer, peer, id != 1 && peer != 1 && peer != id);
        buffer_append(&said, "", 1);
        target_take_info(&raftctl.targets[raftctl.target_count++], (const char *)said.data);
    }
    struct verdict verdict = judge(&raftctl);
    ck_assert_uint_eq(links_largest_group(verdict.counted_voters, 5), 2);
    reasons.count = 0;
    explain(&raftctl, &verdict, &(struct question){.kind = WHY_ANYTHING}, &reasons);
    targets_forget(&raftctl);
    buffer_clear(&said);
    reasons_write(&reasons, &said);
    buffer_append(&said, "", 1);
}

START_TEST(explain__only_an_old_log_reaches_a_quorum)
{
    explain_star(7);
    CK_SAYS("repair the link between servers 2 and 3 [§5.4.1");
    CK_SAYS_NOT("repair the link between servers 2 and 5");
    explain_star(8);
    CK_SAYS("the link between servers 2 and 3 is down");
    CK_SAYS_NOT("old logs");
}
END_TEST

START_TEST(explain__no_quorum)
{
    begin();
    status[2].raft_leader_id = 0;
    ck_assert(why("2", "leader"));
    CK_SAYS("no leader; 1 of 3 voters are running and eligible; a quorum is 2 [§5.2");
    CK_SAYS("server 1: unreachable at host:1: Connection refused");
    CK_SAYS("server 3: unreachable at host:3: Connection refused");
    ck_assert(why("", "leader"));
    CK_SAYS("no leader");
}
END_TEST

/* Enough answer, and yet nobody wins: what the voters said is the reason, or that they heard
 * nothing. */
START_TEST(explain__an_election_that_nobody_wins)
{
    begin();
    for (u32 id = 1; id <= 3; id++)
        status[id].raft_leader_id = 0;
    status[1].head.parts = STATUS_SERVER;
    status[1].raft_state = "follower";
    status[3].raft_state = "candidate";
    status[3].raft_state_why = "the election timed out";
    status[1].vote_count = 1;
    status[1].votes[0] = (struct status_vote){.head = {3, 0},
                                              .term = 6,
                                              .pre_vote = 1,
                                              .ago_ms = 40,
                                              .why = vote_reasons[VOTE_LOG_BEHIND].words};
    ck_assert(why("123", "leader"));
    CK_SAYS("server 3: it is campaigning in term 5: the election timed out");
    CK_SAYS("server 1: asked by server 3 for its pre-vote in term 6, 40ms ago, it replied no: "
            "server 3's log is behind [RequestVote 2, §5.4.1");
    CK_SAYS("server 2: no vote request has arrived from server 3");
}
END_TEST

/* Each clause that a server may give has its rule. */
START_TEST(explain__every_reason_for_a_vote)
{
    for (u32 i = 0; i < VOTE_REASONS_END; i++) {
        begin();
        status[2].vote_count = 1;
        status[2].votes[0] = (struct status_vote){
            .head = {3, 0}, .granted = i >= VOTE_WOULD_GET, .why = vote_reasons[i].words};
        ck_assert_int_eq(why("123", "vote 2 3"), i < VOTE_WOULD_GET);
        const char *about_log = strstr(reason_text(vote_reasons[i].words), "'s log");
        CK_SAYS(about_log != NULL ? "server 3's log" : reason_text(vote_reasons[i].words));
        CK_SAYS(vote_reasons[i].rule);
    }
    begin();
    (void)why("123", "vote 2 3");
    CK_SAYS("server 3: it has not asked server 2");
    CK_SAYS("server 3: it follows server 1");
    (void)why("12", "vote 3 2");
    CK_SAYS("server 3: unreachable");
    (void)why("123", "vote 2 9");
    CK_SAYS("server 9 is not a member of this cluster");
}
END_TEST

START_TEST(explain__an_entry)
{
    begin();
    ck_assert(!why("123", "index 7"));
    CK_SAYS("entry 7 is committed");
    ck_assert(why("123", "index 10"));
    CK_SAYS("there is no entry 10: the leader's log ends at 9");
    status[1].peers[0].match = status[1].peers[1].match = 7;
    status[1].peers[0].trails = status[1].peers[1].trails = 2;
    ck_assert(why("123", "index 8"));
    CK_SAYS("entry 8 is on the disks of 1 of 3 voters [§5.3");
    CK_SAYS("server 2: it lacks 2 entries, from 8 on");
    /* Figure 8: on a majority, and not committed. */
    status[1].peers[0].match = 9;
    ck_assert(why("123", "index 8"));
    CK_SAYS("entry 8 is on the disks of 2 of 3 voters, and no entry of this leader's term is on a "
            "majority yet [§5.4.2");
}
END_TEST

START_TEST(explain__a_server_that_lags)
{
    begin();
    status[1].peers[1].match = 2;
    status[1].peers[1].trails = 7;
    status[1].peers[1].mode = "snapshot";
    status[1].peers[1].head.parts = STATUS_SNAPSHOT;
    status[1].peers[1].snapshot_offset = 100;
    status[1].peers[1].snapshot_bytes = 400;
    status[3].raft_full = 1;
    ck_assert(why("123", "lag 3"));
    CK_SAYS("server 3: it lacks 7 entries, from 3 on [§5.3");
    CK_SAYS("it is receiving a snapshot, and has 100 of 400 bytes [§7");
    CK_SAYS("server 3: the disk is full: writes are rejected [Figure 2");
    status[1].peers[1].mode = "probe";
    status[1].peers[1].next = 3;
    for (u32 id = 1; id <= 3; id++)
        status[id].member[2].voter = 0;
    ck_assert(why("123", "lag 3"));
    CK_SAYS("the leader is probing for the last matching entry, now at entry 3 [§5.3");
    CK_SAYS("server 3: it is a learner");
    ck_assert(!why("123", "lag 1"));
    CK_SAYS("server 1: it is the leader");
}
END_TEST

START_TEST(explain__a_refusal)
{
    begin();
    ck_assert(!why("123", "NOAUTH Authentication required."));
    CK_SAYS("NOAUTH: the command was not executed: a password is needed first");
    (void)why("123", "refused BUSY");
    CK_SAYS("BUSY: the command was not executed");
    ck_assert(why("1", "why was my command refused CLUSTERDOWN"));
    CK_SAYS("CLUSTERDOWN: the command was not executed: the server knew no leader");
    CK_SAYS("server 3: unreachable");
    (void)why("123", "TIMEOUT");
    CK_SAYS("it is not known whether the command was executed");
    CK_SAYS_NOT("not executed:");
}
END_TEST

START_TEST(reasons_json__one_object)
{
    static const char wanted[] =
        "{\"wrong\":true,\"reasons\":[{\"reason\":\"full\",\"wrong\":true,"
        "\"server\":2,\"text\":\"a \\\"b\\\"\",\"rule\":\"\",\"check\":\"\","
        "\"next\":\"free or add disk space, or raise the limit that is named\","
        "\"runbook\":\"runbooks.md#a-disk-is-full\"}],\"healthy\":false}\n";
    memset(&reasons, 0, sizeof(reasons));
    reasons_add(&reasons, REASON_FULL, 2, "a \"%s\"", "b")->rule = "";
    buffer_clear(&said);
    json_write(reasons_json(&reasons), &said);
    buffer_append(&said, "", 1);
    ck_assert_str_eq((const char *)said.data, wanted);
}
END_TEST

START_TEST(explain__slowness_is_no_complaint)
{
    begin();
    status[1].raft_recent_ms = status[2].raft_recent_ms = 800;
    status[1].raft_recent_off_cpu_us = 300000;
    status[2].raft_recent_off_cpu_us = 2000;
    status[2].raft_recent_sync_us = 30000;
    status[1].peers[0].trip_us = status[1].peers[1].trip_us = 50000;
    status[1].peers[1].contact_ms = 400;
    ck_assert(!why("123", ""));
    CK_SAYS("server 3: it is running, but has not replied to the leader for 400ms");
    CK_SAYS("server 1: it waited for a CPU for at least 300ms of the last 800ms");
    CK_SAYS("server 2: its syncs took 30ms");
    CK_SAYS("server 3: round trips from the leader take up to 50ms");
    CK_SAYS_NOT("server 2: round trips");
    CK_SAYS_NOT("server 2: it waited for a CPU");
    CK_SAYS("the cluster is healthy");
}
END_TEST

/* Server 1 is in term 4 and has 9 entries. Returns whether there has been a breach. */
static bool audit_event(struct audit *audit, const char *name, const char *role, const char *rest)
{
    char line[300];
    (void)snprintf(line, sizeof(line),
                   "{\"name\":\"%s\",\"nid\":\"1\",\"role\":\"%s\","
                   "\"state\":{\"term\":4,\"commit\":2},\"log\":9,%s}\n",
                   name, role, rest);
    audit_take_line(audit, line, strlen(line));
    reasons.count = 0;
    return audit_tell_breach(audit, &reasons);
}

START_TEST(audit__wrong_commits)
{
    static struct audit audit;
    ck_assert(!audit_event(&audit, "BecomeLeader", "leader", "\"why\":\"so\""));
    ck_assert(!audit_event(&audit, "Replicate", "leader", "\"index\":9"));
    ck_assert(!audit_event(&audit, "Commit", "leader", "\"index\":2"));
    ck_assert(!audit_event(&audit, "Commit", "leader", "\"index\":9"));
    ck_assert(audit_event(&audit, "Commit", "leader", "\"index\":8"));
    ck_assert_str_eq(reasons.list[0].rule, OWN_TERM_ONLY);
    memset(&audit, 0, sizeof(audit));
    ck_assert(audit_event(&audit, "Commit", "follower", "\"index\":10"));
}
END_TEST

START_TEST(audit__more_acknowledged_than_matched)
{
    static struct audit audit;
    static const char reply[] = "SendAppendEntriesResponse";
    ck_assert(!audit_event(&audit, "ReceiveAppendEntriesRequest", "follower",
                           "\"msg\":{\"term\":4,\"index\":5,\"entries\":2}"));
    ck_assert(!audit_event(&audit, reply, "follower",
                           "\"msg\":{\"term\":4,\"reject\":false,\"index\":7}"));
    ck_assert(audit_event(&audit, reply, "follower",
                          "\"msg\":{\"term\":4,\"reject\":false,\"index\":8}"));
}
END_TEST

UNIT_MAIN("why")
