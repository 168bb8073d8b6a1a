/* name_set.c - see name_set.h. */
#include "tools/raftctl/migrate/name_set.h"

#include <search.h>
#include <string.h>

#include "common/memory.h"

static int compare(const void *left, const void *right)
{
    const struct kv_argument *a = left;
    const struct kv_argument *b = right;
    if (a->size != b->size)
        return a->size < b->size ? -1 : 1;
    return a->size == 0 ? 0 : memcmp(a->data, b->data, a->size);
}

bool name_set_add(struct name_set *set, struct kv_argument name)
{
    struct kv_argument *copy = memory_alloc(sizeof(*copy) + name.size);
    *copy = (struct kv_argument){(const u8 *)(copy + 1), name.size};
    if (name.size > 0)
        memcpy(copy + 1, name.data, name.size);
    struct kv_argument **node = tsearch(copy, &set->root, compare);
    ASSERT(node != NULL);
    if (*node != copy) {
        memory_free(copy);
        return false;
    }
    set->count++;
    return true;
}

bool name_set_has(const struct name_set *set, struct kv_argument name)
{
    return tfind(&name, &set->root, compare) != NULL;
}

/* A node of the tree begins with the pointer to its name. */
static struct kv_argument *detach(struct name_set *set, struct kv_argument **node)
{
    if (node == NULL)
        return NULL;
    struct kv_argument *name = *node;
    (void)tdelete(name, &set->root, compare);
    set->count--;
    return name;
}

void name_set_remove(struct name_set *set, struct kv_argument name)
{
    memory_free(detach(set, tfind(&name, &set->root, compare)));
}

struct kv_argument *name_set_take(struct name_set *set)
{
    return detach(set, set->root);
}

void name_set_absorb(struct name_set *set, struct name_set *from)
{
    for (struct kv_argument *name; (name = name_set_take(from)) != NULL; memory_free(name))
        (void)name_set_add(set, *name);
}

void name_set_clear(struct name_set *set)
{
    while (set->count > 0)
        memory_free(name_set_take(set));
}
