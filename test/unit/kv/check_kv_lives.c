/* check_kv_lives.c - keys that end by themselves: when, in which order, and on all servers alike.
 */
#include "test/unit/support/kv_snapshot_unit.h"

/* The next entry comes at this time of the log, in milliseconds. */
static void pass_to(u64 ms)
{
    context.time_ns = ms * NS_PER_MS;
    context.id.index++;
}

/* A command at a time, and its answer. */
struct scene {
    u64 ms;
    const char *command;
    const char *answer;
};

static void assert_scenes(const struct scene *scenes, size_t count)
{
    struct machine *machine = kv_create();
    for (size_t i = 0; i < count; i++) {
        pass_to(scenes[i].ms);
        const char *answer = run(machine, scenes[i].command);
        ck_assert_msg(strcmp(answer, scenes[i].answer) == 0, "%llu %s: \"%s\", not \"%s\"",
                      (unsigned long long)scenes[i].ms, scenes[i].command, answer,
                      scenes[i].answer);
    }
    machine->ops->destroy(machine);
}

#define SCENES(...)                                         \
    do {                                                    \
        static const struct scene scenes[] = {__VA_ARGS__}; \
        assert_scenes(scenes, ARRAY_LENGTH(scenes));        \
    } while (0)

START_TEST(set__with_a_time)
{
    SCENES({1000, "set a 1 px 100", "+OK"}, {1000, "pttl a", ":100"}, {1099, "incr a", ":2"},
           {1099, "pttl a", ":1"}, {1100, "incr a", ":1"}, {1100, "pttl a", ":-1"},
           {2000, "set a 1 ex 2", "+OK"}, {2600, "ttl a", ":1"}, {2500, "ttl a", ":2"},
           {2600, "append a 23", ":3"}, {2600, "pttl a", ":1400"}, {2600, "set a 5", "+OK"},
           {2600, "ttl a", ":-1"}, {9000, "set b 1 px 10 get", "_"},
           {9001, "set b 2 keepttl", "+OK"}, {9002, "pttl b", ":8"},
           {9010, "set b 3 keepttl", "+OK"}, {9010, "pttl b", ":-1"},
           {9011, "set b 3 pxat 1", "+OK"}, {9011, "get b", "_"}, {9011, "ttl b", ":-2"},
           {9012, "set b 3 xx px 10", "_"}, {9012, "get b", "_"});
}
END_TEST

START_TEST(setex_setnx_getex)
{
    SCENES({1000, "setex a 1 x", "+OK"}, {1000, "pttl a", ":1000"}, {1500, "setnx a y", ":0"},
           {2000, "setnx a y", ":1"}, {2000, "ttl a", ":-1"}, {2000, "psetex a 7 z", "+OK"},
           {2000, "getex a", "$1 z"}, {2000, "pttl a", ":7"}, {2000, "getex a persist", "$1 z"},
           {2000, "pttl a", ":-1"}, {2000, "getex a ex 3", "$1 z"}, {2000, "pttl a", ":3000"},
           {2000, "getex a px 0", "-ERR invalid expire time in 'getex' command"},
           {2000, "getex b px 0", "_"}, {2000, "getex a exat 1", "$1 z"}, {2000, "exists a", ":0"});
}
END_TEST

START_TEST(expire__with_conditions)
{
    SCENES({1000, "pexpire a 100", ":0"}, {1000, "set a 1", "+OK"},
           {1000, "pexpire a 100 xx", ":0"}, {1000, "pexpire a 100 gt", ":0"},
           {1000, "pexpire a 100 lt", ":1"}, {1000, "pexpire a 50 nx", ":0"},
           {1000, "pexpire a 100 gt", ":0"}, {1000, "pexpire a 101 gt", ":1"},
           {1000, "pexpire a 101 lt", ":0"}, {1000, "pexpire a 50 xx lt", ":1"},
           {1000, "pttl a", ":50"}, {1000, "persist a", ":1"}, {1000, "persist a", ":0"},
           {1000, "persist b", ":0"}, {1000, "expire a 1 nx", ":1"}, {1000, "expire a -1 gt", ":0"},
           {1000, "expire a -1", ":1"}, {1000, "exists a", ":0"});
}
END_TEST

