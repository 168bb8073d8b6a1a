/* publishing.h - PUBLISH on the direct path, and pub/sub's part in each round of the event loop.
 *
 * A message must not leave before the connection's earlier commands have completed, or while a peer
 * is congested. It then waits in its reply slot, and later commands proceed.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_PUBLISHING_H
#define MAILRAFT_CLIENTS_PUBLISHING_H

#include "server/clients/requests/call.h"

/* Publishes and writes the call's reply, or gives the message a slot and returns false. */
bool publishing_begin(struct call *call, const struct pubsub_message *message);
/* Publishes the connection's messages whose turn has come. Returns whether there were any. */
bool publishing_release(struct clients *clients, struct connection *connection);

/* Continues with the throttled publishers. Call it before new input is read. */
void publishing_resume(struct clients *clients);
/* Delivers incoming messages: all, or for one time slice. */
void publishing_receive(struct clients *clients, bool takes_all);
/* Sends the round's messages, and tells the server whether clients wait for commits. */
void publishing_end_round(struct clients *clients);
/* Time until a round is due without an event; -1: never. */
int publishing_timeout_ms(struct clients *clients);
void publishing_deinit(struct clients *clients);

#endif
