/* check_kv_eviction.c - the choice of victims, and what apply does with it. */
#include <stdarg.h>

#include "server/kv/eviction/kv_eviction.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "test/unit/support/kv_log_unit.h"

/* Of a key that set_keys writes. */
constexpr u64 KEY_BYTES = 7 + 1 + KV_KEY_OVERHEAD;

static struct buffer entry;

static struct quota_usage usage(void)
{
    return store->ops->usage(store);
}

[[gnu::format(printf, 2, 3)]] static void expect_format(const char *prefix, const char *format, ...)
{
    char text[128];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    expect(text, prefix);
}

static void set_keys(u32 first, u32 end, const char *options)
{
    for (u32 i = first; i < end; i++)
        expect_format("+OK", "set k%06u v%s", i, options);
}

static u32 count_keys(u32 first, u32 end)
{
    u32 count = 0;
    for (u32 i = first; i < end; i++) {
        char text[32];
        (void)snprintf(text, sizeof(text), "exists k%06u", i);
        count += strcmp(run(store, text), ":1") == 0;
    }
    return count;
}

static void set_rule(const char *policy, u64 maxmemory)
{
    expect_format("+OK", "raft.eviction %s keep %llu", policy, (unsigned long long)maxmemory);
}

/* As a leader with so many SETs in flight. The entry follows them. */
static enum machine_eviction choose(u64 sets)
{
    const u64 bytes = sets * (KEY_BYTES - kv_growth_of(1, 0));
    const struct machine_backlog backlog = {
        .applied_index = context.id.index,
        .next = {.term = context.id.term, .index = context.id.index + sets + 1},
        .bytes = bytes,
        .new_commands = sets,
        .new_bytes = bytes,
        .size_goal = 64 * KIB,
        .size_max = MIB};
    buffer_clear(&entry);
    return store->ops->evict(store, &backlog, &entry);
}

static void apply_entry(void)
{
    context.id.index++;
    store->ops->apply(store, &context, entry.data, entry.size, nullptr);
}

static void evict_all(void)
{
    while (choose(0) != MACHINE_EVICTS_NOTHING)
        apply_entry();
}

static struct kv_item *item_of(const char *name)
{
    const struct kv_argument key = {(const u8 *)name, (u32)strlen(name)};
    return kv_find_stored(kv_of(store), &key, kv_hash(store->seed, &key));
}

/* Begins an entry as a leader with other ideas might write it. */
static void name_victims(const char *const *names, u32 count)
{
    buffer_clear(&entry);
    kv_eviction_set_head(buffer_reserve(&entry, KV_EVICTION_HEAD_SIZE),
                         &(struct kv_eviction_head){});
    entry.size = KV_EVICTION_HEAD_SIZE;
    for (u32 i = 0; i < count; i++) {
        const struct kv_item *item = item_of(names[i]);
        kv_eviction_add(
            &entry, &(struct kv_victim){0, kv_item_modified(item), {item->data, item->key_size}});
    }
}

static void finish(void)
{
    close_store();
    buffer_deinit(&entry);
}

START_TEST(apply__spares_keys_outside_the_rule_and_changed_ones)
{
    static const char *const names[] = {"plain", "bound", "persisted", "renewed", "written", "due"};
    open_store(FEATURE_EVICTION);
    expect("raft.session open", ":2");
    expect("set plain v", "+OK");
    expect("set bound v session 2", "+OK");
    for (u32 i = 2; i < ARRAY_LENGTH(names); i++)
        expect_format("+OK", "set %s v ex 100", names[i]);
    name_victims(names, ARRAY_LENGTH(names));
    expect("persist persisted", ":1");
    expect("expire renewed 200", ":1");
    expect("set written w ex 100", "+OK");

    expect("raft.maxmemory 1", "+OK");
    apply_entry();
    expect("raft.eviction allkeys-lru 2 keep", "+OK"); /* database 1 */
    apply_entry();
    expect("dbsize", ":6");
    expect("raft.eviction volatile-lru 1 keep", "+OK");
    apply_entry();
    expect("exists due", ":0");
    expect("dbsize", ":5");
    set_rule("allkeys-lru", 1);
    apply_entry();
    expect("exists plain", ":0");
    expect("dbsize", ":4");
    evict_all();
    expect("keys *", "*1 $5 bound");
    finish();
}
END_TEST

