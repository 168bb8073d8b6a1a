/* check_sim_model.c - the judge's key-value store: by hand, and beside the real one, from which it
 * shares no line. */
#include "test/unit/support/unit.h"

#include "common/crc32c.h"
#include "common/rng.h"
#include "common/value.h"
#include "server/kv/kv_removals.h"
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/world/inside.h"

static struct model model;
static u8 command[256];
static size_t command_size;

static void encode(u32 value_bytes_max, enum kv_command code, const char *const *texts, u32 count)
{
    const struct kv_limits limits = {1024, value_bytes_max, MIB};
    struct kv_argument arguments[4];
    for (u32 i = 0; i < count; i++)
        arguments[i] = (struct kv_argument){(const u8 *)texts[i], (u32)strlen(texts[i])};
    command_size = kv_command_size(arguments, count);
    ck_assert_uint_le(command_size, sizeof(command));
    kv_command_encode(&limits, code, arguments, count, command);
}

static struct model_answer give(enum kv_command code, u32 count, const char *one, const char *two,
                                const char *three)
{
    const char *const texts[] = {one, two, three};
    encode(8, code, texts, count);
    return model_apply(&model, command, command_size);
}

START_TEST(model_apply__answers)
{
    ck_assert_int_eq(give(KV_DEL, 1, "k", NULL, NULL).number, 0);
    ck_assert_int_eq(give(KV_SET, 2, "k", "a", NULL).number, 0);
    ck_assert_int_eq(give(KV_APPEND, 2, "k", "bc", NULL).number, 3);
    ck_assert_int_eq(give(KV_CAS, 3, "k", "ab", "x").number, 0);
    ck_assert_int_eq(give(KV_CAS, 3, "k", "abc", "7").number, 1);
    ck_assert_int_eq(give(KV_INCR, 1, "k", NULL, NULL).number, 8);
    ck_assert_uint_eq(model.present, 1);
    ck_assert_int_eq(give(KV_DEL, 1, "k", NULL, NULL).number, 1);
    ck_assert_uint_eq(model.present, 0);
    ck_assert_int_eq(give(KV_CAS, 3, "k", "", "x").number, 0);
    ck_assert_int_eq(give(KV_APPEND, 2, "k", "ab", NULL).number, 2);
    ck_assert_int_eq(give(KV_MSET, 2, "l", "c", NULL).number, 0);
    ck_assert_uint_eq(model.present, 2);
    ck_assert_int_eq(give(KV_GETDEL, 1, "l", NULL, NULL).number, crc32c(0, "c", 1));
    ck_assert_int_eq(give(KV_GETDEL, 1, "l", NULL, NULL).number, -1);
    ck_assert_uint_eq(model.present, 1);
    ck_assert_int_eq(give(KV_FLUSHALL, 0, NULL, NULL, NULL).number, 0);
    ck_assert_uint_eq(model.present, 0);
    model_deinit(&model);
}
END_TEST

START_TEST(model_apply__refuses_what_cannot_be)
{
    static const char *const no_numbers[] = {"",   "x",  "+1", "01",
                                             "-0", " 1", "1 ", "9223372036854775807"};
    for (u32 i = 0; i < sizeof(no_numbers) / sizeof(no_numbers[0]); i++) {
        (void)give(KV_SET, 2, "k", no_numbers[i], NULL);
        ck_assert_msg(give(KV_INCR, 1, "k", NULL, NULL).refused, "%s", no_numbers[i]);
    }
    (void)give(KV_SET, 2, "k", "-9223372036854775808", NULL);
    ck_assert_int_eq(give(KV_INCR, 1, "k", NULL, NULL).number, INT64_MIN + 1);
    (void)give(KV_SET, 2, "k", "12345678", NULL);
    ck_assert(give(KV_APPEND, 2, "k", "9", NULL).refused); /* 8 bytes is the limit */
    ck_assert_int_eq(give(KV_INCR, 1, "k", NULL, NULL).number, 12345679);
    model_deinit(&model);
}
END_TEST

