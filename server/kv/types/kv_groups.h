/* kv_groups.h - the consumer groups of a stream, as stored. From FEATURE_REFUSALS on.
 *
 * They are records in the stream's index tree, after its metadata, so snapshots, the digest, the
 * quotas and undo cover them as they cover entries. Every operation on one record takes O(log n).
 *
 *   key              value, as little-endian u64
 *   G 'c' name       a consumer: C, when it was seen, and when it was active if that differs
 *   G 'n' C          the name of consumer C
 *   G 'o' C ID       nothing: consumer C owns this pending entry
 *   G 'p' ID         a pending entry: C, time of its last delivery, number of deliveries
 *   'g' name         a group: G, its last delivered ID, entries read
 *   't'              the totals; absent while all are 0
 *
 * G and C are numbers, unique within the stream, so that a pending entry does not repeat names.
 * They are stored like the halves of an ID (kv_stream.h); G has 16 added to its first byte, so no
 * key is a valid ID. Times are log time in milliseconds.
 *
 * Names that a function returns are borrowed until the stream changes.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_GROUPS_H
#define MAILRAFT_KV_GROUPS_H

#include "server/kv/types/kv_collection.h"
#include "server/kv/types/kv_stream.h"

enum { KV_ENTRIES_READ_UNKNOWN = -1, KV_NEVER_ACTIVE = -1 };

struct kv_stream_totals {
    u64 removed;                     /* entries ever added, minus those that exist */
    struct kv_stream_id deleted_max; /* by XDEL */
    u64 numbers;                     /* given to groups and consumers so far */
};

struct kv_group {
    struct kv_argument name;
    u64 number;
    struct kv_stream_id delivered;
    i64 entries_read; /* position of `delivered` among all entries ever added, or UNKNOWN */
};

struct kv_consumer {
    struct kv_argument name;
    u64 number; /* 1 and up */
    i64 seen_ms;
    i64 active_ms; /* when it last got a pending entry, or KV_NEVER_ACTIVE */
};

struct kv_pending {
    struct kv_stream_id id;
    u64 consumer;
    i64 delivered_ms;
    u64 deliveries;
};

struct kv_stream_totals kv_stream_totals_get(const struct kv_collection *stream);
void kv_stream_totals_set(struct kv_collection *stream, const struct kv_stream_totals *totals);

/* ---- groups ---- */

bool kv_group_find(const struct kv_collection *stream, const struct kv_argument *name,
                   struct kv_group *group);
/* Adds the group if its number is 0, and updates it otherwise. */
void kv_group_store(struct kv_collection *stream, struct kv_group *group);
/* Also removes its consumers and pending entries, in O(log n). */
void kv_group_remove(struct kv_collection *stream, const struct kv_group *group);

/* ---- consumers; `group` is a number ---- */

bool kv_consumer_find(const struct kv_collection *stream, u64 group, const struct kv_argument *name,
                      struct kv_consumer *consumer);
/* Adds or updates the consumer, and stores its number. Returns whether it is new. */
bool kv_consumer_touch(struct kv_collection *stream, u64 group, const struct kv_argument *name,
                       i64 now_ms, bool is_active, u64 *number);
struct kv_argument kv_consumer_name(const struct kv_collection *stream, u64 group, u64 consumer);
/* Also removes its pending entries, at the cost of one removal each. */
void kv_consumer_remove(struct kv_collection *stream, u64 group,
                        const struct kv_consumer *consumer);

/* ---- pending entries ---- */

bool kv_pending_find(const struct kv_collection *stream, u64 group, struct kv_stream_id id,
                     struct kv_pending *pending);
/* Adds the entry, or updates it and its owner. */
void kv_pending_put(struct kv_collection *stream, u64 group, const struct kv_pending *pending);
/* Returns whether it was pending. */
bool kv_pending_remove(struct kv_collection *stream, u64 group, struct kv_stream_id id);

/* ---- iteration, by name or ID. The functions that open a cursor return the number of records ----
 */

struct kv_records {
    struct kv_cursor cursor;
    u64 left;
    u32 prefix_size;
    const struct kv_collection *stream;
    u64 group;
    u64 consumer;
};

u64 kv_groups_open(struct kv_records *records, const struct kv_collection *stream);
bool kv_groups_next(struct kv_records *records, struct kv_group *group);
u64 kv_consumers_open(struct kv_records *records, const struct kv_collection *stream, u64 group);
bool kv_consumers_next(struct kv_records *records, struct kv_consumer *consumer);
/* From `first` through `last`. With `consumer` 0, the entries of all consumers. */
u64 kv_pending_open(struct kv_records *records, const struct kv_collection *stream, u64 group,
                    u64 consumer, struct kv_stream_id first, struct kv_stream_id last);
bool kv_pending_next(struct kv_records *records, struct kv_pending *pending);
u64 kv_pending_count(const struct kv_collection *stream, u64 group, u64 consumer);
/* `count` must not exceed the records that are left. */
void kv_records_skip(struct kv_records *records, u64 count);

#endif
