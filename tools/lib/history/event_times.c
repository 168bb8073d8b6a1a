/* event_times.c - see event_times.h. */
#include "tools/lib/history/event_times.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "common/memory.h"

void event_times_init(struct event_times *times)
{
    *times = (struct event_times){.latest = -HUGE_VALL};
    buffer_init(&times->values);
}

void event_times_deinit(struct event_times *times)
{
    buffer_deinit(&times->values);
}

static const long double *values_of(const struct event_times *times)
{
    return (const long double *)(const void *)times->values.data;
}

static bool parse_date(const char *text, long double *seconds)
{
    struct tm date = {}, zone = {};
    char *rest = strptime(text, "%Y-%m-%d", &date);
    if (rest == nullptr || *rest == '\0' || (rest = strptime(rest + 1, "%T", &date)) == nullptr)
        return false;
    long double fraction = *rest == '.' ? strtold(rest, &rest) : 0;
    if (*rest != '\0' && strptime(rest, "%z", &zone) == nullptr)
        return false;
    *seconds = (long double)(timegm(&date) - zone.tm_gmtoff) + fraction;
    return true;
}

/* The usual form, for which strtold is slow. */
static bool parse_count(const u8 *digits, u32 size, long double *time)
{
    constexpr u32 DIGITS_MAX = 19; /* so that the number fits */
    u64 count = 0;
    for (u32 i = 0; i < size; i++) {
        if (digits[i] < '0' || digits[i] > '9' || i == DIGITS_MAX)
            return false;
        count = count * 10 + (u64)(digits[i] - '0');
    }
    *time = (long double)count;
    return true;
}

/* A long double holds every 64-bit count of nanoseconds exactly. */
static bool parse_time(const struct edn_parser *parser, const struct edn_node *node,
                       long double *time)
{
    char text[64], *end;
    if (node == nullptr || node->size == 0 || node->size >= sizeof(text))
        return false;
    if (parse_count(parser->text.data + node->offset, node->size, time))
        return true;
    memcpy(text, parser->text.data + node->offset, node->size);
    text[node->size] = '\0';
    *time = strtold(text, &end);
    bool is_number = end != text && (*end == '\0' || *end == 'N' || *end == 'M');
    return is_number ? isfinite(*time) : parse_date(text, time);
}

bool event_times_add(struct event_times *times, const struct edn_parser *parser,
                     const struct edn_node *time)
{
    long double value = 0;
    bool is_known = parse_time(parser, time, &value);
    buffer_append(&times->values, &value, sizeof(value));
    if (!is_known && times->untimed_line == 0)
        times->untimed_line = parser->value_line;
    if (is_known && value < times->latest && times->fall_line == 0)
        times->fall_line = parser->value_line;
    if (is_known)
        times->latest = value;
    return is_known;
}

bool event_times_fell_since(const struct event_times *times, u32 event)
{
    return times->latest < values_of(times)[event - 1];
}

static int compare_events(const void *left, const void *right, void *context)
{
    const long double *values = values_of(context);
    u32 a = *(const u32 *)left, b = *(const u32 *)right;
    if (values[a] < values[b] || values[a] > values[b])
        return values[a] < values[b] ? -1 : 1;
    return (a > b) - (a < b);
}

/* The place of each event, and 0 for event 0. Events with one time keep the order of the file if
 * they are adjacent there. Otherwise they may come from different logs, and share a place. */
static u32 *places_create(struct event_times times)
{
    const long double *values = values_of(&times);
    u32 count = (u32)(times.values.size / sizeof(*values));
    u32 *sorted = memory_alloc_zero(count, sizeof(*sorted));
    u32 *places = memory_alloc_zero((size_t)count + 1, sizeof(*places));
    for (u32 i = 0; i < count; i++)
        sorted[i] = i;
    qsort_r(sorted, count, sizeof(*sorted), compare_events, &times);
    for (u32 first = 0, end = 0; first < count; first = end) {
        while (end < count && values[sorted[end]] <= values[sorted[first]])
            end++;
        bool are_adjacent = sorted[end - 1] - sorted[first] == end - 1 - first;
        for (u32 i = first; i < end; i++)
            places[sorted[i] + 1] = (are_adjacent ? i : first) + 1;
    }
    memory_free(sorted);
    return places;
}

enum error_code event_times_apply(const struct event_times *times, struct history *history,
                                  const char *name, struct error *error)
{
    if (times->fall_line == 0)
        return ERROR_NONE;
    if (times->untimed_line != 0)
        return error_set(error, ERROR_FORMAT,
                         "%s:%" PRIu32 ": :time falls, but line %" PRIu32 " has no :time, so the "
                         "order is unknown; give every operation a :time, or none",
                         name, times->fall_line, times->untimed_line);
    u32 *places = places_create(*times);
    for (size_t i = 0; i < history->count; i++) {
        struct operation *operation = history_at(history, i);
        operation->t0 = places[operation->t0];
        operation->t1 = places[operation->t1];
    }
    memory_free(places);
    return ERROR_NONE;
}
