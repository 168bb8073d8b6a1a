/* check_batch.c - tests of server/replica/batch.h. */
#include "server/replica/batch.h"

#include "test/unit/support/unit.h"

static struct work_cost bytes(u64 size)
{
    return (struct work_cost){.bytes = size};
}

START_TEST(work_batch__is_over_with_the_command_that_fills_it)
{
    struct work_batch batch;
    work_batch_begin(&batch, 10);
    ck_assert(!work_batch_is_over(&batch)); /* one is always executed */
    work_batch_add(&batch, bytes(9));
    ck_assert(!work_batch_is_over(&batch));
    work_batch_add(&batch, bytes(1));
    ck_assert(work_batch_is_over(&batch));
}
END_TEST

START_TEST(work_batch__is_over_when_its_time_is)
{
    struct work_batch batch;
    work_batch_begin(&batch, UINT64_MAX);
    batch.began_ns -= WORK_BATCH_NS_MAX;
    /* Small work is not looked at each time, */
    for (u32 i = 1; i < WORK_BATCH_LOOK_COUNT; i++) {
        work_batch_add(&batch, bytes(1));
        ck_assert(!work_batch_is_over(&batch));
    }
    work_batch_add(&batch, bytes(1));
    ck_assert(work_batch_is_over(&batch));
    /* and much is, from the first command on. */
    work_batch_begin(&batch, UINT64_MAX);
    batch.began_ns -= WORK_BATCH_NS_MAX;
    work_batch_add(&batch, (struct work_cost){.estimate = WORK_BATCH_LOOK_BYTES});
    ck_assert(work_batch_is_over(&batch));
}
END_TEST

START_TEST(work_batch_is_late__needs_the_clock_to_confirm_an_estimate)
{
    const u64 expected_ns = MIB * WORK_BATCH_NS_PER_BYTE;
    struct work_batch batch = {.limit = MIB, .work = 100 * MIB};
    ck_assert(!work_batch_is_late(&batch, 1));
    ck_assert(!work_batch_is_late(&batch, expected_ns - 1));
    ck_assert(work_batch_is_late(&batch, expected_ns));
    ck_assert(work_batch_is_late(&batch, 0)); /* the clock stands still */
    batch.work = MIB - 1;
    ck_assert(!work_batch_is_late(&batch, 0));
    ck_assert(!work_batch_is_late(&batch, WORK_BATCH_NS_MAX - 1));
    ck_assert(work_batch_is_late(&batch, WORK_BATCH_NS_MAX));
}
END_TEST

START_TEST(work_batch_at_once__stays_within_what_is_left)
{
    struct work_batch batch = {.limit = MIB, .bytes = 10, .work = MIB - 5};
    ck_assert_uint_eq(work_batch_at_once(&batch), 5);
    batch.work = 100 * MIB;
    ck_assert_uint_eq(work_batch_at_once(&batch), WORK_BATCH_LOOK_BYTES);
    batch.bytes = MIB - 7;
    ck_assert_uint_eq(work_batch_at_once(&batch), 7);
}
END_TEST

UNIT_MAIN("batch")
