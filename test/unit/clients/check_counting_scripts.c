/* check_counting_scripts.c - which scripts use the number that PUBLISH returns. */
#include <stdio.h>

#include "common/memory.h"
#include "server/clients/push/counting_scripts.h"
#include "test/unit/support/unit.h"

static const char *const counting[] = {
    "return redis.call('publish', 'a', 'b')",
    "if redis.call(\"PUBLISH\", c, m) == 0 then end",
    "local n = -- how many (if any)\n  redis.pcall( 'SPublish', c, m)",
    "local n = --[==[ ]] end ]==] rcall([[publish]], c, m)",
    "n = n + redis.call('publish', c, m)",
    "t = {redis.call('publish', c, m)}",
    "table.insert(t, redis.call('publish', c, m))",
    "s = a..redis.call('publish', c, m)",
    "s = '--' x = 1 and redis.call('publish', c, m)",
    "s = 'it\\'s' while not redis.call('publish', c, m) do end",
    "local name = 'publish' return redis.call(name, c, m)",
    "local ok, n = pcall(redis.call, 'publish', c, m)",
    "return ('publish')",
    "return redis:call('publish', c, m)",
    "redis.call('publish', c, m) return redis.call('publish', c, m)",
};

static const char *const indifferent[] = {
    "",
    "return 1",
    "redis.call('publish', 'a', 'b')",
    "if x then rcall(\"PUBLISH\", c, m) else redis.call('spublish', c, m) end",
    "redis.call('set', k, 1); redis.call('publish', c, m) x = t[1] redis.call('publish', c, m)",
    "-- Emit the event.\nredis.call('publish', c, m) -- return redis.call('publish')",
    "--[[ return redis.call('publish') ]] return 'published', publish, \"'publish'\"",
};

/* Every prefix is scanned in memory of its own, so that a sanitizer sees a read past its end. */
static bool scan(const char *source)
{
    bool counts = false;
    for (u32 size = 0; size <= strlen(source); size++) {
        u8 *copy = memcpy(memory_alloc(u64_max(size, 1)), source, size);
        counts = counting_scripts_scan(&(struct kv_argument){copy, size});
        memory_free(copy);
    }
    return counts;
}

START_TEST(scan__finds_the_calls_whose_result_is_used)
{
    for (size_t i = 0; i < ARRAY_LENGTH(counting); i++)
        ck_assert_msg(scan(counting[i]), "%s", counting[i]);
    for (size_t i = 0; i < ARRAY_LENGTH(indifferent); i++)
        ck_assert_msg(!scan(indifferent[i]), "%s", indifferent[i]);
}
END_TEST

static struct kv_argument sha_of(u64 number, char text[41], bool is_upper)
{
    unsigned long long start = number * 0x9e3779b97f4a7c15;
    (void)snprintf(text, 41, is_upper ? "%016llX%024d" : "%016llx%024d", start, 0);
    return (struct kv_argument){(const u8 *)text, 40};
}

START_TEST(may_include__errs_only_towards_counting)
{
    static struct counting_scripts scripts;
    constexpr u32 COUNT = 3 * COUNTING_SCRIPTS_SLOTS;
    char text[41];
    for (u32 i = 0; i < COUNT; i++) {
        const char *source = i % 2 == 0 ? counting[0] : indifferent[2];
        struct kv_argument sha = sha_of(i, text, false);
        ck_assert(counting_scripts_may_include(&scripts, &sha));
        counting_scripts_note(&scripts, &sha,
                              &(struct kv_argument){(const u8 *)source, (u32)strlen(source)});
        sha = sha_of(i, text, true);
        ck_assert_int_eq(counting_scripts_may_include(&scripts, &sha), i % 2 == 0);
    }
    for (u32 i = 0; i < COUNT; i += 2) {
        const struct kv_argument sha = sha_of(i, text, false);
        ck_assert(counting_scripts_may_include(&scripts, &sha));
    }
}
END_TEST

UNIT_MAIN("counting_scripts")
