/* prefix_index.c - see prefix_index.h. */
#include "server/clients/push/prefix_index.h"

#include "common/memory.h"

struct prefix_length {
    u32 size;
    u32 subscribers;
};

struct prefix_set {
    struct subscribers prefixes; /* as channels */
    struct buffer lengths;       /* struct prefix_length, in no order */
};

static struct prefix_length *lengths_of(const struct prefix_set *set, size_t *count)
{
    *count = set->lengths.size / sizeof(struct prefix_length);
    return (void *)set->lengths.data;
}

/* Adds the length if it is missing. */
static struct prefix_length *find_length(struct prefix_set *set, u32 size)
{
    size_t count = 0;
    struct prefix_length *lengths = lengths_of(set, &count);
    for (size_t i = 0; i < count; i++)
        if (lengths[i].size == size)
            return &lengths[i];
    buffer_append(&set->lengths, &(struct prefix_length){.size = size}, sizeof(*lengths));
    lengths = lengths_of(set, &count);
    return &lengths[count - 1];
}

void prefix_index_add(struct prefix_index *index, struct subscriber *subscriber, u8 database,
                      const struct kv_argument *prefix)
{
    struct prefix_set *set = index->databases[database];
    if (set == NULL) {
        set = index->databases[database] = memory_alloc_zero(1, sizeof(*set));
        subscribers_init(&set->prefixes);
    }
    (void)subscribers_add(&set->prefixes, subscriber, TOPIC_CHANNEL, prefix);
    find_length(set, prefix->size)->subscribers++;
}

void prefix_index_remove(struct prefix_index *index, struct subscriber *subscriber, u8 database)
{
    struct prefix_set *set = index->databases[database];
    struct kv_argument prefix;
    bool has_prefix = subscriber_oldest(subscriber, TOPIC_CHANNEL, &prefix);
    ASSERT(has_prefix);
    struct prefix_length *length = find_length(set, prefix.size);
    subscribers_remove_all(&set->prefixes, subscriber);
    if (--length->subscribers > 0)
        return;
    size_t count = 0;
    const struct prefix_length *lengths = lengths_of(set, &count);
    *length = lengths[count - 1];
    set->lengths.size -= sizeof(*length);
    if (count > 1)
        return;
    subscribers_deinit(&set->prefixes);
    buffer_deinit(&set->lengths);
    memory_free(set);
    index->databases[database] = NULL;
}

static void collect(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    (void)pattern;
    buffer_append(context, (const void *)&subscriber, sizeof(struct subscriber *));
}

u32 prefix_index_find(const struct prefix_index *index, u8 database, const struct kv_argument *key,
                      struct buffer *found)
{
    const struct prefix_set *set = index->databases[database];
    if (set == NULL)
        return 0;
    size_t count = 0;
    const struct prefix_length *lengths = lengths_of(set, &count);
    for (size_t i = 0; i < count; i++)
        if (lengths[i].size <= key->size)
            (void)subscribers_visit(&set->prefixes, TOPIC_CHANNEL,
                                    &(struct kv_argument){key->data, lengths[i].size}, collect,
                                    found);
    return (u32)count;
}
