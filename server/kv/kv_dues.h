/* kv_dues.h - which keys end by themselves, and which of them is next.
 *
 * A heap: the first is the one with the earliest due time, and of several with the same the one
 * whose key is the smallest. So keys end in the same order on every server, however each of them
 * came to its state.
 *
 * It knows items by their keys and due times, tells each where it stands (kv_life.place), and owns
 * none. What it costs does not grow with what is in it, but for its depth: it has no array that
 * would ever be copied.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_DUES_H
#define MAILRAFT_MACHINE_KV_DUES_H

#include "common/types.h"

struct kv_item;

struct kv_due {
    u64 due_ms; /* the item's: so most comparisons look at no item */
    struct kv_item *item;
};

/* All zeros: empty. */
struct kv_dues {
    struct kv_due **chunks; /* of KV_DUES_CHUNK each */
    u32 chunk_count;
    u32 chunks_capacity;
    u32 count;
};

enum { KV_DUES_CHUNK = 4096 };

/* Puts in an item, which has a due time. */
void kv_dues_add(struct kv_dues *dues, struct kv_item *item);
/* At this place there is `item` now: the same one with another due time, or another one. */
void kv_dues_change(struct kv_dues *dues, u32 place, struct kv_item *item);
/* Takes out what is at this place. */
void kv_dues_remove(struct kv_dues *dues, u32 place);
/* The one that ends next; NULL: there is none. */
struct kv_item *kv_dues_first(const struct kv_dues *dues);
/* The item at a place below `count`. */
struct kv_item *kv_dues_at(const struct kv_dues *dues, u32 place);

/* Frees a bounded piece of its memory, when it is not used any more. false: nothing is left. */
bool kv_dues_free(struct kv_dues *dues);

#endif
