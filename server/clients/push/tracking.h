/* tracking.h - client-side caching for connections: which of their commands are tracked, and where
 * their invalidations go. tracking_table.h decides what to invalidate.
 *
 * A tracking connection's write completes when this server has applied it, and its reply is held
 * until the table has processed its revision. So the client never reads its cache between its own
 * write and that write's invalidation. The held revision also identifies own writes for NOLOOP.
 *
 * Functions that take a connection require that it tracks, unless they say otherwise.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_TRACKING_H
#define MAILRAFT_CLIENTS_TRACKING_H

#include "server/clients/push/push.h"
#include "server/clients/push/tracking_table.h"

enum tracking_mode { TRACKING_DEFAULT, TRACKING_OPT_IN, TRACKING_OPT_OUT, TRACKING_BROADCAST };

struct tracking {
    struct tracking_table table;
    struct push *push;
    struct buffer waiting; /* connections with a held reply; a reference to each */
};

struct tracked_client {
    struct tracker tracker;
    struct tracking *tracking;
    struct connection *connection;
    enum tracking_mode mode;
    struct connection *target; /* of REDIRECT, with a reference; NULL: none */
    bool is_target_lost;       /* an invalidation has found it closed */
    bool is_waiting;           /* it is in `waiting` */
    bool caching;              /* CLIENT CACHING applies to the current command */
    bool keeps_caching;        /* and to the next one */
    u64 command;               /* number of the current command */
    struct buffer keys;        /* of that command or transaction, until it is submitted */
    bool expects_report;       /* its reply may name further keys (kv_reads.h) */
    bool has_unknown_keys;
    u64 prefix_bytes;
};

void tracking_init(struct tracking *tracking, struct kv_history *history, struct push *push);
void tracking_deinit(struct tracking *tracking);

/* Turns tracking on, or changes its options; broadcast mode cannot be entered or left that way. No
 * command of the connection may be in flight. `target` may be NULL. */
void tracking_enable(struct tracking *tracking, struct connection *connection,
                     enum tracking_mode mode, bool skips_own, struct connection *target);
void tracking_add_prefix(struct connection *connection, const struct kv_argument *prefix);
/* The connection need not track. */
void tracking_disable(struct connection *connection);

/* Pins a lane while it is either end of a REDIRECT, since a move changes its ID. It need not
 * track. */
void tracking_pin_lane(const struct connection *connection);

/* Called before each attempt to dispatch a command. */
void tracking_begin_command(struct connection *connection, const struct kv_argument *name);
/* Notes the keys of a store command, if the client may cache its reply. Returns whether the command
 * can read further keys, which the store should report. */
bool tracking_note_keys(const struct connection *connection, const struct kv_command_info *info,
                        const struct kv_argument *arguments, u32 count);
/* The next command that is submitted may read any key. */
void tracking_note_unknown_keys(const struct connection *connection);
/* Tells the client at once to empty its cache. */
void tracking_invalidate_all(const struct connection *connection);
/* The continuation for a command that has none; NULL: it needs none. The connection need not
 * track. */
const struct continuation *tracking_continuation(const struct connection *connection);
/* If the reply for this slot has a report, registers its keys and removes it from the reply. The
 * connection need not track. */
void tracking_take_report(const struct connection *connection, u64 slot, struct slot_reply *reply);
/* Registers the noted keys for a command that has its reply slot and is not posted yet. */
void tracking_submit(struct connection *connection, struct command *command);
/* connection_send, with the invalidations that follow completed reads and the held replies
 * that are due. */
enum connection_sent tracking_flush(struct connection *connection);

/* Called in each round. Schedules the connections that have something to send. */
void tracking_work(struct tracking *tracking, u64 now_ns, u64 stale_from_ns);

/* Whether a CLIENT CACHING waits for the command that it applies to. The connection need not
 * track. */
static inline bool tracking_awaits_command(const struct connection *connection)
{
    const struct tracked_client *client = connection->tracked;
    return client != NULL && client->caching && client->keeps_caching;
}

/* The connection need not track. */
static inline bool tracking_is_broadcast(const struct connection *connection)
{
    return connection->tracked != NULL && connection->tracked->mode == TRACKING_BROADCAST;
}

#endif
