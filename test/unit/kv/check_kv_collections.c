/* check_kv_collections.c - collections in the store: snapshots, replicas, undo, limits and scans.
 * The replies of single commands are compared with Redis in test_redis_collections.py. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/rng.h"
#include "common/value.h"
#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_unit.h"

#define NOT_EXECUTED "-ERR not executed: "

static struct kv_limits sizes;
static const struct kv_origin origin = {.extended = true, .script = {KIB, MIB, 200000, 4 * MIB}};
static struct machine *leader;
static struct machine *follower; /* applies the same entries without replying */
static struct buffer queued;     /* the commands of the next transaction */
static struct buffer reply;

static void begin(void)
{
    context.level = FEATURE_LIBRARIES;
    sizes = (struct kv_limits){KIB, MIB, MIB};
    leader = kv_create();
    follower = kv_create();
}

static void end(void)
{
    leader->ops->destroy(leader);
    follower->ops->destroy(follower);
    buffer_deinit(&reply);
    buffer_deinit(&queued);
}

static u64 digest_of(struct machine *store)
{
    return store->ops->digest(store);
}

/* Returns the reply, with each CRLF turned into a space. */
static const char *apply(const u8 *entry, size_t size)
{
    context.id.index++;
    context.time_ns += NS_PER_MS;
    buffer_clear(&reply);
    leader->ops->apply(leader, &context, entry, size, &reply);
    follower->ops->apply(follower, &context, entry, size, NULL);
    ASSERT(value_is_whole(reply.data, reply.size) && digest_of(leader) == digest_of(follower));
    size_t kept = 0;
    for (size_t i = 0; i < reply.size; i++)
        if (reply.data[i] != '\r')
            reply.data[kept++] = reply.data[i] == '\n' ? ' ' : reply.data[i];
    reply.data[kept - 1] = '\0';
    return (const char *)reply.data;
}

/* Splits a line at its spaces, and returns the number of arguments. */
static u32 split(char *line, const struct kv_command_info **info, struct kv_argument *arguments)
{
    u32 count = 0;
    const char *name = strtok(line, " ");
    *info = kv_command_find((const u8 *)name, strlen(name));
    for (char *word = strtok(NULL, " "); word != NULL; word = strtok(NULL, " "))
        arguments[count++] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    ASSERT(*info != NULL && kv_command_takes(*info, count));
    return count;
}

static void queue_list(const char *format, va_list list)
{
    static char line[64 * KIB];
    static struct kv_argument arguments[8 * KIB];
    const struct kv_command_info *info;
    (void)vsnprintf(line, sizeof(line), format, list);
    u32 count = split(line, &info, arguments);
    kv_transaction_add_from(&queued, &sizes, &origin, info->command, arguments, count);
}

PRINTF_LIKE(1, 2) static void queue(const char *format, ...)
{
    va_list list;
    va_start(list, format);
    queue_list(format, list);
    va_end(list);
}

static const char *exec(void)
{
    const struct buffer watched = {0};
    size_t size = kv_transaction_size(&watched, &queued);
    u8 *entry = memory_alloc(size);
    kv_transaction_encode(&sizes, &watched, &queued, entry);
    const char *text = apply(entry, size);
    memory_free(entry);
    buffer_clear(&queued);
    return text;
}

PRINTF_LIKE(1, 2) static const char *call(const char *format, ...)
{
    va_list list;
    va_start(list, format);
    queue_list(format, list);
    va_end(list);
    const char *text = apply(queued.data + sizeof(u32), queued.size - sizeof(u32));
    buffer_clear(&queued);
    return text;
}

static void expect_prefix(const char *text, const char *prefix)
{
    ck_assert_msg(strncmp(text, prefix, strlen(prefix)) == 0, "%.200s, not %s", text, prefix);
}

