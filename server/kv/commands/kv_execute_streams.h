/* kv_execute_streams.h - what the handlers of streams and consumer groups share. The conventions of
 * kv_execute_collections.h apply.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_EXECUTE_STREAMS_H
#define MAILRAFT_KV_EXECUTE_STREAMS_H

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_group_arguments.h"
#include "server/kv/types/kv_groups.h"

#define KV_INVALID_ID "ERR Invalid stream ID specified as stream command argument"

/* ---- entries: kv_execute_streams.c ---- */

/* A missing sequence number is 0. */
bool kv_stream_parse_id(const struct execution *execution, u32 argument, struct kv_stream_id *id);
/* Reads one end of a range as an inclusive ID. Returns an error or NULL. */
const char *kv_stream_parse_bound(const struct kv_argument *text, bool is_end,
                                  struct kv_stream_id *id);

/* The number of entries below the ID, or with `including` up to it. */
u64 kv_stream_count_below(const struct kv_handle *stream, struct kv_stream_id id, bool including);
bool kv_stream_find(const struct kv_handle *stream, struct kv_stream_id id, struct kv_entry *entry);
struct kv_argument kv_stream_shared_names(const struct kv_collection *stream);
struct kv_stream_id kv_stream_last_id(const struct kv_collection *stream);

void kv_stream_write_id(struct buffer *to, struct kv_stream_id id);
void kv_stream_write_entry(struct buffer *to, const struct kv_entry *entry,
                           struct kv_argument names);
void kv_stream_write_entries(struct buffer *to, const struct kv_collection *stream,
                             struct kv_span span);
/* An upper bound on the bytes of the entry in a reply. */
u64 kv_stream_reply_size(const struct kv_entry *entry, struct kv_argument names);

/* ---- groups: kv_execute_groups.c ---- */

static inline i64 kv_log_time_ms(const struct execution *execution)
{
    return (i64)(execution->kv->now.time_ns / NS_PER_MS);
}

static inline i64 kv_idle_ms(const struct execution *execution, i64 since_ms)
{
    i64 now_ms = kv_log_time_ms(execution);
    return since_ms < now_ms ? (i64)((u64)now_ms - (u64)since_ms) : 0;
}

/* Opens the key at this position, and finds its group. `context` ends the error's text.
 * Errors: WRONGTYPE, NOGROUP. */
bool kv_group_open(const struct execution *execution, u32 argument, const struct kv_argument *name,
                   const char *context, struct kv_handle *stream, struct kv_group *group);
/* The errors of XGROUP and XINFO, whose first three arguments are subcommand, key and group. */
void kv_reply_no_group(const struct execution *execution);
void kv_reply_subcommand_syntax(const struct execution *execution, const char *command);

/* Appends kv->gathered to the reply, unless the command was refused, and frees it if it is large.
 */
void kv_reply_draft(const struct execution *execution);

/* Groups can drain a stream above a quota. Once the overdraft is used up (kv_quota.c), they may add
 * no consumer, and no pending entry to a consumer that has one. Returns the quota's error then;
 * otherwise NULL. */
const char *kv_delivery_quota_error(const struct kv_handle *stream, const struct kv_group *group,
                                    const struct kv_argument *consumer, bool adds_pending);

/* The keyspace event of a delivery or a claim. Most of them have none. */
static inline const char *kv_delivery_event(bool has_new_consumer)
{
    return has_new_consumer ? "xgroup-createconsumer" : "";
}

/* What locates an ID among all entries ever added. */
struct kv_stream_extent {
    u64 length;
    u64 added;
    struct kv_stream_id first; /* 0-0 if there is no entry */
    struct kv_stream_id last;
    struct kv_stream_id deleted_max;
};

struct kv_stream_extent kv_stream_extent_of(const struct kv_collection *stream);
/* Makes the entry the group's last delivered one. */
void kv_group_advance(const struct kv_level *level, struct kv_group *group,
                      const struct kv_stream_extent *extent, struct kv_stream_id id);
/* The number of undelivered entries. Returns false, without a reply, if deletions hide it. */
bool kv_group_lag(const struct kv_level *level, const struct kv_group *group,
                  const struct kv_stream_extent *extent, i64 *lag);

#endif
