/* publishing.h - PUBLISH on the direct path, and pub/sub's part in each round of the event loop.
 *
 * A message must not leave before the connection's earlier commands have completed, or while a peer
 * is congested. It then waits in its reply slot, and later commands proceed. After it has left, the
 * slot waits for receipts (push/receipts.h), which holds up only the later replies.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PUBLISHING_H
#define MAILRAFT_CLIENTS_PUBLISHING_H

#include "server/clients/requests/call.h"

/* Publishes and writes the call's reply, or gives the call a slot and returns false. */
bool publishing_begin(struct call *call, const struct pubsub_message *message);
/* Publishes the connection's messages whose turn has come. Returns whether there were any. */
bool publishing_release(struct clients *clients, struct connection *connection);

/* Returns whether the port must be woken. Thread: the server's. */
bool publishing_note_event(struct clients *clients, const struct mailraft_event *event);

/* Continues with the throttled publishers. Call it before new input is read. */
void publishing_resume(struct clients *clients);
/* Delivers incoming messages: all, or for one time slice. The latter also takes the receipts, and
 * schedules the publishers whose wait has ended. */
void publishing_receive(struct clients *clients, bool takes_all);
/* Sends the round's messages, and tells the server whether clients wait for commits. */
void publishing_end_round(struct clients *clients);
/* Time until a round is due without an event; -1: never. */
int publishing_timeout_ms(struct clients *clients);
void publishing_deinit(struct clients *clients);

#endif
