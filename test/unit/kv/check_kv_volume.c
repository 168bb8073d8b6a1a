/* check_kv_volume.c - commands on a small part of a large value. Every test runs at FEATURE_VOLUME,
 * and at the level before, which must keep its behaviour. */
#include "test/unit/support/kv_pattern_unit.h"

static bool start(int run)
{
    pattern_open_store(run == 0 ? FEATURE_VOLUME : FEATURE_REFUSALS);
    return run == 0;
}

static bool is_refused(const char *reply)
{
    return reply[0] == '-' && strstr(reply, "max-") != NULL;
}

static u32 occurrences(const char *text, const char *part)
{
    u32 count = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        count++;
    return count;
}

START_TEST(setrange__costs_what_it_writes)
{
    bool is_new = start(_i);
    (void)pipeline("set k #1000000 ex 99;setrange k 254 abcd", 1);
    (void)store->ops->work(store);
    ck_assert_str_eq(pipeline("setrange k 999999 yz", 1), ":1000001");
    ck_assert((store->ops->work(store) < 10000) == is_new);
    reload_store(4096);
    ck_assert_str_eq(pipeline("getrange k 253 258", 1), "$6\r\nxabcdx");
    ck_assert_str_eq(pipeline("getrange k -3 -1", 1), "$3\r\nxyz");
    ck_assert_str_eq(pipeline("ttl k", 1), ":99");
    (void)pipeline("set k #1000000", 1);
    ck_assert(is_refused(transaction("setrange k N000 y", 500)) != is_new);
    ck_assert_uint_eq(occurrences(pipeline("get k", 1), "y"), is_new ? 500 : 0);
    close_store();
}
END_TEST

START_TEST(getrange__from_the_end_counts_what_it_returns)
{
    bool is_new = start(_i);
    (void)pipeline("set k #1000000", 1);
    ck_assert(is_refused(transaction("getrange k -N -1;getrange k 999990 -1", 50)) != is_new);
    ck_assert(is_refused(transaction("getrange k -9223372036854775808 9223372036854775807", 50)));
    close_store();
}
END_TEST

/* The limits end the reply at every position, also between the streams. */
START_TEST(xread__returns_a_backlog_in_parts)
{
    bool is_new = start(_i);
    (void)pipeline("xadd a N first #200;xadd b N second #200", 20);
    for (pattern_limits.reply_bytes = 100; is_new && pattern_limits.reply_bytes < 8000;
         pattern_limits.reply_bytes += 37) {
        for (u32 seen[2] = {0}; seen[0] < 20 || seen[1] < 20;) {
            char text[64];
            (void)snprintf(text, sizeof(text), "xread streams a none b %u 0 %u", seen[0], seen[1]);
            const char *reply = pipeline(text, 1);
            u32 count = occurrences(reply, "-0\r");
            ck_assert_msg(count > 0, "%s", reply);
            ck_assert(count == 1 || pattern.reply.size <= pattern_limits.reply_bytes);
            (void)snprintf(text, sizeof(text), "\n%u-0\r", seen[seen[0] == 20] + 1);
            ck_assert_ptr_nonnull(strstr(reply, text));
            seen[0] += occurrences(reply, "first");
            seen[1] += occurrences(reply, "second");
        }
    }
    pattern_limits.reply_bytes = 2000;
    ck_assert(is_refused(pipeline("xread streams a 0", 1)) != is_new);
    ck_assert_int_eq(pipeline("xread streams a b 0 bad", 1)[0], '-');
    ck_assert(is_refused(transaction("xread streams a 0", 1)));
    ck_assert(is_refused(pipeline("eval redis.call('xread','streams','a',0) 0", 1)));
    pattern_limits.reply_bytes = MIB;
    pattern_limits.steps = 100;
    ck_assert(is_refused(pipeline("xread streams a 0", 1)) != is_new);
    close_store();
}
END_TEST

START_TEST(xautoclaim__stops_at_a_full_reply)
{
    bool is_new = start(_i);
    (void)pipeline("xadd s N f #12000000", 3);
    (void)pipeline("xgroup create s g 0", 1);
    (void)pipeline("xreadgroup group g a count 1 streams s >", 3);
    ck_assert(is_refused(transaction("xautoclaim s g b 0 0", 1)));
    const char *reply = pipeline("xautoclaim s g b 0 0", 1);
    ck_assert(is_refused(reply) != is_new);
    ck_assert(!is_new || strncmp(reply, "*3\r\n$3\r\n3-0\r\n*2\r\n", 17) == 0);
    ck_assert_mem_eq(pipeline("xautoclaim s g b 0 3", 1), "*3\r\n$3\r\n0-0\r\n*1\r\n", 17);
    ck_assert_uint_eq(occurrences(pipeline("xpending s g - + 9 b", 1), "-0\r"), is_new ? 3 : 1);
    close_store();
}
END_TEST

/* The journal puts back the items themselves, which a snapshot in progress may still need. */
START_TEST(undo__under_a_snapshot_loses_no_key)
{
    enum { KEYS = 40 };
    static struct names names;
    struct buffer state = {0};
    (void)start(_i);
    names_init(&names, KEYS, 1);
    for (u32 i = 0; i < names.count; i++)
        set_key(store, &names.keys[i], "1", 1);
    (void)pipeline("append log #5000;rpush list a;set lock 1 ex 9", 1);
    u64 digest = store->ops->digest(store);
    store->ops->snapshot_begin(store);
    for (u32 round = 0; take_piece(store, 40, &state); round++) {
        for (u32 i = 0; i < 5; i++) {
            const struct kv_argument words[] = {{(const u8 *)"del", 3},
                                                names.keys[(round + i * 7) % KEYS]};
            pattern_queue_words(words, ARRAY_LENGTH(words));
        }
        ck_assert(is_refused(transaction("append log y;expire list 5;rpush list b;persist lock;"
                                         "incr lock;setrange huge 99999999 x",
                                         1)));
        ck_assert_uint_eq(store->ops->digest(store), digest);
    }
    store->ops->snapshot_end(store);
    assert_state(&state, store, names.keys, names.count);
    buffer_deinit(&state);
    close_store();
}
END_TEST

START_TEST(undo__of_an_append_leaves_no_trace_in_the_digest)
{
    (void)start(_i);
    (void)pipeline("append log #5000", 1);
    store->ops->snapshot_begin(store);
    ck_assert(is_refused(transaction("append log y;setrange huge 99999999 x", 1)));
    store->ops->snapshot_end(store);
    ck_assert_str_eq(pipeline("append log z", 1), ":5001");
    reload_store(4096);
    close_store();
}
END_TEST

UNIT_MAIN_TIMES(2, "kv_volume")
