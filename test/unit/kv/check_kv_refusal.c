/* check_kv_refusal.c - a refused command undoes its entry, on every server alike. */
#include <stdio.h>

#include "common/rng.h"
#include "common/value.h"
#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_snapshot_unit.h"

static const struct kv_limits ample = {64 * KIB, 8 * MIB, 16 * MIB};
static const struct kv_limits tight = {32, 200, 1000};
static struct buffer watched;
static u32 messages;
static u32 command_steps;
static u32 memory_bytes;

/* The first builds replies. The second does not, and has its keys in other tables. */
static struct machine *servers[2];

static void count_message(void *unused, const struct kv_message *message)
{
    (void)unused, (void)message;
    messages++;
}

static struct machine *create_store(u64 seed)
{
    static struct kv_view view = {.publish = count_message};
    struct machine *store = kv_create();
    store->ops->set_seed(store, seed);
    kv_show(store, &view);
    return store;
}

static void start(u32 level)
{
    context.level = level;
    memory_bytes = 8 * MIB;
    command_steps = KV_BUDGET_WORK_MAX / KV_VISIT_WORK;
    for (u32 i = 0; i < 2; i++)
        servers[i] = create_store(11 + i);
}

static void stop(void)
{
    for (u32 i = 0; i < 2; i++)
        servers[i]->ops->destroy(servers[i]);
}

static u64 digest(const struct machine *store)
{
    return store->ops->digest(store);
}

/* In a word, '~' is a space, and "a#5" is five times 'a'. */
static struct kv_argument expand(const char *word, struct buffer *to)
{
    while (*word != '\0') {
        const char *letter = *word == '~' ? " " : word;
        char *end = NULL;
        u64 times = word[1] == '#' ? strtoull(word + 2, &end, 10) : 1;
        word = end != NULL ? end : word + 1;
        memset(buffer_reserve(to, times), *letter, times);
        to->size += times;
    }
    return (struct kv_argument){to->data, (u32)to->size};
}

static void add_command(struct buffer *commands, const struct kv_limits *sizes, char *line)
{
    struct buffer words[ARGUMENTS_MAX] = {0};
    struct kv_argument arguments[ARGUMENTS_MAX];
    u32 count = 0;
    char *rest = NULL;
    const char *name = strtok_r(line, " ", &rest);
    for (char *word; (word = strtok_r(NULL, " ", &rest)) != NULL; count++)
        arguments[count] = expand(word, &words[count]);
    const struct kv_command_info *info = kv_command_find((const u8 *)name, strlen(name));
    ck_assert_msg(info != NULL, "%s", name);
    u32 steps = (info->flags & KV_SCRIPTING) != 0 ? 1000000 : command_steps;
    const struct kv_origin origin = {
        .extended = true,
        .wall_us = 5000000,
        .script = {sizes->key_bytes_max, sizes->answer_bytes_max, steps, memory_bytes}};
    kv_transaction_add_from(commands, sizes, &origin, info->command, arguments, count);
    for (u32 i = 0; i < count; i++)
        buffer_deinit(&words[i]);
}

/* A text with a ';' is a transaction. */
static struct buffer encode(const struct kv_limits *sizes, const char *text)
{
    struct buffer copy = {0};
    struct buffer commands = {0};
    struct buffer entry = {0};
    char *rest = NULL;
    buffer_append(&copy, text, strlen(text) + 1);
    for (char *line = (char *)copy.data; (line = strtok_r(line, ";", &rest)) != NULL; line = NULL)
        add_command(&commands, sizes, line);
    ASSERT(commands.data != NULL);
    if (strchr(text, ';') == NULL) {
        buffer_append(&entry, commands.data + sizeof(u32), commands.size - sizeof(u32));
    } else {
        size_t size = kv_transaction_size(&watched, &commands);
        kv_transaction_encode(sizes, &watched, &commands, buffer_reserve(&entry, size));
        entry.size = size;
    }
    buffer_deinit(&commands);
    buffer_deinit(&copy);
    return entry;
}

