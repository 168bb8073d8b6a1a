/* kv_field_schedule.h - finds the hash that has the next field to expire.
 *
 * Each database has a timeline (types/kv_fields.h) that lists a hash under its earliest log time
 * and under its earliest date. It is derived from the keys, so it is in no digest or snapshot.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FIELD_SCHEDULE_H
#define MAILRAFT_KV_FIELD_SCHEDULE_H

#include "server/kv/kv_store.h"
#include "server/kv/types/kv_fields.h"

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

/* The key with the earliest date, or else log time. Sets `*database` if there is one. */
struct kv_deadline kv_first_scheduled(const struct kv *kv, bool dated, u8 *database);

#endif
