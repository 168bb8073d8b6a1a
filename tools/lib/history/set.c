/* set.c - finds the anomalies of one set; collection.h defines them. */
#include "common/memory.h"
#include "tools/lib/history/collection_tally.h"

struct set {
    struct tally *tally;
    struct slice reads;     /* those that succeeded */
    struct buffer elements; /* the ID of each that was added or read */
};

static struct item *item_of(struct set *set, u32 id)
{
    struct item *item = &set->tally->items[id];
    if (item->add == nullptr && item->first_read == nullptr)
        buffer_append(&set->elements, &id, sizeof(id));
    return item;
}

static void confirm(struct item *item, const struct operation *operation)
{
    if (item->confirmation == nullptr || operation->t1 < item->confirmation->t1)
        item->confirmation = operation;
}

static void note_add(struct set *set, const struct operation *add)
{
    struct item *item = item_of(set, add->value->id);
    item_note_add(item, add);
    if (add->status == OPERATION_OK)
        confirm(item, add);
}

/* Every operation that ended before this read began has been noted. */
static void note_read(struct set *set, const struct operation *read)
{
    set->reads.operations[set->reads.count++] = read;
    for (u32 at = 0; at < read->out->size; at += sizeof(u32)) {
        u32 id = load_u32(read->out->data + at);
        struct item *item = item_of(set, id);
        if (item->last_read != read) {
            item->reads += item->confirmation != nullptr && item->confirmation->t1 < read->t0;
            item_note_read(item, read);
            confirm(item, read);
        } else if (!item->is_twice_in_read) {
            item->is_twice_in_read = true;
            set->tally->flaws[FLAW_DUPLICATE]++;
            tally_explain(set->tally, FLAW_DUPLICATE, set->tally->texts[id],
                          (struct slice){&read, 1}, "One read returned it more than once.");
        }
    }
}

/* The position of the first read that began after this time. */
static size_t first_read_after(const struct set *set, u64 time)
{
    size_t low = 0, high = set->reads.count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (set->reads.operations[middle]->t0 <= time)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool has_element(const struct operation *read, u32 id)
{
    for (u32 at = 0; at < read->out->size; at += sizeof(u32))
        if (load_u32(read->out->data + at) == id)
            return true;
    return false;
}

static void check_element(struct set *set, const struct text *element)
{
    struct tally *tally = set->tally;
    const struct item *item = &tally->items[element->id];
    const char *why = item_why_unexpected(item);
    if (why != nullptr) {
        const struct operation *shown[] = {item->add, item->first_reply};
        tally->flaws[FLAW_UNEXPECTED]++;
        tally_explain(tally, FLAW_UNEXPECTED, element, (struct slice){shown, 2}, why);
    }
    if (why != nullptr || item->confirmation == nullptr)
        return;
    size_t first = first_read_after(set, item->confirmation->t1);
    tally->confirmed++;
    tally->undecided += first == set->reads.count;
    if (item->reads == set->reads.count - first)
        return;
    const struct operation *last = set->reads.operations[set->reads.count - 1];
    enum flaw flaw = item->last_read == last ? FLAW_STALE : FLAW_LOST;
    if (tally->flaws[flaw]++ > 0)
        return;
    while (has_element(set->reads.operations[first], element->id))
        first++;
    const struct operation *shown[] = {
        item->add, item->confirmation == item->add ? nullptr : item->confirmation,
        set->reads.operations[first] == last ? nullptr : set->reads.operations[first], last};
    tally_explain(tally, flaw, element, (struct slice){shown, ARRAY_LENGTH(shown)},
                  flaw == FLAW_LOST ? "It was in the set before the last read began."
                                    : "It was in the set before the read that lacks it began.");
}

void set_check(struct tally *tally, struct slice slice)
{
    struct set set = {.tally = tally};
    set.reads.operations = memory_alloc_zero(slice.count, sizeof(*slice.operations));
    buffer_init(&set.elements);
    for (size_t i = 0; i < slice.count; i++) {
        const struct operation *operation = slice.operations[i];
        if (operation->kind == COLLECTION_ADD)
            note_add(&set, operation);
        else if (operation->status == OPERATION_OK)
            note_read(&set, operation);
    }
    for (size_t at = 0; at < set.elements.size; at += sizeof(u32)) {
        u32 id;
        memcpy(&id, set.elements.data + at, sizeof(id));
        check_element(&set, tally->texts[id]);
        tally->items[id] = (struct item){};
    }
    buffer_deinit(&set.elements);
    memory_free(set.reads.operations);
}
