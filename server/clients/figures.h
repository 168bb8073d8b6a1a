/* figures.h - what the client port has counted, for other threads. */
#ifndef MAILRAFT_CLIENTS_FIGURES_H
#define MAILRAFT_CLIENTS_FIGURES_H

#include "server/clients/clients.h"

/* As INFO has them, since the start or CONFIG RESETSTAT, but for what is now. */
struct clients_figures {
    u64 connected;    /* now */
    u64 memory_bytes; /* that all clients hold now */
    u64 memory_bytes_max;
    u64 accepted;
    u64 rejected;
    u64 commands;
    u64 protocol_errors;
    u64 input_bytes;
    u64 output_bytes;
    u64 hung_up_on; /* evicted, stalled, vanished, half a command, slow subscribers */
    u64 blocked;    /* now */
    u64 watchers;   /* now */
};

/* Asks the port's thread, which does not wait for the server's. Returns false when it has said
 * nothing until then. Thread: any but the port's. Blocks. */
WARN_UNUSED bool clients_figures(struct clients *clients, u64 deadline_ns,
                                 struct clients_figures *figures);

#endif
