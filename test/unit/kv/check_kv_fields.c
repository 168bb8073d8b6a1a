/* check_kv_fields.c - the order and expiry of hash fields. test_redis_collections.py compares the
 * replies with Redis. */
#include "server/kv/types/kv_fields.h"
#include "test/unit/support/kv_pattern_unit.h"

#define REFUSED "setrange huge 99999999 x"

/* The last command's reply, as its strings and integers with a space after each. */
static const char *words(const char *text)
{
    static char result[8192];
    size_t size = 0;
    for (const char *at = pipeline(text, 1); *at != '\0'; at += strspn(at, "\r\n")) {
        size_t length = strcspn(at, "\r");
        if (strchr("*$%", *at) == NULL)
            size +=
                (size_t)snprintf(result + size, sizeof(result) - size, "%.*s ", (int)length, at);
        at += length;
    }
    result[size] = '\0';
    return result;
}

#define EXPECT(text, reply) ck_assert_str_eq(words(text), reply)

static void start(u32 level)
{
    pattern_open_store(level);
    context.time_ns = NS_PER_MS;
}

static void tick(u64 ms)
{
    context.id.index++;
    context.time_ns += ms * NS_PER_MS;
    store->ops->pass_time(store, &context);
}

START_TEST(order__is_that_of_insertion)
{
    start(FEATURE_NEWEST);
    EXPECT("hset h z 1 y 2 x 3;hincrby h w 4;hsetnx h v 5;hset h y 6;hkeys h", "z y x w v ");
    EXPECT("hdel h z x;hsetex h px 9 fields 1 z 7;hgetall h", "y 6 w 4 v 5 z 7 ");
    ck_assert_int_eq(transaction("hdel h y;hset h y 8;" REFUSED, 1)[0], '-');
    reload_store(7);
    EXPECT("copy h g;rename g f;hvals f", "6 4 5 7 ");
    EXPECT("hscan f 0 count 1 match [^w] novalues", "0 y v z ");
    EXPECT("hrandfield f 4", "y w v z ");
    close_store();
}
END_TEST

START_TEST(order__ends_above_the_threshold)
{
    struct buffer expected = {0};
    start(FEATURE_NEWEST);
    for (u32 i = 1; i <= KV_ORDERED_FIELDS_MAX; i++)
        buffer_append_format(&expected, "%u ", i);
    buffer_append(&expected, "", 1);
    (void)pipeline("hset h N #4000", KV_ORDERED_FIELDS_MAX);
    reload_store(4096);
    EXPECT("hkeys h", (const char *)expected.data);
    ck_assert_int_ne(words("hscan h 0 novalues")[0], '0'); /* too large for one page */
    ck_assert_str_ne(words("hset h more v;hdel h more;hkeys h"), (const char *)expected.data);
    reload_store(4096);
    buffer_deinit(&expected);
    close_store();
}
END_TEST

START_TEST(order__is_in_the_digest_from_its_level_on)
{
    for (u32 level = FEATURE_REFUSALS; level <= FEATURE_VOLUME; level++) {
        u64 digests[2];
        for (u32 i = 0; i < 2; i++) {
            start(level);
            EXPECT(i == 0 ? "hset h a 1 b 2" : "hset h b 2 a 1", ":2 ");
            digests[i] = store->ops->digest(store);
            close_store();
        }
        ck_assert((digests[0] != digests[1]) == (level == FEATURE_VOLUME));
    }
}
END_TEST

START_TEST(upgrade__keeps_the_order_of_an_old_hash)
{
    char before[64];
    start(FEATURE_REFUSALS);
    (void)pipeline("hset h N v;xadd s N f v", 9);
    (void)snprintf(before, sizeof(before), "%.60s", words("hkeys h"));
    ck_assert_int_eq(words("xread streams s +")[0], '-');
    context.level = FEATURE_VOLUME;
    ck_assert_ptr_nonnull(strstr(words("xread streams s none + +"), "s 9-0 f v "));
    EXPECT("hsetex h px 5 fields 1 new v", ":1 ");
    reload_store(7);
    tick(5);
    EXPECT("hkeys h", before);
    close_store();
}
END_TEST

