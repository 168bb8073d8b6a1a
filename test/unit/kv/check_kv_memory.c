/* check_kv_memory.c - memory at apply stays within the data plus the budget, for every command.
 *
 * Each command is repeated on data that is many times the budget: in a pipeline that follows a
 * large DEL, in a transaction with a journal, and in a script. The linker routes every allocation
 * through this file. */
#include <malloc.h>

#include "test/unit/support/kv_pattern_unit.h"

enum {
    BUDGET = 256 * 1024,
    OVERHEAD = 320 * 1024, /* a chunk of history, and the tables of a database */
    KEYS = 800,
    FEW = 60,
    ELEMENTS = PATTERN_WIDTH * PATTERN_STRIDE
};

/* ---- the heap ---- */

static u64 heap_bytes;
static u64 peak_bytes;

void *counted_alloc(size_t size) __asm__("__wrap_memory_alloc");
void *counted_alloc_zero(size_t count, size_t size) __asm__("__wrap_memory_alloc_zero");
void *counted_resize(void *pointer, size_t size) __asm__("__wrap_memory_resize");
void counted_free(void *pointer) __asm__("__wrap_memory_free");

void *counted_resize(void *pointer, size_t size)
{
    heap_bytes -= malloc_usable_size(pointer);
    void *resized = realloc(pointer, size > 0 ? size : 1);
    ASSERT(resized != NULL);
    heap_bytes += malloc_usable_size(resized);
    peak_bytes = u64_max(peak_bytes, heap_bytes);
    return resized;
}

void *counted_alloc(size_t size)
{
    return counted_resize(NULL, size);
}

void *counted_alloc_zero(size_t count, size_t size)
{
    return memset(counted_alloc(count * size), 0, count * size);
}

void counted_free(void *pointer)
{
    heap_bytes -= malloc_usable_size(pointer);
    free(pointer);
}

/* ---- the cases ---- */

struct data {
    struct {
        const char *commands;
        u32 rounds;
    } steps[3];
};

/* The session's ID is 2, and the script's SHA-1 is SHA. */
static const struct data little = {{{"raft.session open;script load return~1", 1}}};
static const struct data strings = {{{"raft.session open", 1}, {"set kN #4000 ex 9999", KEYS}}};
static const struct data wide = {{{"mset ... kN #2000", 1}}};
static const struct data large = {{{"set kN #100000", FEW}}};
static const struct data counter = {{{"pfadd c ... N aN", 1}}};
static const struct data list = {{{"rpush c a #480 #480", ELEMENTS / 2}}};
static const struct data jobs = {{{"rpush c #4000", KEYS}}};
static const struct data large_jobs = {{{"rpush c #60000", FEW}}};
static const struct data hash = {{{"hset c N #400", ELEMENTS}}};
static const struct data expiring = {{{"hsetex c ex 9999 fields 1 N#200 x", ELEMENTS}}};
static const struct data set = {{{"sadd c N#400", ELEMENTS}}};
static const struct data zset = {{{"zadd c N N#300", ELEMENTS}}};
static const struct data small_sets = {{{"sadd few N#1000;zadd z 0 N#500", FEW}}};
static const struct data stream = {
    {{"xadd c N f #400", ELEMENTS},
     {"xgroup create c g 0;xreadgroup group g a count 1000 streams c >", 1}}};

#define SHA "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

