/* metrics.h - a status as Prometheus reads it: names, types, units, help.
 *
 * Thread: any. */
#ifndef MAILRAFT_LIBRARY_METRICS_H
#define MAILRAFT_LIBRARY_METRICS_H

#include "common/bytes.h"
#include "server/clients/figures.h"
#include "server/peers/peers.h"
#include "server/status/health.h"

struct metrics {
    const struct server_status *status;
    const struct health *health;
    const struct clients_figures *clients; /* NULL: there is no port, or it says nothing */
    const struct peer_status *peers;       /* connections */
    u32 peer_count;
    u64 certificate_expires_s; /* seconds since 1970; 0: there is no certificate */
    const char *data;          /* the directory; NULL: there is none, or its disk does not answer */
};

/* Appends all in the text format 0.0.4. */
void metrics_write(const struct metrics *metrics, struct buffer *to);

#endif
