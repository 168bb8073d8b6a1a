/* census.h - the other servers' subscribers, for the replies of PUBSUB and PUBLISH, and to know
 * whose receipt a PUBLISH needs (receipts.h).
 *
 * A client of one Redis expects counts of all subscribers: socket.io waits for as many replies as
 * NUMSUB reports. A cluster client adds up the counts of all servers itself. So the other servers
 * are counted only in redis-mode standalone. From FEATURE_DUE_KEYS on, the counts are exchanged in
 * both modes.
 *
 * Each server broadcasts the changes of its counts as publications, which can be lost. Every
 * message, including a periodic empty one, carries a digest of all the sender's counts. A receiver
 * whose copy has another digest requests all of them. The copy of a silent server is dropped.
 *
 * A message is, in little-endian: u8 enum control_type, u8 enum census_flag, u32 server ID, u64
 * digest, and for each topic u8 enum topic_kind, u32 count, u32 size, name. A request names the
 * server that is to send.
 *
 * Rejected: asking the other servers for each command. PUBLISH would wait for the slowest, even if
 * that one has no subscriber.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_CENSUS_H
#define MAILRAFT_CLIENTS_CENSUS_H

#include "server/clients/options.h"
#include "server/clients/push/pubsub.h"

struct census_peer {
    server_id id; /* SERVER_NONE: the slot is free */
    u64 digest;   /* of the copy */
    u32 silent_ticks;
    bool requested; /* since the last tick */
    bool is_exact;  /* the copy had the digest of the latest message */
};

struct census {
    struct pubsub *pubsub;
    server_id self;
    enum redis_mode mode;
    bool is_wanted;        /* this server or another needs the counts for its replies */
    bool is_sending;       /* census_work has started the exchange */
    bool all_are_due;      /* the next message has all counts */
    u64 digest;            /* of this server's counts, while it is sending */
    struct buffer message; /* the changes not yet sent; empty or with a header */
    u64 changes;           /* of any count, here or in a copy, since the start */
    u64 next_tick_ns;      /* 0: there is nothing to announce or to expire */
    u32 slot_end;          /* no slot from this on has been used */
    struct census_peer peers[SERVERS_MAX];
    struct topic_table topics[TOPIC_KINDS]; /* of other servers */
};

/* The other servers' subscriptions that match a channel, patterns included. */
struct census_match {
    u32 count; /* 0 where counts are per server */
    u32 slots; /* a bit for each of census.peers that has one, in any mode */
};

/* Registers with `pubsub`, which must outlive it. */
void census_init(struct census *census, struct pubsub *pubsub, server_id self,
                 enum redis_mode mode);
void census_deinit(struct census *census);

void census_take(struct census *census, const struct kv_argument *message);
void census_send_changes(struct census *census);
/* Call in each round once the counts are exchanged. `is_connected` may be NULL. */
void census_work(struct census *census, u64 now_ns,
                 bool (*is_connected)(void *context, server_id peer), void *context);
/* Time until census_work is due without an event; -1: never. */
int census_timeout_ms(const struct census *census, u64 now_ns);

struct census_match census_match(const struct census *census, const struct kv_argument *channel,
                                 bool sharded);
/* Whether that server is among the match's, or has yet to tell its counts; it is then asked to. */
bool census_may_listen(struct census *census, struct census_match match, server_id id);

/* These cover only the other servers, and find nothing where counts are per server. */
u32 census_count(const struct census *census, enum topic_kind kind, const struct kv_argument *name);
u32 census_topics(const struct census *census, enum topic_kind kind);
/* Visits the topics that have no subscriber on this server. */
void census_each_remote_only(const struct census *census, enum topic_kind kind,
                             void (*each)(void *context, const struct kv_argument *name),
                             void *context);

#endif
