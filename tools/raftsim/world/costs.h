/* costs.h - what things take on a real machine: the table by which simulated servers take time.
 *
 * `raftbench --only costs` measures one here and writes it; the defaults are those of the machine
 * that docs/performance.md uses. A thread's work is so much each time it has something to do (a
 * *turn*), so much for each command, and so much for each KiB; and a message into a socket costs
 * the same whoever sends it. What a thread waits for (the disk, a processor, being woken) is no
 * work, and is there besides. */
#ifndef MAILRAFT_TEST_SIM_COSTS_H
#define MAILRAFT_TEST_SIM_COSTS_H

#include "common/error.h"
#include "common/quantity.h"
#include "common/types.h"

struct cost {
    u64 turn_ns;
    u64 command_ns;
    u64 kib_ns;
};

struct costs {
    struct cost client; /* whoever asks; a turn: answers of one connection, and the next commands */
    struct cost port;   /* the client port's thread; a turn: what one connection has sent */
    struct cost leader; /* the leader's own thread; a turn: a round of its loop */
    struct cost follower; /* the same of a follower */
    struct cost reader;   /* a peer's reader; a turn: a message */
    u64 send_ns;          /* a message into a socket, of a leader's thread: to a peer or a client */
    u64 sync_work_ns;     /* writing and syncing, as far as it keeps a processor busy */
    struct quantity_range sync; /* what a sync takes besides; any time between these */
    u64 sync_apart_ns;          /* the part of it in which the disk does nothing else */
    u64 wake_ns;                /* until a thread that sleeps goes on, */
    u64 wake_work_ns;           /* and the work of waking it, whoever does that */
};

/* Those of the defaults. */
void costs_init(struct costs *costs);

/* Reads a file of lines "leader-command 2.1us"; what it does not say is a default. Errors:
 * ERROR_CONFIG, ERROR_MISSING, ERROR_IO. Blocks. */
WARN_UNUSED enum error_code costs_load(struct costs *costs, const char *path, struct error *error);

/* What a thread works in one turn. */
static inline u64 cost_of(const struct cost *cost, u64 turns, u64 commands, u64 bytes)
{
    return turns * cost->turn_ns + commands * cost->command_ns + bytes * cost->kib_ns / KIB;
}

#endif
