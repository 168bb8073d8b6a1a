/* dates.h - no entry carries a date that only a minority of the wall clocks has reached. */
#ifndef MAILRAFT_SIM_DATES_H
#define MAILRAFT_SIM_DATES_H

#include "server/machine/machine.h"

struct sim_server;

/* The server is the first to apply an entry with this date; 0: it has none. */
void checks_date(const struct sim_server *server, const struct machine_context *context,
                 u64 date_ns);

#endif
