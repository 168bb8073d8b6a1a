/* argument_limit.c - see argument_limit.h. */
#include "server/clients/commands/argument_limit.h"

enum { NAMES_MAX = 1023 }; /* after the command's name */

bool argument_limit_check(struct call *call)
{
    static const char *const limited[][2] = {{"acl", "setuser"},  {"command", "docs"},
                                             {"command", "info"}, {"config", "get"},
                                             {"config", "set"},   {"latency", "histogram"}};
    if (call->count - 1 <= NAMES_MAX)
        return true;
    for (size_t i = 0; i < ARRAY_LENGTH(limited); i++) {
        if (kv_word_is(&call->arguments[0], limited[i][0]) &&
            kv_word_is(&call->arguments[1], limited[i][1])) {
            reply_error(&call->reply, "ERR '%s' takes at most %d arguments", limited[i][0],
                        NAMES_MAX);
            return false;
        }
    }
    return true;
}
