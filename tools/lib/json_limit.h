/* json_limit.h - parses one line of JSON in bounded memory.
 *
 * Jansson allocates about 100 bytes for each value, so limiting the length of a line is not enough:
 * a file that holds one large array would take twenty times its size. */
#ifndef MAILRAFT_TOOLS_LIB_JSON_LIMIT_H
#define MAILRAFT_TOOLS_LIB_JSON_LIMIT_H

#include <jansson.h>

#include "common/error.h"
#include "common/types.h"

enum { JSON_LINE_VALUES_MAX = 10000 };

static inline bool json_has_too_many_values(const char *line, size_t size)
{
    bool in_string = false;
    size_t values = 0;
    for (size_t i = 0; i < size && values <= JSON_LINE_VALUES_MAX; i++) {
        if (in_string && line[i] == '\\')
            i++;
        else if (line[i] == '"')
            in_string = !in_string;
        else if (!in_string && (line[i] == ',' || line[i] == '[' || line[i] == '{'))
            values++;
    }
    return values > JSON_LINE_VALUES_MAX;
}

/* As json_loadb. Returns NULL after setting `error` to ERROR_FORMAT or ERROR_SYSTEM. */
static inline json_t *json_load_line(const char *line, size_t size, size_t flags,
                                     struct error *error)
{
    if (json_has_too_many_values(line, size)) {
        (void)error_set(error, ERROR_FORMAT,
                        "more than %d JSON values in one line; write one object per line",
                        JSON_LINE_VALUES_MAX);
        return NULL;
    }
    json_error_t why;
    json_t *value = json_loadb(line, size, flags, &why);
    if (value == NULL && why.column < 0)
        (void)error_set(error, ERROR_SYSTEM, "out of memory for a line of %zu bytes", size);
    else if (value == NULL)
        (void)error_set(error, ERROR_FORMAT, "column %d: %s", why.column, why.text);
    return value;
}

#endif
