/* slow_disk.h - a leader whose disk is stalled or slow gives way to a server with a better one.
 *
 * With the log writer, such a leader keeps sending heartbeats, so no election replaces it. It
 * commits through the other servers, but can then tolerate one failure less.
 *
 * The disk is *stalled* when one batch has been in flight for the longest election timeout. It is
 * *slow* when each of its recent batches took at least SLOW_DISK_NS. In both cases the leader
 * transfers leadership only if the servers whose disks are SLOW_DISK_FACTOR times faster form a
 * quorum. The leader goes by its fastest recent batch. A follower reports the longest of its recent
 * average, its newest batch and the one in flight, so a lucky batch does not attract leadership.
 *
 * None of this is needed for safety. */
#ifndef MAILRAFT_RULES_SLOW_DISK_H
#define MAILRAFT_RULES_SLOW_DISK_H

#include "server/rules/replication.h"

#define SLOW_DISK_NS (10 * NS_PER_MS)
enum { SLOW_DISK_FACTOR = 4 };

/* How long this server's syncs take, counting the one in flight. Never 0. */
u64 slow_disk_report(const struct raft *raft, u64 now_ns);

bool slow_disk_is_stalled(const struct raft *raft, const struct leadership *leadership, u64 now_ns);

/* The longest sync time that a successor may report; 0: the leader has no reason to give way. */
u64 slow_disk_successor_ns(const struct raft *raft, const struct leadership *leadership,
                           u64 now_ns);

#endif
