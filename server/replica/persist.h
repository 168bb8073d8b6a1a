/* persist.h - what must be on disk before it is spoken of: term and vote, the log, and that the log
 * is repaired.
 *
 * A flush saves in one of two ways. *Inline*, the server thread waits for the batch in flight, if
 * any, and then writes and syncs everything. *In the background*, it gives all new entries to the
 * log writer as one batch, unless one is still in flight, and continues. Invariants:
 *
 * 1. At most one batch is unsynced, and writes reach the disk in the order they were issued
 *    (storage.h). So recovery sees the same disk states either way.
 * 2. A flush is inline whenever term or vote have changed. So every message leaves in a term that
 *    is on disk, no entry reaches the disk before its term, and a server that votes or campaigns
 *    has synced its whole log.
 * 3. The entries after log.durable_index and before log.unsaved_index are those of the batch in
 *    flight that are still in the log. Truncation and snapshot installation lower unsaved_index,
 *    so a completion never counts an entry that was replaced. (step/speak.c does the same with
 *    numbered stores.)
 * 4. Only log.durable_index is counted: in acknowledgements (rules/acknowledge.h), for the leader's
 *    share of a quorum, and as the limit of snapshots, compaction and eviction. Commit and apply
 *    may run ahead of it, since they rest on a quorum's disks. A commit hint is part of a batch
 *    that holds every entry through it.
 * 5. Entries are admitted only into reserved space (server_room), so at most one segment's worth
 *    waits for the batch in flight.
 *
 * A flush is also inline on a fast disk that no snapshot keeps busy, where that saves a hand-off,
 * and once a batch has been in flight for STALLED_TIMEOUTS. The server then falls silent until its
 * disk recovers, so that no client or peer keeps waiting for it. A leader has tried to transfer
 * leadership by then (rules/safeguards/slow_disk.h).
 *
 * Thread: the one that runs the server's rules. */
#ifndef MAILRAFT_REPLICA_PERSIST_H
#define MAILRAFT_REPLICA_PERSIST_H

#include "server/replica/replica.h"

enum {
    /* In longest election timeouts: how long a batch may be in flight before the server waits, */
    STALLED_TIMEOUTS = 3,
    /* and how long a leader's keep-alives cover an inline sync on a disk that was fast. */
    INLINE_PULSE_TIMEOUTS = 2
};

/* Whether a flush has something to save, and so may wait for the disk. */
bool server_must_save(const struct server *server);

/* Counts the batch in flight as durable if it is; with `wait`, blocks until it is. False when the
 * disk failed: server->failure says why. */
WARN_UNUSED bool server_take_synced(struct server *server, bool wait);

/* Tries to save in the background. Returns false if this flush must call server_save. */
WARN_UNUSED bool server_save_in_background(struct server *server);

/* Saves inline: one write of the metadata and one batch of the log with one sync. False when the
 * disk failed: server->failure says why. Blocks. */
WARN_UNUSED bool server_save(struct server *server);

/* Waits for the batch in flight when the server stops. Blocks. */
void server_await_writer(struct server *server);

/* The pieces of a flush, for a design that has an order of its own. Asks whether the disk has
 * failed since, or writes and syncs term and vote, or the log's records from `first` on; false when
 * the disk failed, and server->failure says why. Nothing is marked as saved. Blocks. */
WARN_UNUSED bool server_check_disk(struct server *server);
WARN_UNUSED bool server_store_state(struct server *server, u64 current_term, server_id voted_for);
/* Adds to server->failure what could not be done, and says so. Returns false. */
bool server_disk_failed(struct server *server, const char *what);
WARN_UNUSED bool server_store_log(struct server *server, u64 first);
/* The same for the news that raft->acked_through is fulfilled. */
WARN_UNUSED bool server_store_repaired(struct server *server);

/* Gives the records from `first` on to the log writer, if it is idle and should be used. Returns
 * whether it did. */
WARN_UNUSED bool server_begin_batch(struct server *server, u64 first);
/* Whether a batch is in flight that this flush need not wait for. */
bool server_is_writing(const struct server *server);
/* Returns true, once, when the batch in flight is durable; with `wait`, blocks until it is. If the
 * disk failed, returns false and sets server->failure. */
WARN_UNUSED bool server_finish_batch(struct server *server, bool wait);

/* Bytes of records that can be appended in this pile. (storage_room_soon: and in one of the next.)
 */
u64 server_room(struct server *server);

#endif
