/* tell.h - what the page of raftctl web is told: one JSON object with the cluster in it. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_WEB_TELL_H
#define MAILRAFT_TOOLS_RAFTCTL_WEB_TELL_H

#include "common/bytes.h"
#include "tools/raftctl/ask.h"

enum { CHANGES_MAX = 32 };

/* Who has begun to lead or to campaign, and why; the newest first. What is over between two looks
 * is not seen. */
struct changes {
    struct change {
        u64 time_ns; /* monotonic, of this machine */
        server_id server;
        u64 term;
        char state[16];
        char why[128];
    } list[CHANGES_MAX];
    u32 count;
};

/* Asks all servers, notes what has changed, and appends the object. Blocks. */
void tell_cluster(struct raftctl *raftctl, bool allows_faults, struct changes *changes,
                  struct buffer *to);

#endif
