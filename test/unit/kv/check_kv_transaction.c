/* check_kv_transaction.c - several commands as one (kv_transaction.c). */
#include "server/kv/kv_transaction.h"

#include <stdio.h>

#include "common/value.h"
#include "test/unit/support/kv_transaction_unit.h"

START_TEST(transaction__its_commands_in_order_and_their_answers)
{
    struct machine *machine = kv_create();
    ck_assert_str_eq(execute(machine, "set a 1; incr a; get a; =PONG; get b; append a x"),
                     "*6 +OK :2 $1 2 +PONG _ :2");
    ck_assert_str_eq(run(machine, "get a"), "$2 2x");
    ck_assert_str_eq(execute(machine, ""), "*0");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(transaction__one_that_fails_does_not_stop_the_others)
{
    struct machine *machine = kv_create();
    ck_assert_str_eq(execute(machine, "set a x; incr a; set a 1 frob; set b 2"),
                     "*4 +OK -ERR value is not an integer or out of range -ERR syntax error +OK");
    ck_assert_str_eq(run(machine, "mget a b"), "*2 $1 x $1 2");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(transaction__all_it_writes_has_one_revision)
{
    struct machine *machine = kv_create();
    struct machine_context when = {
        .id = {.index = 17, .term = 3}, .time_ns = 5, .level = FEATURE_LIVES};
    struct buffer encoded = encode("set a 1; set b 1; incr a");
    (void)apply(machine, &when, &encoded);
    buffer_deinit(&encoded);
    static const char *const keys[] = {"a", "b"};
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        struct kv *kv = kv_of(machine);
        const struct kv_argument key = {(const u8 *)keys[i], 1};
        ck_assert_uint_eq(kv_find(kv, &key, kv_hash_here(kv, &key))->revision, 17);
    }
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(transaction__not_before_all_servers_know_it)
{
    struct machine *machine = kv_create();
    struct machine_context before = {
        .id = {.index = 17, .term = 3}, .time_ns = 5, .level = FEATURE_LIVES - 1};
    struct buffer encoded = encode("set a 1");
    ck_assert_str_eq(apply(machine, &before, &encoded),
                     "-ERR not all servers of this cluster know this command yet");
    ck_assert_uint_eq(kv_key_count(machine), 0);
    buffer_deinit(&encoded);
    machine->ops->destroy(machine);
}
END_TEST

/* Whatever is wrong, and however late in the bytes: nothing is executed. */
START_TEST(transaction__bytes_that_are_none_change_nothing)
{
    static const char refused[] = "-ERR the committed entry is not a valid transaction";
    struct machine *machine = kv_create();
    struct buffer good = encode("set a 1; =PONG; set b 2");
    struct buffer bad;
    buffer_init(&bad);
    for (size_t cut = KV_TRANSACTION_HEAD_SIZE; cut < good.size; cut++) {
        struct buffer part = {.data = good.data, .size = cut};
        struct kv_argument command;
        size_t at = KV_TRANSACTION_HEAD_SIZE;
        while (kv_transaction_next(part.data, part.size, &at, &command))
            continue;
        if (at != cut) /* else it is a shorter one */
            ck_assert_str_eq(apply(machine, &context, &part), refused);
    }
    /* One within another; a command with too few arguments; an answer that is no value. */
    buffer_append(&bad, good.data, good.size);
    u8 size[4];
    store_u32(size, (u32)good.size);
    buffer_append(&bad, size, 4);
    buffer_append(&bad, good.data, good.size);
    ck_assert_str_eq(apply(machine, &context, &bad), refused);
    bad.size = good.size;
    store_u32(size, KV_ENCODING_HEADER_SIZE);
    buffer_append(&bad, size, 4);
    buffer_append(&bad, "\x01\0\0\0\0\0\0\0", KV_ENCODING_HEADER_SIZE);
    ck_assert_str_eq(apply(machine, &context, &bad), refused);
    bad.size = good.size;
    store_u32(size, 5);
    buffer_append(&bad, size, 4);
    buffer_append(&bad, "\0+OK\n", 5);
    ck_assert_str_eq(apply(machine, &context, &bad), refused);
    ck_assert_uint_eq(kv_key_count(machine), 0);
    ck_assert_str_eq(apply(machine, &context, &good), "*3 +OK +PONG +OK");
    buffer_deinit(&good);
    buffer_deinit(&bad);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(transaction__no_more_commands_than_it_may_have)
{
    static const struct buffer nothing;
    struct machine *machine = kv_create();
    struct buffer commands;
    struct buffer encoded;
    buffer_init(&commands);
    context.level = FEATURE_LIBRARIES; /* later, only its arguments are limited */
    for (int more = 0; more < 2; more++) {
        for (u32 i = 0; i < KV_TRANSACTION_COMMANDS_MAX + (u32)more; i++)
            add(&commands, "incr a");
        buffer_init(&encoded);
        encoded.size = kv_transaction_size(&nothing, &commands);
        encoded.data = memory_alloc(encoded.size);
        kv_transaction_encode(&limits, &nothing, &commands, encoded.data);
        machine->ops->apply(machine, &context, encoded.data, encoded.size, NULL);
        memory_free(encoded.data);
        buffer_clear(&commands);
    }
    ck_assert_str_eq(run(machine, "get a"), "$5 65536");
    context.level = FEATURE_NEWEST;
    buffer_deinit(&commands);
    machine->ops->destroy(machine);
}
END_TEST

/* ---- what it may answer ---- */

enum { LARGE = 400 * 1024 };

/* A machine with large values of two keys; three of them are more than may be answered. */
static struct machine *with_large_values(void)
{
    struct machine *machine = kv_create();
    u8 *bytes = memory_alloc_zero(1, LARGE);
    for (int i = 0; i < 2; i++) {
        const struct kv_argument arguments[2] = {{(const u8 *)(i == 0 ? "x" : "y"), 1},
                                                 {bytes, LARGE}};
        run_arguments(machine, KV_SET, arguments, 2, NULL);
    }
    memory_free(bytes);
    return machine;
}

START_TEST(transaction__at_level_8_only_the_command_beyond_the_limit_fails)
{
    context.level = FEATURE_LIBRARIES;
    static const char *const takes[] = {"getdel y",       "set y 1 get",    "get y",
                                        "mget y",         "copy y v",       "rename y v",
                                        "setrange y 5 x", "getrange y 0 -1"};
    for (size_t i = 0; i < ARRAY_LENGTH(takes); i++) {
        struct machine *waits = with_large_values();
        struct machine *other = with_large_values();
        char text[128];
        (void)snprintf(text, sizeof(text), "get x; get x; %s; set z 1; strlen y", takes[i]);
        struct buffer encoded = encode(text);
        struct buffer answer;
        buffer_init(&answer);
        waits->ops->apply(waits, &context, encoded.data, encoded.size, &answer);
        other->ops->apply(other, &context, encoded.data, encoded.size, NULL);
        static const char end[] = "-ERR not executed: this transaction's replies or copies would "
                                  "exceed 1048576 bytes (max-answer-bytes)\r\n+OK\r\n:409600\r\n";
        ck_assert_uint_gt(answer.size, 2 * LARGE);
        ck_assert_uint_lt(answer.size, MIB);
        ck_assert_mem_eq(answer.data + answer.size - strlen(end), end, strlen(end));
        /* Those where nobody waits have done the same. */
        ck_assert_uint_eq(waits->ops->digest(waits), other->ops->digest(other));
        buffer_deinit(&answer);
        buffer_deinit(&encoded);
        waits->ops->destroy(waits);
        other->ops->destroy(other);
    }
    context.level = FEATURE_NEWEST;
}
END_TEST

START_TEST(transaction__a_single_value_may_always_be_answered)
{
    struct machine *machine = kv_create();
    struct buffer encoded = encode("set a 12345678; get a");
    store_u32(encoded.data + 4, 4);
    ck_assert_str_eq(apply(machine, &context, &encoded), "*2 +OK $8 12345678");
    buffer_deinit(&encoded);
    encoded = encode("get a; get a");
    store_u32(encoded.data + 4, 4);
    ck_assert_str_eq(apply(machine, &context, &encoded),
                     "-ERR not executed: this transaction's replies or copies would exceed 4 bytes "
                     "(max-answer-bytes); nothing in this transaction was executed");
    buffer_deinit(&encoded);
    machine->ops->destroy(machine);
}
END_TEST

/* ---- watched keys ---- */

static struct machine_context at(u64 index)
{
    return (struct machine_context){
        .id = {.index = index, .term = 1}, .time_ns = index, .level = FEATURE_LIVES};
}

/* Executes one command as the entry with that index. */
static void write_at(struct machine *machine, u64 index, const char *text)
{
    struct buffer encoded = encode(text);
    struct machine_context when = at(index);
    machine->ops->apply(machine, &when, encoded.data, encoded.size, NULL);
    buffer_deinit(&encoded);
}

/* Watches the keys when the entry with that index was the last. */
static void watch_at(struct machine *machine, u64 index, const char *keys, struct buffer *watched)
{
    struct kv_argument arguments[ARGUMENTS_MAX];
    struct machine_context when = at(index);
    struct buffer answer;
    struct value value;
    u32 count = 0;
    for (; keys[count] != '\0'; count++)
        arguments[count] = (struct kv_argument){(const u8 *)keys + count, 1};
    size_t size = kv_command_size(arguments, count);
    u8 *encoded = memory_alloc(size);
    kv_command_encode(&limits, KV_WATCH, arguments, count, encoded);
    buffer_init(&answer);
    machine->ops->read(machine, &when, encoded, size, &answer);
    ck_assert_uint_eq(value_read(answer.data, answer.size, &value), answer.size);
    ck_assert_int_eq((int)value.kind, VALUE_BYTES);
    kv_watched_add(watched, value.data, value.size);
    buffer_deinit(&answer);
    memory_free(encoded);
}

START_TEST(watch__fails_when_a_key_has_changed)
{
    static const struct {
        const char *before;
        const char *since;
        bool fails;
    } cases[] = {
        {"set a 1", "", false},
        {"set a 1", "set b 1; get a; strlen a", false},
        {"set a 1", "set a 1", true},
        {"set a 1", "append a x", true},
        {"set a 1", "set a 2 nx", false},
        {"set a 1", "cas a 2 3", false},
        {"set a 1", "cas a 1 1", true},
        {"set a 1", "del a", true},
        {"set a 1", "del a; set a 1", true},
        {"set a 1", "flushall", true},
        {"set a 1", "flushall; set a 1", true},
        {"set a 1", "rename a b", true},
        {"set b 1", "rename b a", true},
        {"set b 1", "set a 1", true},
        {"set b 1", "", false},
        {"set b 1", "del a", false},
        {"set b 1", "set b 2; append b x", false},
        {"set b 1", "set a 1; del a", true}, /* it came and went */
        {"set b 1", "set a 1; getdel a", true},
        {"set b 1", "set a 1; flushall", true},
        {"set b 1; del a", "", false},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct machine *machine = kv_create();
        struct buffer watched;
        buffer_init(&watched);
        write_at(machine, 5, cases[i].before);
        watch_at(machine, 6, "a", &watched);
        write_at(machine, 7, cases[i].since);
        struct buffer encoded = encode_watching(&watched, "set won 1");
        struct machine_context when = at(9);
        const char *answer = apply(machine, &when, &encoded);
        ck_assert_msg(strcmp(answer, cases[i].fails ? "*-1" : "*1 +OK") == 0, "%s | %s: %s",
                      cases[i].before, cases[i].since, answer);
        ck_assert_str_eq(run(machine, "exists won"), cases[i].fails ? ":0" : ":1");
        buffer_deinit(&encoded);
        buffer_deinit(&watched);
        machine->ops->destroy(machine);
    }
}
END_TEST

/* Each key counts from when it was watched; one that is watched again, from the first time. */
START_TEST(watch__each_key_from_its_own_time)
{
    struct machine *machine = kv_create();
    struct buffer watched;
    buffer_init(&watched);
    write_at(machine, 1, "set a 1; set b 1");
    watch_at(machine, 1, "a", &watched);
    write_at(machine, 2, "set b 2");
    watch_at(machine, 2, "b", &watched);
    struct buffer encoded = encode_watching(&watched, "get b");
    struct machine_context when = at(9);
    ck_assert_str_eq(apply(machine, &when, &encoded), "*1 $1 2");
    buffer_deinit(&encoded);
    size_t size = watched.size;
    write_at(machine, 3, "set a 2");
    watch_at(machine, 3, "ab", &watched);
    ck_assert_uint_eq(watched.size, size);
    encoded = encode_watching(&watched, "get b");
    ck_assert_str_eq(apply(machine, &when, &encoded), "*-1");
    buffer_deinit(&encoded);
    buffer_deinit(&watched);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(watch__bytes_about_it_that_are_wrong_change_nothing)
{
    struct machine *machine = kv_create();
    struct buffer watched;
    buffer_init(&watched);
    watch_at(machine, 1, "ab", &watched);
    for (size_t size = 1; size < watched.size; size++) {
        const struct buffer part = {.data = watched.data, .size = size};
        struct buffer encoded = encode_watching(&part, "set a 1");
        bool whole = size == watched.size / 2;
        ck_assert_str_eq(apply(machine, &context, &encoded),
                         whole ? "*1 +OK" : "-ERR the committed entry is not a valid transaction");
        if (whole)
            (void)run(machine, "flushall");
        ck_assert_uint_eq(kv_key_count(machine), 0);
        buffer_deinit(&encoded);
    }
    buffer_deinit(&watched);
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_transaction")