static void apply_at(struct machine *store, const struct kv_limits *sizes, const char *text,
                     struct buffer *reply)
{
    struct buffer entry = encode(sizes, text);
    store->ops->apply(store, &context, entry.data, entry.size, reply);
    buffer_deinit(&entry);
}

/* Applies a new entry at both servers, and returns the reply. */
static const char *apply(const struct kv_limits *sizes, const char *text)
{
    static struct buffer reply;
    context.id.index++;
    context.time_ns += NS_PER_MS;
    buffer_clear(&reply);
    apply_at(servers[0], sizes, text, &reply);
    apply_at(servers[1], sizes, text, NULL);
    ck_assert_msg(value_is_whole(reply.data, reply.size), "%.200s", text);
    ck_assert_msg(digest(servers[0]) == digest(servers[1]), "diverged: %.200s", text);
    reply.data[reply.size - 2] = '\0';
    return (const char *)reply.data;
}

static bool is_abort(const char *reply)
{
    return reply[0] == '-' && strstr(reply, "; nothing in this ") != NULL;
}

static void assert_undone(const struct kv_limits *sizes, const char *text)
{
    u64 before = digest(servers[0]);
    messages = 0;
    const char *reply = apply(sizes, text);
    ck_assert_msg(is_abort(reply), "%.200s: %.200s", text, reply);
    ck_assert_msg(digest(servers[0]) == before && messages == 0, "not undone: %.200s", text);
}

/* Applies a transaction of `head`, so many times `body` with a counter for its "%u", and `tail`. */
static const char *apply_repeated(const char *head, const char *body, u32 times, const char *tail)
{
    struct buffer text = {0};
    buffer_append_string(&text, head);
    int before = (int)strcspn(body, "%");
    for (u32 i = 0; i < times; i++)
        buffer_append_format(&text, "%.*s%u%s", before, body, i, body + before + 2);
    buffer_append(&text, tail, strlen(tail) + 1);
    const char *reply = apply(&ample, (const char *)text.data);
    buffer_deinit(&text);
    return reply;
}

static void fill(void)
{
    (void)apply(&ample, "set job 1;set big x#600;rpush list a#600 b#600;hset hash f x#600 g x#600;"
                        "sadd set a#600 b#600;zadd zset 1 a#600 2 b#600;"
                        "xadd stream 1-1 f x#600;xadd stream 2-1 f x#600;"
                        "set k#600 1;set l#600 1;sadd slow a#9000");
}

static const char *const refused_commands[] = {
    "lrange list 0 -1",
    "lpop list 2",
    "hgetall hash",
    "hmget hash f g",
    "smembers set",
    "spop set 2",
    "sunion set set",
    "srandmember set -9999999",
    "zrange zset 0 -1",
    "zpopmin zset 2",
    "xrange stream - +",
    "mget big big",
    "append big x",
    "setrange job 999 x",
    "setbit job 9999 1",
    "bitfield job set u8 0 1 incrby u8 9999 1",
    "incrbyfloat float 1e300",
    "keys *",
    "sscan slow 0 match *a#4000x",
    "get big;get big",
    "get big;set big x get",
    "get big;set big x xx xx xx xx xx xx xx get",
    "copy big one;copy big other",
    "get big;lindex list 0",
    "hget hash f;rpop list",
    "get big;scan 0",
    "get big;randomkey",
    "get big;keys k*",
    "get big;get job;get job;get job;get job;raft.scan 0 k"};

START_TEST(transaction__every_refusal_undoes_it)
{
    start(FEATURE_NEWEST);
    fill();
    for (size_t i = 0; i < ARRAY_LENGTH(refused_commands); i++) {
        char text[256];
        const char *command = refused_commands[i];
        (void)snprintf(text, sizeof(text), "%s;del job", command);
        assert_undone(&tight, text);
        (void)snprintf(text, sizeof(text), "incr count;raft.publish c m;%s;flushall", command);
        assert_undone(&tight, text);
    }
    stop();
}
END_TEST

