/* waiters.h - decides which blocked client looks at its keys next. It does no I/O.
 *
 * A waiter is queued on each of its keys, in order of arrival, before its first attempt. An attempt
 * is a linearizable command; if it finds nothing, the waiter is parked. A later change of a key is
 * applied on this server after the waiter was queued, and signals that key. No wake-up is lost:
 *
 * - A signal always reaches the head of the key's queue.
 * - A waiter that is signalled during an attempt makes another one instead of parking.
 * - A signalled waiter that leaves passes the signal on, since elements may remain.
 *
 * Usually a signal wakes only the head, which keeps the order. While attempts keep succeeding it
 * wakes as many as have succeeded in a row, so that a large push is not handed out one round trip
 * at a time. XREAD consumes nothing, so all its clients wake. Each consumer group has a queue of
 * its own, and a signal reaches all queues of its key.
 *
 * Thread: the port's, except for waiters_signal. */
#ifndef MAILRAFT_CLIENTS_WAITERS_H
#define MAILRAFT_CLIENTS_WAITERS_H

#include <stdatomic.h>

#include "common/sync.h"
#include "server/clients/push/topic_table.h"
#include "server/kv/kv.h"

struct waiter_link;
struct waiter_queue;

/* The keys that one waiter waits on. The names are copied. */
struct waiter_keys {
    u8 database;
    enum kv_type type;
    const struct kv_argument *names;
    u32 count;
    const struct kv_argument *group; /* of a consumer of streams; otherwise NULL */
};

enum waiter_state {
    WAITER_BUSY,  /* an attempt is in flight */
    WAITER_READY, /* its next attempt is due */
    WAITER_PARKED
};

struct waiter {
    struct waiter_link *links; /* one for each key */
    u32 link_count;
    u32 position;    /* in the heap, unless busy */
    u64 ticket;      /* order of arrival */
    u64 deadline_ns; /* UINT64_MAX: none */
    enum waiter_state state;
    bool signalled;  /* since its latest attempt began */
    bool has_signal; /* since it was last parked */
    bool is_offered; /* it was parked at the head of a queue whose key was filled */
    bool has_waited; /* an attempt has found nothing */
};

struct waiters {
    u64 seed;
    _Atomic u32 count;
    u32 blocked_count; /* those that have waited */
    u64 last_ticket;
    u64 polls_ns; /* a stale server signals all keys again from then on (blocking_steps.h) */
    struct waiter **heap; /* ready waiters by ticket, then parked ones by deadline */
    u32 heap_count;
    u32 heap_capacity;

    struct mutex lock;              /* a leaf */
    struct topic_table queues;      /* Guarded by lock. */
    struct waiter_queue *signalled; /* Guarded by lock. Signals that are not delivered yet. */
};

void waiters_init(struct waiters *waiters);
/* All waiters must have been removed. */
void waiters_deinit(struct waiters *waiters);

/* Queues a busy waiter: its first attempt must follow. Returns the bytes that this may allocate. */
u64 waiters_add(struct waiters *waiters, struct waiter *waiter, const struct waiter_keys *keys,
                u64 deadline_ns);
/* Removes a waiter in any state. `served`: its attempt has succeeded. */
void waiters_remove(struct waiters *waiters, struct waiter *waiter, bool served);

/* Whether any waiter on this one's keys, itself included, has found nothing. */
bool waiters_are_blocked(const struct waiter *waiter);
/* The attempt of a busy waiter has found nothing. */
void waiters_park(struct waiters *waiters, struct waiter *waiter, u64 now_ns);
/* The attempt of a busy waiter needs another step, even after the deadline. */
void waiters_continue(struct waiters *waiters, struct waiter *waiter);
/* Moves the deadline into the past. */
void waiters_expire(struct waiters *waiters, struct waiter *waiter);

/* The key may have something for its waiters; NULL: any key may. Returns whether the port must be
 * woken to call waiters_deliver. `filled`: it certainly has. Thread: any. */
bool waiters_signal(struct waiters *waiters, u8 database, const struct kv_argument *key,
                    enum kv_type type, bool filled);
/* Hands the pending signals to waiters. */
void waiters_deliver(struct waiters *waiters);

/* Returns a waiter that is busy from now on, or NULL if none is due. The caller removes it if it is
 * `*expired`, and begins an attempt otherwise. */
struct waiter *waiters_take(struct waiters *waiters, u64 now_ns, bool *expired);
/* When waiters_deliver and waiters_take next have work; UINT64_MAX: not without a signal. */
u64 waiters_due_ns(struct waiters *waiters);

#endif
