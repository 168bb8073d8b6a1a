/* message_ring.c - see message_ring.h. */
#include "server/clients/push/message_ring.h"

#include "common/memory.h"

constexpr u32 CAPACITY_MIN = 64;
constexpr u64 OVERHEAD_BYTES = 96; /* of a message: its block's head, and two places in the ring */
constexpr u64 LARGEST_PART = 2;    /* of the ring that one message may take */
constexpr u64 LOCKED_STEPS_MAX = 1024 * 1024; /* of a pattern, while the server thread may wait */

void message_ring_init(struct message_ring *ring, u64 bytes_max)
{
    *ring = (struct message_ring){.bytes_max = bytes_max};
    mutex_init(&ring->lock);
    /* Allocated now, because all that the port's thread allocates must belong to its clients. */
    bool is_empty = kv_channels_decode(&ring->direct, nullptr, 0);
    ASSERT(is_empty);
}

static struct ring_message *message_at(const struct message_ring *ring, u64 number)
{
    return &ring->messages[number & (ring->capacity - 1)];
}

static void clear(struct message_ring *ring)
{
    while (ring->floor < ring->count)
        block_release(message_at(ring, ++ring->floor)->block);
    ring->bytes = 0;
}

void message_ring_deinit(struct message_ring *ring)
{
    clear(ring);
    memory_free(ring->messages);
    kv_channels_deinit(&ring->all);
    kv_channels_deinit(&ring->gone);
    kv_channels_deinit(&ring->direct);
    mutex_deinit(&ring->lock);
}

/* ---- writing ---- */

void message_ring_restart(struct message_ring *ring, const struct kv_messages *state)
{
    mutex_lock(&ring->lock);
    clear(ring);
    ring->floor = ring->count = state->count;
    ring->floor_uncommitted_ns = 0;
    kv_channels_copy(&ring->all, &state->channels);
    kv_channels_copy(&ring->gone, &state->channels);
    mutex_unlock(&ring->lock);
}

static struct kv_argument channel_of(const struct ring_message *message)
{
    return (struct kv_argument){message->block->data, message->channel_size};
}

static void drop_oldest_locked(struct message_ring *ring)
{
    struct ring_message *oldest = message_at(ring, ++ring->floor);
    const struct kv_argument channel = channel_of(oldest);
    kv_channels_note(&ring->gone, &channel, oldest->sharded, ring->floor);
    ring->floor_uncommitted_ns = oldest->uncommitted_ns;
    ring->bytes -= OVERHEAD_BYTES + oldest->block->size;
    block_release(oldest->block);
}

static void grow_locked(struct message_ring *ring)
{
    u32 capacity = (u32)u64_max(CAPACITY_MIN, 2 * (u64)ring->capacity);
    struct ring_message *messages = memory_alloc_zero(capacity, sizeof(*messages));
    for (u64 number = ring->floor + 1; number <= ring->count; number++)
        messages[number & (capacity - 1)] = *message_at(ring, number);
    memory_free(ring->messages);
    ring->messages = messages;
    ring->capacity = capacity;
}

void message_ring_add(struct message_ring *ring, struct ring_message message)
{
    message.is_whole = message.block->size <= ring->bytes_max / LARGEST_PART;
    message.block = message.is_whole ? block_hold(message.block)
                                     : block_create_copy(message.block->data, message.channel_size);
    const struct kv_argument channel = channel_of(&message);
    mutex_lock(&ring->lock);
    if (ring->count - ring->floor == ring->capacity)
        grow_locked(ring);
    *message_at(ring, ++ring->count) = message;
    kv_channels_note(&ring->all, &channel, message.sharded, ring->count);
    ring->bytes += OVERHEAD_BYTES + message.block->size;
    while (ring->bytes > ring->bytes_max)
        drop_oldest_locked(ring);
    mutex_unlock(&ring->lock);
}

void message_ring_note_direct(struct message_ring *ring, const struct kv_argument *channel,
                              bool sharded, u64 now_ns)
{
    mutex_lock(&ring->lock);
    kv_channels_note(&ring->direct, channel, sharded, now_ns);
    mutex_unlock(&ring->lock);
}

void message_ring_note_direct_loss(struct message_ring *ring, u64 lost_ns)
{
    mutex_lock(&ring->lock);
    /* A loss that precedes this host's boot has the time 0. */
    ring->direct_lost_ns = u64_max(ring->direct_lost_ns, u64_max(lost_ns, 1));
    mutex_unlock(&ring->lock);
}

/* ---- before the port exists ---- */