START_TEST(transaction__budgets_of_work_undo_it)
{
    start(FEATURE_NEWEST);
    fill();
    u64 before = digest(servers[0]);
    ck_assert(is_abort(apply_repeated("del job;", "incrbyfloat sum 1e4900;exists %u;", 100, "")));
    ck_assert(is_abort(apply_repeated("", "flushall;set %u 1;", 1025, "get job")));
    ck_assert(is_abort(apply_repeated("del job;", "keys x%u;", 10000, "")));
    ck_assert(is_abort(apply_repeated("del job;", "scan %u;", 10000, "")));
    assert_undone(&ample, "del job;scan 0 match ?#20000");
    ck_assert_uint_eq(digest(servers[0]), before);
    stop();
}
END_TEST

static void assert_refused(const char *text, const char *setting)
{
    u64 before = digest(servers[0]);
    const char *reply = apply(&ample, text);
    ck_assert_msg(reply[0] == '-' && strstr(reply, setting) != NULL, "%.200s: %.200s", text, reply);
    ck_assert_msg(digest(servers[0]) == before, "not undone: %.200s", text);
}

static void fill_collections(void)
{
    (void)apply_repeated("", "zadd z 1 m#200:%u;", 10000, "");
    (void)apply_repeated("", "sadd s m#200:%u;", 10000, "");
}

START_TEST(budget__its_errors_name_the_setting_that_lifts_them)
{
    static const char *const costly[] = {"zunionstore d 2 z s",   "zinterstore d 2 z s",
                                         "zdiffstore d 2 z none", "zrangestore d z 0 -1",
                                         "sunionstore d s s",     "sinterstore d s s",
                                         "sdiffstore d s none",   "bitop not d bits",
                                         "srandmember s -30000;", "sort s alpha store d"};
    start(FEATURE_NEWEST);
    fill_collections();
    (void)apply(&ample, "setbit bits 9999999 1");
    for (size_t i = 0; i < ARRAY_LENGTH(costly); i++) {
        command_steps = 10000;
        assert_refused(costly[i], "command-max-steps (10000)");
        command_steps = KV_STEPS_LEAST;
        memory_bytes = MIB;
        assert_refused(costly[i], "command-max-memory (1048576)");
        memory_bytes = 8 * MIB;
        ck_assert_msg(apply(&ample, costly[i])[0] != '-', "%s", costly[i]);
    }
    memory_bytes = MIB;
    assert_refused("eval redis.pcall('sunionstore','e','s') 0", "script-max-memory (1048576)");
    stop();
}
END_TEST

START_TEST(budget__arguments_are_charged)
{
    start(FEATURE_NEWEST);
    command_steps = 3 * 16;
    ck_assert_str_eq(apply(&ample, "sadd s a b"), ":2");
    assert_refused("sadd s c d e", "command-max-steps");
    assert_refused("incr a;incr b", "nothing in this transaction was executed");
    stop();
}
END_TEST

START_TEST(budget__scripts_and_commands_share_it)
{
    start(FEATURE_NEWEST);
    fill_collections();
    command_steps += 1000000; /* as much as a transaction with a script has */
    const char *loop = "eval for~i=1,600000~do~end 0;";
    ck_assert_int_eq(apply(&ample, loop)[0], '*');
    ck_assert_int_eq(apply_repeated("", "zintercard 2 z s limit 9999%u;", 21, "")[0], '*');
    ck_assert(is_abort(apply_repeated(loop, "zintercard 2 z s limit 9999%u;", 21, "")));
    ck_assert(is_abort(apply_repeated("", "zintercard 2 z s limit 9999%u;", 21, loop)));
    stop();
}
END_TEST

/* The journal keeps the old leaves of a collection, however few bytes are written. */
START_TEST(budget__undo_copies_count_as_memory)
{
    start(FEATURE_NEWEST);
    fill_collections();
    memory_bytes = MIB;
    const char *text = "eval for~i=1,1100~do~redis.call('sadd','s',i)~end 0";
    assert_refused(text, "script-max-memory");
    ck_assert(is_abort(apply_repeated("", "sadd s %u;", 1100, "lrange none 0 -1")));
    (void)apply(&ample, "del s");
    ck_assert_int_ne(apply(&ample, text)[0], '-');
    stop();
}
END_TEST

