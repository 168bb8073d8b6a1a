/* check_print_integer.c - scripts print whole numbers exactly as printf does. */
#include "server/kv/lua/print_integer.h"

#include <stdio.h>

#include "test/unit/support/unit.h"

static void compare(double number)
{
    int lowest = fabs(number) < 1e14 ? PRINT_INTEGER_DIGITS : PRINT_INTEGER_DIGITS_MAX;
    for (int precision = lowest; precision <= PRINT_INTEGER_DIGITS_MAX; precision++) {
        char expected[32] = "";
        char printed[32] = "";
        int size = snprintf(expected, sizeof(expected), "%.*g", precision, number);
        ck_assert_int_eq(print_integer(printed, number, precision), size);
        ck_assert_mem_eq(printed, expected, sizeof(expected));
    }
}

START_TEST(print_integer__equals_printf_at_each_length)
{
    compare(0);
    for (i64 power = 1; power < 100000000000000000; power *= 10) {
        double last = (double)(10 * power - (power < 1000000000000000 ? 1 : 16));
        compare((double)power);
        compare((double)-power);
        compare(last);
        compare(-last);
    }
}
END_TEST

START_TEST(print_integer__declines_other_numbers)
{
    const double others[] = {-0.0, 0.5, -1.5, 5e-324, 1e17, -1e17, 1e300, HUGE_VAL, (double)NAN};
    char printed[32];
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        ck_assert_int_eq(print_integer(printed, others[i], PRINT_INTEGER_DIGITS_MAX), 0);
    ck_assert_int_eq(print_integer(printed, 1e14, PRINT_INTEGER_DIGITS), 0);
    ck_assert_int_eq(print_integer(printed, -1e14, PRINT_INTEGER_DIGITS), 0);
    ck_assert_int_eq(print_integer(printed, 1000, 3), 0);
}
END_TEST

UNIT_MAIN("print_integer")
