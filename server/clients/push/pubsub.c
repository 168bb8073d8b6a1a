/* pubsub.c - see pubsub.h. */
#include "server/clients/push/pubsub.h"

#include "common/clock.h"
#include "server/clients/connection/gateway_lane.h"

enum {
    BATCH_BYTES = 32 * 1024,  /* a larger batch is sent before the round ends */
    PAUSE_BYTES = 1024 * 1024 /* of incoming messages; beyond this the peers are asked to pause */
};

#define SLICE_NS (2 * NS_PER_MS)

/* ---- gaps ---- */

struct gap {
    struct pubsub *pubsub;
    const struct kv_argument *prefix;
    u64 lost_ns;
    enum topic_kind kind;
};

static void mark_subscriber(void *context, struct subscriber *subscriber,
                            const struct kv_argument *pattern)
{
    (void)pattern;
    const struct gap *gap = context;
    struct connection *connection = CONTAINER_OF(subscriber, struct connection, listens);
    if (connection_is_lane(connection)) {
        lane_subscribers_note_gap(&gap->pubsub->lanes, connection, gap->lost_ns);
    } else if (connection->created_ns <= gap->lost_ns) {
        connection_end(connection, END_GAP);
        push_schedule(gap->pubsub->push, connection);
    }
}

bool topic_may_begin(enum topic_kind kind, const struct kv_argument *name,
                     const struct kv_argument *prefix)
{
    if (kind == TOPIC_PATTERN)
        return kv_pattern_may_begin(name, prefix);
    return name->size >= prefix->size &&
           kv_argument_equals(&(struct kv_argument){name->data, prefix->size}, prefix);
}

static void mark_topic(void *context, const struct kv_argument *name)
{
    const struct gap *gap = context;
    if (!topic_may_begin(gap->kind, name, gap->prefix))
        return;
    (void)subscribers_visit(&gap->pubsub->subscribers, gap->kind, name, mark_subscriber, context);
}

void pubsub_note_gap(struct pubsub *pubsub, const struct kv_argument *prefix, u64 lost_ns)
{
    for (enum topic_kind kind = 0; kind < TOPIC_KINDS; kind++)
        subscribers_each_channel(&pubsub->subscribers, kind, mark_topic,
                                 &(struct gap){pubsub, prefix, lost_ns, kind});
}

/* ---- delivery on this server ---- */

struct delivery {
    struct push *push;
    const struct kv_argument *channel;
    const struct kv_argument *message;
    const char *kind;      /* "message" or "smessage" */
    bool encoded;          /* push->message can be reused */
    const u8 *encoded_for; /* for this pattern; NULL: for the channel */
    /* The channel and the text of a large message, which all patterns share; otherwise NULL. */
    struct shared_bytes *tail;
    struct lane_subscribers *lanes;
    u64 number;       /* of a logged message; 0: it has none */
    bool is_replayed; /* it is only for lanes */
};

static void share_tail(struct delivery *delivery)
{
    struct push *push = delivery->push;
    if (delivery->tail == NULL &&
        push_begin_shared_tail(push, delivery->channel, delivery->message))
        delivery->tail = shared_bytes_create(push->account, push->message.data, push->message.size);
}

static void encode(struct delivery *delivery, const struct kv_argument *pattern)
{
    struct push *push = delivery->push;
    share_tail(delivery);
    struct reply reply = pattern != NULL ? push_begin(push, 3, 4, "pmessage")
                                         : push_begin(push, 3, 3, delivery->kind);
    if (pattern != NULL)
        reply_bulk(&reply, pattern->data, pattern->size);
    if (delivery->tail == NULL)
        push_write_tail(push, delivery->channel, delivery->message);
    delivery->encoded = true;
}

