/* kv_lane_replies.c - see kv_lane_replies.h. */
#include "server/kv/lanes/kv_lane_replies.h"

#include "common/memory.h"
#include "common/sync.h"
#include "server/kv/kv.h"
#include "server/kv/lanes/kv_lane_entry.h"
#include "server/kv/lanes/kv_lane_map.h"

/* The reply to most writes is small. A pipeline's replies are dropped together and replaced
 * one by one, which defeats malloc's own short lists, so some of their records are reused. */
constexpr size_t SMALL_SIZE = 24;
constexpr u32 SPARES_MAX = 1024;

struct kept_reply {
    struct kv_age age;
    struct reply_queue *queue;
    struct kept_reply *next; /* in the queue, or among the spares */
    u64 offset;
    size_t size;
    u32 user;
    u8 data[];
};

/* One lane's replies, by rising offset, and so also by age. It exists only while it has one. */
struct reply_queue {
    struct kv_lane_key key;
    struct kept_reply *first;
    struct kept_reply *last;
    /* Where the last search ended, or nullptr. A resent pipeline so takes linear time. */
    struct kept_reply *cursor;
};

struct kv_lane_replies {
    u64 bytes_max;
    struct mutex lock;
    /* ---- Guarded by lock ---- */
    struct kv_lane_map queues;
    struct kv_ages ages;
    u64 bytes;
    struct kept_reply *spares; /* each with space for SMALL_SIZE */
    u32 spare_count;
};

/* With the allocator's overhead, and as if each reply had a queue and two buckets of its own. */
static u64 cost_of(size_t size)
{
    return (u64)size + 144;
}

static struct reply_queue *queue_of(const struct kv_lane_replies *replies, u64 lane)
{
    struct kv_lane_key *key = kv_lane_map_find(&replies->queues, lane);
    return key != nullptr ? CONTAINER_OF(key, struct reply_queue, key) : nullptr;
}

/* Needs no lock, unless the reply is small. */
static struct kept_reply *copy_of(struct kv_lane_replies *replies,
                                  const struct kv_lane_entry *entry, const u8 *reply, size_t size)
{
    struct kept_reply *copy = size <= SMALL_SIZE ? replies->spares : nullptr;
    if (copy != nullptr) {
        replies->spares = copy->next;
        replies->spare_count--;
    } else {
        copy = memory_alloc(sizeof(*copy) + u64_max(size, SMALL_SIZE));
    }
    *copy = (struct kept_reply){.offset = entry->offset, .size = size, .user = entry->user};
    memcpy(copy->data, reply, size);
    return copy;
}

static void discard(struct kv_lane_replies *replies, struct kept_reply *reply)
{
    if (reply->size > SMALL_SIZE || replies->spare_count == SPARES_MAX) {
        memory_free(reply);
        return;
    }
    reply->next = replies->spares;
    replies->spares = reply;
    replies->spare_count++;
}

static void drop_through(struct kv_lane_replies *replies, struct reply_queue *queue, u64 offset)
{
    while (queue->first != nullptr && queue->first->offset <= offset) {
        struct kept_reply *reply = queue->first;
        queue->first = reply->next;
        if (queue->cursor == reply)
            queue->cursor = nullptr;
        kv_ages_remove(&replies->ages, &reply->age);
        replies->bytes -= cost_of(reply->size);
        discard(replies, reply);
    }
    if (queue->first == nullptr) {
        kv_lane_map_remove(&replies->queues, &queue->key);
        memory_free(queue);
    }
}

static void shrink_to(struct kv_lane_replies *replies, u64 bytes)
{
    while (replies->bytes > bytes) {
        const struct kept_reply *oldest =
            CONTAINER_OF(replies->ages.oldest, struct kept_reply, age);
        drop_through(replies, oldest->queue, oldest->offset);
    }
}

/* `queue` is nullptr if the lane has none. Returns the lane's queue. */
static struct reply_queue *append(struct kv_lane_replies *replies, struct reply_queue *queue,
                                  u64 lane, struct kept_reply *reply)
{
    if (queue == nullptr) {
        queue = memory_alloc(sizeof(*queue));
        *queue = (struct reply_queue){.key.id = lane, .first = reply};
        kv_lane_map_add(&replies->queues, &queue->key);
    } else {
        queue->last->next = reply;
    }
    queue->last = reply;
    reply->queue = queue;
    kv_ages_append(&replies->ages, &reply->age);
    replies->bytes += cost_of(reply->size);
    return queue;
}

struct kv_lane_replies *kv_lane_replies_create(u64 bytes_max)
{
    struct kv_lane_replies *replies = memory_alloc_zero(1, sizeof(*replies));
    replies->bytes_max = bytes_max;
    mutex_init(&replies->lock);
    return replies;
}

void kv_lane_replies_destroy(struct kv_lane_replies *replies)
{
    if (replies == nullptr)
        return;
    shrink_to(replies, 0);
    for (struct kept_reply *spare = replies->spares, *next; spare != nullptr; spare = next) {
        next = spare->next;
        memory_free(spare);
    }
    kv_lane_map_deinit(&replies->queues);
    mutex_deinit(&replies->lock);
    memory_free(replies);
}

void kv_lane_replies_note(struct kv_lane_replies *replies, const struct kv_lane_entry *entry,
                          const u8 *reply, size_t size)
{
    bool fits = size > 0 && cost_of(size) <= replies->bytes_max;
    struct kept_reply *large =
        fits && size > SMALL_SIZE ? copy_of(replies, entry, reply, size) : nullptr;
    mutex_lock(&replies->lock);
    struct reply_queue *queue = queue_of(replies, entry->lane);
    /* A server that rebuilds its state applies entries again. */
    bool is_new = fits && (queue == nullptr || queue->last->offset < entry->offset);
    if (is_new)
        queue = append(replies, queue, entry->lane,
                       large != nullptr ? large : copy_of(replies, entry, reply, size));
    if (queue != nullptr)
        drop_through(replies, queue, entry->delivered);
    shrink_to(replies, replies->bytes_max);
    mutex_unlock(&replies->lock);
    if (!is_new)
        memory_free(large);
}

static const struct kept_reply *search(struct reply_queue *queue, u64 offset)
{
    struct kept_reply *at = queue->cursor;
    if (at == nullptr || at->offset > offset)
        at = queue->first;
    while (at->next != nullptr && at->next->offset <= offset)
        at = at->next;
    queue->cursor = at;
    return at->offset == offset ? at : nullptr;
}

bool kv_lane_replies_find(const struct kv_view *view, u64 lane, u64 offset, u32 user,
                          struct buffer *reply)
{
    struct kv_lane_replies *replies = view != nullptr ? view->lane_replies : nullptr;
    if (replies == nullptr)
        return false;
    mutex_lock(&replies->lock);
    struct reply_queue *queue = queue_of(replies, lane);
    const struct kept_reply *kept = queue != nullptr ? search(queue, offset) : nullptr;
    bool is_found = kept != nullptr && kept->user == user;
    if (is_found)
        buffer_append(reply, kept->data, kept->size);
    mutex_unlock(&replies->lock);
    return is_found;
}

u64 kv_lane_replies_bytes(const struct kv_view *view)
{
    struct kv_lane_replies *replies = view != nullptr ? view->lane_replies : nullptr;
    if (replies == nullptr)
        return 0;
    mutex_lock(&replies->lock);
    u64 bytes = replies->bytes;
    mutex_unlock(&replies->lock);
    return bytes;
}
