/* check_kv_keys.c - commands on keys, whatever their values (kv_execute_keys.c, and KEYS). */
#include <stdio.h>

#include "common/rng.h"
#include "test/unit/support/kv_unit.h"

START_TEST(copy__only_to_a_free_key_or_in_its_place)
{
    STORY({"copy a b", ":0"}, {"set a 1", "+OK"}, {"copy a b", ":1"}, {"get b", "$1 1"},
          {"set a 2", "+OK"}, {"copy a b", ":0"}, {"get b", "$1 1"}, {"copy a b REPLACE", ":1"},
          {"get b", "$1 2"}, {"copy a c db 0 replace", ":1"},
          {"copy a a", "-ERR source and destination objects are the same"}, {"copy a b db 1", ":1"},
          {"copy a b db 16", "-ERR DB index is out of range"},
          {"copy a b db x", "-ERR value is not an integer or out of range"},
          {"copy a b db 9999999999",
           "-ERR value is out of range, value must between -2147483648 and 2147483647"},
          {"copy a b db", "-ERR syntax error"}, {"copy a b x", "-ERR syntax error"},
          {"dbsize", ":3"});
    context.level = FEATURE_QUOTAS - 1;
    STORY({"set a 1", "+OK"}, {"copy a b db 1", "-ERR DB index is out of range"});
    context.level = FEATURE_NEWEST;
}
END_TEST

START_TEST(rename__moves_the_value)
{
    STORY({"rename a b", "-ERR no such key"}, {"renamenx a b", "-ERR no such key"},
          {"rename a a", "-ERR no such key"}, {"mset a 1 b 2", "+OK"}, {"renamenx a b", ":0"},
          {"get a", "$1 1"}, {"rename a b", "+OK"}, {"mget a b", "*2 _ $1 1"},
          {"rename b b", "+OK"}, {"renamenx b b", ":0"}, {"renamenx b a", ":1"},
          {"mget a b", "*2 $1 1 _"}, {"dbsize", ":1"});
}
END_TEST

START_TEST(unlink_touch_type__count_and_tell)
{
    STORY({"mset a 1 b 2", "+OK"}, {"touch a b x a", ":3"}, {"type a", "+string"},
          {"type x", "+none"}, {"unlink a x a", ":1"}, {"dbsize", ":1"});
}
END_TEST

START_TEST(keys__those_that_match)
{
    STORY({"keys *", "*0"}, {"mset one 1 two 2 three 3", "+OK"}, {"keys one", "*1 $3 one"},
          {"keys t[^w]*", "*1 $5 three"}, {"keys ??", "*0"}, {"flushall", "+OK"}, {"keys *", "*0"});
}
END_TEST

static void set_many(struct machine *machine, u32 count, u32 key_size)
{
    static char name[64 * KIB];
    memset(name, 'k', sizeof(name));
    for (u32 i = 0; i < count; i++) {
        memcpy(name, (char[4]){(char)i, (char)(i >> 8), (char)(i >> 16), 'x'}, 4);
        const struct kv_argument arguments[2] = {{(const u8 *)name, key_size}, {(const u8 *)"", 0}};
        run_arguments(machine, KV_SET, arguments, 2, NULL);
    }
}

