/* kv_random.h - the random numbers of commands and scripts.
 *
 * With kv_level.draws_independently, a number is the hash of a tuple that never repeats: the
 * entry's index and times, and a counter. For a read the tuple also names the server and counts its
 * reads, because many reads share an index and a time. The numbers are predictable from the log.
 *
 * Earlier levels hashed the XOR of the index and a time, which consecutive entries can share.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_RANDOM_H
#define MAILRAFT_KV_RANDOM_H

#include "server/kv/kv_store.h"

/* The next number of this entry, which is the same on every server, or of this read. */
u64 kv_random(struct kv *kv);
/* The same, for math.random and a script's RANDOMKEY. */
u64 kv_random_of_script(struct kv *kv);
/* A number that may differ between servers, and leaves the entry's other numbers as they are. */
u64 kv_random_local(struct kv *kv);

#endif
