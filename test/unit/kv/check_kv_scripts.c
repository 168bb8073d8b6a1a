/* check_kv_scripts.c - scripts: limits, undo, the cache, and equal results on all replicas. */
#include <pthread.h>
#include <stdio.h>

#include "common/rng.h"
#include "test/fuzz/script_driver.h"
#include "test/unit/support/kv_unit.h"

#define EXCEEDED "-ERR script exceeded the limit "

static struct kv_origin origin = {
    .extended = true, .wall_us = 5000000, .script = {KIB, MIB, 1000000, 4 * MIB}};

static u32 level = FEATURE_LIBRARIES;

static void use_default_limits(void)
{
    origin.script.steps = 5000000;
    origin.script.memory_bytes = 64 * MIB;
}

static void next_entry(void)
{
    context.level = level;
    context.id.index++;
    context.time_ns += NS_PER_MS;
}

static const char *apply(struct machine *store, enum kv_command command, const char *first,
                         const char *second)
{
    static const struct kv_limits sizes = {KIB, MIB, MIB};
    static char text[512];
    const struct kv_argument words[] = {{(const u8 *)first, (u32)strlen(first)},
                                        {(const u8 *)second, (u32)strlen(second)}};
    struct buffer reply = {0};
    size_t size = kv_origin_encoded_size(&origin, words, 2);
    u8 *encoded = memory_alloc(size);
    kv_origin_encode(&sizes, &origin, command, words, 2, encoded);
    store->ops->apply(store, &context, encoded, size, &reply);
    (void)snprintf(text, sizeof(text), "%.*s", (int)reply.size - 2, (const char *)reply.data);
    buffer_deinit(&reply);
    memory_free(encoded);
    return text;
}

static const char *eval(struct machine *store, const char *source)
{
    next_entry();
    return apply(store, KV_EVAL, source, "0");
}

static struct machine *finish_snapshot(struct machine *store, struct buffer *state)
{
    struct machine *copy = kv_create();
    while (store->ops->snapshot_next(store, MIB, state))
        continue;
    store->ops->snapshot_end(store);
    copy->ops->set_seed(copy, context.id.index);
    ck_assert(copy->ops->restore(copy, state->data, state->size) && copy->ops->restore_end(copy));
    buffer_deinit(state);
    return copy;
}

START_TEST(eval__runaway_scripts_are_stopped_and_undone)
{
    static const char *const bodies[] = {
        "while true do pcall(function() while true do end end) end",
        "xpcall(error, function() while true do end end)",
        "pcall(string.rep, 'x', 2^40)",
        "local s = 'x' while true do s = s .. s end",
        "string.find(('a'):rep(200), ('a*'):rep(9) .. 'b')",
        "local s = ('1'):rep(1e5) for i = 1, 1e4 do local _ = s < s end",
        "local s = ('1'):rep(1e5) for i = 1, 1e4 do local _ = s + 1 end",
        "local s = ('1'):rep(1e5) for i = 1, 1e4 do local _ = s .. 'x' end",
        "local t = {} for i = 1, 1e4 do t[i] = 1 end for i = 1, 1e4 do t[next(t)] = nil end",
        "table.insert({}, -2^31 + 1, 1)",
        "local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)",
        "local t = {} for i = 1, 9 do t[i] = t end cmsgpack.pack(t)",
        "local t = {} t[1] = t t[2] = t return t",
        "for i = 1, 99 do redis.call('setrange', i, 1e6, 'x') end",
        "local s = ('x'):rep(1e6) return {s, s}",
    };
    struct machine *store = kv_create();
    ck_assert_str_eq(eval(store, "return redis.call('set', 'job', 1)"), "+OK");
    u64 digest = store->ops->digest(store);
    for (size_t i = 0; i < ARRAY_LENGTH(bodies); i++) {
        char source[256];
        (void)snprintf(source, sizeof(source), "redis.call('del', 'job') %s", bodies[i]);
        const char *reply = eval(store, source);
        ck_assert_msg(strstr(reply, EXCEEDED) == reply, "%s: %s", bodies[i], reply);
        ck_assert_uint_eq(store->ops->digest(store), digest);
    }
    store->ops->destroy(store);
}
END_TEST