/* The journal keeps what APPEND replaces, however few bytes it adds. */
START_TEST(budget__appends_count_what_the_journal_keeps)
{
    start(FEATURE_NEWEST);
    (void)apply(&ample, "set small x#4000");
    (void)apply_repeated("", "set large%u x#100000;", 20, "");
    memory_bytes = MIB;
    ck_assert(is_abort(apply_repeated("", "append small x#0;exists %u;", 300, "")));
    ck_assert(is_abort(apply_repeated("", "append large%u x;", 20, "")));
    assert_refused("eval for~i=0,19~do~redis.call('append','large'..i,'x')~end 0",
                   "script-max-memory");
    assert_refused("eval local~s=('x'):rep(9000)~for~i=1,80~do~redis.call('append','new',s)~end 0",
                   "script-max-memory");
    ck_assert_int_eq(apply_repeated("", "append large0 %u;", 1000, "")[0], '*');
    stop();
}
END_TEST

START_TEST(budget__a_transaction_may_have_more_commands_than_before)
{
    start(FEATURE_NEWEST);
    ck_assert_int_eq(apply_repeated("", "exists %u;", KV_TRANSACTION_COMMANDS_MAX + 1, "")[0], '*');
    stop();
}
END_TEST

static void set_quota(struct quota quota)
{
    for (u32 i = 0; i < 2; i++)
        servers[i]->ops->set_quota(servers[i], &context, &quota);
}

START_TEST(quota__a_full_queue_drains)
{
    static const char *const moves[] = {"lmove q r left right",
                                        "blmove q r left right 0",
                                        "rpoplpush q r",
                                        "brpoplpush q r 0",
                                        "smove s t a",
                                        "lmove q r left right;lrem r 1 x",
                                        "eval return~redis.call('rpoplpush','q','r') 0",
                                        "lmove q new left right;eval return~1 0"};
    for (u32 run = 0; run < 4; run++) {
        start(run < 2 ? FEATURE_LIBRARIES : FEATURE_REFUSALS);
        (void)apply(&ample, "rpush q 1 2 3 4 5 6 x#9000 7 8;sadd s a");
        const struct quota quotas[] = {{.derived_bytes = 1000}, {.disk_bytes = 1000}};
        set_quota(quotas[run % 2]);
        for (size_t i = 0; i < ARRAY_LENGTH(moves); i++)
            ck_assert_msg((apply(&ample, moves[i])[0] == '-') == (run < 2), "%u: %s", run,
                          moves[i]);
        ck_assert_int_eq(apply(&ample, "lmove q r left right;rpush q 9")[0], '-');
        stop();
    }
    struct buffer entry = encode(&ample, moves[5]);
    ck_assert(!kv_can_grow(entry.data, entry.size));
    buffer_deinit(&entry);
}
END_TEST

static u64 used_bytes(void)
{
    return servers[0]->ops->usage(servers[0]).used_bytes;
}

START_TEST(quota__moves_cannot_create_keys_without_limit)
{
    char text[64];
    u32 moved = 0;
    start(FEATURE_NEWEST);
    (void)apply_repeated("", "rpush q %u;", 20000, "");
    set_quota((struct quota){.derived_bytes = 240000});
    do
        (void)snprintf(text, sizeof(text), "rpoplpush q k#1000:%u", moved++);
    while (apply(&ample, text)[0] == '$');
    ck_assert_uint_gt(moved, 1000);
    ck_assert_uint_lt(used_bytes(), 5 * MIB / 2);
    stop();
}
END_TEST

/* A job is a key and an element of a list. A worker locks it before it deletes it. */
START_TEST(quota__consumers_drain_however_far_it_is_exceeded)
{
    static const char take[] = "eval return~redis.call('set','lock'..redis.call('rpoplpush',"
                               "'wait','active'),('x'):rep(500)) 0";
    static const char finish[] = "eval local~id=redis.call('rpop','active')~"
                                 "return~redis.call('del','job'..id,'lock'..id) 0";
    const struct quota quotas[] = {{.derived_bytes = 1000}, {.disk_bytes = 1000}};
    for (size_t i = 0; i < ARRAY_LENGTH(quotas); i++) {
        start(FEATURE_NEWEST);
        (void)apply_repeated("", "set job%u x#100;", 4000, "");
        (void)apply_repeated("", "rpush wait %u;", 4000, "");
        set_quota(quotas[i]);
        for (u32 job = 0; job < 4000; job++) {
            ck_assert_str_eq(apply(&ample, take), "+OK");
            ck_assert_str_eq(apply(&ample, finish), ":2");
        }
        ck_assert_uint_eq(used_bytes(), 0);
        stop();
    }
}
END_TEST

