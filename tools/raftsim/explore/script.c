/* script.c - see script.h. */
#include "tools/raftsim/explore/script.h"

#include <stdarg.h>

void script_add(struct script *script, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t left = sizeof(script->text) - script->size;
    int size = vsnprintf(script->text + script->size, left, format, arguments);
    va_end(arguments);
    ASSERT(size >= 0 && (size_t)size < left);
    script->size += (size_t)size;
}

struct server_names script_servers(cluster_set set)
{
    struct server_names names = {""};
    size_t size = 0;
    FOR_SERVERS(id, set)
    {
        if (size > 0)
            names.text[size++] = ',';
        names.text[size++] = (char)('0' + id);
    }
    return names;
}
