/* kv_execute_values.c - handlers of the string commands. */
#include <stdckdint.h>

#include "common/loans.h"
#include "server/kv/commands/kv_execute_conditions.h"
#include "server/kv/kv_wording.h"
#include "server/kv/types/kv_float.h"
#include "server/kv/types/kv_string.h"

static struct kv_item *find(struct kv *kv, const struct kv_argument *key)
{
    return kv_find(kv, key, kv_hash_here(kv, key));
}

static void lend_value(struct buffer *answer, struct loans *loans, const struct kv_item *item)
{
    if (item == NULL || item->type != KV_TYPE_STRING) {
        value_null(answer);
        return;
    }
    kv_string_reply(answer, loans, item, 0, item->size);
}

void kv_answer_value(struct buffer *answer, const struct kv_item *item)
{
    lend_value(answer, NULL, item);
}

void kv_execute_get(struct execution *execution)
{
    if (execution->answer == NULL)
        return;
    const struct kv_item *item = find(execution->kv, &execution->arguments[0]);
    if (kv_has_type(execution, item, KV_TYPE_STRING))
        lend_value(execution->answer, execution->kv->now.loans, item);
}

/* Looks up what the keys have, into kv->found. Returns how many bytes the answer will have. */
static u64 look_up_all(struct execution *execution)
{
    struct kv *kv = execution->kv;
    if (execution->count > kv->found_capacity) {
        kv->found = memory_resize(kv->found, execution->count * sizeof(struct kv_item *));
        kv->found_capacity = execution->count;
    }
    u64 size = VALUE_AROUND_SIZE;
    for (u32 i = 0; i < execution->count; i++) {
        kv->found[i] = find(kv, &execution->arguments[i]);
        size += VALUE_AROUND_SIZE + (kv->found[i] == NULL ? 0 : (u64)kv->found[i]->size);
    }
    return size;
}

/* A single value may always be answered: it was set in one piece. */
void kv_execute_mget(struct execution *execution)
{
    u64 size = look_up_all(execution);
    if (size > execution->limit && execution->count > 1) {
        kv_refuse(execution->kv, execution->answer,
                  KV_WORDING(execution->kv,
                             "ERR the reply would have %llu bytes, and the limit is %llu "
                             "(max-answer-bytes); request fewer keys",
                             "ERR the answer would have %llu bytes, and may have %llu "
                             "(max-answer-bytes): ask for fewer keys at a time"),
                  (unsigned long long)size, (unsigned long long)execution->limit);
        return;
    }
    if (execution->answer == NULL)
        return;
    struct loans *loans = execution->kv->now.loans;
    if (loans == NULL || size / execution->count < LOAN_BYTES_MIN)
        (void)buffer_reserve(execution->answer, size);
    value_array(execution->answer, execution->count);
    for (u32 i = 0; i < execution->count; i++) {
        size_t before = execution->answer->size;
        lend_value(execution->answer, loans, execution->kv->found[i]);
        kv_forest_note_progress(&execution->kv->forest, before, execution->answer->size);
    }
}

void kv_execute_strlen(struct execution *execution)
{
    struct kv_item *item = find(execution->kv, &execution->arguments[0]);
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
    value_integer(execution->answer, item == NULL ? 0 : (i64)item->size);
}

/* Checks and renews the session of a SET. Returns false after replying with an error. */
static bool check_session(const struct execution *execution, u64 number, const struct kv_item *item,
                          bool sets)
{
    if (!kv_require(kv_level(execution->kv)->has_set_session, execution->answer))
        return false;
    const struct kv_session *session = kv_session_use(execution->kv, number, 0, execution->answer);
    return session != NULL &&
           (!sets || kv_session_can_bind(execution->kv, session, item, execution->answer));
}

