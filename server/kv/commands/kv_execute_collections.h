/* kv_execute_collections.h - what the handlers of all collection types share.
 *
 * A handler parses its arguments, opens its keys, checks the cost, and only then edits and commits,
 * so that a refused command changes nothing. Every function that returns bool returns false after
 * replying with an error.
 *
 * A handler must make the same calls to kv_random and to kv_budget.h whether or not
 * execution->answer is NULL.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_EXECUTE_COLLECTIONS_H
#define MAILRAFT_KV_EXECUTE_COLLECTIONS_H

#include "server/kv/kv_execute.h"
#include "server/kv/kv_field_schedule.h"
#include "server/kv/kv_random.h"

#define KV_SYNTAX_ERROR   "ERR syntax error"
#define KV_NOT_AN_INTEGER "ERR value is not an integer or out of range"
#define KV_NOT_POSITIVE   "ERR value is out of range, must be positive"
#define KV_WRONG_ARITY    "ERR wrong number of arguments for '%s' command"
#define KV_OUT_OF_SIGNED_RANGE \
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"

/* Replies with the error unless it is NULL. */
bool kv_passes(const struct execution *execution, const char *error);

/* ---- keys ---- */

/* An open key. A commit invalidates all other handles of the same key, and this one too. */
struct kv_handle {
    struct kv *kv;
    struct kv_place place;      /* place.item is NULL if the key does not exist */
    struct kv_collection value; /* empty in that case; read-only until kv_edit */
    bool editing;
    bool in_place;   /* the edit uses the item's own references */
    u64 size_before; /* logical bytes */
    struct kv_field_dues dues_before;
};

/* Opens the key at this position among the arguments. A handle that is only read needs no closing.
 * Errors: WRONGTYPE. */
bool kv_open(const struct execution *execution, u32 argument, enum kv_type type,
             struct kv_handle *handle);
/* Returns &handle->value, which may now be changed. Call it only when something will change: the
 * commit gives the key a new revision, which aborts transactions that watch it. Idempotent. */
struct kv_collection *kv_edit(struct kv_handle *handle);
/* Stores the edited value and emits the keyspace event, such as "lpush". The key keeps its expiry.
 * It is created if necessary, and deleted if it is empty, unless it is a stream. Does nothing
 * without a kv_edit. */
void kv_commit(struct kv_handle *handle, const char *event);
/* Emits a further event, after the commit, for a key that still exists. */
void kv_notify(const struct kv_handle *handle, const char *event);

/* LLEN, HLEN and their like, and HDEL, SREM and ZREM, in full. */
void kv_reply_count(const struct execution *execution, enum kv_type type);
void kv_delete_entries(const struct execution *execution, enum kv_type type, const char *event);

/* An empty collection that belongs to no key. Pass it to kv_overwrite or kv_collection_release. */
static inline struct kv_collection kv_scratch(const struct execution *execution, enum kv_type type)
{
    return kv_collection_of(type, &execution->kv->forest);
}
/* Replaces a key of any type and clears its expiry, or deletes it if `value` is empty. Consumes
 * `value`. */
void kv_overwrite(const struct execution *execution, u32 argument, struct kv_collection *value,
                  const char *event);

/* ---- replies ---- */

/* How an entry appears in a reply. */
struct kv_format {
    u32 strings;                                     /* per entry */
    void (*head)(struct buffer *to, size_t entries); /* NULL: the reply has none */
    void (*write)(struct buffer *to, const struct kv_entry *entry);
};

void kv_write_key(struct buffer *to, const struct kv_entry *entry);
void kv_write_value(struct buffer *to, const struct kv_entry *entry);
void kv_write_both(struct buffer *to, const struct kv_entry *entry);

/* Consecutive entries: `count` of them from rank `first` on, listed last to first if `backward`. */
struct kv_span {
    u64 first;
    u64 count;
    bool backward;
};

/* The span of Redis' inclusive indexes, where -1 is the last of `count` entries. */
struct kv_span kv_span_of(const struct kv_range *range, u64 count);

/* Iterates over a span, in its order. */
struct kv_span_cursor {
    struct kv_cursor entries;
    u64 left;
};

void kv_span_open(struct kv_span_cursor *cursor, const struct kv_tree *tree, struct kv_span span);
bool kv_span_next(struct kv_span_cursor *cursor, struct kv_entry *entry);

/* Checks the cost of a span's reply, and writes it. To nest it in another reply, call the two
 * halves, and write the outer head between them. */
bool kv_reply_span(const struct execution *execution, const struct kv_tree *tree,
                   struct kv_span span, const struct kv_format *format);
bool kv_afford_span(const struct execution *execution, const struct kv_tree *tree,
                    struct kv_span span, const struct kv_format *format);
void kv_write_span(struct buffer *to, const struct kv_tree *tree, struct kv_span span,
                   const struct kv_format *format);

/* The same for all entries. A hash omits its due fields, and is in insertion order if it has one.
 */
void kv_reply_all(const struct execution *execution, const struct kv_collection *collection,
                  const struct kv_format *format);
void kv_write_all(const struct execution *execution, const struct kv_collection *collection,
                  const struct kv_format *format);

/* As kv_reply_span, for the entries at these ranks. */
bool kv_reply_ranks(const struct execution *execution, const struct kv_tree *tree, const u64 *ranks,
                    u64 count, const struct kv_format *format);

/* HSCAN, SSCAN and ZSCAN in full. `format->head` is unused. */
void kv_reply_scan(const struct execution *execution, enum kv_type type,
                   const struct kv_format *format);
/* HRANDFIELD, SRANDMEMBER and ZRANDMEMBER in full. With a count the reply is in `plain`, or in
 * `paired` if `option` ("withvalues"; NULL: there is none) follows. */
void kv_reply_random(const struct execution *execution, enum kv_type type, const char *option,
                     const struct kv_format *plain, const struct kv_format *paired);

/* Reserves the memory to pick so many ranks, and to reply with them. */
bool kv_afford_picks(const struct execution *execution, u64 count);
/* Fills `ranks` with `count` distinct ranks below `total`, in random order. */
void kv_pick_distinct(u64 seed, u64 total, u64 count, u64 *ranks);

/* ---- arguments ---- */

bool kv_parse_integer(const struct execution *execution, u32 argument, i64 *number);
/* An integer of at least `min`. Any other argument gets `error`. */
bool kv_parse_at_least(const struct execution *execution, u32 argument, i64 min, const char *error,
                       u64 *number);
/* Validates the timeout of a blocking command; handlers never block. */
bool kv_parse_timeout(const struct execution *execution, u32 argument);

/* As kv_multi_pop_parse. `argument` is the position of numkeys. */
bool kv_parse_multi_pop(const struct execution *execution, u32 argument, const char *front,
                        const char *back, struct kv_multi_pop *pop);

#endif
