/* check_kv_batch.c - several commands at once, hints, and the seed: none of them changes what
 * commands do. */
#include <stdio.h>

#include "common/rng.h"
#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_snapshot_unit.h"

enum { ROW = 40, COMMAND_MAX = 400, SEED = 12345 };

struct row {
    u8 bytes[ROW][COMMAND_MAX];
    struct machine_command commands[ROW];
};

static void encode(struct row *row, u32 i, enum kv_command command,
                   const struct kv_argument *arguments, u32 count)
{
    size_t size = kv_command_size(arguments, count);
    ck_assert_uint_le(size, COMMAND_MAX);
    kv_command_encode(&limits, command, arguments, count, row->bytes[i]);
    row->commands[i] = (struct machine_command){
        .context = context, .data = row->bytes[i], .size = size, .waits = true};
}

/* Hints as they should be, none, or of another seed. */
static void give_hint(struct machine *machine, struct machine_command *command, u64 kind)
{
    if (kind > 0)
        machine->ops->hint(kind == 1 ? 99 : machine->seed, command->data, command->size,
                           &command->hint);
}

static void random_row(struct row *row, const struct names *names, struct rng *rng,
                       struct machine *machine)
{
    static const enum kv_command kinds[] = {KV_SET, KV_SET,  KV_SET,    KV_GET,   KV_APPEND,
                                            KV_DEL, KV_MSET, KV_GETDEL, KV_DBSIZE};
    for (u32 i = 0; i < ROW; i++) {
        enum kv_command command = kinds[rng_range(rng, 0, ARRAY_LENGTH(kinds) - 1)];
        struct kv_argument arguments[4];
        for (u32 a = 0; a < ARRAY_LENGTH(arguments); a++)
            arguments[a] = names->keys[rng_range(rng, 0, names->count - 1)];
        u32 count = command == KV_DBSIZE                        ? 0
                    : command == KV_GET || command == KV_GETDEL ? 1
                    : command == KV_SET || command == KV_APPEND ? 2
                                                                : 4;
        if (rng_chance(rng, 1, 300)) {
            command = KV_FLUSHALL;
            count = 0;
        }
        encode(row, i, command, arguments, count);
        if (rng_chance(rng, 1, 50))
            row->bytes[i][rng_range(rng, 0, row->commands[i].size - 1)] = 77;
        give_hint(machine, &row->commands[i], rng_range(rng, 0, 5));
        row->commands[i].waits = rng_chance(rng, 3, 4);
    }
}

START_TEST(apply_batch__does_what_single_commands_do)
{
    static struct names names;
    static struct row row;
    struct rng rng;
    rng_init(&rng, 1);
    names_init(&names, 300, 3);
    struct machine *machine = kv_create();
    struct machine *single = kv_create();
    machine->ops->set_seed(machine, SEED);
    ck_assert_uint_eq(machine->seed, SEED);
    struct buffer answers;
    struct buffer answer;
    buffer_init(&answers);
    buffer_init(&answer);
    for (u32 round = 0; round < 3000; round++) {
        random_row(&row, &names, &rng, machine);
        if (round % 500 == 250) /* from the next FLUSHALL on: hints become old within a row */
            machine->ops->set_seed(machine, round);
        buffer_clear(&answers);
        buffer_append_string(&answers, "before");
        size_t at = answers.size;
        for (u32 done = 0; done < ROW;) {
            u32 first = done;
            done += machine->ops->apply_batch(machine, row.commands + done, ROW - done,
                                              rng_range(&rng, 0, 40000), &answers);
            ck_assert_uint_gt(done, first);
            ck_assert_uint_le(done, ROW);
        }
        for (u32 i = 0; i < ROW; i++) {
            const struct machine_command *command = &row.commands[i];
            buffer_clear(&answer);
            single->ops->apply(single, &context, command->data, command->size,
                               command->waits ? &answer : NULL);
            ck_assert_uint_eq(command->answer_end - at, answer.size);
            if (answer.size > 0)
                ck_assert_mem_eq(answers.data + at, answer.data, answer.size);
            at = command->answer_end;
        }
        ck_assert_uint_eq(machine->ops->digest(machine), single->ops->digest(single));
    }
    buffer_deinit(&answer);
    buffer_deinit(&answers);
    machine->ops->destroy(machine);
    single->ops->destroy(single);
}
END_TEST

