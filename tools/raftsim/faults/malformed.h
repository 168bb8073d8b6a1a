/* malformed.h - messages with a valid checksum and invalid contents, as a buggy or newer peer
 * sends.
 *
 * A malformed copy precedes the real message. The receiver must reject it: the usual invariants
 * fail if it stores the entry, executes the command or hands out the reply. */
#ifndef MAILRAFT_SIM_MALFORMED_H
#define MAILRAFT_SIM_MALFORMED_H

struct frame;
struct link;
struct message;
struct sim_server;

/* A malformed copy of the message, or NULL if none is drawn. The caller frees it with sim_free. */
struct frame *malformed_copy(struct link *link, const struct message *message);

/* A server stops rather than skip an entry that it cannot take. Returns whether this one did so
 * because of a malformed copy. */
bool malformed_has_stopped(const struct sim_server *server);

#endif