static const struct use {
    const struct data *data;
    u32 rounds;
    const char *names;
    const char *arguments;
} uses[] = {
    {&little, KEYS, "incr decr", "kN"},
    {&little, KEYS, "incrby decrby incrbyfloat", "kN 1"},
    {&little, FEW, "set setnx msetnx append lpush rpush sadd raft.publish raft.spublish",
     "kN #60000"},
    {&little, FEW, "setrange", "kN 100000 x"},
    {&little, FEW, "hsetnx raft.cas", "kN 0 #60000"},
    {&little, FEW, "xadd", "c N f #60000"},
    {&little, FEW, "raft.time", ""},
    {&little, FEW, "raft.session", "open"},
    {&little, FEW, "raft.do", "2 N setrange kN 100000 x"},
    {&little, FEW, "raft.user", "delete nobody"},
    {&little, FEW, "raft.maxmemory", "0"},
    {&little, FEW, "raft.eviction", "keep keep keep"},
    {&little, FEW, "raft.notify", "0"},
    {&little, FEW, "script", "load return~N"},
    {&little, FEW, "eval eval_ro", "return~('x'):rep(20000):len() 0"},
    {&little, FEW, "evalsha evalsha_ro", SHA " 0"},
    {&strings, KEYS,
     "get mget strlen getdel del unlink delex exists touch type persist ttl pttl "
     "expiretime pexpiretime raft.get raft.usage watch digest bitcount",
     "kN"},
    {&wide, 1, "del", "... kN"},
    {&strings, KEYS, "set getset mset append", "kN x"},
    {&strings, KEYS, "setex psetex setrange setbit getrange substr", "kN 7 1"},
    {&strings, KEYS, "expire pexpire expireat pexpireat getbit", "kN 99999"},
    {&strings, KEYS, "getex", "kN ex 5"},
    {&strings, KEYS, "cas", "kN #4000 x"},
    {&strings, KEYS, "delifeq", "kN #4000"},
    {&strings, KEYS, "copy rename renamenx", "kN otherN"},
    {&strings, KEYS, "move bitpos", "kN 1"},
    {&strings, FEW, "raft.bind", "kN 2"},
    {&strings, FEW, "object", "encoding kN"},
    {&strings, 2, "dbsize randomkey flushall flushdb", ""},
    {&strings, 2, "scan keys", "0"},
    {&strings, 2, "raft.scan", "0 k1"},
    {&large, FEW, "bitop", "or k1 k1 k2"},
    {&large, FEW, "bitop", "not otherN k1"},
    {&large, FEW, "setrange setbit", "kN 7 1"},
    {&large, FEW, "append copy rename", "kN otherN"},
    {&large, FEW, "bitfield", "kN incrby u8 0 1"},
    {&large, FEW, "bitfield_ro", "kN get u8 0"},
    {&counter, FEW, "pfadd pfcount", "c otherN"},
    {&counter, FEW, "pfmerge", "otherN c"},
    {&list, 1, "lrem", "c 0 a"},
    {&list, 1, "lpos", "c a count 0"},
    {&list, KEYS, "lset", "c N0 b"},
    {&jobs, KEYS, "lpop rpop llen", "c"},
    {&jobs, KEYS, "lpushx rpushx lindex blpop brpop", "c N"},
    {&jobs, FEW, "lrange ltrim", "c 1 20"},
    {&jobs, FEW, "linsert", "c before #4000 #60000"},
    {&large_jobs, FEW, "rpoplpush", "c d"},
    {&jobs, KEYS, "brpoplpush", "c d 0"},
    {&large_jobs, FEW, "lmove", "c d left right"},
    {&jobs, KEYS, "blmove", "c d left right 0"},
    {&jobs, FEW, "lmpop", "1 c left count 10"},
    {&jobs, FEW, "blmpop", "0 1 c left count 10"},
    {&hash, 1, "hset hmset", "c ... N x"},
    {&hash, 1, "hdel hmget", "c ... N"},
    {&hash, FEW, "hget hstrlen hexists hrandfield hscan", "c N"},
    {&hash, 1, "hlen hkeys hvals hgetall", "c"},
    {&hash, KEYS, "hincrby hincrbyfloat", "c otherN 1"},
    {&expiring, 1, "hexpire hpexpire hexpireat hpexpireat", "c 99999 fields W ... N#200"},
    {&expiring, 1, "httl hpttl hexpiretime hpexpiretime hpersist hgetdel", "c fields W ... N#200"},
    {&expiring, 1, "hdel", "c ... N#200"},
    {&hash, 1, "hgetex", "c ex 9 fields W ... N"},
    {&hash, 1, "hsetex", "c ex 9 fields W ... N x"},
    {&set, 1, "sadd smismember", "c ... N"},
    {&set, 1, "srem", "c ... N#400"},
    {&set, 1, "spop srandmember sscan sismember", "c 2000"},
    {&set, KEYS, "smove", "c d N#400"},
    {&set, 1, "scard smembers", "c"},
    {&small_sets, FEW, "sinter sunion sdiff", "few few"},
    {&small_sets, FEW, "sinterstore sunionstore", "dN few few"},
    {&small_sets, FEW, "sdiffstore", "dN few none"},
    {&small_sets, FEW, "sintercard zunion zinter zintercard zdiff", "2 few few"},
    {&small_sets, FEW, "zunionstore zinterstore zdiffstore", "dN 1 z"},
    {&small_sets, FEW, "zrangestore", "dN z 0 -1"},
    {&small_sets, FEW, "zcard", "z"},
    {&small_sets, FEW, "sort", "z alpha get w* store dN"},
    {&small_sets, FEW, "sort", "z alpha store dN"},
    {&jobs, 1, "sort sort_ro", "c alpha by w* limit 0 1"},
    {&small_sets, FEW, "zscore zmscore zrank zrevrank", "z N#500"},
    {&small_sets, FEW, "zrangebylex zlexcount zremrangebylex", "z - +"},
    {&small_sets, FEW, "zrevrangebylex", "z + -"},
    {&zset, 1, "zadd", "c ... N N"},
    {&zset, 1, "zrem", "c ... N#300"},
    {&zset, KEYS, "zincrby", "c N0 N#300"},
    {&zset, 1, "zpopmin zpopmax zrandmember zscan", "c 2000"},
    {&zset, KEYS, "bzpopmin bzpopmax", "c 0"},
    {&zset, 1, "zmpop", "1 c min count 2000"},
    {&zset, 1, "bzmpop", "0 1 c min count 2000"},
    {&zset, 1, "zrange zrevrange zrangebyscore zcount zremrangebyrank zremrangebyscore",
     "c 0 2000"},
    {&zset, 1, "zrevrangebyscore", "c 2000 0"},
    {&stream, 1, "xdel", "c ... N"},
    {&stream, 1, "xack", "c g ... N"},
    {&stream, FEW, "xtrim", "c minid N00"},
    {&stream, 1, "xlen", "c"},
    {&stream, FEW, "xrange xrevrange", "c N N"},
    {&stream, 1, "xread", "streams c 0"},
    {&stream, 1, "xgroup", "delconsumer c g a"},
    {&stream, FEW, "xreadgroup raft.xready", "group g b count 100 streams c >"},
    {&stream, 1, "xpending", "c g - + 1000 a"},
    {&stream, FEW, "xclaim xautoclaim", "c g b 0 N0"},
    {&stream, 1, "xinfo", "stream c full"},
    {&stream, 1, "xsetid", "c 99999"}};

