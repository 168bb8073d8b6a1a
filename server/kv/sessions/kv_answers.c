/* kv_answers.c - see kv_answers.h. */
#include "server/kv/sessions/kv_answers.h"

#include "common/memory.h"
#include "common/value.h"

enum {
    HEAD_SIZE = 12,
    CAPACITY_MIN = 64,
    CAPACITY_KEPT = 1024 /* when there are no answers */
};
#define IS_MISSING ((u32)1 << 31)

void kv_answers_deinit(struct kv_answers *answers)
{
    memory_free(answers->data);
    *answers = (struct kv_answers){0};
}

static struct kv_answer answer_at(const struct kv_answers *answers, u32 at)
{
    const u8 *record = answers->data + at;
    u32 size = load_u32(record + 8);
    return (struct kv_answer){.serial = load_u64(record),
                              .data = record + HEAD_SIZE,
                              .size = size & ~IS_MISSING,
                              .is_missing = (size & IS_MISSING) != 0};
}

static u32 record_size(const struct kv_answer *answer)
{
    return HEAD_SIZE + answer->size;
}

static bool is_error(const u8 *data, size_t size, struct value *value)
{
    return value_read(data, size, value) > 0 && value->kind == VALUE_ERROR;
}

bool kv_answer_is_error(const struct kv_answer *answer)
{
    struct value value;
    return is_error(answer->data, answer->size, &value);
}

u32 kv_answer_cost(const struct kv_answer *answer)
{
    u32 size = kv_answer_is_error(answer) ? (u32)KV_ANSWER_ERROR_COST : answer->size;
    return KV_ANSWER_COST + size;
}

/* Where the first record is whose serial is not below this one; the end, if there is none. */
static u32 place_of(const struct kv_answers *answers, u64 serial)
{
    if (serial > answers->last)
        return answers->end;
    u32 at = answers->begin;
    for (;;) {
        struct kv_answer answer = answer_at(answers, at);
        if (answer.serial >= serial)
            return at;
        at += record_size(&answer);
    }
}

bool kv_answers_find(const struct kv_answers *answers, u64 serial, struct kv_answer *answer)
{
    u32 at = place_of(answers, serial);
    if (at == answers->end)
        return false;
    *answer = answer_at(answers, at);
    return answer->serial == serial;
}

struct kv_answer kv_answers_first(const struct kv_answers *answers)
{
    ASSERT(answers->count > 0);
    return answer_at(answers, answers->begin);
}

/* The limits count cached replies, so the allocation must shrink when they are evicted. */
static void shrink(struct kv_answers *answers)
{
    u32 used = answers->end - answers->begin;
    if (answers->capacity <= CAPACITY_KEPT || used >= answers->capacity / 4)
        return;
    u8 *data = memory_alloc(2 * (size_t)used);
    memcpy(data, answers->data + answers->begin, used);
    memory_free(answers->data);
    answers->data = data;
    answers->capacity = 2 * used;
    answers->begin = 0;
    answers->end = used;
}

void kv_answers_forget_first(struct kv_answers *answers)
{
    struct kv_answer first = kv_answers_first(answers);
    answers->cost -= kv_answer_cost(&first);
    answers->begin += record_size(&first);
    answers->count--;
    if (answers->count > 0) {
        shrink(answers);
        return;
    }
    ASSERT(answers->begin == answers->end);
    answers->begin = answers->end = 0;
    answers->last = 0;
    if (answers->capacity > CAPACITY_KEPT)
        kv_answers_deinit(answers);
}

/* Makes room for `size` more bytes behind the last record. */
static void reserve(struct kv_answers *answers, u32 size)
{
    if (answers->capacity - answers->end >= size)
        return;
    u32 used = answers->end - answers->begin;
    /* Not before a quarter of it is free: moving costs as much as there is. */
    if (answers->capacity - used >= size + used / 4) {
        memmove(answers->data, answers->data + answers->begin, used);
    } else {
        u32 capacity = used + size + (used + size) / 2;
        capacity = capacity < CAPACITY_MIN ? CAPACITY_MIN : capacity;
        u8 *data = memory_alloc(capacity);
        if (used > 0)
            memcpy(data, answers->data + answers->begin, used);
        memory_free(answers->data);
        answers->data = data;
        answers->capacity = capacity;
    }
    answers->begin = 0;
    answers->end = used;
}

/* Puts in a record with this size as it stands there, and as many bytes as that says. */
static struct kv_answer put(struct kv_answers *answers, u64 serial, const void *data, u32 size)
{
    u32 kept = size & ~IS_MISSING;
    reserve(answers, HEAD_SIZE + kept);
    u32 at = place_of(answers, serial);
    u8 *record = answers->data + at;
    ASSERT(at == answers->end || load_u64(record) != serial);
    memmove(record + HEAD_SIZE + kept, record, answers->end - at);
    store_u64(record, serial);
    store_u32(record + 8, size);
    if (kept > 0)
        memcpy(record + HEAD_SIZE, data, kept);
    struct kv_answer answer = answer_at(answers, at);
    answers->end += record_size(&answer);
    answers->cost += kv_answer_cost(&answer);
    answers->count++;
    answers->last = u64_max(answers->last, serial);
    return answer;
}

/* An error with so much of its text that it takes no more than it counts. */
static struct kv_answer put_short(struct kv_answers *answers, u64 serial, const struct value *error)
{
    struct buffer cut;
    buffer_init(&cut);
    value_error(&cut, "%.*s", KV_ANSWER_ERROR_COST - VALUE_AROUND_SIZE, (const char *)error->data);
    struct kv_answer answer = put(answers, serial, cut.data, (u32)cut.size);
    buffer_deinit(&cut);
    return answer;
}

struct kv_answer kv_answers_keep(struct kv_answers *answers, u64 serial, const void *data,
                                 size_t size)
{
    struct value value;
    if (size > KV_ANSWER_ERROR_COST && is_error(data, size, &value))
        return put_short(answers, serial, &value);
    return put(answers, serial, data, size > KV_ANSWER_BYTES_MAX ? IS_MISSING : (u32)size);
}

size_t kv_answers_restore(struct kv_answers *answers, u64 above, const u8 *data, size_t size,
                          struct kv_answer *answer)
{
    if (size < HEAD_SIZE || load_u64(data) <= u64_max(above, answers->last))
        return 0;
    u32 kept = load_u32(data + 8);
    if (kept != IS_MISSING && (kept > KV_ANSWER_BYTES_MAX || kept > size - HEAD_SIZE ||
                               !value_is_whole(data + HEAD_SIZE, kept)))
        return 0;
    struct value value;
    if (kept != IS_MISSING && kept > KV_ANSWER_ERROR_COST &&
        is_error(data + HEAD_SIZE, kept, &value))
        return 0;
    *answer = put(answers, load_u64(data), data + HEAD_SIZE, kept);
    return record_size(answer);
}
