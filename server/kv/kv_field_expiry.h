/* kv_field_expiry.h - deletes the expired fields of hashes. As for keys, only the log does that.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FIELD_EXPIRY_H
#define MAILRAFT_KV_FIELD_EXPIRY_H

#include "server/kv/kv_store.h"

/* Deletes at most so many fields that are due by this log time or date. */
void kv_expire_fields(struct kv *kv, u64 due_ms, u32 count_max);

struct kv_handle;
/* A write command calls this first. It deletes those of `count` fields that are due, and opens the
 * hash again. Each name is `stride` arguments after the previous one. */
void kv_expire_named_fields(struct kv_handle *hash, const struct kv_argument *names, u32 count,
                            u32 stride);

#endif