/* ---- running one ---- */

enum mode { PIPELINE, TRANSACTION, SCRIPT };

static struct kv_history *history;

static void tidy(void)
{
    while (store->ops->tidy(store)) {
    }
}

static void prepare(u32 level, const struct data *data)
{
    struct buffer *buffers[] = {&pattern.bytes, &pattern.queued, &pattern.entry, &pattern.reply};
    for (size_t i = 0; i < ARRAY_LENGTH(buffers); i++) {
        buffer_clear(buffers[i]);
        (void)buffer_reserve(buffers[i], 16 * MIB);
    }
    pattern_open_store(level);
    pattern_limits.memory_bytes = BUDGET;
    for (size_t i = 0; i < ARRAY_LENGTH(data->steps) && data->steps[i].rounds > 0; i++)
        ck_assert_int_ne(pipeline(data->steps[i].commands, data->steps[i].rounds)[0], '-');
    history = kv_history_create(128 * KIB);
    kv_keep_history(store, history);
    store->ops->applied(store, context.id.index);
    tidy();
}

static void finish(void)
{
    close_store();
    kv_history_destroy(history);
}

/* Translates the words of a pattern, up to any "...", to Lua that appends them to the table w. */
static void write_words(struct buffer *to, const char *at)
{
    for (; *at != '\0' && *at != '.'; at += *at == ' ') {
        buffer_append_string(to, "i = i + 1 w[i] = '");
        while (*at != '\0' && *at != ' ') {
            int digits = *at == '#' ? (int)strspn(at + 1, "0123456789") : 0;
            if (*at == '#')
                buffer_append_format(to, "'..pad(%.*s)..'", digits, at + 1);
            else if (*at == 'W')
                buffer_append_format(to, "%d", ELEMENTS / 16);
            else if (*at == 'N')
                buffer_append_string(to, "'..n..'");
            else
                buffer_append(to, at, 1);
            at += 1 + digits;
        }
        buffer_append_string(to, "' ");
    }
}

