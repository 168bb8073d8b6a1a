/* check_kv_script_images.c - the cache of compiled scripts, and resetting the heap between runs. */
#include <stdio.h>

#include "common/rng.h"
#include "server/kv/lua/script_cache.h"
#include "server/kv/lua/vm.h"
#include "test/fuzz/script_driver.h"
#include "test/unit/support/unit.h"

/* Each writes to another part of the libraries or of the compiled script, or ends abruptly. */
/* NOLINTBEGIN(bugprone-suspicious-missing-comma): long scripts span several literals */
static const char *const bodies[] = {
    "return {KEYS[1], ARGV[1], tostring({}), #ARGV}",
    "return redis.call('get', KEYS[1] .. ':' .. ARGV[1])",
    "local t = {} for i = 1, 40 do t['k' .. i] = i end return next(t)",
    "local t = {} for i = 1, 2000 do t['k' .. i] = i end return next(t)",
    "local function f(n) return n > 0 and 1 + f(n - 1) or 0 end return f(300)",
    "local n = 0 for _, m in ipairs{_G, string, table, math, bit, cjson, cmsgpack, redis, "
    "getmetatable(''), getmetatable(_G)} do local t = setmetatable({}, m) t.a = 1 "
    "n = n + (t == setmetatable({}, m) and 1 or 0) pcall(function() return t.b end) end return n",
    "return cjson.encode{1 / 3, {[5] = ('x'):rep(900)}}",
    "return #cjson.encode{('x'):rep(5000)}",
    "cjson.encode_number_precision(3) cjson.encode_sparse_array(true, 1, 1) "
    "cjson.encode_invalid_numbers(true) cjson.decode_invalid_numbers(false) "
    "return cjson.encode{1 / 3, 1 / 0}",
    "return cmsgpack.unpack(cmsgpack.pack{math.random(9), string.gsub('abc', '%w', '%0%0')})",
    "return {pcall(rawset, string, 'x', 1), pcall(table.insert, math, 1), pcall(setmetatable, _G)}",
    "return missing",
    "local a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t = 1 \n"
    "local function up() return {a, b, c, d, e, f, g, h, i, j, k.x, l, m, n, o, p, q, r, s, t} end "
    "\n"
    "local _, message = pcall(up) return {message, select(2, xpcall(up, tostring))}",
    "local a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t = 1 \n return k.x",
    "xpcall(error, error) error{err = 'E'}",
    "local t = {} for i = 1, 1e9 do t[i] = i .. '' end",
    "local s = 'x' while true do s = s .. s end",
    "return ((",
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

enum { PADDINGS = 4, FIXED = PADDINGS * ARRAY_LENGTH(bodies), DRIVEN = 32 };

static bool poisons; /* overwrites the previous script before each run */
static u32 level = FEATURE_VERSIONS;
static u64 source_id;
static struct buffer source, reply;

static const struct buffer *echo(void *context, const struct kv_argument *words, u32 count)
{
    static u8 text[] = "$2\r\nhi\r\n";
    static const struct buffer fixed = {.data = text, .size = sizeof(text) - 1};
    (void)context, (void)words, (void)count;
    return &fixed;
}

static void ignore_log(void *context, u32 severity, const struct kv_argument *message)
{
    (void)context, (void)severity, (void)message;
}

static struct script_budget new_budget(void)
{
    return (struct script_budget){.steps = 400000, .reply_bytes = MIB, .heap_bytes = 2 * MIB};
}

static bool run_source(char group, struct script_budget *budget, bool compile_only)
{
    static const struct kv_argument words[] = {{(const u8 *)"key", 3}, {(const u8 *)"word", 4}};
    char sha[SCRIPT_SHA_SIZE];
    memset(sha, group, sizeof(sha));
    const struct script_call call = {.source = {source.data, (u32)source.size},
                                     .source_id = source_id,
                                     .sha = sha,
                                     .arguments = words,
                                     .key_count = 1,
                                     .count = 2,
                                     .level = level,
                                     .compile_only = compile_only,
                                     .budget = budget,
                                     .execute = echo,
                                     .log = ignore_log};
    buffer_clear(&reply);
    if (poisons && sandbox.memory != NULL) {
        memset(sandbox.memory->heap + SANDBOX_LIBRARY_BYTES, 0xa5, 256 * KIB);
        sandbox.memory->resident = NULL;
    }
    return script_run(&call, &reply);
}

static void write_functions(u32 count)
{
    for (u32 i = 0; i < count; i++)
        buffer_append_format(&source, "local function f%u(a) return a.b%u .. 'c%u' end ", i, i, i);
}

/* Compiling the paddings grows nothing, the string table, the stack, and all of the heap. */
static void write_padding(u32 padding)
{
    static const u32 functions[PADDINGS] = {0, 60, 0, 150};
    write_functions(functions[padding]);
    for (u32 i = 0; padding == 2 && i < 2 * 30; i++)
        buffer_append_string(&source, i < 30 ? "local function g() " : "end ");
}

static void write_script(u32 number)
{
    buffer_clear(&source);
    if (number < FIXED) {
        write_padding(number % PADDINGS);
        buffer_append_string(&source, bodies[number / PADDINGS]);
        return;
    }
    struct rng rng;
    rng_init(&rng, number);
    buffer_append_string(&source, "local bytes = '");
    for (u32 i = 0; i < 200; i++)
        buffer_append_format(&source, "\\%u", (u32)rng_range(&rng, 0, 255));
    buffer_append_string(&source, "' " SCRIPT_DRIVER);
}

/* Each block adds about 200 KiB to the heap. */
static void write_large_script(u32 blocks, const char *body, u32 variant)
{
    buffer_clear(&source);
    for (u32 i = 0; i < blocks; i++) {
        buffer_append_string(&source, "do ");
        write_functions(150);
        buffer_append_string(&source, "end ");
    }
    buffer_append_format(&source, "%s --%u", body, variant);
}

static void end(void)
{
    buffer_deinit(&source);
    buffer_deinit(&reply);
}

/* ---- results and charges ---- */

static u64 mix(u64 trace, u64 value)
{
    return (trace ^ value) * 0x100000001b3U + (trace >> 29U);
}

/* Entries of up to 60 scripts. They draw from few scripts or many, in few groups or all. */
static u64 trace_entries(void)
{
    static const char groups[] = "0123456789abcdef";
    struct rng rng;
    u64 trace = 0;
    rng_init(&rng, level);
    for (u32 entry = 0; entry < 150; entry++) {
        struct script_budget budget = new_budget();
        budget.steps = rng_range(&rng, 0, 3) == 0 ? rng_range(&rng, 0, 50000) : 2000000;
        budget.heap_bytes = rng_range(&rng, 0, 5) == 0 ? rng_range(&rng, 60000, 200000) : 2 * MIB;
        u64 first = rng_range(&rng, 0, FIXED + DRIVEN);
        u64 more = rng_range(&rng, 0, 1) == 0 ? 2 : 30;
        u64 group_count = rng_range(&rng, 0, 1) == 0 ? 2 : 16;
        for (u64 left = rng_range(&rng, 1, 60); left > 0 && budget.exceeded == 0; left--) {
            u32 number = (u32)(first + rng_range(&rng, 0, more));
            write_script(number);
            trace = mix(trace, run_source(groups[number % group_count], &budget, false));
            trace = mix(mix(trace, budget.steps), budget.exceeded);
            for (size_t i = 0; budget.exceeded == 0 && i < reply.size; i++)
                trace = mix(trace, reply.data[i]);
        }
    }
    return trace;
}

/* The values are those of 0.5.0, which copied the whole heap and kept one script of each group. */
START_TEST(script_run__results_and_charges_are_those_of_the_released_cache)
{
    static const u64 released[] = {3929255472301689260U, 8426421713510856373U,
                                   10813601880708110367U, 16566019827123575187U,
                                   2012130455651141109U};
    for (u32 i = 0; i < ARRAY_LENGTH(released); i++) {
        level = FEATURE_QUOTAS + i;
        ck_assert_uint_eq(trace_entries(), released[i]);
    }
    poisons = true;
    ck_assert_uint_eq(trace_entries(), released[ARRAY_LENGTH(released) - 1]);
    poisons = false;
    end();
}
END_TEST

/* Scripts on both sides of SCRIPT_RERUN_BYTES, and more of them than the cache holds. */
START_TEST(script_run__large_scripts_are_charged_as_by_the_released_cache)
{
    struct rng rng;
    u64 trace = 0;
    rng_init(&rng, 1);
    for (u32 entry = 0; entry < 6; entry++) {
        struct script_budget budget = {
            .steps = 1024 * MIB, .reply_bytes = MIB, .heap_bytes = 8 * MIB};
        for (u32 i = 0; i < 100; i++) {
            u32 number = (u32)rng_range(&rng, 0, rng_range(&rng, 0, 1) == 0 ? 7 : 200);
            write_large_script(number % 7, bodies[number % 3], number);
            trace = mix(trace, run_source((char)('0' + number % 5), &budget, false));
            trace = mix(mix(trace, budget.steps), reply.size);
        }
    }
    ck_assert_uint_eq(trace, 7297668253274209144U); /* of 0.6.0 */
    end();
}
END_TEST

/* Of the current source, in an entry of its own. */
static u64 trace_run(void)
{
    struct script_budget budget = {.steps = 3000000, .reply_bytes = MIB, .heap_bytes = 8 * MIB};
    u64 trace = run_source('0', &budget, false);
    trace = mix(mix(mix(trace, sandbox.used), budget.steps), budget.exceeded);
    for (size_t i = 0; budget.exceeded == 0 && i < reply.size; i++)
        trace = mix(trace, reply.data[i]);
    return trace;
}

enum { LARGE = 8, MIXED = FIXED + DRIVEN + LARGE };

/* The largest heaps shrink after each run. */
static void write_mixed_script(u32 number)
{
    if (number < LARGE)
        write_large_script(number % 2 == 0 ? 5 : 24, bodies[number / 2], 0);
    else
        write_script(number - LARGE);
}

static void compare_with_fresh_heaps(void)
{
    u64 fresh[MIXED];
    for (u32 number = 0; number < MIXED; number++) {
        sandbox.lua = NULL;
        write_mixed_script(number);
        fresh[number] = trace_run();
    }
    struct rng rng;
    rng_init(&rng, 1);
    for (u32 i = 0, number = 0; i < 5 * MIXED; i++) {
        if (rng_range(&rng, 0, 2) != 0)
            number = (u32)rng_range(&rng, 0, MIXED - 1);
        poisons = rng_range(&rng, 0, 3) == 0;
        write_mixed_script(number);
        ck_assert_msg(trace_run() == fresh[number], "run %u, of script %u, differs", i, number);
    }
    poisons = false;
}

START_TEST(script_run__a_cached_script_runs_as_on_a_fresh_heap)
{
    level = FEATURE_NEWEST;
    compare_with_fresh_heaps();
    level = FEATURE_VERSIONS;
    compare_with_fresh_heaps();
    end();
}
END_TEST

/* ---- the heap ---- */

static void run_script(u32 number)
{
    struct script_budget budget = new_budget();
    write_script(number);
    (void)run_source('0', &budget, false);
}

/* Compiles the script into an empty cache, and copies the heap. */
static bool compile_afresh(u32 number, struct buffer *heap)
{
    struct script_budget budget = new_budget();
    sandbox.lua = NULL;
    write_script(number);
    buffer_clear(heap);
    if (!run_source('0', &budget, true))
        return false;
    buffer_append(heap, sandbox.memory->heap, sandbox.used);
    return true;
}

/* After another script, the compiler's garbage differs, so only the libraries are compared. */
static void check_reset_to(u32 number, const struct buffer *fresh, u32 previous)
{
    struct script_budget budget = new_budget();
    run_script(previous);
    write_script(number);
    ck_assert(run_source('0', &budget, true));
    ck_assert_uint_eq(sandbox.used, fresh->size);
    size_t end = number == previous ? fresh->size : SANDBOX_LIBRARY_BYTES;
    size_t at = 0;
    while (at < end && sandbox.memory->heap[at] == fresh->data[at])
        at++;
    ck_assert_msg(at == end, "script %u after %u: byte %zu differs", number, previous, at);
}

START_TEST(heap_image_restore__undoes_a_run_of_the_same_script)
{
    struct buffer fresh = {0};
    for (u32 number = 0; number < FIXED + 10 * DRIVEN; number++)
        if (compile_afresh(number, &fresh))
            check_reset_to(number, &fresh, number);
    buffer_deinit(&fresh);
    end();
}
END_TEST

START_TEST(heap_image_restore__undoes_a_run_of_another_script)
{
    struct buffer fresh = {0};
    for (u32 number = 0; number < PADDINGS; number++) {
        ck_assert(compile_afresh(number, &fresh));
        for (u32 previous = number + 1; previous < FIXED + DRIVEN; previous++)
            check_reset_to(number, &fresh, previous);
    }
    buffer_deinit(&fresh);
    end();
}
END_TEST

static u64 bytes_restored_for(u32 number)
{
    u64 before = sandbox.restored_bytes;
    run_script(number);
    return sandbox.restored_bytes - before;
}

START_TEST(heap_image_restore__skips_the_libraries_resident_code_and_garbage)
{
    enum { SHORT = 0, OTHER_SHORT = PADDINGS, LONG = PADDINGS - 1 };
    run_script(SHORT);
    run_script(OTHER_SHORT);
    size_t library_size = sandbox.memory->library_size;
    ck_assert_uint_lt(bytes_restored_for(SHORT), library_size / 3);
    ck_assert_uint_lt(bytes_restored_for(SHORT), library_size / 3);
    run_script(LONG);
    size_t image_size = sandbox.memory->resident->heap_size;
    ck_assert_uint_gt(image_size, 4 * library_size);
    ck_assert_uint_lt(bytes_restored_for(LONG), library_size / 2);
    run_script(SHORT);
    ck_assert_uint_lt(bytes_restored_for(LONG), image_size / 2);
    end();
}
END_TEST

/* Some of these sizes leave the string table with less space than a run needs. */
static u32 count_whole_restores(u32 at_level)
{
    u32 count = 0;
    level = at_level;
    for (u32 strings = 300; strings < 1100; strings += 20) {
        buffer_clear(&source);
        for (u32 i = 0; i < strings; i++)
            buffer_append_format(&source, "do local a = 's%u' end ", i);
        buffer_append_string(&source, "local t = {} for i = 1, 40 do t[i] = 'k' .. i end");
        (void)trace_run();
        int buckets = thread_of(sandbox.lua)->global->strings.size;
        count += buckets != sandbox.memory->resident->buckets;
    }
    level = FEATURE_VERSIONS;
    return count;
}

START_TEST(script_run__a_large_script_has_space_for_new_strings)
{
    ck_assert_uint_gt(count_whole_restores(FEATURE_DUE_KEYS), 0);
    ck_assert_uint_eq(count_whole_restores(FEATURE_EVICTION), 0);
    end();
}
END_TEST

/* ---- the cache ---- */

/* All of these have the same SHA-1. */
START_TEST(load__tells_sources_apart_with_and_without_their_ids)
{
    static const struct {
        u32 result;
        u64 id;
    } runs[] = {{1, 1}, {1, 1}, {2, 2}, {2, 2}, {1, 1}, {3, 0}, {3, 0},
                {4, 0}, {1, 0}, {2, 0}, {1, 3}, {1, 3}, {2, 4}, {1, 1}};
    struct script_budget budget = new_budget();
    for (size_t i = 0; i < 2 * ARRAY_LENGTH(runs); i++) {
        if (i < ARRAY_LENGTH(runs)) /* the rest share an entry, and so may be reruns */
            budget = new_budget();
        source_id = runs[i % ARRAY_LENGTH(runs)].id;
        u32 result = runs[i % ARRAY_LENGTH(runs)].result;
        buffer_clear(&source);
        buffer_append_format(&source, "return %u", result);
        ck_assert(run_source('0', &budget, false));
        ck_assert_uint_eq(reply.data[1], '0' + result);
    }
    source_id = 0;
    end();
}
END_TEST

/* Of the current source. */
static bool is_cached(char group)
{
    char sha[SCRIPT_SHA_SIZE];
    const struct script_call call = {.source = {source.data, (u32)source.size}, .sha = sha};
    memset(sha, group, sizeof(sha));
    return script_cache_find(&call) != NULL;
}

static void load_large(u32 blocks, u32 variant, char group)
{
    struct script_budget budget = {.steps = 1024 * MIB, .heap_bytes = 64 * MIB};
    write_large_script(blocks, "return 1", variant);
    ck_assert(run_source(group, &budget, true));
}

START_TEST(load__keeps_many_scripts_and_large_ones)
{
    enum { COUNT = 100 };
    sandbox.lua = NULL;
    for (u32 i = 0; i < COUNT; i++)
        load_large(i == 0 ? 30 : 1, i, '0');
    for (u32 i = 0; i < COUNT; i++) {
        write_large_script(i == 0 ? 30 : 1, "return 1", i);
        ck_assert_msg(is_cached('0'), "script %u is missing", i);
    }
    end();
}
END_TEST

START_TEST(load__evicts_the_scripts_that_are_not_used_again)
{
    sandbox.lua = NULL;
    load_large(1, 0, '0');
    for (u32 i = 1; i < 4000; i++) {
        load_large(0, i, '1');
        write_large_script(1, "return 1", 0);
        if (i % 200 != 0)
            continue;
        ck_assert_msg(is_cached('0'), "it is missing after %u others", i);
        load_large(1, 0, '0');
    }
    write_large_script(0, "return 1", 1);
    ck_assert(!is_cached('1'));
    end();
}
END_TEST

static u64 steps_for(u32 number, char group, struct script_budget *budget)
{
    u64 before = budget->steps;
    write_script(number);
    ck_assert(run_source(group, budget, true));
    return before - budget->steps;
}

/* Otherwise the entry's cost would depend on what this server had cached before. */
START_TEST(load__keeps_the_script_that_an_entry_may_rerun)
{
    struct script_budget budget = {.steps = 1024 * MIB, .heap_bytes = MIB};
    u64 first = steps_for(0, 'a', &budget);
    u64 rerun = steps_for(0, 'a', &budget);
    ck_assert_uint_lt(rerun, first);
    for (u32 i = 0; i < 4000; i++) { /* fills the cache twice */
        write_large_script(0, "return 1", i);
        ck_assert(run_source('b', &budget, true));
    }
    ck_assert_uint_eq(steps_for(0, 'a', &budget), rerun);
    (void)steps_for(1, 'a', &budget);
    ck_assert_uint_eq(steps_for(0, 'a', &budget), first);
    end();
}
END_TEST

UNIT_MAIN("kv_script_images")
