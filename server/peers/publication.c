/* publication.c - what clients publish, to bytes and back, and its way to the peers: see codec.h
 * and peers.h. */
#include "common/clock.h"
#include "raft.pb.h"
#include "server/peers/frame.h"
#include "server/peers/message_fields.h"
#include "server/peers/peer.h"

/* Publishers wait beyond this. Raft's messages share the queue, so it must stay short. */
enum { CONGESTED_BYTES = 512 * 1024, CONGESTED_QUEUE_PART = 8 };

static_assert(mailraft_Publication_size + PAYLOAD_MARK_MAX <= FRAME_HEADER_MAX,
              "the head of a publication fits into a frame_head");

void publication_encode(const struct publication *publication, struct frame_head *head)
{
    mailraft_Publication wire = {.channel_size = publication->channel_size,
                                 .sharded = publication->sharded,
                                 .counts = publication->counts,
                                 .kind = publication->kind,
                                 .stream = publication->stream,
                                 .sequence = publication->sequence,
                                 .age_ns = publication->age_ns,
                                 .receipt = publication->receipt,
                                 .index = publication->index};
    u8 *to = head->bytes + FRAME_PREFIX_SIZE;
    size_t fields_size = publication_fields_encode(&wire, to);
    u32 mark_size = frame_payload_mark(publication->bytes.size, to + fields_size);
    const struct frame_payload payload = {
        .spans = &publication->bytes, .span_count = 1, .size = publication->bytes.size};
    frame_close(head, FRAME_PUBLICATION, FRAME_VERSION, fields_size + mark_size, &payload);
}

enum error_code publication_decode(struct block *block, const u8 *frame, u32 size,
                                   struct publication **publication, struct error *error)
{
    struct frame_parts parts;
    enum error_code code = frame_open(frame, size, FRAME_PUBLICATION, &parts, error);
    if (code != ERROR_NONE)
        return code;
    u32 head_size;
    if (!frame_announces_payload(&parts, &head_size))
        return error_set(error, ERROR_FORMAT,
                         "publication whose header does not match its payload");
    mailraft_Publication wire;
    const char *why = publication_fields_decode(parts.head, head_size, &wire);
    if (why != NULL)
        return error_set(error, ERROR_FORMAT, "publication that cannot be decoded: %s", why);
    if (wire.channel_size > parts.payload_size)
        return error_set(error, ERROR_FORMAT, "publication with a channel longer than itself");
    if (wire.kind >= PUBLICATION_GAP)
        return error_set(error, ERROR_FORMAT, "publication of unknown kind %u", wire.kind);
    struct span bytes;
    if (block != NULL) {
        bytes = span_of(block, parts.payload, parts.payload_size);
    } else {
        struct block *copy = block_create_copy(parts.payload, parts.payload_size);
        bytes = (struct span){copy, copy->data, copy->size};
    }
    *publication = publication_create(bytes, wire.channel_size);
    (*publication)->sharded = wire.sharded;
    (*publication)->counts = wire.counts;
    (*publication)->kind = (u8)wire.kind;
    (*publication)->stream = wire.stream;
    (*publication)->sequence = wire.sequence;
    (*publication)->age_ns = wire.age_ns;
    (*publication)->receipt = wire.receipt;
    (*publication)->index = wire.kind == PUBLICATION_BATCH ? wire.index : 0;
    return ERROR_NONE;
}

struct publication peer_next_batch_locked(struct peer *peer)
{
    struct peer_stream *stream = &peer->stream;
    if (stream->id == 0)
        stream->id = clock_wall_ns() | 1;
    return (struct publication){.kind = PUBLICATION_BATCH,
                                .stream = stream->id,
                                .sequence = stream->batches,
                                .age_ns = clock_monotonic_ns() - stream->last_ns};
}

/* Numbers a batch, and sends it. Returns false if the peer has no space. */
static bool publish_to(struct peer *peer, struct publication *publication)
{
    if (publication->kind == PUBLICATION_BATCH) {
        mutex_lock(&peer->lock);
        const struct publication next = peer_next_batch_locked(peer);
        mutex_unlock(&peer->lock);
        publication->stream = next.stream;
        publication->sequence = next.sequence;
        publication->age_ns = next.age_ns;
    }
    struct frame_head head;
    publication_encode(publication, &head);
    return peer_publish(peer, &head, publication);
}

/* The peers that are asked for a receipt come first, because a client waits for them. */
u32 peers_publish(void *context, const struct publication *publication)
{
    struct peers *peers = context;
    u32 lost = 0;
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 pass = 0; pass < 2; pass++) {
        for (u32 i = 0; i < count; i++) {
            struct publication copy;
            if (publication_address(publication, peers->peer[i]->id, &copy) &&
                (copy.receipt != 0) == (pass == 0))
                lost += !publish_to(peers->peer[i], &copy);
        }
    }
    return lost;
}

static bool is_congested_locked(struct peer *peer, u64 now_ns)
{
    struct peer_stream *stream = &peer->stream;
    bool is_long =
        stream->queued_bytes >
        u64_min(CONGESTED_BYTES, peer->peers->options.queue_bytes_max / CONGESTED_QUEUE_PART);
    if (!is_long || stream->progress_bytes != peer->bytes_sent) {
        stream->progress_bytes = peer->bytes_sent;
        stream->progress_ns = now_ns;
    }
    return now_ns < stream->paused_until_ns ||
           (is_long && now_ns < stream->progress_ns + PUBLICATION_PAUSE_NS);
}

bool peers_are_congested(void *context)
{
    struct peers *peers = context;
    u64 now_ns = clock_monotonic_ns();
    bool any = false;
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    for (u32 i = 0; i < count; i++) {
        mutex_lock(&peers->peer[i]->lock);
        any |= is_congested_locked(peers->peer[i], now_ns);
        mutex_unlock(&peers->peer[i]->lock);
    }
    return any;
}

/* Returns whether the publication has messages or a receipt to deliver. Sets `*is_after_gap`. */
static bool follow_stream(struct peer_stream *stream, const struct publication *publication,
                          bool *is_after_gap)
{
    if (publication->kind == PUBLICATION_SINGLE || publication->kind == PUBLICATION_RECEIPT)
        return true;
    if (publication->kind != PUBLICATION_BATCH) {
        stream->paused_until_ns = publication->kind == PUBLICATION_PAUSE
                                      ? clock_monotonic_ns() + PUBLICATION_PAUSE_NS
                                      : 0;
        return false;
    }
    u64 expected = stream->incoming_id == publication->stream ? stream->incoming_batches : 0;
    if (publication->sequence < expected) /* it was overtaken, and has counted as lost */
        return false;
    *is_after_gap = publication->sequence > expected;
    stream->incoming_id = publication->stream;
    stream->incoming_batches = publication->sequence + (publication->bytes.size > 0);
    return publication->bytes.size > 0;
}

void peer_take_publication(struct peer *peer, struct publication *publication)
{
    struct publications *publications = peer->peers->options.publications;
    bool is_after_gap = false;
    publication->from = peer->id;
    mutex_lock(&peer->lock);
    bool delivers = publications != NULL && peer->member &&
                    follow_stream(&peer->stream, publication, &is_after_gap);
    mutex_unlock(&peer->lock);
    if (is_after_gap) {
        u64 now_ns = clock_monotonic_ns();
        struct publication *gap =
            publication_create_gap(now_ns - u64_min(now_ns, publication->age_ns));
        gap->from = peer->id;
        publications_put(publications, gap);
    }
    if (delivers)
        publications_put(publications, publication);
    else
        publication_destroy(publication);
}
