/* cpu_limit.h - ends a process whose run uses too much CPU time.
 *
 * The checks run between the steps of virtual time, so none of them sees a loop within one step. */
#ifndef MAILRAFT_SIM_CPU_LIMIT_H
#define MAILRAFT_SIM_CPU_LIMIT_H

#include "tools/raftsim/faults/chaos.h"

#define CPU_LIMIT_CHECK "CPU time"

/* Far more than a valid run of this size takes. */
u64 cpu_limit_default_ns(const struct chaos_options *chaos);

/* Kills this process once it has used so much more CPU time. A later call replaces the limit, and 0
 * removes it. A child does not inherit it. */
void cpu_limit_set(u64 limit_ns);
/* The same, but the process prints the failure and exits with status 1. */
void cpu_limit_set_reporting(u64 limit_ns, const char *replay);

/* Whether this status of waitpid is that of a process which cpu_limit_set has killed. */
bool cpu_limit_has_killed(int status);
/* Prints the failure to standard output. */
void cpu_limit_report(u64 limit_ns, const char *replay);

#endif