/* Adds the numbers from `first` on, in thousands. */
static void fill(const char *command, u32 first, u32 thousands)
{
    struct buffer numbers = {0};
    for (u32 i = 0; i < thousands * 1000; i++) {
        buffer_append_format(&numbers, " %u", first + i);
        if (i % 1000 == 999) {
            expect_prefix(call("%s%.*s", command, (int)numbers.size, (char *)numbers.data), ":");
            buffer_clear(&numbers);
        }
    }
    buffer_deinit(&numbers);
}

/* ---- snapshots and replicas ---- */

/* Formats for two numbers below 3, and then two below 300. */
static const char *const random_commands[] = {"rpush l%u l%u %u %u",
                                              "lpush l%u %u %0600u %u",
                                              "lmove l%u l%u left right",
                                              "lrem l%u -%u %u",
                                              "ltrim l%u %u -2",
                                              "linsert l%u before %u %u%u",
                                              "hset h%u %u%u %u",
                                              "hincrby h%u %u%u %u",
                                              "hdel h%u %u%u %u",
                                              "sadd s%u %u %u %u",
                                              "spop s%u %u",
                                              "srandmember s%u -%u",
                                              "smove s%u s%u %u",
                                              "sunionstore s%u s%u s0",
                                              "sdiffstore s%u s%u s%u",
                                              "copy l%u l%u replace",
                                              "pexpire h%u 1%u%u",
                                              "rename s%u s%u",
                                              "move h%u %u",
                                              "copy h%u c%u%u replace",
                                              "set c%u%u%u %u"};

/* The same for strings, which are paged and replaced in turn. */
static const char *const string_commands[] = {"setbit b%u %u%u%u 1",
                                              "setbit b%u 4%u%u%u 0",
                                              "bitfield b%u incrby i64 3%u%u 7%u",
                                              "append b%u %u%u%u",
                                              "setrange b%u 4%u%u %u",
                                              "bitop xor b%u b%u b0",
                                              "rename b%u b%u",
                                              "copy b%u b%u replace",
                                              "pexpire b%u 1%u%u",
                                              "bitcount b%u %u %u%u",
                                              "pfadd p%u %u %u %u",
                                              "pfmerge p%u p%u",
                                              "set b%u %u ifdne 0123456789abcdef",
                                              "getrange b%u %u %u%u"};

static void queue_random(struct rng *rng)
{
    if (context.level >= FEATURE_REFUSALS) {
        queue(string_commands[rng_range(rng, 0, ARRAY_LENGTH(string_commands) - 1)],
              (u32)rng_range(rng, 0, 2), (u32)rng_range(rng, 0, 2), (u32)rng_range(rng, 0, 99),
              (u32)rng_range(rng, 0, 99));
        return;
    }
    const char *format = random_commands[rng_range(rng, 0, ARRAY_LENGTH(random_commands) - 1)];
    queue(format, (u32)rng_range(rng, 0, 2), (u32)rng_range(rng, 0, 2), (u32)rng_range(rng, 0, 299),
          (u32)rng_range(rng, 0, 299));
}

static struct machine *restore_in_pieces(const struct buffer *state, size_t size, struct rng *rng)
{
    struct machine *store = kv_create();
    for (size_t at = 0, piece; at < size; at += piece) {
        piece = u64_min(size - at, rng_range(rng, 1, 300));
        ASSERT(store->ops->restore(store, state->data + at, piece));
    }
    return store;
}