START_TEST(expiry__follows_log_time_or_the_date)
{
    start(FEATURE_NEWEST);
    EXPECT("hset h a 1 b 2 c 3;hpexpire h 10 fields 2 a c;hpexpireat h 5 fields 1 b", ":1 ");
    EXPECT("hincrby h a 1;hset h c 4;hpttl h fields 4 a b c d", ":10 :5 :-1 :-2 ");
    EXPECT("hgetdel h fields 1 c;copy h g;move g 3;rename h f", "+OK ");
    reload_store(7);
    ck_assert_uint_eq(store->ops->due_ns(store), 11 * NS_PER_MS);
    ck_assert_uint_eq(store->ops->due_date_ms(store), 5);
    tick(9);
    EXPECT("hkeys f", "a b ");
    tick(1);
    EXPECT("hkeys f", "b ");
    ck_assert_uint_eq(store->ops->due_ns(store), 0);
    context.date_ms = 5;
    tick(0);
    ck_assert_uint_eq(store->ops->usage(store).used_bytes, 0);
    ck_assert_uint_eq(store->ops->due_date_ms(store), 0);
    close_store();
}
END_TEST

START_TEST(expiry__is_bounded_per_entry)
{
    start(FEATURE_NEWEST);
    EXPECT("hsetex h px 1 fields W ... N v", ":1 ");
    tick(1);
    EXPECT("hlen h", ":968 ");
    (void)pipeline("hsetex long px 1 fields 1 N#600000 v;del h", 4);
    tick(1);
    EXPECT("hlen long", ":1 ");
    close_store();
}
END_TEST

START_TEST(undo__keeps_the_expiry_that_began_its_entry)
{
    static const char *const undone[] = {"hset h c 3;" REFUSED, "del h;" REFUSED,
                                         "flushall;" REFUSED,
                                         "expire h 9;hpersist h fields 1 b;" REFUSED};
    for (size_t i = 0; i < ARRAY_LENGTH(undone); i++) {
        start(FEATURE_NEWEST);
        EXPECT("hsetex h px 1 fields 1 a 1;hsetex h px 2 fields 1 b 2", ":1 ");
        context.time_ns += NS_PER_MS;
        ck_assert_int_eq(transaction(undone[i], 1)[0], '-');
        EXPECT("hgetall h", "b 2 ");
        EXPECT("ttl h", ":-1 ");
        tick(1);
        ck_assert_uint_eq(store->ops->usage(store).used_bytes, 0);
        close_store();
    }
}
END_TEST

START_TEST(quota__refuses_only_what_can_add_data)
{
    static const char *const growing[] = {"hexpire h 9 fields 1 a", "hsetex h fields 1 a 1",
                                          "hgetex h fields 1 a ex 9"};
    start(FEATURE_NEWEST);
    EXPECT("hsetex h ex 9 fields 3 a 1 b 2 c 3;raft.maxmemory 1", "+OK ");
    for (size_t i = 0; i < ARRAY_LENGTH(growing); i++) {
        ck_assert_mem_eq(pipeline(growing[i], 1), "-OOM", 4);
        ck_assert_mem_eq(transaction(growing[i], 1), "-OOM", 4);
    }
    EXPECT("hpersist h fields 1 a;hgetdel h fields 2 a c", "1 3 ");
    tick(9000);
    ck_assert_uint_eq(store->ops->usage(store).used_bytes, 0);
    close_store();
}
END_TEST

START_TEST(reply__that_is_too_large_deletes_nothing)
{
    start(FEATURE_NEWEST);
    EXPECT("hset h a #20000000", ":1 ");
    ck_assert_ptr_nonnull(strstr(words("hgetdel h fields 2 a a"), "max-answer-bytes"));
    EXPECT("hlen h", ":1 ");
    close_store();
}
END_TEST

