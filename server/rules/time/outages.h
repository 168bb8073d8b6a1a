/* outages.h - with ttl-counts-outages, log time skips the time that passed between two leaders.
 *
 * Each tick is then an anchor: it pairs its log time with a date, and the state machine keeps the
 * latest pair. A new leader compares that pair with the majority's date, and adds the missing time
 * to its first tick. So all TTLs shrink at once, and apply extends sessions by the same amount.
 *
 * Commands wait until that tick is applied and, after an outage, the overdue keys are hidden or
 * gone (overdue.h).
 * A command that precedes the tick cancels the skip, which would shorten its new TTL. For the same
 * reason, the state machine drops its anchor when a command follows a no-op that is not an anchor.
 *
 * The outage runs from a date that a majority's clocks had not passed to one that a majority's have
 * reached. A minority of wrong clocks can therefore only shorten it.
 *
 * Whatever log time loses after an anchor would be skipped too, and shorten the TTLs that were set
 * after the loss. So log time runs while commands wait for an anchor. A leader whose clock is slow
 * or was suspended appends a new anchor once its followers' dates show that. A command is exposed
 * until then, for about one commit.
 *
 * The payload of an anchor has three u64: the tick's date (ticks.h), the anchor's date, both in
 * milliseconds and 0 if unknown, and the skipped nanoseconds.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_OUTAGES_H
#define MAILRAFT_RULES_OUTAGES_H

#include "server/rules/replication.h"

enum { ANCHOR_AT_DATE = 8, ANCHOR_AT_SKIPPED = 16, ANCHOR_SIZE = 24 };

static inline bool entry_is_anchor(const struct entry *entry)
{
    return entry->type == ENTRY_NOOP && entry->payload_size == ANCHOR_SIZE;
}

static inline u64 entry_skipped_ns(const struct entry *entry)
{
    return entry_is_anchor(entry) ? load_u64(entry->payload + ANCHOR_AT_SKIPPED) : 0;
}

static inline bool outages_are_counted(const struct raft *raft)
{
    return raft->counts_outages && raft->keeps_anchor &&
           raft->configuration.feature >= FEATURE_VOLUME;
}

/* Whether a tick has hidden what the outage has left. */
static inline bool overdue_is_hidden(const struct raft *raft, const struct overdue *overdue)
{
    return overdue->tick_index != 0 && overdue->tick_index <= raft->last_applied;
}

/* Whether a new leader still lacks the last anchor or the date. It appends no tick until then. */
bool outages_delay_ticks(const struct raft *raft, const struct leadership *leadership);

/* Call before each tick is appended. Skips the outage if that is due, and completes the payload. */
void outages_prepare_tick(const struct raft *raft, struct leadership *leadership,
                          u8 payload[ANCHOR_SIZE]);

/* Whether the newest commands need another anchor, because log time has fallen behind the last. */
bool outages_need_anchor(const struct raft *raft, const struct leadership *leadership);

/* Call in each round. Notes when the last overdue key has expired. */
void outages_settle(const struct raft *raft, struct leadership *leadership);

/* Whether the outage is yet to be skipped, or a TTL that it has used up is yet to expire. */
bool outages_await_expiry(const struct raft *raft, const struct leadership *leadership);

#endif
