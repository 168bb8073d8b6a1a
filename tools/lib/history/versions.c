/* versions.c - infers the order of each key's appends from its reads, and finds the anomalies that
 * need no cycle.
 *
 * A read consists of a committed version of the list, followed by its own transaction's appends.
 * Every version must be a prefix of the longest one, so only that is split into elements. */
#include <stdlib.h>

#include "common/memory.h"
#include "tools/lib/history/analysis.h"

struct element {
    const u8 *data;
    u32 size; /* with its space */
    u32 append;
};

/* The work on one key. */
struct key {
    struct analysis *analysis;
    struct list *list;
    const u32 *operations;
    struct element *elements; /* all that were appended, sorted */
    u32 element_count;
    u32 *sizes; /* for each of `operations` that is a valid read: bytes of its version; else NONE */
    u32 longest; /* the index in `operations` of the longest version, or NONE */
};

static void note(struct key *key, enum anomaly anomaly, u32 read, u32 other, u32 offset)
{
    analysis_note(key->analysis, anomaly,
                  (struct example){.operations = {read, other, NONE}, .offset = offset});
}

static int element_compare(const void *left, const void *right)
{
    const struct element *a = left, *b = right;
    return a->size != b->size ? (a->size < b->size ? -1 : 1) : memcmp(a->data, b->data, a->size);
}

/* The append of the element at `*offset`, or NONE. Advances the offset. */
static u32 element_take(const struct key *key, const struct text *out, u32 *offset)
{
    struct element wanted = {.data = out->data + *offset};
    const u8 *space = memchr(wanted.data, ' ', out->size - *offset);
    wanted.size = (u32)(space - wanted.data) + 1;
    *offset += wanted.size;
    const struct element *found =
        bsearch(&wanted, key->elements, key->element_count, sizeof(wanted), element_compare);
    return found == NULL ? NONE : found->append;
}

/* The size of what a read returned before its transaction's own appends; NONE if they are missing.
 */
static u32 version_size(struct key *key, u32 read)
{
    const struct step *steps = key->analysis->steps;
    const struct text *out = analysis_operation(key->analysis, read)->out;
    u32 size = out == NULL ? 0 : out->size;
    for (u32 own = steps[read].previous; own != NONE; own = steps[own].previous) {
        const struct text *value = analysis_operation(key->analysis, own)->value;
        if (out == NULL || size < value->size ||
            memcmp(out->data + size - value->size, value->data, value->size) != 0 ||
            (size > value->size && out->data[size - value->size - 1] != ' ')) {
            note(key, ANOMALY_MISSED_OWN_APPEND, read, own, size);
            return NONE;
        }
        size -= value->size;
    }
    return size;
}

/* Links each transaction's operations, collects the elements, and measures the reads. */
static bool scan(struct key *key)
{
    struct step *steps = key->analysis->steps;
    for (u32 i = 0, own = NONE; i < key->list->count; i++) {
        u32 at = key->operations[i];
        const struct operation *operation = analysis_operation(key->analysis, at);
        if (own != NONE && steps[own].transaction != steps[at].transaction)
            own = NONE;
        steps[at].previous = own;
        key->sizes[i] = NONE;
        if (operation->kind == OPERATION_APPEND) {
            key->elements[key->element_count++] =
                (struct element){operation->value->data, operation->value->size, at};
            if (own != NONE)
                steps[own].next = at;
            own = at;
        } else if (operation->status == OPERATION_OK) {
            u32 size = key->sizes[i] = version_size(key, at);
            if (size != NONE && (key->longest == NONE || size > key->sizes[key->longest]))
                key->longest = i;
            if (operation->final)
                key->list->final = at;
        }
    }
    qsort(key->elements, key->element_count, sizeof(struct element), element_compare);
    for (u32 i = 1; i < key->element_count; i++)
        if (element_compare(&key->elements[i - 1], &key->elements[i]) == 0)
            return analysis_reject(
                key->analysis, (u32)u64_max(key->elements[i - 1].append, key->elements[i].append),
                "the same value is appended to this key twice");
    return true;
}

/* ANOMALY_COUNT if this append may come next in its list. */
static enum anomaly objection_to(const struct analysis *analysis, u32 append)
{
    if (append == NONE)
        return ANOMALY_UNWRITTEN_VALUE;
    const struct step *step = &analysis->steps[append];
    if (analysis_operation(analysis, append)->status == OPERATION_FAIL)
        return ANOMALY_ABORTED_READ;
    if (step->place != NONE)
        return ANOMALY_DUPLICATE_APPEND;
    if (step->previous != NONE && analysis->steps[step->previous].place == NONE)
        return ANOMALY_REORDERED_APPENDS;
    return ANOMALY_COUNT;
}

/* Writes the append of each element of the longest version to `order`. */
static void place_appends(struct key *key, u32 *order)
{
    u32 read = key->operations[key->longest];
    const struct text *out = analysis_operation(key->analysis, read)->out;
    for (u32 offset = 0; offset < key->sizes[key->longest];) {
        u32 start = offset, append = element_take(key, out, &offset);
        enum anomaly anomaly = objection_to(key->analysis, append);
        if (anomaly != ANOMALY_COUNT) {
            note(key, anomaly, read, append, start);
            key->list->is_broken = true;
            continue;
        }
        key->analysis->steps[append].place = key->list->length;
        order[key->list->length++] = append;
    }
}

