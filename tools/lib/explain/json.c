/* json.c - see json.h. */
#include "tools/lib/explain/json.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"

json_t *json_from_fields(const struct json_field *fields)
{
    json_t *object = json_object();
    for (; fields->name != NULL; fields++)
        json_object_set_new(object, fields->name, fields->value);
    return object;
}

json_t *json_text(const char *text)
{
    struct buffer valid;
    buffer_init(&valid);
    for (size_t at = 0, size = strlen(text); at < size;) {
        size_t length = text_utf8_length((const u8 *)text + at, size - at);
        buffer_append(&valid, length > 0 ? text + at : "\uFFFD", length > 0 ? length : 3);
        at += length > 0 ? length : 1;
    }
    json_t *string = json_stringn(valid.size > 0 ? (const char *)valid.data : "", valid.size);
    buffer_deinit(&valid);
    return string;
}

json_t *json_u64(u64 number)
{
    return number <= INT64_MAX ? json_integer((json_int_t)number) : json_real((double)number);
}

json_t *json_hex(u64 number, int digits)
{
    return json_sprintf("%0*" PRIx64, digits, number);
}

/* jansson does not escape DEL and the C1 controls, which a terminal would interpret. */
static int append_escaped(const char *text, size_t size, void *to)
{
    for (size_t at = 0; at < size;) {
        size_t length = text_control_length((const u8 *)text + at, size - at);
        if (length > 0)
            buffer_append_format(to, "\\u%04x", (u8)text[at + length - 1]);
        else
            buffer_append(to, text + at, 1);
        at += length > 0 ? length : 1;
    }
    return 0;
}

void json_write(json_t *value, struct buffer *to)
{
    json_dump_callback(value, append_escaped, to, JSON_COMPACT);
    buffer_append_string(to, "\n");
    json_decref(value);
}

void json_print(json_t *value)
{
    struct buffer line;
    buffer_init(&line);
    json_write(value, &line);
    (void)fwrite(line.data, 1, line.size, stdout);
    buffer_deinit(&line);
}
