/* embedded.c - one of three servers that embed libmailraft or libraft, and count commands.
 *
 *   embedded mailraft|libraft ID DIRECTORY PORT PORT PORT BYTES IN_FLIGHT callbacks|threads SECONDS
 *
 * The server that becomes the leader keeps IN_FLIGHT commands in flight. After a warm-up it prints
 * "measuring", and SECONDS later one line of JSON:
 *
 *   completed   commands in that time
 *   rate        the same, per second
 *   errors      commands that failed or were corrupt, warm-up included
 *
 * Every server runs until it is killed. */
#include "tools/mailraft/bench/embedded.h"

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>

constexpr double WARM_UP_S = 0.3;
constexpr unsigned char FILLER = 'v';

enum argument : int {
    LIBRARY = 1,
    ID,
    DIRECTORY,
    PORTS,
    BYTES = PORTS + (int)EMBEDDED_SERVERS,
    IN_FLIGHT,
    STYLE,
    SECONDS,
    ARGUMENT_COUNT
};

struct measurement {
    struct embedded run;
    double seconds;
};

uint64_t embedded_apply(struct embedded *run, uint64_t *count, const void *command, size_t size)
{
    const unsigned char *bytes = command;
    if (size != run->size || bytes[0] != FILLER || bytes[size - 1] != FILLER)
        run->errors++;
    return ++*count;
}

void embedded_complete(struct embedded *run, uint64_t reply)
{
    if (reply == 0)
        run->errors++;
    else
        run->completed++;
}

static double now_s()
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void pause_for(double seconds)
{
    struct timespec rest = {.tv_sec = (time_t)seconds};
    rest.tv_nsec = (long)((seconds - (double)rest.tv_sec) * 1e9);
    while (nanosleep(&rest, &rest) != 0)
        continue;
}

static void *measure(void *argument)
{
    struct measurement *measurement = argument;
    const struct embedded *run = &measurement->run;
    while (!run->has_begun)
        pause_for(0.05);
    pause_for(WARM_UP_S);
    (void)puts("measuring");
    (void)fflush(stdout);
    uint64_t before = run->completed;
    double began_s = now_s();
    pause_for(measurement->seconds);
    while (run->completed == before && run->errors == 0) /* a slow host still gets a rate */
        pause_for(0.01);
    uint64_t completed = run->completed - before;
    (void)printf("{\"completed\": %" PRIu64 ", \"rate\": %.3f, \"errors\": %" PRIu64 "}\n",
                 completed, (double)completed / (now_s() - began_s), (uint64_t)run->errors);
    (void)fflush(stdout);
    return nullptr;
}

/* 0 unless the text is a number from 1 to `most`. */
static unsigned number_of(const char *text, unsigned most)
{
    char *end;
    unsigned long number = strtoul(text, &end, 10);
    return *end == '\0' && number <= most ? (unsigned)number : 0;
}

static bool read_arguments(char **words, struct measurement *measurement)
{
    struct embedded *run = &measurement->run;
    bool has_ports = true;
    for (unsigned i = 0; i < EMBEDDED_SERVERS; i++) {
        unsigned port = number_of(words[PORTS + i], UINT16_MAX);
        (void)snprintf(run->addresses[i], sizeof(run->addresses[i]), "127.0.0.1:%u", port);
        has_ports &= port != 0;
    }
    run->id = number_of(words[ID], EMBEDDED_SERVERS);
    run->directory = words[DIRECTORY];
    run->size = number_of(words[BYTES], 1U << 28);
    run->in_flight = number_of(words[IN_FLIGHT], 1U << 16);
    run->by_threads = strcmp(words[STYLE], "threads") == 0;
    measurement->seconds = strtod(words[SECONDS], nullptr);
    return has_ports && run->id != 0 && run->size != 0 && run->in_flight != 0 &&
           (run->by_threads || strcmp(words[STYLE], "callbacks") == 0) && measurement->seconds > 0;
}

int main(int count, char **words)
{
    static struct measurement measurement;
    bool is_ours = count == ARGUMENT_COUNT && strcmp(words[LIBRARY], "mailraft") == 0;
    bool is_theirs = count == ARGUMENT_COUNT && strcmp(words[LIBRARY], "libraft") == 0;
    if (!(is_ours || is_theirs) || !read_arguments(words, &measurement)) {
        (void)fputs("usage: embedded mailraft|libraft ID DIRECTORY PORT PORT PORT BYTES IN_FLIGHT "
                    "callbacks|threads SECONDS\n",
                    stderr);
        return EX_USAGE;
    }
    struct embedded *run = &measurement.run;
    static void *command; /* the threads use it until the process exits */
    command = malloc(run->size);
    if (command == nullptr)
        return EX_OSERR;
    run->command = memset(command, FILLER, run->size);
    (void)signal(SIGPIPE, SIG_IGN); /* libuv leaves that to the program */
    pthread_t thread;
    if (pthread_create(&thread, nullptr, measure, &measurement) != 0)
        return EX_OSERR;
    if (is_ours)
        embedded_run_mailraft(run);
    else
        embedded_run_libraft(run);
    return EX_UNAVAILABLE;
}
