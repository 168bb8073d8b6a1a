/* topic_table.h - an intrusive hash table, for channels, awaited keys and clients' addresses.
 *
 * The caller computes hashes and compares names. All zeros is an empty table. */
#ifndef MAILRAFT_CLIENTS_TOPIC_TABLE_H
#define MAILRAFT_CLIENTS_TOPIC_TABLE_H

#include "common/types.h"

struct topic_link {
    struct topic_link *next; /* in its bucket */
    u64 hash;
};
struct topic_table {
    struct topic_link **buckets; /* NULL: none yet */
    u32 capacity;                /* a power of two, or 0 */
    u32 count;
};

void topic_table_add(struct topic_table *table, struct topic_link *link, u64 hash);
void topic_table_remove(struct topic_table *table, struct topic_link *link);

/* The entries with this hash, one by one; NULL after the last. */
struct topic_link *topic_table_first(const struct topic_table *table, u64 hash);
struct topic_link *topic_table_next(const struct topic_link *link);

#endif