/* With GET the answer is the old value, whether or not it was replaced. */
void kv_execute_set(struct execution *execution)
{
    struct kv_set_options options;
    const char *error =
        kv_set_options_parse(execution->arguments + 2, execution->count - 2, &options);
    if (options.condition.operand != NULL && !kv_level(execution->kv)->has_set_conditions)
        error = "ERR syntax error";
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    if (options.due.kind != KV_DUE_NONE &&
        !kv_require(kv_level(execution->kv)->has_revisions, execution->answer))
        return;
    const struct kv_argument *key = &execution->arguments[0];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    bool sets = item == NULL ? !options.if_present : !options.if_absent;
    u64 due_ms;

    if (options.get && !kv_has_type(execution, item, KV_TYPE_STRING))
        return;
    if (options.condition.operand != NULL &&
        !kv_condition_check(execution, &options.condition, item, &sets))
        return;
    if (options.session != 0 && !check_session(execution, options.session, item, sets))
        return;
    if (options.get)
        kv_answer_value(execution->answer, item);
    else if (sets)
        value_ok(execution->answer);
    else
        value_null(execution->answer);
    if (!sets)
        return;
    if (options.session != 0) {
        kv_put_due(execution->kv, key, hash, item, &execution->arguments[1],
                   KV_DUE_BOUND + options.session);
        kv_note_due(execution->kv, key, true);
    } else if (kv_due_of(execution->kv, &options.due, item, &due_ms)) {
        kv_put_due(execution->kv, key, hash, item, &execution->arguments[1], due_ms);
        if (options.due.time != NULL)
            kv_note_due(execution->kv, key, true);
    } else if (item != NULL) {
        kv_remove(execution->kv, item, hash);
    }
}

void kv_execute_mset(struct execution *execution)
{
    const char *error = kv_pairs_check(KV_MSET, execution->count);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    for (u32 i = 0; i < execution->count; i += 2) {
        const struct kv_argument *key = &execution->arguments[i];
        u64 hash = kv_hash_here(execution->kv, key);
        struct kv_item *item = kv_find(execution->kv, key, hash);
        kv_put(execution->kv, key, hash, item, &execution->arguments[i + 1]);
    }
    value_ok(execution->answer);
}

void kv_execute_getdel(struct execution *execution)
{
    u64 hash = kv_hash_here(execution->kv, &execution->arguments[0]);
    struct kv_item *item = kv_find(execution->kv, &execution->arguments[0], hash);
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
    kv_answer_value(execution->answer, item);
    if (item != NULL)
        kv_remove(execution->kv, item, hash);
}

/* The key's number plus `by`; a missing key counts as 0. */
static void add(struct execution *execution, i64 by)
{
    const struct kv_argument *key = &execution->arguments[0];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
    i64 number = 0;
    if (item != NULL) {
        if (item->paged || !kv_number_parse(kv_value_data(item), item->size, &number)) {
            value_error(execution->answer, "ERR value is not an integer or out of range");
            return;
        }
    }
    if (ckd_add(&number, number, by)) {
        value_error(execution->answer, "ERR increment or decrement would overflow");
        return;
    }
    u8 text[VALUE_NUMBER_SIZE];
    const struct kv_argument value = {text, value_format_number(number, text)};
    kv_change(execution->kv, key, hash, item, &value);
    value_integer(execution->answer, number);
}

static void execute_add_argument(struct execution *execution, bool negated)
{
    const struct kv_argument *argument = &execution->arguments[1];
    i64 by;
    if (!kv_number_parse(argument->data, argument->size, &by)) {
        value_error(execution->answer, "ERR value is not an integer or out of range");
        return;
    }
    if (negated && by == INT64_MIN) {
        value_error(execution->answer, "ERR decrement would overflow");
        return;
    }
    add(execution, negated ? -by : by);
}

/* APPEND and SETRANGE keep a paged string paged, so that bit operations stay cheap. */
static void write_paged(const struct execution *execution, u64 offset,
                        const struct kv_argument *part, const char *event)
{
    struct kv_string string;
    if (!kv_string_open(execution, 0, &string) || !kv_string_edit(&string, offset + part->size))
        return;
    kv_string_put(&string, offset, part->data, part->size);
    kv_string_commit(&string, event);
    value_integer(execution->answer, string.size);
}

/* A journal keeps every version of a small value. Of a large one it keeps the original, which the
 * first APPEND may copy, and the blocks that the value outgrows (kv_grow.c). Whether a copy is made
 * differs between servers, so the charge assumes one. */
