/* dates.c - see dates.h. */
#include "server/rules/dates.h"

#include "server/rules/trust.h"

#define WINDOW_NS NS_PER_S

enum {
    /* Reports have whole milliseconds, so an accurate clock can appear this far ahead. */
    AHEAD_MS_MAX = 1,
    /* A command takes time to reach the leader. A late clock only defers expiry to a tick. */
    BEHIND_MS_MAX = 50,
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
u64 dates_majority_ms(const struct raft *raft, const struct leadership *leadership)
{
    u64 newest_ns = 0;
    for (u32 p = 0; p < raft->configuration.count; p++)
        newest_ns = u64_max(newest_ns, leadership->peers[p].clock.reported_ns);
    u64 dates[SERVERS_MAX] = {0};
    for (u32 p = 0; p < raft->configuration.count; p++) {
        const struct progress *peer = &leadership->peers[p];
        if (peer->id == raft->self)
            dates[p] = raft_date_ms(raft, leadership->awake_ns);
        else if (peer->clock.reported_ns + raft->election_timeout_ns_max + 2 * WINDOW_NS >
                 newest_ns)
            dates[p] = estimate_ms(&peer->clock, leadership->awake_ns);
    }
    return trust_quorum_value(raft, dates);
}

u64 dates_correct_us(const struct raft *raft, const struct leadership *leadership, u64 wall_us)
{
    const u64 us_per_ms = NS_PER_MS / NS_PER_US;
    u64 majority_ms = dates_majority_ms(raft, leadership);
    u64 wall_ms = wall_us / us_per_ms;
    if (majority_ms == 0 ||
        (wall_ms <= majority_ms + AHEAD_MS_MAX && wall_ms + BEHIND_MS_MAX >= majority_ms))
        return wall_us;
    return majority_ms * us_per_ms;
}

struct clock_offset dates_own_offset(const struct raft *raft, const struct leadership *leadership)
{
    if (leadership == NULL)
        return raft->clock_offset;
    return offset_of(raft_date_ms(raft, leadership->awake_ns), dates_majority_ms(raft, leadership));
}
