/* check_kv_removals.c - WATCH on a missing key: exact for recent removals, and never blind. */
#include "common/value.h"
#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_snapshot_unit.h"
#include "test/unit/support/kv_transaction_unit.h"

#define TWIN "twin6751" /* in the same group as "job" */

static struct machine *store;
static struct buffer watched;

static void begin(u32 level)
{
    context.level = level;
    store = kv_create();
    ck_assert_uint_eq(
        kv_removal_name(0, &(struct kv_argument){(const u8 *)"job", 3}) % KV_REMOVED_GROUPS,
        kv_removal_name(0, &(struct kv_argument){(const u8 *)TWIN, 8}) % KV_REMOVED_GROUPS);
}

static void end(void)
{
    store->ops->destroy(store);
    buffer_deinit(&watched);
    buffer_init(&watched);
}

static void change(const char *commands)
{
    context.id.index++;
    context.time_ns += NS_PER_MS;
    ck_assert_ptr_null(strstr(execute(store, commands), "-ERR"));
}

static void watch(const char *name)
{
    struct buffer answer = {0};
    struct value value;
    run_arguments(store, KV_WATCH, &(struct kv_argument){(const u8 *)name, (u32)strlen(name)}, 1,
                  &answer);
    (void)value_read(answer.data, answer.size, &value);
    kv_watched_add(&watched, value.data, value.size);
    buffer_deinit(&answer);
}

static bool exec_aborts(void)
{
    struct buffer encoded = encode_watching(&watched, "=DONE");
    context.id.index++;
    bool aborts = strcmp(apply(store, &context, &encoded), "*-1") == 0;
    buffer_deinit(&encoded);
    return aborts;
}

/* The same must hold on a server that has loaded a snapshot, which replaces the store. */
static void expect_abort(bool aborts)
{
    struct buffer state = {0};
    struct buffer again = {0};
    ck_assert_int_eq(exec_aborts(), aborts);
    take_state(store, MIB, &state);
    store->ops->destroy(store);
    store = restored(state.data, state.size, 1000);
    ck_assert_ptr_nonnull(store);
    ck_assert_int_eq(exec_aborts(), aborts);
    take_state(store, MIB, &again);
    ck_assert_uint_eq(again.size, state.size);
    ck_assert_mem_eq(again.data, state.data, KV_STATE_HEAD_SIZE); /* with the sections' checksum */
    buffer_deinit(&state);
    buffer_deinit(&again);
}

static void remove_others(u32 count)
{
    for (u32 i = 0; i < count; i++)
        change("set other 1; del other");
}

static const char *eval(const char *source)
{
    static const struct kv_origin origin = {.extended = true, .script = {KIB, MIB, 10000, 4 * MIB}};
    const struct kv_argument words[] = {{(const u8 *)source, (u32)strlen(source)},
                                        {(const u8 *)"0", 1}};
    u8 bytes[512];
    const struct buffer encoded = {.data = bytes,
                                   .size = kv_origin_encoded_size(&origin, words, 2)};
    kv_origin_encode(&limits, &origin, KV_EVAL, words, 2, bytes);
    context.id.index++;
    return apply(store, &context, &encoded);
}

START_TEST(watch__sees_only_its_own_key)
{
    static const struct {
        const char *first;
        const char *second;
        bool aborts;
    } cases[] = {{"set " TWIN " 1", "del " TWIN, false}, {"set " TWIN " 1 px 1", "get a", false},
                 {"set job 1", "del job", true},         {"set job 1 px 1", "get a", true},
                 {"set job 1", "rename job a", true},    {"set job 1", "flushall", true}};
    for (u32 i = 0; i < ARRAY_LENGTH(cases); i++) {
        begin(FEATURE_LIBRARIES);
        change("set job 1; del job");
        watch("job");
        change(cases[i].first);
        context.time_ns += NS_PER_S;
        change(cases[i].second);
        ck_assert_uint_le(kv_key_count(store), 1);
        expect_abort(cases[i].aborts);
        end();
    }
}
END_TEST

START_TEST(watch__keeps_the_groups_of_earlier_levels)
{
    for (u32 own = 0; own < 2; own++) {
        begin(FEATURE_QUOTAS);
        watch("job");
        change(own ? "set job 1; del job" : "set " TWIN " 1; del " TWIN);
        expect_abort(true);
        ck_assert_ptr_null(kv_of(store)->removals.recent); /* older servers lack the section */
        context.level = FEATURE_LIBRARIES;
        remove_others(1);
        expect_abort(true);
        end();
    }
}
END_TEST

