/* kv_verify.h - checks that a snapshot of the store would load, without building its keys.
 *
 * The verifier recomputes the digest from the snapshot's bytes alone, so it notices data that
 * changed in memory after the store had hashed it. It needs memory for the sections and for the
 * largest entry of a collection. A key that occurs twice is noticed only through the digest.
 *
 * Thread: any, one at a time. */
#ifndef MAILRAFT_KV_VERIFY_H
#define MAILRAFT_KV_VERIFY_H

#include "server/machine/machine.h"

/* See machine_ops.create_verifier. The caller destroys it. */
struct machine *kv_create_verifier(void);

/* The number of keys that a verifier has seen. */
u64 kv_verifier_key_count(const struct machine *machine);

/* The users that it has seen, borrowed. NULL: the snapshot has none. */
struct kv_users *kv_verifier_users(const struct machine *machine);

#endif
