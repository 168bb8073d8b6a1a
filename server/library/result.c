/* result.c - result codes, errors and replies of the public API. See mailraft.h and inside.h. */
#include <stdarg.h>
#include <stdio.h>

#include "common/memory.h"
#include "server/library/inside.h"

const char *mailraft_result_word(enum mailraft_result result)
{
    static const char *const words[] = {
        [MAILRAFT_OK] = "ok",
        [MAILRAFT_NO_LEADER] = "no-leader",
        [MAILRAFT_BUSY] = "busy",
        [MAILRAFT_NO_SPACE] = "no-space",
        [MAILRAFT_TOO_LARGE] = "too-large",
        [MAILRAFT_STOPPED] = "stopped",
        [MAILRAFT_REFUSED] = "refused",
        [MAILRAFT_MISUSE] = "misuse",
        [MAILRAFT_UNKNOWN] = "unknown",
        [MAILRAFT_WRONG] = "wrong",
        [MAILRAFT_MISSING] = "missing",
        [MAILRAFT_EXISTS] = "exists",
        [MAILRAFT_LOCKED] = "locked",
        [MAILRAFT_MISMATCH] = "mismatch",
        [MAILRAFT_CORRUPT] = "corrupt",
        [MAILRAFT_IO] = "io",
        [MAILRAFT_UNAVAILABLE] = "unavailable",
        [MAILRAFT_SYSTEM] = "system",
        [MAILRAFT_REMOVED] = "removed",
    };
    return (size_t)result < ARRAY_LENGTH(words) ? words[result] : "none";
}

static enum mailraft_result result_of(enum error_code code)
{
    switch (code) {
    case ERROR_NONE:
        return MAILRAFT_OK;
    case ERROR_USAGE:
        return MAILRAFT_MISUSE;
    case ERROR_CONFIG:
        return MAILRAFT_WRONG;
    case ERROR_FORMAT:
    case ERROR_CORRUPT:
        return MAILRAFT_CORRUPT;
    case ERROR_MISSING:
        return MAILRAFT_MISSING;
    case ERROR_UNAVAILABLE:
        return MAILRAFT_UNAVAILABLE;
    case ERROR_SYSTEM:
        return MAILRAFT_SYSTEM;
    case ERROR_EXISTS:
        return MAILRAFT_EXISTS;
    case ERROR_IO:
        return MAILRAFT_IO;
    case ERROR_NO_SPACE:
        return MAILRAFT_NO_SPACE;
    case ERROR_BUSY:
        return MAILRAFT_STOPPED;
    case ERROR_LOCKED:
        return MAILRAFT_LOCKED;
    case ERROR_REMOVED:
        return MAILRAFT_REMOVED;
    case ERROR_MISMATCH:
        return MAILRAFT_MISMATCH;
    }
    UNREACHABLE();
}

enum mailraft_result error_give(struct mailraft_error *error, enum error_code code,
                                const struct error *from)
{
    return error_say(error, result_of(code), "%s", code != ERROR_NONE ? from->text : "");
}

enum mailraft_result error_say(struct mailraft_error *error, enum mailraft_result result,
                               const char *format, ...)
{
    if (error == NULL)
        return result;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error->text, sizeof(error->text), format, arguments);
    va_end(arguments);
    error->result = result;
    error->server = 0;
    return result;
}

void mailraft_answer_free(struct mailraft_answer *answer)
{
    if (answer == NULL)
        return;
    memory_free(answer->data);
    answer->data = NULL;
    answer->data_size = 0;
}
