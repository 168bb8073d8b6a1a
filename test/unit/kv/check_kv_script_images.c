/* check_kv_script_images.c - the cache of compiled scripts, and resetting the heap between runs. */
#include <stdio.h>

#include "common/rng.h"
#include "server/kv/lua/sandbox.h"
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

/* Compiling the paddings grows nothing, the string table, the stack, and all of the heap. */
static void write_padding(u32 padding)
{
    static const u32 functions[PADDINGS] = {0, 60, 0, 150};
    for (u32 i = 0; i < functions[padding]; i++)
        buffer_append_format(&source, "local function f%u(a) return a.b%u .. 'c%u' end ", i, i, i);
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

/* ---- the heap ---- */

static void run_script(u32 number)
{
    struct script_budget budget = new_budget();
    write_script(number);
    (void)run_source('0', &budget, false);
}

/* After another script, the compiler's garbage differs, so only the libraries are compared. */
static void check_reset_to(u32 number, u32 previous)
{
    const struct sandbox_memory *memory = sandbox.memory;
    struct script_budget budget = new_budget();
    write_script(number);
    if (!run_source('0', &budget, true))
        return;
    const struct sandbox_image *image = &memory->images[0];
    ck_assert_uint_eq(sandbox.used, image->heap_size);
    size_t end = number == previous ? image->heap_size : SANDBOX_LIBRARY_BYTES;
    size_t at = 0;
    while (at < end && memory->heap[at] == image->data[at])
        at++;
    ck_assert_msg(at == end, "script %u after %u: byte %zu differs", number, previous, at);
}

START_TEST(heap_image_restore__undoes_a_run_of_the_same_script)
{
    for (u32 number = 0; number < FIXED + 10 * DRIVEN; number++) {
        run_script(number);
        check_reset_to(number, number);
    }
    end();
}
END_TEST

START_TEST(heap_image_restore__undoes_a_run_of_another_script)
{
    for (u32 number = 0; number < FIXED + DRIVEN; number++) {
        for (u32 next = 0; next < PADDINGS && next < number; next++) {
            run_script(next);
            run_script(number);
            check_reset_to(next, number);
        }
    }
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
    ck_assert_uint_gt(sandbox.memory->images[0].heap_size, 4 * library_size);
    ck_assert_uint_lt(bytes_restored_for(LONG), library_size / 2);
    size_t image_size = sandbox.memory->images[0].heap_size;
    run_script(SHORT);
    ck_assert_uint_lt(bytes_restored_for(LONG), image_size / 2);
    end();
}
END_TEST

/* ---- the cache ---- */

START_TEST(load__keeps_many_scripts_of_one_group)
{
    for (u32 number = 0; number < 2 * SANDBOX_SCRIPT_IMAGES; number++)
        run_script(FIXED + number / 2);
    for (u32 at = 0; at < SANDBOX_SCRIPT_IMAGES; at++)
        ck_assert_uint_ne(sandbox.memory->images[at].heap_size, 0);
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
    struct script_budget budget = new_budget();
    budget.steps *= 10;
    u64 first = steps_for(0, 'a', &budget);
    u64 rerun = steps_for(0, 'a', &budget);
    ck_assert_uint_lt(rerun, first);
    for (u32 i = 0; i < 2 * SANDBOX_SCRIPT_IMAGES; i++)
        (void)steps_for(1 + i, 'b', &budget);
    ck_assert_uint_eq(steps_for(0, 'a', &budget), rerun);
    (void)steps_for(1, 'a', &budget);
    ck_assert_uint_eq(steps_for(0, 'a', &budget), first);
    end();
}
END_TEST

UNIT_MAIN("kv_script_images")
