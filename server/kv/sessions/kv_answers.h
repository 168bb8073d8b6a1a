/* kv_answers.h - what the newest writes of one client's session were answered. Private to this
 * room.
 *
 * They stand one behind the other in one piece of memory, by rising serial, in the form that they
 * have in a snapshot, too. Nearly always a new one goes behind the last, and the first are
 * forgotten.
 *
 * A record, little-endian: u64 serial, u32 size, and so many bytes, one value (common/value.h).
 * With the top bit of the size set there are none: the answer was too large to be kept.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_ANSWERS_H
#define MAILRAFT_MACHINE_KV_ANSWERS_H

#include "common/bytes.h"

/* These bounds decide which writes are executed: another value needs a feature level of its own. */
enum {
    /* A larger answer is not kept. */
    KV_ANSWER_BYTES_MAX = 64 * 1024,
    /* What an answer counts besides its bytes; and an error instead of them, since the texts may
     * differ between the servers' versions, while all have to forget the same. */
    KV_ANSWER_COST = 64,
    KV_ANSWER_ERROR_COST = 256
};

struct kv_answers {
    u8 *data;     /* NULL: capacity is 0 */
    u32 begin;    /* of the first record */
    u32 end;      /* of the last */
    u32 capacity; /* bytes in data */
    u32 count;
    u32 cost; /* what all of them count */
    u64 last; /* the highest serial; 0: there are none */
};

struct kv_answer {
    u64 serial;
    const u8 *data; /* borrowed until the answers' next change */
    u32 size;
    bool is_missing; /* it was too large */
};

/* All zeros: none. */
void kv_answers_deinit(struct kv_answers *answers);
/* Whether this serial is among them. */
bool kv_answers_find(const struct kv_answers *answers, u64 serial, struct kv_answer *answer);
/* The one with the lowest serial; there must be one. */
struct kv_answer kv_answers_first(const struct kv_answers *answers);
void kv_answers_forget_first(struct kv_answers *answers);
/* Adds the answer to a serial that is not among them, and returns what it is now. */
struct kv_answer kv_answers_keep(struct kv_answers *answers, u64 serial, const void *data,
                                 size_t size);

/* What it counts against the bounds. */
u32 kv_answer_cost(const struct kv_answer *answer);
bool kv_answer_is_error(const struct kv_answer *answer);

/* Adds the record that begins at `data`, and is behind all that are there and above this serial.
 * Returns its size; 0: there is no such record. */
WARN_UNUSED size_t kv_answers_restore(struct kv_answers *answers, u64 above, const u8 *data,
                                      size_t size, struct kv_answer *answer);

#endif
