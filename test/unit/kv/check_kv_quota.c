/* check_kv_quota.c - quotas, and limits that must hold together. */
#include "common/value.h"
#include "test/unit/support/kv_log_unit.h"

static void log_quota(struct quota quota)
{
    store->ops->set_quota(store, &context, &quota);
}

static u64 used(void)
{
    return store->ops->usage(store).used_bytes;
}

/* Any command of the table, with plausible and extreme arguments. */
static void draw_command(struct rng *rng, struct buffer *entry)
{
    static const char *const words[] = {"1",
                                        "1",
                                        "2",
                                        "2",
                                        "3",
                                        "5000",
                                        "0",
                                        "-1",
                                        "",
                                        "nx",
                                        "get",
                                        "px",
                                        "session",
                                        "keepttl",
                                        "persist",
                                        "replace",
                                        "set",
                                        "append",
                                        "rename",
                                        "keepalive",
                                        "1e4932",
                                        "4294967296",
                                        "9223372036854775807",
                                        "-9223372036854775808"};
    static const struct kv_limits wide = {KIB, 16 * KIB, MIB};
    struct kv_argument arguments[16];
    const struct kv_command_info *info =
        kv_command_info((enum kv_command)rng_range(rng, 1, KV_COMMAND_END - 1));
    u32 count =
        (u32)info->arguments_min + (info->arguments_max < 0 ? (u32)rng_range(rng, 0, 3) : 0);
    ck_assert_uint_le(count, ARRAY_LENGTH(arguments));
    for (u32 i = 0; i < count; i++) {
        const char *word =
            words[rng_range(rng, 0, rng_range(rng, 0, 1) ? 5 : ARRAY_LENGTH(words) - 1)];
        arguments[i] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    }
    size_t size = kv_command_size(arguments, count);
    buffer_clear(entry);
    kv_command_encode(&wide, info->command, arguments, count, buffer_reserve(entry, size));
    entry->size = size;
}

/* Encodes the users directly: adding them one by one takes quadratic time. */
static struct kv_users *largest_users(void)
{
    static const u8 pattern[KV_USER_PATTERN_MAX];
    char name[KV_USER_NAME_MAX + 1] = "default";
    u8 head[12] = {0};
    struct buffer all = {0};
    store_u32(head + 8, KV_USERS_MAX);
    buffer_append(&all, head, sizeof(head));
    for (u32 i = 0; i < KV_USERS_MAX; i++) {
        struct buffer one = {0};
        struct kv_user user = {.name = {(const u8 *)name, (u32)strlen(name)},
                               .password_count = KV_USER_PASSWORDS_MAX,
                               .pattern_count = KV_USER_PATTERNS_MAX};
        for (u32 p = 0; p < KV_USER_PATTERNS_MAX; p++)
            user.patterns[p] = (struct kv_argument){pattern, sizeof(pattern)};
        for (; user.rules.size < (u16)KV_RULES_SIZE_MAX; user.rules.size += 4)
            memcpy(user.rules.text + user.rules.size, " +xy", 4);
        struct kv_users *table = kv_users_with(NULL, &user, 1);
        kv_users_encode(table, &one);
        buffer_append(&all, one.data + sizeof(head), one.size - sizeof(head));
        kv_users_release(table);
        buffer_deinit(&one);
        (void)snprintf(name, sizeof(name), "u%0*u", KV_USER_NAME_MAX - 1, i);
    }
    struct kv_users *users = kv_users_decode(all.data, all.size);
    ck_assert_ptr_nonnull(users);
    buffer_deinit(&all);
    return users;
}

static void cache_large_reply(struct kv_session *session, u64 serial)
{
    static const u8 value[60000];
    struct buffer reply = {0};
    value_bytes(&reply, value, sizeof(value));
    kv_sessions_keep(&kv_of(store)->sessions, session, serial, reply.data, reply.size);
    buffer_deinit(&reply);
}

START_TEST(quota__refuses_growth_only)
{
    for (u32 disk = 0; disk < 2; disk++) {
        const char *error = disk ? "-NOSPACE" : "-OOM";
        open_store(FEATURE_QUOTAS);
        log_quota((struct quota){.disk_bytes = disk ? 100 : 0, .derived_bytes = disk ? 0 : 100});
        expect("raft.session open", ":2");
        expect("raft.do 2 1 incr a", ":1");
        ck_assert_uint_eq(used(), 82);
        expect("set b 1; set c 1; set d 1", "*3 +OK +OK +OK"); /* checked once per entry */
        reload_store(7);
        expect("set e 1", error);
        expect("rename b longer", error);
        expect("del b; set e 1", error);
        expect("raft.do 2 2 incr a", error);
        expect("raft.do 2 1 incr a", ":1");
        expect("raft.session keepalive 2", "+OK");
        expect("raft.user set ann on", "+OK");
        expect("expire b 100", ":1");
        expect("rename b e", "+OK");
        expect("get e; del e", "*2 $1 1 :1");
        expect("raft.do 2 3 del c d", ":2");
        expect("raft.do 2 2 incr a", ":2"); /* the refusal did not use the sequence number */
        close_store();
    }
}
END_TEST

