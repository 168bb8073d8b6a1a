/* timeline.c - see timeline.h. */
#include "tools/lib/history/timeline.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/memory.h"

enum { COLUMNS_A_TIME = 2 };

static int compare_times(const void *left, const void *right)
{
    u64 a = *(const u64 *)left;
    u64 b = *(const u64 *)right;
    return a < b ? -1 : a > b;
}

void timeline_init(struct timeline *timeline, const struct operation *operations, size_t count)
{
    size_t all = 0;
    timeline->times = memory_alloc((2 * count + 1) * sizeof(*timeline->times));
    timeline->count = 0;
    for (size_t i = 0; i < count; i++) {
        timeline->times[all++] = operations[i].t0;
        if (operations[i].status == OPERATION_OK)
            timeline->times[all++] = operations[i].t1;
    }
    qsort(timeline->times, all, sizeof(*timeline->times), compare_times);
    for (size_t i = 0; i < all; i++)
        if (i == 0 || timeline->times[i] != timeline->times[i - 1])
            timeline->times[timeline->count++] = timeline->times[i];
}

void timeline_deinit(struct timeline *timeline)
{
    memory_free(timeline->times);
}

static void interval_draw(const struct timeline *timeline, const struct operation *operation,
                          struct buffer *text)
{
    bool ends = operation->status == OPERATION_OK;
    for (size_t i = 0; i < timeline->count; i++) {
        u64 time = timeline->times[i];
        bool inside = time >= operation->t0 && (!ends || time <= operation->t1);
        bool last = ends && time == operation->t1;
        const char *mark = !inside                 ? "  "
                           : time != operation->t0 ? (last ? "] " : "==")
                           : last                  ? "| "
                                                   : "[=";
        buffer_append(text, mark, COLUMNS_A_TIME);
    }
    buffer_append_string(text, ends ? "  " : "> ");
}

void timeline_show(const struct timeline *timeline, const struct operation *operation,
                   struct buffer *text)
{
    buffer_append_string(text, "  ");
    if (operation->line > 0)
        buffer_append_format(text, "line %-6" PRIu32 " ", operation->line);
    buffer_append_format(text, "client %-4" PRIu64 " %12" PRIu64 " .. ", operation->client,
                         operation->t0);
    if (operation->status == OPERATION_OK)
        buffer_append_format(text, "%-12" PRIu64 " ", operation->t1);
    else
        buffer_append_string(text, operation->status == OPERATION_FAIL ? "failed       "
                                                                       : "any time     ");
    interval_draw(timeline, operation, text);
}
