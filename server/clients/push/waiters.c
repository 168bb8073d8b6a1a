/* waiters.c - see waiters.h. */
#include "server/clients/push/waiters.h"

#include "common/memory.h"
#include "common/seed.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { WAKE_MAX = 256 /* consumers woken by one signal; bounds the pops that find nothing */ };

/* Only the port changes a queue, except for the three fields about signals. */
struct waiter_queue {
    struct topic_link link;
    struct waiter_link *first;
    struct waiter_link *last;
    struct waiter_queue *next_signalled; /* Guarded by the lock. */
    bool is_signalled; /* Guarded by the lock. An empty queue lives until this is false. */
    bool is_filled;    /* Guarded by the lock. As the latest pending signal says. */
    u8 database;
    enum kv_type type;
    u32 streak;        /* successful attempts since one found nothing */
    u32 blocked_count; /* links of waiters that have waited */
    u32 size;
    u64 group; /* seeded hash of the consumer group, whose name may be long; 0: none */
    u8 name[];
};

struct waiter_link {
    struct waiter *waiter;
    struct waiter_queue *queue;
    struct waiter_link *next;
    struct waiter_link *previous;
};

void waiters_init(struct waiters *waiters)
{
    *waiters = (struct waiters){.seed = seed_draw()};
    mutex_init(&waiters->lock);
}

void waiters_deinit(struct waiters *waiters)
{
    ASSERT(waiters->count == 0);
    waiters_deliver(waiters); /* frees the empty queues */
    memory_free(waiters->heap);
    mutex_deinit(&waiters->lock);
}

/* ---- the heap ---- */

static u64 due_ns(const struct waiter *waiter)
{
    return waiter->state == WAITER_READY ? 0 : waiter->deadline_ns;
}

static bool precedes(const struct waiter *one, const struct waiter *other)
{
    return due_ns(one) != due_ns(other) ? due_ns(one) < due_ns(other) : one->ticket < other->ticket;
}

static u32 move_to(struct waiters *waiters, u32 from, u32 to)
{
    waiters->heap[to] = waiters->heap[from];
    waiters->heap[to]->position = to;
    return from;
}

/* Puts the waiter in order, starting from the vacant position `at`. */
static void sift(struct waiters *waiters, struct waiter *waiter, u32 at)
{
    struct waiter **heap = waiters->heap;
    while (at > 0 && precedes(waiter, heap[(at - 1) / 2]))
        at = move_to(waiters, (at - 1) / 2, at);
    for (u32 child = 2 * at + 1; child < waiters->heap_count; child = 2 * at + 1) {
        if (child + 1 < waiters->heap_count && precedes(heap[child + 1], heap[child]))
            child++;
        if (!precedes(heap[child], waiter))
            break;
        at = move_to(waiters, child, at);
    }
    heap[at] = waiter;
    waiter->position = at;
}

static void set_state(struct waiters *waiters, struct waiter *waiter, enum waiter_state state)
{
    bool was_in_heap = waiter->state != WAITER_BUSY;
    waiter->state = state;
    if (was_in_heap && state != WAITER_BUSY) {
        sift(waiters, waiter, waiter->position);
    } else if (was_in_heap) {
        struct waiter *last = waiters->heap[--waiters->heap_count];
        if (last != waiter)
            sift(waiters, last, waiter->position);
    } else if (state != WAITER_BUSY) {
        if (waiters->heap_count == waiters->heap_capacity) {
            waiters->heap_capacity = 2 * waiters->heap_capacity + 16;
            waiters->heap =
                memory_resize(waiters->heap, waiters->heap_capacity * sizeof(struct waiter *));
        }
        sift(waiters, waiter, waiters->heap_count++);
    }
}

/* ---- queues ---- */

static u64 hash_key(const struct waiters *waiters, const struct kv_argument *key)
{
    return XXH3_64bits_withSeed(key->data, key->size, waiters->seed);
}

static bool is_for_key(const struct waiter_queue *queue, u8 database, const struct kv_argument *key,
                       enum kv_type type)
{
    const struct kv_argument name = {queue->name, queue->size};
    return queue->database == database && queue->type == type && kv_argument_equals(&name, key);
}

/* Whether an attempt that succeeds takes something from the other waiters. */
static bool consumes(const struct waiter_queue *queue)
{
    return queue->type != KV_TYPE_STREAM || queue->group != 0;
}

