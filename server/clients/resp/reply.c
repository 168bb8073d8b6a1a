/* reply.c - see reply.h. */
#include "server/clients/resp/reply.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/value.h"
#include "common/value_scan.h"

enum { TEXT_MAX = 1024 };

/* "<type><number>\r\n" without the cost of a format. */
static void put_header(struct buffer *to, char type, i64 number)
{
    u8 *at = buffer_reserve(to, VALUE_NUMBER_SIZE + 3);
    at[0] = (u8)type;
    u32 size = 1 + value_format_number(number, at + 1);
    at[size++] = '\r';
    at[size++] = '\n';
    to->size += size;
}

void reply_simple(struct reply *reply, const char *text)
{
    buffer_append_string(reply->to, "+");
    buffer_append_string(reply->to, text);
    buffer_append_string(reply->to, "\r\n");
}

static void put_line(struct buffer *to, const char *type, const char *format, va_list list)
{
    char text[TEXT_MAX];
    (void)vsnprintf(text, sizeof(text), format, list);
    for (char *at = text; *at != '\0'; at++)
        if (*at == '\r' || *at == '\n')
            *at = ' ';
    buffer_append_string(to, type);
    buffer_append_string(to, text);
    buffer_append_string(to, "\r\n");
}

void reply_status(struct reply *reply, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    put_line(reply->to, "+", format, list);
    va_end(list);
}

void reply_error(struct reply *reply, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    put_line(reply->to, "-", format, list);
    va_end(list);
}

void reply_integer(struct reply *reply, i64 number)
{
    put_header(reply->to, ':', number);
}

void reply_bulk(struct reply *reply, const void *data, size_t size)
{
    value_bytes(reply->to, data, size);
}

void reply_text(struct reply *reply, const void *data, size_t size)
{
    static const char kind[] = "txt:";
    if (reply->protocol < 3) {
        reply_bulk(reply, data, size);
        return;
    }
    put_header(reply->to, '=', (i64)(size + sizeof(kind) - 1));
    buffer_append(reply->to, kind, sizeof(kind) - 1);
    buffer_append(reply->to, data, size);
    buffer_append(reply->to, "\r\n", 2);
}

void reply_string(struct reply *reply, const char *text)
{
    reply_bulk(reply, text, strlen(text));
}

void reply_format(struct reply *reply, const char *format, ...)
{
    char text[TEXT_MAX];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof(text), format, list);
    va_end(list);
    reply_string(reply, text);
}

void reply_null(struct reply *reply)
{
    buffer_append_string(reply->to, reply->protocol >= 3 ? "_\r\n" : "$-1\r\n");
}

void reply_null_array(struct reply *reply)
{
    buffer_append_string(reply->to, reply->protocol >= 3 ? "_\r\n" : "*-1\r\n");
}

void reply_array(struct reply *reply, size_t count)
{
    put_header(reply->to, '*', (i64)count);
}

void reply_map(struct reply *reply, size_t count)
{
    if (reply->protocol >= 3)
        put_header(reply->to, '%', (i64)count);
    else
        put_header(reply->to, '*', (i64)count * 2);
}

void reply_set(struct reply *reply, size_t count)
{
    put_header(reply->to, reply->protocol >= 3 ? '~' : '*', (i64)count);
}

/* ---- values made elsewhere ---- */

/* Whether the value, or head of one, that begins here is valid in that protocol. */
static bool is_native(u8 protocol, const u8 *from)
{
    if (protocol < 3)
        return from[0] == '+' || from[0] == '-' || from[0] == ':' || from[0] == '$' ||
               from[0] == '*';
    return from[0] != VALUE_TYPE_PAIRS && from[0] != VALUE_TYPE_KEYED &&
           (from[0] != '*' || from[1] != '-');
}

/* The size of the run of short strings that begins here. They are the same in both protocols. */
static size_t strings_size(const u8 *from, size_t size)
{
    size_t total = 0;
    for (size_t one; (one = value_short_string_size(from + total, size - total)) > 0;)
        total += one;
    return total;
}

bool reply_is_alike(u8 protocol, const u8 *value, size_t size)
{
    if (size == 0 || strchr("+-:$", value[0]) != NULL)
        return true;
    for (size_t offset = 0; offset < size;) {
        struct value part;
        size_t part_size = value_read(value + offset, size - offset, &part);
        if (part_size == 0 || !is_native(protocol, value + offset))
            return false;
        offset += part_size;
        offset += strings_size(value + offset, size - offset);
    }
    return true;
}

/* ---- conversion ---- */

/* Converts one value, or the head of one, that is not native. Pairs come out flat. */
static void convert_part(struct reply *reply, u8 type, const struct value *part)
{
    switch (type) {
    case '_':
    case '*':
        reply_null(reply);
        break;
    case VALUE_TYPE_KEYED:
        reply_map(reply, part->count / 2);
        break;
    case '#':
        reply_integer(reply, part->data[0] == 't');
        break;
    case ',':
    case '(':
        reply_bulk(reply, part->data, part->size);
        break;
    case '=': /* "txt:" is no part of the string */
        reply_bulk(reply, part->data + 4, part->size - 4);
        break;
    case '!':
        buffer_append(reply->to, "-", 1);
        buffer_append(reply->to, part->data, part->size);
        buffer_append(reply->to, "\r\n", 2);
        break;
    default:
        reply_array(reply, part->count);
        break;
    }
}

/* Does not recurse, because a value from another server may nest arbitrarily. Only the outermost
 * list of pairs is nested; the store never puts one inside another. */
void reply_convert(struct buffer *to, u8 protocol, const u8 *value, size_t size)
{
    struct reply reply = {to, protocol};
    u64 pairs_left = 0;
    u64 values_left = 0; /* of the current pair, at any depth */
    if (size == 0 || value[0] == '+' || value[0] == '-' || value[0] == ':') {
        buffer_append(to, value, size);
        return;
    }
    (void)buffer_reserve(to, size + VALUE_NUMBER_SIZE); /* a map's count can gain a digit */
    for (size_t offset = 0; offset < size;) {
        struct value part;
        const u8 *from = value + offset;
        size_t run = pairs_left == 0 && values_left == 0 ? strings_size(from, size - offset) : 0;
        if (run > 0) {
            buffer_append(to, from, run);
            offset += run;
            continue;
        }
        size_t whole = value_read(from, size - offset, &part);
        ASSERT(whole > 0);
        offset += whole;
        if (values_left == 0 && pairs_left > 0) {
            reply_array(&reply, 2);
            pairs_left--;
            values_left = 2;
        }
        if (values_left > 0) {
            values_left += part.count - 1;
        } else if (from[0] == (protocol >= 3 ? VALUE_TYPE_PAIRS : VALUE_TYPE_KEYED)) {
            pairs_left = part.count / 2;
            reply_array(&reply, pairs_left);
            continue;
        }
        if (is_native(protocol, from))
            buffer_append(to, from, whole);
        else
            convert_part(&reply, from[0], &part);
    }
}
