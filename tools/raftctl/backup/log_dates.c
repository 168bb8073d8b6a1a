/* log_dates.c - see log_dates.h. */
#include "tools/raftctl/backup/log_dates.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/memory.h"

/* Marks that differ by no more than this are stored as one run: there can be 100 each second. */
enum { SAME_MS = 20 };

struct date_run {
    struct log_mark first;
    u64 last_ns; /* log time of its last mark */
};

struct log_mark log_mark_of(const struct entry *entry)
{
    return (struct log_mark){.term = entry->id.term,
                             .time_ns = entry->time_ns,
                             .date_ms = entry->type == ENTRY_NOOP ? entry->serial : 0};
}

static u64 date_by(const struct log_mark *mark, u64 time_ns)
{
    return mark->date_ms + time_ns / NS_PER_MS - mark->time_ns / NS_PER_MS;
}

void log_dates_add(struct log_dates *dates, struct log_mark mark)
{
    if (mark.date_ms == 0)
        return;
    if (dates->count > 0) {
        struct date_run *run = &dates->runs[dates->count - 1];
        bool same_term = mark.term == run->first.term;
        if (mark.term < run->first.term || (same_term && mark.time_ns < run->last_ns))
            return;
        /* Log time stands still while a new leader holds commands, so the term's first mark dates
         * later entries too early. */
        bool begins_term = dates->count == 1 || run[-1].first.term != run->first.term;
        u64 expected_ms = date_by(&run->first, mark.time_ns);
        if (same_term && !begins_term && mark.date_ms <= expected_ms + SAME_MS &&
            expected_ms <= mark.date_ms + SAME_MS) {
            run->last_ns = mark.time_ns;
            return;
        }
    }
    dates->runs = memory_resize(dates->runs, (dates->count + 1) * sizeof(dates->runs[0]));
    dates->runs[dates->count++] = (struct date_run){mark, mark.time_ns};
}

/* The number of runs that begin at or before this point. */
static size_t runs_through(const struct log_dates *dates, u64 term, u64 time_ns)
{
    size_t low = 0;
    size_t high = dates->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct log_mark *mark = &dates->runs[middle].first;
        if (mark->term < term || (mark->term == term && mark->time_ns <= time_ns))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

u64 log_dates_find(const struct log_dates *dates, u64 term, u64 time_ns)
{
    size_t next = runs_through(dates, term, time_ns);
    const struct date_run *nearest = NULL;
    u64 distance_ns = UINT64_MAX;
    if (next > 0 && dates->runs[next - 1].first.term == term) {
        nearest = &dates->runs[next - 1];
        distance_ns = time_ns - u64_min(time_ns, nearest->last_ns);
    }
    if (next < dates->count && dates->runs[next].first.term == term &&
        dates->runs[next].first.time_ns - time_ns < distance_ns)
        nearest = &dates->runs[next];
    return nearest != NULL ? date_by(&nearest->first, time_ns) : 0;
}

void log_dates_deinit(struct log_dates *dates)
{
    memory_free(dates->runs);
    *dates = (struct log_dates){0};
}

const char *date_format(u64 date_ms, char text[DATE_TEXT_SIZE])
{
    struct tm utc;
    time_t seconds = (time_t)(date_ms / 1000);
    size_t size = 0;
    if (date_ms != 0 && gmtime_r(&seconds, &utc) != NULL)
        size = strftime(text, DATE_TEXT_SIZE, "%Y-%m-%dT%H:%M:%S", &utc);
    if (size == 0)
        (void)snprintf(text, DATE_TEXT_SIZE, "undated");
    else
        (void)snprintf(text + size, DATE_TEXT_SIZE - size, ".%03uZ", (unsigned)(date_ms % 1000));
    return text;
}

bool date_parse(const char *text, u64 *date_ms)
{
    struct tm fields = {0};
    struct tm zone = {0};
    const char *at = strptime(text, "%Y-%m-%d", &fields);
    if (at == NULL || (*at != 'T' && *at != ' '))
        return false;
    at = strptime(at + 1, "%H:%M:%S", &fields);
    if (at == NULL)
        return false;
    u64 ms = 0;
    if (*at == '.') {
        at++;
        for (u64 unit = 100; isdigit((unsigned char)*at); at++, unit /= 10)
            ms += (u64)(*at - '0') * unit;
    }
    at = strptime(at, "%z", &zone);
    if (at == NULL || *at != '\0')
        return false;
    int day = fields.tm_mday;
    i64 seconds = (i64)timegm(&fields) - zone.tm_gmtoff;
    if (seconds <= 0 || fields.tm_mday != day) /* timegm turns February 30 into March */
        return false;
    *date_ms = (u64)seconds * 1000 + ms;
    return true;
}
