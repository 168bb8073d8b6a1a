/* name_set.h - a set of key names. Each operation on one name takes O(log n). */
#ifndef MAILRAFT_TOOLS_RAFTCTL_NAME_SET_H
#define MAILRAFT_TOOLS_RAFTCTL_NAME_SET_H

#include "server/kv/kv.h"

/* All zeros: empty. */
struct name_set {
    void *root;
    u64 count;
};

/* Copies the name. Returns whether it is new. */
bool name_set_add(struct name_set *set, struct kv_argument name);
bool name_set_has(const struct name_set *set, struct kv_argument name);
void name_set_remove(struct name_set *set, struct kv_argument name);
/* Removes any one name. The caller frees it, with its bytes, by memory_free. NULL: none is left. */
struct kv_argument *name_set_take(struct name_set *set);
/* Moves all names of `from` into the set. */
void name_set_absorb(struct name_set *set, struct name_set *from);
void name_set_clear(struct name_set *set);

#endif