/* Runs random entries during a snapshot, and checks that it holds the state of its beginning. */
static void run_during_snapshot(struct rng *rng)
{
    struct buffer state = {0};
    u64 digest = digest_of(leader);
    u64 used_bytes = kv_of(leader)->quota.used_bytes;
    leader->ops->snapshot_begin(leader);
    while (leader->ops->snapshot_next(leader, rng_range(rng, 1, 400), &state)) {
        for (u64 i = rng_range(rng, 1, 3); i > 0; i--)
            queue_random(rng);
        if (rng_range(rng, 0, 100) == 0) /* aborts the whole entry */
            queue("eval repeat\tuntil\tfalse 0");
        (void)exec();
    }
    leader->ops->snapshot_end(leader);
    struct machine *store = restore_in_pieces(&state, state.size, rng);
    ck_assert(store->ops->restore_end(store));
    ck_assert_uint_eq(digest_of(store), digest);
    ck_assert_uint_eq(kv_of(store)->quota.used_bytes, used_bytes);
    store->ops->destroy(store);

    store = leader->ops->create_verifier();
    ck_assert(store->ops->restore(store, state.data, state.size) && store->ops->restore_end(store));
    ck_assert_uint_eq(digest_of(store), digest);
    store->ops->destroy(store);

    store = restore_in_pieces(&state, rng_range(rng, 0, state.size - 1), rng);
    ck_assert(!store->ops->restore_end(store));
    store->ops->destroy(store);
    buffer_deinit(&state);
}

/* From now on the follower's trees have other shapes than the leader's. */
static void install_snapshot(struct rng *rng)
{
    struct buffer state = {0};
    leader->ops->snapshot_begin(leader);
    while (leader->ops->snapshot_next(leader, MIB, &state))
        continue;
    leader->ops->snapshot_end(leader);
    struct machine *store = restore_in_pieces(&state, state.size, rng);
    ck_assert(store->ops->restore_end(store));
    store->ops->replace(store, follower);
    follower = store;
    buffer_deinit(&state);
}

START_TEST(snapshot__is_unaffected_by_writes_and_replicas_agree)
{
    for (u64 seed = 1; seed <= 3; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        begin();
        fill("rpush l0", 0, 1);
        fill("hset h0", 0, 1);
        fill("sadd s0", 0, 1);
        for (u32 round = 0; round < 3; round++) {
            run_during_snapshot(&rng);
            install_snapshot(&rng);
        }
        end();
    }
}
END_TEST

START_TEST(snapshot__is_unaffected_by_writes_to_paged_strings)
{
    for (u64 seed = 1; seed <= 3; seed++) {
        struct rng rng;
        rng_init(&rng, seed);
        begin();
        context.level = FEATURE_REFUSALS;
        fill("pfadd p0", 0, 1);
        fill("pfadd p0", 1000, 3);
        for (u32 round = 0; round < 3; round++) {
            run_during_snapshot(&rng);
            install_snapshot(&rng);
        }
        end();
    }
}
END_TEST

/* Of changes to one bit: alone, under a snapshot, in a script that is undone, and after APPEND. */
static u64 work_of_bit_changes(u32 size)
{
    struct rng rng;
    rng_init(&rng, 1);
    begin();
    context.level = FEATURE_REFUSALS;
    (void)call("setbit zeros %u 0", (size * 8) - 1);
    (void)call("bitop not ones zeros");
    ck_assert_str_eq(call("setbit ones 0 0"), ":1");
    install_snapshot(&rng);
    while (follower->ops->tidy(follower))
        continue;
    (void)follower->ops->work(follower);
    follower->ops->snapshot_begin(follower);
    for (u32 bit = 1; bit < 20; bit++) {
        expect_prefix(
            call("eval redis.call('setbit','ones',%u,0)redis.call('setbit','a',2^31,0) 0", bit),
            "-ERR string exceeds");
        ck_assert_str_eq(call("setbit ones %u 0", bit), ":1");
        (void)call("append ones x");
        ck_assert_str_eq(call("setbit ones %u 1", (size + (bit * 1000)) * 8), ":0");
    }
    follower->ops->snapshot_end(follower);
    u64 work = follower->ops->work(follower);
    end();
    return work;
}

START_TEST(setbit__costs_the_same_in_a_large_string)
{
    ck_assert_uint_lt(work_of_bit_changes(900 * KIB), work_of_bit_changes(8 * KIB) * 11 / 10);
}
END_TEST

