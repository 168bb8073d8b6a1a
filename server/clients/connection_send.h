/* connection_send.h - writes a connection's replies to its socket, without blocking.
 *
 * Thread: any that holds the connection's lock. */
#ifndef MAILRAFT_CLIENTS_CONNECTION_SEND_H
#define MAILRAFT_CLIENTS_CONNECTION_SEND_H

#include "server/clients/connection.h"

/* Sends as much of the output as the socket takes, and adds that to `*sent_bytes`. */
enum connection_sent connection_send_locked(struct connection *connection, u64 *sent_bytes);

/* Appends the first slot's reply to the output. A large reply to a lone read is offered to the
 * socket first, which saves a copy and a hand-off to the port. A flush must still follow. */
void connection_output_reply_locked(struct connection *connection, const u8 *reply, size_t size);

#endif
