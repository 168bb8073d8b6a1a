/* queue.c - see queue.h. */
#include "tools/lib/gateway/queue.h"

#include "common/memory.h"

constexpr size_t CAPACITY_MIN = 128;
constexpr size_t SHRINK_MIN = 4 * KIB;

static void move_down(struct gate_queue *queue)
{
    if (queue->head > 0)
        memmove(queue->memory, gate_queue_front(queue), queue->size);
    queue->head = 0;
}

static void resize(struct gate_queue *queue, size_t capacity, u64 *account)
{
    queue->memory = memory_resize(queue->memory, capacity);
    *account = *account - queue->capacity + capacity;
    queue->capacity = capacity;
}

void gate_queue_grow(struct gate_queue *queue, size_t more, u64 *account)
{
    /* A quarter stays free, so that the cost of moving is linear in the bytes appended. */
    size_t needed = queue->size + queue->size / 4 + more;
    move_down(queue);
    if (needed > queue->capacity)
        resize(queue, u64_max(needed + queue->size / 4, CAPACITY_MIN), account);
}

void gate_queue_trim(struct gate_queue *queue, u64 *account)
{
    if (queue->size == 0) {
        gate_queue_deinit(queue, account);
    } else if (queue->capacity > SHRINK_MIN && queue->size < queue->capacity / 2) {
        move_down(queue);
        resize(queue, queue->size, account);
    }
}

void gate_queue_deinit(struct gate_queue *queue, u64 *account)
{
    *account -= queue->capacity;
    memory_free(queue->memory);
    *queue = (struct gate_queue){};
}