/* A server of the previous release must compute the same state and script results. */
START_TEST(level_8__has_no_newer_options)
{
    begin();
    (void)call("hset hash f v");
    (void)call("zadd zset 1 m");
    ck_assert_str_eq(call("set k v ifne x"), "-ERR syntax error");
    ck_assert_str_eq(call("set k v ifeq x ex 0"), "-ERR syntax error");
    ck_assert_str_eq(call("hscan hash 0 novalues"), "-ERR syntax error");
    expect_prefix(call("eval return\tredis.pcall('zrank','zset','m','withscore') 0"),
                  "-ERR Wrong number of args");
    queue("set k v");
    queue("zrank zset m withscore");
    ck_assert_str_eq(exec(), "-" KV_LEVEL_ERROR);
    ck_assert_str_eq(call("exists k"), ":0");
    end();
}
END_TEST

START_TEST(digest__depends_on_content_and_type_only)
{
    static const char *const ways[][3] = {{"sadd k a b c", "srem k c", "sadd k d"},
                                          {"sadd k d", "sadd k b", "sadd k a"},
                                          {"sadd k d", "sadd k b", "sadd k c"},
                                          {"rpush k d", "rpush k b", "rpush k a"}};
    u64 digests[ARRAY_LENGTH(ways)] = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(ways); i++) {
        begin();
        context.id.index = 1;
        for (size_t j = 0; j < 3; j++)
            (void)call("%s", ways[i][j]);
        digests[i] = digest_of(leader);
        end();
    }
    ck_assert(digests[0] == digests[1] && digests[1] != digests[2] && digests[1] != digests[3]);
}
END_TEST

START_TEST(script__that_is_aborted_restores_every_collection)
{
    begin();
    fill("rpush list", 0, 1);
    (void)call("hset hash a 1");
    (void)call("sadd set a");
    u64 digest = digest_of(leader);
    u64 used_bytes = kv_of(leader)->quota.used_bytes;
    expect_prefix(call("eval local\tr=redis.call;r('lpop','list',500);r('lpush','list','x');"
                       "r('hset','hash','a',2);r('spop','set');r('sadd','set','b');"
                       "r('rename','list','hash');r('ltrim','hash',1,0);repeat\tuntil\tfalse 0"),
                  "-ERR script exceeded");
    ck_assert_uint_eq(digest_of(leader), digest);
    ck_assert_uint_eq(kv_of(leader)->quota.used_bytes, used_bytes);
    ck_assert_str_eq(call("lrange list 499 500"), "*2 $3 499 $3 500");
    ck_assert_str_eq(call("hgetall hash"), "%1 $1 a $1 1");
    ck_assert_str_eq(call("smembers set"), "~1 $1 a");
    end();
}
END_TEST

START_TEST(script__pays_for_the_elements_that_it_scans)
{
    begin();
    fill("rpush list", 0, 20);
    const char *loop = "eval for\ti=1,20\tdo\tredis.call('lpos','list','%s')end 0";
    ck_assert_str_eq(call(loop, "0"), "_");
    expect_prefix(call(loop, "absent"), "-ERR script exceeded the limit script-max-steps");
    end();
}
END_TEST

/* ---- types ---- */

START_TEST(wrong_type__changes_nothing)
{
    static const char *const commands[] = {"get k",
                                           "set k v get",
                                           "getset k v",
                                           "getdel k",
                                           "getex k persist",
                                           "strlen k",
                                           "append k v",
                                           "incr k",
                                           "decrby k 1",
                                           "getrange k 0 1",
                                           "cas k a b",
                                           "raft.cas k 0 v",
                                           "raft.get k",
                                           "setrange k 0 v",
                                           "incrbyfloat k 1",
                                           "rpush k v",
                                           "rpoplpush list k",
                                           "sadd k v",
                                           "smove set k a",
                                           "sunionstore set set k",
                                           "blpop k list 0"};
    begin();
    (void)call("hset k a 1");
    (void)call("rpush list a");
    (void)call("sadd set a");
    u64 digest = digest_of(leader);
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++)
        expect_prefix(call("%s", commands[i]), "-WRONGTYPE");
    ck_assert_uint_eq(digest_of(leader), digest);
    ck_assert_str_eq(call("mget k"), "*1 _");
    ck_assert_str_eq(call("scan 0 type hash count 100"), "*2 $1 0 *1 $1 k");
    ck_assert_ptr_nonnull(strstr(call("raft.scan 0 k"), " $1 k *1 $4 hash :"));
    ck_assert_str_eq(call("set k 12345678"), "+OK");
    ck_assert_str_eq(call("get k"), "$8 12345678");
    end();
}
END_TEST

