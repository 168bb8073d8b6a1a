/* bytes.c - counted blocks and growing buffers. */
#include "common/bytes.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/memory.h"

/* ---- blocks ---- */

struct block *block_create(u32 size)
{
    struct block *block = memory_alloc(sizeof(*block) + size);
    atomic_init(&block->references, 1);
    block->size = size;
    return block;
}

struct block *block_create_copy(const void *data, u32 size)
{
    struct block *block = block_create(size);
    if (size > 0)
        memcpy(block->data, data, size);
    return block;
}

struct block *block_hold(struct block *block)
{
    /* Relaxed is enough: whoever holds on already has a reference, so nobody can be freeing. */
    u32 before = atomic_fetch_add_explicit(&block->references, 1, memory_order_relaxed);
    ASSERT(before > 0 && before < UINT32_MAX);
    return block;
}

void block_release(struct block *block)
{
    if (block != NULL)
        block_release_many(block, 1);
}

void block_release_many(struct block *block, u32 count)
{
    /* Release what this owner did to the bytes, and acquire what the others did, before freeing. */
    u32 before = atomic_fetch_sub_explicit(&block->references, count, memory_order_acq_rel);
    ASSERT(before >= count);
    if (before == count)
        memory_free(block);
}

/* ---- spans ---- */

struct span span_of(struct block *block, const u8 *data, u32 size)
{
    if (block == NULL) {
        ASSERT(size == 0);
        return (struct span){.block = NULL, .data = data, .size = 0};
    }
    ASSERT(data >= block->data && data <= block->data + block->size);
    ASSERT(size <= (size_t)(block->data + block->size - data));
    return (struct span){.block = block_hold(block), .data = data, .size = size};
}

void span_release(struct span *span)
{
    block_release(span->block);
    *span = (struct span){.block = NULL, .data = NULL, .size = 0};
}

/* ---- chunks ---- */

enum {
    CHUNK_OWN_PART = 8,     /* of a block: a larger piece has one of its own */
    CHUNK_REFERENCES = 4096 /* made at a time */
};

static struct span whole_block(u32 size, u8 **bytes)
{
    struct block *block = block_create(size);
    *bytes = block->data;
    return (struct span){block, block->data, size};
}

struct span chunk_take(struct chunk *chunk, u32 size, u32 block_size, u8 **bytes)
{
    if (size > block_size / CHUNK_OWN_PART)
        return whole_block(size, bytes);
    if (chunk->block == NULL || chunk->block->size - chunk->used < size) {
        chunk_deinit(chunk);
        chunk->block = block_create(block_size);
        chunk->references = 1;
    }
    if (chunk->references == 1) {
        atomic_fetch_add_explicit(&chunk->block->references, CHUNK_REFERENCES,
                                  memory_order_relaxed);
        chunk->references += CHUNK_REFERENCES;
    }
    *bytes = chunk->block->data + chunk->used;
    chunk->used += size;
    chunk->references--;
    return (struct span){chunk->block, *bytes, size};
}

void chunk_deinit(struct chunk *chunk)
{
    if (chunk->block != NULL)
        block_release_many(chunk->block, chunk->references);
    *chunk = (struct chunk){0};
}

/* ---- buffers ---- */

enum { BUFFER_CAPACITY_MIN = 64 };

void buffer_init(struct buffer *buffer)
{
    *buffer = (struct buffer){.data = NULL, .size = 0, .capacity = 0};
}

void buffer_deinit(struct buffer *buffer)
{
    memory_free(buffer->data);
    buffer_init(buffer);
}

u8 *buffer_reserve(struct buffer *buffer, size_t more)
{
    ASSERT(more <= SIZE_MAX / 4 && buffer->size <= SIZE_MAX / 4);
    size_t needed = buffer->size + more;
    if (buffer->data == NULL || needed > buffer->capacity) {
        /* Doubling keeps a long row of small appends linear. A large buffer grows by less, because
         * an rlimit counts its unused part. */
        size_t capacity =
            buffer->capacity + buffer->capacity / (buffer->capacity < 32 * MIB ? 1 : 8);
        if (capacity < BUFFER_CAPACITY_MIN)
            capacity = BUFFER_CAPACITY_MIN;
        if (capacity < needed)
            capacity = needed;
        buffer->data = memory_resize(buffer->data, capacity);
        buffer->capacity = capacity;
    }
    return buffer->data + buffer->size;
}

void buffer_append(struct buffer *buffer, const void *data, size_t size)
{
    u8 *to = buffer_reserve(buffer, size);
    if (size > 0)
        memcpy(to, data, size);
    buffer->size += size;
}

void buffer_append_string(struct buffer *buffer, const char *text)
{
    buffer_append(buffer, text, strlen(text));
}

void buffer_append_format(struct buffer *buffer, const char *format, ...)
{
    /* Most lines fit the first time; the others say how much they need. The NUL that vsnprintf
     * writes lies behind the used bytes and is not counted. */
    size_t room = BUFFER_CAPACITY_MIN;
    for (;;) {
        u8 *to = buffer_reserve(buffer, room);
        va_list arguments;
        va_start(arguments, format);
        int size = vsnprintf((char *)to, room, format, arguments);
        va_end(arguments);
        ASSERT(size >= 0);
        if ((size_t)size < room) {
            buffer->size += (size_t)size;
            return;
        }
        room = (size_t)size + 1;
    }
}

void buffer_drop_front(struct buffer *buffer, size_t count)
{
    ASSERT(count <= buffer->size);
    if (count == 0)
        return;
    buffer->size -= count;
    memmove(buffer->data, buffer->data + count, buffer->size);
}
