/* archive_holds.h - asks every server to keep the log that the archiver still lacks.
 *
 * Any server may lead next, so the leader's hold alone would leave a gap after a failover. Holds
 * are best effort: failures are not reported, and a silent server delays nothing. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_HOLDS_H
#define MAILRAFT_TOOLS_RAFTCTL_ARCHIVE_HOLDS_H

#include "tools/raftctl/ask.h"

struct archive_hold {
    char address[ADDRESS_SIZE];
    struct caller *connection; /* NULL: none */
    bool awaits_reply;
    u64 asked_ns;
};

/* By position in raftctl->targets. Starts as zeros. */
struct archive_holds {
    struct archive_hold items[SERVERS_MAX];
};

/* Call it several times a second, with the first entry that is not archived. Blocks only to resolve
 * a name. */
void archive_holds_renew(struct archive_holds *holds, const struct raftctl *raftctl, u64 next);
void archive_holds_deinit(struct archive_holds *holds);

#endif
