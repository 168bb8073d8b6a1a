/* signal_guard.h - keeps a failing write from killing a program that embeds the library.
 *
 * The library's own threads block all signals. Code that writes on the program's thread uses this
 * guard, so that SIGPIPE and SIGXFSZ become EPIPE and EFBIG without a change to any handler. */
#ifndef MAILRAFT_COMMON_SIGNAL_GUARD_H
#define MAILRAFT_COMMON_SIGNAL_GUARD_H

#include <signal.h>
#include <time.h>

struct signal_guard {
    sigset_t blocked; /* by the guard; excludes signals that the thread had blocked already */
};

static inline void signal_guard_begin(struct signal_guard *guard)
{
    sigset_t before;
    sigemptyset(&guard->blocked);
    sigaddset(&guard->blocked, SIGPIPE);
    sigaddset(&guard->blocked, SIGXFSZ);
    (void)pthread_sigmask(SIG_BLOCK, &guard->blocked, &before);
    if (sigismember(&before, SIGPIPE) == 1)
        sigdelset(&guard->blocked, SIGPIPE);
    if (sigismember(&before, SIGXFSZ) == 1)
        sigdelset(&guard->blocked, SIGXFSZ);
}

/* Discards the signals raised meanwhile, and restores the mask. */
static inline void signal_guard_end(const struct signal_guard *guard)
{
    const struct timespec no_wait = {0};
    while (sigtimedwait(&guard->blocked, NULL, &no_wait) > 0)
        continue;
    (void)pthread_sigmask(SIG_UNBLOCK, &guard->blocked, NULL);
}

#endif
