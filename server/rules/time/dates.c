/* dates.c - see dates.h. */
#include "server/rules/time/dates.h"

#include "server/rules/identity/trust.h"

#define WINDOW_NS NS_PER_S

enum {
    US_PER_MS = 1000,
    /* How far a stamp may run ahead of the majority's date. */
    AHEAD_MS_MAX = 2,
    /* A date, its age and a round trip are each rounded down. */
    ROUNDING_MS = 3,
    /* Smaller offsets cannot be told from network delay. */
    OFFSET_MS_MIN = 250
};

static u64 advance_ms(const struct clock_report *report, u64 now_ns)
{
    if (report->date_ms == 0)
        return 0;
    return report->date_ms + (now_ns - u64_min(now_ns, report->at_ns)) / NS_PER_MS;
}

static u64 estimate_ms(const struct peer_clock *clock, u64 now_ns)
{
    return u64_max(advance_ms(&clock->best, now_ns), advance_ms(&clock->previous, now_ns));
}

static struct clock_offset offset_of(u64 date_ms, u64 majority_ms)
{
    if (date_ms == 0 || majority_ms == 0)
        return (struct clock_offset){0};
    if (date_ms >= majority_ms + OFFSET_MS_MIN)
        return (struct clock_offset){.ahead_ms = date_ms - majority_ms};
    if (date_ms + OFFSET_MS_MIN <= majority_ms)
        return (struct clock_offset){.behind_ms = majority_ms - date_ms};
    return (struct clock_offset){0};
}

void dates_note_report(const struct raft *raft, struct leadership *leadership,
                       struct progress *progress, u64 date_ms, u64 now_ns)
{
    struct peer_clock *clock = &progress->clock;
    clock->has_replied = true;
    if (date_ms == 0 || date_ms > UINT64_MAX / NS_PER_MS)
        return;
    clock->reported_ns = now_ns;
    if (now_ns >= clock->window_ns + WINDOW_NS) {
        clock->offset = offset_of(estimate_ms(clock, leadership->awake_ns),
                                  dates_majority_ms(raft, leadership));
        clock->previous = clock->best;
        clock->best = (struct clock_report){0};
        clock->window_ns = now_ns;
    }
    if (date_ms > advance_ms(&clock->best, now_ns))
        clock->best = (struct clock_report){date_ms, now_ns};
}

/* A peer counts unless it fell silent before the others. The leader's own pause excludes none. */
static void gather_dates(const struct raft *raft, const struct leadership *leadership,
                         u64 dates[SERVERS_MAX])
{
    u64 newest_ns = 0;
    for (u32 p = 0; p < raft->configuration.count; p++)
        newest_ns = u64_max(newest_ns, leadership->peers[p].clock.reported_ns);
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (peer->id == raft->self)
            dates[p] = raft_date_ms(raft, leadership->awake_ns);
        else if (peer->clock.reported_ns + raft->election_timeout_ns_max + 2 * WINDOW_NS >
                 newest_ns)
            dates[p] = estimate_ms(&peer->clock, leadership->awake_ns);
    }
}

u64 dates_majority_ms(const struct raft *raft, const struct leadership *leadership)
{
    u64 dates[SERVERS_MAX] = {0};
    gather_dates(raft, leadership, dates);
    return trust_quorum_value(raft, dates);
}

bool dates_quorum_has_replied(const struct raft *raft, const struct leadership *leadership)
{
    u64 replied[SERVERS_MAX] = {0};
    for (u32 p = 0; p < raft->configuration.count; p++)
        replied[p] =
            leadership->peers[p].id == raft->self || leadership->peers[p].clock.has_replied;
    return trust_quorum_value(raft, replied) != 0;
}

/* How far the estimate can be behind the member's clock. A report is younger than its request. */
static u64 uncertainty_ms(const struct raft *raft, const struct leadership *leadership,
                          const struct progress *member)
{
    if (member->id == raft->self)
        return ROUNDING_MS;
    u64 led_ns = leadership->awake_ns - leadership->began_ns;
    return ROUNDING_MS + (member->trip_ns != 0 ? member->trip_ns : led_ns) / NS_PER_MS;
}

/* Unsigned negation reverses the order of dates, and keeps 0 for an unknown one. */
u64 dates_majority_ceiling_ms(const struct raft *raft, const struct leadership *leadership)
{
    u64 dates[SERVERS_MAX] = {0};
    gather_dates(raft, leadership, dates);
    for (u32 p = 0; p < raft->configuration.count; p++) {
        if (dates[p] != 0)
            dates[p] = 0 - (dates[p] + uncertainty_ms(raft, leadership, &leadership->peers[p]));
    }
    return 0 - trust_quorum_value(raft, dates);
}

/* The clocks were set back if the date has fallen by more than a change of delay explains. */
static u64 next_stamp_us(const struct leadership *leadership, u64 majority_ms)
{
    u64 date_us = majority_ms * US_PER_MS;
    bool was_set_back = leadership->stamp_us >= (majority_ms + OFFSET_MS_MIN) * US_PER_MS;
    return was_set_back ? date_us : u64_max(date_us, leadership->stamp_us + 1);
}

bool dates_can_stamp(const struct raft *raft, const struct leadership *leadership)
{
    u64 majority_ms = dates_majority_ms(raft, leadership);
    if (majority_ms == 0)
        return raft->configuration.feature < FEATURE_REFUSALS;
    return next_stamp_us(leadership, majority_ms) < (majority_ms + AHEAD_MS_MAX) * US_PER_MS;
}

u64 dates_stamp_us(const struct raft *raft, struct leadership *leadership)
{
    u64 majority_ms = dates_majority_ms(raft, leadership);
    if (majority_ms == 0)
        return 0;
    leadership->stamp_us = next_stamp_us(leadership, majority_ms);
    return leadership->stamp_us;
}

struct clock_offset dates_own_offset(const struct raft *raft, const struct leadership *leadership)
{
    if (leadership == NULL)
        return raft->clock_offset;
    return offset_of(raft_date_ms(raft, leadership->awake_ns), dates_majority_ms(raft, leadership));
}
