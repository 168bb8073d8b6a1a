/* check_kv_execute_sessions.c - RAFT.SESSION and RAFT.DO: executed once, and answered alike ever
 * after. */
#include "test/unit/support/kv_snapshot_unit.h"

#define FORGOTTEN(floor, serial)                                                  \
    "-FORGOTTEN session 2 has discarded its replies up to sequence number " floor \
    "; the outcome of " serial " is unknown"
#define GONE(session) "-NOSESSION session " session " has ended, or never was"
#define GONE_SERIAL(session, serial)                                                    \
    "-NOSESSION session " session                                                       \
    " has expired, was closed or never existed; the outcome of sequence number " serial \
    " is unknown"
#define NO_WRITE "-ERR RAFT.DO needs a command that writes keys; a read is safe to retry without it"

/* The next entry of the log, at this time in milliseconds. */
static const char *tell(struct machine *machine, u64 time_ms, const char *text)
{
    context.id.index++;
    context.time_ns = time_ms * NS_PER_MS;
    return run(machine, text);
}

static struct machine *create(void)
{
    context = (struct machine_context){.id = {1, 1}, .level = FEATURE_LIVES};
    return kv_create();
}

struct told {
    u64 time_ms;
    const char *text;
    const char *answer;
};

static void assert_told(const struct told *story, size_t count)
{
    struct machine *machine = create();
    for (size_t i = 0; i < count; i++) {
        const char *answer = tell(machine, story[i].time_ms, story[i].text);
        ck_assert_msg(strcmp(answer, story[i].answer) == 0, "%s: \"%s\", not \"%s\"", story[i].text,
                      answer, story[i].answer);
    }
    machine->ops->destroy(machine);
}

#define TOLD(...)                                  \
    do {                                           \
        const struct told story[] = {__VA_ARGS__}; \
        assert_told(story, ARRAY_LENGTH(story));   \
    } while (0)

START_TEST(raft_do__first_answer_again)
{
    TOLD({1, "raft.session open", ":2"}, {1, "raft.do 2 1 incr a", ":1"},
         {1, "raft.do 2 1 incr a", ":1"}, {1, "raft.do 2 2 incr a", ":2"},
         {1, "raft.do 2 1 incr a", ":1"}, {1, "get a", "$1 2"},
         /* What comes again need not even be the same. */
         {1, "raft.do 2 2 set a x", ":2"}, {1, "get a", "$1 2"},
         {1, "raft.do 2 7 set a x get", "$1 2"}, {1, "raft.do 2 7 set a x get", "$1 2"},
         /* Serials in any order, and errors are answers. */
         {1, "raft.do 2 5 incr a", "-ERR value is not an integer or out of range"},
         {1, "set a 5", "+OK"},
         {1, "raft.do 2 5 incr a", "-ERR value is not an integer or out of range"},
         {1, "get a", "$1 5"}, {1, "raft.do 2 6 del a b", ":1"}, {1, "raft.do 2 6 del a b", ":1"});
}
END_TEST

START_TEST(raft_do__acknowledged_and_forgotten)
{
    TOLD({1, "raft.session open", ":2"}, {1, "raft.do 2 1 incr a", ":1"},
         {1, "raft.do 2 4 incr a", ":2"}, {1, "raft.session keepalive 2 acked 3", "+OK"},
         {1, "raft.do 2 1 incr a", FORGOTTEN("3", "1")},
         {1, "raft.do 2 2 incr a", FORGOTTEN("3", "2")}, {1, "raft.do 2 4 incr a", ":2"},
         {1, "raft.do 2 5 incr a", ":3"}, {1, "raft.session keepalive 2", "+OK"},
         {1, "raft.do 2 4 incr a", ":2"}, {1, "get a", "$1 3"});
}
END_TEST