/* The same of a transaction's three commands. */
static i64 number_of_all(const struct buffer *answer)
{
    struct value value;
    i64 number = 0;
    size_t at = value_read(answer->data, answer->size, &value);
    ck_assert_int_eq(value.kind, VALUE_ARRAY);
    while (at < answer->size) {
        at += value_read(answer->data + at, answer->size - at, &value);
        i64 part = value.kind == VALUE_INTEGER ? strtoll((const char *)value.data, NULL, 10)
                   : value.kind == VALUE_BYTES ? (i64)crc32c(0, value.data, value.size)
                                               : -1;
        number = model_answer_add(number, part);
    }
    return number;
}

static i64 number_of(enum kv_command code, const struct buffer *answer)
{
    if (code == KV_NONE)
        return number_of_all(answer);
    if (code == KV_GETDEL && answer->data[0] == '_')
        return -1;
    if (code == KV_GETDEL) {
        const u8 *value = (const u8 *)memchr(answer->data, '\n', answer->size) + 1;
        return crc32c(0, value, answer->size - (size_t)(value - answer->data) - 2);
    }
    return answer->data[0] == ':' ? strtoll((const char *)answer->data + 1, NULL, 10) : 0;
}

static void encode_transaction(const char *first, const char *second, const char *value)
{
    static const struct kv_limits limits = {1024, 1024, MIB};
    static const struct buffer no_keys_watched;
    const struct kv_argument ones[] = {{(const u8 *)first, (u32)strlen(first)},
                                       {(const u8 *)value, (u32)strlen(value)}};
    const struct kv_argument others[] = {{(const u8 *)second, (u32)strlen(second)}, ones[1]};
    struct buffer commands;
    buffer_init(&commands);
    kv_transaction_add(&commands, &limits, KV_APPEND, ones, 2);
    kv_transaction_add(&commands, &limits, KV_GET, others, 1);
    kv_transaction_add(&commands, &limits, KV_APPEND, others, 2);
    command_size = kv_transaction_size(&no_keys_watched, &commands);
    ck_assert_uint_le(command_size, sizeof(command));
    kv_transaction_encode(&limits, &no_keys_watched, &commands, command);
    buffer_deinit(&commands);
}

/* KV_NONE: a transaction. */
static enum kv_command draw(struct rng *rng)
{
    static const enum kv_command codes[] = {KV_SET, KV_APPEND, KV_CAS,     KV_INCR,
                                            KV_DEL, KV_GETDEL, KV_FLUSHALL};
    static const u32 counts[] = {2, 2, 3, 1, 1, 1, 0};
    char key[16];
    (void)snprintf(key, sizeof(key), "k%u", (u32)rng_range(rng, 1, 300));
    static const char *const values[] = {"", "a", "7", "-1", "9223372036854775806", "bb"};
    static const char *const lives[] = {"1", "20", "300"};
    const char *const texts[] = {key, values[rng_range(rng, 0, 5)], values[rng_range(rng, 0, 5)]};
    const char *const leased[] = {key, texts[1], "px", lives[rng_range(rng, 0, 2)]};
    if (rng_chance(rng, 1, 10)) {
        char second[16];
        (void)snprintf(second, sizeof(second), "k%u", (u32)rng_range(rng, 1, 300));
        encode_transaction(key, second, texts[1]);
        return KV_NONE;
    }
    u64 which = rng_range(rng, 0, rng_chance(rng, 1, 100) ? 6 : 5);
    if (codes[which] == KV_SET && rng_chance(rng, 1, 2))
        encode(20, KV_SET, leased, 4);
    else
        encode(20, codes[which], texts, counts[which]);
    return codes[which];
}

START_TEST(model_apply__as_the_machine_does)
{
    struct machine *machine = kv_create();
    struct buffer answer;
    struct rng rng;
    buffer_init(&answer);
    rng_init(&rng, 1);
    for (u64 i = 1; i <= 20000; i++) {
        enum kv_command code = draw(&rng);
        const struct machine_context context = {
            .id = {1, i}, .time_ns = i * 700 * NS_PER_US, .level = (u32)(i / 1000)};
        model_pass_time(&model, &context, false);
        struct model_answer expected = model_apply(&model, command, command_size);
        buffer_clear(&answer);
        machine->ops->apply(machine, &context, command, command_size, &answer);
        ck_assert_int_eq(expected.refused, answer.data[0] == '-');
        if (!expected.refused)
            ck_assert_int_eq(expected.number, number_of(code, &answer));
        ck_assert_uint_eq(kv_key_count(machine), model.present);
    }
    buffer_deinit(&answer);
    machine->ops->destroy(machine);
    model_deinit(&model);
}
END_TEST

