/* kv_fields.h - the fields of a hash, with their insertion order and expiry times.
 *
 * Both are records in the hash's index, so that digests, copies and undo cover them:
 *
 *   key                       value
 *   0, expiry time, field     nothing; not in snapshots, because the next kind implies it
 *   1, field                  expiry time
 *   2                         the order: for each field in the tree, its position in replies
 *
 * An expiry time is a kv_life.due_ms (log time or date, never a session) in 8 big-endian bytes. A
 * position has 2 little-endian bytes. A hash gets its order with its second field, and keeps it
 * while it has 2 to KV_ORDERED_FIELDS_MAX fields.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FIELDS_H
#define MAILRAFT_KV_FIELDS_H

#include "server/kv/types/kv_collection.h"

enum { KV_ORDERED_FIELDS_MAX = 512 }; /* a change needs a feature level */

/* The number of fields that have an expiry time; 0 for other types. */
static inline u64 kv_fields_expiring(const struct kv_collection *hash)
{
    return hash->type == KV_TYPE_HASH ? kv_tree_count(&hash->index) / 2 : 0;
}

static inline bool kv_fields_are_ordered(const struct kv_collection *hash)
{
    return hash->type == KV_TYPE_HASH && kv_tree_count(&hash->index) % 2 == 1;
}

/* Sets a field, which keeps its position and expiry time. Returns whether it is new.
 * `may_order`: the feature level allows a hash to have an order. */
bool kv_fields_put(struct kv_collection *hash, const struct kv_entry *entry, bool may_order);
/* Returns whether the field existed. `field` must not point into the hash. */
bool kv_fields_delete(struct kv_collection *hash, const struct kv_argument *field);
/* Lists the fields of an ordered hash, oldest first, and returns their number. `digits` comes from
 * kv_tree_alloc_digits. */
u32 kv_fields_list(const struct kv_collection *hash, struct kv_entry fields[KV_ORDERED_FIELDS_MAX],
                   struct kv_digits *digits);

/* An expiry time of 0 means none. Set it only for a field that exists. */
u64 kv_fields_due(const struct kv_collection *hash, const struct kv_argument *field);
void kv_fields_set_due(struct kv_collection *hash, const struct kv_argument *field, u64 due_ms);

/* ---- timelines: records of the first kind, which kv_field_schedule.c also keeps of keys ---- */

struct kv_deadline {
    u64 due_ms; /* 0: none */
    struct kv_argument name;
};

/* The earliest date, or else log time. Borrowed until the tree changes. Not counted as work. */
struct kv_deadline kv_timeline_first(const struct kv_tree *timeline, bool dated);
/* The number of names with this expiry time or an earlier one. Dates follow all log times. Not
 * counted as work. */
u64 kv_timeline_count_through(const struct kv_tree *timeline, u64 due_ms);
/* The name at a rank below such a number. Borrowed until the tree changes. */
struct kv_argument kv_timeline_name_at(const struct kv_tree *timeline, u64 rank);
/* Moves a name from one expiry time to another. Either may be 0. */
void kv_timeline_move(struct kv_tree *timeline, const struct kv_argument *name, u64 from_ms,
                      u64 to_ms);

/* ---- snapshots ---- */

/* Whether a hash with so many fields can have this index record in a snapshot. */
bool kv_fields_record_is_valid(const struct kv_entry *record, u64 fields);
/* The key of the record that a valid one implies, built in `scratch`; empty if there is none. */
struct kv_argument kv_fields_implied_key(const struct kv_entry *record, struct buffer *scratch);
/* Appends an index record, after all fields. Returns false if it is out of order or malformed. */
bool kv_fields_restore(struct kv_collection *hash, const struct kv_entry *record);

#endif