/* Copies the text, with the names a0 to a59 in place of "@a", and so on for other letters. */
static void expand_names(const char *text, struct buffer *to)
{
    buffer_clear(to);
    for (; *text != '\0'; text++) {
        if (*text != '@') {
            buffer_append(to, text, 1);
            continue;
        }
        text++;
        for (u32 i = 0; i < 60; i++)
            buffer_append_format(to, "%s%c%u", i > 0 ? "," : "", *text, i);
    }
    buffer_append(to, "", 1);
}

/* Each of these loops would fit the budget if only its instructions and bytes were counted. */
START_TEST(eval__slow_instructions_cost_more)
{
    static const char *const bodies[] = {
        ("local @a, @b, @c local function f() return @b end local function g() return @c end "
         "for i = 1, 3000 do f = function() return @a end end"),
        "local function f(...) for i = 1, 2e5 do local @a, @b, @c = ... end end f()",
        "for i = 1, 2e5 do local @a, @b, @c end",
        "local x = 1e308 for i = 1, 2e4 do local _ = x .. '' end",
        "for i = 1, 5000 do string.format('%.99e', 1e-300) end",
        "for i = 1, 8000 do redis.call('exists', 1e308) end",
        "for i = 1, 8000 do cjson.encode(1e308) end",
        "local t, x = {}, {double = 1e308} for i = 1, 8000 do t[i] = x end return t",
        "local s = (' '):rep(6e4) .. 1 for i = 1, 40 do cjson.decode(s) end",
        "local s = ('a'):rep(125) s:rep(8000):find(s .. 'b' .. s, 1, true)",
        "local f = (' '):rep(1e4) for i = 1, 100 do struct.size(f) end",
        "local s = ('a'):rep(1e5) for i = 1, 1000 do pcall(struct.unpack, 's', s) end",
        "local x = 1e-310 for i = 1, 1e5 do x = x * 1.0000001 end",
    };
    struct machine *store = kv_create();
    struct buffer source = {0};
    for (size_t run = 0; run < 2 * ARRAY_LENGTH(bodies); run++) { /* compiled, then cached */
        expand_names(bodies[run / 2], &source);
        const char *reply = eval(store, (const char *)source.data);
        ck_assert_msg(strstr(reply, "script-max-steps") != NULL, "%s: %s", bodies[run / 2], reply);
    }
    buffer_deinit(&source);
    store->ops->destroy(store);
}
END_TEST

START_TEST(eval__misuse_is_an_ordinary_error)
{
    static const char *const cases[][2] = {
        {"local function f() return 1 + f() end return f()", "stack overflow"},
        {"local function f() return (('x'):gsub('x', f)) end return f()", "stack overflow"},
        {"return (('a'):rep(5000)):find(('a?'):rep(5000))", "too complex"},
        {"return cmsgpack.unpack(('\\145'):rep(5000))", "too deeply"},
        {"return cjson.decode(('['):rep(5000))", "too many nested"},
        {"return unpack({}, -2^31, 2^31 - 1)", "too many results"},
        {"error(bit.tohex(255, -2^31))", "000000FF"},
        {"\033Lua", "Error compiling"},
        {"getmetatable('').__index = nil", "readonly"},
        {"return os", "nonexistent"},
        {"return loadstring", "nonexistent"},
    };
    struct machine *store = kv_create();
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const char *reply = eval(store, cases[i][0]);
        ck_assert_msg(reply[0] == '-' && strstr(reply, cases[i][1]), "%s: %s", cases[i][0], reply);
    }
    store->ops->destroy(store);
}
END_TEST

START_TEST(eval__reusing_a_compiled_script_pays_for_its_source)
{
    struct buffer source = {0};
    struct buffer reply = {0};
    buffer_append_format(&source, "%500000s", "return 1");
    struct script_call call = {.source = {source.data, (u32)source.size}};
    char sha[SCRIPT_SHA_SIZE];
    script_sha(&call.source, sha);
    call.sha = sha;
    call.arguments = &call.source; /* none of them is used */
    u64 steps[2];
    for (u32 i = 0; i < 2; i++) {
        struct script_budget budget = {.steps = MIB, .reply_bytes = KIB, .heap_bytes = MIB};
        call.budget = &budget;
        call.level = i == 0 ? FEATURE_QUOTAS : FEATURE_LIBRARIES;
        ck_assert(script_run(&call, &reply));
        u64 before = budget.steps;
        ck_assert(script_run(&call, &reply));
        steps[i] = before - budget.steps;
    }
    ck_assert_uint_lt(steps[0], 1000);
    ck_assert_uint_gt(steps[1], source.size / 128);
    buffer_deinit(&source);
    buffer_deinit(&reply);
}
END_TEST