static struct waiter_queue *open_locked(struct waiters *waiters, const struct waiter_keys *keys,
                                        const struct kv_argument *key, u64 group)
{
    struct topic_link *link = topic_table_first(&waiters->queues, hash_key(waiters, key));
    for (; link != NULL; link = topic_table_next(link)) {
        struct waiter_queue *other = CONTAINER_OF(link, struct waiter_queue, link);
        if (other->group == group && is_for_key(other, keys->database, key, keys->type))
            return other;
    }
    struct waiter_queue *queue = memory_alloc_zero(1, sizeof(*queue) + key->size);
    queue->database = keys->database;
    queue->type = keys->type;
    queue->group = group;
    queue->size = key->size;
    if (key->size > 0)
        memcpy(queue->name, key->data, key->size);
    topic_table_add(&waiters->queues, &queue->link, hash_key(waiters, key));
    return queue;
}

static void free_if_unused_locked(struct waiters *waiters, struct waiter_queue *queue)
{
    if (queue->first != NULL || queue->is_signalled)
        return;
    topic_table_remove(&waiters->queues, &queue->link);
    memory_free(queue);
}

static void signal_locked(struct waiters *waiters, struct waiter_queue *queue, bool filled)
{
    queue->is_filled = filled;
    if (queue->is_signalled || queue->first == NULL)
        return;
    queue->is_signalled = true;
    queue->next_signalled = waiters->signalled;
    waiters->signalled = queue;
}

u64 waiters_add(struct waiters *waiters, struct waiter *waiter, const struct waiter_keys *keys,
                u64 deadline_ns)
{
    *waiter = (struct waiter){.links = memory_alloc(keys->count * sizeof(struct waiter_link)),
                              .link_count = keys->count,
                              .ticket = ++waiters->last_ticket,
                              .deadline_ns = deadline_ns};
    u64 group = keys->group != NULL ? hash_key(waiters, keys->group) | 1 : 0;
    u64 bytes = 0;
    atomic_fetch_add(&waiters->count, 1);
    for (u32 i = 0; i < keys->count; i++) {
        struct waiter_link *link = &waiter->links[i];
        mutex_lock(&waiters->lock); /* for each key, so that the server thread never waits long */
        struct waiter_queue *queue = open_locked(waiters, keys, &keys->names[i], group);
        *link = (struct waiter_link){.waiter = waiter, .queue = queue, .previous = queue->last};
        *(queue->last != NULL ? &queue->last->next : &queue->first) = link;
        queue->last = link;
        mutex_unlock(&waiters->lock);
        bytes += sizeof(*link) + sizeof(*queue) + keys->names[i].size;
    }
    return bytes;
}

void waiters_remove(struct waiters *waiters, struct waiter *waiter, bool served)
{
    set_state(waiters, waiter, WAITER_BUSY);
    for (u32 i = 0; i < waiter->link_count; i++) {
        struct waiter_link *link = &waiter->links[i];
        struct waiter_queue *queue = link->queue;
        queue->blocked_count -= waiter->has_waited;
        mutex_lock(&waiters->lock);
        *(link->previous != NULL ? &link->previous->next : &queue->first) = link->next;
        *(link->next != NULL ? &link->next->previous : &queue->last) = link->previous;
        if (waiter->has_signal && consumes(queue)) {
            queue->streak += served && queue->streak < WAKE_MAX;
            signal_locked(waiters, queue, false);
        }
        free_if_unused_locked(waiters, queue);
        mutex_unlock(&waiters->lock);
    }
    memory_free(waiter->links);
    waiters->blocked_count -= waiter->has_waited;
    atomic_fetch_sub(&waiters->count, 1);
}

/* ---- attempts ---- */

bool waiters_are_blocked(const struct waiter *waiter)
{
    for (u32 i = 0; i < waiter->link_count; i++)
        if (waiter->links[i].queue->blocked_count > 0)
            return true;
    return false;
}

