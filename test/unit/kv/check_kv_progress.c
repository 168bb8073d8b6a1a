/* check_kv_progress.c - long commands report progress, which keeps keep-alives going. */
#include "server/kv/kv_origin.h"
#include "test/unit/support/kv_log_unit.h"

static u32 reports;

static void count_report(struct machine_progress *progress)
{
    (void)progress;
    reports++;
}

static void apply_words(enum kv_command command, const char *first, const char *second,
                        const char *third)
{
    static const struct kv_limits sizes = {64 * KIB, MIB, 16 * MIB};
    static const struct kv_origin origin = {
        .extended = true, .wall_us = 1, .script = {64 * KIB, 16 * MIB, 100000000, 64 * MIB}};
    const struct kv_argument words[] = {{(const u8 *)first, (u32)strlen(first)},
                                        {(const u8 *)second, (u32)strlen(second)},
                                        {(const u8 *)third, (u32)strlen(third)}};
    struct buffer reply = {0};
    u8 entry[KIB];
    kv_origin_encode(&sizes, &origin, command, words, 3, entry);
    context.id.index++;
    store->ops->apply(store, &context, entry, kv_origin_encoded_size(&origin, words, 3), &reply);
    ck_assert_msg(reply.data[0] != '-', "%.*s", (int)reply.size, (const char *)reply.data);
    buffer_deinit(&reply);
}

static void eval(const char *source)
{
    apply_words(KV_EVAL, source, "0", "unused");
}

#define MANY_KEYS "for i = 1, 50000 do redis.call('set', i, 1) end"
#define LONG_KEY  "redis.call('set', ('a'):rep(60000), 1)"
#define SLOW      "*aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab"

static const struct {
    const char *setup, *transaction, *script;
} listings[] = {
    {MANY_KEYS, "keys x;get x", NULL},
    {MANY_KEYS, NULL, "redis.call('randomkey')"},
    {LONG_KEY, "keys " SLOW ";get x", NULL},
    {LONG_KEY, "scan 0 match " SLOW ";get x", NULL},
    {LONG_KEY, NULL, "redis.call('keys', '" SLOW "')"},
    {"redis.call('sadd', 's', ('a'):rep(60000))", "sscan s 0 match " SLOW ";get x", NULL}};

START_TEST(listing__reports_progress)
{
    struct machine_progress progress = {count_report};
    open_store(FEATURE_NEWEST);
    eval(listings[_i].setup);
    context.progress = &progress;
    reports = 0;
    if (listings[_i].script != NULL)
        eval(listings[_i].script);
    else
        expect(listings[_i].transaction, "*2");
    ck_assert_uint_ge(reports, 20);
    context.progress = NULL;
    close_store();
}
END_TEST

START_TEST(large_reply__reports_progress)
{
    struct machine_progress progress = {count_report};
    open_store(FEATURE_NEWEST);
    eval("redis.call('set', 'k', ('a'):rep(300000)) "
         "for i = 1, 3 do redis.call('rpush', 'l', ('a'):rep(300000)) end");
    context.progress = &progress;
    reports = 0;
    apply_words(KV_MGET, "k", "k", "k");
    ck_assert_uint_ge(reports, 3);
    reports = 0;
    apply_words(KV_LRANGE, "l", "0", "-1");
    ck_assert_uint_ge(reports, 3);
    context.progress = NULL;
    close_store();
}
END_TEST

START_TEST(publish__reports_progress_for_each_message)
{
    struct machine_progress progress = {count_report};
    open_store(FEATURE_NEWEST);
    context.progress = &progress;
    reports = 0;
    eval("for i = 1, 100 do redis.call('publish', 'news', i) end");
    ck_assert_uint_ge(reports, 100);
    context.progress = NULL;
    close_store();
}
END_TEST

UNIT_MAIN_TIMES(ARRAY_LENGTH(listings), "kv_progress")
