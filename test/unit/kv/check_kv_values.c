/* check_kv_values.c - parts of values, sums with a point, several keys at once or none
 * (kv_execute_values.c). */
#include <stdio.h>

#include "common/rng.h"
#include "test/unit/support/kv_unit.h"

#define NOT_AN_INTEGER "-ERR value is not an integer or out of range"

START_TEST(getset__the_old_value)
{
    STORY({"getset a 1", "_"}, {"getset a 22", "$1 1"}, {"get a", "$2 22"}, {"getset a _", "$2 22"},
          {"getset a x", "$0 "}, {"dbsize", ":1"});
}
END_TEST

START_TEST(msetnx__all_or_none)
{
    STORY({"msetnx a 1 b 2 a 3", ":1"}, {"mget a b", "*2 $1 3 $1 2"}, {"msetnx c 1 b 9", ":0"},
          {"exists c", ":0"}, {"get b", "$1 2"}, {"msetnx c 1", ":1"},
          {"msetnx d 1 e", "-ERR wrong number of arguments for 'msetnx' command"},
          {"mset d 1 e", "-ERR wrong number of arguments for 'mset' command"}, {"dbsize", ":3"});
}
END_TEST

START_TEST(getrange__ends_as_redis_counts_them)
{
    STORY({"getrange none 0 -1", "$0 "}, {"set a Hello", "+OK"}, {"getrange a 0 -1", "$5 Hello"},
          {"getrange a 1 3", "$3 ell"}, {"getrange a -3 -2", "$2 ll"}, {"getrange a 3 1", "$0 "},
          {"getrange a 5 9", "$0 "}, {"getrange a 4 99", "$1 o"}, {"getrange a -99 1", "$2 He"},
          {"getrange a 0 -99", "$1 H"}, {"getrange a -2 -3", "$0 "}, {"getrange a -99 -98", "$1 H"},
          {"getrange a -9223372036854775808 9223372036854775807", "$5 Hello"},
          {"getrange a 0 x", NOT_AN_INTEGER}, {"getrange none 01 1", NOT_AN_INTEGER},
          {"substr a 1 2", "$2 el"}, {"set a _", "+OK"}, {"getrange a 0 0", "$0 "});
}
END_TEST

START_TEST(setrange__errors_and_nothing_to_write)
{
    STORY({"setrange a 5 _", ":0"}, {"exists a", ":0"},
          {"setrange a -1 x", "-ERR offset is out of range"}, {"setrange a x x", NOT_AN_INTEGER},
          {"setrange a 64 x", "-ERR string exceeds maximum allowed size (max-value-bytes)"},
          {"setrange a 9223372036854775807 x",
           "-ERR string exceeds maximum allowed size (max-value-bytes)"},
          {"exists a", ":0"}, {"set a Hello", "+OK"}, {"setrange a 9 _", ":5"},
          {"setrange a 1 ipp", ":5"}, {"get a", "$5 Hippo"}, {"setrange a 4 open", ":8"},
          {"get a", "$8 Hippopen"}, {"setrange a 8 ed", ":10"}, {"get a", "$10 Hippopened"});
}
END_TEST