static void add_replayed(void *context, const struct kv_message *message)
{
    if (message->number == 0)
        return;
    struct block *block = block_create(message->channel.size + message->text.size);
    memcpy(block->data, message->channel.data, message->channel.size);
    memcpy(block->data + message->channel.size, message->text.data, message->text.size);
    message_ring_add(context, (struct ring_message){.block = block,
                                                    .channel_size = message->channel.size,
                                                    .sharded = message->sharded});
    block_release(block);
}

static void restart_replay(void *context, const struct kv_messages *state)
{
    message_ring_restart(context, state);
}

struct message_ring *message_ring_create_for_replay(struct kv_view *store)
{
    struct message_ring *ring = memory_alloc(sizeof(*ring));
    message_ring_init(ring, MESSAGE_RING_BYTES);
    store->publish = add_replayed;
    store->messages_replaced = restart_replay;
    store->context = ring;
    return ring;
}

void message_ring_destroy(struct message_ring *ring)
{
    if (ring != nullptr)
        message_ring_deinit(ring);
    memory_free(ring);
}

void message_ring_take(struct message_ring *ring, struct message_ring *from)
{
    mutex_lock(&ring->lock);
    ASSERT(ring->count == 0 && ring->messages == nullptr);
    ring->bytes = from->bytes;
    ring->messages = from->messages;
    ring->capacity = from->capacity;
    ring->floor = from->floor;
    ring->count = from->count;
    from->floor = from->count; /* its blocks are now this ring's */
    kv_channels_copy(&ring->all, &from->all);
    kv_channels_copy(&ring->gone, &from->gone);
    mutex_unlock(&ring->lock);
    from->messages = nullptr;
    from->capacity = 0;
    message_ring_restart(from, &(struct kv_messages){});
}

/* ---- reading ---- */

u64 message_ring_count(struct message_ring *ring)
{
    mutex_lock(&ring->lock);
    u64 count = ring->count;
    mutex_unlock(&ring->lock);
    return count;
}

u32 message_ring_read(struct message_ring *ring, u64 *after, struct ring_message *to, u32 max)
{
    u32 count = 0;
    mutex_lock(&ring->lock);
    *after = u64_max(*after, ring->floor);
    for (; count < max && *after + count < ring->count; count++) {
        to[count] = *message_at(ring, *after + count + 1);
        (void)block_hold(to[count].block);
    }
    mutex_unlock(&ring->lock);
    return count;
}

static u64 uncommitted_ns_locked(const struct message_ring *ring, u64 number)
{
    if (number > ring->floor && number <= ring->count)
        return message_at(ring, number)->uncommitted_ns;
    return number == ring->floor ? ring->floor_uncommitted_ns : 0;
}

u64 message_ring_uncommitted_ns(struct message_ring *ring, u64 number)
{
    mutex_lock(&ring->lock);
    u64 uncommitted_ns = uncommitted_ns_locked(ring, number);
    mutex_unlock(&ring->lock);
    return uncommitted_ns;
}

u64 message_ring_direct_lost_ns(struct message_ring *ring)
{
    mutex_lock(&ring->lock);
    u64 lost_ns = ring->direct_lost_ns;
    mutex_unlock(&ring->lock);
    return lost_ns;
}

enum ring_doubt message_ring_doubt(struct message_ring *ring)
{
    mutex_lock(&ring->lock);
    u64 after_ns = uncommitted_ns_locked(ring, ring->count);
    enum ring_doubt doubt = ring->direct_lost_ns > after_ns  ? DOUBT_ALL
                            : ring->direct.newest > after_ns ? DOUBT_CHANNELS
                                                             : DOUBT_NONE;
    mutex_unlock(&ring->lock);
    return doubt;
}

bool message_ring_may_have(struct message_ring *ring, enum ring_question question, u64 after,
                           enum topic_kind kind, const struct kv_argument *name, u64 *steps_left)
{
    const struct kv_channels *const tables[] = {
        [RING_LOGGED] = &ring->all, [RING_GONE] = &ring->gone, [RING_DIRECT] = &ring->direct};
    const struct kv_channels *table = tables[question];
    u64 steps = u64_min(*steps_left, LOCKED_STEPS_MAX);
    *steps_left -= steps;
    mutex_lock(&ring->lock);
    bool may =
        (question == RING_DIRECT && ring->direct_lost_ns > after) ||
        (kind == TOPIC_PATTERN ? kv_channels_may_match(table, name, after, &steps)
                               : kv_channels_may_have(table, name, kind == TOPIC_SHARD, after));
    mutex_unlock(&ring->lock);
    *steps_left += steps;
    return may;
}
