/* frame.h - private to codec.c and hello.c: what is around a message on the wire. */
#ifndef MAILRAFT_PEERS_FRAME_H
#define MAILRAFT_PEERS_FRAME_H

#include "server/peers/codec.h"

/* A frame that has passed frame_open. */
struct frame_parts {
    const u8 *head;
    u32 head_size;
    const u8 *payload;
    u32 payload_size;
};

enum {
    PAYLOAD_TAG = 15 << 3 | 2, /* one byte, 0x7a: field 15, with a length */
    PAYLOAD_MARK_MAX = 1 + 5   /* the tag, and a u32 as varint */
};

/* What precedes the payload's bytes when it is the last field of a message. Returns its size, 0 for
 * no payload. */
u32 frame_payload_mark(u32 payload_size, u8 *mark);

/* Whether the head ends with that. Sets the size of what is before it. */
bool frame_announces_payload(const struct frame_parts *parts, u32 *size);

struct frame_payload {
    const struct span *spans;
    u32 span_count;
    u64 size;
    bool is_records; /* each span holds whole records (rules/entry.h) */
};

/* Fills in the prefix of a frame of that version, whose message has `head_size` bytes before its
 * payload. */
void frame_close(struct frame_head *head, enum frame_type type, u32 version, size_t head_size,
                 const struct frame_payload *payload);

/* Checks all of a frame but the message in it. Errors: ERROR_FORMAT. */
WARN_UNUSED enum error_code frame_open(const u8 *frame, u32 size, enum frame_type wanted,
                                       struct frame_parts *parts, struct error *error);

#endif
