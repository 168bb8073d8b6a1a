/* session.h - one SSH session to a host, whose other end is the script "agent".
 *
 * The login shell only starts sh, and whatever it prints before the agent's greeting is no data.
 * Arguments and files travel in framed requests, so no command line or sudo log has a secret. A
 * thread sends heartbeats; without them, the agent exits after a minute and frees its lock.
 *
 * Thread: main. Every function blocks. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SESSION_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_SESSION_H

#include "tools/raftctl/deploy/inventory.h"

enum { SESSION_CHUNK_SIZE = 4 << 20 }; /* the most bytes in one request; the agent's "chunk" */

struct ssh_pool;
struct ssh_session;

struct ssh_request {
    const char *verb;
    const char *role;             /* a bundle's name */
    const char *const *arguments; /* ends with NULL; NULL: none */
    const struct buffer *input;   /* NULL: none */
    struct buffer *output;        /* is appended to; NULL: discarded */
    struct buffer *messages;      /* the same */
};

/* `ssh_options` are separated by spaces, and borrowed. */
struct ssh_pool *ssh_pool_create(const char *ssh_options);
/* Closes every session, and waits until the idle hosts have freed their locks. */
void ssh_pool_destroy(struct ssh_pool *pool);

/* Returns the host's session, which belongs to the pool. It logs in only once, even if that fails.
 * Errors: ERROR_UNAVAILABLE, with whatever ssh and the login have printed. */
WARN_UNUSED enum error_code ssh_open(struct ssh_pool *pool, const struct host *host,
                                     struct ssh_session **session, struct error *error);

/* Errors: the code that matches the verb's exit status, with its last messages; ERROR_UNAVAILABLE
 * if the session is lost, and then the outcome is unknown. */
WARN_UNUSED enum error_code ssh_call(struct ssh_session *session, const struct ssh_request *request,
                                     struct error *error);
bool ssh_is_lost(const struct ssh_session *session);

struct remote_file {
    const char *path;
    struct buffer *content; /* is replaced */
    bool exists;
};

/* Reads files with one request. Errors: as ssh_call. */
WARN_UNUSED enum error_code ssh_read(struct ssh_session *session, struct remote_file *files,
                                     size_t count, struct error *error);

#endif
