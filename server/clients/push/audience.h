/* audience.h - counts the receivers of messages that go through the log.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_AUDIENCE_H
#define MAILRAFT_CLIENTS_AUDIENCE_H

#include "server/clients/push/census.h"
#include "server/kv/kv_audience.h"

/* What a direct PUBLISH would return now. */
u32 audience_count(const struct census *census, const struct kv_argument *channel, bool sharded);

/* Lists the subscribed channels if they are few. If that leaves subscriptions out, also lists the
 * script's first keys and arguments. Returns the encoding in `storage`, or NULL. */
const u8 *audience_of_script(const struct census *census, const struct kv_argument *arguments,
                             u32 count, struct kv_audience *storage);

#endif
