/* kv_execute_sort.c - SORT and SORT_RO.
 *
 * The order is total: equal weights are ordered by the elements' bytes, and no locale applies. The
 * charge follows from the number and sizes of the elements, not from the comparisons that the C
 * library makes. */
#include <stdlib.h>

#include "server/kv/commands/kv_execute_zsets.h"
#include "server/kv/kv_due_fields.h"
#include "server/kv/types/kv_sort_arguments.h"
#include "server/kv/types/kv_string.h"

#define NO_NUMBER "ERR One or more scores can't be converted into double"

/* What an element's memory costs, on any platform: its own and the sorting's scratch space. */
enum { ELEMENT_BYTES = 80, RESULT_BYTES = 16 };
enum { DIGITS_CHUNK_SIZE = 1024 };

/* In both texts, `data` is NULL for a value that does not exist. */
struct element {
    struct kv_argument text;
    struct kv_argument weight; /* with ALPHA and BY */
    double score;              /* without ALPHA */
};

struct sort {
    const struct execution *execution;
    struct kv_sort_options options;
    struct element *elements;
    u64 count;
    struct buffer name;   /* of the key that a pattern has selected */
    struct buffer copies; /* pointers to the copies of paged strings and packed numbers */
    u8 *digits;           /* a chunk among the copies, filled from its end */
    u32 digits_left;
    u64 compared_bytes; /* for reports of progress */
};

/* Reserves time, and charges it to a script. */
static bool afford_steps(const struct sort *sort, u64 steps)
{
    if (!kv_afford(sort->execution, steps, 0))
        return false;
    kv_forest_note_work(&sort->execution->kv->forest, steps * KV_VISIT_WORK);
    return true;
}

/* Frees the memory when the command ends. */
static void keep(struct sort *sort, void *memory)
{
    buffer_append(&sort->copies, (const void *)&memory, sizeof(memory));
}

static const u8 *keep_digits(struct sort *sort, const u8 *digits, u32 size)
{
    if (size > sort->digits_left) {
        sort->digits = memory_alloc(DIGITS_CHUNK_SIZE);
        sort->digits_left = DIGITS_CHUNK_SIZE;
        keep(sort, sort->digits);
    }
    sort->digits_left -= size;
    return memcpy(sort->digits + sort->digits_left, digits, size);
}

/* ---- patterns ---- */

/* Splits "name*->field" after the star. Returns the name, and sets `field` if there is one. */
static struct kv_argument split_field(const struct kv_argument *pattern, u32 star,
                                      struct kv_argument *field)
{
    const u8 *arrow = memmem(pattern->data + star, pattern->size - star, "->", 2);
    if (arrow == NULL || arrow + 2 == pattern->data + pattern->size)
        return *pattern;
    u32 size = (u32)(arrow - pattern->data);
    *field = (struct kv_argument){arrow + 2, pattern->size - size - 2};
    return (struct kv_argument){pattern->data, size};
}

static bool read_string(struct sort *sort, const struct kv_item *item, struct kv_argument *value)
{
    if (!item->paged) {
        *value = (struct kv_argument){kv_value_data(item), item->size};
        return true;
    }
    if (!kv_afford_memory(sort->execution, item->size) ||
        !kv_afford_bytes(sort->execution, item->size))
        return false;
    u8 *copy = memory_alloc(item->size);
    keep(sort, copy);
    kv_string_read(item, 0, copy, item->size);
    *value = (struct kv_argument){copy, item->size};
    return true;
}

