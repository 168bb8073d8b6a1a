/* publications.h - what clients have published, on its way between servers.
 *
 * Messages from peers and from applied entries wait here for the client port. If the queue is
 * full, the producer waits while the port makes progress. Otherwise a gap replaces the message.
 * Control messages, which are receipts or have `counts` set, have deadlines and therefore a queue
 * of their own.
 *
 * Thread: any. Locks: its own. */
#ifndef MAILRAFT_MAIL_PUBLICATIONS_H
#define MAILRAFT_MAIL_PUBLICATIONS_H

#include "common/bytes.h"
#include "common/sync.h"

enum publication_kind {
    PUBLICATION_SINGLE,  /* the only kind that may be sent below FEATURE_VOLUME */
    PUBLICATION_BATCH,   /* for each message: u8 sharded, u32 channel size, u32 size, both texts */
    PUBLICATION_PAUSE,   /* the sender's port is behind: send no batch for PUBLICATION_PAUSE_NS */
    PUBLICATION_RESUME,  /* ends a pause */
    PUBLICATION_RECEIPT, /* the batch that asked for it is delivered, as all before it */
    PUBLICATION_GAP      /* messages were lost at this position; never sent */
};

enum { PUBLICATION_RECORD_HEAD = 9 };

/* Also the time after which a peer or port without progress no longer holds up publishers. */
#define PUBLICATION_PAUSE_NS (2 * NS_PER_S)

struct publication {
    struct publication *next;
    struct span bytes; /* the channel, then the message */
    u32 channel_size;  /* bytes */
    bool sharded;      /* sent by SPUBLISH */
    bool counts;       /* the message is a server's subscriber counts (clients/push/census.h) */
    u8 kind;           /* enum publication_kind */
    u64 stream;        /* these three number a batch: see proto/raft.proto */
    u64 sequence;
    u64 age_ns;
    u64 lost_ns;      /* of a gap: no lost message is newer, by the monotonic clock */
    u64 receipt;      /* the number that a batch asks for, or that a receipt confirms; 0: none */
    u64 index;        /* of the entry that has published it, or that a batch must follow; 0: none */
    u64 held_ns;      /* since when the port has held it back */
    u64 number;       /* of a message from an entry, as in struct kv_message */
    bool is_replayed; /* that entry may precede this server's start */
    server_id from;   /* of one that was received */
    /* Of one that is to be sent: the servers to which `receipt` applies. A batch also goes to all
     * others, and a receipt does not. Borrowed. */
    const server_id *addressees;
    u32 addressee_count;
};

/* Takes the span over. */
struct publication *publication_create(struct span bytes, u32 channel_size);
struct publication *publication_create_gap(u64 lost_ns);
/* NULL is a no-op. */
void publication_destroy(struct publication *publication);
/* The bytes that it counts for in a queue. */
u64 publication_weight(const struct publication *publication);
/* Copies what `to` is to be sent of an outgoing publication. Returns false if that is nothing. */
bool publication_address(const struct publication *publication, server_id to,
                         struct publication *copy);

struct publication_queue {
    struct publication *first;
    struct publication *last;
    u64 bytes;
};

struct publications {
    struct mutex lock;
    struct condition taken;
    struct publication_queue messages; /* Guarded by lock, as all below. */
    struct publication_queue control;
    u64 bytes_max;               /* of each queue */
    bool is_stuck;               /* a producer has given up since the last take */
    u64 dropped;                 /* messages, since the beginning */
    void (*wake)(void *context); /* calls the port; NULL: nobody takes any */
    void *context;
    /* While the port keeps this false, a batch that asks for no receipt is dropped. May be NULL. */
    const _Atomic bool *has_subscribers;
    void (*observe)(void *context, const struct publication *publication); /* may be NULL */
    struct publication unseen; /* a gap for what peers have sent before there was a `wake` */
};

void publications_init(struct publications *publications, u64 bytes_max);
void publications_deinit(struct publications *publications);

/* From now on `wake` is called when the first message comes; with NULL, which also drops what
 * waits, it never is again when this has returned. It must not block, or come back here. */
void publications_serve(struct publications *publications, void (*wake)(void *context),
                        void *context, const _Atomic bool *has_subscribers);

/* While there is a `wake`, this is called with its context for all that is put, even if it is then
 * dropped. What came earlier is reported as one gap. It may take only a lock that is a leaf. */
void publications_observe(struct publications *publications,
                          void (*observe)(void *context, const struct publication *publication));

/* Consumes the message. Blocks while the queue is full, so the port must not call it. */
void publications_put(struct publications *publications, struct publication *publication);
/* All that wait, linked in the order in which they came; NULL: none. The caller's. */
struct publication *publications_take(struct publications *publications);
/* The same for about `bytes_max` of them, and at least one. Stores the bytes that remain. */
struct publication *publications_take_some(struct publications *publications, u64 bytes_max,
                                           u64 *left_bytes);
/* All control messages, which those two leave in their queue. */
struct publication *publications_take_control(struct publications *publications);
u64 publications_dropped(struct publications *publications);

#endif