static void deliver_to(void *context, struct subscriber *subscriber,
                       const struct kv_argument *pattern)
{
    struct delivery *delivery = context;
    struct connection *connection = CONTAINER_OF(subscriber, struct connection, listens);
    if (delivery->number != 0 && connection_is_lane(connection)) {
        share_tail(delivery);
        lane_subscribers_match(delivery->lanes, connection, pattern);
        return;
    }
    if (delivery->is_replayed || connection_is_resuming(connection))
        return;
    if (connection_is_lane(connection))
        lane_subscribers_note_direct(delivery->lanes, connection);
    const u8 *name = pattern != NULL ? pattern->data : NULL;
    if (!delivery->encoded || delivery->encoded_for != name)
        encode(delivery, pattern);
    delivery->encoded_for = name;
    push_send_with(delivery->push, connection, delivery->tail);
}

/* `logged` is the publication of a message from an entry, and otherwise NULL. */
static u32 deliver_message(struct pubsub *pubsub, const struct pubsub_message *whole,
                           const struct publication *logged)
{
    const struct kv_argument *channel = &whole->channel;
    bool sharded = whole->sharded;
    struct delivery delivery = {.push = pubsub->push,
                                .channel = channel,
                                .message = &whole->text,
                                .kind = sharded ? "smessage" : "message",
                                .lanes = &pubsub->lanes,
                                .number = logged != NULL ? logged->number : 0,
                                .is_replayed = logged != NULL && logged->is_replayed};
    const struct subscribers *all = &pubsub->subscribers;
    bool missed = false;
    u32 count = sharded ? subscribers_visit(all, TOPIC_SHARD, channel, deliver_to, &delivery)
                        : subscribers_publish(all, channel, deliver_to, &delivery, &missed);
    pubsub->lost += missed;
    if (missed)
        subscribers_each_channel(all, TOPIC_PATTERN, mark_topic,
                                 &(struct gap){pubsub, channel, UINT64_MAX, TOPIC_PATTERN});
    if (delivery.number != 0)
        lane_subscribers_send(&pubsub->lanes,
                              &(struct kv_message){.channel = *channel,
                                                   .text = whole->text,
                                                   .sharded = sharded,
                                                   .number = delivery.number},
                              delivery.tail);
    shared_bytes_release(delivery.tail);
    return count;
}

u32 pubsub_deliver(struct pubsub *pubsub, const struct kv_argument *channel,
                   const struct kv_argument *message, bool sharded)
{
    if (!pubsub->may_deliver(pubsub->clients))
        return 0;
    return deliver_message(pubsub, &(struct pubsub_message){*channel, *message, sharded}, NULL);
}

static void ignore(void *context, struct subscriber *subscriber, const struct kv_argument *pattern)
{
    (void)context;
    (void)subscriber;
    (void)pattern;
}

u32 pubsub_count(const struct pubsub *pubsub, const struct kv_argument *channel, bool sharded)
{
    bool missed = false;
    return sharded ? subscribers_count(&pubsub->subscribers, TOPIC_SHARD, channel)
                   : subscribers_publish(&pubsub->subscribers, channel, ignore, NULL, &missed);
}

/* ---- to the peers ---- */

void pubsub_encode(const struct pubsub_message *message, struct buffer *to)
{
    u8 head[PUBLICATION_RECORD_HEAD] = {message->sharded};
    store_u32(head + 1, message->channel.size);
    store_u32(head + 5, message->text.size);
    buffer_append(to, head, sizeof(head));
    buffer_append(to, message->channel.data, message->channel.size);
    buffer_append(to, message->text.data, message->text.size);
}

size_t pubsub_decode(const u8 *data, size_t size, struct pubsub_message *message)
{
    if (size < PUBLICATION_RECORD_HEAD)
        return 0;
    const struct kv_argument channel = {data + PUBLICATION_RECORD_HEAD, load_u32(data + 1)};
    u32 text_size = load_u32(data + 5);
    u64 whole = PUBLICATION_RECORD_HEAD + (u64)channel.size + text_size;
    if (whole > size)
        return 0;
    *message =
        (struct pubsub_message){channel, {channel.data + channel.size, text_size}, data[0] != 0};
    return whole;
}

