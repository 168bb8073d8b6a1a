/* dates.h - no entry carries a date that only a minority of the wall clocks has reached, and
 * the dates of commands rise within a term. */
#ifndef MAILRAFT_SIM_DATES_H
#define MAILRAFT_SIM_DATES_H

#include "server/machine/machine.h"

struct cluster;
struct sim_server;

/* Whether any server's clock has jumped or run at a wrong rate in this run. */
bool checks_had_wrong_clock(const struct cluster *cluster);

/* The server is the first to apply an entry with this date; 0: it has none. */
void checks_date(const struct sim_server *server, const struct machine_context *context,
                 u64 date_ns);

/* The same for a command. */
void checks_stamp(const struct sim_server *server, const struct machine_context *context,
                  u64 stamp_us);

/* A tick skips no more than the real outage, and a minority of wrong clocks does not lengthen it.
 * The machine has not applied the tick yet. */
void checks_outage(const struct sim_server *server, const struct machine *machine,
                   const struct machine_context *context);

#endif
