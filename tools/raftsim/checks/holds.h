/* holds.h - checks that a server compacts no entry that an archiver holds.
 *
 * A hold ends when it expires, when its log exceeds four snapshot intervals, when disk space is
 * short, or when the server restarts or installs a snapshot. The check runs after each step of a
 * server, because a periodic one would miss a setting or a hold that changes twice between two
 * samples. */
#ifndef MAILRAFT_SIM_HOLDS_H
#define MAILRAFT_SIM_HOLDS_H

#include "common/types.h"

enum { HOLD_SNAPSHOT_INTERVALS = 4 };

/* An archiver's hold after the server's previous step. */
struct hold {
    u64 index;         /* 0: none that the server must honor */
    u64 segment;       /* the ID of the segment that contains the entry */
    u64 segment_bytes; /* the size of the newest segment */
    u64 until_ns;      /* by the server's clock */
    u64 process;       /* sim_server.incarnation */
    u64 installs;      /* snapshots installed so far */
    u64 applied;       /* last_applied; only an install moves the log's base past it */
    u64 interval;      /* snapshot-log-bytes */
};

struct sim_server;

/* Fails the run if the server's last step dropped `hold`, then updates it. */
void holds_check(const struct sim_server *server, struct hold *hold);

#endif
