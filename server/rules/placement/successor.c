/* successor.c - see successor.h. */
#include "server/rules/placement/successor.h"

#include "server/rules/identity/trust.h"
#include "server/rules/placement/priority.h"
#include "server/rules/safeguards/slow_disk.h"

/* Round trips that differ by less than this plus an eighth count as equal. */
#define TRIP_NOISE_NS (500 * NS_PER_US)

/* ---- who can lead ---- */

/* Whether what the peer needs next lies in memory, so that it can be there in time. */
static bool can_catch_up(const struct raft *raft, const struct progress *progress)
{
    return progress->reading == 0 && (progress->next_index > raft->log.last_index ||
                                      log_in_memory(&raft->log, progress->next_index));
}

enum transfer_result successor_check(const struct raft *raft, const struct leadership *leadership,
                                     server_id id, u64 now_ns)
{
    const struct progress *progress = leadership_find_peer(leadership, id);
    if (progress == NULL)
        return TRANSFER_UNKNOWN;
    if (!configuration_keeps_vote(&raft->configuration, id))
        return TRANSFER_NO_VOTER;
    if (progress_is_silent(raft, progress, now_ns))
        return TRANSFER_DOWN;
    if (progress->gone)
        return TRANSFER_GONE;
    if (progress->lost_acked || !trust_counts(raft, id))
        return TRANSFER_SET_BACK;
    if (progress->digests.verdict == DIGEST_DIVERGED)
        return TRANSFER_DIVERGED;
    if (progress->no_space || progress->full)
        return TRANSFER_FULL;
    return can_catch_up(raft, progress) ? TRANSFER_BEGUN : TRANSFER_LAGS;
}

u64 successor_quorum_sync_ns(const struct raft *raft, const struct leadership *leadership)
{
    u64 speeds[SERVERS_MAX];
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        speeds[position] =
            UINT64_MAX - (progress->id == raft->self ? raft->sync_ns : progress->sync_ns);
    }
    return UINT64_MAX - trust_quorum_value(raft, speeds);
}

/* ---- who would lead well ---- */

/* Under load a peer always lacks some entries, so the measure is the age of the oldest one. */
static bool lags(const struct raft *raft, const struct leadership *leadership,
                 const struct progress *progress)
{
    u64 next = progress->match_index + 1;
    if (next > raft->log.last_index)
        return false;
    if (!log_in_memory(&raft->log, next))
        return true;
    u64 allowed_ns = raft->election_timeout_ns_max + 2 * progress->trip_min_ns;
    return leadership_time_ns(leadership) > log_time_at(&raft->log, next) + allowed_ns;
}

/* Whether the peer, as the leader, would give way to a faster disk (slow_disk.h). */
static bool has_slow_disk(const struct raft *raft, const struct leadership *leadership,
                          const struct progress *progress)
{
    return progress->sync_ns >= SLOW_DISK_NS &&
           progress->sync_ns / SLOW_DISK_FACTOR >= successor_quorum_sync_ns(raft, leadership);
}

/* A member that this leader reaches, and the peer reports that it does not; or SERVER_NONE. */
static server_id find_unreached(const struct raft *raft, const struct leadership *leadership,
                                const struct progress *progress, u64 now_ns)
{
    if (progress->reached == 0 || progress->match_index < raft->configuration.index)
        return SERVER_NONE;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *member = &leadership->peers[position];
        if (member->id != raft->self && (progress->reached >> position & 1) == 0 &&
            !progress_is_absent(raft, member, now_ns))
            return member->id;
    }
    return SERVER_NONE;
}

static bool backs_off(const struct raft *raft, server_id id)
{
    return priority_wait_ns(raft, id) > priority_first_wait_ns(raft);
}

/* What successor_choose compares. */
struct candidate {
    const struct progress *progress;
    bool lags;
    bool misses_member;
    u32 priority;
};

static struct candidate candidate_of(const struct raft *raft, const struct leadership *leadership,
                                     const struct progress *progress, u64 now_ns)
{
    return (struct candidate){.progress = progress,
                              .lags = lags(raft, leadership, progress),
                              .misses_member =
                                  find_unreached(raft, leadership, progress, now_ns) != SERVER_NONE,
                              .priority = priority_of(raft, progress->id)};
}

