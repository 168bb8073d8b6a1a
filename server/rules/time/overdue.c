/* overdue.c - see overdue.h. */
#include "server/rules/time/overdue.h"

#include "server/rules/safeguards/reserve.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/outages.h"

static bool awaits_dated_expiry(const struct raft *raft, const struct leadership *leadership)
{
    const struct overdue *overdue = &leadership->overdue;
    if (overdue->is_expired || !raft->keeps_dates || raft->configuration.feature < FEATURE_QUOTAS)
        return false;
    if (overdue_is_hidden(raft, overdue))
        return false;
    if (raft->last_applied + 1 < leadership->first_index)
        return true;
    if (raft->due_date_ms == 0)
        return false;
    u64 now_ms = dates_majority_ms(raft, leadership);
    if (now_ms == 0 && overdue->date_ms == 0)
        return !dates_quorum_has_replied(raft, leadership);
    return (now_ms == 0 || raft->due_date_ms <= now_ms) &&
           (overdue->date_ms == 0 || raft->due_date_ms <= overdue->date_ms);
}

/* Log time runs on in a pause, but a read is judged by the last applied entry. */
static bool awaits_tick_after_pause(const struct raft *raft, const struct overdue *overdue)
{
    return raft->configuration.feature >= FEATURE_DUE_KEYS && raft->keeps_dates &&
           raft->due_ns != 0 && raft->due_ns <= overdue->resumed_ns &&
           !overdue_is_hidden(raft, overdue);
}

static bool awaits_expiry(const struct raft *raft, const struct leadership *leadership)
{
    return awaits_dated_expiry(raft, leadership) || outages_await_expiry(raft, leadership) ||
           awaits_tick_after_pause(raft, &leadership->overdue);
}

void overdue_note_poll(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    struct overdue *overdue = &leadership->overdue;
    enum command_hold hold = overdue_hold(raft, leadership);
    bool stops_time =
        hold == HOLD_EXPIRING || (hold != HOLD_NONE && !leadership->outage.is_anchored);
    if (stops_time)
        leadership->held_ns += now_ns - leadership->awake_ns;
    if (hold == HOLD_EXPIRING)
        overdue->expiring_ns += now_ns - leadership->awake_ns;
    if (raft->date_ms >= overdue->polled_ms + OUTAGE_MS_MIN) {
        u64 paused_ns = stops_time ? 0 : now_ns - leadership->awake_ns;
        bool was_paused = paused_ns >= NS_PER_S; /* otherwise only the date has jumped */
        u64 resumed_ns = leadership_time_ns(leadership) + paused_ns;
        *overdue = (struct overdue){.resumed_ns = was_paused ? resumed_ns : overdue->resumed_ns};
    } else if (!overdue->is_expired) {
        if (overdue->date_ms == 0)
            overdue->date_ms = dates_majority_ms(raft, leadership);
        overdue->is_expired = !awaits_dated_expiry(raft, leadership);
    }
    overdue->polled_ms = raft->date_ms;
}

void overdue_note_tick(const struct raft *raft, struct leadership *leadership)
{
    bool needs_date = raft->due_date_ms != 0 || raft->last_applied < leadership->first_index;
    if (leadership->overdue.tick_index == 0 && raft->configuration.feature >= FEATURE_DUE_KEYS &&
        (leadership->tick_date_ms != 0 || !needs_date))
        leadership->overdue.tick_index = leadership->tick_index;
}

bool overdue_holds_commands(const struct raft *raft, const struct leadership *leadership)
{
    return awaits_expiry(raft, leadership) &&
           reserve_admits_routine(raft, leadership, ANCHOR_SIZE) &&
           !leadership_lacks_disks(raft, leadership);
}

enum command_hold overdue_hold(const struct raft *raft, const struct leadership *leadership)
{
    if (!overdue_holds_commands(raft, leadership))
        return HOLD_NONE;
    bool awaits_deletions = raft->configuration.feature < FEATURE_DUE_KEYS;
    return awaits_deletions && leadership->overdue.burst != 0 ? HOLD_EXPIRING : HOLD_CHECKING;
}

u64 overdue_expiring_ms(const struct raft *raft, const struct leadership *leadership)
{
    bool is_expiring = overdue_hold(raft, leadership) == HOLD_EXPIRING;
    return is_expiring ? leadership->overdue.expiring_ns / NS_PER_MS : 0;
}

u64 overdue_serving_date_ms(const struct raft *raft, const struct leadership *leadership)
{
    return awaits_expiry(raft, leadership) ? 0 : leadership->overdue.polled_ms;
}
