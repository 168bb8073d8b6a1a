/* publications.h - what clients have published, on its way between servers.
 *
 * A message that a client publishes is no part of the log: the server that takes it gives it to its
 * own subscribers, and to the peers once; whoever is not there does not hear of it. What comes from
 * peers waits here for the clients' port: many threads put it in, that one takes it out. Nobody
 * waits for room: what finds none is dropped, and counted.
 *
 * Thread: any. Locks: its own, a leaf. */
#ifndef MAILRAFT_MAIL_PUBLICATIONS_H
#define MAILRAFT_MAIL_PUBLICATIONS_H

#include "common/bytes.h"
#include "common/sync.h"

/* One message. */
struct publication {
    struct publication *next;
    struct span bytes; /* the channel, then the message */
    u32 channel_size;  /* bytes */
    bool sharded;      /* sent by SPUBLISH */
    bool counts;       /* the message is a server's subscriber counts (clients/push/census.h) */
};

/* Takes the span over. */
struct publication *publication_create(struct span bytes, u32 channel_size);
/* NULL is a no-op. */
void publication_destroy(struct publication *publication);

struct publications {
    struct mutex lock;
    struct publication *first; /* Guarded by lock, as all below. */
    struct publication *last;
    u64 bytes; /* of all that wait */
    u64 bytes_max;
    u64 dropped;                 /* messages, since the beginning */
    void (*wake)(void *context); /* calls the port; NULL: nobody takes any */
    void *context;
};

void publications_init(struct publications *publications, u64 bytes_max);
void publications_deinit(struct publications *publications);

/* From now on `wake` is called when the first message comes; with NULL, which also drops what
 * waits, it never is again when this has returned. It must not block, or come back here. */
void publications_serve(struct publications *publications, void (*wake)(void *context),
                        void *context);

/* Consumes the message. */
void publications_put(struct publications *publications, struct publication *publication);
/* All that wait, linked in the order in which they came; NULL: none. The caller's. */
struct publication *publications_take(struct publications *publications);
u64 publications_dropped(struct publications *publications);

#endif
