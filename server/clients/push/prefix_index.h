/* prefix_index.h - finds the subscribers whose prefix a key has.
 *
 * A search costs one hash lookup for each distinct length of the prefixes in the key's database,
 * whatever their number. All zeros is an empty index, and an empty one holds no memory.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PREFIX_INDEX_H
#define MAILRAFT_CLIENTS_PREFIX_INDEX_H

#include "server/clients/push/subscribers.h"

struct prefix_index {
    struct prefix_set *databases[KV_DATABASES]; /* NULL: it has no subscribers */
};

/* A subscriber has at most one prefix, which is copied. */
void prefix_index_add(struct prefix_index *index, struct subscriber *subscriber, u8 database,
                      const struct kv_argument *prefix);
void prefix_index_remove(struct prefix_index *index, struct subscriber *subscriber, u8 database);

/* Appends a pointer to each subscriber of the key to `found`. Returns the number of lookups. */
u32 prefix_index_find(const struct prefix_index *index, u8 database, const struct kv_argument *key,
                      struct buffer *found);

#endif
