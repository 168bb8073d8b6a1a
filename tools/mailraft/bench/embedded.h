/* embedded.h - what the benchmark of the libraries (embedded.c) shares with each library's server.
 */
#ifndef MAILRAFT_BENCH_EMBEDDED_H
#define MAILRAFT_BENCH_EMBEDDED_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

constexpr unsigned EMBEDDED_SERVERS = 3;
/* The shortest, for both libraries. The longest is twice that. */
constexpr unsigned EMBEDDED_ELECTION_MS = 500;

struct embedded {
    unsigned id; /* of this server, from 1 */
    const char *directory;
    char addresses[EMBEDDED_SERVERS][32];
    const void *command;
    size_t size;
    unsigned in_flight;
    bool by_threads; /* each command in flight has a thread that waits for it */

    _Atomic bool has_begun; /* this server leads, and submits commands */
    _Atomic uint64_t completed;
    _Atomic uint64_t errors;
};

/* The state machine of both libraries: checks the command, and returns the new count. */
uint64_t embedded_apply(struct embedded *run, uint64_t *count, const void *command, size_t size);
/* A command has ended. `reply` is what embedded_apply returned for it; 0: it failed. */
void embedded_complete(struct embedded *run, uint64_t reply);

/* Each runs one server, and the load once that server leads. They return only if they cannot
 * start, after printing why. */
void embedded_run_mailraft(struct embedded *run);
void embedded_run_libraft(struct embedded *run);

#endif
