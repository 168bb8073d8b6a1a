/* reply_chunks.h - carries a large FORWARD_REPLY in several messages.
 *
 * The leader splits the replies to reads, so their size is not limited by that of a frame, and
 * heartbeats and entries can overtake them (peers/send.c). A follower computes a large reply to a
 * write itself, from its log. The chunks of one reply are sent consecutively.
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_REPLY_CHUNKS_H
#define MAILRAFT_REPLICA_REPLY_CHUNKS_H

#include "server/rules/outbox.h"

enum { REPLY_CHUNK_BYTES = 1024 * 1024 };

/* Stages a reply that has one span, in chunks if it is larger than `chunk_bytes`. Consumes the
 * span. */
void reply_chunks_stage(struct message *reply, u32 chunk_bytes, struct outbox *outbox);

/* The reply that is arriving. All zeros: none is. */
struct reply_assembly {
    struct block *block; /* of the whole reply's size */
    u64 call;
    u32 first; /* as in struct forward_reply */
    u32 received;
    u64 began_ns;
};

/* Adds a chunk. Returns true and fills `whole`, which the caller releases, once the reply is
 * complete. If a chunk is missing, `whole` has no span, so that the reads are sent again. */
WARN_UNUSED bool reply_assembly_add(struct reply_assembly *assembly, const struct message *chunk,
                                    u64 now_ns, struct message *whole);

void reply_assembly_clear(struct reply_assembly *assembly);

#endif
