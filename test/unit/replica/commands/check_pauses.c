/* check_pauses.c - the periods that do not count against timeouts. */
#include "server/replica/commands/pauses.h"
#include "test/unit/support/unit.h"

START_TEST(pauses_add__overlaps_count_once)
{
    struct pauses pauses = {0};
    ck_assert_uint_eq(pauses_add(&pauses, 10, 110), 10);
    ck_assert_uint_eq(pauses_add(&pauses, 30, 130), 20);
    ck_assert_uint_eq(pauses_add(&pauses, 10, 210), 10);
    ck_assert_uint_eq(pauses_since(&pauses, 0), 40);
    ck_assert_uint_eq(pauses_since(&pauses, 120), 20);
    ck_assert_uint_eq(pauses_since(&pauses, 210), 0);
}
END_TEST

START_TEST(pauses_add__old_pauses_are_not_lost)
{
    struct pauses pauses = {0};
    for (u64 i = 1; i <= 3 * PAUSES_KEPT; i++)
        (void)pauses_add(&pauses, 10, 100 * i);
    ck_assert_uint_eq(pauses_since(&pauses, 0), 30 * PAUSES_KEPT);
}
END_TEST

START_TEST(pauses_since__is_capped)
{
    struct pauses pauses = {0};
    (void)pauses_add(&pauses, UINT64_MAX, 2 * PAUSE_NS_MAX);
    (void)pauses_add(&pauses, PAUSE_NS_MAX, 4 * PAUSE_NS_MAX);
    ck_assert_uint_eq(pauses_since(&pauses, 0), PAUSE_NS_MAX);
}
END_TEST

UNIT_MAIN("pauses")