static struct publication *copy_message(const struct kv_argument *channel,
                                        const struct kv_argument *message, bool sharded)
{
    struct block *block = block_create(channel->size + message->size);
    memcpy(block->data, channel->data, channel->size);
    memcpy(block->data + channel->size, message->data, message->size);
    struct publication *publication =
        publication_create((struct span){block, block->data, block->size}, channel->size);
    publication->sharded = sharded;
    return publication;
}

void pubsub_send_to_peers(struct pubsub *pubsub, const struct kv_argument *channel,
                          const struct kv_argument *message, bool sharded)
{
    if (pubsub->send == NULL)
        return;
    struct publication *publication = copy_message(channel, message, sharded);
    pubsub->lost += pubsub->send(pubsub->send_context, publication);
    publication_destroy(publication);
}

bool pubsub_may_publish(struct pubsub *pubsub)
{
    if (!pubsub->has_credit)
        pubsub->has_credit = message_order_bytes(&pubsub->order) <= PAUSE_BYTES &&
                             (pubsub->send == NULL || pubsub->is_congested == NULL ||
                              !pubsub->is_congested(pubsub->send_context));
    return pubsub->has_credit;
}

/* Tells the ring which channels the batch has, and only once for each run of the same channel. */
static void note_channels(struct message_ring *ring, const struct span *batch)
{
    u64 now_ns = clock_monotonic_ns();
    struct pubsub_message message;
    struct pubsub_message noted = {};
    for (size_t at = 0, size = 0; at < batch->size; at += size) {
        size = pubsub_decode(batch->data + at, batch->size - at, &message);
        if (size == 0) {
            message_ring_note_direct_loss(ring, now_ns);
            return;
        }
        if (at > 0 && message.sharded == noted.sharded &&
            kv_argument_equals(&message.channel, &noted.channel))
            continue;
        message_ring_note_direct(ring, &message.channel, message.sharded, now_ns);
        noted = message;
    }
}

/* From here on, the end of this server's batch is treated like a batch from a peer. */
static void hold_own(struct pubsub *pubsub, const struct publication *batch)
{
    u32 size = (u32)pubsub->held_bytes;
    const struct span *all = &batch->bytes;
    struct publication *own =
        publication_create(span_of(all->block, all->data + all->size - size, size), 0);
    own->kind = PUBLICATION_BATCH;
    own->from = pubsub->self;
    own->receipt = batch->receipt;
    own->index = batch->index;
    message_order_put(&pubsub->order, own, clock_monotonic_ns());
    pubsub->held_bytes = 0;
    atomic_store_explicit(&pubsub->has_incoming, true, memory_order_release);
}

void pubsub_flush(struct pubsub *pubsub)
{
    if (pubsub->batch_count == 0)
        return;
    struct block *block = block_create_copy(pubsub->batch.data, (u32)pubsub->batch.size);
    server_id asked[SERVERS_MAX];
    struct publication batch = {.kind = PUBLICATION_BATCH,
                                .bytes = {block, block->data, block->size},
                                .receipt = pubsub->receipts.batch,
                                .index = pubsub->batch_index,
                                .addressees = asked};
    note_channels(&pubsub->lanes.ring, &batch.bytes);
    batch.addressee_count = receipts_end_batch(&pubsub->receipts, asked);
    pubsub->lost += (u64)pubsub->send(pubsub->send_context, &batch) * pubsub->batch_count;
    if (pubsub->held_bytes > 0)
        hold_own(pubsub, &batch);
    block_release(block);
    if (pubsub->batch.capacity > PUSH_CAPACITY_KEPT)
        buffer_deinit(&pubsub->batch);
    buffer_clear(&pubsub->batch);
    pubsub->batch_count = 0;
    pubsub->has_credit = false;
}