START_TEST(quota__counts_elements_and_lets_queues_drain)
{
    begin();
    fill("rpush list", 1000, 1);
    ck_assert_uint_eq(kv_of(leader)->quota.used_bytes,
                      4 + KV_KEY_OVERHEAD + 1000 * (4 + KV_ENTRY_OVERHEAD));
    (void)call("raft.maxmemory 5000");
    expect_prefix(call("rpush list x"), "-OOM");
    expect_prefix(call("lpop list 1000"), "*1000 $4 1000");
    ck_assert_uint_eq(kv_of(leader)->quota.used_bytes, 0);
    end();
}
END_TEST

START_TEST(del__frees_a_large_value_in_parts)
{
    u32 calls = 0;
    begin();
    fill("sadd set", 0, 40);
    ck_assert_str_eq(call("del set"), ":1");
    while (leader->ops->tidy(leader))
        calls++;
    ck_assert_uint_ge(calls, 2);
    end();
}
END_TEST

/* ---- limits ---- */

START_TEST(limits__refuse_before_any_change)
{
    begin();
    fill("sadd set", 0, 70);
    fill("rpush list", 0, 70);
    u64 digest = digest_of(leader);
    expect_prefix(call("lpop list 70000"), NOT_EXECUTED "the reply would have");
    expect_prefix(call("spop set 69000"), NOT_EXECUTED "the reply would have");
    expect_prefix(call("smembers set"), NOT_EXECUTED "the reply would have");
    expect_prefix(call("srandmember set -9000000000000000000"), NOT_EXECUTED "a command");
    expect_prefix(call("sinterstore list set set set set"), NOT_EXECUTED "a command");
    ck_assert_uint_eq(digest_of(leader), digest);
    ck_assert_str_eq(call("sintercard 4 set set set set limit 5"), ":5");
    ck_assert_str_eq(call("ltrim list 1 2"), "+OK");
    end();
}
END_TEST

START_TEST(limits__allow_one_element_of_any_size_but_not_two)
{
    begin();
    sizes.value_bytes_max = sizes.answer_bytes_max = 100;
    (void)call("rpush list %0100d %0100d", 1, 2);
    (void)call("hset hash field %0100d", 1);
    expect_prefix(call("lpop list 2"), NOT_EXECUTED "the reply would have");
    expect_prefix(call("lpop list 1"), "*1 $100");
    expect_prefix(call("hgetall hash"), "%1 $5 field $100");
    end();
}
END_TEST

/* The follower builds no replies, and must refuse the same commands. */
START_TEST(transaction__shares_its_limits)
{
    begin();
    fill("rpush list", 0, 50);
    queue("lrange list 0 29999");
    queue("lpop list 30000");
    queue("lpop list");
    ck_assert_ptr_nonnull(strstr(exec(), " 29999 " NOT_EXECUTED "the replies of this"));
    ck_assert_str_eq(call("llen list"), ":49999");

    for (u32 i = 0; i < 90; i++)
        queue("lpos list absent");
    queue("lrem list 1 49999");
    ck_assert_ptr_nonnull(strstr(exec(), "_ " NOT_EXECUTED "a command or transaction"));
    ck_assert_str_eq(call("llen list"), ":49999");

    queue("copy list a");
    queue("copy list b");
    queue("rename a c");
    expect_prefix(exec(), "*3 :1 " NOT_EXECUTED);
    ck_assert_str_eq(call("exists a b c"), ":1");
    end();
}
END_TEST