START_TEST(watch__falls_back_to_the_groups_when_the_record_is_full)
{
    for (u32 own = 0; own < 2; own++) {
        begin(FEATURE_LIBRARIES);
        remove_others(100);
        watch("job");
        change(own ? "set job 1; del job" : "set " TWIN " 1; del " TWIN);
        remove_others(KV_RECENT_REMOVALS_MAX - 1);
        expect_abort(own);
        remove_others(1);
        expect_abort(true);
        end();
    }
}
END_TEST

static const char *exec_reply(void)
{
    struct buffer encoded = encode_watching(&watched, "=DONE");
    context.id.index++;
    const char *reply = apply(store, &context, &encoded);
    buffer_deinit(&encoded);
    return reply;
}

START_TEST(watch__says_when_it_is_unsure_from_level_12_on)
{
    begin(FEATURE_DUE_KEYS);
    watch("job");
    change("set " TWIN " 1; del " TWIN);
    remove_others(KV_RECENT_REMOVALS_MAX);
    ck_assert_str_eq(exec_reply(), "-" KV_WATCH_UNSURE);
    watch("own");
    change("set own 1; del own");
    expect_abort(true);
    end();
    begin(FEATURE_DUE_KEYS);
    watch("job");
    change("set other 1; flushall");
    ck_assert_str_eq(exec_reply(), "-" KV_WATCH_UNSURE);
    change("set job 1; get job");
    expect_abort(true);
    end();
}
END_TEST

START_TEST(watch__ignores_a_script_that_is_undone)
{
    begin(FEATURE_LIBRARIES);
    watch("job");
    ck_assert_ptr_nonnull(
        strstr(eval("redis.call('set', 'job', 1) redis.call('del', 'job') while true do end"),
               "script-max-steps"));
    ck_assert_str_eq(eval("redis.call('set', '" TWIN "', 1) return redis.call('del', '" TWIN "')"),
                     ":1");
    expect_abort(false);
    ck_assert_str_eq(eval("redis.call('set', 'job', 1) return redis.call('del', 'job')"), ":1");
    expect_abort(true);
    end();
}
END_TEST

START_TEST(watch__ignores_a_flush_that_is_undone)
{
    static const char *const scripts[] = {"redis.call('flushall') while true do end",
                                          "redis.call('flushdb') while true do end"};
    for (u32 i = 0; i < 2 * ARRAY_LENGTH(scripts); i++) {
        bool flushed_before = i >= ARRAY_LENGTH(scripts);
        begin(FEATURE_LIBRARIES);
        watch("job");
        if (flushed_before)
            change("set job 1; flushall");
        change("set other 1");
        ck_assert_ptr_nonnull(strstr(eval(scripts[i % ARRAY_LENGTH(scripts)]), "script-max-steps"));
        ck_assert_uint_eq(kv_key_count(store), 1);
        expect_abort(flushed_before);
        end();
    }
}
END_TEST

START_TEST(search__of_many_keys_stops_scanning)
{
    static struct kv_removals removals;
    struct kv_removal_search search = {0};
    const u64 names = KV_RECENT_REMOVALS_MAX / 2;
    for (u64 i = 0; i < 2 * names; i++) /* the even names, twice each */
        kv_removals_add(&removals, (struct kv_removal){2 + i % names * 2, 1 + i, 1 + i});
    for (u64 name = 0; name < 3 * names; name++) {
        u64 last = name % 2 == 0 && name > 0 && name <= 2 * names ? names + name / 2 : 0;
        ck_assert(!kv_removed_after(&removals, &search, name, last));
        ck_assert(last == 0 || kv_removed_after(&removals, &search, name, last - 1));
    }
    ck_assert_uint_le(search.visits, 100 * KV_RECENT_REMOVALS_MAX);
    kv_removal_search_end(&search);
    kv_removals_deinit(&removals);
}
END_TEST

START_TEST(sections__refuse_a_malformed_record)
{
    static const struct {
        u32 size;
        u8 second_index;
        bool valid;
    } cases[] = {{32, 5, true}, {32, 4, false}, {31, 5, false}, {0, 5, false}};
    for (u32 i = 0; i < ARRAY_LENGTH(cases); i++) {
        const u8 section[40] = {8, [4] = (u8)cases[i].size, [16] = 5, [32] = cases[i].second_index};
        begin(FEATURE_LIBRARIES);
        ck_assert_int_eq(kv_sections_read(kv_of(store), section, 8 + cases[i].size),
                         cases[i].valid);
        end();
    }
}
END_TEST

UNIT_MAIN("kv_removals")
