/* read_index_format.h - the leader's reply to a forwarded read without a body.
 *
 * From feature level 9 it is a byte string of four little-endian u64: the term and index of the
 * leader's last applied entry, its log time in ns, and the majority's date in ms. Below that level
 * it is the index alone, as an integer. */
#ifndef MAILRAFT_REPLICA_READ_INDEX_FORMAT_H
#define MAILRAFT_REPLICA_READ_INDEX_FORMAT_H

#include "common/value.h"
#include "server/rules/requests/read_index.h"

enum { READ_INDEX_SIZE = 32 };

static inline void read_index_encode(const struct read_index *index, struct buffer *to)
{
    u8 bytes[READ_INDEX_SIZE];
    store_u64(bytes, index->applied.term);
    store_u64(bytes + 8, index->applied.index);
    store_u64(bytes + 16, index->time_ns);
    store_u64(bytes + 24, index->date_ms);
    value_bytes(to, bytes, sizeof(bytes));
}

/* Returns false for any other reply, and leaves `*index` unchanged. */
static inline bool read_index_decode(const u8 *reply, size_t size, struct read_index *index)
{
    struct value value;
    if (size == 0 || value_read(reply, size, &value) != size || value.kind != VALUE_BYTES ||
        value.size != READ_INDEX_SIZE)
        return false;
    *index = (struct read_index){
        .applied = {.term = load_u64(value.data), .index = load_u64(value.data + 8)},
        .time_ns = load_u64(value.data + 16),
        .date_ms = load_u64(value.data + 24)};
    return true;
}

#endif
