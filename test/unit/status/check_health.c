/* check_health.c - what a status means for whoever relies on the server: each check by itself. */
#include "server/status/health.h"

#include <stdio.h>
#include <string.h>

#include "test/unit/support/unit.h"

static struct server_status status;
static struct configuration written;
static struct health_world world;
static struct health health;

/* A follower of three, with which nothing is wrong. */
static void be_well(void)
{
    struct error error;
    memset(&status, 0, sizeof(status));
    status.head.parts = STATUS_SERVER;
    status.raft_id = 1;
    status.raft_leader_id = 2;
    status.raft_may_vote = 1;
    status.raft_members = 3;
    written = (struct configuration){.count = 0};
    for (u32 id = 1; id <= 3; id++) {
        struct status_member *member = &status.member[id - 1];
        member->head.server = id;
        member->voter = 1;
        (void)snprintf(member->peer, sizeof(member->peer), "h:%u", 7000 + id);
        (void)snprintf(member->client, sizeof(member->client), "h:%u", 6000 + id);
        ck_assert_int_eq(configuration_add(&written, id, member->peer, member->client, &error),
                         ERROR_NONE);
    }
    world = (struct health_world){.connected = {2, 3}, .connected_count = 2, .written = &written};
}

/* Judges, and expects that this check alone says something, with these words in it. */
static void ck_complains(enum health_kind kind, enum health_verdict verdict, const char *words)
{
    health_judge(&status, &world, &health);
    for (u32 i = 0; i < HEALTH_KINDS; i++) {
        const struct health_check *check = &health.checks[i];
        ck_assert_msg(i == kind || check->verdict == HEALTH_IS_OK, "%s: %s",
                      health_word((enum health_kind)i), check->why);
    }
    ck_assert_int_eq(health.checks[kind].verdict, verdict);
    ck_assert_msg(strstr(health.checks[kind].why, words) != NULL, "%s", health.checks[kind].why);
    ck_assert_int_eq(health.ready, verdict != HEALTH_IS_FAIL);
}

START_TEST(health_judge__all_is_well)
{
    be_well();
    health_judge(&status, &world, &health);
    ck_assert(health.alive && health.ready);
    struct buffer text;
    buffer_init(&text);
    health_write(&health, &text);
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.data,
                     "alive:1\r\nready:1\r\nthread:ok\r\ndisk:ok\r\nleader:ok\r\napplied:ok\r\n"
                     "room:ok\r\nclock:ok\r\nvote:ok\r\nrecognised:ok\r\nmembers:ok\r\n"
                     "certificate:ok\r\nmemory:ok\r\ndigest:ok\r\nhistory:ok\r\nclients:ok\r\n"
                     "password:ok\r\ndirectory:ok\r\nlinks:ok\r\nexpiry:ok\r\n"
                     "restart:ok\r\n"
                     "clusters:ok\r\naddress:ok\r\npromotion:ok\r\n");
    buffer_deinit(&text);
}
END_TEST

START_TEST(health_judge__a_stall_is_the_disks_or_the_threads)
{
    be_well();
    status.head.parts |= STATUS_STALL;
    status.raft_stalled_on = "disk";
    status.raft_stalled_ms = 3600 * 1000;
    ck_complains(HEALTH_DISK, HEALTH_IS_FAIL, "has been stalled for 3600.0s");
    ck_assert(health.alive); /* a new start would mend nothing */
    status.raft_stalled_on = "snapshot";
    ck_complains(HEALTH_THREAD, HEALTH_IS_FAIL, "loading a snapshot for 3600.0s");
    ck_assert(health.alive);
    status.raft_stalled_on = "work";
    status.raft_stalled_ms = 1234;
    ck_complains(HEALTH_THREAD, HEALTH_IS_FAIL, "busy for 1.2s");
    ck_assert(health.alive);
    status.raft_stalled_ms = HEALTH_ALIVE_MS;
    ck_complains(HEALTH_THREAD, HEALTH_IS_FAIL, "busy");
    ck_assert(!health.alive);
}
END_TEST

