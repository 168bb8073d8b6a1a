/* check_kv_due.c - keys, fields and sessions that are due, but wait behind others for their
 * deletion. test_redis_overdue.py compares every command with Redis. */
#include "server/kv/snapshot/kv_export.h"
#include "test/unit/support/kv_pattern_unit.h"

#define REFUSED "setrange huge 99999999 x"

enum { BACKLOG = 4000, DATE_MS = 5000, HOUR_MS = 3600000 };

/* The reply with a space in the place of each line end. */
static const char *flat(const char *reply)
{
    static char text[4096];
    size_t size = 0;
    for (; *reply != '\0' && size + 1 < sizeof(text); reply++)
        if (*reply != '\r')
            text[size++] = (char)(*reply == '\n' ? ' ' : *reply);
    text[size] = '\0';
    return text;
}

#define EXPECT(text, reply)      ck_assert_str_eq(flat(pipeline(text, 1)), reply)
#define EXPECT_EXEC(text, reply) ck_assert_str_eq(flat(transaction(text, 1)), reply)

static void start(u32 level)
{
    pattern_open_store(level);
    context.time_ns = NS_PER_MS;
}

static void tick(u64 ms, u64 date_ms)
{
    context.id.index++;
    context.time_ns += ms * NS_PER_MS;
    context.date_ms = date_ms;
    store->ops->pass_time(store, &context);
    context.date_ms = 0;
}

/* These keys sort first, so whatever falls due with them waits for about 90 commands. */
static void fall_due(void)
{
    (void)pipeline("set aN 1 px 10", BACKLOG);
    tick(10, 0);
}

static void fields_fall_due(void)
{
    (void)pipeline("hsetex a px 10 fields 1 N 1", BACKLOG);
    tick(10, 0);
}

static bool is_stored(const char *name)
{
    const struct kv_argument key = {(const u8 *)name, (u32)strlen(name)};
    return kv_find_stored(kv_of(store), &key, kv_hash(store->seed, &key)) != NULL;
}

START_TEST(key__is_hidden_from_reads_and_stays_stored)
{
    start(FEATURE_NEWEST);
    EXPECT("set k 1 px 10;rpush l x;pexpire l 10;set live 1", "+OK");
    fall_due();
    reload_store(4096);
    ck_assert_str_eq(run(store, "mget k live"), "*2 _ $1 1"); /* before any further entry */
    EXPECT_EXEC("get k;exists k l;pttl k;type l;llen l;keys *;randomkey",
                "*7 _ :0 :-2 +none :0 *1 $4 live $4 live");
    EXPECT("scan 0 count 10000", "*2 $1 0 *1 $4 live");
    ck_assert_ptr_null(strstr(pipeline("raft.scan 0 k", 1), "$1"));
    EXPECT("eval return~{redis.call('get','k'),redis.call('keys','*'),redis.call('randomkey')} 0",
           "*3 _ *1 $4 live $4 live");
    EXPECT("del live;randomkey", "_");
    ck_assert(is_stored("k") && is_stored("l"));
    ck_assert_int_gt(strtol(pipeline("dbsize", 1) + 1, NULL, 10), 2);
    close_store();
}
END_TEST

START_TEST(key__stays_readable_below_the_level_and_is_hidden_after_the_rise)
{
    start(FEATURE_DUE_KEYS - 1);
    EXPECT("set k 1 px 10", "+OK");
    fall_due();
    EXPECT("get k", "$1 1");
    context.level = FEATURE_DUE_KEYS;
    EXPECT("get k", "_");
    close_store();
}
END_TEST

/* The next leader's clocks may be behind those of this read. */
START_TEST(key__is_not_hidden_by_the_clocks_of_a_read)
{
    start(FEATURE_NEWEST);
    EXPECT("set k 1 px 10;set dated 1 pxat 5000", "+OK");
    context.time_ns += NS_PER_S;
    context.date_ms = HOUR_MS;
    ck_assert_str_eq(run(store, "exists k dated"), ":2");
    close_store();
}
END_TEST

START_TEST(key__is_deleted_by_a_write_with_its_event)
{
    struct kv_history *history = kv_history_create(16 * MIB);
    struct kv_mark mark;
    struct kv_reader reader;
    struct kv_change change;
    start(FEATURE_NEWEST);
    EXPECT("set k 7 px 10;set other 1 px 10", "+OK");
    fall_due();
    u64 index = context.id.index;
    kv_keep_history(store, history);
    store->ops->applied(store, index);
    EXPECT_EXEC("del other;incr k;pttl k", "*3 :0 :1 :-1");
    ck_assert(!is_stored("other"));
    store->ops->applied(store, context.id.index);
    ck_assert(kv_history_find(history, index, &mark) && kv_reader_begin(&reader, history, mark));
    u32 expired = 0;
    while (kv_reader_next(&reader, &change) && change.kind == KV_CHANGE_ENDED)
        expired++;
    ck_assert_uint_eq(expired, KV_END_EACH_COMMAND + 2);
    ck_assert(change.kind == KV_CHANGE_SET && change.is_new);
    kv_reader_end(&reader);
    close_store();
    kv_history_destroy(history);
}
END_TEST