/* Each leaf recurses as deeply as it can, and each nesting repeats it on as many C calls as it can.
 * Returns a hash of the replies and costs. */
static void *run_deepest_scripts(void *trace)
{
    static const char *const leaves[] = {"cjson.encode(cycle)",
                                         "cjson.decode(json)",
                                         "cmsgpack.unpack(packed)",
                                         "text:find(pattern)",
                                         "text:gsub(pattern, '')",
                                         "('%d'):format(cycle)",
                                         "redis.call('incrbyfloat', 'a', '1e4000x')"};
    static const char *const nestings[] = {
        "xpcall(leaf, leaf)", "xpcall(f, leaf)",
        "xpcall(function() f = function() pcall(leaf) string.gsub('a', 'a', f) end f() end, type)",
        "pcall(function() f = function() return xpcall(leaf, f) end return f() end)",
        ("xpcall(function() f = function() local n = 0 table.sort({text:byte(1, 32)}, function() "
         "n = n + 1 if n == 70 then pcall(leaf) f() end end) end f() end, type)")};
    struct machine *store = kv_create();
    struct buffer source = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(leaves) * ARRAY_LENGTH(nestings); i++) {
        buffer_clear(&source);
        buffer_append_format(
            &source,
            "local cycle, json, packed = {}, ('['):rep(1001), ('\\145'):rep(1001) cycle[1] = cycle "
            "local text, pattern, calls = ('a'):rep(1100), ('a?'):rep(1100), 0 "
            "local function leaf() calls = calls + 1 return %s end "
            "local function f() return tostring(setmetatable({}, {__tostring = f})) end "
            "local _, result = %s return calls .. ' ' .. tostring(result)%c",
            leaves[i % ARRAY_LENGTH(leaves)], nestings[i / ARRAY_LENGTH(leaves)], '\0');
        const char *reply = eval(store, (const char *)source.data);
        ck_assert_msg(reply[0] == '$' && strtol(strchr(reply, '\n'), NULL, 10) > 20, "%s: %s",
                      source.data, reply);
        const struct kv_argument text = {(const u8 *)reply, (u32)strlen(reply)};
        *(u64 *)trace = kv_hash(*(u64 *)trace + kv_of(store)->scripting.budget.steps, &text);
    }
    ck_assert_str_eq(eval(store, "local t = {} t[1] = t return t") + 500, "*1\r\n*1\r\n*1\r");
    buffer_deinit(&source);
    store->ops->destroy(store);
    return NULL;
}

START_TEST(eval__failing_handlers_fit_the_stack)
{
    pthread_attr_t attributes;
    pthread_t thread;
    u64 trace = 0;
    level = FEATURE_QUOTAS;
    origin.script.steps = 20000000;
    origin.script.memory_bytes = 64 * MIB;
    ck_assert_int_eq(pthread_attr_init(&attributes), 0);
    ck_assert_int_eq(pthread_attr_setstacksize(&attributes, SCRIPT_STACK_BYTES), 0);
    ck_assert_int_eq(pthread_create(&thread, &attributes, run_deepest_scripts, &trace), 0);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert_int_eq(pthread_attr_destroy(&attributes), 0);
    /* Pins feature level 7: stock Lua's handling of errors gives this on an unlimited stack. */
    ck_assert_uint_eq(trace, 4800176587847930234U);
}
END_TEST

