/* kv_stream.c - see kv_stream.h. */
#include "server/kv/types/kv_stream.h"

#include <stdckdint.h>

enum { ID_TEXT_MAX = 127, SIZE_BITS = 7, SIZE_CONTINUES = 0x80 };

/* Like Redis, accepts leading white space, a sign and leading zeros, but no negative number. */
static bool parse_number(const u8 *at, const u8 *end, u64 *number)
{
    while (at < end && (*at == ' ' || (*at >= '\t' && *at <= '\r')))
        at++;
    bool negative = at < end && *at == '-';
    at += negative || (at < end && *at == '+');
    *number = 0;
    for (const u8 *digit = at; digit < end; digit++)
        if (*digit < '0' || *digit > '9' || ckd_mul(number, *number, 10) ||
            ckd_add(number, *number, *digit - '0'))
            return false;
    return at < end && (!negative || *number == 0);
}

bool kv_stream_id_parse(const struct kv_argument *text, struct kv_stream_id *id, bool *automatic)
{
    if (text->size == 0 || text->size > ID_TEXT_MAX)
        return false;
    const u8 *end = text->data + strnlen((const char *)text->data, text->size);
    const u8 *dash = memchr(text->data, '-', (size_t)(end - text->data));
    if (automatic != NULL)
        *automatic = dash != NULL && end - dash == 2 && dash[1] == '*';
    if (dash == NULL)
        return parse_number(text->data, end, &id->ms);
    return parse_number(text->data, dash, &id->ms) &&
           ((automatic != NULL && *automatic) || parse_number(dash + 1, end, &id->sequence));
}

static u8 *format_number(u8 *to, u64 number)
{
    if (number >= 10)
        to = format_number(to, number / 10);
    *to = (u8)('0' + number % 10);
    return to + 1;
}

u32 kv_stream_id_format(struct kv_stream_id id, u8 text[KV_STREAM_ID_TEXT_SIZE])
{
    u8 *dash = format_number(text, id.ms);
    *dash = '-';
    return (u32)(format_number(dash + 1, id.sequence) - text);
}

u8 *kv_stream_number_store(u8 *to, u64 number)
{
    u32 size = number == 0 ? 0 : 8 - (u32)__builtin_clzll(number) / 8;
    *to++ = (u8)size;
    while (size-- > 0)
        *to++ = (u8)(number >> (8 * size));
    return to;
}

struct kv_argument kv_stream_id_store(struct kv_stream_id id, u8 to[KV_STREAM_ID_SIZE_MAX])
{
    return (struct kv_argument){
        to, (u32)(kv_stream_number_store(kv_stream_number_store(to, id.ms), id.sequence) - to)};
}

static bool load_number(struct kv_argument *rest, u64 *number)
{
    struct kv_argument digits;
    if (rest->size == 0 || rest->data[0] > sizeof(*number) ||
        !kv_stream_next_string(rest, &digits) || (digits.size > 0 && digits.data[0] == 0))
        return false;
    for (u32 i = 0; i < digits.size; i++)
        *number = *number << 8 | digits.data[i];
    return true;
}

struct kv_stream_id kv_stream_id_load(const struct kv_argument *stored)
{
    struct kv_argument rest = *stored;
    struct kv_stream_id id = {0};
    if (load_number(&rest, &id.ms) && load_number(&rest, &id.sequence) && rest.size == 0)
        return id;
    return (struct kv_stream_id){0};
}

struct kv_stream_id kv_stream_metadata_load(const struct kv_argument *metadata,
                                            struct kv_argument *names)
{
    struct kv_argument rest = *metadata;
    struct kv_stream_id id = {0};
    if (!load_number(&rest, &id.ms) || !load_number(&rest, &id.sequence))
        rest.size = 0;
    if (names != NULL)
        *names = rest;
    return id;
}

struct kv_argument kv_stream_swap_name(struct kv_argument *names, const struct kv_argument *name)
{
    struct kv_argument shared;
    if (!kv_stream_next_string(names, &shared))
        return *name;
    if (name->size == 0)
        return shared;
    if (name->size == shared.size && memcmp(name->data, shared.data, shared.size) == 0)
        return (struct kv_argument){name->data, 0};
    return *name;
}

void kv_stream_append_string(struct buffer *entry, const struct kv_argument *string)
{
    u8 head[5];
    size_t count = 0;
    u32 size = string->size;
    for (; size >= SIZE_CONTINUES; size >>= SIZE_BITS)
        head[count++] = (u8)(size | SIZE_CONTINUES);
    head[count++] = (u8)size;
    buffer_append(entry, head, count);
    buffer_append(entry, string->data, string->size);
}

bool kv_stream_next_string(struct kv_argument *rest, struct kv_argument *string)
{
    u64 size = 0;
    u32 head = 0;
    do {
        if (head == rest->size || head * SIZE_BITS >= 32)
            return false;
        size |= (u64)(rest->data[head] % SIZE_CONTINUES) << (head * SIZE_BITS);
    } while (rest->data[head++] >= SIZE_CONTINUES);
    if (size > rest->size - head)
        return false;
    *string = (struct kv_argument){rest->data + head, (u32)size};
    *rest = (struct kv_argument){string->data + size, rest->size - head - string->size};
    return true;
}

static u64 skip_strings(struct kv_argument *rest)
{
    struct kv_argument string;
    u64 count = 0;
    while (kv_stream_next_string(rest, &string))
        count++;
    return count;
}

u64 kv_stream_string_count(const struct kv_argument *entry)
{
    struct kv_argument rest = *entry;
    return skip_strings(&rest);
}

bool kv_stream_entry_is_valid(const struct kv_argument *id, const struct kv_argument *entry)
{
    const struct kv_stream_id zero = {0};
    struct kv_argument rest = *entry;
    u64 count = skip_strings(&rest);
    return kv_stream_id_is_less(zero, kv_stream_id_load(id)) && count > 0 && count % 2 == 0 &&
           rest.size == 0;
}