START_TEST(apply__needs_the_level)
{
    open_store(FEATURE_DUE_KEYS);
    const struct quota quota = {.configured_bytes = 1, .eviction = {.policy = EVICTION_ALL_KEYS}};
    expect("set k v", "+OK");
    expect("raft.eviction allkeys-lru keep 1", "-ERR not all servers");
    store->ops->set_quota(store, &context, &quota);
    name_victims((const char *[]){"k"}, 1);
    apply_entry();
    expect("dbsize", ":1");
    ck_assert_uint_eq(usage().eviction_target, 0);
    finish();
}
END_TEST

START_TEST(apply__evicts_nothing_for_overwrites)
{
    open_store(FEATURE_EVICTION);
    set_rule("allkeys-lru", 1000 * KEY_BYTES);
    set_keys(0, 900, "");
    ck_assert_uint_eq(choose(300), MACHINE_EVICTS);
    set_keys(0, 300, "");
    apply_entry();
    expect("dbsize", ":900");
    finish();
}
END_TEST

START_TEST(apply__aborts_a_watch)
{
    open_store(FEATURE_EVICTION);
    expect("set k v", "+OK");
    u64 before = context.id.index - 1;
    set_rule("allkeys-lru", 1);
    evict_all();
    struct kv_removal_search search = {};
    ck_assert(
        kv_was_removed(kv_of(store), &search, &(struct kv_argument){(const u8 *)"k", 1}, before));
    kv_removal_search_end(&search);
    finish();
}
END_TEST

START_TEST(choose__prefers_unused_keys)
{
    static const char *const policies[] = {"allkeys-lru", "volatile-lru"};
    for (u32 i = 0; i < ARRAY_LENGTH(policies); i++) {
        open_store(FEATURE_EVICTION);
        set_rule(policies[i], 0);
        set_keys(0, 10000, " ex 100");
        for (u32 key = 0; key < 2000; key++)
            expect_format("$1", "get k%06u", key);
        ck_assert_uint_eq(count_keys(2000, 4000), 2000); /* which is no use of them */
        set_rule(policies[i], 8000 * KEY_BYTES);
        evict_all();
        ck_assert_uint_eq(count_keys(0, 2000), 2000);
        ck_assert_uint_lt(count_keys(2000, 4000), 500); /* a random choice leaves 1,600 */
        ck_assert_uint_le(usage().used_bytes, 8000 * KEY_BYTES);
        ck_assert_uint_ge(usage().used_bytes, 7900 * KEY_BYTES);
        finish();
    }
}
END_TEST

START_TEST(choose__follows_the_hits_of_a_follower)
{
    open_store(FEATURE_EVICTION);
    set_rule("allkeys-lru", 0);
    set_keys(0, 5000, "");
    ck_assert_uint_eq(store->ops->take_hits(store).size, 0);
    for (u32 key = 0; key < 2000; key++)
        ck_assert_str_eq(run(store, key % 2 == 0 ? "get k000001" : "get k000002"), "$1 v");
    struct span hits = store->ops->take_hits(store);
    ck_assert_uint_eq(hits.size, 2 * 5);
    reload_store(KIB); /* a leader that has seen no read */
    store->ops->note_hits(store, context.id.index, hits.data, hits.size);
    span_release(&hits);
    set_rule("allkeys-lru", 3000 * KEY_BYTES);
    evict_all();
    ck_assert_uint_eq(count_keys(1, 3), 2);
    ck_assert_uint_eq(count_keys(3, 300), 0);
    finish();
}
END_TEST

START_TEST(choose__names_a_key_once_and_limits_what_is_in_flight)
{
    open_store(FEATURE_EVICTION);
    set_keys(0, 6000, "");
    set_rule("allkeys-lru", KEY_BYTES);
    struct buffer entries[8] = {};
    struct machine_backlog backlog = {.applied_index = context.id.index,
                                      .next = {.term = 1, .index = context.id.index + 1},
                                      .size_goal = 64 * KIB,
                                      .size_max = MIB};
    u32 count = 0;
    for (; store->ops->evict(store, &backlog, &entries[count]) != MACHINE_EVICTS_NOTHING; count++) {
        backlog.bytes += entries[count].size;
        backlog.next.index++;
        ck_assert_uint_lt(count, 4);
    }
    for (u32 i = 0; i < count; i++) {
        entry = entries[i];
        apply_entry();
        buffer_deinit(&entry);
    }
    expect("dbsize", ":1904");
    finish();
}
END_TEST