static void generate(struct rng *rng, struct buffer *source)
{
    static const char *const statements[] = {
        "c('set', k(), r(99))", "c('set', k(), 1, 'px', r(90))",
        "c('pexpireat', k(), 5000 + r(900))", "c('append', k(), ('x'):rep(r(5000)))",
        "c('setrange', k(), r(6000), 'y')", "c('del', k())",
        "c('incrbyfloat', k(), math.exp(r()) ^ r())", "c('rename', k(), k())", "c('persist', k())",
        "c('select', r(0, 2))", "c('move', k(), r(0, 2))", "c('copy', k(), k(), 'db', r(0, 2))",
        "c('raft.bind', k(), 2)", "c(({'flushall', 'flushdb'})[r(9)] or 'time')",
        "c('set', k(), cjson.encode{c('keys', '*'), c('scan', 0), c('randomkey'), c('pttl', k())})",
        "c('set', k(), cmsgpack.pack{[{}] = 1, [{}] = 2, [k] = 3, [c] = tostring({})})",
        "c('set', k(), ((c('get', k()) or ''):sub(1, 40):gsub('%d+', '<%0>')))",
        "c('set', k(), ('%.17g'):format(math.sin(r()) + math.log(r(99)) + bit.bxor(r(9), 5)))",
        "for i = 1, r(60000) do end",
        /* from level 8 */
        "c('set', k(), struct.pack('>Bc0!dI', 2, k(), r(), r(99)))",
        "c('set', k(), c('memory', 'usage', k()) or 0)",
        "c('set', k(), cjson.encode(c('scan', r(0, 2^16) * 2^30, 'match', 'k*')))",
        ("xpcall(function() c('incr', k()) error() end, function() c('incr', k()) assert(r(9) == "
         "1) "
         "end)"),
        ("c('set', k(), select(2, xpcall(cjson.decode, function(e) return e:find(k(), 1, true) or "
         "#e end)))")};
    size_t count = ARRAY_LENGTH(statements) - (level < FEATURE_LIBRARIES ? 5 : 0);
    buffer_clear(source);
    buffer_append_string(
        source, "local c, r = redis.pcall, math.random local function k() return 'k' .. r(9) end");
    for (u32 i = 0; i < 12; i++)
        buffer_append_format(source, " %s", statements[rng_range(rng, 0, count - 1)]);
    buffer_append(source, "", 1);
}

struct replica {
    struct machine *store;
    const char *source;
};

/* A new thread has a new sandbox, at another address and without compiled scripts. */
static void *apply_on_thread(void *argument)
{
    const struct replica *replica = argument;
    (void)apply(replica->store, KV_EVAL, replica->source, "0");
    return NULL;
}

/* Returns a hash of the digests and costs. */
static u64 compare_replicas(void)
{
    struct machine *store = kv_create();
    struct buffer source = {0};
    struct rng rng;
    u64 trace = 0;
    u32 undone = 0;
    rng_init(&rng, 1);
    next_entry();
    ck_assert_str_eq(run(store, "raft.session open"), ":2");
    origin.script.steps = 50000;
    for (u32 round = 0; round < 100; round++) {
        struct buffer state = {0};
        context.date_ms = 5000 + 5 * round;
        store->ops->snapshot_begin(store);
        struct replica replica = {finish_snapshot(store, &state), NULL};
        u64 at_begin = store->ops->digest(store);
        store->ops->snapshot_begin(store);
        for (u32 i = 0; i < 6; i++) {
            if (i % 2 == 0)
                generate(&rng, &source);
            replica.source = (const char *)source.data;
            next_entry();
            store->ops->pass_time(store, &context);
            u64 before = store->ops->digest(store);
            const char *reply = apply(store, KV_EVAL, replica.source, "0");
            bool exceeded = strstr(reply, EXCEEDED) != NULL;
            ck_assert_msg(exceeded ? store->ops->digest(store) == before : reply[0] == '_', "%s",
                          reply);
            undone += exceeded;
            pthread_t thread;
            ck_assert_int_eq(pthread_create(&thread, NULL, apply_on_thread, &replica), 0);
            ck_assert_int_eq(pthread_join(thread, NULL), 0);
            const struct kv *one = kv_of(store);
            const struct kv *other = kv_of(replica.store);
            ck_assert_uint_eq(store->ops->digest(store), store->ops->digest(replica.store));
            ck_assert_uint_eq(one->scripting.budget.steps, other->scripting.budget.steps);
            ck_assert_uint_eq(one->quota.used_bytes, other->quota.used_bytes);
            ck_assert_uint_eq(one->sessions.slots[0].session->bound.count,
                              other->sessions.slots[0].session->bound.count);
            trace = kv_hash_pair(trace + one->scripting.budget.steps, store->ops->digest(store));
            (void)store->ops->snapshot_next(store, i == 0 ? kv_of(store)->taking.head.size : 200,
                                            &state);
        }
        struct machine *old = finish_snapshot(store, &state);
        ck_assert_uint_eq(old->ops->digest(old), at_begin);
        old->ops->destroy(old);
        store->ops->destroy(replica.store);
    }
    ck_assert(undone > 50 && undone < 400);
    buffer_deinit(&source);
    store->ops->destroy(store);
    return trace;
}