START_TEST(quota__the_overdraft_is_bounded_and_only_for_consumers)
{
    static const char keep[] = "eval redis.call('lpop',KEYS[1])~"
                               "return~redis.call('rpush','results',('x'):rep(300000)) 1 %s";
    char keeps[sizeof(keep) + 8];
    start(FEATURE_NEWEST);
    (void)apply(&ample, "rpush q 1 2 3 4 5 6 7 x#9000;xadd s 1 f v;xadd s 2 f v;xadd s 3 f v;"
                        "xgroup create s g 0");
    set_quota((struct quota){.configured_bytes = 1000});
    (void)snprintf(keeps, sizeof(keeps), keep, "empty");
    ck_assert_mem_eq(apply(&ample, keeps), "-OOM", 4);
    (void)snprintf(keeps, sizeof(keeps), keep, "q");
    for (u32 i = 0; i < 3; i++)
        ck_assert_int_eq(apply(&ample, keeps)[0], ':');

    struct buffer state = {0};
    take_state(servers[1], KIB, &state);
    servers[1]->ops->destroy(servers[1]);
    servers[1] = restored(state.data, state.size, KIB);
    buffer_deinit(&state);
    assert_undone(&ample, keeps);
    (void)apply(&ample, "lpop results");
    ck_assert_str_eq(apply(&ample, keeps), ":3");

    /* Moves use up the rest. Then a known consumer still gets one batch at a time. */
    ck_assert_ptr_nonnull(strstr(apply(&ample, "xreadgroup group g c count 1 streams s >"), "-0"));
    ck_assert_int_eq(apply(&ample, "lmove q k#60000 left left;lmove q l#60000 left left;"
                                   "lmove q m#60000 left left;lmove q n#60000 left left")[0],
                     '*');
    ck_assert_mem_eq(apply(&ample, "xreadgroup group g d count 1 streams s >"), "-OOM", 4);
    ck_assert_mem_eq(apply(&ample, "xclaim s g d 0 1"), "-OOM", 4);
    ck_assert_mem_eq(apply(&ample, "xreadgroup group g c count 1 streams s >"), "-OOM", 4);
    ck_assert_str_eq(apply(&ample, "xack s g 1"), ":1");
    ck_assert_ptr_nonnull(strstr(apply(&ample, "xreadgroup group g c count 1 streams s >"), "-0"));
    stop();
}
END_TEST

/* A follower could not return a larger reply, although the transaction was executed. */
START_TEST(transaction__all_its_replies_share_one_limit)
{
    start(FEATURE_NEWEST);
    fill();
    assert_undone(&tight, "getdel big;eval return~('x'):rep(600) 0");
    assert_undone(&tight, "eval return~('x'):rep(600) 0;getdel big");
    (void)apply(&ample, "rpush queue x#8000000 x#8000000;rpush one x#12000000");
    ck_assert(is_abort(apply_repeated("", "incr %u;", 60000, "lpop one")));
    ck_assert_str_eq(apply(&ample, "exists 0"), ":0");
    ck_assert(is_abort(apply_repeated("lrange queue 0 -1;", "incr %u;", 60000, "del queue")));
    ck_assert_int_eq(apply(&ample, "lrange queue 0 -1;del queue")[0], '*');
    stop();
}
END_TEST

/* These succeed at level 8 and in Redis. */
START_TEST(transaction__a_copy_does_not_count_as_a_reply)
{
    start(FEATURE_NEWEST);
    (void)apply(&ample, "rpush queue x#6000000 x#6000000 x#6000000");
    ck_assert_int_eq(apply_repeated("copy queue a;", "incr %u;", 300, "")[0], '*');
    ck_assert_int_eq(apply(&ample, "copy queue b;eval return~('x'):rep(200) 0")[0], '*');
    assert_undone(&ample, "copy queue c;copy queue d");
    stop();
}
END_TEST

