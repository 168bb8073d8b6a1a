/* kv_execute_bitfields.c - handlers of GETBIT, SETBIT, BITFIELD and BITFIELD_RO, which access
 * big-endian integers at any bit offset of a string. */
#include <stdckdint.h>

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/types/kv_string.h"

#define BAD_OFFSET "ERR bit offset is not an integer or out of range"
#define BAD_TYPE                                                                                \
    "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but " \
    "i64 is."

enum { FIELD_BYTES_MAX = 9 };

struct field {
    u64 offset; /* in bits */
    u32 width;  /* 1 to 64 bits */
    bool is_signed;
};

/* ---- fields ---- */

static u64 end_of(const struct field *field)
{
    return (field->offset + field->width + 7) / 8;
}

static u64 mask_of(const struct field *field)
{
    return UINT64_MAX >> (64 - field->width);
}

/* The field's number that has the same low bits. */
static i64 wrap(const struct field *field, u64 bits)
{
    bool is_negative = field->is_signed && ((bits >> (field->width - 1)) & 1) != 0;
    return (i64)(is_negative ? bits | ~mask_of(field) : bits & mask_of(field));
}

static i64 get_field(const struct kv_string *string, const struct field *field)
{
    u8 bytes[FIELD_BYTES_MAX] = {0};
    u64 skipped = field->offset % 8;
    kv_string_get(string, field->offset / 8, bytes, end_of(field) - (field->offset / 8));
    u64 word = (__builtin_bswap64(load_u64(bytes)) << skipped) | ((u64)bytes[8] >> (8 - skipped));
    return wrap(field, word >> (64 - field->width));
}

/* Flips the bits in which the field's old and new numbers differ. */
static void change_field(struct kv_string *string, const struct field *field, i64 from, i64 to)
{
    u8 bytes[FIELD_BYTES_MAX] = {0};
    u64 skipped = field->offset % 8;
    u64 size = end_of(field) - (field->offset / 8);
    u64 flips = ((u64)from ^ (u64)to) << (64 - field->width);
    kv_string_get(string, field->offset / 8, bytes, size);
    store_u64(bytes, load_u64(bytes) ^ __builtin_bswap64(flips >> skipped));
    bytes[8] ^= (u8)(flips << (8 - skipped));
    kv_string_put(string, field->offset / 8, bytes, size);
}

/* "#n" is n times `width`; with a width of 0 it is an error. Redis' limit is 512 MiB. */
static const char *parse_offset(const struct kv_argument *text, u32 width, u64 *offset)
{
    u32 prefix = width > 0 && text->size > 0 && text->data[0] == '#' ? 1 : 0;
    i64 number = 0;
    if (text->size == 0 || !kv_number_parse(text->data + prefix, text->size - prefix, &number) ||
        number < 0 || number > UINT32_MAX)
        return BAD_OFFSET;
    *offset = (u64)number * (prefix == 1 ? width : 1);
    return *offset > UINT32_MAX ? BAD_OFFSET : NULL;
}

/* ---- GETBIT and SETBIT ---- */

void kv_execute_getbit(struct execution *execution)
{
    struct kv_string string;
    struct field field = {.width = 1};
    if (kv_passes(execution, parse_offset(&execution->arguments[1], 0, &field.offset)) &&
        kv_string_open(execution, 0, &string))
        value_integer(execution->answer, get_field(&string, &field));
}

void kv_execute_setbit(struct execution *execution)
{
    const struct kv_argument *text = &execution->arguments[2];
    bool is_bit = kv_word_is(text, "0") || kv_word_is(text, "1");
    struct kv_string string;
    struct field field = {.width = 1};
    if (!kv_passes(execution, parse_offset(&execution->arguments[1], 0, &field.offset)) ||
        !kv_passes(execution, is_bit ? NULL : "ERR bit is not an integer or out of range") ||
        !kv_string_open(execution, 0, &string))
        return;
    i64 old = get_field(&string, &field);
    i64 bit = text->data[0] - '0';
    if (old != bit || end_of(&field) > string.size) {
        if (!kv_string_edit(&string, end_of(&field)))
            return;
        change_field(&string, &field, old, bit);
        kv_string_commit(&string, "setbit");
    }
    value_integer(execution->answer, old);
}

/* ---- BITFIELD ---- */

enum verb { VERB_GET, VERB_SET, VERB_INCRBY, VERB_OVERFLOW };
enum overflow { OVERFLOW_WRAP, OVERFLOW_SATURATE, OVERFLOW_FAIL };

struct subcommand {
    enum verb verb;
    enum overflow overflow; /* carries over to the next subcommand */
    struct field field;
    i64 operand;
};

static const char *parse_overflow(const struct kv_argument *text, enum overflow *overflow)
{
    static const char *const names[] = {"wrap", "sat", "fail"};
    u32 i = kv_word_index(text, names, ARRAY_LENGTH(names));
    if (i == ARRAY_LENGTH(names))
        return "ERR Invalid OVERFLOW type specified";
    *overflow = (enum overflow)i;
    return NULL;
}

