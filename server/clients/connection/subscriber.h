/* subscriber.h - a client's end of its subscriptions. push/subscribers.h maintains it. */
#ifndef MAILRAFT_CLIENTS_SUBSCRIBER_H
#define MAILRAFT_CLIENTS_SUBSCRIBER_H

#include "common/types.h"

enum topic_kind { TOPIC_CHANNEL, TOPIC_PATTERN, TOPIC_SHARD, TOPIC_KINDS };

struct subscription;

/* All zeros: it has no subscriptions. */
struct subscriber {
    struct subscription *first[TOPIC_KINDS]; /* in the order in which they were made */
    struct subscription *last[TOPIC_KINDS];
    u32 count[TOPIC_KINDS];
    u64 memory; /* bytes of its subscriptions, each with its topic */
};

#endif