START_TEST(snapshot__with_any_flipped_bit_is_rejected)
{
    struct buffer state = {0};
    start(FEATURE_NEWEST);
    take_state(store, 4096, &state);
    size_t head_size = state.size;
    EXPECT("hset h a 1 b 2 c 3;hpexpire h 1 fields 1 a;hpexpireat h 1 fields 1 b", ":1 ");
    buffer_clear(&state);
    take_state(store, 4096, &state);
    for (size_t bit = 8 * head_size; bit < 8 * state.size; bit++) {
        struct machine *verifier = store->ops->create_verifier();
        state.data[bit / 8] ^= (u8)(1U << bit % 8);
        ck_assert_ptr_null(restored(state.data, state.size, 5));
        ck_assert(!verifier->ops->restore(verifier, state.data, state.size) ||
                  !verifier->ops->restore_end(verifier));
        state.data[bit / 8] ^= (u8)(1U << bit % 8);
        verifier->ops->destroy(verifier);
    }
    buffer_deinit(&state);
    close_store();
}
END_TEST

static void queue_random_command(struct rng *rng)
{
    static const char *const forms[] = {
        "hset K F v F v",
        "hdel K F",
        "hsetex K px T fields 2 F v F v",
        "hsetex K pxat T fields 1 F v",
        "hpexpire K T fields 2 F F",
        "hpersist K fields 1 F",
        "hgetex K px T fields 1 F",
        "copy K K replace",
        "rename K K",
        "move K 1",
        "pexpire K T",
        "hsetex K px 0 fields 1 F v",
        REFUSED,
        "eval redis.call('hsetex','K','px',T,'fields',1,'F',1)redis.call('hdel','K','F') 0"};
    char text[128];
    const char *form = forms[rng_range(rng, 0, ARRAY_LENGTH(forms) - 1)];
    (void)snprintf(text, sizeof(text), "%s", rng_chance(rng, 1, 200) ? "flushdb" : form);
    for (char *at = strpbrk(text, "KFT"); at != NULL; at = strpbrk(at, "KFT"))
        *at = (char)('1' + rng_range(rng, 0, *at == 'K' ? 2 : 8));
    pattern_queue(text, 1);
}

/* One store is often snapshotting or reloaded; the other edits in place and builds no replies. */
START_TEST(replicas__agree_whatever_their_snapshots)
{
    struct machine *other = kv_create();
    struct rng rng;
    rng_init(&rng, 1);
    start(FEATURE_NEWEST);
    for (u32 round = 0; round < 4000; round++) {
        struct buffer state = {0};
        context.time_ns += rng_range(&rng, 0, NS_PER_MS);
        context.date_ms = rng_chance(&rng, 1, 8) ? rng_range(&rng, 1, 9) : 0;
        for (u64 left = rng_range(&rng, 1, 3); left > 0; left--)
            queue_random_command(&rng);
        store->ops->snapshot_begin(store);
        (void)pattern_exec();
        other->ops->apply(other, &context, pattern.entry.data, pattern.entry.size, NULL);
        ck_assert_uint_eq(kv_of(store)->budget.memory_left, kv_of(other)->budget.memory_left);
        ck_assert_uint_eq(kv_of(store)->budget.work, kv_of(other)->budget.work);
        take_rest(store, 4096, &state);
        if (round % 16 == 0) {
            struct machine *earlier = restored(state.data, state.size, 4096);
            ck_assert_ptr_nonnull(earlier);
            earlier->ops->destroy(earlier);
            reload_store(64);
        }
        ck_assert_uint_eq(store->ops->digest(store), other->ops->digest(other));
        ck_assert_uint_eq(store->ops->due_ns(store), other->ops->due_ns(other));
        ck_assert_uint_eq(store->ops->usage(store).used_bytes, other->ops->usage(other).used_bytes);
        buffer_deinit(&state);
    }
    other->ops->destroy(other);
    close_store();
}
END_TEST

UNIT_MAIN("kv_fields")
