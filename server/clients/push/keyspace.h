/* keyspace.h - keyspace notifications, as Redis has them: messages about keys that have changed.
 *
 * A change is an event, or several, with Redis' names: SET is `set`, DECR is `incrby`. Who listens
 * at this server to __keyspace@N__:KEY hears the event, who listens to __keyevent@N__:EVENT the
 * key. Which classes of events there are to be heard, notify-keyspace-events says, in Redis'
 * letters.
 *
 * They are made of the machine's history (kv/kv_history.h) by the port: whoever writes does
 * not wait for them, they come when this server has executed the change, and a port that is slower
 * than the history forgets disconnects their subscribers. While none are wanted, or nobody listens,
 * there is nothing to do. A server that starts again tells nothing of what was in its log by then,
 * so that nobody hears anything twice.
 *
 * There are no misses (m): what only reads leaves no change. CAS is `set`, RAFT.BIND is `expire`. A
 * SET whose time is past is one `del`, or nothing, where Redis tells of `set`, `expire` and
 * `expired`.
 *
 * Thread: the port's, but for keyspace_select. */
#ifndef MAILRAFT_CLIENTS_KEYSPACE_H
#define MAILRAFT_CLIENTS_KEYSPACE_H

#include "server/clients/push/keyspace_classes.h"
#include "server/clients/push/pubsub.h"
#include "server/kv/kv_history.h"

struct keyspace {
    struct kv_history *history; /* NULL: none is kept, and there are no notifications */
    struct pubsub *pubsub;
    u32 configured;             /* this server's setting; used by the server thread */
    _Atomic u64 wanted_after;   /* notifications are wanted for later revisions, */
    _Atomic u64 wanted_through; /* up to this one */
    bool on;                    /* there may be something to tell */
    u64 from;                   /* of changes of later revisions than this */
    u64 revision;               /* what was changed up to here is told, or has not been wanted */
    u64 looked;                 /* the history's end, when it was last looked at */
    bool placed;                /* `mark` is where to go on; else it is behind `revision` */
    bool more;                  /* there was no time for all */
    bool awaits;                /* this round has requested a wake-up from the history */
    struct kv_mark mark;
    struct buffer channel; /* scratch */
    struct buffer renamed; /* the new name of the key whose old one is removed next */
    u8 renamed_database;   /* and its new database */
    u8 database;           /* of the event that is being sent */
};

/* Enables these classes, or none, for the changes after `revision`. Needs a history. Thread: the
 * server's. */
void keyspace_select(struct keyspace *keyspace, u32 classes, u64 revision);
void keyspace_deinit(struct keyspace *keyspace);

/* Publishes the next notifications. Called in each round. */
void keyspace_work(struct keyspace *keyspace);
/* Time until keyspace_work is due without an event; -1: never. */
int keyspace_timeout_ms(const struct keyspace *keyspace);
/* The revision through which subscribers have their notifications; UINT64_MAX: there are none. */
u64 keyspace_read_through(const struct keyspace *keyspace);

#endif