/* Pins the feature level. A build that gets another value would diverge from released ones. */
START_TEST(eval__replicas_with_different_histories_agree_at_level_7)
{
    level = FEATURE_QUOTAS;
    ck_assert_uint_eq(compare_replicas(), 8834474531121327841U);
}
END_TEST

START_TEST(eval__replicas_with_different_histories_agree_at_level_8)
{
    ck_assert_uint_eq(compare_replicas(), 5840313037562117835U);
}
END_TEST

/* Returns a hash of the digests and costs. */
static u64 drive_libraries(const char *driver)
{
    struct machine *store = kv_create();
    struct buffer source = {0};
    struct rng rng;
    u64 trace = 0;
    u32 finished = 0;
    rng_init(&rng, 1);
    for (u32 round = 0; round < 1000; round++) {
        buffer_clear(&source);
        buffer_append_string(&source, "local bytes = '");
        for (u32 i = 0; i < 200; i++)
            buffer_append_format(&source, "\\%u", (u32)rng_range(&rng, 0, 255));
        buffer_append_string(&source, "' ");
        buffer_append_string(&source, driver);
        buffer_append(&source, "", 1);
        finished += eval(store, (const char *)source.data)[0] != '-';
        trace =
            kv_hash_pair(trace + kv_of(store)->scripting.budget.steps, kv_of(store)->digest_sum);
    }
    ck_assert_uint_gt(finished, 700);
    buffer_deinit(&source);
    store->ops->destroy(store);
    return trace;
}

START_TEST(libraries__results_and_costs_are_pinned_at_level_7)
{
    level = FEATURE_QUOTAS;
    ck_assert_uint_eq(drive_libraries(SCRIPT_DRIVER), 13388213059149142801U);
}
END_TEST

START_TEST(libraries__results_and_costs_are_pinned_at_level_8)
{
    ck_assert_uint_eq(drive_libraries(SCRIPT_DRIVER_WITH_HANDLERS), 505554046667099283U);
}
END_TEST

static u64 steps_of(const char *source)
{
    struct machine *store = kv_create();
    ck_assert_str_eq(eval(store, source), ":2000");
    u64 steps = origin.script.steps - kv_of(store)->scripting.budget.steps;
    store->ops->destroy(store);
    return steps;
}

/* The stock hash reads the last byte of a string, and skips most of those at its start. */
START_TEST(eval__similar_strings_cost_no_more_than_others)
{
    static const u32 sizes[] = {20, 26, 27, 28, 60, 1000, 4000};
    level = FEATURE_REFUSALS;
    use_default_limits();
    for (size_t i = 0; i < ARRAY_LENGTH(sizes); i++) {
        u64 steps[2];
        for (u32 similar = 0; similar < 2; similar++) {
            char source[512];
            (void)snprintf(source, sizeof(source),
                           "local same, seen, n = ('x'):rep(%u), {}, 0 for i = 1, 4000 do "
                           "local id = 10000 + i %% 2000 local job = %s "
                           "if not seen[job] then seen[job] = true n = n + 1 end end return n",
                           sizes[i], similar ? "id .. same" : "same .. id");
            steps[similar] = steps_of(source);
        }
        ck_assert_uint_lt(steps[1], steps[0] + steps[0] / 50);
        ck_assert_uint_lt(steps[1], 4000 * (200 + sizes[i] / 8));
    }
}
END_TEST

/* The second limit moves the heap, which must not change what the first script costs. */
START_TEST(eval__level_9_allows_a_larger_heap)
{
    static const char small[] = "return #tostring({}) - 17 + 2000";
    static const char large[] = "return #('x'):rep(7e7)";
    struct machine *store = kv_create();
    origin.script.steps = 50000000;
    level = FEATURE_REFUSALS;
    u64 steps = steps_of(small);
    origin.script.memory_bytes = 200 * MIB;
    ck_assert_uint_eq(steps_of(small), steps);
    ck_assert_str_eq(eval(store, large), ":70000000");
    level = FEATURE_LIBRARIES;
    ck_assert_ptr_nonnull(strstr(eval(store, large), "script-max-memory"));
    store->ops->destroy(store);
}
END_TEST