START_TEST(key__is_still_due_after_an_undone_write)
{
    start(FEATURE_NEWEST);
    EXPECT("set k 1 px 10;hsetex h px 10 fields 1 f 1;hset h g 2", ":1");
    (void)pipeline("set aN 1 px 10", BACKLOG);
    fields_fall_due();
    ck_assert_int_eq(transaction("set k 2;hset h i 3;hincrby h f 5;hdel h g;" REFUSED, 1)[0], '-');
    reload_store(4096);
    ck_assert(is_stored("k"));
    EXPECT_EXEC("get k;hgetall h;hlen h", "*3 _ %1 $1 g $1 2 :2");
    close_store();
}
END_TEST

static bool count_key(void *count, const struct kv_exported *key)
{
    (void)key;
    ++*(u32 *)count;
    return true;
}

START_TEST(key__is_not_exported)
{
    u32 count = 0;
    start(FEATURE_NEWEST);
    EXPECT("set live 1 px 11", "+OK");
    fall_due();
    kv_export(store, count_key, &count);
    ck_assert_uint_eq(count, 1);
    close_store();
}
END_TEST

/* ---- dates ---- */

START_TEST(date__of_a_tick_is_kept_only_while_something_is_due_by_it)
{
    start(FEATURE_NEWEST);
    (void)pipeline("set aN 1 pxat 5000", BACKLOG);
    EXPECT("set k 1 pxat 5000", "+OK");
    tick(1, HOUR_MS);
    tick(1, DATE_MS - 1); /* the clocks were set back */
    reload_store(4096);
    ck_assert_str_eq(run(store, "get k"), "_");
    ck_assert_uint_lt(store->ops->due_date_ms(store), DATE_MS - 1);
    u64 digest = store->ops->digest(store);
    kv_of(store)->passed.date_ms++;
    ck_assert_uint_ne(store->ops->digest(store), digest);
    while (store->ops->due_date_ms(store) != 0)
        tick(1, DATE_MS - 1);
    ck_assert_uint_eq(kv_of(store)->passed.date_ms, 0);
    EXPECT("set k 2 pxat 6000;get k", "$1 2");
    close_store();
}
END_TEST

START_TEST(date__in_the_future_outlasts_a_backlog_from_a_clock_that_was_ahead)
{
    start(FEATURE_NEWEST);
    (void)pipeline("set aN 1 pxat 5000", BACKLOG);
    tick(1, HOUR_MS);
    EXPECT("set lock first nx pxat 6000;set lock second nx pxat 6000", "_");
    EXPECT("set k 1;pexpireat k 6000;hsetex h pxat 6000 fields 1 f 1", ":1");
    reload_store(4096);
    while (store->ops->due_date_ms(store) != 0)
        tick(0, 1);
    EXPECT_EXEC("get lock;pexpiretime k;hpexpiretime h fields 1 f", "*3 $5 first :6000 *1 :6000");
    tick(6000, 6000);
    EXPECT("exists lock k h", ":0");
    close_store();
}
END_TEST

/* ---- WATCH ---- */

static struct buffer watch(const char *name)
{
    const struct kv_argument key = {(const u8 *)name, (u32)strlen(name)};
    struct buffer reply = {0};
    struct buffer watched = {0};
    struct value value;
    run_arguments(store, KV_WATCH, &key, 1, &reply);
    (void)value_read(reply.data, reply.size, &value);
    kv_watched_add(&watched, value.data, value.size);
    buffer_deinit(&reply);
    return watched;
}

/* Consumes `watched`. */
static bool aborts(struct buffer watched)
{
    struct buffer entry = encode_watching(&watched, "set done 1");
    context.id.index++;
    bool is_aborted = strcmp(apply(store, &context, &entry), "*1 +OK") != 0;
    buffer_deinit(&entry);
    buffer_deinit(&watched);
    return is_aborted;
}

START_TEST(watch__ignores_the_deletion_of_a_key_that_was_due)
{
    start(FEATURE_NEWEST);
    (void)pipeline("set bN 1", KV_RECENT_REMOVALS_MAX);
    EXPECT("set k 1 px 10;set l 1 px 10", "+OK");
    fall_due();
    ck_assert(!aborts(watch("k")));
    struct buffer watched[] = {watch("k"), watch("l"), watch("l")};
    EXPECT("del k", ":0");
    ck_assert(!aborts(watched[0]));
    while (is_stored("l"))
        tick(1, 0);
    reload_store(4096);
    ck_assert(!aborts(watched[1]));
    (void)pipeline("del bN", KV_RECENT_REMOVALS_MAX); /* the record of "l" moves to its group */
    ck_assert(!aborts(watched[2]));
    close_store();
}
END_TEST

