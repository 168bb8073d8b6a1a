/* subscribers.c - see subscribers.h. */
#include "server/clients/push/subscribers.h"

#include "common/memory.h"
#include "common/seed.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

struct topic {
    struct topic_link link; /* must be the first */
    enum topic_kind kind;
    u32 count; /* of subscriptions */
    struct subscription *first;
    struct subscription *last;
    struct topic *next_pattern; /* NULL for channels */
    struct topic *previous_pattern;
    u32 size;
    u8 name[];
};

struct subscription {
    struct topic_link link; /* must be the first */
    struct topic *topic;
    struct subscriber *subscriber;
    struct subscription *next; /* of the topic's */
    struct subscription *previous;
    struct subscription *next_own; /* of the subscriber's, among its kind */
    struct subscription *previous_own;
    struct slot_range slots;
};

/* ---- topics and subscriptions ---- */

static u64 hash_name(const struct subscribers *subscribers, const struct kv_argument *name)
{
    return XXH3_64bits_withSeed(name->data, name->size, subscribers->seed);
}

static struct topic *find_topic(const struct subscribers *subscribers, enum topic_kind kind,
                                const struct kv_argument *name)
{
    u64 hash = hash_name(subscribers, name);
    struct topic_link *link = topic_table_first(&subscribers->topics[kind], hash);
    for (; link != NULL; link = topic_table_next(link)) {
        struct topic *topic = CONTAINER_OF(link, struct topic, link);
        if (topic->size == name->size &&
            (name->size == 0 || memcmp(topic->name, name->data, name->size) == 0))
            return topic;
    }
    return NULL;
}

static u64 hash_pair(const struct topic *topic, const struct subscriber *subscriber)
{
    const void *pair[2] = {topic, subscriber};
    return XXH3_64bits(pair, sizeof(pair));
}

static struct subscription *find_subscription(const struct subscribers *subscribers,
                                              const struct topic *topic,
                                              const struct subscriber *subscriber)
{
    u64 hash = hash_pair(topic, subscriber);
    struct topic_link *link = topic_table_first(&subscribers->subscriptions, hash);
    for (; link != NULL; link = topic_table_next(link)) {
        struct subscription *found = CONTAINER_OF(link, struct subscription, link);
        if (found->topic == topic && found->subscriber == subscriber)
            return found;
    }
    return NULL;
}

static u64 memory_of(const struct topic *topic)
{
    return sizeof(struct subscription) + sizeof(*topic) + topic->size;
}

static struct topic *add_topic(struct subscribers *subscribers, enum topic_kind kind,
                               const struct kv_argument *name)
{
    struct topic *topic = memory_alloc_zero(1, sizeof(*topic) + name->size);
    topic->kind = kind;
    topic->size = name->size;
    if (name->size > 0)
        memcpy(topic->name, name->data, name->size);
    topic_table_add(&subscribers->topics[kind], &topic->link, hash_name(subscribers, name));
    if (kind != TOPIC_PATTERN)
        return topic;
    topic->previous_pattern = subscribers->last_pattern;
    if (subscribers->last_pattern != NULL)
        subscribers->last_pattern->next_pattern = topic;
    else
        subscribers->first_pattern = topic;
    subscribers->last_pattern = topic;
    return topic;
}

static void remove_topic(struct subscribers *subscribers, struct topic *topic)
{
    topic_table_remove(&subscribers->topics[topic->kind], &topic->link);
    if (topic->kind == TOPIC_PATTERN) {
        if (topic->previous_pattern != NULL)
            topic->previous_pattern->next_pattern = topic->next_pattern;
        else
            subscribers->first_pattern = topic->next_pattern;
        if (topic->next_pattern != NULL)
            topic->next_pattern->previous_pattern = topic->previous_pattern;
        else
            subscribers->last_pattern = topic->previous_pattern;
    }
    memory_free(topic);
}

/* Puts it at the end of both lists. */
static void link_subscription(struct subscription *subscription)
{
    struct topic *topic = subscription->topic;
    struct subscriber *subscriber = subscription->subscriber;
    subscription->previous = topic->last;
    if (topic->last != NULL)
        topic->last->next = subscription;
    else
        topic->first = subscription;
    topic->last = subscription;
    topic->count++;
    subscription->previous_own = subscriber->last[topic->kind];
    if (subscription->previous_own != NULL)
        subscription->previous_own->next_own = subscription;
    else
        subscriber->first[topic->kind] = subscription;
    subscriber->last[topic->kind] = subscription;
    subscriber->count[topic->kind]++;
}

static void unlink_subscription(struct subscription *subscription)
{
    struct topic *topic = subscription->topic;
    struct subscriber *subscriber = subscription->subscriber;
    if (subscription->previous != NULL)
        subscription->previous->next = subscription->next;
    else
        topic->first = subscription->next;
    if (subscription->next != NULL)
        subscription->next->previous = subscription->previous;
    else
        topic->last = subscription->previous;
    topic->count--;
    if (subscription->previous_own != NULL)
        subscription->previous_own->next_own = subscription->next_own;
    else
        subscriber->first[topic->kind] = subscription->next_own;
    if (subscription->next_own != NULL)
        subscription->next_own->previous_own = subscription->previous_own;
    else
        subscriber->last[topic->kind] = subscription->previous_own;
    subscriber->count[topic->kind]--;
}

static void note_change(const struct subscribers *subscribers, const struct topic *topic,
                        bool gained)
{
    if (subscribers->changed != NULL)
        subscribers->changed(subscribers->context, topic->kind,
                             &(struct kv_argument){topic->name, topic->size}, topic->count, gained);
}

