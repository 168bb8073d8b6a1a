/* step.c - see step.h. */
#include "tools/raftctl/deploy/step.h"

#include "common/memory.h"

struct step *steps_add(struct steps *steps, enum step_kind kind, const struct task *task)
{
    if (steps->count == steps->capacity) {
        steps->capacity = 2 * steps->capacity + 16;
        steps->items = memory_resize(steps->items, steps->capacity * sizeof(*steps->items));
    }
    steps->items[steps->count] = (struct step){.kind = kind, .task = task};
    return &steps->items[steps->count++];
}

void steps_deinit(struct steps *steps)
{
    memory_free(steps->items);
    *steps = (struct steps){0};
}
