/* check_joint.c - histories with transactions (history/joint.h), beside a checker that tries every
 * order. */
#include "tools/lib/history/joint.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/rng.h"
#include "test/unit/support/unit.h"
#include "tools/lib/history/history_format.h"

enum { UNITS_MAX = 7, PARTS_MAX = 3, KEYS = 3, ABSENT = -1 };

/* One part of what a client did, on small numbers. */
struct part {
    enum operation_kind kind;
    int key;
    int value; /* put: what is written */
    int out;   /* get: what was read; incr: the sum; del: whether it was there */
};

struct unit {
    struct part parts[PARTS_MAX];
    u32 count;
    u64 t0;
    u64 t1;
    bool unknown;
};

static const struct linearizability_limits no_limits;

/* ---- every order ---- */

/* Returns false when an answer is not right. */
static bool part_step(const struct part *part, bool unknown, int *state)
{
    int before = *state;
    switch (part->kind) {
    case OPERATION_GET:
        return unknown || part->out == before;
    case OPERATION_PUT:
        *state = part->value;
        return true;
    case OPERATION_DEL:
        *state = ABSENT;
        return unknown || part->out == (before != ABSENT);
    case OPERATION_INCR:
        *state = (before == ABSENT ? 0 : before) + 1;
        return unknown || part->out == *state;
    case OPERATION_APPEND:
    case OPERATION_CAS:
    case OPERATION_KIND_COUNT:
        break;
    }
    ck_abort_msg("not drawn here");
}

static bool any_order(const struct unit *units, u32 count, u32 done, const int *state)
{
    bool all = true;
    u64 until = UINT64_MAX;
    for (u32 i = 0; i < count; i++) {
        if ((done >> i & 1) != 0 || units[i].unknown)
            continue;
        all = false;
        until = units[i].t1 < until ? units[i].t1 : until;
    }
    if (all)
        return true;
    for (u32 i = 0; i < count; i++) {
        int after[KEYS];
        bool right = (done >> i & 1) == 0 && units[i].t0 <= until;
        memcpy(after, state, sizeof(after));
        for (u32 k = 0; k < units[i].count && right; k++)
            right = part_step(&units[i].parts[k], units[i].unknown, &after[units[i].parts[k].key]);
        if (right && any_order(units, count, done | 1U << i, after))
            return true;
    }
    return false;
}

/* ---- random histories ---- */

static void draw(struct rng *rng, struct unit *units, u32 count)
{
    static const enum operation_kind kinds[] = {OPERATION_GET, OPERATION_GET, OPERATION_PUT,
                                                OPERATION_DEL, OPERATION_INCR};
    int state[KEYS] = {ABSENT, ABSENT, ABSENT};
    for (u32 i = 0; i < count; i++) {
        struct unit *unit = &units[i];
        u64 now = 100 + 10 * i;
        *unit = (struct unit){.t0 = now - rng_range(rng, 0, 9) * rng_range(rng, 0, 3),
                              .t1 = now + rng_range(rng, 0, 9) * rng_range(rng, 0, 3),
                              .count = (u32)rng_range(rng, 1, PARTS_MAX),
                              .unknown = rng_chance(rng, 1, 6)};
        bool happens = !unit->unknown || rng_chance(rng, 1, 2);
        for (u32 k = 0; k < unit->count; k++) {
            struct part *part = &unit->parts[k];
            *part = (struct part){.kind = kinds[rng_range(rng, 0, ARRAY_LENGTH(kinds) - 1)],
                                  .key = (int)rng_range(rng, 0, KEYS - 1),
                                  .value = (int)rng_range(rng, 0, 3)};
            int before = state[part->key];
            int after = before;
            (void)part_step(part, true, &after);
            part->out = part->kind == OPERATION_GET   ? before
                        : part->kind == OPERATION_DEL ? before != ABSENT
                                                      : after;
            if (happens)
                state[part->key] = after;
            if (rng_chance(rng, 1, 20) && part->kind == OPERATION_GET)
                part->out = (int)rng_range(rng, 0, 4) - 1;
        }
    }
}

static const struct text *text_of(struct history *history, int value)
{
    char digits[16];
    int size = snprintf(digits, sizeof(digits), "%d", value);
    return value == ABSENT ? NULL : history_text(history, digits, (size_t)size);
}

static void add_unit(struct history *history, const struct unit *unit, u64 number)
{
    for (u32 k = 0; k < unit->count; k++) {
        const struct part *part = &unit->parts[k];
        char key = (char)('a' + part->key);
        struct operation operation = {.client = number,
                                      .transaction = unit->count > 1 ? number : 0,
                                      .kind = part->kind,
                                      .status = unit->unknown ? OPERATION_UNKNOWN : OPERATION_OK,
                                      .key = history_text(history, &key, 1),
                                      .delta = 1,
                                      .t0 = unit->t0,
                                      .t1 = unit->t1};
        if (part->kind == OPERATION_PUT)
            operation.value = text_of(history, part->value);
        if (part->kind == OPERATION_GET)
            operation.out = text_of(history, part->out);
        if (part->kind == OPERATION_INCR)
            operation.number = part->out;
        operation.found = part->kind == OPERATION_GET ? operation.out != NULL : part->out == 1;
        history_add(history, &operation);
    }
}

