/* relay.h - the mailbox that the program's requests are posted to.
 *
 * Usually that is the server's own. The dispatch design has none: it handles mail on the posting
 * thread, under its lock. A program thread would then wait for the disk past its deadline, and
 * mailraft_submit from a callback would deadlock. There, a thread relays requests in order. */
#ifndef MAILRAFT_LIBRARY_RELAY_H
#define MAILRAFT_LIBRARY_RELAY_H

#include "server/server.h"

struct relay {
    struct mailbox *mailbox; /* the server's, or `queue` */
    struct mailbox queue;
    struct mail_slot *slot;
    struct thread thread;
};

WARN_UNUSED enum error_code relay_start(struct relay *relay, struct server *server,
                                        struct error *error);
/* Call after server_close, when no thread posts any more; also if relay_start failed or never ran.
 */
void relay_stop(struct relay *relay);

#endif
