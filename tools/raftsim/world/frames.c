/* frames.c - frames, and lists of them: what is held back, or waits for room. */
#include <string.h>

#include "server/peers/codec.h"
#include "tools/raftsim/world/inside.h"

enum { FIELDS_SIZE = offsetof(struct message, span_count) };

struct frame *frame_encode(struct link *link, const struct message *message)
{
    struct frame_head head;
    bool serialized = !link->cluster->config.skip_protobuf || link->corrupt_ppm != 0;
    if (serialized)
        message_encode(message, &head);
    u32 at = serialized ? head.size : FIELDS_SIZE;
    u32 size = at + (u32)message_payload_size(message);
    struct frame *frame = sim_alloc(sizeof(*frame) + size);
    *frame = (struct frame){.link = link,
                            .epoch = link->epoch,
                            .number = ++link->cluster->next_frame,
                            .sent_ns = link->cluster->world.now_ns,
                            .call = message->call,
                            .kind = message->kind,
                            .serialized = serialized,
                            .size = size};
    if (message->kind == MESSAGE_APPEND_ENTRIES)
        frame->entries = message->as.append_request.count;
    if (serialized)
        memcpy(frame->bytes, head.bytes, head.size);
    else
        memcpy(frame->bytes, message, FIELDS_SIZE);
    for (u32 i = 0; i < message->span_count; i++) {
        memcpy(frame->bytes + at, message->spans[i].data, message->spans[i].size);
        at += message->spans[i].size;
    }
    return frame;
}

enum error_code frame_decode(const struct frame *frame, struct message *message,
                             struct error *error)
{
    if (!frame->serialized) {
        memcpy(message, frame->bytes, FIELDS_SIZE);
        return message_loop_back(message, frame->bytes + FIELDS_SIZE, frame->size - FIELDS_SIZE,
                                 error);
    }
    struct block *block = block_create_copy(frame->bytes, frame->size);
    enum error_code code = message_decode(block, frame->size, message, error);
    block_release(block);
    return code;
}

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