START_TEST(linearizability_check__transactions_as_every_order_says)
{
    const char *wanted = getenv("HISTORY_SEEDS");
    u64 seeds = wanted != NULL ? strtoull(wanted, NULL, 10) : 50000;
    u64 possible = 0;
    for (u64 seed = 1; seed <= seeds; seed++) {
        struct rng rng;
        struct unit units[UNITS_MAX];
        struct history history;
        struct linearizability_result result;
        static const int nothing[KEYS] = {ABSENT, ABSENT, ABSENT};
        rng_init(&rng, seed);
        u32 count = (u32)rng_range(&rng, 2, UNITS_MAX);
        draw(&rng, units, count);
        history_init(&history);
        for (u32 i = 0; i < count; i++)
            add_unit(&history, &units[i], i + 1);
        bool expected = any_order(units, count, 0, nothing);
        linearizability_check(&history, &no_limits, &result);
        ck_assert_msg(result.verdict == (expected ? LINEARIZABLE : NOT_LINEARIZABLE),
                      "seed %llu: %d, not %d", (unsigned long long)seed, (int)result.verdict,
                      expected);
        possible += expected;
        linearizability_result_deinit(&result);
        history_deinit(&history);
    }
    ck_assert_uint_gt(possible, seeds / 4);
    ck_assert_uint_lt(possible, seeds - seeds / 20);
}
END_TEST

/* ---- what only all keys together show ---- */

static struct operation operation(struct history *history, u64 client, enum operation_kind kind,
                                  const char *key, const char *value, u64 t0, u64 t1)
{
    const struct text *text = value == NULL ? NULL : history_text(history, value, strlen(value));
    return (struct operation){.client = client,
                              .kind = kind,
                              .status = OPERATION_OK,
                              .key = history_text(history, key, strlen(key)),
                              .value = kind == OPERATION_PUT ? text : NULL,
                              .out = kind == OPERATION_GET ? text : NULL,
                              .found = kind == OPERATION_GET && text != NULL,
                              .t0 = t0,
                              .t1 = t1};
}

/* Half of a transaction is seen: each key by itself allows that. */
START_TEST(linearizability_check__a_transaction_that_was_seen_in_halves)
{
    for (int halves = 0; halves < 2; halves++) {
        struct history history;
        struct linearizability_result result;
        history_init(&history);
        struct operation all[] = {
            operation(&history, 1, OPERATION_PUT, "x", "1", 10, 90),
            operation(&history, 1, OPERATION_PUT, "y", "1", 10, 90),
            operation(&history, 2, OPERATION_GET, "x", "1", 20, 30),
            operation(&history, 2, OPERATION_GET, "y", halves ? NULL : "1", 40, 50),
        };
        all[0].transaction = 7;
        all[1].transaction = 7;
        for (size_t i = 0; i < ARRAY_LENGTH(all); i++)
            history_add(&history, &all[i]);
        linearizability_check(&history, &no_limits, &result);
        ck_assert_int_eq((int)result.verdict, halves ? (int)NOT_LINEARIZABLE : (int)LINEARIZABLE);
        buffer_append(&result.text, "", 1);
        if (halves) {
            ck_assert_ptr_nonnull(strstr((char *)result.text.data, "not all keys' together: 2"));
            ck_assert_ptr_nonnull(strstr((char *)result.text.data, "\"y\" get: nothing"));
        }
        linearizability_result_deinit(&result);
        history_deinit(&history);
    }
}
END_TEST

/* ---- many ---- */

/* Transfers between accounts by many clients at once, and looks at all of them. */
START_TEST(linearizability_check__many_transactions_are_settled)
{
    enum { CLIENTS = 8, ROUNDS = 2000, ACCOUNTS = 6 };
    struct rng rng;
    struct history history;
    struct linearizability_result result;
    struct linearizability_limits limits = {.joined_steps_max = 20 * 1000 * 1000};
    int accounts[ACCOUNTS];
    rng_init(&rng, 1);
    history_init(&history);
    for (u32 i = 0; i < ACCOUNTS; i++) {
        const char key[2] = {(char)('a' + i), '\0'};
        struct operation put = operation(&history, 9, OPERATION_PUT, key, "1000", i, i);
        history_add(&history, &put);
        accounts[i] = 1000;
    }
    for (u64 i = 0; i < ROUNDS * CLIENTS; i++) {
        u64 now = 100 * (i + 10);
        u64 t0 = now - rng_range(&rng, 0, 99 * CLIENTS / 2);
        u64 t1 = now + rng_range(&rng, 0, 99 * CLIENTS / 2);
        u32 from = (u32)rng_range(&rng, 0, ACCOUNTS - 1);
        u32 to = (u32)rng_range(&rng, 0, ACCOUNTS - 1);
        bool looks = rng_chance(&rng, 1, 3);
        for (u32 k = 0; k < 2; k++) {
            u32 account = k == 0 ? from : to;
            char key[2] = {(char)('a' + account), '\0'};
            char value[16];
            if (!looks)
                accounts[account] += k == 0 ? -1 : 1;
            (void)snprintf(value, sizeof(value), "%d", accounts[account]);
            struct operation part =
                operation(&history, i % CLIENTS, OPERATION_GET, key, value, t0, t1);
            if (!looks) {
                part.kind = OPERATION_INCR;
                part.out = NULL;
                part.delta = k == 0 ? -1 : 1;
                part.number = accounts[account];
            }
            part.transaction = i + 1;
            history_add(&history, &part);
        }
    }
    linearizability_check(&history, &limits, &result);
    ck_assert_int_eq((int)result.verdict, (int)LINEARIZABLE);
    linearizability_result_deinit(&result);
    history_deinit(&history);
}
END_TEST

UNIT_MAIN("joint")
