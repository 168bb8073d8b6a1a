/* kv_key_counts.h - the section "keyspace" of INFO.
 *
 * Inside MULTI the port answers INFO when it is queued, but the counts must include the earlier
 * commands of the transaction. So from FEATURE_DUE_KEYS on, the port queues its text without them,
 * as a verbatim string of the kind "key". The store appends them. */
#ifndef MAILRAFT_KV_KEY_COUNTS_H
#define MAILRAFT_KV_KEY_COUNTS_H

#include "server/kv/kv.h"

struct kv;

/* Appends the line of one database, unless it is empty. Thread: any. */
void kv_key_counts_write(struct buffer *text, u32 database, u64 keys, u64 expires);
/* Appends the value that the store completes. Thread: any. */
void kv_key_counts_defer(struct buffer *value, const struct buffer *text);

/* Thread: the state machine's. */
u64 kv_key_counts_expiring(const struct kv *kv, u32 database);
/* Appends a whole value that the port has queued, with the counts if they were deferred. */
void kv_key_counts_complete(const struct kv *kv, const u8 *value, size_t size,
                            struct buffer *answer);

#endif
