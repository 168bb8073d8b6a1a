/* check_clients_slow.c - what commands have cost and which took long: SLOWLOG, LATENCY HISTOGRAM,
 * INFO commandstats, and MEMORY USAGE. */
#include "common/clock.h"
#include "test/unit/support/clients_unit.h"

static char *info(int fd)
{
    say(fd, "INFO commandstats\r\n");
    return hear_bulk(fd);
}

/* The number behind `field` in the line of that command; -1: there is no such line. */
static long long stat_of(const char *text, const char *command, const char *field)
{
    char line[64];
    (void)snprintf(line, sizeof(line), "cmdstat_%s:", command);
    const char *at = strstr(text, line);
    if (at == NULL)
        return -1;
    at = strstr(at, field);
    ck_assert_ptr_nonnull(at);
    return strtoll(at + strlen(field), NULL, 10);
}

START_TEST(times__calls_failures_and_refusals)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "SET a b\r\nGET a\r\nGET a\r\nINCR a\r\nGET\r\nPING\r\nCONFIG GET heartbeat\r\n",
        "+OK\r\n$1\r\nb\r\n$1\r\nb\r\n-ERR value is not an integer or out of range\r\n"
        "-ERR wrong number of arguments for 'get' command\r\n+PONG\r\n"
        "*2\r\n$9\r\nheartbeat\r\n$4\r\n50ms\r\n");
    ask(fd, "CONFIG FROB\r\n", "-ERR unknown subcommand 'FROB'. Try CONFIG HELP.\r\n");
    ask(fd, "MULTI\r\nSET a 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
    char *text = info(fd);
    ck_assert_int_eq(stat_of(text, "set", "calls="), 1);
    ck_assert_int_eq(stat_of(text, "get", "calls="), 2);
    ck_assert_int_eq(stat_of(text, "get", "rejected_calls="), 1);
    ck_assert_int_eq(stat_of(text, "get", "failed_calls="), 0);
    ck_assert_int_eq(stat_of(text, "incr", "calls="), 1);
    ck_assert_int_eq(stat_of(text, "incr", "failed_calls="), 1);
    ck_assert_int_eq(stat_of(text, "ping", "calls="), 1);
    ck_assert_int_eq(stat_of(text, "exec", "calls="), 1);
    ck_assert_int_eq(stat_of(text, "config|get", "calls="), 1);
    ck_assert_int_eq(stat_of(text, "config", "calls="), -1);
    ck_assert_int_eq(stat_of(text, "strlen", "calls="), -1);
    free(text);
    ask(fd, "CONFIG RESETSTAT\r\n", "+reset\r\n");
    text = info(fd);
    ck_assert_int_eq(stat_of(text, "get", "calls="), -1);
    free(text);
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* INFO without a name has no such section; with "all" it has. */
START_TEST(times__only_when_asked_for)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    say(fd, "INFO\r\n");
    char *text = hear_bulk(fd);
    ck_assert_ptr_null(strstr(text, "# Commandstats"));
    free(text);
    say(fd, "INFO all\r\n");
    text = hear_bulk(fd);
    ck_assert_ptr_nonnull(strstr(text, "# Commandstats\r\ncmdstat_info:calls="));
    free(text);
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* A command takes as long as its client waits for the server, not as long as the port works. */
START_TEST(times__wait_for_the_server)
{
    enum { HELD_US = 40 * 1000 };
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    say(fd, "SET a b\r\n");
    rig_wait_posted(rig, 1);
    ck_assert_int_eq(usleep(HELD_US), 0);
    rig_set(rig, &rig->held, false);
    expect(fd, "+OK\r\n");
    char *text = info(fd);
    ck_assert_int_ge(stat_of(text, "set", "usec="), HELD_US);
    free(text);
    /* The one call is in a bucket above 32768 us. */
    say(fd, "LATENCY HISTOGRAM SET get\r\n");
    expect(fd, "*2\r\n$3\r\nset\r\n*4\r\n$5\r\ncalls\r\n:1\r\n$14\r\nhistogram_usec\r\n*2\r\n:");
    char number[16] = "";
    for (size_t i = 0; i < sizeof(number) - 1 && strchr(number, '\r') == NULL; i++)
        hear_bytes(fd, number + i, 1);
    ck_assert_int_ge(strtoll(number, NULL, 10), 65536);
    expect(fd, "\n:1\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(times__histogram_sums_up)
{
    struct command_times times;
    command_times_init(&times);
    u16 number = command_times_name(&times, "x");
    ck_assert_int_eq(number, 1);
    ck_assert_int_eq(command_times_find(&times, "x|y"), 2);
    ck_assert_int_eq(command_times_find(&times, "x|y"), 2);
    command_times_note(&times, number, 999, false);
    command_times_note(&times, number, 1000, false);
    command_times_note(&times, number, 3999, true);
    command_times_note(&times, number, UINT64_MAX / 2, false);
    ck_assert_uint_eq(times.commands[1].buckets[0], 1);
    ck_assert_uint_eq(times.commands[1].buckets[1], 1);
    ck_assert_uint_eq(times.commands[1].buckets[2], 1);
    ck_assert_uint_eq(times.commands[1].buckets[TIME_BUCKETS - 1], 1);
    ck_assert_uint_eq(times.commands[1].failed, 1);
    char name[16];
    for (int i = 3; i < COMMAND_NUMBERS; i++) {
        (void)snprintf(name, sizeof(name), "n%d", i);
        ck_assert_int_eq(command_times_find(&times, name), i);
    }
    ck_assert_int_eq(command_times_find(&times, "one too many"), 0);
    command_times_deinit(&times);
}
END_TEST

/* ---- SLOWLOG ---- */

static const struct slow_log_bounds all = {.us_min = 0, .length_max = 3};

/* Reads an entry up to its words, and checks that its numbers can be. */
static void expect_head(int fd, int id)
{
    char text[24];
    long long numbers[3];
    expect(fd, "*6\r\n");
    for (size_t i = 0; i < ARRAY_LENGTH(numbers); i++) {
        memset(text, 0, sizeof(text));
        for (size_t at = 0; strchr(text, '\n') == NULL; at++)
            hear_bytes(fd, text + at, 1);
        ck_assert_int_eq(text[0], ':');
        numbers[i] = strtoll(text + 1, NULL, 10);
    }
    ck_assert_int_eq(numbers[0], id);
    ck_assert_int_le(llabs(numbers[1] - (long long)(clock_wall_ns() / NS_PER_S)), SECONDS_MAX);
    ck_assert_int_ge(numbers[2], 0);
}

static void expect_client(int fd, const char *name)
{
    char *address = hear_bulk(fd);
    ck_assert_msg(strncmp(address, "127.0.0.1:", 10) == 0, "%s", address);
    free(address);
    char *text = hear_bulk(fd);
    ck_assert_str_eq(text, name);
    free(text);
}

START_TEST(slowlog__words_and_client)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    int other = dial(rig);
    char value[201] = "";
    char line[256];
    memset(value, 'v', 200);
    ask(fd, "CLIENT SETNAME bob\r\n", "+OK\r\n");
    clients_bound_slow_log(rig->clients, &all);
    (void)snprintf(line, sizeof(line), "SET a %s\r\n", value);
    ask(fd, line, "+OK\r\n");
    const struct slow_log_bounds none = {.us_min = -1, .length_max = 3};
    clients_bound_slow_log(rig->clients, &none);
    ask(fd, "GET b\r\n", "$-1\r\n");
    ask(other, "SLOWLOG LEN\r\n", ":1\r\n");
    ask(other, "SLOWLOG GET\r\n", "*1\r\n");
    expect_head(other, 0);
    value[128] = '\0';
    (void)snprintf(line, sizeof(line),
                   "*3\r\n$3\r\nset\r\n$1\r\na\r\n$147\r\n%s... (72 more bytes)\r\n", value);
    expect(other, line);
    expect_client(other, "bob");
    ask(other, "SLOWLOG RESET\r\nSLOWLOG LEN\r\n", "+OK\r\n:0\r\n");
    ask(other, "SLOWLOG GET -2\r\n", "-ERR count should be greater than or equal to -1\r\n");
    close(fd);
    close(other);
    rig_destroy(rig);
}
END_TEST

START_TEST(slowlog__many_words_are_cut)
{
    struct kv_argument words[40];
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++)
        words[i] = (struct kv_argument){(const u8 *)"w", 1};
    struct slow_entry *entry = slow_entry_create(5000, "mget", words, 31);
    ck_assert_uint_eq(entry->word_count, 32);
    struct slow_log log;
    slow_log_init(&log, &all);
    slow_log_put(&log, entry);
    entry = slow_entry_create(5000, "mget", words, 40);
    ck_assert_uint_eq(entry->word_count, 32);
    ck_assert_uint_eq(entry->took_us, 5);
    buffer_append(&entry->words, "", 1);
    ck_assert_ptr_nonnull(strstr((const char *)entry->words.data, "... (10 more arguments)\r\n"));
    slow_log_put(&log, entry);
    slow_log_deinit(&log);
}
END_TEST

/* The newest are kept, whatever the bound becomes. */
START_TEST(slowlog__has_a_bound)
{
    struct slow_log log;
    slow_log_init(&log, &all);
    ck_assert(slow_log_wants(&log, 1));
    for (int i = 0; i < 5; i++)
        slow_log_put(&log, slow_entry_create(1, "x", NULL, 0));
    ck_assert_uint_eq(log.length, 3);
    ck_assert_uint_eq(log.newest->id, 4);
    ck_assert_uint_eq(log.oldest->id, 2);
    const struct slow_log_bounds one = {.us_min = 7, .length_max = 1};
    slow_log_bound(&log, &one);
    ck_assert_uint_eq(log.length, 1);
    ck_assert_uint_eq(log.oldest->id, 4);
    ck_assert(!slow_log_wants(&log, 7 * NS_PER_US));
    ck_assert(slow_log_wants(&log, 7 * NS_PER_US + 1));
    slow_log_clear(&log);
    ck_assert_ptr_null(log.newest);
    ck_assert_ptr_null(log.oldest);
    const struct slow_log_bounds zero = {.us_min = 0, .length_max = 0};
    slow_log_bound(&log, &zero);
    slow_log_put(&log, slow_entry_create(1, "x", NULL, 0));
    ck_assert_uint_eq(log.length, 0);
    slow_log_deinit(&log);
}
END_TEST

/* A crowd of slow commands must not make it slower. */
START_TEST(slowlog__takes_few_at_once)
{
    enum { COMMANDS = 100 };
    struct rig *rig = rig_create_usual();
    const struct slow_log_bounds many = {.us_min = 0, .length_max = 1000};
    int fd = dial(rig);
    rig_set(rig, &rig->held, true);
    for (int i = 0; i < COMMANDS; i++)
        say(fd, "SET a b\r\n");
    rig_wait_posted(rig, COMMANDS);
    clients_bound_slow_log(rig->clients, &many);
    rig_set(rig, &rig->held, false);
    for (int i = 0; i < COMMANDS; i++)
        expect(fd, "+OK\r\n");
    char text[16];
    (void)snprintf(text, sizeof(text), ":%d\r\n", SLOW_AT_ONCE_MAX);
    ask(fd, "SLOWLOG LEN\r\n", text);
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* ---- MEMORY ---- */

START_TEST(memory__usage)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "SET a b\r\nSET empty \"\"\r\n", "+OK\r\n+OK\r\n");
    char text[32];
    (void)snprintf(text, sizeof(text), ":%llu\r\n", (unsigned long long)kv_memory_usage(1, 1));
    ask(fd, "MEMORY USAGE a\r\n", text);
    (void)snprintf(text, sizeof(text), ":%llu\r\n", (unsigned long long)kv_memory_usage(5, 0));
    ask(fd, "MEMORY USAGE empty SAMPLES 0\r\n", text);
    ask(fd, "MEMORY USAGE none\r\n", "$-1\r\n");
    ask(fd, "MEMORY USAGE a SAMPLES\r\n", "-ERR syntax error\r\n");
    ask(fd, "MEMORY USAGE a SAMPLES x\r\n", "-ERR value is not an integer or out of range\r\n");
    ask(fd, "MEMORY USAGE\r\n", "-ERR wrong number of arguments for 'memory|usage' command\r\n");
    ck_assert_uint_gt(kv_memory_usage(1, 100000), 100000);
    ck_assert_uint_lt(kv_memory_usage(1, 100000), 100200);
    /* Behind a write, and before another. */
    ask(fd, "DEL a\r\nMEMORY USAGE a\r\nSET a b\r\n", ":1\r\n$-1\r\n+OK\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_slow")
