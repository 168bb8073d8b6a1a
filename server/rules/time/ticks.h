/* ticks.h - how time passes in the log, and why nothing that lives by it ends early.
 *
 * Each entry has a time. What the machine does because time has passed, such as ending a key that
 * was to live for a second, it does when it applies an entry of that time: on all servers at the
 * same place in the log, whatever their clocks say. The leader gives an entry
 *
 *     base + (its monotonic clock now - the same clock when it took office),
 *
 * where `base` is the time of the last entry that its log held when it took office
 * (leadership_time_ns). Wall clocks have no say, but for the very first entry, which has the time
 * of the founding, so that all later ones look like dates.
 *
 * **The promise.** What is to live for T lives at least 0.99 T from when a leader took the command.
 * The hundredth is for clocks that run fast; real ones are out by a thousandth of it.
 *
 * **Why.** Of any two entries of one log, the times differ by at most the real time that passed
 * between the moments when they were given. Under one leader both are readings of one clock. A new
 * leader has its `base` from an entry that was made before it took office, and adds what has passed
 * since it took office: what has passed in between is left out, and nothing is counted twice. So it
 * is from each entry to the next, and from any to any later one. The clock is read when mail has
 * been taken in, so a command has a time from after it came; an entry that ends its key has one
 * that is later by T, and so came T later.
 *
 * This is why `base` must be of an entry that the log holds *then*. A leader that is deposed may
 * have given times to entries that are truncated, and the log goes on behind by what its successor
 * has left out. If it leads again, and went on from the newest time that it knows, the log would
 * make up for that at one stroke, and end what was to live longer.
 *
 * Lives may be longer: by what a change of leader leaves out, as long as no quorum commits
 * anything, and by the time for which a leader's host is suspended, as its monotonic clock stands
 * still then. That of a process which is only stopped goes on, as it should. Log time can also
 * stand still while a leader holds all commands (overdue.h).
 *
 * **Ticks.** When no client writes, no entry comes whose time could end anything. So the leader
 * appends one without a command, a tick, when the machine has something to do, and, while that is
 * yet to come, each second: then the next leader leaves out little more than a second. One at a
 * time is uncommitted, except while overdue keys are being deleted: one round trip then commits a
 * burst of ticks. While the machine waits for nothing there are no ticks, and an idle cluster
 * rests.
 *
 * **Dates.** Log time stands still during an outage, so absolute expiry times cannot use it. While
 * any exist, a tick has a payload: a u64 date, in milliseconds since 1970, that a majority's clocks
 * have reached (dates.h). Ticks also serve as date marks (date_marks.h).
 *
 * With ttl-counts-outages, the default, a new leader adds what was left out (outages.h). For TTLs,
 * the promise then also assumes that no majority of the wall clocks jumps ahead between two
 * leaders.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_TICKS_H
#define MAILRAFT_RULES_TICKS_H

#include "server/rules/replication.h"

/* Appends the ticks that are due; returns the last index, or 0. To be called by a leader that
 * appends, with every pile. */
u64 ticks_settle(struct raft *raft, struct leadership *leadership);

/* Logs the current time if anything is waiting to expire, so that the successor continues from it.
 */
void ticks_before_transfer(struct raft *raft, struct leadership *leadership);

/* When the next tick is due if nothing else happens, by the monotonic clock; UINT64_MAX: none is.
 */
u64 ticks_next_ns(const struct raft *raft, const struct leadership *leadership);

#endif
