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
 * Thread: the port's, but for raft_events_put. Locks: its own, a leaf. */
#ifndef MAILRAFT_CLIENTS_RAFT_EVENTS_H
#define MAILRAFT_CLIENTS_RAFT_EVENTS_H

#include "server/clients/push/push.h"
#include "server/include/mailraft.h"

enum { RAFT_EVENTS_MAX = 1024 /* that wait for the port */ };

struct raft_events {
    struct push *push;
    server_id self;
    _Atomic u32 kinds; /* that anybody wants */
    struct ear *first;
    struct mutex lock;
    u32 count; /* Guarded by lock, as all below. */
    u64 lost;  /* behind those that wait */
    struct mailraft_event waiting[RAFT_EVENTS_MAX];
};

void raft_events_init(struct raft_events *events, struct push *push, server_id self);
void raft_events_deinit(struct raft_events *events);

/* The bit of the kind with this name; 0 if there is none. */
u32 raft_events_kind(const struct kv_argument *name);
/* From now on the client receives events of these kinds; 0: none. */
void raft_events_select(struct raft_events *events, struct connection *connection, u32 kinds);

/* Queues the event if a client wants it. Returns whether the port must be woken. Thread: any. */
bool raft_events_put(struct raft_events *events, const struct mailraft_event *event);
/* Sends the queued events. Called in each round. */
void raft_events_work(struct raft_events *events);

#endif