START_TEST(transaction__only_scores_with_an_exponent_are_limited)
{
    start(FEATURE_NEWEST);
    ck_assert(is_abort(apply_repeated("", "zadd zset nx 1e308 %u 1 b;", 20000, "")));
    ck_assert_str_eq(apply(&ample, "dbsize"), ":0");
    ck_assert_int_eq(apply_repeated("", "zadd zset 1792434567.1234567 %u;", 20000, "")[0], '*');
    stop();
}
END_TEST

START_TEST(transaction__lists_keys_of_a_large_database)
{
    start(FEATURE_NEWEST);
    (void)apply_repeated("", "set key:%u 1;", 40000, "");
    ck_assert_int_eq(apply(&ample, "get key:1;keys key:7;raft.scan 0 k;get key:2")[0], '*');
    ck_assert_int_eq(apply_repeated("", "randomkey;exists %u;", 10000, "")[0], '*');
    ck_assert_int_eq(apply_repeated("", "scan %u match key:* count 1000;", 30, "")[0], '*');
    (void)apply_repeated("", "set more:%u 1;", 30000, "");
    ck_assert_str_eq(apply(&ample, "keys key:7;del key:7"), "*2\r\n*1\r\n$5\r\nkey:7\r\n:1");
    command_steps = 1000000;
    assert_undone(&ample, "keys key:8;del key:8");
    stop();
}
END_TEST

/* Level 8 runs 32 of these. */
START_TEST(transaction__scans_with_a_pattern_fit_the_least_steps)
{
    start(FEATURE_NEWEST);
    command_steps = KV_STEPS_LEAST;
    (void)apply_repeated("", "set k#100:%u 1;", 40000, "");
    ck_assert_int_eq(apply_repeated("", "scan %u match k#20* count 1000;", 32, "")[0], '*');
    stop();
}
END_TEST

/* Whether a chunk fits depends on the tables, so its failure cannot undo the entry. */
START_TEST(transaction__a_listing_stays_within_what_was_paid)
{
    start(FEATURE_NEWEST);
    (void)apply(&ample, "set a#8000 x#2000");
    ck_assert_ptr_null(strstr(apply(&ample, "scan 0 match *[a]a#900b;"), "-ERR"));
    ck_assert_ptr_null(strstr(apply(&ample, "raft.scan 0 a;"), "-ERR"));
    char text[64];
    u32 cursor = (u32)strtoul(strchr(apply(&tight, "raft.scan 0 a;"), ':') + 1, NULL, 10);
    (void)snprintf(text, sizeof(text), "raft.scan %u a;incr count", cursor);
    const char *reply = apply(&tight, text);
    ck_assert_uint_lt(strlen(reply), tight.answer_bytes_max);
    ck_assert_ptr_nonnull(
        strstr(reply, "(max-answer-bytes, an eighth of it in a transaction)\r\n:1"));
    stop();
}
END_TEST

START_TEST(transaction__errors_that_redis_has_undo_nothing)
{
    start(FEATURE_NEWEST);
    fill();
    const char *reply = apply(&tight, "del job;incr list;setrange big 536870912 x;lpop list x;"
                                      "eval redis.call('del','big')~error('x') 0");
    ck_assert_int_eq(reply[0], '*');
    ck_assert_str_eq(apply(&tight, "exists job big"), ":0");
    stop();
}
END_TEST

