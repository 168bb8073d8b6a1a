/* embedded.h - what the two programs share that measure writes through a library: embedded.c with
 * mailraft, embedded_raft.c with canonical/raft, each with three servers and an empty machine.
 *
 *     embedded one|three SECONDS WINDOW BYTES DIRECTORY
 *
 * "one": three servers in this process; "three": each in a process of its own. WINDOW writes are
 * under way at any time, each begun when another was answered. Prints writes a second, and the
 * median of how long one took. */
#ifndef MAILRAFT_BENCH_EMBEDDED_H
#define MAILRAFT_BENCH_EMBEDDED_H

#include <inttypes.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { STEPS = 100000 }; /* of 10 us: longer ones count as the longest */

struct run {
    bool three;
    double seconds;
    unsigned window;
    size_t size;
    const char *directory;
    uint64_t begun_ns, until_ns;
    uint64_t count;
    uint64_t took[STEPS]; /* how many writes took so many steps */
};

static inline uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static inline struct run read_run(int argc, char **argv)
{
    if (argc != 6) {
        fprintf(stderr, "usage: %s one|three SECONDS WINDOW BYTES DIRECTORY\n", argv[0]);
        exit(64);
    }
    return (struct run){.three = strcmp(argv[1], "three") == 0,
                        .seconds = atof(argv[2]),
                        .window = (unsigned)atoi(argv[3]),
                        .size = (size_t)atol(argv[4]),
                        .directory = argv[5]};
}

/* Starts this very function in processes of their own for servers 2 and 3; returns who one is. */
static inline unsigned spread(const struct run *run)
{
    for (unsigned id = 2; run->three && id <= 3; id++) {
        if (fork() == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            return id;
        }
    }
    return 1;
}

static inline void begin_run(struct run *run)
{
    run->begun_ns = now_ns();
    run->until_ns = run->begun_ns + (uint64_t)(run->seconds * 1e9);
}

/* Counts a write; returns whether another is to follow. */
static inline bool note(struct run *run, uint64_t begun_ns)
{
    uint64_t now = now_ns();
    uint64_t step = (now - begun_ns) / 10000;
    run->took[step < STEPS ? step : STEPS - 1]++;
    run->count++;
    return now < run->until_ns;
}

static inline void print_run(const struct run *run)
{
    uint64_t seen = 0;
    size_t step = 0;
    while (step < STEPS - 1 && (seen += run->took[step]) < run->count / 2)
        step++;
    printf("%.0f writes/s, p50 %zu us\n",
           (double)run->count / ((double)(now_ns() - run->begun_ns) / 1e9), step * 10);
}

#endif