START_TEST(health_judge__the_disk_was_slow_or_has_lost_something)
{
    be_well();
    status.raft_disk_us_max_recent = 999 * 1000;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_DISK].verdict, HEALTH_IS_OK);
    status.raft_disk_us_max_recent = 1500 * 1000;
    ck_complains(HEALTH_DISK, HEALTH_IS_WARN, "an operation took 1.5s");
    status.raft_repairing = 1;
    ck_complains(HEALTH_DISK, HEALTH_IS_WARN, "has lost entries");
}
END_TEST

START_TEST(health_judge__why_there_is_no_leader)
{
    be_well();
    status.raft_leader_id = SERVER_NONE;
    ck_complains(HEALTH_LEADER, HEALTH_IS_FAIL, "an election is in progress");
    world.connected_count = 1;
    ck_complains(HEALTH_LEADER, HEALTH_IS_FAIL,
                 "an election is in progress"); /* two of three are enough */
    world.connected_count = 0;
    ck_complains(HEALTH_LEADER, HEALTH_IS_FAIL,
                 "no quorum: of 3 voters 1 can be reached, including this server; a quorum is 2");
    /* A learner's help is none. */
    world.connected_count = 1;
    status.member[1].voter = 0;
    status.member[2].voter = 1;
    ck_complains(HEALTH_LEADER, HEALTH_IS_FAIL, "no quorum: of 2 voters 1 can be reached");
    status.raft_blank = 1;
    status.raft_may_vote = 0;
    ck_complains(HEALTH_LEADER, HEALTH_IS_FAIL, "has not joined a cluster");
}
END_TEST

START_TEST(health_judge__trailing_counts_by_time)
{
    be_well();
    status.raft_known_commit_index = 1000000;
    status.raft_trails_ms = HEALTH_APPLY_MS - 1;
    health_judge(&status, &world, &health);
    ck_assert(health.ready);
    status.raft_last_applied = 400000;
    status.raft_trails_ms = HEALTH_APPLY_MS;
    ck_complains(HEALTH_APPLIED, HEALTH_IS_FAIL, "lagging by 600000 committed entries");
    status.raft_last_applied = 0;
    ck_complains(HEALTH_APPLIED, HEALTH_IS_FAIL, "waiting for its initial state");
}
END_TEST

START_TEST(health_judge__a_shared_lack_of_space_leaves_servers_ready)
{
    be_well();
    status.raft_full = 1;
    status.leader_lacks_space = true;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_ROOM].verdict, HEALTH_IS_FAIL);
    ck_assert(health.ready);
    status.raft_trails_ms = HEALTH_APPLY_MS;
    health_judge(&status, &world, &health);
    ck_assert(!health.ready);

    be_well();
    status.raft_leader_id = status.raft_id;
    status.raft_writes_blocked = 1;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_ROOM].verdict, HEALTH_IS_FAIL);
    ck_assert(health.ready);
}
END_TEST

START_TEST(health_judge__room_and_clock)
{
    be_well();
    status.raft_full = 1;
    ck_complains(HEALTH_ROOM, HEALTH_IS_FAIL, "the disk is full");
    be_well();
    world.log_file_bytes = 1 << 20;
    world.free_bytes = 1 << 20;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_ROOM].verdict, HEALTH_IS_OK);
    world.free_bytes -= 1024;
    ck_complains(HEALTH_ROOM, HEALTH_IS_WARN,
                 "the disk has 1023KiB left, and the next log segment needs 1MiB");
    be_well();
    status.raft_clock_rate_ppm = 1000000 + HEALTH_CLOCK_PPM;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_CLOCK].verdict, HEALTH_IS_OK);
    status.raft_clock_rate_ppm = 1023000;
    ck_complains(HEALTH_CLOCK, HEALTH_IS_WARN, "2.3 % faster");
    status.raft_clock_rate_ppm = 500000;
    ck_complains(HEALTH_CLOCK, HEALTH_IS_WARN, "50.0 % slower");
}
END_TEST