static bool is_nearer(const struct progress *one, const struct progress *other)
{
    if (one->trip_min_ns == 0 || other->trip_min_ns == 0)
        return one->trip_min_ns != 0;
    return one->trip_min_ns + one->trip_min_ns / 8 + TRIP_NOISE_NS < other->trip_min_ns;
}

static bool is_better(const struct candidate *one, const struct candidate *other)
{
    const struct progress *first = one->progress;
    const struct progress *second = other->progress;
    if (second == NULL)
        return true;
    if (first->backlog_ns != second->backlog_ns)
        return first->backlog_ns < second->backlog_ns;
    if (one->lags != other->lags)
        return other->lags;
    if (first->priority.is_unhealthy != second->priority.is_unhealthy)
        return second->priority.is_unhealthy;
    if (first->priority.is_stopping != second->priority.is_stopping)
        return second->priority.is_stopping;
    if (one->lags && first->match_index != second->match_index)
        return first->match_index > second->match_index;
    if (one->misses_member != other->misses_member)
        return other->misses_member;
    if (one->priority != other->priority)
        return one->priority > other->priority;
    if (is_nearer(first, second) || is_nearer(second, first))
        return is_nearer(first, second);
    return first->match_index > second->match_index;
}

server_id successor_choose(const struct raft *raft, const struct leadership *leadership,
                           u64 sync_ns_max, u64 now_ns)
{
    struct candidate best = {0};
    for (u32 position = 0; position < leadership->count; position++) {
        const struct progress *progress = &leadership->peers[position];
        if (progress->id == raft->self || progress->sync_ns > sync_ns_max ||
            successor_check(raft, leadership, progress->id, now_ns) != TRANSFER_BEGUN)
            continue;
        struct candidate candidate = candidate_of(raft, leadership, progress, now_ns);
        /* A server that is unlikely to keep leadership gains nothing from outranking this one. */
        if (backs_off(raft, progress->id) || has_slow_disk(raft, leadership, progress) ||
            progress->reports_suspect || progress->shortage != SHORTAGE_NONE)
            candidate.priority = (u32)u64_min(candidate.priority, priority_of(raft, raft->self));
        if (is_better(&candidate, &best))
            best = candidate;
    }
    return best.progress != NULL ? best.progress->id : SERVER_NONE;
}

void successor_announce(struct raft *raft, struct leadership *leadership)
{
    raft->priorities.resigned_term = raft->current_term;
    for (u32 position = 0; position < leadership->count; position++) {
        struct progress *progress = &leadership->peers[position];
        /* Only a server of lower priority would wait before it gives leadership back. */
        if (priority_of(raft, progress->id) < priority_of(raft, raft->self))
            progress->sent_ns = 0;
    }
}

/* ---- who should lead instead of this server ---- */

const char *obstacle_word(enum obstacle obstacle)
{
    static const char *const words[] = {
#define X(name, word) word,
        OBSTACLES(X)
#undef X
    };
    return words[obstacle];
}

bool successor_outranks(const struct raft *raft, const struct progress *progress)
{
    return progress->leaves_at == 0 && progress->id != raft->self &&
           priority_of(raft, progress->id) > priority_of(raft, raft->self);
}

/* The leader's own view of a change can be overwritten until that is committed. A change that only
 * waits for a learner to catch up may take hours, and any leader continues it. */
static bool is_in_change(const struct raft *raft, server_id id)
{
    const struct configuration *configuration = &raft->configuration;
    const struct member *member = configuration_member(configuration, id);
    return configuration->joint != 0 || configuration->index > raft->commit_index ||
           member == NULL || member->plan.goal == GOAL_LEARNER || member->plan.goal == GOAL_GONE;
}

