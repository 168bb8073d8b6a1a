/* tracking_table.h - decides which cached keys to invalidate, and when (CLIENT TRACKING).
 *
 * A read is registered before it is submitted. It is linearizable, so it sees every change that the
 * table has processed by then; all later changes come from this server's history, in log order.
 * Where the read executes does not matter.
 *
 * This server can apply a change before the reply to an older read arrives. An invalidation must
 * not overtake that reply, or the client would cache the old value permanently. So a change only
 * cancels the registration of a read in flight, and a read that completes without its registration
 * is followed by an invalidation. Eviction, lost history and a stale server use the same rule.
 *
 * The keys that a script or SORT finds by itself are known only from its reply. They are registered
 * then, and compared with the changes that the table has processed since the read.
 *
 * As in Redis, keys are tracked by name, whatever their database. The table knows no connections.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_TRACKING_TABLE_H
#define MAILRAFT_CLIENTS_TRACKING_TABLE_H

#include "server/clients/push/subscribers.h"
#include "server/kv/kv_history.h"
#include "server/kv/kv_reads.h"

/* One client. All zeros but the first two fields is the initial state. */
struct tracker {
    bool is_broadcast; /* it receives all changes under its prefixes */
    bool skips_own;    /* NOLOOP */
    bool is_batched;   /* it is in the table's `batched` */
    struct tracker *next;
    struct tracker *previous;
    struct subscriber keys; /* in broadcast mode, only those of reads in flight */
    struct subscriber prefixes;
    u64 settled;         /* the replies of all earlier slots have left */
    struct buffer reads; /* in flight, oldest first: u64 slot, u32 size, key */
    size_t reads_start;
    struct buffer batch; /* broadcast keys of the current slice, as RESP strings */
    u32 batch_count;
    size_t batch_last; /* offset of the newest key */
};

struct tracker_ops {
    /* Sends an invalidation of `count` keys, given as RESP strings; 0 keys: of everything. */
    void (*invalidate)(struct tracker *tracker, const struct buffer *keys, u32 count);
    /* Whether the client's own write has this revision; if so, stores its reply slot. */
    bool (*wrote)(struct tracker *tracker, u64 revision, u64 *slot);
    /* Whether a broadcast may name this key. */
    bool (*may_read)(struct tracker *tracker, const struct kv_argument *key);
};

struct tracking_table {
    struct kv_history *history; /* NULL: none is kept, and no tracker may be added */
    const struct tracker_ops *ops;
    u64 keys_max;  /* distinct keys; 0: no limit */
    u64 bytes_max; /* of all registrations */

    struct subscribers topics;
    struct tracker *first;
    struct tracker *victim; /* where eviction continues; NULL: at `first` */
    u32 count;
    u64 items; /* pairs of a key and a tracker */
    u64 bytes;
    struct kv_mark mark;
    bool has_mark;
    u64 through;           /* all changes through this revision are processed */
    u64 flushed;           /* revision of the latest FLUSHALL or FLUSHDB */
    bool has_more;         /* the last slice left changes */
    bool is_stale;         /* this server may be missing changes */
    u64 repeat_ns;         /* when a stale server next invalidates all broadcast caches */
    struct buffer found;   /* scratch: trackers of one key */
    struct buffer batched; /* trackers with a batch */
    struct buffer encoded; /* scratch: one key */
};

void tracking_table_init(struct tracking_table *table, struct kv_history *history,
                         const struct tracker_ops *ops);
/* No tracker may remain. */
void tracking_table_deinit(struct tracking_table *table);

/* The client may have no read in flight. */
void tracking_table_add(struct tracking_table *table, struct tracker *tracker);
void tracking_table_remove(struct tracking_table *table, struct tracker *tracker);
void tracking_table_add_prefix(struct tracking_table *table, struct tracker *tracker,
                               const struct kv_argument *prefix);

/* Registers a key of the read that has this reply slot. Slots never decrease. */
void tracking_table_read(struct tracking_table *table, struct tracker *tracker,
                         const struct kv_argument *key, u64 slot);
/* The same for the keys in the reply that has just arrived for any unsettled slot. */
void tracking_table_read_reported(struct tracking_table *table, struct tracker *tracker,
                                  const struct kv_read_report *report, u64 slot);
/* The keys of this read are not known, so an invalidation of everything follows its reply. */
void tracking_table_read_unknown(struct tracker *tracker, u64 slot);
/* The replies of all slots before `first` have left. */
void tracking_table_settle(struct tracking_table *table, struct tracker *tracker, u64 first);

/* Processes new changes for a limited time. The history wakes its owner when there are more. */
void tracking_table_work(struct tracking_table *table, u64 now_ns, u64 stale_from_ns);
/* Time until tracking_table_work is due without an event; -1: never. */
int tracking_table_timeout_ms(const struct tracking_table *table, u64 now_ns, u64 stale_from_ns);

static inline u32 tracking_table_keys(const struct tracking_table *table)
{
    return subscribers_topics(&table->topics, TOPIC_CHANNEL);
}

static inline u32 tracking_table_prefixes(const struct tracking_table *table)
{
    return subscribers_topics(&table->topics, TOPIC_SHARD);
}

/* Calls `each` for the tracker's prefixes, oldest first. */
static inline void tracker_each_prefix(const struct tracker *tracker,
                                       void (*each)(void *context, const struct kv_argument *name),
                                       void *context)
{
    subscriber_each(&tracker->prefixes, TOPIC_SHARD, each, context);
}

static inline u32 tracker_prefix_count(const struct tracker *tracker)
{
    return tracker->prefixes.count[TOPIC_SHARD];
}

static inline bool key_has_prefix(const struct kv_argument *key, const struct kv_argument *prefix)
{
    return key->size >= prefix->size &&
           kv_argument_equals(&(struct kv_argument){key->data, prefix->size}, prefix);
}

#endif
