/* publication.c - what clients publish, to bytes and back, and its way to the peers: see codec.h
 * and peers.h. */
#include <pb_decode.h>
#include <pb_encode.h>

#include "raft.pb.h"
#include "server/peers/frame.h"
#include "server/peers/peer.h"

_Static_assert(mailraft_Publication_size + PAYLOAD_MARK_MAX <= FRAME_HEADER_MAX,
               "the head of a publication fits into a frame_head");

void publication_encode(const struct publication *publication, struct frame_head *head)
{
    mailraft_Publication wire = {.channel_size = publication->channel_size,
                                 .sharded = publication->sharded,
                                 .counts = publication->counts};
    u8 *to = head->bytes + FRAME_PREFIX_SIZE;
    pb_ostream_t stream = pb_ostream_from_buffer(to, FRAME_HEADER_MAX);
    bool encoded = pb_encode(&stream, mailraft_Publication_fields, &wire);
    ASSERT(encoded);
    u32 mark_size = frame_payload_mark(publication->bytes.size, to + stream.bytes_written);
    frame_close(head, FRAME_PUBLICATION, FRAME_VERSION, stream.bytes_written + mark_size,
                &publication->bytes, 1, publication->bytes.size);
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
    mailraft_Publication wire = mailraft_Publication_init_zero;
    pb_istream_t stream = pb_istream_from_buffer(parts.head, head_size);
    if (!pb_decode(&stream, mailraft_Publication_fields, &wire))
        return error_set(error, ERROR_FORMAT, "publication that cannot be decoded: %s",
                         PB_GET_ERROR(&stream));
    if (wire.channel_size > parts.payload_size)
        return error_set(error, ERROR_FORMAT, "publication with a channel longer than itself");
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
    return ERROR_NONE;
}

u32 peers_publish(void *context, const struct publication *publication)
{
    struct peers *peers = context;
    u32 lost = 0;
    u32 count = atomic_load_explicit(&peers->count, memory_order_acquire);
    if (count == 0)
        return 0;
    struct frame_head head;
    publication_encode(publication, &head);
    for (u32 i = 0; i < count; i++)
        lost += !peer_publish(peers->peer[i], &head, &publication->bytes);
    return lost;
}
