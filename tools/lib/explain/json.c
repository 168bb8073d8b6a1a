/* json.c - see json.h. */
#include "tools/lib/explain/json.h"

#include <stdio.h>
#include <string.h>

#include "common/text.h"

void json_append_string(struct buffer *to, const char *text, size_t size_max)
{
    size_t size = strnlen(text, size_max);
    buffer_append_string(to, "\"");
    u8 *escaped = buffer_reserve(to, size * TEXT_ESCAPE_FACTOR);
    to->size += text_escape((char *)escaped, text, size);
    buffer_append_string(to, "\"");
}

void json_print_field(const char *name, const char *value)
{
    struct buffer text;
    buffer_init(&text);
    json_append_string(&text, value, strlen(value));
    printf(",\"%s\":%.*s", name, (int)text.size, (const char *)text.data);
    buffer_deinit(&text);
}
