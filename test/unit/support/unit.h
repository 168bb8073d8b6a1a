/* unit.h - what every unit test program shares.
 *
 * One program a module: check_<module>.c, its tests named function__case, in the order of the code
 * they test. START_TEST registers a test, and UNIT_MAIN at the end of the file runs them all. A
 * test asserts behaviour; the time limit is only there so that a hanging one ends. */
#ifndef MAILRAFT_TEST_UNIT_H
#define MAILRAFT_TEST_UNIT_H

#include <check.h>
#include <stdlib.h>

/* Before the functions of a header that only some tests use. */
#define UNIT_HELPER __attribute__((unused)) static

/* Seconds for one test. Nothing but a hang comes near it, with a sanitizer and on a busy machine.
 */
enum { UNIT_TIMEOUT_S = 600 };

enum { UNIT_TESTS_MAX = 1024 };

static const TTest *unit_tests[UNIT_TESTS_MAX];
static size_t unit_test_count;

UNIT_HELPER void unit_register(const TTest *test)
{
    if (unit_test_count == UNIT_TESTS_MAX)
        abort();
    unit_tests[unit_test_count++] = test;
}

/* Check's macro, plus a constructor that registers the test, so that none can be left out. */
#undef START_TEST
#define START_TEST(name)                                                  \
    static void name##_fn(int _i CK_ATTRIBUTE_UNUSED);                    \
    static const TTest name[] = {{#name, name##_fn, __FILE__, __LINE__}}; \
    __attribute__((constructor)) static void name##_register(void)        \
    {                                                                     \
        unit_register(name);                                              \
    }                                                                     \
    static void name##_fn(int _i CK_ATTRIBUTE_UNUSED)

/* Runs each registered test `times` times, with `_i` from 0 on. Returns the exit status. */
UNIT_HELPER int unit_run(const char *module, int times)
{
    Suite *suite = suite_create(module);
    for (size_t i = 0; i < unit_test_count; i++) {
        TCase *tcase = tcase_create(unit_tests[i]->name);
        tcase_set_timeout(tcase, UNIT_TIMEOUT_S);
        tcase_add_loop_test(tcase, unit_tests[i], 0, times);
        suite_add_tcase(suite, tcase);
    }
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

#define UNIT_MAIN(module) UNIT_MAIN_TIMES(1, module)

#define UNIT_MAIN_TIMES(times, module)  \
    int main(void)                      \
    {                                   \
        return unit_run(module, times); \
    }

#endif
