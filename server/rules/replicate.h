/* replicate.h - a leader and its peers: from the rules of replication and installation
 * (replication.h, install.h) to the outbox, and to orders for the disk.
 *
 * A `peer` that is no member any more, or whose answer comes after the leadership that has asked,
 * changes nothing. For late chunks, entries and snapshot replies, `leadership` may be NULL.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_REPLICATE_H
#define MAILRAFT_RULES_REPLICATE_H

#include "server/rules/fetch.h"
#include "server/rules/identity/trust.h"
#include "server/rules/outbox.h"
#include "server/rules/replication.h"

/* What peers need and memory does not hold any more: at most one order for each. */
struct fetch_orders {
    u32 count;
    struct fetch_order items[SERVERS_MAX];
};

/* [Leaders 1 and 3, §5.3] Stages what is to be said to each peer now: entries, heartbeats, rounds.
 * `orders` are to be read from the disk; the results go to replicate_take_entries and
 * replicate_take_piece. */
void replicate_to_peers(struct raft *raft, struct leadership *leadership, u64 now_ns,
                        struct outbox *outbox, struct fetch_orders *orders);

/* Entries, or a piece of a snapshot, have been read for a peer. */
void replicate_take_entries(struct raft *raft, struct leadership *leadership,
                            const struct entries_read *read, u64 now_ns, struct outbox *outbox);
void replicate_take_piece(struct raft *raft, struct leadership *leadership,
                          const struct piece_read *read, u64 now_ns, struct outbox *outbox);
/* The order cannot be carried out now. */
void replicate_put_off(struct raft *raft, struct leadership *leadership,
                       const struct fetch_order *order);

/* [Leaders 3, §5.3] Takes an APPEND_ENTRIES_REPLY of the current term. Returns what it shows of the
 * sender's identity (peer_identity.h). */
struct meeting replicate_take_reply(struct raft *raft, struct leadership *leadership,
                                    const struct message *reply, u64 now_ns);

/* [InstallSnapshot, §7] Takes an INSTALL_SNAPSHOT_REPLY of the current term. */
void replicate_take_install_reply(struct raft *raft, struct leadership *leadership,
                                  const struct message *reply, u64 now_ns);

#endif
