/* check_sim_ledger.c - small histories with valid and invalid witnesses. */
#include "test/unit/support/unit.h"

#include "tools/raftsim/checks/ledger.h"

static struct ledger ledger;
static const struct model_answer ok = {0};
static const struct model_answer busy = {.refused = true, .number = 1};

static u32 invoke(char kind, u64 connection)
{
    const struct ledger_operation operation = {.connection = connection, .writes = kind == 'w'};
    return ledger_invoke(&ledger, &operation);
}

static void execute(u32 id, u64 index)
{
    ck_assert_int_eq(ledger_execute(&ledger, id, index, ok), LEDGER_VALID);
}

static void complete(u32 id, u64 index)
{
    execute(id, index);
    ck_assert_int_eq(ledger_reply(&ledger, id, &ok), LEDGER_VALID);
}

static enum ledger_verdict verdict(void)
{
    u32 earlier;
    u32 later;
    enum ledger_verdict result = ledger_verify(&ledger, &earlier, &later);
    ledger_deinit(&ledger);
    return result;
}

/* The first operation takes effect at index 5, the second at `index`. */
static const struct {
    const char *kinds;
    u64 index;
    bool in_order;
} pairs[] = {{"wr", 5, true}, {"wr", 4, false}, {"rr", 5, true}, {"rr", 4, false},
             {"rw", 6, true}, {"rw", 5, false}, {"ww", 6, true}, {"ww", 4, false}};

static enum ledger_verdict overlapping(size_t pair, u64 second_connection)
{
    u32 first = invoke(pairs[pair].kinds[0], 1);
    complete(invoke(pairs[pair].kinds[1], second_connection), pairs[pair].index);
    complete(first, 5);
    return verdict();
}

static enum ledger_verdict after_timed_out_write(char kind)
{
    u32 write = invoke('w', 1);
    ck_assert_int_eq(ledger_reply(&ledger, write, NULL), LEDGER_VALID);
    complete(invoke(kind, 1), 4);
    execute(write, 5);
    return verdict();
}

START_TEST(ledger_verify__real_time_order)
{
    for (size_t i = 0; i < ARRAY_LENGTH(pairs); i++) {
        complete(invoke(pairs[i].kinds[0], 1), 5);
        complete(invoke(pairs[i].kinds[1], 2), pairs[i].index);
        ck_assert_int_eq(verdict(), pairs[i].in_order ? LEDGER_VALID : LEDGER_REAL_TIME_ORDER);
    }
}
END_TEST

START_TEST(ledger_verify__connection_order)
{
    for (size_t i = 0; i < ARRAY_LENGTH(pairs); i++) {
        ck_assert_int_eq(overlapping(i, 2), LEDGER_VALID);
        ck_assert_int_eq(overlapping(i, 1),
                         pairs[i].in_order ? LEDGER_VALID : LEDGER_CONNECTION_ORDER);
    }
}
END_TEST

START_TEST(ledger_verify__timed_out_write)
{
    ck_assert_int_eq(after_timed_out_write('r'), LEDGER_CONNECTION_ORDER);
    ck_assert_int_eq(after_timed_out_write('w'), LEDGER_CONNECTION_ORDER);
}
END_TEST

START_TEST(ledger_verify__chooses_among_retries)
{
    complete(invoke('w', 1), 5);
    u32 read = invoke('r', 2);
    execute(read, 4);
    execute(read, 6);
    complete(read, 9);
    complete(invoke('r', 3), 7);
    ck_assert_int_eq(verdict(), LEDGER_VALID);
}
END_TEST

START_TEST(ledger_verify__ignores_retries_that_do_not_explain_the_reply)
{
    complete(invoke('w', 1), 5);
    u32 read = invoke('r', 2);
    (void)ledger_execute(&ledger, read, 5, (struct model_answer){.number = 7});
    complete(read, 4);
    execute(read, 6);
    ck_assert_int_eq(verdict(), LEDGER_REAL_TIME_ORDER);
}
END_TEST

START_TEST(ledger_reply__needs_an_execution)
{
    ck_assert_int_eq(ledger_reply(&ledger, invoke('r', 1), &ok), LEDGER_WRONG_REPLY);
    ledger_deinit(&ledger);
}
END_TEST

START_TEST(ledger_reply__definite_error_excludes_execution)
{
    u32 first = invoke('w', 1);
    u32 second = invoke('w', 2);
    execute(first, 5);
    ck_assert_int_eq(ledger_reply(&ledger, first, &busy), LEDGER_REJECTED_AND_EXECUTED);
    ck_assert_int_eq(ledger_reply(&ledger, second, &busy), LEDGER_VALID);
    ck_assert_int_eq(ledger_execute(&ledger, second, 6, ok), LEDGER_REJECTED_AND_EXECUTED);
    ledger_deinit(&ledger);
}
END_TEST

START_TEST(ledger_execute__write_only_once)
{
    u32 write = invoke('w', 1);
    execute(write, 5);
    ck_assert_int_eq(ledger_execute(&ledger, write, 6, ok), LEDGER_EXECUTED_TWICE);
    ledger_deinit(&ledger);
}
END_TEST

UNIT_MAIN("sim_ledger")