/* Whoever has heartbeats to send is not kept by a row of dear commands. */
START_TEST(apply_batch__ends_when_it_has_cost_enough)
{
    static struct row row;
    static u8 value[300];
    struct machine *machine = kv_create();
    struct buffer answers;
    buffer_init(&answers);
    for (u32 i = 0; i < ROW; i++) {
        const struct kv_argument arguments[] = {{(const u8 *)"a", 1}, {value, sizeof(value)}};
        encode(&row, i, KV_SET, arguments, 2);
    }
    ck_assert_uint_eq(machine->ops->apply_batch(machine, row.commands, ROW, 0, &answers), 1);
    u32 done = machine->ops->apply_batch(machine, row.commands, ROW, 10000, &answers);
    ck_assert_uint_ge(done, 5);
    ck_assert_uint_le(done, 10000 / (KV_KEY_WORK + 300) + 1);
    ck_assert_uint_eq(machine->ops->apply_batch(machine, row.commands, ROW, MIB, &answers), ROW);
    /* Answers count, too. */
    for (u32 i = 0; i < ROW; i++) {
        const struct kv_argument keys[] = {{(const u8 *)"a", 1}, {(const u8 *)"a", 1}};
        encode(&row, i, KV_MGET, keys, 2);
    }
    u32 answered = machine->ops->apply_batch(machine, row.commands, ROW, 10000, &answers);
    ck_assert_uint_le(answered, 10000 / (2 * (KV_KEY_WORK + 300)) + 1);
    buffer_deinit(&answers);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(hint__is_made_of_any_bytes)
{
    struct rng rng;
    rng_init(&rng, 1);
    struct machine *machine = kv_create();
    struct machine_hint hint;
    for (u32 round = 0; round < 100000; round++) {
        size_t size = (size_t)rng_range(&rng, 0, 24);
        u8 *bytes = memory_alloc(size); /* of just that size, for the address sanitizer */
        for (size_t i = 0; i < size; i++)
            bytes[i] = (u8)rng_range(&rng, 0, 20);
        machine->ops->hint(SEED, bytes, size, &hint);
        ck_assert(hint.key == 0 || hint.key + (u64)hint.key_size <= size);
        memory_free(bytes);
    }
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(hint__of_a_transaction_is_its_first_key)
{
    const struct kv_argument words[] = {{(const u8 *)"key", 3}, {(const u8 *)"value", 5}};
    struct buffer commands = {0};
    u8 bytes[COMMAND_MAX];
    struct machine *machine = kv_create();
    struct machine_hint hint;
    kv_transaction_add_of(&commands, &limits, &(struct kv_argument){0}, KV_SET, words, 2);
    size_t size = kv_transaction_size(&(struct buffer){0}, &commands);
    kv_transaction_encode(&limits, &(struct buffer){0}, &commands, bytes);
    machine->ops->hint(SEED, bytes, size, &hint);
    ck_assert(
        kv_argument_equals(&words[0], &(struct kv_argument){bytes + hint.key, hint.key_size}));
    while (size-- > 0) {
        machine->ops->hint(SEED, bytes, size, &hint);
        ck_assert_uint_eq(hint.key, 0);
    }
    buffer_deinit(&commands);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(hint__of_a_script_is_its_first_key)
{
    const struct kv_argument words[] = {
        {(const u8 *)"return 1", 8}, {(const u8 *)"1", 1}, {(const u8 *)"key", 3}};
    struct kv_origin origin = {.extended = true, .user = {(const u8 *)"me", 2}};
    u8 bytes[COMMAND_MAX];
    struct machine *machine = kv_create();
    struct machine_hint hint;
    size_t size = kv_origin_encoded_size(&origin, words, 3);
    kv_origin_encode(&limits, &origin, KV_EVAL, words, 3, bytes);
    machine->ops->hint(SEED, bytes, size, &hint);
    ck_assert(
        kv_argument_equals(&words[2], &(struct kv_argument){bytes + hint.key, hint.key_size}));
    while (size-- > 0) {
        machine->ops->hint(SEED, bytes, size, &hint);
        ck_assert_uint_eq(hint.key, 0);
    }
    machine->ops->destroy(machine);
}
END_TEST

/* ---- the seed ---- */

START_TEST(set_seed__changes_no_digest_and_no_state)
{
    static struct names names;
    names_init(&names, 1000, KV_TABLES);
    struct machine *machine = kv_create();
    struct machine *other = kv_create();
    other->ops->set_seed(other, SEED);
    for (u32 i = 0; i < names.count; i++) {
        set_key(machine, &names.keys[i], "value", 5);
        set_key(other, &names.keys[i], "value", 5);
    }
    assert_same(machine, other, names.keys, names.count);
    struct buffer state;
    buffer_init(&state);
    take_state(other, 1000, &state);
    assert_state(&state, machine, names.keys, names.count);
    buffer_deinit(&state);
    machine->ops->destroy(machine);
    other->ops->destroy(other);
}
END_TEST

START_TEST(set_seed__is_taken_once_there_are_no_keys)
{
    struct machine *machine = kv_create();
    run(machine, "set a 1");
    machine->ops->set_seed(machine, SEED);
    ck_assert_uint_eq(machine->seed, 0);
    ck_assert_str_eq(run(machine, "get a"), "$1 1");
    struct machine *empty = machine->ops->create_empty(machine);
    ck_assert_uint_eq(empty->seed, SEED);
    empty->ops->destroy(empty);
    run(machine, "flushall");
    ck_assert_uint_eq(machine->seed, SEED);
    run(machine, "set a 2");
    ck_assert_str_eq(run(machine, "get a"), "$1 2");
    machine->ops->destroy(machine);
}
END_TEST

/* One SCAN call of 100 keys; returns the next cursor. */
static u64 scan(struct machine *machine, u64 cursor, u32 *keys)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "scan %llu count 100", (unsigned long long)cursor);
    unsigned long long next;
    u32 count;
    ck_assert_int_eq(sscanf(run(machine, text), "*2 $%*u %llu *%u", &next, &count), 2);
    *keys += count;
    return next;
}

/* Servers have different seeds while a cluster that had none is taken over. A scan that goes on at
 * one with another seed begins once more there. */
START_TEST(set_seed__a_cursor_of_other_tables_begins_anew)
{
    static struct names names;
    names_init(&names, 1000, KV_TABLES);
    struct machine *machines[3] = {kv_create(), kv_create(), kv_create()};
    machines[1]->ops->set_seed(machines[1], SEED);
    machines[2]->ops->set_seed(machines[2], SEED + 1);
    for (u32 m = 0; m < ARRAY_LENGTH(machines); m++) {
        for (u32 i = 0; i < names.count; i++)
            set_key(machines[m], &names.keys[i], "", 0);
    }
    for (u32 from = 0; from < ARRAY_LENGTH(machines); from++) {
        for (u32 to = 0; to < ARRAY_LENGTH(machines); to++) {
            u32 keys = 0;
            u64 cursor = scan(machines[from], 0, &keys);
            ck_assert_uint_ne(cursor, 0);
            keys = from == to ? keys : 0;
            while (cursor != 0)
                cursor = scan(machines[to], cursor, &keys);
            ck_assert_uint_eq(keys, names.count);
        }
    }
    for (u32 m = 0; m < ARRAY_LENGTH(machines); m++)
        machines[m]->ops->destroy(machines[m]);
}
END_TEST

UNIT_MAIN("kv_batch")