START_TEST(maxmemory__command_overrides_configuration_overrides_derived)
{
    open_store(FEATURE_QUOTAS);
    expect("set a 1", "+OK");
    log_quota((struct quota){.derived_bytes = 1, .configured_bytes = MAXMEMORY_UNLIMITED});
    expect("set a 1", "+OK");
    log_quota((struct quota){.derived_bytes = MIB, .configured_bytes = 1});
    expect("set a 1", "-OOM");
    u64 digest = store->ops->digest(store);
    expect("raft.maxmemory 0", "+OK");
    ck_assert_uint_ne(store->ops->digest(store), digest);
    expect("raft.maxmemory -1", "-ERR");
    reload_store(7);
    expect("set a 1", "+OK");
    expect("raft.maxmemory auto", "+OK");
    expect("set a 1", "-OOM");
    close_store();
}
END_TEST

START_TEST(derived_quota__only_warns_after_an_upgrade)
{
    for (u32 reload = 0; reload < 2; reload++) {
        open_store(FEATURE_OWNERS);
        expect("set a 1", "+OK");
        if (reload)
            reload_store(7);
        context.level = FEATURE_QUOTAS;
        struct quota quota = store->ops->usage(store).quota;
        quota.derived_bytes = 1;
        quota.disk_bytes = 1;
        log_quota(quota);
        reload_store(7);
        reload_store(7);
        ck_assert_str_eq(store->ops->usage(store).memory_source, "advisory");
        expect("set a 1", "+OK");
        expect("raft.maxmemory 1", "+OK");
        expect("set a 1", "-OOM");
        close_store();
    }
}
END_TEST

START_TEST(derived_quota__deducts_structures_unless_upgraded)
{
    for (u32 upgraded = 0; upgraded < 2; upgraded++) {
        open_store(upgraded ? FEATURE_LIBRARIES : FEATURE_REFUSALS);
        log_quota((struct quota){.derived_bytes = 1000});
        context.level = FEATURE_REFUSALS;
        log_quota((struct quota){.derived_bytes = 400});
        expect("set a 1; rpush b 1; rpush c 1; set c 1", "*4");
        reload_store(7);
        ck_assert_uint_eq(store->ops->usage(store).memory_bytes, upgraded ? 400 : 400 - 192);
        expect("set a 2", upgraded ? "+OK" : "-OOM");
        expect("raft.maxmemory 400", "+OK");
        expect("set a 2", "+OK");
        expect("raft.maxmemory auto", "+OK");
        expect("del b", ":1");
        expect("flushall", "+OK");
        ck_assert_uint_eq(store->ops->usage(store).memory_bytes, 400);
        close_store();
    }
}
END_TEST

START_TEST(spare_memory__allows_for_the_data_without_a_quota)
{
    struct kv_quota_view view = {0};
    open_store(FEATURE_REFUSALS);
    kv_show_quota(store, &view);
    log_quota((struct quota){.derived_bytes = 200});
    expect("raft.maxmemory 0", "+OK");
    ck_assert_uint_eq(view.spare_bytes, 200);
    expect("set a 1; set b 1", "*2");
    store->ops->applied(store, context.id.index);
    ck_assert_uint_eq(view.spare_bytes, 400 - 2 * (82 + 32 + 24));
    while (used() < 5000)
        expect("rpush list element", ":");
    log_quota((struct quota){.derived_bytes = 5000});
    store->ops->applied(store, context.id.index);
    ck_assert_uint_le(view.spare_bytes, 3000);
    ck_assert_uint_gt(view.spare_bytes, 2900);
    close_store();
}
END_TEST

START_TEST(random_entries__keep_the_accounts_and_grow_only_if_declared)
{
    struct rng rng;
    struct buffer entry = {0};
    u32 grew = 0;
    rng_init(&rng, 1);
    open_store(FEATURE_QUOTAS);
    expect("raft.session open ttl 15000", ":2");
    for (u32 i = 0; i < 80000; i++) {
        u64 before = used();
        draw_command(&rng, &entry);
        context.id.index++;
        context.time_ns += NS_PER_MS;
        store->ops->apply(store, &context, entry.data, entry.size, NULL);
        if (used() > before) {
            bool moves = (kv_command_info(entry.data[0])->flags & KV_MOVES) != 0;
            ck_assert_msg(moves ? used() - before <= KV_KEY_OVERHEAD + entry.size
                                : kv_can_grow(entry.data, entry.size),
                          "opcode %u", entry.data[0]);
            grew++;
        }
        if (i % 40 == 0)
            reload_store(1000); /* recounts the bytes and the digest */
    }
    ck_assert_uint_gt(grew, 500);
    buffer_deinit(&entry);
    close_store();
}
END_TEST

