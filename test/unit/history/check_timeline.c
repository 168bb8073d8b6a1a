/* check_timeline.c - tests of operations drawn over time (history/timeline.h). */
#include "tools/lib/history/timeline.h"

#include "test/unit/support/unit.h"

enum { BEFORE_DRAWING = 43 }; /* bytes of a line that say who and when */

/* What is drawn, a line an operation. */
static void ck_draws(const struct operation *operations, size_t count, const char *expected)
{
    struct timeline timeline;
    struct buffer text;
    buffer_init(&text);
    timeline_init(&timeline, operations, count);
    for (size_t i = 0; i < count; i++) {
        struct buffer line;
        buffer_init(&line);
        timeline_show(&timeline, &operations[i], &line);
        ck_assert_uint_gt(line.size, BEFORE_DRAWING);
        buffer_append(&text, line.data + BEFORE_DRAWING, line.size - BEFORE_DRAWING);
        buffer_append_string(&text, "\n");
        buffer_deinit(&line);
    }
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.data, expected);
    buffer_deinit(&text);
    timeline_deinit(&timeline);
}

START_TEST(timeline_show__overlap_is_concurrency)
{
    const struct operation operations[] = {
        {.client = 1, .status = OPERATION_OK, .t0 = 10, .t1 = 90},
        {.client = 2, .status = OPERATION_OK, .t0 = 20, .t1 = 30},
        {.client = 3, .status = OPERATION_OK, .t0 = 30, .t1 = 1000000000},
        {.client = 4, .status = OPERATION_OK, .t0 = 90, .t1 = 90},
        {.client = 5, .status = OPERATION_UNKNOWN, .t0 = 30, .t1 = 7},
    };
    ck_draws(operations, ARRAY_LENGTH(operations),
             "[=====]     \n"
             "  [=]       \n"
             "    [===]   \n"
             "      |     \n"
             "    [=====> \n");
}
END_TEST

START_TEST(timeline_show__who_and_when)
{
    const struct operation operation = {
        .client = 7, .status = OPERATION_OK, .t0 = 10, .t1 = 90, .line = 12};
    struct timeline timeline;
    struct buffer text;
    buffer_init(&text);
    timeline_init(&timeline, &operation, 1);
    timeline_show(&timeline, &operation, &text);
    buffer_append(&text, "", 1);
    ck_assert_str_eq((const char *)text.data,
                     "  line 12     client 7              10 .. 90           [=]   ");
    buffer_deinit(&text);
    timeline_deinit(&timeline);
}
END_TEST

UNIT_MAIN("timeline")