START_TEST(script__cannot_catch_a_refusal)
{
    static const char *const calls[] = {
        "redis.pcall('lrange','list',0,-1)",
        "pcall(redis.call,'append','big','x')",
        "xpcall(function()~redis.call('mget','big','big')~end,type)",
        "redis.pcall('get',('k'):rep(33))",
        "redis.pcall('set','k',('v'):rep(201))",
        "pcall(string.find,('a'):rep(1100),('a?'):rep(1100))",
        "pcall(cmsgpack.unpack,('\\145'):rep(1100)..'\\1')"};
    for (u32 level = FEATURE_LIBRARIES; level <= FEATURE_REFUSALS; level++) {
        start(level);
        for (size_t i = 0; i < ARRAY_LENGTH(calls); i++) {
            char text[256];
            (void)apply(&ample, "flushall");
            fill();
            (void)snprintf(text, sizeof(text),
                           "eval redis.call('del','job')redis.call('publish','c','m')%s~return~7 0",
                           calls[i]);
            if (level == FEATURE_REFUSALS)
                assert_undone(&tight, text);
            else
                ck_assert_str_eq(apply(&tight, text), ":7");
        }
        stop();
    }
}
END_TEST

START_TEST(script__cannot_catch_the_disk_quota)
{
    start(FEATURE_NEWEST);
    fill();
    for (u32 i = 0; i < 2; i++)
        servers[i]->ops->set_quota(servers[i], &context, &(struct quota){.disk_bytes = 1});
    const char *text = "eval redis.pcall('rpush','done',1)return~redis.call('del','job') 0";
    assert_undone(&ample, text);
    ck_assert_mem_eq(apply(&ample, text), "-NOSPACE ", 9);
    (void)apply(&ample, "raft.maxmemory 1");
    ck_assert_str_eq(apply(&ample, text), ":1"); /* -OOM, as in Redis */
    stop();
}
END_TEST

START_TEST(undo__restores_the_script_cache)
{
    start(FEATURE_NEWEST);
    fill();
    (void)apply(&ample, "script load return~1");
    assert_undone(&tight, "script flush;append big x");
    assert_undone(&tight, "script load return~2;script load return~1;append big x");
    assert_undone(&tight, "eval return~3 0;script flush;eval return~4 0;append big x");
    assert_undone(&ample, "del job;script load -#1100000");
    ck_assert_str_eq(apply(&ample, "evalsha e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0"), ":1");
    stop();
}
END_TEST

START_TEST(undo__aborts_no_watch)
{
    start(FEATURE_NEWEST);
    fill();
    struct buffer reply = {0};
    struct value value;
    struct buffer entry = encode(&ample, "watch job list missing");
    servers[0]->ops->read(servers[0], &context, entry.data, entry.size, &reply);
    ck_assert_uint_eq(value_read(reply.data, reply.size, &value), reply.size);
    assert_undone(&tight, "set missing 1;del missing;pexpire job 99;rpush list c;flushdb;"
                          "set job 2;flushall;setrange job 999 x");
    kv_watched_add(&watched, value.data, value.size);
    ck_assert_str_eq(apply(&ample, "incr job;"), "*1\r\n:2");
    buffer_deinit(&watched);
    buffer_deinit(&entry);
    buffer_deinit(&reply);
    stop();
}
END_TEST

START_TEST(undo__covers_sessions)
{
    context.id.index = 99;
    start(FEATURE_NEWEST);
    ck_assert_str_eq(apply(&ample, "raft.session open"), ":100");
    fill();
    assert_undone(&tight, "set lock 1 session 100;raft.bind job 100;append big x");
    ck_assert(is_abort(apply(&tight, "raft.do 100 1 eval redis.call('append','big','x') 0")));
    ck_assert_int_eq(apply(&tight, "raft.do 100 1 append big x")[0], '-');
    ck_assert_str_eq(apply(&ample, "raft.do 100 1 append big x"), ":601");
    (void)apply_repeated("", "set %u 1 session 100;", KV_BOUND_KEYS_MAX, "");
    assert_undone(&ample, "set lock 1 session 100;del job");
    assert_undone(&ample, "raft.bind job 100;del job");
    stop();
}
END_TEST