START_TEST(admission__ends_an_eighth_above_the_quota)
{
    for (u32 disk = 0; disk < 2; disk++) {
        open_store(FEATURE_EVICTION);
        const struct quota quota = {.configured_bytes = disk ? 0 : 80 * KEY_BYTES,
                                    .disk_bytes = disk ? 80 * KEY_BYTES : 0,
                                    .eviction = {.policy = EVICTION_ALL_KEYS}};
        store->ops->set_quota(store, &context, &quota);
        set_keys(0, 91, "");
        reload_store(7);
        expect("set more v", disk ? "-NOSPACE" : "-OOM");
        evict_all();
        expect("dbsize", ":79");
        expect("set more v", "+OK");
        finish();
    }
}
END_TEST

START_TEST(admission__stops_copies_before_other_writes)
{
    open_store(FEATURE_EVICTION);
    set_rule("allkeys-lru", 160 * KEY_BYTES);
    set_keys(0, 160, "");
    for (u32 i = 160; i < 200; i++)
        expect_format(i <= 170 ? ":1" : "-OOM", "copy k000000 k%06u", i);
    expect("setbit k000000 8000 1", "-OOM");
    expect("set more v; copy more copied", "-OOM");
    set_keys(171, 181, "");
    expect("set more v", "-OOM");
    evict_all();
    expect("set more v", "+OK");
    expect("copy more copied", ":1");
    finish();
}
END_TEST

START_TEST(admission__ends_when_the_other_keys_exceed_the_quota)
{
    open_store(FEATURE_EVICTION);
    set_rule("volatile-lru", 80 * KEY_BYTES);
    set_keys(100, 103, " ex 100");
    set_keys(0, 81, "");
    expect("set more v ex 100", "-OOM");
    evict_all();
    ck_assert_uint_eq(count_keys(0, 103), 81);
    finish();
}
END_TEST

START_TEST(admission__follows_a_lowered_quota_down)
{
    open_store(FEATURE_EVICTION);
    set_keys(0, 4000, "");
    set_rule("allkeys-lru", 100 * KEY_BYTES);
    set_keys(4000, 4100, "");
    ck_assert_uint_eq(choose(0), MACHINE_EVICTS_PART);
    apply_entry();
    reload_store(KIB);
    u32 keys = 4100 - 1024;
    set_keys(5000, 5000 + (keys / 8) + 1, "");
    expect("set more v", "-OOM");
    name_victims(nullptr, 0);
    apply_entry(); /* which does not raise the ceiling */
    expect("set more v", "-OOM");
    finish();
}
END_TEST

START_TEST(admission__covers_more_writes_than_the_cache_holds)
{
    open_store(FEATURE_EVICTION);
    set_rule("allkeys-lru", 100 * KEY_BYTES);
    for (u32 round = 0; round < 30; round++) {
        set_keys(10 * round, 10 * (round + 1), "");
        name_victims(nullptr, 0);
        kv_eviction_set_head(entry.data,
                             &(struct kv_eviction_head){.uncovered_bytes = 10 * KEY_BYTES});
        apply_entry();
    }
    evict_all();
    ck_assert_uint_eq(usage().evictable.mark_bytes, 0);
    ck_assert_uint_eq(choose(500), MACHINE_EVICTS);
    ck_assert_uint_eq(kv_eviction_head_of(entry.data).uncovered_bytes, 500 * KEY_BYTES);
    finish();
}
END_TEST

START_TEST(admission__covers_a_backlog_that_changes_its_victims)
{
    open_store(FEATURE_EVICTION);
    set_rule("allkeys-lru", 1000 * KEY_BYTES);
    set_keys(0, 1000, "");
    ck_assert_uint_eq(choose(500), MACHINE_EVICTS);
    set_keys(1000, 1100, "");
    set_keys(0, 1000, ""); /* every victim is spared */
    apply_entry();
    expect("dbsize", ":1100");
    set_keys(1100, 1200, "");

    /* The ceiling rises no further than the backlog explains. */
    ck_assert_uint_eq(choose(150), MACHINE_EVICTS);
    ck_assert_uint_eq(kv_eviction_head_of(entry.data).uncovered_bytes, 0);
    finish();
}
END_TEST

static void add_evictable(void *total, const struct kv_item *item)
{
    *(u64 *)total += kv_is_evictable(kv_of(store), item) ? kv_logical_size(item) : 0;
}