START_TEST(transaction__padding_counts_against_its_budget)
{
    for (u32 level = FEATURE_OWNERS; level <= FEATURE_QUOTAS; level++) {
        open_store(level);
        struct buffer entry = encode("setrange a 60 x; setrange b 60 x; setrange c 60 x");
        store_u32(entry.data + 4, 3 * 128 + 130); /* three small replies and two values */
        (void)apply(store, &context, &entry);
        expect("dbsize", level == FEATURE_QUOTAS ? ":2" : ":3");
        buffer_deinit(&entry);
        close_store();
    }
}
END_TEST

START_TEST(transaction__random_keys_count_against_the_reply_limit)
{
    open_store(FEATURE_QUOTAS);
    expect("set a-long-key v", "+OK");
    struct buffer entry = encode("randomkey; randomkey");
    store_u32(entry.data + 4, 20);
    ck_assert_ptr_nonnull(strstr(apply(store, &context, &entry), "a-long-key -ERR not executed"));
    buffer_deinit(&entry);
    close_store();
}
END_TEST

START_TEST(snapshot__holds_users_sessions_and_replies_at_their_limits)
{
    open_store(FEATURE_QUOTAS);
    expect("set a 1", "+OK");
    struct kv_users *users = largest_users();
    kv_give_users(store, users);
    for (u32 i = 0; i < KV_SESSIONS_MAX; i++) {
        struct kv_session *session =
            kv_sessions_open(&kv_of(store)->sessions, 2, &kv_users_at(users, 1)->name, NS_PER_S, 1);
        if (i < 150)
            cache_large_reply(session, 1);
    }
    ck_assert_uint_gt(users->size + kv_of(store)->sessions.cost, 16 * MIB);
    reload_store(MIB);
    close_store();
}
END_TEST

START_TEST(session__frees_the_memory_of_evicted_replies)
{
    open_store(FEATURE_QUOTAS);
    expect("raft.session open", ":2");
    struct kv_session *session = kv_of(store)->sessions.slots[0].session;
    for (u32 serial = 1; serial <= 16; serial++)
        cache_large_reply(session, serial);
    expect("raft.do 2 17 incr a", ":1");
    expect("raft.session keepalive 2 acked 16", "+OK");
    ck_assert_uint_le(session->answers.capacity, KIB);
    expect("raft.do 2 17 incr a", ":1");
    close_store();
}
END_TEST

static void check_snapshot_estimate(void)
{
    struct buffer state = {0};
    take_state(store, MIB, &state);
    const struct quota_usage usage = store->ops->usage(store);
    u64 estimate = usage.used_bytes + usage.uncounted_bytes;
    ck_assert_uint_gt(state.size, 100 * KIB);
    ck_assert_uint_ge(estimate, state.size / 10 * 9);
    ck_assert_uint_le(estimate, state.size / 10 * 11);
    buffer_deinit(&state);
    close_store();
}

START_TEST(usage__estimates_a_snapshot_of_sessions_or_users)
{
    open_store(FEATURE_REFUSALS);
    expect("raft.session open", ":2");
    for (u32 serial = 1; serial <= 4; serial++)
        cache_large_reply(kv_of(store)->sessions.slots[0].session, serial);
    check_snapshot_estimate();

    char text[512];
    open_store(FEATURE_REFUSALS);
    for (u32 i = 0; i < 600; i++) {
        (void)snprintf(text, sizeof(text), "raft.user set u%u ~%0200u", i / 8, i);
        expect(text, "+OK");
    }
    check_snapshot_estimate();
}
END_TEST

START_TEST(usage__estimates_a_snapshot_of_removals)
{
    static const u32 counts[] = {KV_RECENT_REMOVALS_MAX / 2, 2 * KV_RECENT_REMOVALS_MAX};
    for (u32 round = 0; round < ARRAY_LENGTH(counts); round++) {
        open_store(FEATURE_REFUSALS);
        for (u32 i = 0; i < counts[round]; i++) {
            char text[32];
            (void)snprintf(text, sizeof(text), "set k%u v", i);
            expect(text, "+OK");
            (void)snprintf(text, sizeof(text), "del k%u", i);
            expect(text, ":1");
        }
        check_snapshot_estimate();
    }
}
END_TEST

UNIT_MAIN("kv_quota")
