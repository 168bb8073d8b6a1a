/* overdue.h - after an outage, a leader expires what is overdue before it serves any command.
 *
 * Keys and hash fields expire only when a tick is applied (ticks.h), so the first commands after an
 * outage would find every key whose date has passed in it. A new leader therefore holds reads and
 * writes until it has applied the inherited log and, if any date is stored, knows the majority's
 * date. It then holds them while a stored date precedes both that first date and the current one.
 * The first date ends the wait while more keys keep falling due, and the current one ends it if the
 * clocks are set back. A leader whose process was paused does the same when it resumes.
 *
 * From FEATURE_DUE_KEYS on, an entry hides whatever is due by its time. The hold then ends with the
 * first tick that has the majority's date, and the deletions continue while commands run. After a
 * pause, that tick is also awaited if a TTL has run out.
 *
 * A transfer is no outage, unless its sender was holding commands itself. So TimeoutNow carries the
 * date at which the sender was serving, and the winner of the next term skips the hold if that date
 * is recent. An older release sends no date.
 *
 * Commands also wait for the TTLs that an outage has used up (outages.h). They never wait if full
 * disks prevent ticks, or for peers whose replies carry no date.
 *
 * Log time stands still while commands wait. Otherwise a long wait would expire the sessions and
 * locks whose renewals it holds back. After an anchor it stands still only for deletions, because
 * the next leader would take that time for a part of its outage (outages.h). A renewal then loses
 * the time of one commit.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_OVERDUE_H
#define MAILRAFT_RULES_OVERDUE_H

#include "server/rules/replication.h"

/* Call when the leader polls its mail, before its clock advances to `now_ns`. */
void overdue_note_poll(const struct raft *raft, struct leadership *leadership, u64 now_ns);

/* Call after a tick was appended. */
void overdue_note_tick(const struct raft *raft, struct leadership *leadership);

/* Whether reads and writes must wait. */
bool overdue_holds_commands(const struct raft *raft, const struct leadership *leadership);
/* The same, with the reason. */
enum command_hold overdue_hold(const struct raft *raft, const struct leadership *leadership);
/* How long the leader has been in HOLD_EXPIRING; 0: it is not. */
u64 overdue_expiring_ms(const struct raft *raft, const struct leadership *leadership);

/* For TimeoutNow: this server's date, or 0 if it has yet to expire what an outage has left. */
u64 overdue_serving_date_ms(const struct raft *raft, const struct leadership *leadership);

#endif