u32 pubsub_count_waiting(const struct pubsub *pubsub, const struct pubsub_message *message)
{
    const struct publication batch = {.kind = PUBLICATION_BATCH, .index = pubsub->batch_index};
    if (!pubsub->has_subscribers || !pubsub->sends_batches || pubsub->send == NULL ||
        (pubsub->held_bytes == 0 && message_order_passes(&pubsub->order, &batch)) ||
        !pubsub->may_deliver(pubsub->clients))
        return 0;
    return pubsub_count(pubsub, &message->channel, message->sharded);
}

u32 pubsub_publish(struct pubsub *pubsub, const struct pubsub_message *message, bool is_held)
{
    if (pubsub->sends_batches && pubsub->send != NULL) {
        size_t before = pubsub->batch.size;
        pubsub_encode(message, &pubsub->batch);
        if (is_held || pubsub->held_bytes > 0)
            pubsub->held_bytes += pubsub->batch.size - before;
        pubsub->batch_count++;
        if (pubsub->batch.size >= BATCH_BYTES)
            pubsub_flush(pubsub);
    } else {
        message_ring_note_direct(&pubsub->lanes.ring, &message->channel, message->sharded,
                                 clock_monotonic_ns());
        pubsub_send_to_peers(pubsub, &message->channel, &message->text, message->sharded);
        pubsub->has_credit = false;
    }
    return is_held ? 0
                   : pubsub_deliver(pubsub, &message->channel, &message->text, message->sharded);
}

/* An older server ignores the mark, and finds no subscriber: no pattern matches a shard channel. */
void pubsub_send_control(struct pubsub *pubsub, const struct kv_argument *message)
{
    static const char channel[] = "__mailraft__:counts";
    if (pubsub->send == NULL)
        return;
    struct publication *publication = copy_message(
        &(struct kv_argument){(const u8 *)channel, sizeof(channel) - 1}, message, true);
    publication->counts = true;
    (void)pubsub->send(pubsub->send_context, publication);
    publication_destroy(publication);
}

/* ---- from the peers and the log ---- */

/* The ring comes first: a lane that subscribes meanwhile finds the message there or in the queue.
 */
void pubsub_queue(struct pubsub *pubsub, const struct kv_message *message, bool is_replayed,
                  u64 uncommitted_ns)
{
    if (message->number == 0 && (is_replayed || !pubsub->has_subscribers))
        return;
    struct publication *publication =
        copy_message(&message->channel, &message->text, message->sharded);
    if (message->number != 0)
        message_ring_add(&pubsub->lanes.ring,
                         (struct ring_message){.block = publication->bytes.block,
                                               .uncommitted_ns = uncommitted_ns,
                                               .channel_size = message->channel.size,
                                               .sharded = message->sharded});
    publication->index = message->index;
    publication->number = message->number;
    publication->is_replayed = is_replayed;
    if (pubsub->has_subscribers)
        publications_put(pubsub->incoming, publication);
    else
        publication_destroy(publication);
}

void pubsub_observe(struct pubsub *pubsub, const struct publication *publication)
{
    struct message_ring *ring = &pubsub->lanes.ring;
    if (publication->kind == PUBLICATION_GAP && publication->from != SERVER_NONE)
        message_ring_note_direct_loss(ring, publication->lost_ns);
    if (publication->kind == PUBLICATION_BATCH)
        note_channels(ring, &publication->bytes);
}

bool pubsub_note_applied(struct pubsub *pubsub, u64 index)
{
    pubsub->applied_index = index;
    u64 awaited = pubsub->awaited_index;
    if (awaited == 0 || index < awaited)
        return false;
    atomic_store_explicit(&pubsub->has_incoming, true, memory_order_release);
    return true;
}

static void deliver_received(struct pubsub *pubsub, const struct pubsub_message *message)
{
    if (pubsub->may_receive(pubsub->clients))
        (void)pubsub_deliver(pubsub, &message->channel, &message->text, message->sharded);
    else
        pubsub_note_gap(pubsub, &message->channel, UINT64_MAX);
}

