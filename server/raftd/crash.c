/* crash.c - see crash.h. */
#include "server/raftd/crash.h"

#include <execinfo.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

enum { FRAMES_MAX = 64 };

/* Of what the kernel would put into a core file (core(5)) only the heads of mapped files, by which
 * a debugger finds them. */
static const char nothing_written[] = "0x10";

static void say(const char *text)
{
    ssize_t written = write(STDERR_FILENO, text, strlen(text));
    (void)written; /* there is nobody left to tell */
}

/* Calls nothing that takes a lock or memory: whoever fails may hold the one, and have spoilt the
 * other. */
static void tell_where(int number)
{
    void *frames[FRAMES_MAX];
    say("raftd: terminated by SIG");
    say(sigabbrev_np(number));
    say(", backtrace:\n");
    backtrace_symbols_fd(frames, backtrace(frames, FRAMES_MAX), STDERR_FILENO);
    (void)raise(number); /* with its own effect, as soon as this returns */
}

void crash_begin(bool full_core)
{
    static const int fatal[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT};
    struct sigaction action = {.sa_handler = tell_where, .sa_flags = (int)SA_RESETHAND};
    void *frame;
    (void)backtrace(&frame, 1); /* the first call loads a library, which later may be too late */
    for (size_t i = 0; i < sizeof(fatal) / sizeof(fatal[0]); i++)
        (void)sigaction(fatal[i], &action, NULL);
    int filter = full_core ? -1 : open("/proc/self/coredump_filter", O_WRONLY | O_CLOEXEC);
    if (filter < 0)
        return;
    ssize_t written = write(filter, nothing_written, sizeof(nothing_written) - 1);
    (void)written; /* a kernel without core files has no such filter, either */
    (void)close(filter);
}
