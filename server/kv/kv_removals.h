/* kv_removals.h - which keys were removed, and by which entry.
 *
 * WATCH needs this to notice that a missing key was created and removed again. The most recent
 * removals are recorded by the hash of their name. An older one, and any before FEATURE_LIBRARIES,
 * counts as a removal of every key in its group. So a search never misses a removal, and finds a
 * false one only if it reaches back further than the record.
 *
 * From FEATURE_DUE_KEYS on, a removal counts only if the key was also written after the WATCH. A
 * key that was written earlier and that WATCH found missing was already due, so its deletion is no
 * change.
 *
 * This is replicated state: the hashes are unseeded, and both sizes are part of the feature level.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_REMOVALS_H
#define MAILRAFT_KV_REMOVALS_H

#include "server/kv/kv.h"

enum { KV_REMOVED_GROUPS = 4096, KV_RECENT_REMOVALS_MAX = 16384 };

struct kv_removal {
    u64 name;    /* kv_removal_name */
    u64 index;   /* of the entry */
    u64 written; /* index of the key's last change; `index` before FEATURE_DUE_KEYS */
};

/* All zeros: empty. */
struct kv_removals {
    u64 groups[KV_REMOVED_GROUPS]; /* by name: the greatest `written` not in `recent`; 0: none */
    struct kv_removal *recent;     /* a ring, by rising index */
    u32 capacity;
    u32 count;
    u32 oldest; /* position in the ring; 0 until it is full */
};

void kv_removals_deinit(struct kv_removals *removals);

u64 kv_removal_name(u8 database, const struct kv_argument *key);
/* Its index must not be below that of an earlier one. */
void kv_removals_add(struct kv_removals *removals, struct kv_removal removal);

/* The recent removal at this position, where 0 is the oldest. */
static inline struct kv_removal kv_removals_at(const struct kv_removals *removals, u32 position)
{
    return removals->recent[(removals->oldest + position) % KV_RECENT_REMOVALS_MAX];
}

/* A series of searches, during which the removals do not change. Begin with all zeros. */
struct kv_removal_search {
    u64 visits;                /* of recent removals, so far */
    struct kv_removal *sorted; /* by name, then `written`; made once scanning is too slow */
};

/* Whether the key may have been written after this index, and then removed. */
bool kv_removed_after(const struct kv_removals *removals, struct kv_removal_search *search,
                      u64 name, u64 index);
/* Whether a recent removal proves that. */
bool kv_recently_removed(const struct kv_removals *removals, struct kv_removal_search *search,
                         u64 name, u64 index);
void kv_removal_search_end(struct kv_removal_search *search);

#endif
