/* reserve.h - which entries may use the end of a log that cannot be extended.
 *
 * Normally the disk quota stops growth long before. If another program fills the disk, or file
 * descriptors run out, the last room_bytes_min of the log are rationed: growing writes stop first,
 * then deletes, keep-alives and ticks, then followers' sessions. The rest is for elections and
 * membership changes. The leader also rations the logs of a quorum, because an entry that cannot
 * commit blocks all later ones.
 *
 * This decides what is appended, never the result of an entry. Thread: as raft.h. */
#ifndef MAILRAFT_RULES_RESERVE_H
#define MAILRAFT_RULES_RESERVE_H

#include "server/rules/replication.h"

/* Whether this server or any peer reports a shortage. If not, every entry is admitted. */
bool reserve_is_in_use(const struct raft *raft, const struct leadership *leadership);

/* Whether every quorum in contact has a server with a shortage, so that any leader would ration. */
bool reserve_limits_every_quorum(const struct raft *raft, const struct leadership *leadership);

/* The log space that growing writes leave for deletes and elections. */
u64 reserve_floor_bytes(const struct raft *raft);

/* How much of `room_bytes` counts. An overdrawn log has only what growing writes may not use. */
u64 reserve_room(const struct raft *raft, u64 room_bytes);

/* Whether a write must wait for earlier ones to commit. Uncommitted entries cannot be compacted, so
 * a log full of them could not store the next leader's. */
bool reserve_holds_back(const struct raft *raft, const struct leadership *leadership, u64 size);

/* Why a record of `size` bytes must not be appended; SHORTAGE_NONE if it may. */
enum log_shortage reserve_check(const struct raft *raft, const struct leadership *leadership,
                                u64 size, bool grows);

/* Whether the leader may register a follower's start. A rolling restart needs that even when
 * deletes are refused, but a crash loop must not use up the space for elections. */
bool reserve_admits_session(const struct raft *raft, const struct leadership *leadership);

/* Whether the leader may append a tick or a quota. */
bool reserve_admits_routine(const struct raft *raft, const struct leadership *leadership,
                            u32 payload_size);

/* Whether even the smallest growing write is refused, here or for lack of a quorum with space. */
bool reserve_stops_growth(const struct raft *raft, const struct leadership *leadership);

#endif