static bool afford_append(const struct execution *execution, const struct kv_item *item, u64 size)
{
    struct kv *kv = execution->kv;
    if (!kv->journal.active || !kv_level(kv)->charges_undo_copies)
        return true;
    if (size < KV_APART_MIN)
        return kv_afford_memory(execution, size);
    u64 tail = execution->arguments[1].size;
    bool is_first = item == NULL || item->revision != kv->now.id.index;
    u64 kept = is_first ? size - tail : u64_min(tail, size - tail);
    if (!kv_afford(execution, kept / KV_VISIT_WORK, 0) || !kv_afford_memory(execution, kept + tail))
        return false;
    kv->journal.bytes += kept;
    return true;
}

void kv_execute_append(struct execution *execution)
{
    const struct kv_argument *key = &execution->arguments[0];
    const struct kv_argument *tail = &execution->arguments[1];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
    u64 size = (item == NULL ? 0 : (u64)item->size) + tail->size;
    if (!kv_string_fits(execution, size))
        return;
    if (item != NULL && item->paged) {
        write_paged(execution, item->size, tail, "append");
        return;
    }
    if (!afford_append(execution, item, size))
        return;
    kv_append(execution->kv, key, hash, item, tail, execution->limit);
    value_integer(execution->answer, (i64)size);
}

/* CAS key expected new: 1 when the value was `expected` and is `new` now, else 0. A missing key has
 * no value, so it never matches, not even an empty `expected`. The key ends when it would have. */
void kv_execute_cas(struct execution *execution)
{
    const struct kv_argument *key = &execution->arguments[0];
    const struct kv_argument *expected = &execution->arguments[1];
    u64 hash = kv_hash_here(execution->kv, key);
    struct kv_item *item = kv_find(execution->kv, key, hash);
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
    bool matches = item != NULL && kv_string_equals(item, expected);
    if (matches)
        kv_change(execution->kv, key, hash, item, &execution->arguments[2]);
    value_integer(execution->answer, matches);
}

void kv_execute_incr(struct execution *execution)
{
    add(execution, 1);
}

void kv_execute_decr(struct execution *execution)
{
    add(execution, -1);
}

void kv_execute_incrby(struct execution *execution)
{
    execute_add_argument(execution, false);
}

void kv_execute_decrby(struct execution *execution)
{
    execute_add_argument(execution, true);
}

void kv_execute_getset(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    if (!kv_has_type(execution, place.item, KV_TYPE_STRING))
        return;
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
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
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
        kv_string_reply(execution->answer, execution->kv->now.loans, item, (u64)first,
                        (u64)(last - first + 1));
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
    kv_put_taken(execution->kv, place->key, place->hash, place->item, block, block->size,
                 kv_item_due(place->item));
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
    if (!kv_has_type(execution, place.item, KV_TYPE_STRING))
        return;
    u32 old_size = place.item == NULL ? 0 : place.item->size;
    if (part->size == 0) {
        value_integer(execution->answer, old_size);
        return;
    }
    if (!kv_string_fits(execution, offset + part->size))
        return;
    if (kv_setrange_pages(execution->kv, place.item)) {
        write_paged(execution, offset, part, "setrange");
        return;
    }
    execution->kv->journal.kept_bytes += old_size;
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
    if (!kv_has_type(execution, place.item, KV_TYPE_STRING) || !kv_afford_float(execution))
        return;
    struct kv_argument value = zero;
    u8 copy[KV_FLOAT_TEXT_MAX + 1]; /* enough to tell that a value is too long */
    if (place.item != NULL) {
        value = (struct kv_argument){copy, (u32)u64_min(place.item->size, sizeof(copy))};
        kv_string_read(place.item, 0, copy, value.size);
    }
    u8 text[KV_FLOAT_SUM_SIZE];
    u32 size = 0;
    u64 work;
    enum kv_float_result result =
        kv_float_add(&value, &execution->arguments[1], text, &size, &work);
    kv_note_work(execution->kv, work);
    kv_charge_float(execution, work);
    execution->kv->journal.work += 1024 + work;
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
    if (!kv_string_fits(execution, size))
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
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return;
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
    if (!kv_has_type(execution, place.item, KV_TYPE_STRING))
        return;
    if (revision != (place.item == NULL ? 0 : place.item->revision)) {
        value_null(execution->answer);
        return;
    }
    kv_place_put(execution, &place, &execution->arguments[2]);
    value_integer(execution->answer, (i64)execution->kv->now.id.index);
}