void waiters_park(struct waiters *waiters, struct waiter *waiter, u64 now_ns)
{
    ASSERT(waiter->state == WAITER_BUSY);
    for (u32 i = 0; i < waiter->link_count; i++) {
        waiter->links[i].queue->streak = 0;
        waiter->links[i].queue->blocked_count += !waiter->has_waited;
    }
    waiters->blocked_count += !waiter->has_waited;
    waiter->has_waited = true;
    waiter->has_signal = waiter->signalled;
    /* The deadline comes first: on a busy key, a waiter might lose every race. */
    bool again = waiter->signalled && now_ns < waiter->deadline_ns;
    set_state(waiters, waiter, again ? WAITER_READY : WAITER_PARKED);
}

void waiters_continue(struct waiters *waiters, struct waiter *waiter)
{
    ASSERT(waiter->state == WAITER_BUSY);
    set_state(waiters, waiter, WAITER_READY);
}

void waiters_expire(struct waiters *waiters, struct waiter *waiter)
{
    waiter->deadline_ns = 0;
    set_state(waiters, waiter, waiter->state);
}

struct waiter *waiters_take(struct waiters *waiters, u64 now_ns, bool *expired)
{
    if (waiters->heap_count == 0 || due_ns(waiters->heap[0]) > now_ns)
        return NULL;
    struct waiter *waiter = waiters->heap[0];
    *expired = waiter->state == WAITER_PARKED;
    waiter->signalled = false;
    set_state(waiters, waiter, WAITER_BUSY);
    return waiter;
}

u64 waiters_due_ns(struct waiters *waiters)
{
    mutex_lock(&waiters->lock);
    bool pending = waiters->signalled != NULL;
    mutex_unlock(&waiters->lock);
    return pending ? 0 : waiters->heap_count == 0 ? UINT64_MAX : due_ns(waiters->heap[0]);
}

/* ---- signals ---- */

static void signal_all_locked(struct waiters *waiters)
{
    for (u32 i = 0; i < waiters->queues.capacity; i++) {
        for (struct topic_link *link = waiters->queues.buckets[i]; link != NULL; link = link->next)
            signal_locked(waiters, CONTAINER_OF(link, struct waiter_queue, link), false);
    }
}

static void signal_key_locked(struct waiters *waiters, u8 database, const struct kv_argument *key,
                              enum kv_type type, bool filled)
{
    struct topic_link *link = topic_table_first(&waiters->queues, hash_key(waiters, key));
    for (; link != NULL; link = topic_table_next(link)) {
        struct waiter_queue *queue = CONTAINER_OF(link, struct waiter_queue, link);
        if (is_for_key(queue, database, key, type))
            signal_locked(waiters, queue, filled);
    }
}

bool waiters_signal(struct waiters *waiters, u8 database, const struct kv_argument *key,
                    enum kv_type type, bool filled)
{
    /* A waiter that is added later sees this change in its first attempt. */
    if (atomic_load(&waiters->count) == 0)
        return false;
    mutex_lock(&waiters->lock);
    bool was_pending = waiters->signalled != NULL;
    if (key == NULL)
        signal_all_locked(waiters);
    else
        signal_key_locked(waiters, database, key, type, filled);
    bool wake = !was_pending && waiters->signalled != NULL;
    mutex_unlock(&waiters->lock);
    return wake;
}

static void wake_queue(struct waiters *waiters, const struct waiter_queue *queue)
{
    u64 left = consumes(queue) ? u64_max(queue->streak, 1) : UINT64_MAX;
    for (struct waiter_link *link = queue->first; link != NULL && left > 0; link = link->next) {
        struct waiter *waiter = link->waiter;
        waiter->signalled = waiter->has_signal = true;
        if (waiter->state == WAITER_PARKED)
            set_state(waiters, waiter, WAITER_READY);
        left--;
    }
}

void waiters_deliver(struct waiters *waiters)
{
    mutex_lock(&waiters->lock);
    struct waiter_queue *next = waiters->signalled;
    waiters->signalled = NULL;
    mutex_unlock(&waiters->lock);
    while (next != NULL) {
        struct waiter_queue *queue = next;
        const struct waiter_link *head = queue->first;
        bool was_parked = head != NULL && head->waiter->state == WAITER_PARKED;
        /* A signal that comes before the flag is cleared also precedes the attempts of these. */
        wake_queue(waiters, queue);
        mutex_lock(&waiters->lock);
        if (was_parked)
            head->waiter->is_offered = queue->is_filled;
        next = queue->next_signalled;
        queue->is_signalled = false;
        free_if_unused_locked(waiters, queue);
        mutex_unlock(&waiters->lock);
    }
}
