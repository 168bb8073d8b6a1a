/* kv_execute_values.c - the commands on values that came later: parts of them, sums with a point,
 * several at once or none. */
#include "server/kv/kv_execute.h"
#include "server/kv/kv_float.h"

static bool is_too_large(const struct execution *execution, u64 size)
{
    if (size <= u64_min(execution->limit, KV_VALUE_SIZE_MAX))
        return false;
    value_error(execution->answer, "ERR string exceeds maximum allowed size (max-value-bytes)");
    return true;
}

void kv_execute_getset(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    kv_answer_value(execution->answer, place.item);
    kv_place_put(execution, &place, &execution->arguments[1]);
}

/* All keys get their values, or none when one of them is there. */
void kv_execute_msetnx(struct execution *execution)
{
    const char *error = kv_pairs_check(KV_MSETNX, execution->count);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    bool any = false;
    for (u32 i = 0; i < execution->count && !any; i += 2)
        any = kv_place_of(execution, i).item != NULL;
    for (u32 i = 0; i < execution->count && !any; i += 2) {
        const struct kv_place place = kv_place_of(execution, i); /* a key may come twice */
        kv_place_put(execution, &place, &execution->arguments[i + 1]);
    }
    value_integer(execution->answer, !any);
}

/* ---- parts of values ---- */

/* As Redis has it: what is before the beginning is the beginning, also for the last one, so that
 * "abc" from 0 to -9 is "a"; but two from the end in the wrong order are nothing. */
void kv_execute_getrange(struct execution *execution)
{
    struct kv_range range;
    const char *error = kv_range_parse(execution->arguments + 1, &range);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    const struct kv_item *item = kv_place_of(execution, 0).item;
    i64 size = item == NULL ? 0 : (i64)item->size;
    bool nothing = range.first < 0 && range.last < 0 && range.first > range.last;
    i64 first = range.first < 0 ? range.first + size : range.first;
    i64 last = range.last < 0 ? range.last + size : range.last;
    first = first < 0 ? 0 : first;
    last = last < 0 ? 0 : last;
    last = last >= size ? size - 1 : last;
    if (nothing || first > last)
        value_string(execution->answer, "");
    else
        value_bytes(execution->answer, kv_value_data(item) + first, (size_t)(last - first + 1));
}

/* The value with `part` over it from `offset` on, both within what it has. It is made anew: bytes
 * of a large one never change where they are. */
static void write_over(struct execution *execution, const struct kv_place *place, u32 offset,
                       const struct kv_argument *part)
{
    u32 old_size = place->item->size;
    u32 end = offset + part->size;
    struct block *block = block_create(end > old_size ? end : old_size);
    memcpy(block->data, kv_value_data(place->item), old_size);
    memcpy(block->data + offset, part->data, part->size);
    kv_note_work(execution->kv, old_size);
    kv_put_taken(execution->kv, place->key, place->hash, place->item, block, block->size);
}

/* The value with zeros behind it up to `offset`, and `part` there. */
static void write_behind(struct execution *execution, const struct kv_place *place, u32 zeros,
                         const struct kv_argument *part)
{
    struct buffer tail;
    buffer_init(&tail);
    memset(buffer_reserve(&tail, (size_t)zeros + part->size), 0, zeros);
    tail.size = zeros;
    buffer_append(&tail, part->data, part->size);
    const struct kv_argument argument = {tail.data, (u32)tail.size};
    kv_append(execution->kv, place->key, place->hash, place->item, &argument, execution->limit);
    buffer_deinit(&tail);
}

void kv_execute_setrange(struct execution *execution)
{
    u64 offset;
    const char *error = kv_offset_parse(&execution->arguments[1], &offset);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    const struct kv_argument *part = &execution->arguments[2];
    const struct kv_place place = kv_place_of(execution, 0);
    u32 old_size = place.item == NULL ? 0 : place.item->size;
    if (part->size == 0) {
        value_integer(execution->answer, old_size);
        return;
    }
    if (is_too_large(execution, offset + part->size))
        return;
    if (offset < old_size)
        write_over(execution, &place, (u32)offset, part);
    else
        write_behind(execution, &place, (u32)offset - old_size, part);
    value_integer(execution->answer, (i64)u64_max(old_size, offset + part->size));
}

/* ---- numbers with a point ---- */

void kv_execute_incrbyfloat(struct execution *execution)
{
    static const struct kv_argument zero = {(const u8 *)"0", 1};
    const struct kv_place place = kv_place_of(execution, 0);
    struct kv_argument value = zero;
    if (place.item != NULL)
        value = (struct kv_argument){kv_value_data(place.item), place.item->size};
    u8 text[KV_FLOAT_SUM_SIZE];
    u32 size = 0;
    u64 work;
    enum kv_float_result result =
        kv_float_add(&value, &execution->arguments[1], text, &size, &work);
    kv_note_work(execution->kv, work);
    switch (result) {
    case KV_FLOAT_NO_NUMBER:
        value_error(execution->answer, KV_NO_FLOAT);
        return;
    case KV_FLOAT_INFINITE:
        value_error(execution->answer, "ERR increment would produce NaN or Infinity");
        return;
    case KV_FLOAT_DONE:
        break;
    }
    if (is_too_large(execution, size))
        return;
    const struct kv_argument sum = {text, size};
    kv_change(execution->kv, place.key, place.hash, place.item, &sum);
    value_bytes(execution->answer, text, size);
}

/* ---- revisions ---- */

/* Answers the value and its revision. */
void kv_execute_raft_get(struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    if (item == NULL) {
        value_null(execution->answer);
        return;
    }
    value_array(execution->answer, 2);
    kv_answer_value(execution->answer, item);
    value_integer(execution->answer, (i64)item->revision);
}

/* RAFT.CAS key revision new: the key's new revision, or null when it had another one. A key that is
 * not there has 0. Whoever got a revision for an answer may show it where a lock must hold: a later
 * holder's is larger, whichever server leads, and whatever was restored since. */
void kv_execute_raft_cas(struct execution *execution)
{
    u64 revision;
    const char *error = kv_revision_parse(&execution->arguments[1], &revision);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    const struct kv_place place = kv_place_of(execution, 0);
    if (revision != (place.item == NULL ? 0 : place.item->revision)) {
        value_null(execution->answer);
        return;
    }
    kv_place_put(execution, &place, &execution->arguments[2]);
    value_integer(execution->answer, (i64)execution->kv->now.id.index);
}
