/* outages.c - see outages.h. */
#include "server/rules/time/outages.h"

#include "server/rules/time/dates.h"

/* If the first replies disagree by more, the leader waits briefly for the other clocks. */
enum { AGREEMENT_MS = 1000 };

bool outages_delay_ticks(const struct raft *raft, const struct leadership *leadership)
{
    if (!outages_are_counted(raft) || !leadership->outage.may_skip)
        return false;
    u64 date_ms = dates_majority_ms(raft, leadership);
    if (date_ms == 0 || raft->last_applied < leadership->first_index)
        return true;
    return dates_majority_ceiling_ms(raft, leadership) > date_ms + AGREEMENT_MS &&
           leadership->awake_ns < leadership->began_ns + raft->election_timeout_ns_min;
}

/* The wall clock is read after the clock that log time follows. */
static u64 date_delay_ns(const struct raft *raft, const struct leadership *leadership)
{
    return raft->date_ns - u64_min(raft->date_ns, leadership->awake_ns);
}

static u64 missing_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 date_ms = dates_majority_ms(raft, leadership);
    if (raft->anchor_date_ms == 0 || date_ms <= raft->anchor_date_ms)
        return 0;
    u64 passed_ms = date_ms - raft->anchor_date_ms;
    if (passed_ms + raft->anchor_time_ns / NS_PER_MS >= INT64_MAX / NS_PER_MS)
        return 0; /* the clocks are wrong by centuries */
    u64 time_ns = raft->anchor_time_ns + passed_ms * NS_PER_MS;
    time_ns -= u64_min(time_ns, date_delay_ns(raft, leadership));
    return time_ns - u64_min(time_ns, leadership_time_ns(leadership));
}

void outages_prepare_tick(const struct raft *raft, struct leadership *leadership,
                          u8 payload[ANCHOR_SIZE])
{
    struct outage *outage = &leadership->outage;
    if (!outages_are_counted(raft)) {
        *outage = (struct outage){0};
        return;
    }
    u64 skipped_ns = outage->may_skip ? missing_ns(raft, leadership) : 0;
    leadership->base_time_ns += skipped_ns;
    if (outage->may_skip) {
        outage->index = raft->log.last_index + 1;
        outage->end_ns = leadership->overdue.is_inherited ? 0 : leadership_time_ns(leadership);
    }
    outage->may_skip = false;
    outage->is_anchored = true;
    outage->anchor_ns = leadership_time_ns(leadership);
    outage->anchor_ms = dates_majority_ceiling_ms(raft, leadership);
    store_u64(payload + ANCHOR_AT_DATE, outage->anchor_ms);
    store_u64(payload + ANCHOR_AT_SKIPPED, skipped_ns);
}

bool outages_need_anchor(const struct raft *raft, const struct leadership *leadership)
{
    const struct outage *outage = &leadership->outage;
    if (outage->anchor_ms == 0 || leadership->date_mark.entries_since == 0)
        return false;
    u64 now_ns = leadership_time_ns(leadership) + date_delay_ns(raft, leadership);
    return dates_majority_ms(raft, leadership) >
           outage->anchor_ms + (now_ns - outage->anchor_ns) / NS_PER_MS;
}

static bool is_expiring(const struct raft *raft, const struct leadership *leadership)
{
    const struct outage *outage = &leadership->outage;
    return raft->last_applied < outage->index ||
           (raft->due_ns != 0 && raft->due_ns <= outage->end_ns &&
            !overdue_is_hidden(raft, &leadership->overdue));
}

void outages_settle(const struct raft *raft, struct leadership *leadership)
{
    if (!is_expiring(raft, leadership))
        leadership->outage.end_ns = 0;
}

bool outages_await_expiry(const struct raft *raft, const struct leadership *leadership)
{
    return outages_are_counted(raft) &&
           (leadership->outage.may_skip || is_expiring(raft, leadership));
}
