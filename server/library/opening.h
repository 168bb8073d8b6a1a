/* opening.h - what must be right before a server runs: its directory, whose it is, its machine.
 *
 * Thread: whoever starts the server. */
#ifndef MAILRAFT_LIBRARY_OPENING_H
#define MAILRAFT_LIBRARY_OPENING_H

#include "server/library/inside.h"

/* Opens the data directory as server->vfs; makes it first, if it is not there and the options say
 * how. Blocks. */
WARN_UNUSED enum error_code opening_directory(struct mailraft *server, struct error *error);

/* Makes it, as the options say. What people should know is appended to `told`. Blocks. */
WARN_UNUSED enum error_code opening_make(struct mailraft *server, struct buffer *told,
                                         struct error *error);

/* Makes a rescue password (credentials.h) if the directory is this server's. Blocks. */
WARN_UNUSED enum error_code opening_rescue(struct mailraft *server, struct buffer *password,
                                           struct error *error);

/* An empty machine, as the options say: the program's, or a key-value store. */
struct machine *opening_machine(const struct mailraft *server);

/* The directory belongs to this cluster; and says where the members that it names are not those of
 * the configuration. */
WARN_UNUSED enum error_code opening_check(struct mailraft *server, struct error *error);

/* Waits for so long, and returns whether the server is to stop before it has started; `context` is
 * the server. */
bool opening_left_off(void *context, u64 wait_ns);

/* Whether the calling thread was called by a server: within a program's machine, a listener, or
 * what hears an answer. It may wait for nothing. */
bool opening_is_inside(void);

/* Whether the data directory exists. Does not touch the disk of a server that has failed. */
bool opening_is_initialized(struct mailraft *server);

/* Runs `work`, which applies log entries, and waits for it. The key-value store gets a thread for
 * that, because the caller's stack may be too small for its scripts. */
WARN_UNUSED enum error_code opening_replay(const struct mailraft *server,
                                           enum error_code (*work)(void *context,
                                                                   struct error *error),
                                           void *context, struct error *error);

#endif
