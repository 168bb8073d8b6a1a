/* names.h - the names at which this server listens, before it does.
 *
 * They may not be known for a moment when a machine starts: the name service is not up yet, or has
 * not heard of this server. That is no wrong configuration, and is waited for. */
#ifndef MAILRAFT_LIBRARY_NAMES_H
#define MAILRAFT_LIBRARY_NAMES_H

#include "common/report.h"
#include "server/rules/membership/configuration.h"

/* Waits until both addresses of `self` can be resolved ("": there is none), and says what it waits
 * for. A name service that does not answer is waited for as long as it takes; a name that it does
 * not know, for 30 seconds. `leave_off` waits for so long, and returns whether to leave off: then
 * it is ERROR_BUSY. Other errors: ERROR_CONFIG, ERROR_SYSTEM. Thread: any. Blocks. */
WARN_UNUSED enum error_code names_await(const struct member *self,
                                        bool (*leave_off)(void *context, u64 wait_ns),
                                        void *context, struct report *report, struct error *error);

#endif
