/* topic_table.c - see topic_table.h. */
#include "server/clients/push/topic_table.h"

#include "common/memory.h"

enum { BUCKETS_MIN = 16 };

static struct topic_link **bucket_of(const struct topic_table *table, u64 hash)
{
    return &table->buckets[hash & (table->capacity - 1)];
}

static void grow(struct topic_table *table)
{
    struct topic_table grown = {.capacity = table->capacity > 0 ? 2 * table->capacity : BUCKETS_MIN,
                                .count = table->count};
    grown.buckets = memory_alloc_zero(grown.capacity, sizeof(*grown.buckets));
    for (u32 i = 0; i < table->capacity; i++) {
        for (struct topic_link *link = table->buckets[i], *next; link != NULL; link = next) {
            next = link->next;
            struct topic_link **bucket = bucket_of(&grown, link->hash);
            link->next = *bucket;
            *bucket = link;
        }
    }
    memory_free(table->buckets);
    *table = grown;
}

void topic_table_add(struct topic_table *table, struct topic_link *link, u64 hash)
{
    if (table->count >= table->capacity)
        grow(table);
    struct topic_link **bucket = bucket_of(table, hash);
    link->hash = hash;
    link->next = *bucket;
    *bucket = link;
    table->count++;
}

/* An empty table has no memory. */
void topic_table_remove(struct topic_table *table, struct topic_link *link)
{
    struct topic_link **at = bucket_of(table, link->hash);
    while (*at != link)
        at = &(*at)->next;
    *at = link->next;
    if (--table->count > 0)
        return;
    memory_free(table->buckets);
    *table = (struct topic_table){0};
}

/* The first link with this hash from `link` on. */
static struct topic_link *with_hash(struct topic_link *link, u64 hash)
{
    while (link != NULL && link->hash != hash)
        link = link->next;
    return link;
}

struct topic_link *topic_table_first(const struct topic_table *table, u64 hash)
{
    return table->capacity == 0 ? NULL : with_hash(*bucket_of(table, hash), hash);
}

struct topic_link *topic_table_next(const struct topic_link *link)
{
    return with_hash(link->next, link->hash);
}
