/* pauses.c - see pauses.h. */
#include "server/replica/commands/pauses.h"

#include <string.h>

static u64 length_ns(const struct pause *pause)
{
    return pause->end_ns - pause->begin_ns;
}

/* Joins the two oldest pauses by moving the first up to the second, which shortens no timeout. */
static void make_room(struct pauses *pauses)
{
    struct pause *items = pauses->items;
    items[1].begin_ns -= length_ns(&items[0]);
    pauses->count--;
    memmove(items, items + 1, pauses->count * sizeof(*items));
}

u64 pauses_add(struct pauses *pauses, u64 duration_ns, u64 now_ns)
{
    struct pause added = {now_ns - u64_min(now_ns, u64_min(duration_ns, PAUSE_NS_MAX)), now_ns};
    u64 known_ns = 0;
    while (pauses->count > 0 && pauses->items[pauses->count - 1].end_ns >= added.begin_ns) {
        const struct pause *last = &pauses->items[--pauses->count];
        known_ns += length_ns(last);
        added.begin_ns = u64_min(added.begin_ns, last->begin_ns);
        added.end_ns = u64_max(added.end_ns, last->end_ns);
    }
    if (pauses->count == PAUSES_KEPT)
        make_room(pauses);
    pauses->items[pauses->count++] = added;
    return length_ns(&added) - known_ns;
}

u64 pauses_since(const struct pauses *pauses, u64 since_ns)
{
    u64 total_ns = 0;
    for (u32 i = pauses != NULL ? pauses->count : 0; i > 0; i--) {
        const struct pause *pause = &pauses->items[i - 1];
        if (pause->end_ns <= since_ns)
            break;
        total_ns += pause->end_ns - u64_max(pause->begin_ns, since_ns);
    }
    return u64_min(total_ns, PAUSE_NS_MAX);
}
