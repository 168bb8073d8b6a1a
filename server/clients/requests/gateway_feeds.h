/* gateway_feeds.h - the messages of a gateway's lanes: their way into the log, and a moved
 * subscriber's way back. push/lane_subscribers.h delivers them.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_FEEDS_H
#define MAILRAFT_CLIENTS_GATEWAY_FEEDS_H

#include "server/clients/requests/call.h"

/* Prepares the submission of a lane's logged PUBLISH, so that the message goes directly if the log
 * cannot take it. socket.io would exit on the error. */
void gateway_keep_message(struct connection *connection, const struct pubsub_message *message,
                          struct submission *submission);

/* Only a logged message advances the subscribers' positions past a direct one. So if none follows
 * a direct message, this logs an empty one, or that message would end them at every later move. */
void gateway_feeds_work(struct clients *clients);
int gateway_feeds_timeout_ms(struct clients *clients);

/* Continues a moved lane's subscriptions. Call it after the preamble and a barrier, while the lane
 * is still resuming. Returns false if the subscriber may lack a message. */
bool gateway_resume_feeds(struct clients *clients, struct connection *connection);

#endif
