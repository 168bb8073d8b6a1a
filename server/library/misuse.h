/* misuse.h - argument checks of the public API. Each returns true, and sets `error` to
 * MAILRAFT_MISUSE, if the call must be rejected. They take no locks. */
#ifndef MAILRAFT_LIBRARY_MISUSE_H
#define MAILRAFT_LIBRARY_MISUSE_H

#include <unistd.h>

#include "server/library/inside.h"

static inline bool misuse_if(bool wrong, const char *message, struct mailraft_error *error)
{
    if (wrong)
        (void)error_say(error, MAILRAFT_MISUSE, "%s", message);
    return wrong;
}

#define MISUSE_NULL(argument, error) misuse_if((argument) == NULL, #argument " is NULL", error)

/* A forked child has none of the server's threads, and would wait for them forever. */
static inline bool misuse_server(const struct mailraft *server, struct mailraft_error *error)
{
    if (MISUSE_NULL(server, error))
        return true;
    pid_t owner = atomic_load_explicit(&server->process, memory_order_relaxed);
    return misuse_if(owner != 0 && owner != getpid(),
                     "the server runs in the parent process and cannot be used after fork", error);
}

#endif