static const char *parse_field(const struct kv_argument words[2], struct field *field)
{
    i64 width = 0;
    if (words[0].size == 0 || (words[0].data[0] != 'i' && words[0].data[0] != 'u'))
        return BAD_TYPE;
    field->is_signed = words[0].data[0] == 'i';
    if (!kv_number_parse(words[0].data + 1, words[0].size - 1, &width) || width < 1 ||
        width > (field->is_signed ? 64 : 63))
        return BAD_TYPE;
    field->width = (u32)width;
    return parse_offset(&words[1], field->width, &field->offset);
}

/* Reads the subcommand at `*at`, and moves past it. Returns an error, or NULL. */
static const char *parse_subcommand(const struct execution *execution, u32 *at,
                                    struct subcommand *call)
{
    static const struct {
        const char *name;
        u32 words;
    } verbs[] = {{"get", 3}, {"set", 4}, {"incrby", 4}, {"overflow", 2}};
    const struct kv_argument *words = &execution->arguments[*at];
    u32 verb = 0;
    while (verb < ARRAY_LENGTH(verbs) && !kv_word_is(words, verbs[verb].name))
        verb++;
    if (verb == ARRAY_LENGTH(verbs) || verbs[verb].words > execution->count - *at)
        return KV_SYNTAX_ERROR;
    *at += verbs[verb].words;
    call->verb = (enum verb)verb;
    if (call->verb == VERB_OVERFLOW)
        return parse_overflow(&words[1], &call->overflow);
    const char *error = parse_field(&words[1], &call->field);
    if (error != NULL || call->verb == VERB_GET)
        return error;
    return kv_number_parse(words[3].data, words[3].size, &call->operand) ? NULL : KV_NOT_AN_INTEGER;
}

/* The field's new number. Returns false if it overflows under OVERFLOW FAIL. */
static bool compute(const struct subcommand *call, i64 old, i64 *result)
{
    const struct field *field = &call->field;
    i64 max = (i64)(field->is_signed ? mask_of(field) >> 1 : mask_of(field));
    i64 min = field->is_signed ? -max - 1 : 0;
    i64 base = call->verb == VERB_INCRBY ? old : 0;
    if (!ckd_add(result, base, call->operand) && *result >= min && *result <= max)
        return true;
    bool is_above = call->operand > 0;
    /* Redis takes a negative number for a large one if the field is unsigned, or if the distance to
     * the maximum does not fit in 64 bits. */
    if (call->verb == VERB_SET && (!field->is_signed || call->operand < max - INT64_MAX))
        is_above = true;
    if (call->overflow == OVERFLOW_WRAP)
        *result = wrap(field, (u64)base + (u64)call->operand);
    else
        *result = is_above ? max : min;
    return call->overflow != OVERFLOW_FAIL;
}

/* Returns false after replying with an error, which can only precede the first change. */
static bool run_subcommand(struct kv_string *string, const struct subcommand *call,
                           struct buffer *replies)
{
    i64 old = get_field(string, &call->field);
    i64 result = old;
    if (call->verb != VERB_GET && !compute(call, old, &result)) {
        value_null(replies);
        return true;
    }
    if (result != old) {
        if (!kv_string_edit(string, 0))
            return false;
        change_field(string, &call->field, old, result);
    }
    value_integer(replies, call->verb == VERB_INCRBY ? result : old);
    return true;
}

struct plan {
    u32 replies;
    u64 size; /* that the writes need; 0: there are none */
};

static const char *make_plan(const struct execution *execution, struct plan *plan)
{
    struct subcommand call = {0};
    for (u32 at = 1; at < execution->count;) {
        const char *error = parse_subcommand(execution, &at, &call);
        if (error != NULL)
            return error;
        if (call.verb != VERB_OVERFLOW)
            plan->replies++;
        if (call.verb == VERB_SET || call.verb == VERB_INCRBY)
            plan->size = u64_max(plan->size, end_of(&call.field));
    }
    if (plan->size > 0 && execution->kv->executing == KV_BITFIELD_RO)
        return "ERR BITFIELD_RO only supports the GET subcommand";
    return NULL;
}

/* As in Redis, the string grows to hold every write, even one that then fails. */
void kv_execute_bitfield(struct execution *execution)
{
    struct buffer *replies = &execution->kv->gathered;
    struct subcommand call = {0};
    struct plan plan = {0};
    struct kv_string string;
    if (!kv_passes(execution, make_plan(execution, &plan)) ||
        !kv_string_open(execution, 0, &string) ||
        !kv_afford_reply(execution, plan.replies, (u64)plan.replies * sizeof(i64)) ||
        (plan.size > string.size && !kv_string_edit(&string, plan.size)))
        return;
    buffer_clear(replies);
    value_array(replies, plan.replies);
    for (u32 at = 1; at < execution->count;) {
        const char *error = parse_subcommand(execution, &at, &call);
        ASSERT(error == NULL);
        if (call.verb != VERB_OVERFLOW && !run_subcommand(&string, &call, replies))
            return;
    }
    kv_string_commit(&string, "setbit");
    if (execution->answer != NULL)
        buffer_append(execution->answer, replies->data, replies->size);
}
