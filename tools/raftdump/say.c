/* say.c - see say.h. */
#include "tools/raftdump/say.h"

#include <stdarg.h>

void damage(struct dump *dump, const char *file, u64 offset, const char *format, ...)
{
    char what[TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);
    dump->damages++;
    if (dump->json)
        json_print(JSON_FIELDS({"kind", json_text("damage")}, {"file", json_text(file)},
                               {"offset", json_u64(offset)}, {"what", json_text(what)}));
    else
        printf("DAMAGE    %s: offset %" PRIu64 ": %s\n", file, offset, what);
}
