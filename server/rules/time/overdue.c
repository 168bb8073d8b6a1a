/* overdue.c - see overdue.h. */
#include "server/rules/time/overdue.h"

#include "server/rules/safeguards/reserve.h"
#include "server/rules/time/dates.h"
#include "server/rules/time/outages.h"

/* While any date is stored, a running leader polls at least once a second. */
enum { PAUSE_MS_MIN = 2000 };

static bool awaits_dated_expiry(const struct raft *raft, const struct leadership *leadership)
{
    const struct overdue *overdue = &leadership->overdue;
    if (overdue->is_expired || !raft->keeps_dates || raft->configuration.feature < FEATURE_QUOTAS)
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

void overdue_note_poll(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    struct overdue *overdue = &leadership->overdue;
    if (overdue_holds_commands(raft, leadership))
        leadership->held_ns += now_ns - leadership->awake_ns;
    if (raft->date_ms >= overdue->polled_ms + PAUSE_MS_MIN) {
        *overdue = (struct overdue){0};
    } else if (!overdue->is_expired) {
        if (overdue->date_ms == 0)
            overdue->date_ms = dates_majority_ms(raft, leadership);
        overdue->is_expired = !awaits_dated_expiry(raft, leadership);
    }
    overdue->polled_ms = raft->date_ms;
}

bool overdue_holds_commands(const struct raft *raft, const struct leadership *leadership)
{
    return (awaits_dated_expiry(raft, leadership) || outages_await_expiry(raft, leadership)) &&
           reserve_admits_routine(raft, leadership, ANCHOR_SIZE) &&
           !leadership_lacks_disks(raft, leadership);
}
