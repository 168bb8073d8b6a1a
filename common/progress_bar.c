/* progress_bar.c - see progress_bar.h. */
#include "common/progress_bar.h"

#include <stdio.h>
#include <unistd.h>

#include "common/clock.h"

#define AGAIN_NS (100 * NS_PER_MS)

void progress_bar_begin(struct progress_bar *progress, const char *what, u64 done, u64 total)
{
    *progress = (struct progress_bar){
        .what = isatty(STDERR_FILENO) == 1 ? what : NULL,
        .total = total,
        .began_ns = clock_monotonic_ns(),
        .began_at = done,
    };
}

/* With one digit behind the point: people read it while it changes. */
static const char *size_text(double bytes, char text[32])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    size_t unit = 0;
    while (bytes >= 1024 && unit + 1 < ARRAY_LENGTH(units)) {
        bytes /= 1024;
        unit++;
    }
    (void)snprintf(text, 32, unit == 0 ? "%.0f%s" : "%.1f%s", bytes, units[unit]);
    return text;
}

static const char *time_text(double seconds, char text[32])
{
    u64 whole = (u64)seconds + 1;
    if (whole < 60)
        (void)snprintf(text, 32, "%llus", (unsigned long long)whole);
    else
        (void)snprintf(text, 32, "%llum%02llus", (unsigned long long)(whole / 60),
                       (unsigned long long)(whole % 60));
    return text;
}

const char *progress_bar_format(const struct progress_bar *progress, u64 done, u64 now_ns,
                                char text[PROGRESS_TEXT_SIZE])
{
    char of[32];
    char all[32];
    char rate[32];
    char left[32] = "?";
    u64 total = u64_max(progress->total, done);
    double percent = total == 0 ? 100 : (double)done * 100 / (double)total;
    double seconds = (double)(now_ns - progress->began_ns) / 1e9;
    double speed = seconds > 0 ? (double)(done - progress->began_at) / seconds : 0;
    if (speed > 0)
        (void)time_text((double)(total - done) / speed, left);
    if (progress->counts_keys) {
        (void)snprintf(text, PROGRESS_TEXT_SIZE, "%s %3.0f%%  %llu of %llu keys  %.0f/s  %s to go",
                       progress->what, percent, (unsigned long long)done, (unsigned long long)total,
                       speed, left);
        return text;
    }
    (void)snprintf(text, PROGRESS_TEXT_SIZE, "%s %3.0f%%  %s of %s  %s/s  %s to go", progress->what,
                   percent, size_text((double)done, of), size_text((double)total, all),
                   size_text(speed, rate), left);
    return text;
}

void progress_bar_note(struct progress_bar *progress, u64 done)
{
    char text[PROGRESS_TEXT_SIZE];
    if (progress->what == NULL)
        return;
    u64 now_ns = clock_monotonic_ns();
    if (now_ns - u64_max(progress->shown_ns, progress->began_ns) < AGAIN_NS)
        return;
    progress->shown_ns = now_ns;
    (void)fprintf(stderr, "\r%s\033[K", progress_bar_format(progress, done, now_ns, text));
    (void)fflush(stderr);
}

void progress_bar_end(struct progress_bar *progress)
{
    if (progress->shown_ns != 0)
        (void)fprintf(stderr, "\r\033[K");
    *progress = (struct progress_bar){0};
}