/* A write leaves the time, but where the key begins anew. */
START_TEST(expire__who_keeps_it)
{
    SCENES({1000, "mset a 1 b 2 c 3 d 4 e 5", "+OK"}, {1000, "pexpire a 10", ":1"},
           {1000, "pexpire b 10", ":1"}, {1000, "pexpire c 10", ":1"}, {1000, "pexpire d 10", ":1"},
           {1000, "pexpire e 10", ":1"}, {1001, "cas a 1 6", ":1"}, {1001, "decrby b 9", ":-7"},
           {1001, "mset c 4", "+OK"}, {1001, "getdel d", "$1 4"}, {1001, "append d 5", ":1"},
           {1001, "append e 123456789012345678901234567890", ":31"}, {1010, "set f 1", "+OK"},
           {1010, "mget a b c d", "*4 _ _ $1 4 $1 5"}, {1010, "exists e", ":0"},
           {1010, "dbsize", ":3"});
}
END_TEST

START_TEST(ttl__beyond_what_a_clock_can_say)
{
    SCENES({1000, "set a 1 px 9000000000000000000", "+OK"},
           {2000, "pttl a", ":8999999999999999000"}, {2000, "pexpire a 1 lt", ":1"},
           {2001, "exists a", ":1"}, {2001, "incr a", ":1"});
}
END_TEST

/* ---- the wall clock ---- */

/* Splits the text in place. Returns the number of words. */
static u32 words_of(char *text, struct kv_argument *words)
{
    u32 count = 0;
    for (char *word = strtok(text, " "); word != NULL; word = strtok(NULL, " "))
        words[count++] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    return count;
}

/* What goes into the log of a command that comes a thousand seconds after the clock's zero. */
static const char *logged(const char *command)
{
    static char result[128];
    char text[128];
    struct kv_argument words[ARGUMENTS_MAX];
    struct kv_timed timed;
    snprintf(text, sizeof(text), "%s", command);
    u32 count = words_of(text, words);
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    struct buffer answer;
    buffer_init(&answer);
    ck_assert(kv_command_check(&limits, info, words + 1, count - 1, &answer));
    buffer_deinit(&answer);
    if (!kv_command_needs_time(info, count - 1))
        return command;
    kv_command_time(info, words + 1, count - 1, 1000000, &timed);
    int size = snprintf(result, sizeof(result), "%s", timed.info->name);
    for (u32 i = 0; i < timed.count; i++)
        size += snprintf(result + size, sizeof(result) - (size_t)size, " %.*s",
                         (int)timed.arguments[i].size, (const char *)timed.arguments[i].data);
    return result;
}

START_TEST(kv_command_time__nothing_in_the_log_is_by_the_wall_clock)
{
    static const char *const cases[][2] = {
        {"set a 1", "set a 1"},
        {"set a 1 ex 5 nx", "set a 1 ex 5 nx"},
        {"set a 1 get exat 1001 nx", "set a 1 px 1000 nx get"},
        {"set a 1 PXAT 1000001 xx", "set a 1 px 1 xx"},
        {"set a 1 pxat 1000000", "set a 1 pxat 1000000"},
        {"set a 1 exat 5 exat 1002", "set a 1 px 2000"},
        {"getex a", "getex a"},
        {"getex a persist", "getex a persist"},
        {"getex a pxat 1000005", "getex a px 5"},
        {"getex a exat x", "getex a exat x"},
        {"getex a exat 9223372036854775807", "getex a exat 9223372036854775807"},
        {"expire a 5", "expire a 5"},
        {"expireat a 1001 lt xx", "pexpire a 1000 xx lt"},
        {"expireat a 1 nx", "pexpire a -999000 nx"},
        {"pexpireat a 1000007 GT", "pexpire a 7 gt"},
        {"pexpireat a -9223372036854775808", "pexpire a -9223372036854775808"},
        {"expiretime a", "expiretime a 1000000"},
        {"pexpiretime a", "pexpiretime a 1000000"},
        {"ttl a", "ttl a"},
    };
    for (u32 i = 0; i < ARRAY_LENGTH(cases); i++)
        ck_assert_str_eq(logged(cases[i][0]), cases[i][1]);
    SCENES({1000, "set a 1 px 2500", "+OK"}, {2000, "pexpiretime a 1000000", ":1001500"},
           {2000, "expiretime a 1000000", ":1002"}, {2000, "expiretime b 1000000", ":-2"},
           {2000, "expireat a 5",
            "-ERR the command has an absolute expiry time, but no origin clock"});
}
END_TEST

/* ---- in helpings ---- */

static void set_with_end(struct machine *machine, u32 number, u32 ms)
{
    char text[64];
    snprintf(text, sizeof(text), "set k%05u 1 px %u", number, ms);
    ck_assert_str_eq(run(machine, text), "+OK");
}

