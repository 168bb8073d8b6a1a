/* check_kv_locks.c - SET with SESSION, and WATCH of expiry changes. */
#include "common/value.h"
#include "test/unit/support/kv_log_unit.h"

static struct buffer watch_k(void)
{
    struct buffer reply = {0};
    struct buffer watched = {0};
    struct value value;
    run_arguments(store, KV_WATCH, &(struct kv_argument){(const u8 *)"k", 1}, 1, &reply);
    ck_assert_uint_eq(value_read(reply.data, reply.size, &value), reply.size);
    kv_watched_add(&watched, value.data, value.size);
    buffer_deinit(&reply);
    return watched;
}

/* Consumes `watched`. */
static bool exec_aborts(struct buffer watched)
{
    struct buffer entry = encode_watching(&watched, "exists k");
    context.id.index++;
    bool aborts = strcmp(apply(store, &context, &entry), "*1 :1") != 0;
    buffer_deinit(&entry);
    buffer_deinit(&watched);
    return aborts;
}

static const struct {
    const char *before;
    const char *change;
    bool aborts;
} changes[] = {
    {"set k v", "expire k 100", true},
    {"set k v ex 100", "expire k 100", true},
    {"set k v ex 100", "pexpire k 5000", true},
    {"set k v ex 100", "persist k", true},
    {"set k v ex 100", "getex k ex 200", true},
    {"set k v ex 100", "getex k persist", true},
    {"set k v", "expire k 100; persist k", true},
    {"set k v", "raft.do 2 1 expire k 100", true},
    {"set k v", "raft.bind k 2", true},
    {"set k v", "persist k", false},
    {"set k v", "getex k persist", false},
    {"set k v ex 100", "getex k", false},
    {"set k v ex 100", "expire k 200 nx", false},
    {"set k v; raft.bind k 2", "raft.session keepalive 2", false},
    {"mset k v other v", "expire other 100", false},
};

START_TEST(watch__sees_expiry_changes_from_level_7)
{
    for (u32 i = 0; i < 4 * ARRAY_LENGTH(changes); i++) {
        bool upgraded = i % 2 != 0;
        open_store(upgraded ? FEATURE_QUOTAS : FEATURE_OWNERS);
        expect("raft.session open", ":2");
        expect(changes[i / 4].before, "");
        struct buffer watched = watch_k();
        expect(changes[i / 4].change, "");
        if (i % 4 >= 2)
            reload_store(7);
        ck_assert_msg(exec_aborts(watched) == (upgraded && changes[i / 4].aborts), "case %u", i);
        ck_assert(!exec_aborts(watch_k()));
        expect("raft.get k", "*2 $1 v :3"); /* the fencing token is unchanged */
        close_store();
    }
}
END_TEST

START_TEST(set_session__the_loser_does_not_take_the_key)
{
    open_store(FEATURE_QUOTAS);
    expect("raft.session open ttl 1000", ":2");
    expect("raft.session open", ":3");
    expect("set lock a nx session 2", "+OK");
    expect("set lock b nx session 3", "_");
    expect("set lock b session 3 nx get", "$1 a");
    reload_store(7);
    expect("raft.session close 3", "+OK");
    expect("get lock", "$1 a");
    context.time_ns += NS_PER_S;
    store->ops->pass_time(store, &context);
    expect("get lock", "_");
    close_store();
}
END_TEST

START_TEST(set_session__errors_leave_the_key_alone)
{
    open_store(FEATURE_QUOTAS);
    ck_assert_str_eq(run_as(store, "ann", "raft.session open"), ":1");
    ck_assert_str_eq(run_as(store, "bob", "set k v session 1"),
                     "-NOPERM session 1 is not this user's");
    expect("set k v session 9", "-NOSESSION");
    expect("set k v session 0", "-ERR SESSION needs");
    expect("set k v session", "-ERR syntax");
    expect("set k v session 1 session 1", "-ERR syntax");
    expect("set k v session 1 ex 5", "-ERR syntax");
    expect("set k v keepttl session 1", "-ERR syntax");
    for (u32 i = 0; i < KV_BOUND_KEYS_MAX; i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "set k%u v session 1", i);
        expect(text, "+OK");
    }
    expect("set k v session 1", "-ERR session 1 has 256 keys");
    expect("set k0 again session 1", "+OK");
    expect("exists k", ":0");
    close_store();
}
END_TEST

START_TEST(set_session__below_its_level_acts_as_on_older_servers)
{
    const struct kv_argument words[] = {{(const u8 *)"k", 1}, {(const u8 *)"v", 1}};
    const struct buffer nothing = {0};
    struct buffer commands = {0};
    struct buffer entry = {0};
    open_store(FEATURE_OWNERS);
    expect("raft.session open", ":2");
    expect("set k v session 2", "-ERR");
    expect("set a 1; set k v session 2", "*2 +OK -ERR");
    /* They cannot decode a SET that names its user, and reject the whole transaction. */
    add(&commands, "del a");
    kv_transaction_add_of(&commands, &limits, &words[0], KV_SET, words, 2);
    size_t size = kv_transaction_size(&nothing, &commands);
    kv_transaction_encode(&limits, &nothing, &commands, buffer_reserve(&entry, size));
    entry.size = size;
    ck_assert_str_eq(apply(store, &context, &entry), "-" KV_LEVEL_ERROR);
    expect("mget a k", "*2 $1 1 _");
    buffer_deinit(&commands);
    buffer_deinit(&entry);
    close_store();
}
END_TEST

UNIT_MAIN("kv_locks")