/* It never builds what is too large. From level 12 on, it examines any number of keys. */
START_TEST(keys__refuses_what_would_take_long)
{
    struct machine *machine = kv_create();
    set_many(machine, KV_KEYS_MAX, 4);
    ck_assert_str_eq(run(machine, "keys kkk*"), "*0");
    (void)machine->ops->work(machine);
    ck_assert_str_eq(run(machine, "keys _"), "*0");
    ck_assert_uint_ge(machine->ops->work(machine), (u64)KV_KEYS_MAX * KV_KEY_WORK);
    (void)run(machine, "set more 1");
    context.level = FEATURE_VERSIONS;
    ck_assert_str_eq(run(machine, "keys kkk*"),
                     "-ERR there are 65537 keys, and KEYS scans at most 65536: use SCAN");
    context.level = FEATURE_DUE_KEYS;
    ck_assert_str_eq(run(machine, "keys mor*"), "*1 $4 more");
    machine->ops->destroy(machine);

    machine = kv_create();
    set_many(machine, 100, 60000);
    ck_assert_str_eq(run(machine, "keys *"),
                     "-ERR the reply would exceed 1048576 bytes (max-answer-bytes): use SCAN");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(randomkey__any_of_them)
{
    struct machine *machine = kv_create();
    ck_assert_str_eq(run(machine, "randomkey"), "_");
    (void)run(machine, "mset 0 1 1 1 2 1 3 1 4 1 5 1 6 1 7 1");
    u32 counts[8] = {0};
    for (u32 i = 0; i < 8000; i++) {
        const char *answer = run(machine, "randomkey");
        ck_assert(answer[3] >= '0' && answer[3] < '8' && strlen(answer) == 4);
        counts[answer[3] - '0']++;
    }
    for (u32 i = 0; i < 8; i++)
        ck_assert_uint_gt(counts[i], 800);
    machine->ops->destroy(machine);
}
END_TEST

/* Copies share what values have apart; appending to one of them must show in no other. */
START_TEST(copy__large_values_go_on_apart)
{
    static const struct kv_limits large = {
        .key_bytes_max = 64 * KIB, .value_bytes_max = MIB, .answer_bytes_max = MIB};
    enum { KEYS = 4, SIZE_MAX_HERE = 40000 };
    static u8 model[KEYS][SIZE_MAX_HERE];
    static u8 part[5000];
    u32 sizes[KEYS] = {0};
    struct rng rng;
    rng_init(&rng, 7);
    struct machine *machine = kv_create();
    for (u32 round = 0; round < 20000; round++) {
        u32 from = (u32)rng_range(&rng, 0, KEYS - 1);
        u32 to = (from + (u32)rng_range(&rng, 1, KEYS - 1)) % KEYS;
        const u8 names[KEYS] = {'a', 'b', 'c', 'd'};
        struct kv_argument arguments[3] = {
            {&names[from], 1}, {&names[to], 1}, {(const u8 *)"replace", 7}};
        enum kv_command command = rng_chance(&rng, 1, 5) ? KV_RENAME : KV_COPY;
        u32 count = command == KV_COPY ? 3 : 2;
        u32 more = (u32)rng_range(&rng, 1, rng_chance(&rng, 1, 3) ? sizeof(part) : 10);
        if (rng_chance(&rng, 1, 2) && sizes[from] + more <= SIZE_MAX_HERE) {
            memset(part, (int)round, more);
            memcpy(model[from] + sizes[from], part, more);
            sizes[from] += more;
            command = KV_APPEND;
            count = 2;
            arguments[1] = (struct kv_argument){part, more};
        } else if (sizes[from] > 0) {
            memcpy(model[to], model[from], sizes[from]);
            sizes[to] = sizes[from];
            sizes[from] = command == KV_RENAME ? 0 : sizes[from];
        }
        u8 encoded[6000];
        kv_command_encode(&large, command, arguments, count, encoded);
        machine->ops->apply(machine, &context, encoded, kv_command_size(arguments, count), NULL);
        if (round % 16 != 0)
            continue;
        struct machine *other = kv_create();
        for (u32 i = 0; i < KEYS; i++) {
            const struct kv_argument whole[2] = {{&names[i], 1}, {model[i], sizes[i]}};
            if (sizes[i] > 0)
                run_arguments(other, KV_SET, whole, 2, NULL);
        }
        ck_assert_uint_eq(machine->ops->digest(machine), other->ops->digest(other));
        for (u32 i = 0; i < KEYS; i++) {
            const struct kv_argument key = {&names[i], 1};
            struct buffer answer;
            buffer_init(&answer);
            run_arguments(machine, KV_GET, &key, 1, &answer);
            if (sizes[i] > 0)
                ck_assert_mem_eq(answer.data + answer.size - 2 - sizes[i], model[i], sizes[i]);
            buffer_deinit(&answer);
        }
        other->ops->destroy(other);
    }
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_keys")
