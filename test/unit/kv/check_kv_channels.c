/* check_kv_channels.c - the table of channels, and how the store numbers its messages. */
#include "server/kv/kv_channels.h"

#include "server/kv/acl/kv_users.h"
#include "test/unit/support/kv_snapshot_unit.h"

static struct kv_argument word(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static void note(struct kv_channels *channels, const char *name, u64 stamp)
{
    const struct kv_argument channel = word(name);
    kv_channels_note(channels, &channel, false, stamp);
}

static bool may_have(const struct kv_channels *channels, const char *name, u64 after)
{
    const struct kv_argument channel = word(name);
    return kv_channels_may_have(channels, &channel, false, after);
}

static bool may_match(const struct kv_channels *channels, const char *text, u64 after)
{
    const struct kv_argument pattern = word(text);
    u64 steps = 1'000'000;
    return kv_channels_may_match(channels, &pattern, after, &steps);
}

START_TEST(note__is_exact_for_few_channels)
{
    struct kv_channels channels = {};
    const struct kv_argument shard = word("shard");
    ck_assert(!may_have(&channels, "a", 0) && !may_match(&channels, "*", 0));
    note(&channels, "news:1", 1);
    note(&channels, "", 2);
    kv_channels_note(&channels, &shard, true, 3);
    ck_assert(may_have(&channels, "news:1", 0) && !may_have(&channels, "news:1", 1));
    ck_assert(may_have(&channels, "", 1) && !may_have(&channels, "news:2", 0));
    ck_assert(kv_channels_may_have(&channels, &shard, true, 2) && !may_have(&channels, "shard", 0));
    ck_assert(may_match(&channels, "*:1", 0) && !may_match(&channels, "*:1", 1));
    ck_assert(!may_match(&channels, "sh*", 0));
    kv_channels_deinit(&channels);
}
END_TEST

START_TEST(note__never_denies_a_message)
{
    struct kv_channels channels = {};
    char name[256];
    for (u32 i = 1; i <= 4 * KV_CHANNELS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "%0*u", (int)(i % 200), i);
        note(&channels, name, i);
    }
    for (u32 i = 1; i <= 4 * KV_CHANNELS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "%0*u", (int)(i % 200), i);
        ck_assert(may_have(&channels, name, i - 1) && may_match(&channels, name, i - 1));
    }
    ck_assert(!may_match(&channels, "quiet*", 4 * KV_CHANNELS_MAX - 20));
    kv_channels_deinit(&channels);
}
END_TEST

START_TEST(decode__reads_back_or_refuses)
{
    struct kv_channels channels = {};
    struct buffer bytes = {};
    struct buffer again = {};
    note(&channels, "a", 1);
    note(&channels, "bb", 2);
    kv_channels_encode(&channels, &bytes);
    u32 accepted = 0;
    for (size_t size = 1; size <= bytes.size; size++) {
        kv_channels_deinit(&channels);
        if (!kv_channels_decode(&channels, bytes.data, size))
            continue;
        accepted++;
        buffer_clear(&again);
        kv_channels_encode(&channels, &again);
        ck_assert_uint_eq(again.size, size);
        ck_assert_mem_eq(again.data, bytes.data, size);
    }
    ck_assert_uint_eq(accepted, 2); /* at the end of each set */
    ck_assert_uint_eq(channels.newest, 2);
    kv_channels_deinit(&channels);
    buffer_deinit(&bytes);
    buffer_deinit(&again);
}
END_TEST

/* ---- the store ---- */

static u64 last_number;
static u64 replaced_count;

static void take_message(void *, const struct kv_message *message)
{
    last_number = message->number;
}

static void take_replacement(void *, const struct kv_messages *messages)
{
    replaced_count = messages->count;
    ck_assert(may_have(&messages->channels, "c", 0) && !may_have(&messages->channels, "d", 0));
}

static void apply(struct machine *store, const char *text)
{
    context.id.index++;
    ck_assert_int_ne(run(store, text)[0], '-');
}

static struct machine *copy_of(struct machine *store)
{
    struct buffer state = {};
    take_state(store, 4096, &state);
    struct machine *copy = restored(state.data, state.size, 100);
    ck_assert_ptr_nonnull(copy);
    ck_assert_uint_eq(copy->ops->digest(copy), store->ops->digest(store));
    buffer_deinit(&state);
    store->ops->destroy(store);
    return copy;
}

START_TEST(publish__numbers_continue_after_a_snapshot)
{
    static struct kv_view view = {.publish = take_message, .messages_replaced = take_replacement};
    struct machine *store = kv_create();
    kv_show(store, &view);
    context.level = FEATURE_DUE_KEYS;
    apply(store, "raft.publish d m");
    ck_assert_uint_eq(last_number, 0);
    context.level = FEATURE_EVICTION;
    apply(store, "raft.publish c m");
    ck_assert(last_number == 1 && replaced_count == 0);
    kv_show(store, nullptr);
    apply(store, "raft.spublish c m");
    store = copy_of(store);
    kv_show(store, &view);
    apply(store, "raft.publish c m");
    ck_assert(last_number == 3 && replaced_count == 2);
    store->ops->destroy(store);
}
END_TEST

static u64 messages_before(struct machine *store, const char *user)
{
    const struct kv_argument name = word(user);
    return kv_users_find(kv_users_of(store), &name)->messages_before;
}

START_TEST(users__remember_the_count_of_their_last_change_of_rights)
{
    struct machine *store = kv_create();
    apply(store, "raft.publish c m");
    apply(store, "raft.user set ann on +@all &a");
    apply(store, "raft.user set bob on +@all &a");
    apply(store, "raft.publish c m");
    apply(store, "raft.user set ann nopass");
    apply(store, "raft.user set bob &b");
    store = copy_of(store);
    ck_assert_uint_eq(messages_before(store, "default"), 0);
    ck_assert_uint_eq(messages_before(store, "ann"), 1);
    ck_assert_uint_eq(messages_before(store, "bob"), 2);
    apply(store, "raft.user delete ann");
    apply(store, "raft.user set ann on +@all &a");
    ck_assert_uint_eq(messages_before(store, "ann"), 2);
    store->ops->destroy(store);
}
END_TEST

UNIT_MAIN("kv_channels")
