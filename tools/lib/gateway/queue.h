/* queue.h - a queue of bytes in one piece of memory, whose capacity is charged to an account. */
#ifndef MAILRAFT_GATEWAY_QUEUE_H
#define MAILRAFT_GATEWAY_QUEUE_H

#include "common/bytes.h"

/* All 0: empty. */
struct gate_queue {
    u8 *memory;
    size_t head; /* bytes before the first one that is queued */
    size_t size;
    size_t capacity;
};

/* Makes `more` bytes of space after the queued ones. */
void gate_queue_grow(struct gate_queue *queue, size_t more, u64 *account);
/* Frees the memory of an empty queue, and shrinks a mostly empty one. */
void gate_queue_trim(struct gate_queue *queue, u64 *account);
void gate_queue_deinit(struct gate_queue *queue, u64 *account);

static inline size_t gate_queue_space(const struct gate_queue *queue)
{
    return queue->capacity - queue->head - queue->size;
}

static inline u8 *gate_queue_front(const struct gate_queue *queue)
{
    return queue->memory + queue->head;
}

static inline void gate_queue_append(struct gate_queue *queue, const void *bytes, size_t size,
                                     u64 *account)
{
    if (size == 0)
        return;
    if (gate_queue_space(queue) < size)
        gate_queue_grow(queue, size, account);
    memcpy(gate_queue_front(queue) + queue->size, bytes, size);
    queue->size += size;
}

static inline void gate_queue_drop(struct gate_queue *queue, size_t size)
{
    ASSERT(size <= queue->size);
    queue->size -= size;
    queue->head = queue->size == 0 ? 0 : queue->head + size;
}

#endif