START_TEST(watch__notices_a_key_that_was_written_or_fell_due)
{
    start(FEATURE_NEWEST);
    EXPECT("set k 1 px 10;set l 1 px 10;set later 1 px 11", "+OK");
    fall_due();
    struct buffer watched[] = {watch("later"), watch("k"), watch("l"), watch("missing")};
    EXPECT("set k 2 px 1;set l 2;del l;set missing 1 px 1", "+OK");
    context.time_ns += NS_PER_MS;
    for (u32 i = 0; i < ARRAY_LENGTH(watched); i++)
        ck_assert_msg(aborts(watched[i]), "watch %u", i);
    ck_assert(is_stored("later") && is_stored("missing"));
    close_store();
}
END_TEST

START_TEST(watch__notices_a_field_that_fell_due)
{
    start(FEATURE_NEWEST);
    EXPECT("hsetex h px 10 fields 1 f 1", ":1");
    struct buffer watched = watch("h");
    fields_fall_due();
    ck_assert(aborts(watched));
    close_store();
}
END_TEST

/* ---- sessions ---- */

START_TEST(session__is_over_and_has_no_keys)
{
    start(FEATURE_NEWEST);
    (void)pipeline("raft.session open ttl 10", 499);
    EXPECT("raft.session open ttl 10;set lock first session 501", "+OK");
    tick(10, 0);
    reload_store(4096);
    ck_assert_str_eq(run(store, "get lock"), "_");
    EXPECT("raft.session list", "*0");
    ck_assert(is_stored("lock"));
    EXPECT("set lock second nx", "+OK");
    expect("raft.session keepalive 501", "-NOSESSION");
    expect("raft.do 501 1 incr n", "-NOSESSION");
    ck_assert_ptr_nonnull(kv_sessions_find(&kv_of(store)->sessions, 501));
    while (store->ops->due_ns(store) != 0)
        tick(1, 0);
    EXPECT("get lock", "$6 second");
    close_store();
}
END_TEST

/* ---- fields ---- */

START_TEST(field__is_never_returned)
{
    start(FEATURE_NEWEST);
    EXPECT("hsetex h px 10 fields 2 e 1 f 1;hset h g 2;hsetex gone px 10 fields 1 f 1", ":1");
    fields_fall_due();
    EXPECT_EXEC("hget h f;hmget h f g;hexists h f;hstrlen h f;hpttl h fields 2 f g;hlen h",
                "*6 _ *2 _ $1 2 :0 :0 *2 :-2 :-1 :3");
    EXPECT_EXEC("hkeys h;hvals h;hgetall h;hscan h 0 novalues",
                "*4 *1 $1 g *1 $1 2 %1 $1 g $1 2 *2 $1 0 *1 $1 g");
    EXPECT_EXEC("hrandfield h;hrandfield h 2;hrandfield h -3", "*3 $1 g *1 $1 g *3 $1 g $1 g $1 g");
    EXPECT_EXEC("hrandfield gone;hrandfield gone -2;hgetall gone", "*3 _ *0 %0");
    close_store();
}
END_TEST

START_TEST(field__is_skipped_in_a_large_hash)
{
    start(FEATURE_NEWEST);
    (void)pipeline("hsetex h px 10 fields 1 tN 1;hsetex h pxat 5000 fields 1 dN 1", BACKLOG);
    (void)pipeline("hset h liveN 1;hsetex h px 99 fields 1 laterN 1", 3);
    tick(10, DATE_MS);
    const char *sums =
        pipeline("eval local~n=0~for~_,f~in~ipairs(redis.call('hrandfield','h',-999))"
                 "~do~n=n+(f:find('^l')~and~1~or~0)~end~return~{n,"
                 "table.getn(redis.call('hkeys','h')),"
                 "table.getn(redis.call('hscan','h',0,'count',9999)[2])} 0",
                 1);
    ck_assert_str_eq(flat(sums), "*3 :999 :6 :12");
    close_store();
}
END_TEST

START_TEST(field__is_deleted_only_by_a_write_that_names_it)
{
    start(FEATURE_NEWEST);
    (void)pipeline("hsetex h px 10 fields 1 N 7", 10);
    EXPECT("hsetex last px 10 fields 1 f 1;pexpire last 99", ":1");
    fields_fall_due();
    EXPECT_EXEC("hset h 1 x;hsetnx h 2 x;hincrby h 3 1;hincrbyfloat h 4 1;hdel h 5;hlen h",
                "*6 :1 :1 :1 $1 1 :0 :9");
    EXPECT_EXEC("hpersist h fields 1 6;hgetex h px 99 fields 1 7;hgetdel h fields 1 8;hlen h",
                "*4 *1 :-2 *1 _ *1 _ :6");
    EXPECT_EXEC("hsetex h fnx keepttl fields 1 9 x;hpttl h fields 2 3 9", "*2 :1 *2 :-1 :-1");
    EXPECT_EXEC("hset last f 2;pttl last", "*2 :1 :-1");
    reload_store(4096);
    close_store();
}
END_TEST

START_TEST(field__of_a_due_hash_expires_with_it)
{
    start(FEATURE_NEWEST);
    EXPECT("hsetex h px 10 fields 1 f 1;hset h g 1;pexpire h 10", ":1");
    fall_due();
    ck_assert(!is_stored("h"));
    close_store();
}
END_TEST

UNIT_MAIN("kv_due")
