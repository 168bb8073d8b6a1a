/* subscribers.h - who listens to which channels, and to which patterns of them.
 *
 * A *topic* is a channel, or a pattern, that somebody listens to; it exists for as long as somebody
 * does. It knows nothing of connections: a subscriber is part of whatever its owner is, and the
 * owner is told, by a function, what there is to be heard.
 *
 * Topics, and the subscriptions to them, are found by hash tables: it costs nothing that one client
 * listens to thousands of channels, or thousands listen to one. Who publishes pays for each pattern
 * that there is, as in Redis; but what comparing may take is bounded (TOPIC_STEPS_MAX).
 *
 * Thread: one, the port's. */
#ifndef MAILRAFT_CLIENTS_SUBSCRIBERS_H
#define MAILRAFT_CLIENTS_SUBSCRIBERS_H

#include "server/clients/connection/subscriber.h"
#include "server/clients/push/topic_table.h"
#include "server/kv/kv.h"

enum {
    /* Steps that one message's channel may be compared with all patterns in: some milliseconds.
     * Whose patterns come behind that do not hear of it. */
    TOPIC_STEPS_MAX = 4 * 1024 * 1024
};

struct topic;

/* The reply slots of a client's first and last read of a key (tracking_table.h). */
struct slot_range {
    u64 first;
    u64 last;
};

struct subscribers {
    u64 seed;                               /* nobody outside knows where a name goes */
    struct topic_table topics[TOPIC_KINDS]; /* by name */
    struct topic_table subscriptions;       /* by topic and subscriber */
    struct topic *first_pattern;            /* all patterns, in the order in which they came */
    struct topic *last_pattern;
    /* Called after a topic has gained or lost a subscriber. May be NULL. */
    void (*changed)(void *context, enum topic_kind kind, const struct kv_argument *name, u32 count,
                    bool gained);
    void *context;
};

void subscribers_init(struct subscribers *subscribers);
/* Nobody may listen any more. */
void subscribers_deinit(struct subscribers *subscribers);

/* Returns false, and changes nothing, when it listens to that already, or does not. */
bool subscribers_add(struct subscribers *subscribers, struct subscriber *subscriber,
                     enum topic_kind kind, const struct kv_argument *name);
bool subscribers_remove(struct subscribers *subscribers, struct subscriber *subscriber,
                        enum topic_kind kind, const struct kv_argument *name);
void subscribers_remove_all(struct subscribers *subscribers, struct subscriber *subscriber);

/* What it has listened to for longest; false: to nothing of the kind. Borrowed until that ends. */
bool subscriber_oldest(const struct subscriber *subscriber, enum topic_kind kind,
                       struct kv_argument *name);

/* Calls `each` for the subscriber's topics of this kind, oldest first. */
void subscriber_each(const struct subscriber *subscriber, enum topic_kind kind,
                     void (*each)(void *context, const struct kv_argument *name), void *context);
/* Storage for the owner of a subscription, zero at first; NULL: there is no such subscription. */
struct slot_range *subscribers_slots(const struct subscribers *subscribers,
                                     const struct subscriber *subscriber, enum topic_kind kind,
                                     const struct kv_argument *name);

/* How many listen to that. */
u32 subscribers_count(const struct subscribers *subscribers, enum topic_kind kind,
                      const struct kv_argument *name);
/* How many channels, or patterns, somebody listens to. */
u32 subscribers_topics(const struct subscribers *subscribers, enum topic_kind kind);
/* Calls `each` for all channels that somebody listens to, in no order. */
void subscribers_each_channel(const struct subscribers *subscribers, enum topic_kind kind,
                              void (*each)(void *context, const struct kv_argument *name),
                              void *context);

/* Calls `hear` for whoever listens to the channel, then for those whose pattern matches it, with
 * that pattern; the first have NULL there. Nobody may come or go meanwhile. Returns the number of
 * calls: a subscriber that listens in several ways hears it as often. Sets `*missed` when it took
 * too long to look at all patterns. */
u32 subscribers_publish(const struct subscribers *subscribers, const struct kv_argument *channel,
                        void (*hear)(void *context, struct subscriber *subscriber,
                                     const struct kv_argument *pattern),
                        void *context, bool *missed);
/* The same for one channel or shard channel, without patterns. */
u32 subscribers_visit(const struct subscribers *subscribers, enum topic_kind kind,
                      const struct kv_argument *channel,
                      void (*hear)(void *context, struct subscriber *subscriber,
                                   const struct kv_argument *pattern),
                      void *context);

#endif