/* The quotas are checked once per entry, and with distinct keys this one would store 144 MB. */
START_TEST(transaction__limits_the_bytes_that_sorted_sets_copy)
{
    begin();
    ck_assert_str_eq(call("zadd source 1 %060000d", 0), ":1");
    for (u32 i = 0; i < 600; i++) {
        queue("zrangestore copy source 0 -1");
        queue("zinterstore copy 1 source");
    }
    ck_assert_ptr_nonnull(strstr(exec(), ":1 " NOT_EXECUTED "a command or transaction"));
    for (u32 i = 0; i < 2400; i++)
        queue("zintercard 2 source source");
    ck_assert_ptr_nonnull(strstr(exec(), ":1 " NOT_EXECUTED "a command or transaction"));
    end();
}
END_TEST

/* These commands learn the size of their reply only by reading the value. */
START_TEST(transaction__pays_for_replies_that_are_refused)
{
    begin();
    ck_assert_str_eq(call("hset hash f %060000d", 0), ":1");
    ck_assert_str_eq(call("xadd stream 1-1 f %060000d", 0), "$3 1-1");
    static const char *const commands[] = {"hscan hash 0", "xrange stream - +"};
    for (u32 i = 0; i < ARRAY_LENGTH(commands); i++) {
        for (u32 j = 0; j < 2400; j++)
            queue("%s", commands[i]);
        ck_assert_ptr_nonnull(strstr(exec(), NOT_EXECUTED "a command or transaction"));
    }
    end();
}
END_TEST

START_TEST(transaction__limits_its_extreme_floats)
{
    static const char *const commands[] = {"incrbyfloat k 1e4900", "hincrbyfloat h f 1e4900",
                                           "blpop list 0x1p16000", "zadd z 1e4000 m",
                                           "zcount z 1e-4900 1e4900"};
    begin();
    for (u32 i = 0; i < ARRAY_LENGTH(commands); i++) {
        (void)leader->ops->work(leader);
        for (u32 j = 0; j < 600; j++)
            queue("%s", commands[i]);
        queue("incr counter");
        const char *text = exec();
        ck_assert_ptr_nonnull(strstr(text, "too many floats"));
        ck_assert_int_eq(strtol(strrchr(text, ':') + 1, NULL, 10), i + 1);
        ck_assert_uint_lt(leader->ops->work(leader), KV_BUDGET_WORK_MAX / 8 * 9);
    }
    ck_assert_str_eq(call("incrbyfloat other 1.5"), "$3 1.5");
    end();
}
END_TEST

START_TEST(transaction__has_no_float_limit_at_earlier_levels)
{
    begin();
    context.level = FEATURE_QUOTAS - 1;
    const struct kv_argument arguments[] = {{(const u8 *)"k", 1}, {(const u8 *)"1e-4900", 7}};
    for (u32 i = 0; i < 400; i++)
        kv_transaction_add_of(&queued, &sizes, &origin.user, KV_INCRBYFLOAT, arguments, 2);
    ck_assert_ptr_null(strstr(exec(), "ERR"));
    ck_assert_uint_gt(leader->ops->work(leader), KV_BUDGET_WORK_MAX / 8 * 9);
    end();
}
END_TEST

START_TEST(script__pays_for_a_range_that_is_refused)
{
    begin();
    for (u32 i = 0; i < 40; i++)
        expect_prefix(call("eval redis.call('xadd','s','*',string.rep('x',2000):byte(1,-1)) 0"),
                      "_");
    const char *loop = "eval for\ti=1,100\tdo\tredis.pcall('xrange','s','-','%s')end 0";
    ck_assert_str_eq(call(loop, "0-0"), "_");
    expect_prefix(call(loop, "+"), "-ERR script exceeded the limit script-max-steps");
    end();
}
END_TEST

