/* receipts.h - which of this server's direct messages the other servers have delivered.
 *
 * From FEATURE_DUE_KEYS on, PUBLISH replies once every server that may have a matching subscriber
 * has delivered the message. So a message that is published afterwards, at any server, cannot
 * overtake it. Batches are numbered, and a receipt covers all batches up to its number. A peer that
 * has missed one of those has disconnected its subscribers before it sends the receipt.
 *
 * A peer is not awaited while it is disconnected. Nor is it after it has owed a receipt, and sent
 * none, for the timeout. It is still asked then, and is awaited again once it has caught up.
 *
 * This server counts as a peer while it holds its own messages back (message_order.h).
 *
 * A set of peers is a mask of their positions in `peers`.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_RECEIPTS_H
#define MAILRAFT_CLIENTS_RECEIPTS_H

#include "common/types.h"

/* All numbers are those of batches. */
struct receipt_peer {
    server_id id;      /* SERVER_NONE: the position is free */
    u64 asked;         /* the latest for which it was asked */
    u64 confirmed;     /* the latest receipt */
    u64 excused;       /* no batch up to this waits for it */
    bool is_silent;    /* it is not awaited until `confirmed` reaches `excused` */
    u64 owes_since_ns; /* while it owes a receipt: the first request or the latest receipt */
};

struct receipts {
    u64 batch;     /* the number of the batch that is being filled */
    u32 connected; /* the peers, as of receipts_follow */
    u32 to_ask;    /* for the batch that is being filled */
    struct receipt_peer peers[SERVERS_MAX];
};

/* `first_batch` must be unpredictable, so that a receipt for an earlier process matches nothing. */
void receipts_init(struct receipts *receipts, u64 first_batch);
/* Takes the peers that are connected now. No other is awaited any longer. */
void receipts_follow(struct receipts *receipts, const server_id *connected, u32 count);

/* Has the current batch ask these connected peers. Returns those among them to wait for. */
u32 receipts_ask(struct receipts *receipts, u32 peers, u64 now_ns);
/* Ends the current batch. Stores the servers that it asks, and returns their number. */
u32 receipts_end_batch(struct receipts *receipts, server_id asked[SERVERS_MAX]);

void receipts_take(struct receipts *receipts, server_id from, u64 batch, u64 now_ns);
/* Stops waiting for the peers that have been silent for `timeout_ns`. */
void receipts_expire(struct receipts *receipts, u64 now_ns, u64 timeout_ns);
/* Whether a message of that batch need not wait for any of these peers. */
bool receipts_are_complete(const struct receipts *receipts, u64 batch, u32 peers);

#endif
