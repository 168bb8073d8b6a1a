/* kv_clock.h - the wall clock inside an encoded command or transaction.
 *
 * The origin server writes its own clock there. The leader replaces it with the majority's
 * (rules/time/dates.h). Both functions accept any bytes.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_CLOCK_H
#define MAILRAFT_KV_CLOCK_H

#include <stddef.h>

#include "common/types.h"

/* In microseconds since 1970; 0: the command carries no clock. */
u64 kv_clock_get(const u8 *data, size_t size);

void kv_clock_set(u8 *data, size_t size, u64 wall_us);

struct kv;
/* The majority's date for the running command. A write carries it. A read carries its own server's
 * clock, which is kept, with its microseconds, if it is within 2 ms of that date. */
u64 kv_clock_now_us(const struct kv *kv);

#endif