/* Sets the place of a read whose version is a prefix of the longest. */
static void place_read(struct key *key, u32 read, u32 size)
{
    u32 other = key->operations[key->longest], length = 0, start = 0;
    const struct text *out = analysis_operation(key->analysis, read)->out;
    const struct text *longest = analysis_operation(key->analysis, other)->out;
    for (u32 i = 0; i < size; i++) {
        if (out->data[i] != longest->data[i]) {
            note(key, ANOMALY_DIVERGENT_READS, read, other, start);
            key->list->is_broken = true;
            return;
        }
        if (out->data[i] == ' ') {
            length++;
            start = i + 1;
        }
    }
    key->analysis->steps[read].place = length;
}

/* A version must not contain the reader's own appends, nor end inside another transaction. */
static void check_versions(struct key *key, const u32 *order)
{
    const struct step *steps = key->analysis->steps;
    u32 own = NONE; /* the next append of the transaction, while going backwards */
    for (u32 i = key->list->count; i-- > 0;) {
        u32 at = key->operations[i], length = steps[at].place;
        if (analysis_operation(key->analysis, at)->kind == OPERATION_APPEND) {
            own = at;
            continue;
        }
        if (length == NONE || length == 0)
            continue;
        u32 first = at;
        while (steps[first].previous != NONE)
            first = steps[first].previous;
        if (first != at && steps[first].place < length)
            note(key, ANOMALY_DUPLICATE_APPEND, at, first, key->sizes[i]);
        else if (own != NONE && steps[own].transaction == steps[at].transaction &&
                 steps[own].place < length)
            note(key, ANOMALY_FUTURE_READ, at, own, key->sizes[i]);
        else if (steps[order[length - 1]].next != NONE)
            note(key, ANOMALY_INTERMEDIATE_READ, at, order[length - 1], key->sizes[i]);
    }
}

static u32 earlier_read(const struct analysis *analysis, u32 a, u32 b)
{
    if (a == NONE || b == NONE)
        return a == NONE ? b : a;
    return analysis_operation(analysis, a)->t1 <= analysis_operation(analysis, b)->t1 ? a : b;
}

/* A read shows that the transactions of all its elements have committed. */
static void witness_commits(struct key *key, const u32 *order)
{
    struct analysis *analysis = key->analysis;
    u32 length = key->list->length;
    u32 *earliest = memory_alloc((length + 1) * sizeof(u32)); /* read of each length */
    memset(earliest, 0xff, (length + 1) * sizeof(u32));
    for (u32 i = 0; i < key->list->count; i++) {
        u32 at = key->operations[i], place = analysis->steps[at].place;
        if (key->sizes[i] != NONE && place != NONE)
            earliest[place] = earlier_read(analysis, earliest[place], at);
    }
    for (u32 witness = NONE; length > 0; length--) {
        witness = earlier_read(analysis, witness, earliest[length]);
        struct transaction *writer =
            &analysis->transactions[analysis->steps[order[length - 1]].transaction];
        if (analysis_operation(analysis, witness)->t1 < writer->known_at) {
            writer->known_at = analysis_operation(analysis, witness)->t1;
            writer->witness = witness;
        }
    }
    memory_free(earliest);
}

static void check_reads(struct key *key)
{
    u32 *order = memory_alloc_zero(key->element_count + 1, sizeof(u32));
    place_appends(key, order);
    for (u32 i = 0; i < key->list->count; i++)
        if (key->sizes[i] != NONE)
            place_read(key, key->operations[i], key->sizes[i]);
    if (!key->list->is_broken) {
        check_versions(key, order);
        witness_commits(key, order);
    }
    memory_free(order);
}

static void mark_final(struct key *key)
{
    const struct text *out = analysis_operation(key->analysis, key->list->final)->out;
    for (u32 offset = 0; out != NULL && offset < out->size;) {
        u32 append = element_take(key, out, &offset);
        if (append != NONE)
            key->analysis->steps[append].in_final = true;
    }
}

static void find_lost_append(struct analysis *analysis, const struct list *list)
{
    const struct operation *final = analysis_operation(analysis, list->final);
    for (u32 i = 0; i < list->count; i++) {
        u32 at = analysis->by_key[list->first + i];
        const struct operation *operation = analysis_operation(analysis, at);
        const struct transaction *writer = &analysis->transactions[analysis->steps[at].transaction];
        if (operation->kind != OPERATION_APPEND || analysis->steps[at].in_final ||
            writer->known_at >= final->t0)
            continue;
        bool was_acknowledged = operation->status == OPERATION_OK && operation->t1 < final->t0;
        analysis_note(analysis, ANOMALY_LOST_APPEND,
                      (struct example){.operations = {list->final, at,
                                                      was_acknowledged ? NONE : writer->witness},
                                       .offset = NONE});
    }
}

bool versions_infer(struct analysis *analysis)
{
    bool fits = true;
    for (u32 i = 0; fits && i < analysis->list_count; i++) {
        struct list *list = &analysis->lists[i];
        struct key key = {.analysis = analysis,
                          .list = list,
                          .operations = analysis->by_key + list->first,
                          .elements = memory_alloc(list->count * sizeof(struct element)),
                          .sizes = memory_alloc(list->count * sizeof(u32)),
                          .longest = NONE};
        fits = scan(&key);
        if (fits && key.longest != NONE)
            check_reads(&key);
        if (fits && list->final != NONE)
            mark_final(&key);
        memory_free(key.sizes);
        memory_free(key.elements);
    }
    /* A read of any key may show that a transaction has committed. */
    for (u32 i = 0; fits && i < analysis->list_count; i++)
        if (analysis->lists[i].final != NONE)
            find_lost_append(analysis, &analysis->lists[i]);
    return fits;
}
