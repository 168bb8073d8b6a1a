/* check_clients_pubsub.c - tests of server/clients/push/pubsub.c and pubsub_commands.c: what
 * redis-server does alike is compared with it (test/process/redis/test_alike.py); here is what it
 * cannot show. */
#include "test/unit/support/clients_unit.h"

static u64 figure(int fd, const char *name)
{
    say(fd, "INFO stats\r\n");
    char *text = hear_bulk(fd);
    const char *at = strstr(text, name);
    ck_assert_ptr_nonnull(at);
    u64 value = strtoull(at + strlen(name) + 1, NULL, 10);
    free(text);
    return value;
}

/* Messages come between whole answers, and a publisher is heard only once its writes are done. */
START_TEST(publish__waits_for_the_commands_before_it)
{
    struct rig *rig = rig_create_usual();
    int hears = dial(rig);
    int says = dial(rig);
    ask(hears, "SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    rig_set(rig, &rig->held, true);
    say(says, "SET k 1\r\nPUBLISH a k\r\n");
    rig_wait_posted(rig, 1);
    ask(hears, "PING\r\n", "*2\r\n$4\r\npong\r\n$0\r\n\r\n");
    rig_set(rig, &rig->held, false);
    expect(says, "+OK\r\n:1\r\n");
    expect(hears, "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nk\r\n");
    close(hears);
    close(says);
    rig_destroy(rig);
}
END_TEST

START_TEST(publish__does_not_hold_up_later_commands)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    say(fd, "INCR k\r\nPUBLISH a 1\r\nINCR k\r\nPUBLISH a 2\r\nINCR k\r\n");
    rig_wait_posted(rig, 3);
    rig_set(rig, &rig->held, false);
    expect(fd, ":1\r\n:0\r\n:2\r\n:0\r\n:3\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(publish__what_others_have_published_is_heard)
{
    struct publications publications;
    publications_init(&publications, MIB);
    struct clients_options options = rig_usual_options();
    options.publications = &publications;
    struct rig *rig = rig_create_from(options);
    int fd = dial(rig);
    ask(fd, "SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    for (int i = 0; i < 100; i++) {
        struct block *block = block_create_copy("ax", 2);
        publications_put(&publications,
                         publication_create((struct span){block, block->data, 2}, 1));
        expect(fd, "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n");
    }
    close(fd);
    rig_destroy(rig);
    publications_deinit(&publications);
}
END_TEST

START_TEST(push__a_slow_subscriber_is_hung_up_on_and_nobody_waits)
{
    enum { SIZE = 64 * 1024, COUNT = 400 };
    struct rig *rig = rig_create_bounded(100, MIB, 512 * MIB, 600 * NS_PER_S);
    int slow = dial(rig);
    int quick = dial(rig);
    int says = dial(rig);
    char *message = malloc(SIZE);
    char *command = malloc(SIZE + 64);
    char line[5] = "";
    char last = '2';
    size_t size = (size_t)sprintf(command, "*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$%d\r\n", SIZE);
    memset(command + size, 'm', SIZE);
    size += SIZE + (size_t)sprintf(command + size + SIZE, "\r\n");
    ask(slow, "PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
    ask(quick, "SUBSCRIBE a\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n");
    for (int i = 0; i < COUNT; i++) {
        say_bytes(says, command, size);
        hear_bytes(says, line, 4); /* :2 while the slow one is there, then :1 */
        ck_assert_msg(line[1] == '1' || (line[1] == '2' && last == '2'), "%s", line);
        last = line[1];
        expect(quick, "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$65536\r\n");
        hear_bytes(quick, message, SIZE);
        expect(quick, "\r\n");
    }
    ck_assert_int_eq(last, '1');
    ck_assert_uint_eq(figure(says, "slow_subscribers"), 1);
    free(command);
    free(message);
    close(slow);
    close(quick);
    close(says);
    rig_destroy(rig);
}
END_TEST

START_TEST(subscribe__is_charged_and_given_back)
{
    enum { CHANNELS = 2000 };
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    char line[64];
    const u64 idle = sizeof(struct connection);
    say(fd, "CLIENT REPLY OFF\r\n");
    for (int i = 0; i < CHANNELS; i++) {
        (void)snprintf(line, sizeof(line), "SUBSCRIBE channel-%04d\r\n", i);
        say(fd, line);
        (void)snprintf(line, sizeof(line),
                       "*3\r\n$9\r\nsubscribe\r\n$12\r\nchannel-%04d\r\n:%d\r\n", i, i + 1);
        expect(fd, line);
    }
    ck_assert_uint_gt(atomic_load(&rig->clients->account.memory), idle + CHANNELS * 100);
    ask(fd, "RESET\r\n", "+RESET\r\n");
    while (atomic_load(&rig->clients->account.memory) > idle)
        usleep(1000);
    close(fd);
    rig_destroy(rig);
}
END_TEST

static bool count_query(void *context, server_id peer)
{
    (void)peer;
    ++*(u32 *)context;
    return false;
}

/* The peers are destroyed between clients_stop and clients_destroy. */
START_TEST(clients_stop__ends_the_queries_of_links)
{
    u32 queries = 0;
    struct clients_options options = rig_usual_options();
    options.election_ns = NS_PER_S;
    options.is_unreachable = count_query;
    options.judge_context = &queries;
    struct rig *rig = rig_create_from(options);
    clients_stop(rig->clients);
    u32 before = queries;
    usleep(150000); /* the next query would be due */
    rig_destroy(rig);
    ck_assert_uint_eq(queries, before);
}
END_TEST

UNIT_MAIN("clients_pubsub")
