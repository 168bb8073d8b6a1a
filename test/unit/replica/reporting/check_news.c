/* check_news.c - what happens to a server, as the program around it hears it: each change once, in
 * order, with the value before. */
#include "server/replica/reporting/news.h"

#include "server/include/mailraft.h"
#include "server/replica/commands/pending.h"
#include "test/unit/support/server_unit.h"

static char heard[TAPE_SIZE];

#define CK_HEARD(wanted)                   \
    do {                                   \
        ck_assert_str_eq(heard, (wanted)); \
        heard[0] = '\0';                   \
    } while (0)

/* "term 1>2, connected@3 0>1" */
static void hear(void *context, const struct mailraft_event *event)
{
    char text[128];
    char whom[16] = "";
    ck_assert_ptr_eq(context, heard);
    ck_assert_uint_eq(event->size, sizeof(*event));
    ck_assert_uint_eq(event->term, server->raft.current_term);
    if (event->server != SERVER_NONE)
        (void)snprintf(whom, sizeof(whom), "@%u", event->server);
    (void)snprintf(text, sizeof(text), "%s%s%s %llu>%llu", heard[0] != '\0' ? ", " : "",
                   mailraft_event_word(event->kind), whom, (unsigned long long)event->before,
                   (unsigned long long)event->now);
    add_text(heard, text, strlen(text));
}

static void begin_listening(const char *terms)
{
    begin(terms);
    server->world.tell = hear;
    server->world.tell_context = heard;
    heard[0] = '\0';
    news_begin(server);
}

/* ---- news_begin ---- */

START_TEST(news_begin__that_it_runs_is_all_that_is_new)
{
    begin_listening("1 1 2");
    CK_HEARD("state 0>1");
    news_look(server);
    CK_HEARD("");
    end();
}
END_TEST

/* ---- news_look ---- */

START_TEST(news_look__a_change_is_told_with_the_value_before)
{
    begin_listening("1 1");
    heard[0] = '\0';
    adopt_term(&server->raft, 4);
    server_enter(server, RAFT_CANDIDATE, "test");
    CK_HEARD("term 1>4, state 1>2");
    server->raft.leader = 1;
    server_enter(server, RAFT_LEADER, "test");
    CK_HEARD("state 2>3, leader 0>1");
    server->raft.commit_index = 2;
    ck_assert(server_flush(server, NULL));
    ck_assert(server_flush(server, NULL));
    CK_HEARD("commit 1>2");
    server_enter(server, RAFT_STOPPED, "test");
    CK_HEARD("state 3>0");
    end();
}
END_TEST

START_TEST(news_look__a_late_heartbeat_is_told_twice)
{
    begin_listening("1");
    struct raft *raft = &server->raft;
    raft->election_timeout_ns_min = 1000;
    heard[0] = '\0';
    raft_hear_leader(raft, 2, 50000);
    news_look(server);
    CK_HEARD("leader 0>2, heartbeat@2 0>0");
    news_look(server);
    CK_HEARD("");
    raft_hear_leader(raft, 2, 50800);
    news_look(server);
    CK_HEARD("heartbeat@2 0>800");
    raft_hear_leader(raft, 2, 51601);
    news_look(server);
    CK_HEARD("heartbeat@2 0>801, heartbeat-late@2 800>801");
    /* Nobody knows when another leader should have been heard. */
    raft_hear_leader(raft, 3, 59000);
    news_look(server);
    CK_HEARD("leader 2>3, heartbeat@3 0>0");
    end();
}
END_TEST

START_TEST(news_look__a_silent_peer_is_told_once_each_time)
{
    struct leader_pending lead;
    begin_listening("1");
    struct raft *raft = &server->raft;
    raft->election_timeout_ns_min = 1000;
    pending_begin(raft, &lead, 50000);
    server->lead = &lead;
    server->loop_time.began_ns = 50999;
    news_look(server);
    heard[0] = '\0';
    server->loop_time.began_ns = 51000;
    news_look(server);
    news_look(server);
    CK_HEARD("silent@2 1000>1000, silent@3 1000>1000");
    leadership_peer(&lead.leadership, 3)->contact_ns = 51500;
    server->loop_time.began_ns = 52600;
    news_look(server);
    CK_HEARD("silent@3 1000>1100");
    server->lead = NULL;
    server->loop_time.began_ns = 0;
    end();
}
END_TEST

