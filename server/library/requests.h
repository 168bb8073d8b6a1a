/* requests.h - what the program around the server asks of it, and how it hears the answer.
 *
 * Each request is a command like a client's, with a sink that calls the program back. Whoever wants
 * to wait does so with a deadline of its own: a server whose disk has stalled answers nobody.
 *
 * Thread: any, but where a function says otherwise. */
#ifndef MAILRAFT_LIBRARY_REQUESTS_H
#define MAILRAFT_LIBRARY_REQUESTS_H

#include <stdatomic.h>

#include "server/include/mailraft.h"
#include "server/mail/mailbox.h"

/* Puts a copy of these bytes in place of what the answer holds. `answer` may be NULL. */
void answer_put(struct mailraft_answer *answer, const void *data, size_t size);

struct requests {
    struct command_sink sink;
    _Atomic u64 in_flight; /* excluding status requests */
    _Atomic bool closed;
    struct mutex lock; /* a leaf */
    struct condition drained;
};

void requests_init(struct requests *requests);
void requests_deinit(struct requests *requests);

/* A copy of these bytes, with room for a record's header before them. */
struct span request_body(const void *data, size_t size);

/* Posts the command, consuming the body, and waits until `deadline_ns` (0: not at all) if the
 * mailbox is full. After MAILRAFT_OK, `done` is called once, on a thread of the server. Otherwise
 * the result is MAILRAFT_BUSY or MAILRAFT_STOPPED, and `done` is not called. */
WARN_UNUSED enum mailraft_result requests_post(struct requests *requests, struct mailbox *mailbox,
                                               enum command_class class, struct span body,
                                               u64 deadline_ns, mailraft_done *done, void *context);

/* While closed, only status requests are accepted. */
void requests_set_closed(struct requests *requests, bool closed);
/* After closing: waits until all accepted requests have their results, or the deadline. Blocks. */
void requests_drain(struct requests *requests, u64 deadline_ns);

/* Calls the program back, with the same restrictions as in `done`. */
void requests_call(void (*callback)(void *context), void *context);

/* Whether the calling thread is within such a `done`: whoever waits there for the server waits for
 * himself. */
bool requests_are_inside(void);

/* ---- to wait for an answer ---- */

struct wait;

/* One reference is the caller's, one is whoever's answers: hand it over with wait_done. */
struct wait *wait_create(void);
void wait_done(void *wait, enum mailraft_result result, const struct mailraft_answer *answer,
               const struct mailraft_error *error);

/* Returns whether the answer has come by the deadline. Blocks. */
bool wait_until(struct wait *wait, u64 deadline_ns);

/* Returns the result, and gives the reference back. MAILRAFT_UNKNOWN at the deadline. The answer's
 * memory goes to `answer`; it and `error` may be NULL. Blocks. */
enum mailraft_result wait_end(struct wait *wait, u64 deadline_ns, struct mailraft_answer *answer,
                              struct mailraft_error *error);

#endif
