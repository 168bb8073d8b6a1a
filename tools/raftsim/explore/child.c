/* child.c - see child.h. */
#include "tools/raftsim/explore/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/check.h"

enum { EXIT_SYSTEM = 71, CPU_SECONDS_MAX = 60 };

[[noreturn]] static void give_up(const char *what)
{
    (void)fprintf(stderr, "raftsim: cannot %s: %s\n", what, strerror(errno));
    _exit(EXIT_SYSTEM);
}

void *child_share(size_t size)
{
    void *memory =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        give_up("map memory for the search");
    return memory;
}

void child_unshare(void *memory, size_t size)
{
    ASSERT(munmap(memory, size) == 0);
}

pid_t child_start(void (*work)(void *context), void *context)
{
    (void)fflush(NULL);
    pid_t pid = fork();
    if (pid < 0)
        give_up("start a process");
    if (pid > 0)
        return pid;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)signal(SIGINT, SIG_IGN); /* a terminal sends it to all; the search decides */
    (void)signal(SIGTERM, SIG_IGN);
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    (void)setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS_MAX, CPU_SECONDS_MAX + 1});
    work(context);
    (void)fflush(NULL);
    _exit(0);
}

int child_wait(pid_t *pid)
{
    int status = 0;
    pid_t ended;
    while ((ended = waitpid(*pid, &status, 0)) < 0)
        ASSERT(errno == EINTR);
    *pid = ended;
    if (WIFEXITED(status) && WEXITSTATUS(status) != 0)
        _exit(WEXITSTATUS(status));
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

int child_run(void (*work)(void *context), void *context)
{
    pid_t pid = child_start(work, context);
    return child_wait(&pid);
}
