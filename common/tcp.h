/* tcp.h - what both ports ask of the kernel about their connections. Never blocks; any thread. */
#ifndef MAILRAFT_COMMON_TCP_H
#define MAILRAFT_COMMON_TCP_H

#include "common/types.h"

enum { TCP_KEEPALIVE_COUNT = 3 /* unanswered probes of an idle connection that end it */ };

/* Small packets leave at once, and a connection on which nothing is under way is probed after
 * `idle_s` seconds, every `interval_s`. */
void tcp_tune(int fd, u64 idle_s, u64 interval_s);

/* Whether the kernel has heard nothing of the other end's host for that long, though it did ask:
 * with bytes that it had to repeat, or with probes of a window that is closed. A host that lives
 * answers, also while its program takes nothing in. (TCP_USER_TIMEOUT would not do: it ends a
 * connection whose window is closed for that long, answered or not.) */
bool tcp_host_is_gone(int fd, u64 silence_ns);

/* Whether two retransmissions in a row are overdue, by the connection's own round-trip time, or
 * were stopped by this host's firewall or routes, and nothing was acknowledged for `silence_ns`.
 * The kernel doubles its pause before each further one. */
bool tcp_is_backing_off(int fd, u64 silence_ns);

/* 0: unknown. */
u64 tcp_round_trip_ns(int fd);

/* Time since the latest data arrived, read or not, to within a few milliseconds; 0: unknown. */
u64 tcp_input_age_ns(int fd);

/* Lets the kernel delay its ACKs, as it does by itself only where data flows both ways. It returns
 * to immediate ACKs once a delayed one has timed out. */
void tcp_delay_acks(int fd);

#endif