START_TEST(script__pays_for_parsing_a_timeout)
{
    begin();
    const char *loop = "eval for\ti=1,50\tdo\tredis.pcall('blpop','list','%s')end 0";
    ck_assert_str_eq(call(loop, "0.5"), "_");
    expect_prefix(call(loop, "1e4900"), "-ERR script exceeded the limit script-max-steps");
    end();
}
END_TEST

/* ---- scans and picks ---- */

/* Counts the numbers below `end` among the bulk strings of a reply. */
static void count_members(const char *text, u32 *counts, u32 end)
{
    while ((text = strchr(text, '$')) != NULL) {
        u32 number = (u32)strtoul(text = strchr(text, ' '), NULL, 10);
        if (number < end)
            counts[number]++;
    }
}

START_TEST(scan__returns_each_lasting_member_once)
{
    enum { LASTING = 3000 };
    static u32 counts[LASTING];
    unsigned long long cursor = 0;
    u32 calls = 0;
    begin();
    fill("sadd set", 0, 6);
    do {
        const char *text = call("sscan set %llu count 200", cursor);
        ck_assert(strncmp(text, "*2 $", 4) == 0);
        const char *digits = strchr(text + 4, ' ');
        char *end = NULL;
        cursor = strtoull(digits, &end, 10);
        ck_assert(end > digits);
        ck_assert_uint_lt(cursor, 1ULL << 53);
        count_members(strchr(text + 1, '*'), counts, LASTING);
        fill(calls % 2 == 0 ? "srem set" : "sadd set", LASTING + calls * 300, 1);
        calls++;
    } while (cursor != 0);
    ck_assert_uint_gt(calls, 10);
    for (u32 i = 0; i < LASTING; i++)
        ASSERT(counts[i] == 1);
    end();
}
END_TEST

START_TEST(picks__are_distinct_and_uniform)
{
    u32 totals[10] = {0};
    begin();
    (void)call("sadd set 0 1 2 3 4 5 6 7 8 9");
    for (u32 i = 0; i < 2000; i++) {
        u32 counts[10] = {0};
        count_members(call("srandmember set 5"), counts, 10);
        for (u32 j = 0; j < 10; j++) {
            ASSERT(counts[j] <= 1);
            totals[j] += counts[j];
        }
    }
    for (u32 j = 0; j < 10; j++)
        ck_assert(totals[j] > 900 && totals[j] < 1100);
    end();
}
END_TEST

/* ---- observers ---- */

static void note_ready(void *to, u8 database, const struct kv_argument *key, enum kv_type type,
                       bool filled)
{
    ck_assert(filled == (key != NULL));
    if (key == NULL)
        buffer_append_string(to, "all ");
    else
        buffer_append_format(to, "%u:%.*s:%s ", database, (int)key->size, (const char *)key->data,
                             kv_type_name(type));
}

START_TEST(ready__reports_every_way_that_a_list_appears)
{
    struct buffer seen = {0};
    struct kv_view view = {.ready = note_ready, .context = &seen};
    begin();
    kv_show(follower, &view);
    follower->ops->applied(follower, 1);
    (void)call("rpush a x");
    (void)call("rename a b");
    (void)call("copy b c db 2");
    (void)call("eval redis.call('rpoplpush','b','d') 0");
    (void)call("move d 1");
    (void)call("sadd e x");
    follower->ops->applied(follower, 7);
    buffer_append(&seen, "", 1);
    ck_assert_str_eq((char *)seen.data, "all 0:a:list 0:b:list 2:c:list 0:d:list 1:d:list ");
    buffer_deinit(&seen);
    end();
}
END_TEST

