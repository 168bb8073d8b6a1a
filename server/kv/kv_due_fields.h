/* kv_due_fields.h - hides the fields of a hash whose time has come, until they are deleted.
 *
 * As for keys, kv->passed decides what is due. None of these functions counts as work unless a
 * field is due, so they change no charge below FEATURE_DUE_KEYS.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_DUE_FIELDS_H
#define MAILRAFT_KV_DUE_FIELDS_H

#include "server/kv/kv_store.h"

/* These two accept a collection of any type. */
bool kv_field_is_due(const struct kv *kv, const struct kv_collection *hash,
                     const struct kv_argument *field);
u64 kv_due_field_count(const struct kv *kv, const struct kv_collection *hash);

/* Its data is NULL if the field does not exist or is due, and may point to `digits`. */
struct kv_argument kv_field_value(const struct kv *kv, const struct kv_collection *hash,
                                  const struct kv_argument *field, u8 digits[VALUE_NUMBER_SIZE]);
bool kv_field_exists(const struct kv *kv, const struct kv_collection *hash,
                     const struct kv_argument *field);

/* Converts ranks among the fields that are not due into ranks among all fields. It takes one lookup
 * and 8 bytes for each due field. */
void kv_skip_due_fields(const struct kv *kv, const struct kv_collection *hash, u64 *ranks,
                        u64 count);

#endif