/* ---- WATCH on a missing key ---- */

/* Applies `command` to both, and returns their common answer. */
static i64 apply_to_both(struct machine *machine, u32 level)
{
    const struct machine_context context = {.id = {1, model.now.id.index + 1}, .level = level};
    struct buffer answer;
    buffer_init(&answer);
    machine->ops->apply(machine, &context, command, command_size, &answer);
    model_pass_time(&model, &context, false);
    i64 expected = model_apply(&model, command, command_size).number;
    i64 actual = model_answer_of(answer.data, answer.size, false).number;
    if (actual != expected) /* a passing assertion is too slow for so many entries */
        ck_assert_int_eq(actual, expected);
    buffer_deinit(&answer);
    return expected;
}

static void set_and_remove(struct machine *machine, u32 level, const char *key, bool flushes)
{
    encode(8, KV_SET, (const char *const[]){key, "1"}, 2);
    (void)apply_to_both(machine, level);
    encode(8, flushes ? KV_FLUSHALL : KV_DEL, &key, !flushes);
    (void)apply_to_both(machine, level);
}

/* An empty transaction whose WATCH found "k" missing before the first entry. */
static i64 exec_watching_k(struct machine *machine, u32 level)
{
    static const struct kv_limits limits = {1024, 1024, MIB};
    static const struct buffer no_commands;
    u8 key[] = {[9] = 1, [13] = 'k'};
    const struct buffer watched = {.data = key, .size = sizeof(key)};
    command_size = kv_transaction_size(&watched, &no_commands);
    kv_transaction_encode(&limits, &watched, &no_commands, command);
    return apply_to_both(machine, level);
}

static i64 unsure_answer(u32 level)
{
    return level >= FEATURE_DUE_KEYS ? (i64)crc32c(0, "EXECABORT", 9) : MODEL_ABORTED;
}

START_TEST(watch__sees_a_removal_before_a_flush)
{
    for (u32 level = FEATURE_LIVES; level <= FEATURE_NEWEST; level++) {
        struct machine *machine = kv_create();
        ck_assert_int_eq(exec_watching_k(machine, level), 0);
        set_and_remove(machine, level, "k", true);
        ck_assert_int_eq(exec_watching_k(machine, level), unsure_answer(level));
        set_and_remove(machine, level, "k", false);
        set_and_remove(machine, level, "k", true);
        ck_assert_int_eq(exec_watching_k(machine, level), MODEL_ABORTED);
        machine->ops->destroy(machine);
        model_deinit(&model);
    }
}
END_TEST

/* The removal is of "k" itself, or of another key in its group. */
static void outlast_the_record(u32 level, const char *key, i64 while_named)
{
    struct machine *machine = kv_create();
    set_and_remove(machine, level, key, false);
    for (u32 i = 1; i < MODEL_NAMED_REMOVALS; i++)
        set_and_remove(machine, level, "other", false);
    ck_assert_int_eq(exec_watching_k(machine, level), while_named);
    set_and_remove(machine, level, "other", false);
    ck_assert_int_eq(exec_watching_k(machine, level), unsure_answer(level));
    machine->ops->destroy(machine);
    model_deinit(&model);
}

static u64 group_of(const char *key)
{
    return kv_removal_name(0, &(struct kv_argument){(const u8 *)key, (u32)strlen(key)}) %
           KV_REMOVED_GROUPS;
}

START_TEST(watch__outlasts_the_record_of_removals)
{
    char neighbour[16];
    u32 number = 0;
    do
        (void)snprintf(neighbour, sizeof(neighbour), "n%u", number++);
    while (group_of(neighbour) != group_of("k"));
    for (u32 level = FEATURE_DUE_KEYS - 1; level <= FEATURE_DUE_KEYS; level++) {
        outlast_the_record(level, "k", MODEL_ABORTED);
        outlast_the_record(level, neighbour, 0);
    }
}
END_TEST

UNIT_MAIN("sim_model")
