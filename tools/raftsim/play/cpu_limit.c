/* cpu_limit.c - see cpu_limit.h. */
#include "tools/raftsim/play/cpu_limit.h"

#include <inttypes.h>
#include <signal.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || defined(COVERAGE)
constexpr u64 LEAST_S = 600;
#else
constexpr u64 LEAST_S = 60;
#endif

/* Formatted in advance, because a signal handler prints it. */
static char report[4608];

u64 cpu_limit_default_ns(const struct chaos_options *chaos)
{
    /* The size of a run with the default options. An idle server costs about 100 commands. */
    constexpr u64 usual_size = 5 * 30 * (100 + 100);
    constexpr u64 most_s = 365 * 24 * 3600;
    u64 size = chaos->servers * (chaos->duration_ns / NS_PER_S) * (100 + chaos->load_per_second);
    return u64_min(LEAST_S * u64_max(size, usual_size) / usual_size, most_s) * NS_PER_S;
}

static void start_timer(u64 limit_ns, void (*handler)(int))
{
    u64 limit_us = (limit_ns + NS_PER_US - 1) / NS_PER_US;
    const struct itimerval timer = {.it_value = {.tv_sec = (time_t)(limit_us / 1000000),
                                                 .tv_usec = (suseconds_t)(limit_us % 1000000)}};
    ASSERT(signal(SIGPROF, handler) != SIG_ERR);
    ASSERT(setitimer(ITIMER_PROF, &timer, NULL) == 0);
}

void cpu_limit_set(u64 limit_ns)
{
    start_timer(limit_ns, SIG_DFL);
}

static void format_report(u64 limit_ns, const char *replay)
{
    (void)snprintf(report, sizeof(report),
                   "FAILED  " CPU_LIMIT_CHECK "\n"
                   "  what  the run has not ended after %" PRIu64 " ms of CPU time: look for an "
                   "endless loop, or raise --cpu-time\n"
                   "replay: %s\n",
                   limit_ns / NS_PER_MS, replay);
}

static void report_and_exit(int)
{
    (void)!write(STDOUT_FILENO, report, strlen(report));
    _exit(1);
}

void cpu_limit_set_reporting(u64 limit_ns, const char *replay)
{
    format_report(limit_ns, replay);
    start_timer(limit_ns, report_and_exit);
}

bool cpu_limit_has_killed(int status)
{
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF;
}

void cpu_limit_report(u64 limit_ns, const char *replay)
{
    format_report(limit_ns, replay);
    (void)fputs(report, stdout);
}