/* The configuration in force becomes one that is committed and applied at once. */
static void change_members(u64 index)
{
    struct raft *raft = &server->raft;
    raft->configuration.index = index;
    raft->commit_index = raft->last_applied = index;
    news_look(server);
}

START_TEST(news_look__members_and_their_changes)
{
    struct error error;
    begin_listening("1 1 1 1 1 1");
    struct configuration *configuration = &server->raft.configuration;
    heard[0] = '\0';
    ck_assert_int_eq(configuration_add(configuration, 4, "host:1", "host:2", &error), ERROR_NONE);
    configuration->members[3].plan = (struct member_plan){.change = 2, .goal = GOAL_VOTER};
    change_members(2);
    CK_HEARD("commit 1>2, change-begun 0>2, member-added@4 0>2");
    configuration->members[3].plan = (struct member_plan){0};
    configuration->ended = (struct ended_change){.change = 2, .how = CHANGE_DONE, .who = 4};
    change_members(3);
    CK_HEARD("commit 2>3, change-done@4 0>2");
    /* One that has begun and ended since the last look, and one that came to nothing. */
    configuration_remove(configuration, 0);
    configuration->ended = (struct ended_change){.change = 4, .how = CHANGE_DONE, .who = 1};
    change_members(4);
    CK_HEARD("commit 3>4, change-begun@1 0>4, member-removed@1 0>4, change-done@1 0>4");
    configuration->ended = (struct ended_change){.change = 5, .how = CHANGE_LATE, .who = 3};
    change_members(5);
    CK_HEARD("commit 4>5, change-begun@3 0>5, change-failed@3 0>5");
    end();
}
END_TEST

START_TEST(news_look__snapshots)
{
    with_kv = true;
    begin_listening("1");
    log_add(&server->raft.log, "1 1");
    server->raft.commit_index = 1;
    ck_assert(server_flush(server, NULL));
    heard[0] = '\0';
    take_snapshot();
    news_look(server);
    CK_HEARD("snapshot-taken 0>1");
    server->snapshot.installed++;
    server->raft.snapshot.last.index = server->raft.commit_index = 3;
    news_look(server);
    CK_HEARD("snapshot-installed 1>3, commit 1>3");
    server->raft.commit_index = 1;
    end();
    with_kv = false;
}
END_TEST

START_TEST(news_look__a_disk_that_is_slow_or_full)
{
    begin_listening("1");
    heard[0] = '\0';
    server->options.slow_sync_ns = 1000;
    storage_set_slow_sync(server->storage, 1000);
    disk_syncs_ns = 2 * NS_PER_MS;
    log_add(&server->raft.log, "1");
    ck_assert(server_flush(server, NULL));
    ck_assert_ptr_eq(strstr(heard, "disk-slow 1000>"), heard);
    ck_assert_uint_ge(strtoull(heard + strlen("disk-slow 1000>"), NULL, 10), disk_syncs_ns);
    heard[0] = '\0';
    server->raft.room_bytes = 0;
    news_look(server);
    CK_HEARD("disk-full 0>1");
    server->raft.room_bytes = UINT64_MAX;
    news_look(server);
    CK_HEARD("disk-full 1>0");
    end();
}
END_TEST

/* ---- news_open_mail ---- */

START_TEST(news_open_mail__connections_come_and_go)
{
    begin_listening("1");
    heard[0] = '\0';
    tell(MAIL_CONNECTED, 2);
    tell(MAIL_DISCONNECTED, 3);
    u64 now_ns;
    (void)server_collect(server, 0, &now_ns);
    while (server_next_mail(server) != NULL)
        continue;
    CK_HEARD("connected@2 0>1, disconnected@3 1>0");
    end();
}
END_TEST

UNIT_MAIN("news")