START_TEST(usage__counts_the_keys_inside_the_rule)
{
    static const char *const steps[] = {"set a 1 ex 100",
                                        "append a 2345",
                                        "set a 6 keepttl",
                                        "set b 1 session 2",
                                        "incrby b 1000",
                                        "rpush c 1 2 3",
                                        "expire c 100",
                                        "rpush c 4",
                                        "copy c d",
                                        "rename c e",
                                        "persist e",
                                        "raft.bind e 2",
                                        "lpop e 2",
                                        "persist a; del d; lpop e; setrange x 99999999 y",
                                        "flushall; setrange x 99999999 y",
                                        "lpop d 4",
                                        "set a 1",
                                        "raft.session close 2",
                                        "set f 1 ex 5; flushdb; set g 1 ex 5"};
    for (u32 all = 0; all < 2; all++) {
        open_store(FEATURE_EVICTION);
        expect("raft.session open", ":2");
        set_rule(all ? "allkeys-lru" : "volatile-lru", 1024 * MIB);
        for (u32 i = 0; i < ARRAY_LENGTH(steps); i++) {
            u64 total = 0;
            expect(steps[i], strstr(steps[i], "setrange") != nullptr ? "-" : "");
            for (u32 table = 0; table < KV_TABLES; table++)
                kv_table_visit(kv_of(store), table, add_evictable, &total);
            ck_assert_msg(usage().evictable.bytes == total, "after %s", steps[i]);
            reload_store(KIB);
            ck_assert_uint_eq(usage().evictable.bytes, total);
        }
        finish();
    }
}
END_TEST

START_TEST(usage__counts_no_key_while_the_quotas_only_warn)
{
    open_store(FEATURE_EVICTION);
    const struct quota quota = {.derived_bytes = 1,
                                .disk_bytes = 1,
                                .advisory = true,
                                .eviction = {.policy = EVICTION_ALL_KEYS}};
    store->ops->set_quota(store, &context, &quota);
    set_keys(0, 10, "");
    ck_assert_uint_eq(choose(0), MACHINE_EVICTS_NOTHING);
    ck_assert_uint_eq(usage().evictable.bytes, 0);
    set_rule("keep", MIB);
    ck_assert_uint_eq(usage().evictable.bytes, 10 * KEY_BYTES);
    finish();
}
END_TEST

START_TEST(rule__overrides_each_logged_setting_until_auto)
{
    open_store(FEATURE_EVICTION);
    store->ops->set_quota(store, &context, &(struct quota){.eviction = {EVICTION_VOLATILE, 1}});
    expect("raft.eviction allkeys-lru keep keep", "+OK");
    expect("raft.eviction noeviction 65536 5", "-ERR invalid");
    reload_store(3);
    ck_assert(
        eviction_rules_are_equal(usage().eviction, (struct eviction_rule){EVICTION_ALL_KEYS, 1}));
    expect("raft.eviction auto 65535 keep", "+OK");
    reload_store(3);
    ck_assert(
        eviction_rules_are_equal(usage().eviction, (struct eviction_rule){EVICTION_VOLATILE, 0}));
    finish();
}
END_TEST

static void log_spared(u16 spared)
{
    store->ops->set_quota(store, &context, &(struct quota){.eviction = {.spared = spared}});
}

START_TEST(rule__files_only_narrow_a_policy_from_config_set)
{
    open_store(FEATURE_EVICTION);
    log_spared(1);
    expect("raft.eviction allkeys-lru keep keep", "+OK");
    log_spared(2);
    reload_store(3);
    log_spared(0); /* the files of a restored cluster */
    expect("raft.eviction volatile-lru keep keep", "+OK");
    ck_assert_uint_eq(usage().eviction.spared, 3);
    log_spared(4);
    expect("raft.eviction keep auto keep", "+OK");
    ck_assert_uint_eq(usage().eviction.spared, 4);
    expect("raft.eviction auto keep keep", "+OK");
    log_spared(8);
    ck_assert_uint_eq(usage().eviction.spared, 8);
    finish();
}
END_TEST

START_TEST(settings__parse_lists_of_databases)
{
    static const char *const invalid[] = {"",    ",",   "16", "-1",    "1-3",
                                          "1;2", "one", "1x", "all,1", "18446744073709551617"};
    struct buffer text = {};
    u16 spared = 0;
    for (u32 i = 0; i < ARRAY_LENGTH(invalid); i++)
        ck_assert_msg(eviction_databases_parse(invalid[i], &spared) != nullptr, "%s", invalid[i]);
    ck_assert_ptr_null(eviction_databases_parse(" 15, 1 1,0", &spared));
    eviction_databases_format(spared, &text);
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.data, "0,1,15");
    ck_assert_ptr_null(eviction_databases_parse("ALL", &spared));
    ck_assert_uint_eq(spared, 0);
    buffer_deinit(&text);
}
END_TEST

UNIT_MAIN("kv_eviction")