/* One thread's sandbox serves both levels, and has compiled each script at the other one. */
START_TEST(eval__follows_the_level_of_its_entry)
{
    static const char *const cases[][3] = {
        {"return rawget(_G, 'struct') and struct.size('!Bd') or 0", ":0", ":16"},
        {"redis.call('set', 'a', 1) return redis.pcall('memory', 'usage', 'a') == "
         "redis.call('raft.usage', 'a') and 1 or 0",
         ":0", ":1"},
        {"for i = 1, 1500 do redis.call('set', i, 1) end return #redis.call('scan', 0)[2]", ":1501",
         ":1000"},
        {"return tostring(redis.call)", "$20\r\nfunction: 0x00008258",
         "$20\r\nfunction: 0x00008258"}};
    struct machine *store = kv_create();
    for (size_t i = 0; i < 4 * ARRAY_LENGTH(cases); i++) {
        level = i % 2 == 0 ? FEATURE_QUOTAS : FEATURE_LIBRARIES;
        ck_assert_str_eq(eval(store, cases[i / 4][0]), cases[i / 4][1 + i % 2]);
    }
    store->ops->destroy(store);
}
END_TEST

START_TEST(zremrange__costs_no_more_steps_than_at_level_7)
{
    static const char *const removals[] = {"redis.call('zremrangebyrank', 'z', 0, 510)",
                                           "redis.call('zremrangebyrank', 'z', 0, 760)"};
    for (size_t i = 0; i < ARRAY_LENGTH(removals); i++) {
        u64 steps_left[2];
        for (u32 newer = 0; newer < 2; newer++) {
            struct machine *store = kv_create();
            level = newer ? FEATURE_LIBRARIES : FEATURE_QUOTAS;
            use_default_limits();
            (void)eval(store,
                       "for i = 1, 1000 do redis.call('zadd', 'z', i, ('x'):rep(999) .. i) end");
            ck_assert_str_eq(eval(store, removals[i]), "_");
            steps_left[newer] = kv_of(store)->scripting.budget.steps;
            store->ops->destroy(store);
        }
        ck_assert_uint_ge(steps_left[1], steps_left[0]);
    }
}
END_TEST

#define FILL(prefix, count) \
    "for i = 1, " count " do redis.call('set', '" prefix "' .. i, 1) end return 1"

START_TEST(scan__deletes_more_keys_than_unpack_takes)
{
    static const char *const counts[] = {"10", "1000", "10000"};
    struct machine *store = kv_create();
    use_default_limits();
    ck_assert_str_eq(eval(store, FILL("other:", "9000")), ":1");
    for (size_t i = 0; i < ARRAY_LENGTH(counts); i++) {
        char source[256];
        (void)snprintf(
            source, sizeof(source),
            "local c, n = 0, 0 repeat local r = redis.call('scan', c, 'match', 'c:*', 'count', %s) "
            "c = tonumber(r[1]) n = n + redis.call('del', unpack(r[2])) until c == 0 return n",
            counts[i]);
        ck_assert_str_eq(eval(store, FILL("c:", "9000")), ":1");
        ck_assert_str_eq(eval(store, source), ":9000");
    }
    ck_assert_str_eq(eval(store, "return #redis.call('scan', 0, 'count', 9000)[2]"), ":9000");
    store->ops->destroy(store);
}
END_TEST

START_TEST(scan__continues_through_changes)
{
    static const char *const betweens[][2] = {
        {"", ":3500"},
        {"redis.call('set', 'new' .. c, 1)", ":3500"},
        {"redis.call('scan', 0, 'match', 'k1*')", ":3500"},
        {"assert(#redis.call('scan', c, 'match', 'none')[2] == 0)", ":3500"},
        {"assert(#redis.call('scan', c, 'match', 'k*', 'type', 'hash')[2] == 0)", ":3500"},
        {"redis.call('select', 1) redis.call('scan', c, 'match', 'k*') redis.call('select', 0)",
         ":3500"},
        {"redis.call('flushdb')", ":1000"}};
    struct machine *store = kv_create();
    use_default_limits();
    ck_assert_str_eq(eval(store, FILL("k", "3500")), ":1");
    for (size_t i = 0; i < ARRAY_LENGTH(betweens); i++) {
        char source[512];
        (void)snprintf(
            source, sizeof(source),
            "local c, n, seen = '0', 0, {} repeat local r = redis.call('scan', c, 'match', 'k*') "
            "for _, k in ipairs(r[2]) do assert(not seen[k]) seen[k] = true n = n + 1 end "
            "c = r[1] %s until c == '0' return n",
            betweens[i][0]);
        ck_assert_str_eq(eval(store, source), betweens[i][1]);
    }
    store->ops->destroy(store);
}
END_TEST

