/* kv_snapshot.h - the form of a taken state, for those who know it: kv_snapshot.c, where it is
 * described, kv_sections.c, kv_restore.c and kv_verify.c. */
#ifndef MAILRAFT_MACHINE_KV_SNAPSHOT_H
#define MAILRAFT_MACHINE_KV_SNAPSHOT_H

#include "server/kv/kv_store.h"

#define KV_STATE_MAGIC     "kvstate2"
#define KV_STATE_OLD_MAGIC "kvstate1"

enum {
    KV_STATE_MAGIC_SIZE = 8,
    KV_STATE_HEAD_SIZE = 40, /* without the sections */
    KV_STATE_OLD_HEAD_SIZE = 24,
    KV_SECTIONS_SIZE_MAX = 33 * 1024 * 1024, /* they are copied in one go */
    KV_RECORD_SIZES_SIZE = 8,                /* what older records had before the key */
    KV_RECORD_HEAD_SIZE_MAX = KV_RECORD_SIZES_SIZE + 26,
    KV_ENTRY_SIZES_SIZE = 8,
    KV_ENTRY_COUNT_SIZE = 8,
    KV_RECORD_PAGED = 128 /* in place of the type: a paged string */
};

#define KV_RECORD_ENDS    ((u32)1 << 31) /* in the size of the value */
#define KV_RECORD_RETIMED ((u32)1 << 31) /* in the size of the key */
#define KV_RECORD_TAGGED  ((u32)1 << 30) /* the same */

/* Appends all sections. */
void kv_sections_write(const struct kv *kv, struct buffer *to);
/* The approximate size of the sections that can be large. Takes constant time. */
u64 kv_sections_estimate(const struct kv *kv);
/* Reads all sections into a machine without any. false: they are none. */
bool kv_sections_read(struct kv *kv, const u8 *data, size_t size);
u64 kv_sections_checksum(const u8 *data, size_t size);

#endif