static void end_subscription(struct subscribers *subscribers, struct subscription *subscription)
{
    struct topic *topic = subscription->topic;
    subscription->subscriber->memory -= memory_of(topic);
    unlink_subscription(subscription);
    topic_table_remove(&subscribers->subscriptions, &subscription->link);
    memory_free(subscription);
    note_change(subscribers, topic, false);
    if (topic->count == 0)
        remove_topic(subscribers, topic);
}

/* ---- what the port asks for ---- */

void subscribers_init(struct subscribers *subscribers)
{
    *subscribers = (struct subscribers){.seed = seed_draw()};
}

void subscribers_deinit(struct subscribers *subscribers)
{
    ASSERT(subscribers->subscriptions.count == 0);
    *subscribers = (struct subscribers){0};
}

bool subscribers_add(struct subscribers *subscribers, struct subscriber *subscriber,
                     enum topic_kind kind, const struct kv_argument *name)
{
    struct topic *topic = find_topic(subscribers, kind, name);
    if (topic == NULL)
        topic = add_topic(subscribers, kind, name);
    else if (find_subscription(subscribers, topic, subscriber) != NULL)
        return false;
    struct subscription *subscription = memory_alloc_zero(1, sizeof(*subscription));
    subscription->topic = topic;
    subscription->subscriber = subscriber;
    link_subscription(subscription);
    topic_table_add(&subscribers->subscriptions, &subscription->link, hash_pair(topic, subscriber));
    subscriber->memory += memory_of(topic);
    note_change(subscribers, topic, true);
    return true;
}

bool subscribers_remove(struct subscribers *subscribers, struct subscriber *subscriber,
                        enum topic_kind kind, const struct kv_argument *name)
{
    const struct topic *topic = find_topic(subscribers, kind, name);
    struct subscription *subscription =
        topic == NULL ? NULL : find_subscription(subscribers, topic, subscriber);
    if (subscription == NULL)
        return false;
    end_subscription(subscribers, subscription);
    return true;
}

void subscribers_remove_all(struct subscribers *subscribers, struct subscriber *subscriber)
{
    for (u32 kind = 0; kind < TOPIC_KINDS; kind++)
        while (subscriber->first[kind] != NULL)
            end_subscription(subscribers, subscriber->first[kind]);
}

bool subscriber_oldest(const struct subscriber *subscriber, enum topic_kind kind,
                       struct kv_argument *name)
{
    const struct subscription *first = subscriber->first[kind];
    if (first == NULL)
        return false;
    *name = (struct kv_argument){first->topic->name, first->topic->size};
    return true;
}

void subscriber_each(const struct subscriber *subscriber, enum topic_kind kind,
                     void (*each)(void *context, const struct kv_argument *name), void *context)
{
    for (const struct subscription *at = subscriber->first[kind]; at != NULL; at = at->next_own)
        each(context, &(struct kv_argument){at->topic->name, at->topic->size});
}

struct slot_range *subscribers_slots(const struct subscribers *subscribers,
                                     const struct subscriber *subscriber, enum topic_kind kind,
                                     const struct kv_argument *name)
{
    const struct topic *topic = find_topic(subscribers, kind, name);
    struct subscription *subscription =
        topic == NULL ? NULL : find_subscription(subscribers, topic, subscriber);
    return subscription == NULL ? NULL : &subscription->slots;
}

u32 subscribers_count(const struct subscribers *subscribers, enum topic_kind kind,
                      const struct kv_argument *name)
{
    const struct topic *topic = find_topic(subscribers, kind, name);
    return topic == NULL ? 0 : topic->count;
}

u32 subscribers_topics(const struct subscribers *subscribers, enum topic_kind kind)
{
    return subscribers->topics[kind].count;
}

void subscribers_each_channel(const struct subscribers *subscribers, enum topic_kind kind,
                              void (*each)(void *context, const struct kv_argument *name),
                              void *context)
{
    const struct topic_table *table = &subscribers->topics[kind];
    for (u32 i = 0; i < table->capacity; i++) {
        for (struct topic_link *link = table->buckets[i]; link != NULL; link = link->next) {
            const struct topic *topic = CONTAINER_OF(link, struct topic, link);
            const struct kv_argument name = {topic->name, topic->size};
            each(context, &name);
        }
    }
}

u32 subscribers_visit(const struct subscribers *subscribers, enum topic_kind kind,
                      const struct kv_argument *channel,
                      void (*hear)(void *context, struct subscriber *subscriber,
                                   const struct kv_argument *pattern),
                      void *context)
{
    u32 heard = 0;
    const struct topic *topic = find_topic(subscribers, kind, channel);
    const struct subscription *at = topic == NULL ? NULL : topic->first;
    for (; at != NULL; at = at->next, heard++)
        hear(context, at->subscriber, NULL);
    return heard;
}

u32 subscribers_publish(const struct subscribers *subscribers, const struct kv_argument *channel,
                        void (*hear)(void *context, struct subscriber *subscriber,
                                     const struct kv_argument *pattern),
                        void *context, bool *missed)
{
    u32 heard = subscribers_visit(subscribers, TOPIC_CHANNEL, channel, hear, context);
    u64 steps = TOPIC_STEPS_MAX;
    for (const struct topic *topic = subscribers->first_pattern; topic != NULL;
         topic = topic->next_pattern) {
        const struct kv_argument pattern = {topic->name, topic->size};
        bool matches = kv_glob_match(&pattern, channel, &steps);
        *missed = *missed || steps == 0;
        if (!matches || steps == 0)
            continue;
        for (const struct subscription *at = topic->first; at != NULL; at = at->next, heard++)
            hear(context, at->subscriber, &pattern);
    }
    return heard;
}