/* So that the same serial can be used for what was meant. */
START_TEST(raft_do__refused_and_not_counted)
{
    TOLD({1, "raft.session open", ":2"}, {1, "raft.do 2 1 get a", NO_WRITE},
         {1, "raft.do 2 1 nothing a", NO_WRITE}, {1, "raft.do 2 1 raft.do 2 2 incr a", NO_WRITE},
         {1, "raft.do 2 1 raft.session open", NO_WRITE},
         {1, "raft.do 2 1 incr a b", "-ERR wrong number of arguments for 'incr' command"},
         {1, "raft.do 2 1 set a", "-ERR wrong number of arguments for 'set' command"},
         {1, "raft.do 2 0 incr a",
          "-ERR RAFT.DO needs a session ID and a sequence number, both positive integers"},
         {1, "raft.do 2 1 incr a", ":1"}, {1, "raft.do 2 2 flushall", "+OK"}, {1, "get a", "_"});
}
END_TEST

START_TEST(raft_session__ends_when_it_is_not_used)
{
    TOLD({1000, "raft.session open ttl 100", ":2"}, {1099, "raft.do 2 1 incr a", ":1"},
         {1198, "raft.do 2 1 incr a", ":1"}, {1297, "raft.session keepalive 2", "+OK"},
         {1396, "raft.do 2 2 incr a", ":2"}, {1496, "raft.do 2 2 incr a", GONE_SERIAL("2", "2")},
         {1497, "raft.session keepalive 2", GONE("2")}, {1497, "get a", "$1 2"});
}
END_TEST

START_TEST(raft_session__closed_or_never_there)
{
    TOLD({1, "raft.session open", ":2"}, {1, "raft.do 2 1 incr a", ":1"},
         {1, "raft.session close 2", "+OK"}, {1, "raft.session close 2", GONE("2")},
         {1, "raft.do 2 1 incr a", GONE_SERIAL("2", "1")},
         {1, "raft.do 99 3 incr a", GONE_SERIAL("99", "3")}, {1, "get a", "$1 1"});
}
END_TEST

