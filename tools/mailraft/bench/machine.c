/* machine.c - what this machine takes to sync a write, and to wake a thread for a message.
 *
 *   machine DIRECTORY
 *
 * Each time is what passes beyond the processor's work, which belongs to whoever did it. Syncs are
 * of small writes into a file that has been written before, as the log's are; three at once, since
 * three servers do so that share a disk. Wake-ups are those of a thread that sleeps in recv on
 * another processor than who sends. Prints one line of JSON, in microseconds: "sync" and
 * "sync_of_three" are the 5th, 15th, ... 95th percentile, "sync_work" is what a write and its sync
 * keep a processor busy for, and "wake". */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/types.h"

enum {
    FILE_SIZE = 4 * 1024 * 1024,
    RECORD_SIZE = 512,
    SYNCS = 1000,
    WRITERS = 3,
    TENTHS = 10,
    TRIPS = 5000,
    TRIPS_AT_FIRST = 500 /* not counted */
};

struct writer {
    char path[4096];
    pthread_t thread;
    double us[SYNCS];
    double work_us; /* of all of them */
};

static void check(bool held, const char *what)
{
    if (!held) {
        fprintf(stderr, "machine: %s: %s\n", what, strerror(errno));
        exit(EX_OSERR);
    }
}

static double clock_us(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

/* ---- syncs ---- */

static void *write_and_sync(void *argument)
{
    static const char zeros[FILE_SIZE];
    struct writer *writer = argument;
    int fd = open(writer->path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    char record[RECORD_SIZE];
    memset(record, 'r', sizeof(record));
    check(fd >= 0, writer->path);
    check(pwrite(fd, zeros, FILE_SIZE, 0) == FILE_SIZE && fsync(fd) == 0, "write");
    double first = clock_us(CLOCK_THREAD_CPUTIME_ID);
    for (int i = 0; i < SYNCS; i++) {
        check(pwrite(fd, record, RECORD_SIZE, (off_t)i * RECORD_SIZE) == RECORD_SIZE, "write");
        double began = clock_us(CLOCK_MONOTONIC), worked = clock_us(CLOCK_THREAD_CPUTIME_ID);
        check(fdatasync(fd) == 0, "fdatasync");
        writer->us[i] =
            clock_us(CLOCK_MONOTONIC) - began - (clock_us(CLOCK_THREAD_CPUTIME_ID) - worked);
    }
    writer->work_us = clock_us(CLOCK_THREAD_CPUTIME_ID) - first;
    check(close(fd) == 0 && unlink(writer->path) == 0, "remove");
    return NULL;
}

static int compare(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

/* So many writers at once; prints the times of all of them. */
static void measure_syncs(const char *directory, int count, const char *name)
{
    static struct writer writers[WRITERS];
    static double all[WRITERS * SYNCS];
    for (int i = 0; i < count; i++) {
        snprintf(writers[i].path, sizeof(writers[i].path), "%s/machine-%d", directory, i);
        check(pthread_create(&writers[i].thread, NULL, write_and_sync, &writers[i]) == 0, "thread");
    }
    for (int i = 0; i < count; i++) {
        check(pthread_join(writers[i].thread, NULL) == 0, "thread");
        memcpy(all + i * SYNCS, writers[i].us, sizeof(writers[i].us));
    }
    qsort(all, (size_t)(count * SYNCS), sizeof(*all), compare);
    printf("\"%s\": [", name);
    for (int i = 0; i < TENTHS; i++)
        printf("%s%.1f", i == 0 ? "" : ", ", all[count * SYNCS * (2 * i + 1) / (2 * TENTHS)]);
    printf("], ");
    if (count == 1)
        printf("\"sync_work\": %.2f, ", writers[0].work_us / SYNCS);
}

/* ---- wake-ups ---- */

static void answer(int fd)
{
    char byte;
    while (recv(fd, &byte, 1, 0) == 1)
        check(send(fd, &byte, 1, MSG_NOSIGNAL) == 1, "send");
}

/* The calling thread runs on no other one. Where there is only one, nothing changes. */
static void stay_on(size_t processor)
{
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET(processor, &set);
    (void)sched_setaffinity(0, sizeof(set), &set);
}

static void *echo(void *argument)
{
    stay_on(1);
    answer(*(const int *)argument);
    return NULL;
}

/* Two ends of a connection, both without delay. */
static void connect_both(int ends[2])
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    socklen_t size = sizeof(address);
    int on = 1, listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    check(bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 1) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0,
          "listen");
    ends[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check(connect(ends[0], (struct sockaddr *)&address, size) == 0, "connect");
    ends[1] = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    for (int i = 0; i < 2; i++)
        check(setsockopt(ends[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) == 0, "TCP_NODELAY");
    close(listener);
}

static void measure_wakes(void)
{
    int ends[2];
    pthread_t thread;
    char byte = 0;
    double began = 0, worked = 0;
    connect_both(ends);
    stay_on(0);
    check(pthread_create(&thread, NULL, echo, &ends[1]) == 0, "thread");
    for (int i = 0; i < TRIPS; i++) {
        if (i == TRIPS_AT_FIRST) {
            began = clock_us(CLOCK_MONOTONIC);
            worked = clock_us(CLOCK_PROCESS_CPUTIME_ID);
        }
        check(send(ends[0], &byte, 1, MSG_NOSIGNAL) == 1 && recv(ends[0], &byte, 1, 0) == 1,
              "trip");
    }
    double rest = clock_us(CLOCK_MONOTONIC) - began - (clock_us(CLOCK_PROCESS_CPUTIME_ID) - worked);
    shutdown(ends[0], SHUT_RDWR);
    check(pthread_join(thread, NULL) == 0, "thread");
    printf("\"wake\": %.2f}\n", (rest > 0 ? rest : 0) / (2.0 * (TRIPS - TRIPS_AT_FIRST)));
}

int main(int argc, char **argv)
{
    if (argc != 2) {
        fprintf(stderr, "usage: machine DIRECTORY\n");
        return EX_USAGE;
    }
    printf("{");
    measure_syncs(argv[1], 1, "sync");
    measure_syncs(argv[1], WRITERS, "sync_of_three");
    measure_wakes();
    return 0;
}
