/* kv_field_expiry.h - expires the fields of hashes. As keys do, they expire only in the log.
 *
 * Each database has a timeline (types/kv_fields.h) that lists a hash under its earliest log time
 * and under its earliest date. It is derived from the keys, so it is in no digest or snapshot.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FIELD_EXPIRY_H
#define MAILRAFT_KV_FIELD_EXPIRY_H

#include "server/kv/kv_store.h"

/* The earliest expiry times among the fields of a hash, in the form of kv_life.due_ms; 0: none. */
struct kv_field_dues {
    u64 timed;
    u64 dated;
};

/* `item` may be NULL, and have any type. */
struct kv_field_dues kv_field_dues_of(const struct kv_item *item);
/* Moves the item's key in the timeline, whose size counts against the quotas. */
void kv_reschedule_fields(struct kv *kv, const struct kv_item *item, struct kv_field_dues from,
                          struct kv_field_dues to);

/* The earliest date, or else log time, of any field; 0: none. */
u64 kv_first_field_due(const struct kv *kv, bool dated);
/* Deletes at most so many fields that are due by this log time or date. */
void kv_expire_fields(struct kv *kv, u64 due_ms, u32 count_max);

#endif
