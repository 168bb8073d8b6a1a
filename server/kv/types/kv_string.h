/* kv_string.h - reads and changes parts of a string value. Private to this folder.
 *
 * A string is flat (kv_item.h) or paged. A flat string is hashed as a whole, and its bytes are
 * shared with snapshots, the journal and the history, so changing one byte copies all of them.
 * A paged string is a tree (kv_tree.h) from big-endian page numbers to KV_PAGE_SIZE bytes, in which
 * a missing page is all zeros. Changing it costs O(log n) for each page touched, also under a
 * snapshot or the journal, and growing it costs nothing.
 *
 * kv_string_edit pages a string of KV_APART_MIN bytes or more, and it stays paged until the whole
 * value is replaced. The form is replicated state: it is in the digest and in snapshots. No string
 * is paged before FEATURE_REFUSALS.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_STRING_H
#define MAILRAFT_KV_STRING_H

#include "server/kv/kv_execute.h"
#include "server/kv/types/kv_bits.h"

/* ---- reading ---- */

/* Long reads copy, and pay for, so many bytes at a time. */
enum { KV_STRING_CHUNK_SIZE = 4096 };

/* In these four, `item` is a string, or NULL for an empty one. */
static inline u32 kv_string_size(const struct kv_item *item)
{
    return item != NULL ? item->size : 0;
}
/* Bytes after the end are zeros. */
void kv_string_read(const struct kv_item *item, u64 offset, u8 *to, u64 size);
bool kv_string_equals(const struct kv_item *item, const struct kv_argument *value);
/* Replies with a range, which must exist. `loans` is as in struct machine_context. */
void kv_string_reply(struct buffer *answer, struct loans *loans, const struct kv_item *item,
                     u64 offset, u64 size);

/* Reads a string in order, without copying it. It must not be moved, nor the string changed. */
struct kv_string_reader {
    u64 offset;     /* of the next byte */
    const u8 *data; /* the flat value, or the first page that ends after `offset` */
    u64 start;      /* of `data` in the string; UINT64_MAX: only zeros follow */
    u64 end;
    struct kv_forest uncounted; /* callers pay by the byte, whatever the form */
    struct kv_cursor pages;
};

struct kv_string_part {
    const u8 *data; /* NULL: zeros */
    u64 size;
};

/* `item` is as above. Bytes after the end are zeros. */
void kv_string_reader_open(struct kv_string_reader *reader, const struct kv_item *item, u64 offset);
/* Returns between 1 and `size_max` further bytes. */
struct kv_string_part kv_string_reader_next(struct kv_string_reader *reader, u64 size_max);
void kv_string_reader_copy(struct kv_string_reader *reader, u8 *to, u64 size);

/* These two take a range that exists and is not empty. The first counts the bits that are set. */
u64 kv_string_count_bits(const struct kv_item *item, u64 offset, u64 size);
/* Combines the range into the same range of `result`. `offset` is a multiple of KV_PAGE_SIZE. */
void kv_string_combine(const struct kv_item *item, u64 offset, u64 size,
                       enum kv_bit_operation operation, u8 *result);

/* Reserves the time to process so many bytes, charges it to a script, and reports progress. */
bool kv_afford_bytes(const struct execution *execution, u64 bytes);
/* Whether a string may have this size. If not, replies with an error. */
bool kv_string_fits(const struct execution *execution, u64 size);

/* ---- changing ---- */

enum { KV_SETRANGE_PAGED_MIN = 64 * 1024 }; /* bytes; a change needs a feature level */

/* Whether SETRANGE changes this item, which may be NULL, page by page. A smaller string is cheap to
 * copy, and stays flat so that watchers get its value. */
static inline bool kv_setrange_pages(const struct kv *kv, const struct kv_item *item)
{
    return item != NULL && (item->paged || (kv_level(kv)->pages_setrange &&
                                            kv_item_flat_size(item) >= KV_SETRANGE_PAGED_MIN));
}

/* An open key. All fields after `size` are private. */
struct kv_string {
    struct kv_place place;
    u32 size; /* includes the changes so far */
    const struct execution *execution;
    bool editing;
    bool in_place;              /* `pages` uses the item's own reference */
    struct kv_collection pages; /* the value while editing, from KV_APART_MIN bytes on */
    u8 small[KV_APART_MIN];     /* the value while editing, below that */
};

/* Opens the key at this position among the arguments. Errors: WRONGTYPE. */
bool kv_string_open(const struct execution *execution, u32 argument, struct kv_string *string);
/* As kv_string_read, with the changes so far. */
void kv_string_get(const struct kv_string *string, u64 offset, u8 *to, u64 size);
/* Begins a change, and pads the string with zeros to at least `size` bytes. Returns false after
 * replying with an error. Later calls do nothing, and must not ask for more. After it the command
 * must not fail, and must call kv_string_commit. */
bool kv_string_edit(struct kv_string *string, u64 size);
/* Overwrites a range, which must exist. */
void kv_string_put(struct kv_string *string, u64 offset, const u8 *data, u64 size);
/* Stores the value and emits the keyspace event. The key keeps its expiry. Does nothing without a
 * kv_string_edit. */
void kv_string_commit(struct kv_string *string, const char *event);

#endif
