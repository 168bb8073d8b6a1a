/* reply_chunks.c - see reply_chunks.h. */
#include "server/replica/commands/reply_chunks.h"

#include <string.h>

static void copy_head(struct message *to, const struct message *from)
{
    memcpy(to, from, offsetof(struct message, spans));
    to->span_count = 0;
}

void reply_chunks_stage(struct message *reply, u32 chunk_bytes, struct outbox *outbox)
{
    const struct span *all = &reply->spans[0];
    if (all->size <= chunk_bytes) {
        outbox_put_early(outbox, reply);
        return;
    }
    for (u32 offset = 0; offset < all->size;) {
        u32 size = (u32)u64_min(chunk_bytes, all->size - offset);
        struct message chunk;
        copy_head(&chunk, reply);
        chunk.as.forward_reply.chunked_size = all->size;
        chunk.as.forward_reply.chunk_offset = offset;
        chunk.spans[chunk.span_count++] = span_of(all->block, all->data + offset, size);
        outbox_put_early(outbox, &chunk);
        offset += size;
    }
    message_release(reply);
}

void reply_assembly_clear(struct reply_assembly *assembly)
{
    if (assembly->block != NULL)
        block_release(assembly->block);
    *assembly = (struct reply_assembly){0};
}

static bool belongs(const struct reply_assembly *assembly, const struct message *chunk)
{
    return assembly->block != NULL && assembly->call == chunk->call &&
           assembly->first == chunk->as.forward_reply.first &&
           assembly->block->size == chunk->as.forward_reply.chunked_size;
}

bool reply_assembly_add(struct reply_assembly *assembly, const struct message *chunk, u64 now_ns,
                        struct message *whole)
{
    const struct forward_reply *head = &chunk->as.forward_reply;
    const struct span *bytes = &chunk->spans[0];
    if (head->chunk_offset == 0 && !belongs(assembly, chunk)) {
        reply_assembly_clear(assembly);
        *assembly = (struct reply_assembly){.block = block_create(head->chunked_size),
                                            .call = chunk->call,
                                            .first = head->first,
                                            .began_ns = now_ns};
    }
    copy_head(whole, chunk);
    if (!belongs(assembly, chunk))
        return true;
    if (head->chunk_offset < assembly->received)
        return false; /* a duplicate */
    if (head->chunk_offset == assembly->received) {
        struct block *block = assembly->block;
        memcpy(block->data + assembly->received, bytes->data, bytes->size);
        assembly->received += bytes->size;
        if (assembly->received < block->size)
            return false;
        whole->spans[whole->span_count++] = span_of(block, block->data, block->size);
    }
    reply_assembly_clear(assembly);
    return true;
}