/* How many of so many keys there are, all of them the last ones. */
static u32 last_left(struct machine *machine, u32 count)
{
    u32 left = 0;
    for (u32 i = 0; i < count; i++) {
        char text[64];
        const struct kv_argument key = {(const u8 *)text,
                                        (u32)snprintf(text, sizeof(text), "k%05u", i)};
        bool is_there = kv_find_stored(kv_of(machine), &key, kv_hash(machine->seed, &key)) != NULL;
        ck_assert(is_there || left == 0);
        left += is_there;
    }
    return left;
}

START_TEST(lives_end__so_many_with_each_entry_in_order)
{
    enum { KEYS = 2 * KV_END_EACH_COMMAND + 1 };
    struct machine *machine = kv_create();
    pass_to(1000);
    for (u32 i = KEYS; i > 0; i--)
        set_with_end(machine, i - 1, 100);
    ck_assert_uint_eq(machine->ops->due_ns(machine), 1100 * NS_PER_MS);
    context.time_ns = 1100 * NS_PER_MS - 1;
    machine->ops->pass_time(machine, &context);
    ck_assert_uint_eq(last_left(machine, KEYS), KEYS);

    pass_to(1100);
    ck_assert_uint_eq(last_left(machine, KEYS), KEYS); /* a read ends nothing */
    run(machine, "set other 1");
    ck_assert_uint_eq(last_left(machine, KEYS), KV_END_EACH_COMMAND + 1);
    ck_assert_str_eq(run(machine, "pttl k00064"), ":-2");
    run(machine, "del other");
    ck_assert_uint_eq(last_left(machine, KEYS), 1);
    ck_assert_uint_eq(machine->ops->due_ns(machine), 1100 * NS_PER_MS);
    machine->ops->pass_time(machine, &context);
    ck_assert_uint_eq(kv_key_count(machine), 0);
    ck_assert_uint_eq(machine->ops->due_ns(machine), 0);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(lives_end__more_when_only_time_passes)
{
    enum { KEYS = KV_END_EACH_TICK + 5 };
    struct machine *machine = kv_create();
    pass_to(1000);
    for (u32 i = 0; i < KEYS; i++)
        set_with_end(machine, i, 100);
    pass_to(5000);
    machine->ops->pass_time(machine, &context);
    ck_assert_uint_eq(last_left(machine, KEYS), KEYS - KV_END_EACH_TICK);
    machine->ops->destroy(machine);
}
END_TEST

/* ---- an older server is there ---- */

START_TEST(lives__nothing_before_all_servers_know)
{
    static const char *const commands[] = {
        "set a 2 px 1", "set a 2 keepttl", "pexpire a 1", "expire a -1",  "setex a 1 2",
        "setnx b 1",    "getex a px 1",    "persist a",   "psetex a 1 2",
    };
    struct machine *machine = kv_create();
    context.level = FEATURE_LIVES - 1;
    run(machine, "set a 1");
    u64 digest = machine->ops->digest(machine);
    for (u32 i = 0; i < ARRAY_LENGTH(commands); i++) {
        pass_to(1000 * i);
        ck_assert_int_eq(run(machine, commands[i])[0], '-');
        ck_assert_uint_eq(machine->ops->digest(machine), digest);
    }
    ck_assert_str_eq(run(machine, "ttl a"), ":-1");
    ck_assert_uint_eq(machine->ops->due_ns(machine), 0);
    context.level = FEATURE_LIVES;
    ck_assert_str_eq(run(machine, "ttl a"), ":-1");
    machine->ops->destroy(machine);
}
END_TEST

/* ---- snapshots ---- */

/* Whatever happens to due times after the begin, the snapshot has those of the begin. */
START_TEST(snapshot__has_the_times_of_its_begin)
{
    struct machine *machine = kv_create();
    pass_to(1000);
    run(machine, "mset a 1 b 2 c 3 d 4 e 5 f 6");
    run(machine, "pexpire a 100");
    run(machine, "pexpire b 100");
    run(machine, "pexpire c 100");
    run(machine, "pexpire f 1000");
    machine->ops->snapshot_begin(machine);
    run(machine, "persist a");
    run(machine, "pexpire b 5000");
    run(machine, "pexpire d 5000");
    pass_to(1100); /* c ends */
    run(machine, "set e 6 px 10");
    ck_assert_str_eq(run(machine, "mget a b c d e f"), "*6 $1 1 $1 2 _ $1 4 $1 6 $1 6");
    struct buffer state;
    buffer_init(&state);
    take_rest(machine, 9, &state);
    struct machine *other = restored(state.data, state.size, 5);
    ck_assert_ptr_nonnull(other);
    pass_to(1099);
    ck_assert_str_eq(run(other, "incr c"), ":4");
    ck_assert_str_eq(run(other, "pttl a"), ":1");
    ck_assert_str_eq(run(other, "pttl d"), ":-1");
    ck_assert_str_eq(run(other, "pttl e"), ":-1");
    ck_assert_uint_eq(other->ops->due_ns(other), 1100 * NS_PER_MS);
    pass_to(1100);
    run(other, "set x 1");
    ck_assert_str_eq(run(other, "mget a b c d e f"), "*6 _ _ _ $1 4 $1 5 $1 6");
    ck_assert_str_eq(run(other, "pttl f"), ":900");
    buffer_deinit(&state);
    machine->ops->destroy(machine);
    other->ops->destroy(other);
}
END_TEST

/* A large value that is renewed and appended to in turn is not copied, nor is the snapshot's. */
START_TEST(expire__a_value_that_grows)
{
    struct machine *machine = kv_create();
    static u8 bytes[3 * KV_APART_MIN];
    memset(bytes, 'x', sizeof(bytes));
    struct kv_argument key = {(const u8 *)"key", 3};
    u64 hash = kv_hash_here(kv_of(machine), &key);
    struct kv *kv = kv_of(machine);
    struct kv_argument value = {bytes, sizeof(bytes)};
    struct kv_argument tail = {bytes, 1};
    kv_append(kv, &key, hash, NULL, &value, MIB);
    struct block *block = kv_item_block(kv_find(kv, &key, hash));
    machine->ops->snapshot_begin(machine);
    u64 digest = machine->ops->digest(machine);
    for (u32 i = 1; i <= 100; i++) {
        kv_set_due(kv, hash, kv_find(kv, &key, hash), i);
        kv_append(kv, &key, hash, kv_find(kv, &key, hash), &tail, MIB);
        ck_assert_ptr_eq(kv_item_block(kv_find(kv, &key, hash)), block);
        ck_assert_uint_eq(kv_item_due(kv_find(kv, &key, hash)), i);
    }
    struct buffer state;
    buffer_init(&state);
    take_rest(machine, 1000, &state);
    struct machine *other = restored(state.data, state.size, 1000);
    ck_assert_ptr_nonnull(other);
    ck_assert_uint_eq(other->ops->digest(other), digest);
    buffer_deinit(&state);
    machine->ops->destroy(machine);
    other->ops->destroy(other);
}
END_TEST

START_TEST(flushall__nothing_is_due_any_more)
{
    struct machine *machine = kv_create();
    for (u32 round = 0; round < 2; round++) {
        pass_to(1000);
        for (u32 i = 0; i < 100; i++)
            set_with_end(machine, i, 100 + i);
        machine->ops->snapshot_begin(machine);
        run(machine, "flushall");
        ck_assert_uint_eq(machine->ops->due_ns(machine), 0);
        set_with_end(machine, 5, 50);
        pass_to(1050);
        run(machine, "set a 1");
        ck_assert_uint_eq(kv_key_count(machine), 1);
        run(machine, "flushall");
        struct buffer state;
        buffer_init(&state);
        take_rest(machine, 100, &state);
        struct machine *other = restored(state.data, state.size, 100);
        ck_assert_ptr_nonnull(other);
        ck_assert_uint_eq(kv_key_count(other), 100);
        ck_assert_uint_eq(other->ops->due_ns(other), 1100 * NS_PER_MS);
        buffer_deinit(&state);
        other->ops->destroy(other);
    }
    machine->ops->destroy(machine);
}
END_TEST

/* ---- on all servers alike ---- */

enum { RANDOM_KEYS = 200 };

static const char *draw(struct rng *rng, char *text, size_t size)
{
    static const char *const forms[] = {
        "set k%u %u px %u",
        "set k%u %u",
        "incrby k%u %u",
        "pexpire k%u %u",
        "pexpire k%u %u gt",
        "pexpire k%u %u lt",
        "persist k%u",
        "del k%u",
        "append k%u %u",
        "set k%u %u keepttl",
        "getex k%u px 1%u",
        "psetex k%u 1%u %u",
        "mset k%u %u other 1",
        "getdel k%u",
        "pexpire k%u -%u",
        "get k%u",
        "pttl k%u",
        "exists k%u",
        "setnx k%u %u",
        "dbsize",
    };
    if (rng_chance(rng, 1, 2000))
        return "flushall";
    const char *form = forms[rng_range(rng, 0, ARRAY_LENGTH(forms) - 1)];
    u32 numbers[3];
    for (u32 i = 0; i < 3; i++)
        numbers[i] = (u32)rng_range(rng, 1, i == 0 ? RANDOM_KEYS : 300);
    size_t at = 0;
    u32 next = 0;
    for (; *form != '\0'; form++) {
        if (*form == '%') {
            at += (size_t)snprintf(text + at, size - at, "%u", numbers[next++]);
            form++;
        } else {
            text[at++] = *form;
        }
    }
    text[at] = '\0';
    return text;
}

/* The machine that a snapshot makes of this one, with keys at other places. */
static struct machine *exchanged(struct machine *machine, const struct buffer *state, u64 seed)
{
    struct machine *other = kv_create();
    other->ops->set_seed(other, seed);
    ck_assert(other->ops->restore(other, state->data, state->size));
    ck_assert(other->ops->restore_end(other));
    machine->ops->destroy(machine);
    return other;
}

/* One takes a snapshot now and then and goes on from it, as a server does that was away: between
 * begin and end commands come, which it gets again afterwards. */
START_TEST(lives__a_machine_that_was_restored_stays_equal)
{
    struct machine *one = kv_create();
    struct machine *other = kv_create();
    struct rng rng;
    rng_init(&rng, 3);
    struct buffer state;
    buffer_init(&state);
    u64 ms = 1000;
    u64 ended = 0;
    for (u32 round = 0; round < 100000; round++) {
        ms += rng_chance(&rng, 1, 100) ? rng_range(&rng, 0, 100) : rng_range(&rng, 0, 2);
        pass_to(ms);
        if (rng_chance(&rng, 1, 50)) {
            u64 before = kv_key_count(one);
            one->ops->pass_time(one, &context);
            other->ops->pass_time(other, &context);
            ended += before - kv_key_count(one);
        }
        char text[128];
        char first[4096];
        const char *command = draw(&rng, text, sizeof(text));
        snprintf(first, sizeof(first), "%s", run(one, command));
        const char *second = run(other, command);
        ck_assert_msg(strcmp(first, second) == 0, "%s: %s, %s", command, first, second);
        ck_assert_uint_eq(one->ops->digest(one), other->ops->digest(other));
        ck_assert_uint_eq(one->ops->due_ns(one), other->ops->due_ns(other));
        if (round % 700 == 0) {
            buffer_clear(&state);
            other->ops->snapshot_begin(other);
            while (take_piece(other, rng_range(&rng, 1, 400), &state))
                (void)run(other, "set k1 changed");
            other->ops->snapshot_end(other);
            other = exchanged(other, &state, round);
        }
    }
    ck_assert_uint_gt(ended, 100);
    buffer_deinit(&state);
    one->ops->destroy(one);
    other->ops->destroy(other);
}
END_TEST

/* ---- removals ---- */

static u64 last_removal(struct machine *machine, const char *key)
{
    const struct kv_argument argument = {(const u8 *)key, (u32)strlen(key)};
    struct kv_removal_search search = {0};
    u64 index = 0;
    while (kv_was_removed(kv_of(machine), &search, &argument, index))
        index++;
    kv_removal_search_end(&search);
    return index;
}

/* For each way to go, and through a snapshot; a key of another group is not concerned. */
START_TEST(kv_was_removed__of_each_kind)
{
    context.level = FEATURE_DUE_KEYS - 1; /* check_kv_due.c has the later rule */
    struct machine *machine = kv_create();
    ck_assert_uint_eq(last_removal(machine, "a"), 0);
    pass_to(1000);
    run(machine, "mset a 1 b 1 c 1 d 1");
    run(machine, "pexpire b 10");
    pass_to(1001);
    run(machine, "del a");
    u64 first = context.id.index;
    pass_to(1010);
    run(machine, "set e 1");
    u64 second = context.id.index;
    struct buffer state;
    buffer_init(&state);
    take_state(machine, 100, &state);
    machine = exchanged(machine, &state, 7);
    ck_assert_uint_eq(last_removal(machine, "a"), first);
    ck_assert_uint_eq(last_removal(machine, "b"), second);
    ck_assert_uint_eq(last_removal(machine, "c"), 0);
    pass_to(1020);
    run(machine, "flushall");
    ck_assert_uint_eq(last_removal(machine, "a"), context.id.index);
    ck_assert_uint_eq(last_removal(machine, "never"), context.id.index);
    buffer_clear(&state);
    take_state(machine, 100, &state);
    machine = exchanged(machine, &state, 8);
    ck_assert_uint_eq(last_removal(machine, "b"), context.id.index);
    buffer_deinit(&state);
    machine->ops->destroy(machine);
    context.level = FEATURE_NEWEST;
}
END_TEST

UNIT_MAIN("kv_lives")