/* All sizes around the one from which on a value stands apart: as if set at once. */
START_TEST(setrange__random_parts_agree_with_a_model)
{
    static const struct kv_limits large = {
        .key_bytes_max = 64 * KIB, .value_bytes_max = 64 * KIB, .answer_bytes_max = MIB};
    static u8 model[32 * KIB];
    static u8 part[6000];
    struct rng rng;
    rng_init(&rng, 3);
    struct machine *machine = kv_create();
    u32 size = 0;
    for (u32 round = 0; round < 3000; round++) {
        u32 offset = (u32)rng_range(&rng, 0, rng_chance(&rng, 1, 20) ? 20000 : size + 3);
        u32 more = (u32)rng_range(&rng, 1, rng_chance(&rng, 1, 3) ? sizeof(part) : 20);
        if (size > 24000 || rng_chance(&rng, 1, 50)) {
            (void)run(machine, "del b");
            memset(model, 0, sizeof(model));
            size = 0;
        }
        memset(part, (int)rng_range(&rng, 1, 255), more);
        memcpy(model + offset, part, more);
        size = offset + more > size ? offset + more : size;
        char number[12];
        const struct kv_argument arguments[3] = {
            {(const u8 *)"b", 1},
            {(const u8 *)number, (u32)snprintf(number, sizeof(number), "%u", offset)},
            {part, more}};
        u8 *encoded = memory_alloc(kv_command_size(arguments, 3));
        kv_command_encode(&large, KV_SETRANGE, arguments, 3, encoded);
        struct buffer answer;
        buffer_init(&answer);
        machine->ops->apply(machine, &context, encoded, kv_command_size(arguments, 3), &answer);
        ck_assert_int_eq(atoi((const char *)answer.data + 1), (int)size);
        memory_free(encoded);
        buffer_deinit(&answer);

        struct machine *other = kv_create();
        const struct kv_argument whole[2] = {{(const u8 *)"b", 1}, {model, size}};
        run_arguments(other, KV_SET, whole, 2, NULL);
        ck_assert_uint_eq(machine->ops->digest(machine), other->ops->digest(other));
        other->ops->destroy(other);
    }
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(incrbyfloat__sums_and_errors)
{
    STORY({"incrbyfloat a 0.1", "$3 0.1"}, {"incrbyfloat a 0.2", "$3 0.3"}, {"get a", "$3 0.3"},
          {"incrbyfloat a -0.3", "$1 0"}, {"incr a", ":1"},
          {"incrbyfloat a x", "-ERR value is not a valid float"}, {"set t x1", "+OK"},
          {"incrbyfloat t 1", "-ERR value is not a valid float"},
          {"incrbyfloat a inf", "-ERR increment would produce NaN or Infinity"},
          {"incrbyfloat a 1e70", "-ERR string exceeds maximum allowed size (max-value-bytes)"},
          {"get a", "$1 1"}, {"incrbyfloat none x", "-ERR value is not a valid float"},
          {"exists none", ":0"});
}
END_TEST

/* Runs it as the entry with this index. */
static i64 run_at(struct machine *machine, u64 index, enum kv_command command, const char *revision,
                  const char *value)
{
    const struct machine_context now = {.id = {1, index}, .time_ns = 1, .level = FEATURE_LIVES};
    const struct kv_argument arguments[3] = {{(const u8 *)"a", 1},
                                             {(const u8 *)revision, (u32)strlen(revision)},
                                             {(const u8 *)value, (u32)strlen(value)}};
    u32 count = (u32)kv_command_info(command)->arguments_min;
    u8 encoded[200];
    kv_command_encode(&limits, command, arguments, count, encoded);
    struct buffer answer;
    buffer_init(&answer);
    machine->ops->apply(machine, &now, encoded, kv_command_size(arguments, count), &answer);
    i64 number = answer.data[0] == ':'   ? atoll((const char *)answer.data + 1)
                 : answer.data[0] == '_' ? -1
                                         : -2;
    buffer_deinit(&answer);
    return number;
}

START_TEST(raft_cas__only_over_the_revision_that_was_seen)
{
    struct machine *machine = kv_create();
    ck_assert_str_eq(run(machine, "raft.get a"), "_");
    ck_assert_int_eq(run_at(machine, 10, KV_RAFT_CAS, "1", "x"), -1);
    ck_assert_int_eq(run_at(machine, 11, KV_RAFT_CAS, "0", "x"), 11);
    ck_assert_str_eq(run(machine, "raft.get a"), "*2 $1 x :11");
    ck_assert_int_eq(run_at(machine, 12, KV_RAFT_CAS, "0", "y"), -1);
    ck_assert_int_eq(run_at(machine, 13, KV_RAFT_CAS, "11", "y"), 13);
    ck_assert_int_eq(run_at(machine, 14, KV_RAFT_CAS, "11", "z"), -1);
    ck_assert_int_eq(run_at(machine, 15, KV_APPEND, "y", ""), 2); /* any write is one */
    ck_assert_int_eq(run_at(machine, 16, KV_RAFT_CAS, "13", "z"), -1);
    ck_assert_str_eq(run(machine, "raft.get a"), "*2 $2 yy :15");
    ck_assert_int_eq(run_at(machine, 17, KV_RAFT_CAS, "-1", "z"), -2);
    ck_assert_int_eq(run_at(machine, 18, KV_RAFT_CAS, "x", "z"), -2);
    ck_assert_int_eq(run_at(machine, 19, KV_DEL, "", ""), 1);
    ck_assert_int_eq(run_at(machine, 20, KV_RAFT_CAS, "15", "z"), -1);
    ck_assert_int_eq(run_at(machine, 21, KV_RAFT_CAS, "0", "z"), 21);
    machine->ops->destroy(machine);
}
END_TEST

/* A server that does not know the command changes nothing, so none does until all know it. */
START_TEST(kv_apply__newer_commands_wait_for_the_level)
{
    static const struct machine_context before = {
        .id = {1, 1}, .time_ns = 1, .level = FEATURE_LIVES - 1};
    struct kv_argument words[8];
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++)
        words[i] = (struct kv_argument){(const u8 *)"a1234567" + i, 1};
    struct machine *machine = kv_create();
    (void)run(machine, "set a 1");
    u64 digest = machine->ops->digest(machine);
    for (int command = KV_FLUSHALL + 1; command < KV_COMMAND_END; command++) {
        const struct kv_command_info *info = kv_command_info((enum kv_command)command);
        if (!info->writes)
            continue;
        u32 count = (u32)info->arguments_min;
        ck_assert_uint_le(count, ARRAY_LENGTH(words));
        u8 encoded[100];
        kv_command_encode(&limits, info->command, words, count, encoded);
        struct buffer answer;
        buffer_init(&answer);
        machine->ops->apply(machine, &before, encoded, kv_command_size(words, count), &answer);
        ck_assert_uint_gt(answer.size, 20);
        ck_assert_mem_eq(answer.data, "-ERR not all servers", 20);
        ck_assert_uint_eq(machine->ops->digest(machine), digest);
        buffer_deinit(&answer);
    }
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_values")
