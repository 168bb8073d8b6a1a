/* listeners.h - those who hear what happens to a server, each in its own time.
 *
 * Whoever tells an event puts a copy into the queue of each listener that wants its kind, and goes
 * on; a thread for each takes them out and calls the program. A full queue takes no more: what is
 * left out is counted, and told in its place (MAILRAFT_EVENT_LOST). While nobody wants an event,
 * telling it costs one look.
 *
 * A listener may end itself, or another, from within its own call. Then nobody can wait for the
 * thread at once, so that it is waited for when the next comes or goes.
 *
 * Thread: any. Locks: its own, a leaf; nobody is called under it. */
#ifndef MAILRAFT_LIBRARY_LISTENERS_H
#define MAILRAFT_LIBRARY_LISTENERS_H

#include <stdatomic.h>

#include "common/sync.h"
#include "server/include/mailraft.h"

enum { LISTENER_EVENTS_MAX = 1024 /* that wait for one listener */ };

struct listeners {
    _Atomic u64 kinds; /* somebody wants these, a bit each */
    struct mutex lock;
    struct mailraft_listener *first; /* Guarded by lock. */
};

void listeners_init(struct listeners *listeners);
/* Ends all that are left. Blocks until none is called any more. */
void listeners_deinit(struct listeners *listeners);

/* Tells all who want to know; `context` is the listeners. The time is filled in. Never blocks. */
void listeners_tell(void *context, const struct mailraft_event *event);

/* As mailraft_listen and mailraft_unlisten. Errors: ERROR_SYSTEM. */
WARN_UNUSED enum error_code
listeners_add(struct listeners *listeners, u64 kinds,
              void (*hear)(void *context, const struct mailraft_event *event), void *context,
              struct mailraft_listener **listener, struct error *error);
void listeners_remove(struct mailraft_listener *listener);

/* Whether the calling thread is a listener's, of whatever server. */
bool listeners_are_inside(void);

#endif
