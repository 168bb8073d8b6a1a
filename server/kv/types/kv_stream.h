/* kv_stream.h - the IDs and entries of streams, as text and as stored.
 *
 * A stored ID is two numbers, each a length byte and so many big-endian bytes without leading
 * zeros, so that IDs compare with memcmp. An entry's key is its ID. Its value is the fields and
 * values in turn, each a LEB128 size and the bytes.
 *
 * A stream's metadata is its last ID, followed by the *shared names*: the field names of the first
 * entry ever added, as many as fit. An entry that has the shared name of a position stores an empty
 * name there, and the other way round.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_STREAM_H
#define MAILRAFT_KV_STREAM_H

#include "server/kv/kv.h"

enum {
    KV_STREAM_NUMBER_SIZE_MAX = 9, /* stored */
    KV_STREAM_ID_SIZE_MAX = 2 * KV_STREAM_NUMBER_SIZE_MAX,
    KV_STREAM_ID_TEXT_SIZE = 41,
    KV_STREAM_NAMES_SIZE_MAX = 128 /* of the shared names, as stored */
};

struct kv_stream_id {
    u64 ms;
    u64 sequence;
};
#define KV_STREAM_ID_MIN ((struct kv_stream_id){0, 0})
#define KV_STREAM_ID_MAX ((struct kv_stream_id){UINT64_MAX, UINT64_MAX})

/* Reads "ms-sequence", or "ms", which leaves id->sequence as it is. Unless `automatic` is NULL it
 * also accepts an asterisk as the sequence number, and reports that there. */
bool kv_stream_id_parse(const struct kv_argument *text, struct kv_stream_id *id, bool *automatic);
/* Returns the size of the text. */
u32 kv_stream_id_format(struct kv_stream_id id, u8 text[KV_STREAM_ID_TEXT_SIZE]);

static inline bool kv_stream_id_is_less(struct kv_stream_id one, struct kv_stream_id other)
{
    return one.ms != other.ms ? one.ms < other.ms : one.sequence < other.sequence;
}
/* These step to the adjacent ID, and return false if there is none. */
static inline bool kv_stream_id_increment(struct kv_stream_id *id)
{
    return ++id->sequence != 0 || ++id->ms != 0;
}
static inline bool kv_stream_id_decrement(struct kv_stream_id *id)
{
    return id->sequence-- != 0 || id->ms-- != 0;
}

/* Stores one half of an ID, and returns the end of it. */
u8 *kv_stream_number_store(u8 *to, u64 number);
/* The result points into `to`. */
struct kv_argument kv_stream_id_store(struct kv_stream_id id, u8 to[KV_STREAM_ID_SIZE_MAX]);
/* Returns 0-0, which no entry has, for bytes that are no stored ID. */
struct kv_stream_id kv_stream_id_load(const struct kv_argument *stored);

/* Returns the last ID. Unless `names` is NULL, points it to the shared names. */
struct kv_stream_id kv_stream_metadata_load(const struct kv_argument *metadata,
                                            struct kv_argument *names);
/* Converts a field name to its stored form or back, and takes its position's name from `*names`. */
struct kv_argument kv_stream_swap_name(struct kv_argument *names, const struct kv_argument *name);

/* Appends a field or a value to an entry. */
void kv_stream_append_string(struct buffer *entry, const struct kv_argument *string);
/* Takes the first string from `*rest`. Returns false at the end, or if the string is truncated. */
bool kv_stream_next_string(struct kv_argument *rest, struct kv_argument *string);
u64 kv_stream_string_count(const struct kv_argument *entry);

/* For entries read from a snapshot. */
bool kv_stream_entry_is_valid(const struct kv_argument *id, const struct kv_argument *entry);

#endif