static void take_receipt(struct pubsub *pubsub, server_id from, u64 batch)
{
    receipts_take(&pubsub->receipts, from, batch, clock_monotonic_ns());
    pubsub->has_new_receipts = true;
}

static void send_due_receipt(struct pubsub *pubsub)
{
    const struct publication receipt = {.kind = PUBLICATION_RECEIPT,
                                        .receipt = pubsub->receipt_due,
                                        .addressees = &pubsub->receipt_for,
                                        .addressee_count = 1};
    if (pubsub->receipt_due != 0 && pubsub->receipt_for == pubsub->self)
        take_receipt(pubsub, pubsub->self, pubsub->receipt_due);
    else if (pubsub->receipt_due != 0 && pubsub->send != NULL)
        (void)pubsub->send(pubsub->send_context, &receipt);
    pubsub->receipt_due = 0;
}

static void deliver_batch(struct pubsub *pubsub, const struct publication *publication)
{
    const struct span *batch = &publication->bytes;
    struct pubsub_message message;
    if (publication->from != pubsub->receipt_for)
        send_due_receipt(pubsub);
    for (size_t at = 0, size = 0; pubsub->has_subscribers && at < batch->size; at += size) {
        size = pubsub_decode(batch->data + at, batch->size - at, &message);
        if (size == 0) {
            pubsub_note_gap(pubsub, &(struct kv_argument){0}, UINT64_MAX);
            break;
        }
        if (publication->from == pubsub->self)
            (void)pubsub_deliver(pubsub, &message.channel, &message.text, message.sharded);
        else
            deliver_received(pubsub, &message);
    }
    pubsub->receipt_for = publication->from;
    if (publication->receipt != 0)
        pubsub->receipt_due = publication->receipt;
}

static struct pubsub_message message_of(const struct publication *single)
{
    const struct span *bytes = &single->bytes;
    return (struct pubsub_message){
        {bytes->data, single->channel_size},
        {bytes->data + single->channel_size, bytes->size - single->channel_size},
        single->sharded};
}

static void deliver_numbered(struct pubsub *pubsub, const struct publication *publication)
{
    const struct pubsub_message message = message_of(publication);
    if (pubsub->may_receive(pubsub->clients)) {
        (void)deliver_message(pubsub, &message, publication);
        return;
    }
    lane_subscribers_skip(&pubsub->lanes, publication->number);
    if (!publication->is_replayed)
        pubsub_note_gap(pubsub, &message.channel, UINT64_MAX);
}

/* Consumes a single message or a batch. */
static void deliver(struct pubsub *pubsub, struct publication *publication)
{
    const struct pubsub_message message = message_of(publication);
    if (publication->kind == PUBLICATION_BATCH)
        deliver_batch(pubsub, publication);
    else if (publication->number != 0)
        deliver_numbered(pubsub, publication);
    else
        deliver_received(pubsub, &message);
    publication_destroy(publication);
}

/* Consumes the publication. Returns whether it is the signal. */
static bool receive_one(struct pubsub *pubsub, struct publication *publication,
                        const char *signal_channel, u64 now_ns)
{
    if (publication->kind == PUBLICATION_GAP) {
        pubsub_note_gap(pubsub, &(struct kv_argument){0}, publication->lost_ns);
        publication_destroy(publication);
        return false;
    }
    const struct pubsub_message message = message_of(publication);
    bool is_signal = publication->kind == PUBLICATION_SINGLE && !publication->counts &&
                     publication->number == 0 && message.text.size == 0 &&
                     kv_word_is(&message.channel, signal_channel);
    if (publication->kind == PUBLICATION_RECEIPT) {
        take_receipt(pubsub, publication->from, publication->receipt);
    } else if (publication->counts) {
        pubsub->take_control(pubsub->clients, &message.text);
    } else if (!is_signal) {
        if (!pubsub->has_subscribers) /* no client can see the order */
            publication->index = 0;
        if (message_order_passes(&pubsub->order, publication))
            deliver(pubsub, publication);
        else
            message_order_put(&pubsub->order, publication, now_ns);
        return false;
    }
    publication_destroy(publication);
    return is_signal;
}

