/* frames.c - frames, and lists of them: what is held back, or waits for room. */
#include <string.h>

#include "tools/raftsim/sim/inside.h"

void frames_put(struct frame_list *list, struct frame *frame)
{
    frame->next = NULL;
    if (list->last != NULL)
        list->last->next = frame;
    else
        list->first = frame;
    list->last = frame;
    list->count++;
    list->bytes += frame->size;
}

struct frame *frames_take(struct frame_list *list)
{
    struct frame *frame = list->first;
    if (frame == NULL)
        return NULL;
    list->first = frame->next;
    if (list->first == NULL)
        list->last = NULL;
    list->count--;
    list->bytes -= frame->size;
    return frame;
}

void frames_clear(struct frame_list *list)
{
    struct frame *frame;
    while ((frame = frames_take(list)) != NULL)
        sim_free(frame);
}

void frame_corrupt(struct rng *rng, struct frame *frame)
{
    u64 first = rng_range(rng, 0, (u64)frame->size * 8 - 1);
    u64 bits = rng_range(rng, 1, 3);
    for (u64 i = 0; i < bits; i++) { /* all of them different */
        u64 bit = (first + i * 13) % ((u64)frame->size * 8);
        frame->bytes[bit / 8] = (u8)(frame->bytes[bit / 8] ^ (1u << bit % 8));
    }
    frame->corrupted = true;
}

struct frame *frame_copy(const struct frame *frame)
{
    struct frame *copy = sim_alloc(sizeof(*copy) + frame->size);
    memcpy(copy, frame, sizeof(*copy) + frame->size);
    return copy;
}