/* Finds the string or field that the pattern selects for an element. Returns false if refused. */
static bool look_up(struct sort *sort, const struct kv_argument *pattern,
                    const struct kv_argument *element, struct kv_argument *value)
{
    struct kv *kv = sort->execution->kv;
    *value = kv_word_is(pattern, "#") ? *element : (struct kv_argument){0};
    if (!afford_steps(sort, 1 + pattern->size / KV_VISIT_WORK))
        return false;
    const u8 *found = pattern->size > 0 ? memchr(pattern->data, '*', pattern->size) : NULL;
    if (found == NULL)
        return true;
    if (!afford_steps(sort, (KV_KEY_WORK + (u64)element->size) / KV_VISIT_WORK))
        return false;
    u32 star = (u32)(found - pattern->data);
    struct kv_argument field = {0};
    const struct kv_argument name = split_field(pattern, star, &field);
    buffer_clear(&sort->name);
    (void)buffer_reserve(&sort->name, name.size); /* an empty key has an address too */
    buffer_append(&sort->name, name.data, star);
    buffer_append(&sort->name, element->data, element->size);
    buffer_append(&sort->name, found + 1, name.size - star - 1);
    const struct kv_argument key = {sort->name.data, (u32)sort->name.size};
    kv_reads_note(&kv->reads, &kv->origin, &key);
    const struct kv_item *item = kv_find(kv, &key, kv_hash_here(kv, &key));
    if (item == NULL || item->type != (field.size > 0 ? KV_TYPE_HASH : KV_TYPE_STRING))
        return true;
    if (field.size == 0)
        return read_string(sort, item, value);
    const struct kv_collection hash = kv_item_collection(item, &kv->forest);
    u8 digits[VALUE_NUMBER_SIZE];
    struct kv_argument stored = kv_field_value(kv, &hash, &field, digits);
    if (stored.data == digits)
        stored.data = keep_digits(sort, digits, stored.size);
    *value = stored;
    return kv_afford(sort->execution, 0, 1);
}

/* ---- ordering ---- */

static int compare_texts(const struct kv_argument *one, const struct kv_argument *other)
{
    if (one->data == NULL || other->data == NULL)
        return (one->data != NULL) - (other->data != NULL);
    int order = memcmp(one->data, other->data, u64_min(one->size, other->size));
    return order != 0 ? order : (one->size > other->size) - (one->size < other->size);
}

static int compare_elements(const void *first, const void *second, void *context)
{
    struct sort *sort = context;
    const struct element *one = sort->options.is_descending ? second : first;
    const struct element *other = sort->options.is_descending ? first : second;
    u64 before = sort->compared_bytes;
    sort->compared_bytes += KV_VISIT_WORK + u64_min(one->text.size, other->text.size) +
                            u64_min(one->weight.size, other->weight.size);
    kv_forest_note_progress(&sort->execution->kv->forest, before, sort->compared_bytes);
    int order = (one->score > other->score) - (one->score < other->score);
    if (order == 0)
        order = compare_texts(&one->weight, &other->weight);
    return order != 0 ? order : compare_texts(&one->text, &other->text);
}

static bool weigh(struct sort *sort, struct element *element)
{
    const struct execution *execution = sort->execution;
    struct kv_argument weight = element->text;
    if (sort->options.by != 0 &&
        !look_up(sort, &execution->arguments[sort->options.by], &element->text, &weight))
        return false;
    if (sort->options.is_alphabetic && sort->options.by != 0)
        element->weight = weight;
    return sort->options.is_alphabetic || weight.data == NULL ||
           (afford_steps(sort, 1 + weight.size / KV_VISIT_WORK) &&
            kv_zset_parse_score(execution, &weight, false, NO_NUMBER, &element->score));
}

/* Each round of a merge sort reads every element at most once. */
static bool order_elements(struct sort *sort)
{
    u64 bytes = 0;
    for (u64 i = 0; i < sort->count; i++) {
        if (!weigh(sort, &sort->elements[i]))
            return false;
        bytes += (u64)sort->elements[i].text.size + sort->elements[i].weight.size;
    }
    u64 rounds = 0;
    while ((u64)1 << rounds < sort->count)
        rounds++;
    if (!afford_steps(sort, rounds * (sort->count + bytes / KV_VISIT_WORK)))
        return false;
    qsort_r(sort->elements, sort->count, sizeof(*sort->elements), compare_elements, sort);
    return true;
}

static bool gather(struct sort *sort, const struct kv_collection *source, struct kv_span span)
{
    if (!afford_steps(sort, span.count) ||
        !kv_afford_memory(sort->execution, span.count * ELEMENT_BYTES))
        return false;
    sort->elements = memory_alloc_zero(span.count + 1, sizeof(*sort->elements));
    struct kv_span_cursor cursor;
    struct kv_entry entry;
    kv_span_open(&cursor, source->type == KV_TYPE_ZSET ? &source->index : &source->entries, span);
    cursor.entries.kept = kv_tree_alloc_digits(&source->entries);
    keep(sort, cursor.entries.kept);
    while (kv_span_next(&cursor, &entry))
        sort->elements[sort->count++].text = source->type == KV_TYPE_ZSET   ? kv_zset_member(&entry)
                                             : source->type == KV_TYPE_LIST ? entry.value
                                                                            : entry.key;
    return true;
}

