/* kv_field_expiry.h - expires the fields of hashes. As keys do, they expire only in the log.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FIELD_EXPIRY_H
#define MAILRAFT_KV_FIELD_EXPIRY_H

#include "server/kv/kv_store.h"

/* Deletes at most so many fields that are due by this log time or date. */
void kv_expire_fields(struct kv *kv, u64 due_ms, u32 count_max);

#endif
