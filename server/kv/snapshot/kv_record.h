/* kv_record.h - parses the sizes in a snapshot, for loading and for verifying it. kv_snapshot.c
 * describes the format. `kv->restoring` says which form it has, and which part comes next. */
#ifndef MAILRAFT_KV_RECORD_H
#define MAILRAFT_KV_RECORD_H

#include "server/kv/snapshot/kv_snapshot.h"

/* Of the state's head, with the sections. */
static inline u64 kv_state_head_size(const u8 *data, size_t size)
{
    if (size < KV_STATE_OLD_HEAD_SIZE || memcmp(data, KV_STATE_MAGIC, KV_STATE_MAGIC_SIZE) != 0)
        return KV_STATE_OLD_HEAD_SIZE;
    if (size < KV_STATE_HEAD_SIZE || load_u64(data + 24) > KV_SECTIONS_SIZE_MAX)
        return KV_STATE_HEAD_SIZE;
    return KV_STATE_HEAD_SIZE + load_u64(data + 24);
}

static inline bool kv_record_is_retimed(const struct kv *kv, const u8 *data)
{
    return kv->restoring.with_lives && (load_u32(data) & KV_RECORD_RETIMED) != 0;
}

/* Bytes of the database and type before the key. */
static inline u32 kv_record_tag_size(const struct kv *kv, const u8 *data)
{
    return kv->restoring.with_quota && (load_u32(data) & KV_RECORD_TAGGED) != 0 ? 2 : 0;
}

static inline u32 kv_record_key_size(const struct kv *kv, const u8 *data)
{
    u32 size =
        kv_record_is_retimed(kv, data) ? load_u32(data) & ~KV_RECORD_RETIMED : load_u32(data);
    return kv_record_tag_size(kv, data) > 0 ? size & ~KV_RECORD_TAGGED : size;
}

/* What a record has before its key, when its sizes are there. */
static inline u32 kv_record_head_size(const struct kv *kv, const u8 *data)
{
    if (!kv->restoring.with_lives)
        return KV_RECORD_SIZES_SIZE;
    return KV_RECORD_SIZES_SIZE + ((load_u32(data + 4) & KV_RECORD_ENDS) != 0 ? 16U : 8U) +
           (kv_record_is_retimed(kv, data) ? 8U : 0U) + kv_record_tag_size(kv, data);
}

static inline u32 kv_record_value_size(const struct kv *kv, const u8 *data)
{
    u32 size = load_u32(data + 4);
    return kv->restoring.with_lives ? size & ~KV_RECORD_ENDS : size;
}

/* Bytes of what begins here: the state's head, or a record; of one of which less is there than its
 * size can be told from, as many as are needed for that. */
static inline u64 kv_state_part_size(const struct kv *kv, const u8 *data, size_t size)
{
    if (!kv->restoring.head_read)
        return kv_state_head_size(data, size);
    if (size < KV_RECORD_SIZES_SIZE)
        return KV_RECORD_SIZES_SIZE;
    if (kv->restoring.entries_left > 0)
        return KV_ENTRY_SIZES_SIZE + (u64)load_u32(data) + load_u32(data + 4);
    return (u64)kv_record_head_size(kv, data) + kv_record_key_size(kv, data) +
           kv_record_value_size(kv, data);
}

/* How many of the entries after a record with this value are the index records of a hash. */
static inline u64 kv_record_field_records(u8 type, const u8 *value, u32 size)
{
    return type == KV_TYPE_HASH && size == 2 * KV_ENTRY_COUNT_SIZE
               ? load_u64(value + KV_ENTRY_COUNT_SIZE)
               : 0;
}

/* Checks the value of a record that entries follow. */
static inline bool kv_record_has_valid_counts(u8 type, const u8 *value, u32 size)
{
    if (type == KV_RECORD_PAGED)
        return size == KV_ENTRY_COUNT_SIZE + sizeof(u32) &&
               load_u32(value + KV_ENTRY_COUNT_SIZE) >= KV_APART_MIN &&
               load_u32(value + KV_ENTRY_COUNT_SIZE) <= KV_VALUE_SIZE_MAX;
    if (type == KV_TYPE_STREAM)
        return size >= KV_ENTRY_COUNT_SIZE;
    if (kv_record_field_records(type, value, size) > 0)
        return kv_record_field_records(type, value, size) < load_u64(value);
    return type < KV_TYPES && size == KV_ENTRY_COUNT_SIZE && load_u64(value) > 0;
}

#endif
