/* check_clients_transaction.c - WATCH, MULTI, EXEC and DISCARD at the client port
 * (transaction_commands.c). */
#include "test/unit/support/clients_unit.h"

static const char aborted[] = "-EXECABORT Transaction discarded because of previous errors.\r\n";

START_TEST(exec__sends_one_write_for_all)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "MULTI\r\n", "+OK\r\n");
    ask(fd, "SET k 1\r\n", "+QUEUED\r\n");
    ask(fd, "INCR k\r\nPING\r\n", "+QUEUED\r\n+QUEUED\r\n");
    ask(fd, "GET nothing\r\n", "+QUEUED\r\n");
    ck_assert_uint_eq(rig_posted(rig), 0);
    ask(fd, "EXEC\r\n", "*4\r\n+OK\r\n:2\r\n+PONG\r\n$-1\r\n");
    ck_assert_str_eq(rig->story, "W");
    ask(fd, "EXEC\r\n", "-ERR EXEC without MULTI\r\n");
    ask(fd, "MULTI\r\nEXEC\r\n", "+OK\r\n*0\r\n");
    ask(fd, "GET k\r\n", "$1\r\n2\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* Answers keep the order of the commands, and a transaction waits for the reads before it. */
START_TEST(exec__within_a_pipeline)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    say(fd, "SET k 1\r\nSET k 2\r\nEXEC\r\nMULTI\r\nGET k\r\nINCR k\r\nEXEC\r\nGET k\r\nMULTI\r\n"
            "INCR k\r\nEXEC\r\nSET k x\r\nDISCARD\r\nGET k\r\nPING\r\n");
    expect(fd, "+OK\r\n+OK\r\n-ERR EXEC without MULTI\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n"
               "*2\r\n$1\r\n2\r\n:3\r\n$1\r\n3\r\n+OK\r\n+QUEUED\r\n*1\r\n:4\r\n+OK\r\n"
               "-ERR DISCARD without MULTI\r\n$1\r\nx\r\n+PONG\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(exec__is_not_heard_where_nothing_is)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "MULTI\r\nSET k 1\r\nEXEC\r\nCLIENT REPLY SKIP\r\nMULTI\r\nSET k 2\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    ask(fd, "MULTI\r\nINCR k\r\n", "+OK\r\n+QUEUED\r\n");
    ask(fd, "HELLO 3\r\n", "-ERR Command not allowed inside a transaction\r\n");
    ask(fd, "DISCARD\r\n", "+OK\r\n");
    ask(fd, "GET k\r\n", "$1\r\n2\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(discard__nothing_is_left_of_what_was_queued)
{
    static const char *const ends[][2] = {{"DISCARD\r\n", "+OK\r\n"}, {"RESET\r\n", "+RESET\r\n"}};
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    for (size_t i = 0; i < ARRAY_LENGTH(ends); i++) {
        ask(fd, "MULTI\r\nSET k 1\r\nFLUSHALL\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
        ask(fd, ends[i][0], ends[i][1]);
        ask(fd, "EXEC\r\n", "-ERR EXEC without MULTI\r\n");
        ask(fd, "MULTI\r\nGET k\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
    }
    /* Nor when the client leaves. */
    u32 posted = rig_posted(rig);
    ask(fd, "MULTI\r\nSET k 1\r\n", "+OK\r\n+QUEUED\r\n");
    ask(fd, "QUIT\r\n", "+OK\r\n");
    expect_end(fd);
    ck_assert_uint_eq(rig_posted(rig), posted);
    rig_destroy(rig);
}
END_TEST

START_TEST(queue__one_that_is_refused_spoils_all)
{
    static const char not_allowed[] = "-ERR Command not allowed inside a transaction\r\n";
    static const char *const refused[][2] = {
        {"FROB a\r\n", "-ERR unknown command 'FROB', with args beginning with: 'a' \r\n"},
        {"SET k\r\n", "-ERR wrong number of arguments for 'set' command\r\n"},
        {"ECHO\r\n", "-ERR wrong number of arguments for 'echo' command\r\n"},
        {"DISCARD x\r\n", "-ERR wrong number of arguments for 'discard' command\r\n"},
        {"MULTI x\r\n", "-ERR wrong number of arguments for 'multi' command\r\n"},
        {"HELLO 3\r\n", not_allowed},
        {"CLIENT REPLY OFF\r\n", not_allowed},
        {"CONFIG SET heartbeat 1s\r\n", not_allowed},
        {"RAFT.STATUS\r\n", not_allowed},
        {"RAFT.TRANSFER\r\n", not_allowed},
        {"RAFT.DO 1 1 INCR k\r\n", not_allowed},
        {"RAFT.SESSION OPEN\r\n", not_allowed},
    };
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    for (size_t i = 0; i < ARRAY_LENGTH(refused); i++) {
        ask(fd, "MULTI\r\nSET k 1\r\n", "+OK\r\n+QUEUED\r\n");
        ask(fd, refused[i][0], refused[i][1]);
        ask(fd, "SET k 2\r\n", "+QUEUED\r\n");
        ask(fd, "EXEC\r\n", aborted);
        ask(fd, "PING\r\n", "+PONG\r\n");
    }
    ck_assert_uint_eq(rig_posted(rig), 0);
    ask(fd, "MULTI\r\nMULTI\r\nSET k 1\r\nEXEC\r\n",
        "+OK\r\n-ERR MULTI calls can not be nested\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    ask(fd, "MULTI\r\nSET k 2\r\nEXEC x\r\nGET k\r\n",
        "+OK\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: wrong number of arguments "
        "for 'exec' command\r\n$1\r\n1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* What Redis says when it executes, it says in the answer: the others are executed. */
START_TEST(queue__errors_of_single_commands_come_with_the_answer)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "MULTI\r\nSET k 1 FROB\r\nSELECT 77\r\nPING a b\r\nSET k 1\r\n",
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
    ask(fd, "EXEC\r\n",
        "*4\r\n-ERR syntax error\r\n-ERR DB index is out of range\r\n"
        "-ERR wrong number of arguments for 'ping' command\r\n+OK\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* 16 MiB, and 1024 words, are what one command may have here. */
START_TEST(queue__holds_what_one_command_may_have)
{
    enum { VALUE = 7 * 1024 * 1024 };
    char head[64];
    char *value = memory_alloc_zero(1, VALUE + 2);
    memset(value, 'v', VALUE);
    memcpy(value + VALUE, "\r\n", 2);
    (void)snprintf(head, sizeof(head), "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n", VALUE);
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "MULTI\r\n", "+OK\r\n");
    for (int i = 0; i < 3; i++) {
        say(fd, head);
        say_bytes(fd, value, VALUE + 2);
        expect(fd, i < 2 ? "+QUEUED\r\n"
                         : "-ERR a transaction is limited to 16777216 bytes (client-input-bytes); "
                           "split it, or raise that setting above its size\r\n");
    }
    ask(fd, "EXEC\r\n", aborted);
    ask(fd, "MULTI\r\n", "+OK\r\n");
    for (int i = 0; i < 512; i++)
        ask(fd, "INCR n\r\n", "+QUEUED\r\n");
    ask(fd, "INCR n\r\n", "-ERR a transaction is limited to 1024 arguments\r\n");
    ask(fd, "EXEC\r\n", aborted);
    ask(fd, "MGET k n\r\n", "*2\r\n$-1\r\n$-1\r\n");
    memory_free(value);
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* Who holds a transaction open pays for it, and CLIENT LIST shows it. */
START_TEST(queue__is_charged_to_its_client)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    int other = dial(rig);
    u64 before;
    ask(other, "PING\r\n", "+PONG\r\n");
    ask(fd, "PING\r\n", "+PONG\r\n");
    before = atomic_load(&rig->clients->account.memory);
    ask(fd, "MULTI\r\n", "+OK\r\n");
    for (int i = 0; i < 500; i++)
        ask(fd, "ECHO 0123456789012345678901234567890123456789\r\n", "+QUEUED\r\n");
    say(other, "CLIENT LIST\r\n");
    char *list = hear_bulk(other);
    ck_assert_ptr_nonnull(strstr(list, " multi=-1 "));
    ck_assert_ptr_nonnull(strstr(list, " multi=500 "));
    free(list);
    ck_assert_uint_gt(atomic_load(&rig->clients->account.memory), before + 40 * 500);
    ask(fd, "DISCARD\r\n", "+OK\r\n");
    ask(fd, "PING\r\n", "+PONG\r\n");
    ask(other, "PING\r\n", "+PONG\r\n");
    ck_assert_uint_lt(atomic_load(&rig->clients->account.memory), before + 10 * 1000);
    close(fd);
    close(other);
    rig_destroy(rig);
}
END_TEST

/* ---- WATCH ---- */

START_TEST(watch__a_change_fails_the_transaction)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    int other = dial(rig);
    ask(fd, "SET k 1\r\nWATCH k\r\nGET k\r\n", "+OK\r\n+OK\r\n$1\r\n1\r\n");
    ask(fd, "MULTI\r\nINCR k\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n:2\r\n");
    ask(fd, "WATCH k\r\n", "+OK\r\n");
    ask(other, "SET k 7\r\n", "+OK\r\n");
    ask(fd, "MULTI\r\nINCR k\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*-1\r\n");
    /* What was watched is forgotten with it. */
    ask(fd, "MULTI\r\nINCR k\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n:8\r\n");
    say(other, "HELLO 3\r\nWATCH nothing k\r\nDEL k\r\nMULTI\r\nEXEC\r\nPING\r\n");
    char byte = ' ';
    while (byte != '+') /* HELLO's answer has none */
        hear_bytes(other, &byte, 1);
    expect(other, "OK\r\n:1\r\n+OK\r\n_\r\n+PONG\r\n");
    close(fd);
    close(other);
    rig_destroy(rig);
}
END_TEST

START_TEST(watch__is_forgotten_by_what_ends_it)
{
    static const struct {
        const char *words;
        const char *answers;
        bool ends;
    } cases[] = {
        {"UNWATCH\r\n", "+OK\r\n", true},
        {"MULTI\r\nDISCARD\r\n", "+OK\r\n+OK\r\n", true},
        {"RESET\r\n", "+RESET\r\n", true},
        {"EXEC\r\n", "-ERR EXEC without MULTI\r\n", false},
        {"DISCARD\r\n", "-ERR DISCARD without MULTI\r\n", false},
        {"UNWATCH x\r\n", "-ERR wrong number of arguments for 'unwatch' command\r\n", false},
        {"PING\r\n", "+PONG\r\n", false},
    };
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char words[256];
        char answers[256];
        /* In one piece: the answer to WATCH is still to come when the next word is read. */
        (void)snprintf(words, sizeof(words), "WATCH k\r\n%sSET k 1\r\nMULTI\r\nUNWATCH\r\nEXEC\r\n",
                       cases[i].words);
        (void)snprintf(answers, sizeof(answers), "+OK\r\n%s+OK\r\n+OK\r\n+QUEUED\r\n%s",
                       cases[i].answers, cases[i].ends ? "*1\r\n+OK\r\n" : "*-1\r\n");
        ask(fd, words, answers);
    }
    ask(fd, "MULTI\r\nWATCH k\r\nEXEC\r\n",
        "+OK\r\n-ERR WATCH inside MULTI is not allowed\r\n*0\r\n");
    ask(fd, "MULTI\r\nWATCH\r\nEXEC\r\n",
        "+OK\r\n-ERR wrong number of arguments for 'watch' command\r\n"
        "-EXECABORT Transaction discarded because of previous errors.\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* Who sends all in one piece has not heard that WATCH failed. */
START_TEST(watch__that_failed_fails_the_transaction)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->refuses, true);
    say(fd, "WATCH k\r\n");
    char line[256];
    size_t size = 0;
    do
        hear_bytes(fd, line + size, 1);
    while (line[size++] != '\n');
    ck_assert_mem_eq(line, "-BUSY", 5);
    rig_set(rig, &rig->refuses, false);
    ask(fd, "MULTI\r\nSET k 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n");
    expect(fd, aborted);
    ask(fd, "MULTI\r\nSET k 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(watch__no_more_keys_than_a_transaction_should_carry)
{
    enum { KEYS = 600, KEY = 1000 };
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    for (u32 i = 0; i < 2; i++) {
        char text[64];
        char key[KEY + 2];
        (void)snprintf(text, sizeof(text), "*%d\r\n$5\r\nWATCH\r\n", KEYS + 1);
        say(fd, text);
        for (u32 k = 0; k < KEYS; k++) {
            memset(key, 'a' + (int)i, KEY);
            (void)snprintf(key, sizeof(key), "%03u", k);
            key[3] = '-';
            memcpy(key + KEY, "\r\n", 2);
            (void)snprintf(text, sizeof(text), "$%d\r\n", KEY);
            say(fd, text);
            say_bytes(fd, key, sizeof(key));
        }
        expect(fd, i == 0 ? "+OK\r\n" : "-ERR watched keys exceed 1MiB in total: see UNWATCH\r\n");
    }
    ask(fd, "MULTI\r\nEXEC\r\n", "+OK\r\n");
    expect(fd, aborted);
    close(fd);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_transaction")
