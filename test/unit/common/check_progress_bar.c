/* check_progress_bar.c - how far something is, and that only a terminal hears of it. */
#include "common/progress_bar.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/unit/support/unit.h"

START_TEST(format__rate_and_time_to_go)
{
    char text[PROGRESS_TEXT_SIZE];
    const struct progress_bar bar = {
        .what = "backup", .total = 10 * MIB, .began_ns = 1, .began_at = 1 * MIB};
    /* 3 MiB in 2 s; 6 MiB are left. */
    ck_assert_str_eq(progress_bar_format(&bar, 4 * MIB, 1 + 2 * NS_PER_S, text),
                     "backup  40%  4.0MiB of 10.0MiB  1.5MiB/s  5s to go");
    ck_assert_str_eq(progress_bar_format(&bar, 1 * MIB, 1, text),
                     "backup  10%  1.0MiB of 10.0MiB  0B/s  ? to go");
    ck_assert_str_eq(progress_bar_format(&bar, 1 * MIB + 1024, 1 + NS_PER_S, text),
                     "backup  10%  1.0MiB of 10.0MiB  1.0KiB/s  153m36s to go");
    const struct progress_bar nothing = {.what = "backup"};
    ck_assert_str_eq(progress_bar_format(&nothing, 0, NS_PER_S, text),
                     "backup 100%  0B of 0B  0B/s  ? to go");
}
END_TEST

/* What stands on standard error after a bar that was noted for 250 ms. */
static size_t run_bar(int to, int from, char *seen, size_t size)
{
    struct progress_bar bar;
    int before = dup(STDERR_FILENO);
    ck_assert_int_ge(dup2(to, STDERR_FILENO), 0);
    progress_bar_begin(&bar, "backup", 0, 100);
    for (u64 done = 0; done < 50; done++) {
        (void)usleep(5000);
        progress_bar_note(&bar, done);
    }
    progress_bar_end(&bar);
    ck_assert_int_ge(dup2(before, STDERR_FILENO), 0);
    (void)close(before);
    size_t all = 0;
    ssize_t got;
    while (all < size - 1 && (got = read(from, seen + all, size - 1 - all)) > 0)
        all += (size_t)got;
    seen[all] = '\0';
    return all;
}

START_TEST(note__only_at_a_terminal)
{
    char seen[8192];
    int ends[2];
    ck_assert_int_eq(pipe2(ends, O_NONBLOCK), 0);
    ck_assert_uint_eq(run_bar(ends[1], ends[0], seen, sizeof(seen)), 0);
    (void)close(ends[0]);
    (void)close(ends[1]);

    int master = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK);
    ck_assert_int_ge(master, 0);
    ck_assert_int_eq(grantpt(master), 0);
    ck_assert_int_eq(unlockpt(master), 0);
    int terminal = open(ptsname(master), O_RDWR | O_NOCTTY);
    ck_assert_int_ge(terminal, 0);
    ck_assert_uint_gt(run_bar(terminal, master, seen, sizeof(seen)), 0);
    ck_assert_msg(strncmp(seen, "\rbackup ", 8) == 0, "%s", seen);
    /* It is gone when all is done. */
    ck_assert_str_eq(seen + strlen(seen) - 4, "\r\033[K");
    (void)close(terminal);
    (void)close(master);
}
END_TEST

UNIT_MAIN("progress_bar")