START_TEST(is_key__finds_the_keys_of_each_layout)
{
    static const char *const cases[][2] = {
        {"blpop a b 0", "ab"},           {"lmpop 2 a b left", "ab"}, {"blmpop 0 1 a left", "a"},
        {"sintercard 1 a limit 1", "a"}, {"lmpop 9 a left", ""},     {"smove a b c", "ab"}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char line[64];
        char keys[8] = "";
        struct kv_argument arguments[8];
        const struct kv_command_info *info;
        (void)snprintf(line, sizeof(line), "%s", cases[i][0]);
        u32 count = split(line, &info, arguments);
        for (u32 j = 0; j < count; j++)
            if (kv_command_is_key(info, arguments, count, j))
                keys[strlen(keys)] = (char)arguments[j].data[0];
        ck_assert_str_eq(keys, cases[i][1]);
    }
}
END_TEST

static void fill_scores(u32 thousands)
{
    struct buffer pairs = {0};
    for (u32 i = 0; i < thousands * 1000; i++) {
        buffer_append_format(&pairs, " %u m%u", i, i);
        if (i % 1000 == 999) {
            ck_assert_str_eq(call("zadd z%.*s", (int)pairs.size, (char *)pairs.data), ":1000");
            buffer_clear(&pairs);
        }
    }
    buffer_deinit(&pairs);
}

START_TEST(zremrange__pays_for_the_smaller_part)
{
    begin();
    fill_scores(260);
    ck_assert_str_eq(call("copy z other"), ":1");
    expect_prefix(call("zremrangebyrank z 0 129999"), NOT_EXECUTED);
    ck_assert_str_eq(call("zremrangebyscore z 1 259997"), ":259997");
    ck_assert_str_eq(call("zrange z 0 -1"), "*3 $2 m0 $7 m259998 $7 m259999");
    ck_assert_str_eq(call("zremrangebyrank other 5 6"), ":2");
    ck_assert_str_eq(call("zcard other"), ":259998");
    end();
}
END_TEST

START_TEST(zremrange__rebuilds_what_plain_removal_leaves)
{
    static const char *const ranges[] = {"0 2998", "1 -1", "400 2600", "0 1500", "1501 -1"};
    for (u32 i = 0; i < ARRAY_LENGTH(ranges); i++) {
        u64 digests[2];
        u64 sizes_used[2];
        for (u32 rebuilds = 0; rebuilds < 2; rebuilds++) {
            begin();
            context.level = rebuilds ? FEATURE_LIBRARIES : FEATURE_QUOTAS;
            context.id.index = 1;
            fill_scores(3);
            ck_assert_str_eq(call("zadd z 5000 %0600d", 0), ":1");
            expect_prefix(call("zremrangebyrank z %s", ranges[i]), ":");
            digests[rebuilds] = digest_of(leader);
            sizes_used[rebuilds] = kv_of(leader)->quota.used_bytes;
            end();
        }
        ck_assert_uint_eq(digests[0], digests[1]);
        ck_assert_uint_eq(sizes_used[0], sizes_used[1]);
    }
}
END_TEST

/* The work is part of a script's steps, and so of the feature level. */
START_TEST(lrem__pays_for_each_match_of_a_run)
{
    static const char *const cases[][3] = {{"x x a x x x b x", "4", "*4 $1 a $1 x $1 b $1 x"},
                                           {"x x a x x x b x", "-3", "*5 $1 x $1 x $1 a $1 x $1 b"},
                                           {"x x x x a b", "0", "*2 $1 a $1 b"},
                                           {"x a x x b x", "0", "*2 $1 a $1 b"}};
    u64 work[ARRAY_LENGTH(cases)];
    for (u32 i = 0; i < ARRAY_LENGTH(cases); i++) {
        begin();
        expect_prefix(call("rpush list %s", cases[i][0]), ":");
        (void)leader->ops->work(leader);
        expect_prefix(call("lrem list %s x", cases[i][1]), ":");
        work[i] = leader->ops->work(leader);
        ck_assert_str_eq(call("lrange list 0 -1"), cases[i][2]);
        end();
    }
    ck_assert_uint_eq(work[2], work[3]);
}
END_TEST

UNIT_MAIN("kv_collections")
