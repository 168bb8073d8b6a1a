/* crowd.h - while many clients are active, the port's thread does not preempt other threads.
 *
 * Every command that arrives wakes the port. Where processors are scarce, Linux then takes one away
 * from whoever is running, such as the server thread in the middle of a pile; the port reads that
 * one command and sleeps again. Under SCHED_BATCH it keeps its share of the processor and still
 * gets an idle one at once, but waits its turn for a busy one, and then finds several commands.
 * With 64 clients on two cores that halves the context switches of a write.
 *
 * A few clients have nothing to gain and would only wait longer on a busy machine, so the policy
 * follows the load. A policy that the operator has chosen (chrt, systemd) is left alone.
 *
 * Rejected: sleeping 50 us between rounds. It delays commands when a processor is idle, too.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_CROWD_H
#define MAILRAFT_CLIENTS_CROWD_H

#include "common/clock.h"

/* A crowd is at least so many different connections that send something within one window. */
enum { CROWD_CONNECTIONS_MIN = 8 };
#define CROWD_WINDOW_NS (20 * NS_PER_MS)

/* All zeros at first. */
struct crowd {
    u64 window_ns;   /* when the current window began */
    u32 connections; /* heard in it */
    bool present;    /* in the window before */
    bool batching;   /* this module has put the thread under SCHED_BATCH */
};

/* Bytes have come from a connection that was last heard at `heard_before_ns` (0: never). */
static inline void crowd_hear(struct crowd *crowd, u64 heard_before_ns)
{
    crowd->connections += heard_before_ns < crowd->window_ns;
}

/* At the start of each round: sets the calling thread's policy when a crowd has come or gone. Where
 * the system refuses, the policy stays as it is. Never blocks. */
void crowd_look(struct crowd *crowd, u64 now_ns);

#endif
