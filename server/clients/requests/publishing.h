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

/* Whether the connection's PUBLISH goes through the log. */
static inline bool publishing_is_logged(const struct clients *clients,
                                        const struct connection *connection)
{
    return clients->options.publish_path == PUBLISH_LOG || connection_is_lane(connection);
}

/* Publishes and writes the call's reply, or gives the call a slot and returns false. */
bool publishing_begin(struct call *call, const struct pubsub_message *message);
/* Publishes the connection's messages whose turn has come. Returns whether there were any. */
bool publishing_release(struct clients *clients, struct connection *connection);

/* Notes which members this server has a link to, unless it has done so in this round. */
void publishing_follow_peers(struct clients *clients);

/* Publishes without waiting for anything. Returns the number of receivers. */
u32 publishing_send_now(struct clients *clients, const struct pubsub_message *message);

/* An entry has published a message. Thread: the server's. */
void publishing_note_applied(struct clients *clients, const struct kv_message *message);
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
