/* supervisor.h - tells who started raftd how it is, by systemd's protocol of notify sockets.
 *
 * READY=1 is said when the directory is recovered and the ports listen; there may be no leader yet,
 * since the others may start later. STATUS= is a sentence, said anew when it changes. The watchdog
 * is fed while the server goes on, or waits for its disk: a server that was killed for a slow disk
 * would come back to the same disk, with more to do. One whose thread is busy for ever with
 * something else is not fed.
 *
 * Whoever wants to know says so in the environment; for all others, everything here is a no-op.
 *
 * Rejected: libsystemd, a dependency of a megabyte for one datagram. */
#ifndef MAILRAFT_RAFTD_SUPERVISOR_H
#define MAILRAFT_RAFTD_SUPERVISOR_H

#include "common/error.h"
#include "common/notify_socket.h"
#include "common/sync.h"
#include "server/include/mailraft.h"

struct supervisor {
    struct notify_socket manager;
    const char *runtime_directory; /* NULL: none */
    u64 watchdog_ns;               /* it must be fed at least this often; 0: there is none */

    struct mailraft *server; /* borrowed */
    struct mailraft_listener *listener;
    struct thread thread;
    struct mutex lock; /* a leaf */
    struct condition changed;
    bool news;     /* there may be something to say. Guarded by lock, as the next three. */
    bool ready;    /* READY=1 is to be said, until it was taken */
    bool stopping; /* READY=1 is not said any more */
    bool ended;
};

/* Takes what the environment says for this process, and leaves nothing of it for others. Thread:
 * main, before all others. */
void supervisor_begin(struct supervisor *supervisor);

/* The server runs: says so, and from now on how it is. Borrows the server until supervisor_end.
 * Errors: ERROR_SYSTEM; then nothing is said. Thread: any, once. */
WARN_UNUSED enum error_code supervisor_ready(struct supervisor *supervisor, struct mailraft *server,
                                             struct error *error);

/* The configuration is about to be reloaded. Blocks for a second at most. */
void supervisor_reloading(struct supervisor *supervisor);

/* The notify protocol cannot fail a reload, so the unit's ExecReload reads the outcome from
 * $RUNTIME_DIRECTORY/reload-result. That file exists from READY=1 on, which tells ExecReload that
 * this version reports one. Beside it, pending-restart has a line that names the changes that need
 * a restart, as of the last successful reload; the line is empty if there are none. */
void supervisor_reloaded(struct supervisor *supervisor, const struct mailraft_error *outcome);

/* The server is about to stop. It is followed until supervisor_end. */
void supervisor_stopping(struct supervisor *supervisor);

/* Before the server is destroyed. Blocks for a moment. */
void supervisor_end(struct supervisor *supervisor);

#endif
