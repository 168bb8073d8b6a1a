/* pushes.h - the event loop's part in push messages. Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PUSHES_H
#define MAILRAFT_CLIENTS_PUSHES_H

#include "server/clients/port/port.h"

/* Each pair is a chore (event_loop.c). */
void pushes_resume_blocked(struct clients *clients);
int pushes_blocked_timeout_ms(struct clients *clients);
void pushes_serve_watches(struct clients *clients);
int pushes_watches_timeout_ms(struct clients *clients);
void pushes_invalidate_caches(struct clients *clients);
int pushes_caches_timeout_ms(struct clients *clients);
/* Keyspace notifications, and the events of Raft and Sentinel. */
void pushes_notify(struct clients *clients);
int pushes_notify_timeout_ms(struct clients *clients);
/* Delivers the incoming messages, and serves the connections that have received any. */
void pushes_send(struct clients *clients);
int pushes_send_timeout_ms(struct clients *clients);
void pushes_count_subscribers(struct clients *clients);
int pushes_census_timeout_ms(struct clients *clients);

#endif
