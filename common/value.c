/* value.c - see value.h. Formatted by hand, since nearly every command passes here. */
#include "common/value.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/value_scan.h"

enum { ERROR_TEXT_MAX = 1024, NUMBER_DIGITS_MAX = 18 };

/* ---- making one ---- */

u32 value_format_unsigned(u64 number, u8 *to)
{
    u32 size = 1;
    for (u64 rest = number; rest >= 10; rest /= 10)
        size++;
    for (u8 *at = to + size; at > to; number /= 10)
        *--at = (u8)('0' + number % 10);
    return size;
}

u32 value_format_number(i64 number, u8 to[VALUE_NUMBER_SIZE])
{
    if (number >= 0)
        return value_format_unsigned((u64)number, to);
    to[0] = '-';
    /* Negated as unsigned, since the least number has no positive counterpart. */
    return 1 + value_format_unsigned(0 - (u64)number, to + 1);
}

/* Appends a type's character, a number and the line's end, and then `more` bytes for the caller to
 * fill. Returns those. */
static inline u8 *append_head_before(struct buffer *to, char type, i64 number, size_t more)
{
    u8 *at = buffer_reserve(to, VALUE_NUMBER_SIZE + 3 + more);
    *at++ = (u8)type;
    if (number >= 0 && number < 100) { /* most lengths */
        if (number >= 10)
            *at++ = (u8)('0' + number / 10);
        *at++ = (u8)('0' + number % 10);
    } else {
        at += value_format_number(number, at);
    }
    *at++ = '\r';
    *at++ = '\n';
    to->size = (size_t)(at - to->data) + more;
    return at;
}

static void append_head(struct buffer *to, char type, i64 number)
{
    (void)append_head_before(to, type, number, 0);
}

void value_ok(struct buffer *to)
{
    if (to != NULL)
        buffer_append(to, "+OK\r\n", 5);
}

void value_word(struct buffer *to, const char *word)
{
    if (to == NULL)
        return;
    buffer_append(to, "+", 1);
    buffer_append_string(to, word);
    buffer_append(to, "\r\n", 2);
}

void value_null(struct buffer *to)
{
    if (to != NULL)
        buffer_append(to, "_\r\n", 3);
}

void value_integer(struct buffer *to, i64 number)
{
    if (to != NULL)
        append_head(to, ':', number);
}

u8 *value_bytes_reserve(struct buffer *to, size_t size)
{
    u8 *at = append_head_before(to, '$', (i64)size, size + 2);
    memcpy(at + size, "\r\n", 2);
    return at;
}

void value_bytes(struct buffer *to, const void *data, size_t size)
{
    if (to == NULL)
        return;
    u8 *at = value_bytes_reserve(to, size);
    if (size > 0)
        memcpy(at, data, size);
}

void value_string(struct buffer *to, const char *text)
{
    value_bytes(to, text, strlen(text));
}

void value_array(struct buffer *to, size_t count)
{
    if (to != NULL)
        append_head(to, '*', (i64)count);
}

void value_set(struct buffer *to, size_t count)
{
    if (to != NULL)
        append_head(to, '~', (i64)count);
}

void value_map(struct buffer *to, size_t count)
{
    if (to != NULL)
        append_head(to, '%', (i64)count);
}

void value_pairs(struct buffer *to, size_t count)
{
    if (to != NULL)
        append_head(to, VALUE_TYPE_PAIRS, (i64)count);
}

void value_keyed(struct buffer *to, size_t count)
{
    if (to != NULL)
        append_head(to, VALUE_TYPE_KEYED, (i64)count);
}

void value_double(struct buffer *to, const void *text, size_t size)
{
    if (to == NULL)
        return;
    u8 *at = buffer_reserve(to, size + 3);
    at[0] = ',';
    memcpy(at + 1, text, size);
    memcpy(at + 1 + size, "\r\n", 2);
    to->size += size + 3;
}

void value_null_array(struct buffer *to)
{
    if (to != NULL)
        buffer_append(to, "*-1\r\n", 5);
}

void value_error(struct buffer *to, const char *format, ...)
{
    if (to == NULL)
        return;
    char text[ERROR_TEXT_MAX];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof(text), format, list);
    va_end(list);
    size_t size = strlen(text);
    while (size > 0 && (text[size - 1] == '\r' || text[size - 1] == '\n'))
        text[--size] = '\0';
    for (char *at = text; *at != '\0'; at++) {
        if (*at == '\r' || *at == '\n')
            *at = ' ';
    }
    buffer_append(to, "-", 1);
    buffer_append_string(to, text);
    buffer_append(to, "\r\n", 2);
}

