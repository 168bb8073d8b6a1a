/* fetch.h - a leader's requests to read from its own disk for a lagging peer, and their results. */
#ifndef MAILRAFT_RULES_FETCH_H
#define MAILRAFT_RULES_FETCH_H

#include "server/rules/raft.h"

enum { SNAPSHOT_PIECE_BYTES_MAX = 1024 * 1024 }; /* in one INSTALL_SNAPSHOT */

/* What a leader wants from the disk for a peer: entries that are no longer in memory, or a piece of
 * a snapshot's file. The answer is MAIL_ENTRIES_READ or MAIL_PIECE_READ. */
struct fetch_order {
    u64 number; /* raft_order's; the result repeats it */
    server_id peer;
    struct snapshot_name snapshot; /* last {0, 0}: log entries are wanted */
    u64 first;                     /* index of the first entry, or offset in the file */
    u64 bytes_max;
};

/* Entries that a leader wanted for a peer, and that were no longer in memory. */
struct entries_read {
    u64 order;      /* the number that it was ordered under (raft_order) */
    server_id peer; /* whom they are for */
    u64 first;      /* index of the first record */
    u32 count;      /* 0: they could not be read */
    bool put_off;   /* for want of a thread or descriptor alone: perhaps they can be later */
    struct span records;
};

/* A piece of a snapshot that a leader wanted for a peer. */
struct piece_read {
    u64 order;      /* the same */
    server_id peer; /* whom it is for */
    u64 offset;
    struct span piece; /* empty: it could not be read */
    bool put_off;      /* the same */
};

#endif