/* The obstacles after which the peer has to prove itself again. */
static enum obstacle find_fault(const struct raft *raft, const struct leadership *leadership,
                                const struct progress *progress, u64 now_ns)
{
    enum transfer_result result = successor_check(raft, leadership, progress->id, now_ns);
    if (result == TRANSFER_NO_VOTER)
        return OBSTACLE_LEARNER;
    if (result == TRANSFER_DOWN || result == TRANSFER_GONE ||
        !progress_has_replied(leadership, progress))
        return OBSTACLE_DOWN;
    if (progress->priority.is_stopping)
        return OBSTACLE_STOPPING;
    if (result == TRANSFER_SET_BACK)
        return OBSTACLE_IDENTITY;
    if (result == TRANSFER_DIVERGED || progress->reports_suspect || progress->repair_index != 0)
        return OBSTACLE_DIVERGED;
    if (progress->priority.is_unhealthy)
        return OBSTACLE_UNHEALTHY;
    if (result == TRANSFER_FULL || progress->shortage != SHORTAGE_NONE)
        return OBSTACLE_FULL;
    if (progress->mode == PROGRESS_SNAPSHOT)
        return OBSTACLE_SNAPSHOT;
    if (progress->repairing || progress->backlog_ns != 0)
        return OBSTACLE_LAGS;
    if (is_in_change(raft, progress->id))
        return OBSTACLE_MEMBERSHIP;
    if (find_unreached(raft, leadership, progress, now_ns) != SERVER_NONE)
        return OBSTACLE_LINK;
    return progress->reached != 0 ? OBSTACLE_NONE : OBSTACLE_WAITING;
}

struct preference successor_preference(const struct raft *raft, const struct leadership *leadership,
                                       const struct progress *progress, u64 now_ns)
{
    enum obstacle fault = find_fault(raft, leadership, progress, now_ns);
    if (fault == OBSTACLE_LINK)
        return (struct preference){fault, find_unreached(raft, leadership, progress, now_ns), 0};
    if (fault != OBSTACLE_NONE && fault != OBSTACLE_WAITING)
        return (struct preference){.obstacle = fault};
    /* One burst of writes or one slow sync says little, so it only delays the transfer. */
    if (lags(raft, leadership, progress))
        return (struct preference){.obstacle = OBSTACLE_LAGS};
    if (has_slow_disk(raft, leadership, progress))
        return (struct preference){.obstacle = OBSTACLE_SLOW_DISK};
    bool is_healthy = fault == OBSTACLE_NONE && progress->healthy_ns != 0;
    u64 due_ns =
        (is_healthy ? progress->healthy_ns : now_ns) + priority_wait_ns(raft, progress->id);
    if (now_ns < due_ns)
        return (struct preference){.obstacle = backs_off(raft, progress->id) ? OBSTACLE_BACKOFF
                                                                             : OBSTACLE_WAITING,
                                   .wait_ns = due_ns - now_ns};
    /* A successor would begin the hold again (overdue.h). */
    return (struct preference){.obstacle =
                                   leadership->hold != HOLD_NONE ? OBSTACLE_EXPIRY : OBSTACLE_NONE};
}

server_id successor_preferred(const struct raft *raft, struct leadership *leadership, u64 now_ns)
{
    struct candidate best = {0};
    bool is_ready = false;
    leadership->measures_syncs = false;
    for (u32 position = 0; position < leadership->count; position++) {
        struct progress *progress = &leadership->peers[position];
        if (!successor_outranks(raft, progress) ||
            find_fault(raft, leadership, progress, now_ns) != OBSTACLE_NONE) {
            progress->healthy_ns = 0;
            continue;
        }
        if (progress->healthy_ns == 0)
            progress->healthy_ns = now_ns;
        enum obstacle obstacle = successor_preference(raft, leadership, progress, now_ns).obstacle;
        leadership->measures_syncs |= obstacle == OBSTACLE_SLOW_DISK;
        /* Waiting a moment for a better server saves a second transfer. */
        struct candidate candidate = candidate_of(raft, leadership, progress, now_ns);
        if ((obstacle == OBSTACLE_NONE || obstacle == OBSTACLE_WAITING) &&
            is_better(&candidate, &best)) {
            best = candidate;
            is_ready = obstacle == OBSTACLE_NONE;
        }
    }
    return is_ready && best.progress != NULL ? best.progress->id : SERVER_NONE;
}