/* The script allocates little, so that its commands reach the limit before its heap does. */
static const char *script(const char *text, u32 rounds)
{
    struct buffer source = {0};
    const char *repeated = strstr(text, "... ");
    buffer_append_format(&source,
                         "local w, p = {}, {} "
                         "local function pad(n) p[n] = p[n] or ('x'):rep(n) return p[n] end "
                         "for n = 1, %u do local i = 0 ",
                         rounds);
    write_words(&source, strncmp(text, "raft.", 5) == 0 ? text + 5 : text);
    if (repeated != NULL) {
        buffer_append_format(&source, "for n = 16, %d, 16 do ", ELEMENTS);
        write_words(&source, repeated + strlen("... "));
        buffer_append_string(&source, "end ");
    }
    buffer_append_string(&source, "redis.call(unpack(w)) end");
    const struct kv_argument words[] = {
        {(const u8 *)"eval", 4}, {source.data, (u32)source.size}, {(const u8 *)"0", 1}};
    pattern_queue_words(words, ARRAY_LENGTH(words));
    buffer_deinit(&source);
    return pattern_flush();
}

/* Undo copies are charged at half of their size, and a script has its heap besides. The journal may
 * also hold an entry's arguments as events, in a buffer that doubles. */
static void run_bounded(enum mode mode, const char *text, u32 rounds, bool may_be_refused)
{
    const char *reply = NULL;
    u64 allowed = (2 * BUDGET) + OVERHEAD;
    if (mode == PIPELINE)
        (void)pipeline("rpush garbage ... #500 #500 #500;del garbage", 1);
    u64 before = peak_bytes = heap_bytes;
    if (mode == PIPELINE) {
        reply = pipeline(text, rounds);
    } else if (mode == TRANSACTION) {
        pattern_queue("del none;lrange none 0 0", 1); /* so that it needs a journal */
        reply = transaction(text, rounds);
        allowed += 2 * pattern.entry.size;
    } else {
        reply = script(text, rounds);
        allowed += BUDGET + 2 * (u64)pattern_limits.reply_bytes;
    }
    ck_assert_msg(reply[0] != '-' || (may_be_refused && strstr(reply, "max-") != NULL),
                  "%s: %s; give it valid arguments in `uses`", text, reply);
    tidy();
    u64 excess = peak_bytes - u64_max(before, heap_bytes);
    ck_assert_msg(excess <= allowed, "%s: %u KiB beyond the data, and %u are allowed", text,
                  (u32)(excess / KIB), (u32)(allowed / KIB));
}

static void assert_bounded(enum mode mode, const char *text, u32 rounds)
{
    run_bounded(mode, text, rounds, mode != PIPELINE);
}

/* A command that `uses` omits gets the key of a string for each required argument. */
static void check_with_strings(enum mode mode, const struct kv_command_info *info)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "%s%.*s", info->name, 3 * info->arguments_min,
                   " kN kN kN kN kN kN");
    prepare(FEATURE_NEWEST, &strings);
    pattern_limits.reply_bytes = BUDGET / 2;
    run_bounded(mode, text, KEYS, true);
    finish();
}

static bool runs_in(enum mode mode, const struct kv_command_info *info)
{
    if (mode == SCRIPT)
        return (info->flags & (KV_NO_MULTI | KV_SCRIPTING)) == 0 &&
               (strncmp(info->name, "raft.", 5) != 0 || (info->flags & KV_PUBLISHES) != 0);
    return mode == PIPELINE || kv_transaction_takes(info->command);
}

static void check_every_command(enum mode mode)
{
    bool seen[KV_COMMAND_END] = {false};
    const struct data *unchanged = &little; /* what the store holds, to save filling it again */
    prepare(FEATURE_NEWEST, unchanged);
    for (const struct use *use = uses; use < uses + ARRAY_LENGTH(uses); use++) {
        for (const char *name = use->names; *name != '\0'; name += *name == ' ') {
            const struct kv_command_info *info =
                kv_command_find((const u8 *)name, strcspn(name, " "));
            ASSERT(info != NULL);
            name += strlen(info->name);
            seen[info->command] = true;
            if (!runs_in(mode, info))
                continue;
            char text[128];
            (void)snprintf(text, sizeof(text), "%s %s", info->name, use->arguments);
            if (unchanged != use->data) {
                finish();
                prepare(FEATURE_NEWEST, use->data);
            }
            if (mode == SCRIPT)
                pattern_limits.reply_bytes = BUDGET / 2;
            u64 digest = store->ops->digest(store);
            assert_bounded(mode, text, use->rounds);
            unchanged = store->ops->digest(store) == digest ? use->data : NULL;
        }
    }
    finish();
    for (u32 command = KV_NONE + 1; command < KV_COMMAND_END; command++)
        if (!seen[command] && runs_in(mode, kv_command_info(command)))
            check_with_strings(mode, kv_command_info(command));
}