/* Consumes the list. */
static bool receive_list(struct pubsub *pubsub, struct publication *first,
                         const char *signal_channel, u64 now_ns)
{
    bool signalled = false;
    while (first != NULL) {
        struct publication *publication = first;
        first = publication->next;
        signalled |= receive_one(pubsub, publication, signal_channel, now_ns);
    }
    send_due_receipt(pubsub);
    return signalled;
}

/* Delivers the held messages that are due, until `end_ns`. Returns whether more may be. */
static bool release_held(struct pubsub *pubsub, u64 timeout_ns, u64 end_ns)
{
    struct message_order *order = &pubsub->order;
    bool has_time = true;
    for (u64 now_ns = clock_monotonic_ns(); has_time; has_time = now_ns < end_ns) {
        struct publication *next = message_order_take(order, now_ns, timeout_ns);
        if (next == NULL)
            break;
        deliver(pubsub, next);
        now_ns = clock_monotonic_ns();
    }
    send_due_receipt(pubsub);
    const struct publication *first = message_order_first(order);
    /* Stored before the load, so that either this thread or the server's sees the other's index. */
    pubsub->awaited_index = first != NULL ? first->index : 0;
    return !has_time || (first != NULL && first->index <= pubsub->applied_index);
}

/* Without a pause, the peers' readers would block on the full queue, and delay Raft's messages. */
static void pace_peers(struct pubsub *pubsub, u64 left_bytes, u64 now_ns)
{
    bool is_paused = pubsub->paused_ns != 0;
    bool pauses = left_bytes > (is_paused ? PAUSE_BYTES / 2 : PAUSE_BYTES);
    bool is_due = pauses ? now_ns - pubsub->paused_ns > PUBLICATION_PAUSE_NS / 8 : is_paused;
    if (!is_due || !pubsub->sends_batches || pubsub->send == NULL)
        return;
    pubsub->paused_ns = pauses ? now_ns : 0;
    (void)pubsub->send(
        pubsub->send_context,
        &(struct publication){.kind = pauses ? PUBLICATION_PAUSE : PUBLICATION_RESUME});
}

bool pubsub_receive(struct pubsub *pubsub, const char *signal_channel, bool takes_all,
                    struct pubsub_progress progress)
{
    atomic_store_explicit(&pubsub->has_incoming, false, memory_order_release);
    struct message_order *order = &pubsub->order;
    u64 applied_index = pubsub->applied_index; /* its messages are in the queue by now */
    bool signalled = false;
    u64 now_ns = clock_monotonic_ns();
    u64 end_ns = takes_all ? UINT64_MAX : now_ns + SLICE_NS;
    u64 left_bytes = 0;
    do {
        struct publication *first = publications_take_some(
            pubsub->incoming, takes_all ? UINT64_MAX : BATCH_BYTES, &left_bytes);
        pace_peers(pubsub, left_bytes + message_order_bytes(order), now_ns);
        /* Taken second, so that no message overtakes the counts that were sent before it. */
        if (!takes_all)
            (void)receive_list(pubsub, publications_take_control(pubsub->incoming), signal_channel,
                               now_ns);
        signalled |= receive_list(pubsub, first, signal_channel, now_ns);
        now_ns = clock_monotonic_ns();
    } while (left_bytes > 0 && now_ns < end_ns);
    if (left_bytes == 0)
        order->settled_index = u64_min(applied_index, progress.notified_index);
    bool has_more = left_bytes > 0 || takes_all;
    if (message_order_bytes(order) > 0) {
        has_more |= release_held(pubsub, progress.timeout_ns, end_ns);
        pace_peers(pubsub, left_bytes + message_order_bytes(order), now_ns);
    }
    if (has_more)
        atomic_store_explicit(&pubsub->has_incoming, true, memory_order_release);
    return signalled;
}