START_TEST(level_8__a_refused_command_fails_alone)
{
    context.id.index = 99;
    start(FEATURE_LIBRARIES);
    ck_assert_str_eq(apply(&ample, "raft.session open"), ":100");
    fill();
    ck_assert_str_eq(
        apply(&tight, "del job;append big x;del list"),
        "*3\r\n:1\r\n-ERR string exceeds maximum allowed size (max-value-bytes)\r\n:1");
    ck_assert_int_eq(apply(&tight, "raft.do 100 1 append big x")[0], '-');
    ck_assert_int_eq(apply(&ample, "raft.do 100 1 append big x")[0], '-');
    ck_assert_str_eq(
        apply(&ample, "script load return~1;eval while~1~do~end 0"),
        "-ERR script exceeded the limit script-max-steps (1000000); no key was changed");
    ck_assert_str_eq(apply(&ample, "evalsha e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0"), ":1");
    stop();
}
END_TEST

/* Appends a command of the table with arguments that are often valid, and that has the same
 * effect at `level` as at the next. XDEL counts its entries from FEATURE_REFUSALS on. */
static void draw_command(struct rng *rng, u32 level, struct buffer *to)
{
    static const char *const keys[] = {"job", "big",  "list",   "hash",
                                       "set", "zset", "stream", "k#30"};
    static const char *const words[] = {"0", "-1", "1", "2", "9", "*", "f", "v#150", "get", "left"};
    const struct kv_command_info *info;
    do
        info = kv_command_info((enum kv_command)rng_range(rng, 1, KV_COMMAND_END - 1));
    while (!kv_transaction_takes(info->command) || info->level > level ||
           (info->command == KV_XDEL && level < FEATURE_REFUSALS));
    int count = info->arguments_min + (int)rng_range(rng, 0, 2);
    while (!kv_command_takes(info, (u32)count))
        count--;
    if ((info->command == KV_ZRANK || info->command == KV_ZREVRANK) && level < FEATURE_REFUSALS)
        count = info->arguments_min;
    buffer_append_string(to, info->name);
    for (int i = 0; i < count; i++)
        buffer_append_format(
            to, " %s",
            i == 0 && kv_command_has_keys(info) ? keys[rng_range(rng, 0, ARRAY_LENGTH(keys) - 1)]
            : rng_chance(rng, 1, 6) ? keys[rng_range(rng, 0, ARRAY_LENGTH(keys) - 1)]
                                    : words[rng_range(rng, 0, ARRAY_LENGTH(words) - 1)]);
    buffer_append_string(to, ";");
}

/* The reference has ample limits, and skips the aborted transactions. In half of the rounds it has
 * the previous level. */
START_TEST(transaction__runs_as_without_limits_or_not_at_all)
{
    enum { ROUNDS = 150, ENTRIES = 40 };
    struct rng rng;
    struct buffer text = {0};
    u32 aborted = 0;
    rng_init(&rng, 1);
    for (u32 round = 0; round < ROUNDS; round++) {
        u64 index = context.id.index;
        u64 time_ns = context.time_ns;
        u32 level = round % 2 == 0 ? FEATURE_LIBRARIES : FEATURE_NEWEST;
        u32 tested_level = round % 2 == 0 ? FEATURE_REFUSALS : FEATURE_NEWEST;
        start(level);
        fill();
        struct machine *reference = servers[0];
        servers[1]->ops->destroy(servers[1]);
        context.id.index = index;
        context.time_ns = time_ns;
        start(tested_level);
        fill();
        for (u32 entry = 0; entry < ENTRIES; entry++) {
            const struct kv_limits sizes = {32, (u32)rng_range(&rng, 1, 500),
                                            (u32)rng_range(&rng, 1, 1200)};
            buffer_clear(&text);
            for (u64 left = rng_range(&rng, 1, 8); left > 0; left--)
                draw_command(&rng, level, &text);
            buffer_append(&text, "", 1);
            bool undone = is_abort(apply(&sizes, (const char *)text.data));
            context.level = level;
            apply_at(reference, &ample, undone ? "dbsize" : (const char *)text.data, NULL);
            context.level = tested_level;
            ck_assert_msg(digest(reference) == digest(servers[0]), "%s", (const char *)text.data);
            aborted += undone;
        }
        reference->ops->destroy(reference);
        stop();
    }
    ck_assert_uint_gt(aborted, ROUNDS);
    ck_assert_uint_lt(aborted, ROUNDS * ENTRIES / 2);
    buffer_deinit(&text);
}
END_TEST

UNIT_MAIN("kv_refusal")
