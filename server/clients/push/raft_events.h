/* raft_events.h - what happens to this server, for clients that want to hear it (RAFT.EVENTS).
 *
 * The server's thread puts an event that somebody wants into a ring, and wakes the port, which
 * tells it in its next round. A full ring takes no more: what is left out is counted, and told as
 * `lost`. While nobody listens, an event costs the server one look.
 *
 * A client is told a push, an array for RESP2: "raft.events", the kind's word, this server's
 * number, the number of the server that it is about (0: this one), the term, the value before and
 * the value now, both as mailraft.h says them (states as words), and the time in milliseconds since
 * 1970.
 *
 * Thread: the port's, but for clients_tell_event. Locks: its own, a leaf. */
#ifndef MAILRAFT_CLIENTS_RAFT_EVENTS_H
#define MAILRAFT_CLIENTS_RAFT_EVENTS_H

#include <stdatomic.h>

#include "common/sync.h"
#include "server/include/mailraft.h"

struct connection;

enum { RAFT_EVENTS_MAX = 1024 /* that wait for the port */ };

/* A client that listens. */
struct ear {
    struct connection *connection;
    struct ear *next;
    u32 kinds; /* a bit each */
};

struct raft_events {
    _Atomic u32 kinds; /* that anybody wants */
    struct ear *first;
    struct mutex lock;
    u32 count; /* Guarded by lock, as all below. */
    u64 lost;  /* behind those that wait */
    struct mailraft_event waiting[RAFT_EVENTS_MAX];
};

void raft_events_init(struct raft_events *events);
void raft_events_deinit(struct raft_events *events);

#endif
