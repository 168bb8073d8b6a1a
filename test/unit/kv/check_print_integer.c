/* check_print_integer.c - scripts print whole numbers exactly as printf does. */
#include "server/kv/lua/print_integer.h"

#include <stdio.h>

#include "test/unit/support/unit.h"

static void compare(double number)
{
    for (int precision = PRINT_INTEGER_DIGITS; precision <= 17; precision++) {
        char expected[32] = "";
        char printed[32] = "";
        int size = snprintf(expected, sizeof(expected), "%.*g", precision, number);
        ck_assert_int_eq(print_integer(printed, number), size);
        ck_assert_mem_eq(printed, expected, sizeof(expected));
    }
}

START_TEST(print_integer__equals_printf_at_each_length)
{
    compare(0);
    for (i64 power = 1; power < 100000000000000; power *= 10) {
        compare((double)power);
        compare((double)-power);
        compare((double)(10 * power - 1));
        compare((double)(1 - 10 * power));
    }
}
END_TEST

START_TEST(print_integer__declines_other_numbers)
{
    const double others[] = {-0.0, 0.5, -1.5, 5e-324, 1e14, -1e14, 1e300, HUGE_VAL, (double)NAN};
    char printed[32];
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        ck_assert_int_eq(print_integer(printed, others[i]), 0);
}
END_TEST

UNIT_MAIN("print_integer")