/* ---- reading one ---- */

/* The number of a header line. */
static bool read_header_number(const u8 *text, size_t size, i64 *number)
{
    bool negative = size > 0 && text[0] == '-';
    size_t first = negative ? 1 : 0;
    if (size == first || size - first > NUMBER_DIGITS_MAX)
        return false;
    *number = 0;
    for (size_t i = first; i < size; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        *number = *number * 10 + (text[i] - '0');
    }
    if (negative)
        *number = -*number;
    return true;
}

/* The size of the bulk that begins at `from` with a header line of `line` bytes, 0: it is none. */
static size_t bulk_size(const u8 *from, size_t size, size_t line, i64 announced)
{
    bool verbatim = from[0] == '=';
    if (announced == -1 && from[0] == '$')
        return line;
    if (announced < (verbatim ? 4 : 0) || size - line < 2 || (u64)announced > size - line - 2)
        return 0;
    const u8 *end = from + line + announced;
    if (end[0] != '\r' || end[1] != '\n' || (verbatim && from[line + 3] != ':'))
        return 0;
    /* As an error it is one line for RESP2. */
    if (from[0] == '!' && memchr(from + line, '\n', (size_t)announced) != NULL)
        return 0;
    return line + (size_t)announced + 2;
}

/* The size of the header line that begins here, with its end, 0: there is none. */
static size_t line_size(const u8 *from, size_t size)
{
    const u8 *newline = memchr(from, '\n', size);
    if (newline == NULL || newline - from < 2 || newline[-1] != '\r')
        return 0;
    /* cppcheck-suppress nullPointerArithmeticRedundantCheck ; it is not NULL here */
    return (size_t)(newline - from) + 1;
}

/* The size of the token with a header line of `line` bytes, 0: it is none; and how many values must
 * follow it. */
static size_t token_size(const u8 *from, size_t size, size_t line, u64 *elements)
{
    i64 number;
    *elements = 0;
    if (line == 0)
        return 0;
    switch (from[0]) {
    case '+':
    case '-':
    case ',':
    case '(':
    case '_':
    case '#':
    case ':':
        return line;
    case '$':
    case '=':
    case '!':
        return read_header_number(from + 1, line - 3, &number) ? bulk_size(from, size, line, number)
                                                               : 0;
    case '*':
    case '~':
    case '>':
    case '%':
    case VALUE_TYPE_PAIRS:
    case VALUE_TYPE_KEYED:
        /* Each element has three bytes at least. */
        if (!read_header_number(from + 1, line - 3, &number) ||
            number < (from[0] == '*' ? -1 : 0) || number > (i64)size)
            return 0;
        *elements = number < 0 ? 0 : (u64)number * (strchr("*~>", from[0]) != NULL ? 1 : 2);
        return line;
    default:
        return 0;
    }
}

static enum value_kind kind_of(const u8 *bytes)
{
    switch (bytes[0]) {
    case '+':
        return VALUE_WORD;
    case '-':
        return VALUE_ERROR;
    case ':':
        return VALUE_INTEGER;
    case '_':
        return VALUE_NULL;
    case '$':
        return bytes[1] == '-' ? VALUE_NULL : VALUE_BYTES;
    case '*':
        return bytes[1] == '-' ? VALUE_NULL : VALUE_ARRAY;
    default:
        return VALUE_OTHER;
    }
}

size_t value_read(const u8 *bytes, size_t size, struct value *value)
{
    *value = (struct value){.kind = VALUE_NONE};
    size_t line = line_size(bytes, size);
    size_t whole = token_size(bytes, size, line, &value->count);
    if (whole == 0)
        return 0;
    value->kind = kind_of(bytes);
    if (value->kind == VALUE_NULL || value->kind == VALUE_ARRAY)
        return whole;
    bool bulk = whole > line;
    value->data = bytes + (bulk ? line : 1);
    value->size = bulk ? whole - line - 2 : line - 3;
    return whole;
}

bool value_is_whole(const u8 *bytes, size_t size)
{
    size_t offset = 0;
    u64 missing = 1;
    while (missing > 0 && offset < size) {
        u64 elements = 0;
        size_t token = value_short_string_size(bytes + offset, size - offset);
        if (token == 0) {
            size_t line = line_size(bytes + offset, size - offset);
            token = token_size(bytes + offset, size - offset, line, &elements);
        }
        if (token == 0)
            return false;
        offset += token;
        missing += elements;
        missing--;
    }
    return missing == 0 && offset == size;
}
