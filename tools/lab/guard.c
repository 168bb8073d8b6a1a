/* guard.c - linked into every program that runs a student's C code. When the program crashes or
 * runs out of CPU time, it prints the call stack for the grader, and flushes the story so far.
 *
 * stdio is not safe in a signal handler. The program is lost by then, and the grader's hard limits
 * end it if the handler gets stuck. */
#include <execinfo.h>
#include <signal.h>
#include <stdio.h>

#include "common/types.h"

static void report_stack(int number)
{
    void *frames[32];
    (void)fflush(NULL);
    int count = backtrace(frames, (int)ARRAY_LENGTH(frames));
    (void)fprintf(stderr, "\nstack:");
    /* Frames 0 and 1 are the signal's own. Those after 2 point just past their call. */
    for (int i = 2; i < count; i++)
        (void)fprintf(stderr, " %p", (void *)((char *)frames[i] - (i > 2)));
    (void)fprintf(stderr, "\n");
    (void)raise(number);
}

__attribute__((constructor)) static void install_guard(void)
{
    static const int fatal[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGXCPU};
    static char spare[128 * 1024]; /* the usual stack may have overflowed */
    void *frame;
    (void)backtrace(&frame, 1); /* the first call loads a library */
    (void)sigaltstack(&(stack_t){.ss_sp = spare, .ss_size = sizeof(spare)}, NULL);
    struct sigaction action = {.sa_handler = report_stack,
                               .sa_flags = (int)(SA_ONSTACK | SA_RESETHAND)};
    for (size_t i = 0; i < ARRAY_LENGTH(fatal); i++)
        (void)sigaction(fatal[i], &action, NULL);
}
