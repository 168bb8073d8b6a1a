/* collection_edn.h - the operations of Jepsen's queues and sets, for history_edn.c.
 *
 * A queue has :enqueue, :dequeue and :drain, which returns all remaining messages. A dequeue finds
 * the queue empty if it returns nil, or fails with :empty or :exhausted as its :value or :error.
 * A set has :add, and :read, which returns all elements.
 *
 * The key is :key. Otherwise values are [key value] if a read, dequeue or drain is invoked with
 * [key nil] and returns such a pair. That shows only late, so items are always named by the whole
 * pair, and collection_edn_finish assigns the keys.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_HISTORY_COLLECTION_EDN_H
#define MAILRAFT_HISTORY_COLLECTION_EDN_H

#include "tools/lib/history/collection.h"
#include "tools/lib/history/edn.h"

struct collection_edn {
    struct history *history;
    const struct edn_parser *parser;
    struct error *error;
    struct buffer text; /* being built */
    struct buffer ids;  /* of the elements of a read */
    bool has_pairs;     /* values are [key value] */
};

/* What the history is about, from the first function that is not :read. Reads at most about
 * `size_max` bytes, and consumes nothing. */
enum history_model collection_edn_detect(FILE *file, bool json, size_t size_max);

void collection_edn_init(struct collection_edn *reader, struct history *history,
                         const struct edn_parser *parser, struct error *error);
void collection_edn_deinit(struct collection_edn *reader);

/* Adds the operation that the map invokes. These return false after they have set the error. */
WARN_UNUSED bool collection_edn_invoke(struct collection_edn *reader, const struct edn_node *map,
                                       u64 client, u64 time);

/* Completes the operation at this position. A drain adds a receive for each message. */
WARN_UNUSED bool collection_edn_complete(struct collection_edn *reader, const struct edn_node *map,
                                         size_t position, enum operation_status status, u64 time);

/* Call after the last map. */
void collection_edn_finish(struct collection_edn *reader);

#endif
