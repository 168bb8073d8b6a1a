/* kv_bound.h - the keys that end with one client's session. Private to this room.
 *
 * They stand in the order of their keys, which is that in which they end, on every server the same.
 * It owns no item.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_BOUND_H
#define MAILRAFT_MACHINE_KV_BOUND_H

#include "common/types.h"

struct kv_item;

/* Of one session, which all end with one entry. Another value needs a feature level of its own. */
enum { KV_BOUND_KEYS_MAX = 256 };

/* All zeros: none. */
struct kv_bound {
    struct kv_item **items; /* by rising key */
    u32 count;
    u32 capacity;
};

void kv_bound_deinit(struct kv_bound *bound);
/* Puts in an item, in the place of the one with its key if there is one. */
void kv_bound_put(struct kv_bound *bound, struct kv_item *item);
/* Takes out the item with the key of this one, which must be there. */
void kv_bound_remove(struct kv_bound *bound, const struct kv_item *item);

#endif