START_TEST(scan__pages_are_equal_on_all_replicas)
{
    static const char page[] =
        "local r = redis.call('scan', redis.call('get', 'cursor') or 0, 'match', 'k*') "
        "redis.call('set', 'cursor', r[1]) redis.call('rpush', 'found', unpack(r[2])) return r[1] "
        "+ 0";
    struct machine *store = kv_create();
    use_default_limits();
    ck_assert_str_eq(eval(store, FILL("k", "2500")), ":1");
    u64 trace = 0;
    for (u32 i = 0; i < 3; i++) {
        struct buffer state = {0};
        store->ops->snapshot_begin(store);
        struct machine *other = finish_snapshot(store, &state); /* with another seed */
        ck_assert_int_eq(strcmp(eval(store, page), ":0") == 0, i == 2);
        (void)apply(other, KV_EVAL, page, "0");
        u64 steps = kv_of(store)->scripting.budget.steps;
        ck_assert_uint_eq(kv_of(other)->scripting.budget.steps, steps);
        ck_assert_uint_eq(other->ops->digest(other), store->ops->digest(store));
        trace = kv_hash_pair(trace + steps, store->ops->digest(store));
        other->ops->destroy(other);
    }
    ck_assert_str_eq(run(store, "llen found"), ":2500");
    ck_assert_uint_eq(trace, 5587502521561603818U); /* pins feature level 8 */
    store->ops->destroy(store);
}
END_TEST

START_TEST(cache__eval_does_not_evict_loaded_scripts)
{
    struct machine *store = kv_create();
    next_entry();
    char *sha = memory_copy_string(apply(store, KV_SCRIPT, "load", "return 'kept'") + 5);
    for (u32 i = 0; i < KV_SCRIPTS_MAX + 10; i++) {
        char source[32];
        (void)snprintf(source, sizeof(source), "return %u", i);
        (void)eval(store, source);
    }
    ck_assert_uint_eq(kv_of(store)->scripts.count, KV_SCRIPTS_MAX);
    ck_assert_str_eq(apply(store, KV_EVALSHA, sha, "0"), "$4\r\nkept");
    memory_free(sha);
    store->ops->destroy(store);
}
END_TEST

START_TEST(cache__keeps_a_script_in_use_from_level_12_on)
{
    for (level = FEATURE_VERSIONS; level <= FEATURE_DUE_KEYS; level++) {
        struct machine *store = kv_create();
        char sha[SCRIPT_SHA_SIZE + 1] = "";
        script_sha(&(struct kv_argument){(const u8 *)"return 'busy'", 13}, sha);
        (void)eval(store, "return 'busy'");
        u32 misses = 0;
        for (u32 i = 0; i < KV_SCRIPTS_MAX + 200; i++) {
            char source[32];
            (void)snprintf(source, sizeof(source), "return %u", i);
            (void)eval(store, source);
            context.id.index++;
            misses += i % 100 == 0 && apply(store, KV_EVALSHA, sha, "0")[0] == '-';
        }
        ck_assert_uint_eq(misses, level == FEATURE_VERSIONS ? 2 : 0);
        store->ops->destroy(store);
    }
    level = FEATURE_LIBRARIES;
}
END_TEST

START_TEST(apply__older_levels_know_no_databases)
{
    struct machine *store = kv_create();
    context.level = FEATURE_OWNERS;
    ck_assert_str_eq(apply(store, KV_SET, "a", "1"), "-" KV_LEVEL_ERROR);
    ck_assert_str_eq(run(store, "set a 1"), "+OK");
    ck_assert_str_eq(run(store, "copy a b db 1 db 0"), "-ERR DB index is out of range");
    store->ops->destroy(store);
}
END_TEST

UNIT_MAIN("kv_scripts")