START_TEST(every_command__in_a_pipeline_behind_garbage)
{
    check_every_command(PIPELINE);
}
END_TEST

START_TEST(every_command__in_a_transaction)
{
    check_every_command(TRANSACTION);
}
END_TEST

START_TEST(every_command__in_a_script)
{
    check_every_command(SCRIPT);
}
END_TEST

START_TEST(script__pays_for_the_events_of_renewals)
{
    prepare(FEATURE_NEWEST, &(const struct data){{{"set #4000 1", 1}}});
    pattern_limits.reply_bytes = KIB;
    assert_bounded(SCRIPT, "expire #4000 99", KEYS);
    finish();
}
END_TEST

START_TEST(search__keeps_no_more_matches_than_it_can_use)
{
    prepare(FEATURE_NEWEST, &(const struct data){{{"rpush c ... a a a a", 25}}});
    pattern_limits.reply_bytes = KIB;
    pattern_limits.steps = 250000;
    assert_bounded(TRANSACTION, "lpos c a count 0", 1);
    assert_bounded(TRANSACTION, "lrem c 0 a", 1);
    finish();
}
END_TEST

START_TEST(union__of_tiny_members_needs_no_more_than_its_budget)
{
    prepare(FEATURE_NEWEST, &(const struct data){{{"sadd c N", 50000}}});
    pattern_limits.memory_bytes = 3 * MIB;
    u64 before = peak_bytes = heap_bytes;
    ck_assert_str_eq(pipeline("zunionstore d 2 c c", 1), ":50000");
    ck_assert_uint_le(peak_bytes - before, pattern_limits.memory_bytes + OVERHEAD);
    ck_assert_str_eq(pipeline("zcount d 2 2", 1), ":50000");
    finish();
}
END_TEST

START_TEST(small_collections__are_packed)
{
    static const struct {
        const char *text;
        u32 entries;
        u32 bytes_max; /* per entry */
    } shapes[] = {{"sadd c N00", 300, 3},
                  {"sadd c N000000", 300, 5},
                  {"hset c N N0", 300, 8},
                  {"zadd c N N#30", 100, 46}};
    for (size_t i = 0; i < ARRAY_LENGTH(shapes); i++) {
        prepare(FEATURE_NEWEST, &little);
        ck_assert_str_eq(pipeline(shapes[i].text, shapes[i].entries), ":1");
        tidy();
        u64 filled = heap_bytes;
        ck_assert_str_eq(pipeline("del c", 1), ":1");
        tidy();
        ck_assert_uint_gt(filled, heap_bytes + shapes[i].entries);
        ck_assert_uint_le(filled - heap_bytes, (u64)shapes[i].entries * shapes[i].bytes_max);
        finish();
    }
}
END_TEST

/* A server must be able to replay the entries that made 0.3.0 run out of memory. */
START_TEST(level_9__is_bounded_without_new_charges)
{
    static const struct {
        const struct data *data;
        const char *text;
        enum mode mode;
        u32 rounds;
        char reply;
    } cases[] = {{&large, "bitop or k1 k1 k2", PIPELINE, FEW, ':'},
                 {&large, "setrange k1 N x", PIPELINE, FEW, ':'},
                 {&little, "incr k;flushall", PIPELINE, FEW, '+'},
                 {&wide, "del ... kN", TRANSACTION, 1, '*'},
                 {&strings, "expire kN 5", TRANSACTION, KEYS, '*'},
                 {&list, "lrem c 0 a", TRANSACTION, 1, '-'}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        prepare(FEATURE_REFUSALS, cases[i].data);
        assert_bounded(cases[i].mode, cases[i].text, cases[i].rounds);
        ck_assert_int_eq(pattern.reply.data[0], cases[i].reply);
        finish();
    }
}
END_TEST

UNIT_MAIN("kv_memory")
