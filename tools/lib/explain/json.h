/* json.h - builds and prints the tools' JSON output with jansson. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_JSON_H
#define MAILRAFT_TOOLS_EXPLAIN_JSON_H

#include <jansson.h>

#include "common/bytes.h"

struct json_field {
    const char *name;
    json_t *value;
};

/* JSON_FIELDS({"term", json_u64(term)}, ...) returns a new object that owns the values. Unlike
 * a format string, it is type-checked. */
#define JSON_FIELDS(...) json_from_fields((const struct json_field[]){__VA_ARGS__, {NULL, NULL}})
json_t *json_from_fields(const struct json_field *fields);

/* Replaces invalid UTF-8, which jansson rejects, with U+FFFD. */
json_t *json_text(const char *text);
/* Exact up to INT64_MAX, jansson's limit. Use json_hex for random IDs. */
json_t *json_u64(u64 number);
json_t *json_hex(u64 number, int digits);

/* Both write one line and release the value. */
void json_write(json_t *value, struct buffer *to);
void json_print(json_t *value);

#endif
