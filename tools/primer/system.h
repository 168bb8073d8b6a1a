/* system.h - time, threads, memory and writing, as the rest of the primer needs them. */
#ifndef PRIMER_SYSTEM_H
#define PRIMER_SYSTEM_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define NO_DEADLINE UINT64_MAX

/* The time on a clock that never jumps. Every deadline is a reading of this clock. */
uint64_t clock_ms(void);

/* Releases the lock until the condition is signalled or the deadline passes. May return earlier. */
void wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t deadline_ms);

/* Starts a thread that is never joined. Exits on failure. */
void start_thread(void *(*function)(void *), void *context);

/* Returns the result of an allocation. Exits if it is NULL. */
void *allocated(void *pointer);

/* Returns whether all bytes were written. */
bool write_all(int fd, const void *bytes, size_t size);

#endif
