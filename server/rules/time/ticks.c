/* ticks.c - see ticks.h. */
#include "server/rules/time/ticks.h"

#include "server/rules/safeguards/reserve.h"
#include "server/rules/time/date_marks.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/outages.h"
#include "server/rules/time/overdue.h"

/* While anything is due some time, there is an entry as often as this. */
#define TICK_NS NS_PER_S

/* Between ticks for things that are due one soon after the other: so many small lives cost an idle
 * disk no more than a hundred syncs a second. */
#define PAUSE_NS (10 * NS_PER_MS)

/* A new leader ticks after this time, and then at doubling intervals, so that log time advances
 * even if no leader lasts for TICK_NS. */
#define FIRST_TICK_NS (125 * NS_PER_MS)

enum {
    BURST_GROWTH = 4,
    HELD_BURST_MAX = 1024, /* ticks, for a million keys */
    BURST_MAX = 16         /* while commands run: they wait behind a burst, for about 10 ms */
};

/* When the next expiry date needs a tick. Clocks can jump, so it looks at most TICK_NS ahead. */
static u64 date_tick_due_ns(const struct raft *raft, const struct leadership *leadership)
{
    if (raft->due_date_ms == 0)
        return UINT64_MAX;
    u64 due_ms = raft->due_date_ms;
    if (due_ms > leadership->tick_date_ms) /* otherwise the last tick left some keys over */
        due_ms = u64_max(due_ms, leadership->tick_date_ms + PAUSE_NS / NS_PER_MS);
    u64 wait_ms = due_ms - u64_min(due_ms, dates_majority_ms(raft, leadership));
    return leadership_time_ns(leadership) + u64_min(wait_ms, TICK_NS / NS_PER_MS) * NS_PER_MS;
}

static u64 ttl_tick_due_ns(const struct raft *raft, const struct leadership *leadership)
{
    const struct log *log = &raft->log;
    if (raft->due_ns == 0)
        return UINT64_MAX;
    u64 last_ns = log_time_at(log, log->last_index);
    /* The last entry's time was enough for it: if that is applied, there was more to do than one
     * entry does. */
    if (raft->due_ns <= last_ns)
        return raft->last_applied == log->last_index ? last_ns : last_ns + TICK_NS;
    u64 interval_ns = u64_min(u64_max(last_ns - leadership->base_time_ns, FIRST_TICK_NS), TICK_NS);
    return u64_min(u64_max(raft->due_ns, last_ns + PAUSE_NS), last_ns + interval_ns);
}

static u32 payload_size(const struct raft *raft)
{
    if (outages_are_counted(raft))
        return ANCHOR_SIZE;
    return raft->due_date_ms != 0 ? sizeof(u64) : 0;
}

static bool may_tick(const struct raft *raft, const struct leadership *leadership)
{
    return leadership->tick_index <= raft->last_applied && !outages_delay_ticks(raft, leadership) &&
           reserve_admits_routine(raft, leadership, payload_size(raft));
}

/* The log's time at which a tick is due; UINT64_MAX: none is. */
static u64 tick_due_ns(const struct raft *raft, const struct leadership *leadership)
{
    if (outages_are_counted(raft) && !leadership->outage.is_anchored && may_tick(raft, leadership))
        return 0;
    bool is_idle = raft->due_ns == 0 && raft->due_date_ms == 0 && !leadership->measures_syncs;
    if (is_idle || !may_tick(raft, leadership))
        return UINT64_MAX;
    u64 due_ns = u64_min(ttl_tick_due_ns(raft, leadership), date_tick_due_ns(raft, leadership));
    if (leadership->measures_syncs)
        due_ns = u64_min(due_ns, log_time_at(&raft->log, raft->log.last_index) + TICK_NS);
    return due_ns;
}

static void append_tick(struct raft *raft, struct leadership *leadership)
{
    u8 payload[ANCHOR_SIZE];
    outages_prepare_tick(raft, leadership, payload);
    leadership->tick_date_ms = payload_size(raft) > 0 ? dates_majority_ms(raft, leadership) : 0;
    store_u64(payload, leadership->tick_date_ms);
    leadership->next_mark_ms = date_marks_now_ms(raft, leadership);
    leadership->tick_index =
        leadership_append_own(raft, leadership, ENTRY_NOOP, payload, payload_size(raft));
    overdue_note_tick(raft, leadership);
}

/* Whether the newest tick, which is applied, had more to expire than one entry may. */
static bool has_left_keys(const struct raft *raft, const struct leadership *leadership)
{
    u64 time_ns = raft->configuration.feature >= FEATURE_DUE_KEYS ? leadership->date_mark.time_ns
                                                                  : leadership->outage.end_ns;
    return (raft->due_date_ms != 0 && raft->due_date_ms <= leadership->tick_date_ms) ||
           (raft->due_ns != 0 && raft->due_ns <= time_ns);
}

/* The leader cannot know how many keys are overdue, so bursts grow. */
static u32 next_burst(const struct raft *raft, struct leadership *leadership)
{
    struct overdue *overdue = &leadership->overdue;
    bool hides_keys = raft->configuration.feature >= FEATURE_DUE_KEYS;
    /* Commands may be waiting for the tick that hides the keys, so that one goes alone. */
    bool may_burst =
        hides_keys ? overdue->tick_index != 0 : overdue_holds_commands(raft, leadership);
    if (!may_burst || !has_left_keys(raft, leadership)) {
        overdue->burst = hides_keys ? 0 : overdue->burst;
        return 1;
    }
    u64 burst = u64_max(overdue->burst, 1) * BURST_GROWTH;
    overdue->burst = (u32)u64_min(burst, hides_keys ? BURST_MAX : HELD_BURST_MAX);
    return overdue->burst;
}

/* For the last of `count` ticks. The free space is known only as of the round's start. */
static bool has_room(const struct raft *raft, const struct leadership *leadership, u32 count)
{
    u32 size = RECORD_HEADER_SIZE + payload_size(raft);
    return leadership_has_room(raft, leadership, size) &&
           raft->room_bytes >= ROOM_TO_LEAD + (u64)count * size &&
           reserve_admits_routine(raft, leadership, count * size);
}

u64 ticks_settle(struct raft *raft, struct leadership *leadership)
{
    outages_settle(raft, leadership);
    bool marks_date = (date_marks_due(raft, leadership) || outages_need_anchor(raft, leadership)) &&
                      may_tick(raft, leadership);
    if (!marks_date && leadership_time_ns(leadership) < tick_due_ns(raft, leadership))
        return 0;
    u32 burst = next_burst(raft, leadership);
    append_tick(raft, leadership);
    for (u32 count = 2; count <= burst && has_room(raft, leadership, count); count++)
        append_tick(raft, leadership);
    return leadership->tick_index;
}

void ticks_before_transfer(struct raft *raft, struct leadership *leadership)
{
    if (tick_due_ns(raft, leadership) != UINT64_MAX)
        append_tick(raft, leadership);
}

u64 ticks_next_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 at_ns = tick_due_ns(raft, leadership);
    if (at_ns == UINT64_MAX)
        return UINT64_MAX;
    return leadership->began_ns + leadership->held_ns +
           (at_ns - u64_min(at_ns, leadership->base_time_ns));
}
