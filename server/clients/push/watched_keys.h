/* watched_keys.h - notes when the keys of this server's open WATCH commands were last written.
 *
 * The store remembers only so many removals, so it cannot always tell whether a missing key was
 * created and removed after a WATCH (KV_WATCH_UNSURE). The server that received the WATCH can: a
 * key is registered before that read is submitted, and all later changes come from the history.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_WATCHED_KEYS_H
#define MAILRAFT_CLIENTS_WATCHED_KEYS_H

#include "common/bytes.h"
#include "server/clients/push/topic_table.h"
#include "server/kv/kv_history.h"
#include "server/kv/kv_transaction.h"

/* One connection, from its first WATCH to the end of its transaction. */
struct key_watcher {
    struct topic_link link; /* by the connection's ID */
    struct buffer names;    /* a reference to each */
    /* While its EXEC is in flight: what it takes to repeat that (exec_submission.h). */
    struct buffer watched;
    struct buffer commands;
    u32 attempts; /* 0: none is in flight */
    bool is_muted;
    bool only_reads;
};

/* All zeros but `history` is the initial state. */
struct watched_keys {
    struct kv_history *history; /* NULL: none is kept */
    struct topic_table watchers;
    struct topic_table names;
    struct kv_mark mark;
    bool has_mark;
    u64 known_from; /* no change after this revision was missed, */
    u64 through;    /* and those through this one are processed */
};

void watched_keys_add(struct watched_keys *table, u64 connection_id, u8 database,
                      const struct kv_argument *keys, u32 count);
/* NULL: the connection watches nothing. */
struct key_watcher *watched_keys_find(const struct watched_keys *table, u64 connection_id);
/* NULL is a no-op. */
void watched_keys_remove(struct watched_keys *table, struct key_watcher *watcher);

/* Processes new changes. The history wakes its owner when there are more. */
void watched_keys_work(struct watched_keys *table);

/* Renews the WATCH of each missing key that has not been written since. `watched` is as in
 * kv_transaction.h. Returns what is known of those keys. */
enum kv_watch_verdict watched_keys_renew(struct watched_keys *table, struct buffer *watched);

#endif