/* Lists the elements in order, and sets `selected` to those that LIMIT keeps. */
static bool select_elements(struct sort *sort, const struct kv_collection *source,
                            struct kv_span *selected)
{
    struct kv_sort_options *options = &sort->options;
    u64 total = kv_collection_count(source);
    u64 first = options->offset > 0 ? u64_min((u64)options->offset, total) : 0;
    *selected = (struct kv_span){first, u64_min((u64)options->count, total - first), false};
    if (options->skips_sorting && source->type != KV_TYPE_SET) {
        const struct kv_span span = {options->is_descending ? total - first - selected->count
                                                            : first,
                                     selected->count, options->is_descending};
        selected->first = 0;
        return gather(sort, source, span);
    }
    if (options->skips_sorting) { /* as Redis does for STORE and in scripts */
        options->is_alphabetic = true;
        options->by = 0;
    }
    return gather(sort, source, (struct kv_span){.count = total}) && order_elements(sort);
}

/* ---- results ---- */

static void reply_results(const struct sort *sort, const struct kv_argument *results, u64 count,
                          u64 bytes)
{
    struct buffer *answer = sort->execution->answer;
    if (!kv_afford_reply(sort->execution, count, bytes) || answer == NULL)
        return;
    value_array(answer, count);
    for (u64 i = 0; i < count; i++) {
        size_t before = answer->size;
        if (results[i].data != NULL)
            value_bytes(answer, results[i].data, results[i].size);
        else
            value_null(answer);
        kv_forest_note_progress(&sort->execution->kv->forest, before, answer->size);
    }
}

static void store_results(const struct sort *sort, const struct kv_argument *results, u64 count,
                          u64 bytes)
{
    const struct execution *execution = sort->execution;
    if (!kv_afford(execution, bytes / KV_VISIT_WORK, count) ||
        !kv_afford_memory(execution, bytes + count * KV_ENTRY_OVERHEAD))
        return;
    struct kv_collection list = kv_scratch(execution, KV_TYPE_LIST);
    for (u64 i = 0; i < count; i++)
        kv_tree_insert(&list.entries, i, &(const struct kv_entry){.value = results[i]});
    kv_overwrite(execution, sort->options.store, &list, "sortstore");
    value_integer(execution->answer, (i64)count);
}

static void produce_results(struct sort *sort, struct kv_span selected)
{
    static const struct kv_argument itself = {(const u8 *)"#", 1};
    const struct kv_sort_options *options = &sort->options;
    u64 width = u64_max(options->get_count, 1);
    u64 count = selected.count * width;
    if (!kv_afford_memory(sort->execution, count * RESULT_BYTES))
        return;
    struct kv_argument *results = memory_alloc_zero(count + 1, sizeof(*results));
    u64 bytes = 0;
    bool fits = true;
    for (u64 i = 0; fits && i < count; i++) {
        const struct kv_argument *pattern =
            options->get_count > 0 ? &sort->execution->arguments[options->gets[i % width]]
                                   : &itself;
        fits =
            look_up(sort, pattern, &sort->elements[selected.first + i / width].text, &results[i]);
        bytes += results[i].size;
    }
    if (fits)
        (options->store != 0 ? store_results : reply_results)(sort, results, count, bytes);
    memory_free(results);
}

void kv_execute_sort(struct execution *execution)
{
    struct kv *kv = execution->kv;
    struct sort sort = {.execution = execution};
    if (!kv_passes(execution, kv_sort_options_parse(kv->executing, execution->arguments,
                                                    execution->count, &sort.options)))
        return;
    const struct kv_item *item = kv_place_of(execution, 0).item;
    if (item != NULL && item->type != KV_TYPE_SET && item->type != KV_TYPE_ZSET &&
        !kv_has_type(execution, item, KV_TYPE_LIST))
        return;
    const struct kv_collection source =
        item != NULL ? kv_item_collection(item, &kv->forest) : kv_scratch(execution, KV_TYPE_LIST);
    struct kv_span selected;
    if (select_elements(&sort, &source, &selected))
        produce_results(&sort, selected);
    u8 **copies = (u8 **)(void *)sort.copies.data;
    for (size_t i = 0; i < sort.copies.size / sizeof(*copies); i++)
        memory_free(copies[i]);
    buffer_deinit(&sort.copies);
    buffer_deinit(&sort.name);
    memory_free(sort.elements);
}
