/* audience.h - counts the receivers of messages that go through the log.
 *
 * A script's channels are known only when it runs, and all servers must return the same count. So
 * its entry carries the counts that it may need (kv_audience.h).
 *
 * Rejected: undoing a script that needs another count, and running it again. It would then follow
 * the later commands of its pipeline, or these would have to wait for it.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_AUDIENCE_H
#define MAILRAFT_CLIENTS_AUDIENCE_H

#include "server/clients/push/census.h"
#include "server/clients/push/counting_scripts.h"
#include "server/kv/kv_audience.h"

/* All zeros is the initial state. */
struct audience {
    struct counting_scripts scripts;
    struct buffer table; /* of all subscriptions; empty: they are too many */
    u64 table_changes;   /* census.changes when it was built */
};

/* A call of a script that may write. */
struct audience_call {
    enum kv_command command;
    const struct kv_argument *arguments;
    u32 count;
    u32 level;
    bool *has_table; /* whether its transaction carries one, which is updated; NULL: it has none */
};

/* What a direct PUBLISH would return now. */
u32 audience_count(const struct census *census, const struct kv_argument *channel, bool sharded);

/* Lists the subscribed channels if they are few. If that leaves subscriptions out, a script that
 * uses the count gets the table of all. Any other, or if the table would be too large, also gets
 * the counts for its first keys and arguments. The result is NULL, or borrowed from `storage` or
 * `audience` until the next call. */
const u8 *audience_of_script(struct audience *audience, const struct census *census,
                             const struct audience_call *call, struct kv_audience *storage);

#endif
