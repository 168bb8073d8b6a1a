/* figures.h - what the client port has counted, for other threads. */
#ifndef MAILRAFT_CLIENTS_FIGURES_H
#define MAILRAFT_CLIENTS_FIGURES_H

#include "server/clients/clients.h"
#include "server/status/status.h"

/* Bits of head.parts. Most are sections of INFO. */
enum figures_part {
    FIGURES_CLIENTS = 1,
    FIGURES_MEMORY = 2,
    FIGURES_STATS = 4,
    FIGURES_STORE = 8, /* the state machine is the key-value store */
    FIGURES_STATS_OF_STORE = FIGURES_STATS | FIGURES_STORE,
    FIGURES_RAFT_WITH_TLS = 16,
    FIGURES_METRIC_ONLY = 32
};

struct clients_figures {
    struct status_head head;
#define COUNTED(member, key, metric, help)             u64 key;
#define MEASURED(kind, key, part, metric, value, help) u64 key;
#include "server/clients/statistics/statistics.def"
#undef MEASURED
#undef COUNTED
};

extern const struct status_table figures_table;

/* Measures the statistics of those parts. Thread: the port's. */
struct clients_figures figures_measure(struct clients *clients, u32 parts);

/* Asks the port's thread, which does not wait for the server's. Returns false when it has said
 * nothing until then. Thread: any but the port's. Blocks. */
WARN_UNUSED bool clients_figures(struct clients *clients, u64 deadline_ns,
                                 struct clients_figures *figures);

#endif