START_TEST(raft_session__syntax)
{
    static const char *const wrong[] = {
        "raft.session none",          "raft.session open ttl",
        "raft.session open ttl 0",    "raft.session open for 5",
        "raft.session keepalive",     "raft.session keepalive x",
        "raft.session keepalive 2 3", "raft.session close",
        "raft.session close 2 3 4",   "raft.session close -2",
        "raft.session open 5",        "raft.session list 5",
        "raft.session list after",    "raft.session keepalive 2 acked"};
    struct machine *machine = create();
    u64 empty = machine->ops->digest(machine);
    for (u32 i = 0; i < ARRAY_LENGTH(wrong); i++) {
        const char *answer = tell(machine, 1, wrong[i]);
        ck_assert_msg(strncmp(answer, "-ERR syntax error: RAFT.SESSION", 31) == 0, "%s: %s",
                      wrong[i], answer);
    }
    ck_assert_str_eq(tell(machine, 1, "raft.session open ttl 86400001"),
                     "-ERR session TTL must be at most 86400000 milliseconds (one day)");
    ck_assert_uint_eq(machine->ops->digest(machine), empty);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(raft_session__list_in_pages)
{
    struct machine *machine = create();
    ck_assert_str_eq(tell(machine, 1, "raft.session list"), "*0");
    tell(machine, 1, "raft.session open ttl 5000"); /* number 3 */
    tell(machine, 2001, "raft.do 3 7 incr a");
    tell(machine, 2001, "raft.session keepalive 3 acked 4");
    ck_assert_str_eq(tell(machine, 3001, "raft.session list"),
                     "*1 *14 $7 session :3 $6 ttl-ms :5000 $10 ends-in-ms :4000 "
                     "$15 forgotten-up-to :4 $7 answers :1 $4 keys :0 $4 user $0 ");
    for (u32 i = 0; i < 150; i++)
        tell(machine, 3001, "raft.session open");
    struct buffer answer;
    buffer_init(&answer);
    struct kv_argument arguments[] = {{(const u8 *)"list", 4}, {(const u8 *)"after", 5}, {0}};
    run_arguments(machine, KV_RAFT_SESSION, arguments, 1, &answer);
    ck_assert_mem_eq(answer.data, "*100\r\n", 6);
    arguments[2] = (struct kv_argument){(const u8 *)"106", 3}; /* 7 to 156 were opened */
    buffer_clear(&answer);
    run_arguments(machine, KV_RAFT_SESSION, arguments, 3, &answer);
    ck_assert_mem_eq(answer.data, "*50\r\n", 5);
    buffer_deinit(&answer);
    machine->ops->destroy(machine);
}
END_TEST

/* Ended by entries without a command, too, and only as many at once as cost little. */
START_TEST(pass_time__ends_what_is_due_in_helpings)
{
    struct machine *machine = create();
    u64 empty = machine->ops->digest(machine);
    ck_assert_uint_eq(machine->ops->due_ns(machine), 0);
    for (u32 i = 0; i < 40; i++)
        tell(machine, 10, "raft.session open ttl 50");
    tell(machine, 10, "raft.session open ttl 40");
    ck_assert_uint_eq(machine->ops->due_ns(machine), 50 * NS_PER_MS);
    u32 ticks = 0;
    while (machine->ops->due_ns(machine) != 0) {
        struct machine_context now = context;
        now.time_ns = 60 * NS_PER_MS;
        machine->ops->pass_time(machine, &now);
        ck_assert_uint_lt(ticks++, 10);
    }
    ck_assert_uint_eq(ticks, 3); /* 16 each */
    ck_assert_uint_eq(machine->ops->digest(machine), empty);
    machine->ops->destroy(machine);
}
END_TEST

/* One that is due, but has not been ended yet, lives on when it is used: on all servers alike. */
START_TEST(raft_do__due_and_not_yet_ended)
{
    struct machine *machine = create();
    for (u32 i = 0; i < 17; i++)
        tell(machine, 10, "raft.session open ttl 50");
    ck_assert_str_eq(tell(machine, 60, "raft.do 18 1 incr a"), ":1");
    ck_assert_str_eq(tell(machine, 100, "raft.do 18 1 incr a"), ":1");
    ck_assert_str_eq(tell(machine, 100, "raft.do 17 1 incr a"), GONE_SERIAL("17", "1"));
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(raft_session__nothing_while_there_are_older_servers)
{
    struct machine *machine = create();
    u64 empty = machine->ops->digest(machine);
    context.level = FEATURE_LIVES - 1;
    ck_assert_int_eq(tell(machine, 1, "raft.session open")[0], '-');
    ck_assert_int_eq(tell(machine, 1, "raft.do 2 1 incr a")[0], '-');
    ck_assert_uint_eq(machine->ops->digest(machine), empty);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(raft_do__answer_too_large_to_be_kept)
{
    struct machine *machine = create();
    enum { SIZE = KV_ANSWER_BYTES_MAX };
    u8 *value = memory_alloc_zero(1, SIZE);
    struct kv_argument arguments[] = {{(const u8 *)"a", 1}, {value, SIZE}};
    run_arguments(machine, KV_SET, arguments, 2, NULL);
    tell(machine, 1, "raft.session open");
    struct kv_argument get[] = {{(const u8 *)"2", 1},
                                {(const u8 *)"1", 1},
                                {(const u8 *)"getdel", 6},
                                {(const u8 *)"a", 1}};
    struct buffer answer;
    buffer_init(&answer);
    run_arguments(machine, KV_RAFT_DO, get, 4, &answer);
    ck_assert_uint_gt(answer.size, SIZE);
    buffer_deinit(&answer);
    ck_assert_str_eq(
        tell(machine, 1, "raft.do 2 1 getdel a"),
        "-EXECUTED sequence number 1 was executed, but its reply was too large to cache");
    memory_free(value);
    machine->ops->destroy(machine);
}
END_TEST

/* Two machines, of which one has somebody waiting and the other nobody. */
START_TEST(raft_do__kept_whether_or_not_anybody_waits)
{
    struct machine *one = create();
    struct machine *other = kv_create();
    struct rng rng;
    rng_init(&rng, 3);
    struct buffer answer;
    buffer_init(&answer);
    u32 executed = 0;
    u32 numbers[8] = {0}; /* of sessions that were opened */
    for (u32 round = 0; round < 20000; round++) {
        char words[4][16] = {"", "", "incr", "n"};
        u32 count = 4;
        enum kv_command command = KV_RAFT_DO;
        u64 which = rng_range(&rng, 0, ARRAY_LENGTH(numbers) - 1);
        snprintf(words[0], sizeof(words[0]), "%u", numbers[which]);
        snprintf(words[1], sizeof(words[1]), "%u", (u32)rng_range(&rng, 1, 500));
        if (rng_chance(&rng, 1, 100)) {
            command = KV_RAFT_SESSION;
            count = rng_chance(&rng, 1, 4) ? 2 : 1;
            memcpy(words[1], words[0], sizeof(words[0]));
            (void)snprintf(words[0], sizeof(words[0]), "%s", count == 2 ? "close" : "open");
        }
        struct kv_argument arguments[4];
        for (u32 i = 0; i < 4; i++)
            arguments[i] = (struct kv_argument){(const u8 *)words[i], (u32)strlen(words[i])};
        context.id.index = round + 2;
        context.time_ns += NS_PER_MS;
        buffer_clear(&answer);
        run_arguments(one, command, arguments, count, &answer);
        run_arguments(other, command, arguments, count, NULL);
        ck_assert_uint_eq(one->ops->digest(one), other->ops->digest(other));
        executed += command == KV_RAFT_DO && answer.data[0] == ':';
        if (command == KV_RAFT_SESSION && count == 1)
            numbers[which] = round + 2;
    }
    ck_assert_uint_gt(executed, 1000);
    buffer_deinit(&answer);
    one->ops->destroy(one);
    other->ops->destroy(other);
}
END_TEST

/* A server that gets a snapshot does what the others do with all that comes again. */
START_TEST(raft_do__first_answer_behind_a_snapshot)
{
    struct machine *machine = create();
    tell(machine, 10, "raft.session open ttl 50"); /* number 2 */
    tell(machine, 10, "raft.session open ttl 50");
    ck_assert_str_eq(tell(machine, 20, "raft.do 2 1 incr a"), ":1");
    ck_assert_str_eq(tell(machine, 20, "raft.do 2 3 incr a"), ":2");
    struct buffer state;
    buffer_init(&state);
    machine->ops->snapshot_begin(machine);
    ck_assert_str_eq(tell(machine, 20, "raft.do 2 4 incr a"), ":3"); /* not in it */
    take_rest(machine, 7, &state);
    struct machine *other = restored(state.data, state.size, 5);
    ck_assert_ptr_nonnull(other);
    ck_assert_uint_eq(other->ops->due_ns(other), 60 * NS_PER_MS);
    ck_assert_str_eq(tell(other, 30, "raft.do 2 1 incr a"), ":1");
    ck_assert_str_eq(tell(other, 30, "raft.do 2 4 incr a"), ":3");
    ck_assert_str_eq(tell(other, 30, "raft.do 2 3 incr a"), ":2");
    ck_assert_str_eq(tell(other, 60, "raft.do 3 1 incr a"), GONE_SERIAL("3", "1"));
    ck_assert_str_eq(tell(other, 79, "raft.do 2 4 incr a"), ":3");
    ck_assert_str_eq(run(other, "get a"), "$1 3");
    buffer_deinit(&state);
    other->ops->destroy(other);
    machine->ops->destroy(machine);
}
END_TEST

/* The wall clock is turned into log time by the server that takes the command, here as elsewhere.
 */
START_TEST(kv_command_time__within_raft_do)
{
    const struct kv_argument arguments[] = {{(const u8 *)"2", 1},        {(const u8 *)"7", 1},
                                            {(const u8 *)"expireat", 8}, {(const u8 *)"a", 1},
                                            {(const u8 *)"100", 3},      {(const u8 *)"nx", 2}};
    struct kv_timed timed;
    const struct kv_command_info *info = kv_command_info(KV_RAFT_DO);
    kv_command_time(info, arguments, 6, 40000, &timed);
    static const char *const expected[] = {"2", "7", "pexpire", "a", "60000", "nx"};
    ck_assert_ptr_eq(timed.info, info);
    ck_assert_uint_eq(timed.count, ARRAY_LENGTH(expected));
    for (u32 i = 0; i < timed.count; i++) {
        ck_assert_uint_eq(timed.arguments[i].size, strlen(expected[i]));
        ck_assert_mem_eq(timed.arguments[i].data, expected[i], strlen(expected[i]));
    }
    const struct kv_argument plain[] = {
        {(const u8 *)"2", 1}, {(const u8 *)"7", 1}, {(const u8 *)"incr", 4}, {(const u8 *)"a", 1}};
    kv_command_time(info, plain, 4, 40000, &timed);
    ck_assert_ptr_eq(timed.info, info);
    ck_assert_ptr_eq(timed.arguments, plain);
    ck_assert_uint_eq(timed.count, 4);
}
END_TEST

/* One that could name a time, and does not: all of its words stay, the session's number first. */
START_TEST(kv_command_time__within_raft_do_without_a_time)
{
    static const char *const words[][6] = {{"2", "7", "set", "a", "1", "nx"},
                                           {"2", "7", "set", "a", "1", "get"},
                                           {"2", "7", "getex", "a", "persist", ""},
                                           {"2", "7", "set", "a", "1", "wrong"}};
    const struct kv_command_info *info = kv_command_info(KV_RAFT_DO);
    for (u32 i = 0; i < ARRAY_LENGTH(words); i++) {
        struct kv_argument arguments[6];
        struct kv_timed timed;
        for (u32 n = 0; n < 6; n++)
            arguments[n] = (struct kv_argument){(const u8 *)words[i][n], (u32)strlen(words[i][n])};
        u32 count = arguments[5].size == 0 ? 5 : 6;
        kv_command_time(info, arguments, count, 40000, &timed);
        ck_assert_ptr_eq(timed.info, info);
        ck_assert_ptr_eq(timed.arguments, arguments);
        ck_assert_uint_eq(timed.count, count);
    }
}
END_TEST

/* ---- RAFT.BIND ---- */

START_TEST(raft_bind__keys_go_with_their_session)
{
    TOLD({10, "raft.session open ttl 100", ":2"}, {10, "mset a 1 b 2 c 3 d 4 e 5 f 6", "+OK"},
         {10, "raft.bind a 2", ":1"}, {10, "raft.bind a 2", ":1"}, {10, "raft.bind b 2", ":1"},
         {10, "raft.bind c 2", ":1"}, {10, "raft.bind d 2", ":1"}, {10, "raft.bind e 2", ":1"},
         {10, "raft.bind none 2", ":0"}, {10, "raft.bind a 3", GONE("3")},
         {10, "raft.bind a x", "-ERR RAFT.BIND key session: the session is a number of 1 and up"},
         {60, "pttl a", ":50"}, {60, "raft.session keepalive 2", "+OK"}, {60, "pttl a", ":100"},
         /* As with a due time: changed it stays, set anew or given another time it does not. */
         {60, "incr a", ":2"}, {60, "set b 3 keepttl", "+OK"}, {60, "set c 4", "+OK"},
         {60, "persist d", ":1"}, {60, "pexpire e 1000", ":1"}, {60, "rename b g", "+OK"},
         {60, "copy a h", ":1"}, {60, "ttl h", ":-1"}, {160, "del none", ":0"},
         {160, "mget a b c d e f g h", "*8 _ _ $1 4 $1 4 $1 5 $1 6 _ $1 2"}, {160, "dbsize", ":5"});
}
END_TEST

START_TEST(raft_bind__session_closed_and_all_flushed)
{
    TOLD({1, "raft.session open", ":2"}, {1, "mset a 1 b 2", "+OK"}, {1, "raft.bind a 2", ":1"},
         {1, "raft.do 2 1 raft.bind b 2", ":1"}, {1, "flushall", "+OK"}, {1, "mset a 1 b 2", "+OK"},
         {1, "raft.bind b 2", ":1"}, {1, "raft.session open", ":9"}, {1, "raft.bind b 9", ":1"},
         {1, "raft.session close 2", "+OK"}, {1, "mget a b", "*2 $1 1 $1 2"},
         {1, "raft.session close 9", "+OK"}, {1, "mget a b", "*2 $1 1 _"});
}
END_TEST

START_TEST(raft_bind__no_more_than_end_with_one_entry)
{
    struct machine *machine = create();
    tell(machine, 1, "raft.session open");
    char text[64];
    for (u32 i = 0; i <= KV_BOUND_KEYS_MAX; i++) {
        snprintf(text, sizeof(text), "set k%u x", i);
        tell(machine, 1, text);
        snprintf(text, sizeof(text), "raft.bind k%u 2", i);
        ck_assert_str_eq(
            tell(machine, 1, text),
            i < KV_BOUND_KEYS_MAX ? ":1" : "-ERR session 2 has 256 keys, and may have no more");
    }
    ck_assert_str_eq(tell(machine, 1, "raft.bind k7 2"), ":1"); /* it is already */
    tell(machine, 1, "del k7");
    ck_assert_str_eq(tell(machine, 1, "raft.bind k256 2"), ":1");
    tell(machine, 1, "raft.session close 2");
    ck_assert_str_eq(tell(machine, 1, "dbsize"), ":0");
    machine->ops->destroy(machine);
}
END_TEST

/* What can happen to a bound key. */
static void random_command(struct rng *rng, const u32 *sessions, char text[64])
{
    static const char *const forms[] = {
        "raft.bind k%u %u", "raft.bind k%u %u", "raft.bind k%u %u", "set k%u %u",
        "set k%u %u",       "incr k%u",         "del k%u",          "persist k%u",
        "pexpire k%u %u",   "rename k%u k%u",   "copy k%u k%u",     "set k%u %u keepttl",
        "append k%u %u",    "getdel k%u"};
    u64 form = rng_range(rng, 0, ARRAY_LENGTH(forms) - 1);
    u32 key = (u32)rng_range(rng, 0, 29);
    u32 second = form < 3 ? sessions[rng_range(rng, 0, 3)] : (u32)rng_range(rng, 0, 29);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    snprintf(text, 64, forms[form], key, second);
#pragma GCC diagnostic pop
}

/* Two machines are told the same, one of which is taken and restored all the time, in the middle of
 * other commands. */
START_TEST(raft_bind__random_commands_and_snapshots)
{
    struct machine *one = create();
    struct machine *other = kv_create();
    struct rng rng;
    rng_init(&rng, 11);
    u32 sessions[4] = {0};
    u64 ended = 0;
    for (u32 round = 0; round < 30000; round++) {
        char text[64];
        context.id.index++;
        context.time_ns += rng_range(&rng, 0, 2) * NS_PER_MS;
        u64 which = rng_range(&rng, 0, 3);
        if (rng_chance(&rng, 1, 50)) {
            snprintf(text, sizeof(text), "raft.session open ttl 40");
            sessions[which] = (u32)context.id.index;
        } else if (rng_chance(&rng, 1, 100)) {
            snprintf(text, sizeof(text), "raft.session close %u", sessions[which] + 1);
        } else if (rng_chance(&rng, 1, 1000)) {
            snprintf(text, sizeof(text), "flushall");
        } else {
            random_command(&rng, sessions, text);
        }
        u64 keys = kv_key_count(one);
        char answer[256];
        snprintf(answer, sizeof(answer), "%s", run(one, text));
        ck_assert_str_eq(run(other, text), answer);
        ended += kv_key_count(one) + 1 < keys;
        ck_assert_uint_eq(one->ops->digest(one), other->ops->digest(other));
        if (round % 100 != 0)
            continue;
        struct buffer state;
        buffer_init(&state);
        take_state(other, 100, &state);
        other->ops->destroy(other);
        other = restored(state.data, state.size, 50);
        ck_assert_ptr_nonnull(other);
        ck_assert_uint_eq(one->ops->digest(one), other->ops->digest(other));
        buffer_deinit(&state);
    }
    ck_assert_uint_gt(ended, 100);
    one->ops->destroy(one);
    other->ops->destroy(other);
}
END_TEST

UNIT_MAIN("kv_execute_sessions")