START_TEST(health_judge__who_is_recognised)
{
    be_well();
    status.raft_may_vote = 0;
    ck_complains(HEALTH_VOTE, HEALTH_IS_WARN, "raftctl member readmit 1");
    be_well();
    status.stranger_count = 1;
    status.strangers[0] = (struct status_stranger){.head.server = 3, .why = "it is a copy"};
    ck_complains(HEALTH_RECOGNISED, HEALTH_IS_WARN,
                 "server 3 has an identity mismatch: it is a copy");
}
END_TEST

START_TEST(health_judge__the_certificate)
{
    be_well();
    strcpy(world.certificate, "has expired");
    ck_complains(HEALTH_CERTIFICATE, HEALTH_IS_WARN, "has expired");
}
END_TEST

START_TEST(health_judge__the_members_and_the_file)
{
    be_well();
    strcpy(status.member[1].client, "elsewhere:1");
    ck_complains(HEALTH_MEMBERS, HEALTH_IS_WARN, "disagree on the address of server 2");
    be_well();
    status.raft_members = 2;
    ck_complains(HEALTH_MEMBERS, HEALTH_IS_WARN, "lists server 3, which is not a member");
    be_well();
    written.count = 2;
    ck_complains(HEALTH_MEMBERS, HEALTH_IS_WARN, "server 3 is a member, but is not listed in");
    world.written = NULL;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_MEMBERS].verdict, HEALTH_IS_OK);
}
END_TEST

START_TEST(health_judge__of_which_nothing_is_known)
{
    memset(&status, 0, sizeof(status));
    be_well();
    status.head.parts = 0;
    ck_complains(HEALTH_LEADER, HEALTH_IS_FAIL, "no status is available");
}
END_TEST

START_TEST(health_judge__divergence_fails_only_a_quarantined_server)
{
    be_well();
    status.raft_disputed = 1;
    ck_complains(HEALTH_DIGEST, HEALTH_IS_WARN, "no majority agrees");
    be_well();
    status.raft_diverged = 1;
    ck_complains(HEALTH_DIGEST, HEALTH_IS_WARN, "raftctl repair");
    status.raft_quarantined = 1;
    ck_complains(HEALTH_DIGEST, HEALTH_IS_FAIL, "raftctl repair");
}
END_TEST

START_TEST(health_judge__warns_of_resident_memory)
{
    be_well();
    world.memory_bytes = 1000;
    world.resident_bytes = 899;
    health_judge(&status, &world, &health);
    ck_assert_int_eq(health.checks[HEALTH_MEMORY].verdict, HEALTH_IS_OK);
    world.resident_bytes = 900;
    ck_complains(HEALTH_MEMORY, HEALTH_IS_WARN, "resident memory is 90%");
}
END_TEST

START_TEST(health_judge__only_the_link_to_the_leader_decides_readiness)
{
    be_well();
    world.unreachable[world.unreachable_count++] = 3;
    ck_complains(HEALTH_LINKS, HEALTH_IS_WARN, "cannot reach server 3");
    world.unreachable[0] = 2;
    health_judge(&status, &world, &health);
    ck_assert(!health.ready);
}
END_TEST

START_TEST(health_judge__half_of_the_memory_fits_and_four_fifths_do_not)
{
    be_well();
    for (world.memory_bytes = 64 * MIB; world.memory_bytes < MIB * MIB; world.memory_bytes *= 2) {
        status.raft_memory_quota_bytes = world.memory_bytes / 2;
        ck_complains(HEALTH_MEMORY, HEALTH_IS_OK, "");
        status.raft_memory_quota_bytes = world.memory_bytes / 5 * 4;
        ck_complains(HEALTH_MEMORY, HEALTH_IS_WARN, "does not fit");
    }
}
END_TEST

UNIT_MAIN("health")
