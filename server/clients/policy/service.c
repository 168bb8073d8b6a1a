/* service.c - see service.h. */
#include "server/clients/policy/service.h"

/* For a balancer, a failure is brief for this long, or for four election timeouts. */
static constexpr u64 BRIEF_MIN_NS = 1500 * NS_PER_MS;
/* A balancer that checks twice a second must know before shedding begins. */
static constexpr u64 BALANCER_NOTICE_NS = 800 * NS_PER_MS;

struct service service_initial(u64 now_ns)
{
    return (struct service){.state = SERVICE_FAILING,
                            .failure = outcome_of_failure(COMMAND_NO_LEADER),
                            .failing_since_ns = now_ns,
                            .deadline_ns = UINT64_MAX,
                            .stale_from_ns = UINT64_MAX};
}

/* A diverged server can serve until its state counts as stale. */
static struct command_outcome failure_of(const struct conditions *conditions, bool is_stale)
{
    if (conditions->stalled_ns != 0)
        return outcome_of_failure(COMMAND_STALLED);
    if (conditions->is_diverged && is_stale)
        return outcome_of_failure(COMMAND_DIVERGED);
    if (conditions->election_ns != 0 && !conditions->has_leader)
        return outcome_of_failure(COMMAND_NO_LEADER);
    return (struct command_outcome){};
}

static struct command_outcome refusal_of(const struct conditions *conditions, u64 now_ns)
{
    u64 stalled_ns = conditions->stalled_ns;
    if (stalled_ns != 0 && u64_max(now_ns, stalled_ns) - stalled_ns >= conditions->leader_wait_ns)
        return outcome_of_failure(COMMAND_STALLED);
    if (conditions->is_stopped || conditions->drain.is_removed)
        return outcome_of_failure(COMMAND_STOPPING);
    return (struct command_outcome){};
}

static enum drain_period period_at(const struct drain_times *drain, u64 extension_ns, u64 now_ns)
{
    return drain->grace_ends_ns == 0                       ? PERIOD_NONE
           : drain->is_removed                             ? PERIOD_IDLE
           : now_ns < drain->grace_ends_ns                 ? PERIOD_GRACE
           : now_ns < drain->grace_ends_ns + extension_ns  ? PERIOD_PAUSED
           : now_ns < drain->last_resort_ns + extension_ns ? PERIOD_EMPTY
                                                           : PERIOD_LAST;
}

/* A balancer that has withdrawn all servers refuses connections, whereas Sentinel's clients only
 * ask again. */
static u64 longest_brief_ns(const struct conditions *conditions)
{
    return conditions->uses_sentinel && !conditions->has_patient_balancer
               ? 3 * conditions->election_ns
               : u64_max(BRIEF_MIN_NS, 4 * conditions->election_ns);
}

static void set_deadlines(struct service *service, const struct conditions *conditions, u64 now_ns)
{
    u64 limit_ns = conditions->election_ns + conditions->leader_wait_ns;
    u64 brief_ns = longest_brief_ns(conditions);
    u64 notice_ns = u64_min(brief_ns, limit_ns - u64_min(BALANCER_NOTICE_NS, limit_ns / 2));
    bool may_be_brief = service->has_served && service->failure.why != COMMAND_DIVERGED;
    service->deadline_ns = service->failing_since_ns + limit_ns;
    if (conditions->sheds_clients)
        service->unready_ns = service->failing_since_ns + (may_be_brief ? notice_ns : 0);
    service->sheds_idle = conditions->uses_sentinel && service->has_served &&
                          !conditions->is_stopped && now_ns >= service->failing_since_ns + brief_ns;
}

static void withdraw(struct service *service, const struct conditions *conditions, u64 now_ns)
{
    if (conditions->unhealthy_ns == 0 || !service->has_patient_writes || conditions->is_stopped)
        return;
    service->unready_ns =
        u64_max(conditions->unhealthy_ns, service->failed_ns) + longest_brief_ns(conditions);
    service->sheds_idle = now_ns >= service->unready_ns + BALANCER_NOTICE_NS;
    if (service->sheds_idle)
        service->withdrawn_ns = service->unready_ns + BALANCER_NOTICE_NS;
}

static bool is_leaderless(const struct service *service)
{
    return service->failure.failed && service->failure.why == COMMAND_NO_LEADER;
}

struct service service_decide(const struct service *before, const struct conditions *conditions,
                              u64 now_ns)
{
    const struct drain_times *drain = &conditions->drain;
    struct service next = {
        .hold = conditions->hold,
        .period = period_at(drain, 0, now_ns),
        .extended_period = period_at(drain, drain->extension_ns, now_ns),
        .refusal = refusal_of(conditions, now_ns),
        .has_patient_writes = conditions->sheds_clients && conditions->has_patient_balancer,
        .failing_since_ns = before->failure.failed ? before->failing_since_ns : now_ns,
        .deadline_ns = UINT64_MAX,
        .sheds_since_ns = before->sheds ? before->sheds_since_ns : now_ns,
        .stale_from_ns = conditions->stale_ns != 0 ? conditions->stale_ns : UINT64_MAX};
    next.failure = failure_of(conditions, next.stale_from_ns <= now_ns);
    next.has_served = before->has_served || !next.failure.failed;
    next.failed_ns = before->failure.failed || next.failure.failed ? now_ns : before->failed_ns;
    next.leaderless_ns =
        is_leaderless(before) || is_leaderless(&next) ? now_ns : before->leaderless_ns;
    if (next.failure.failed && conditions->election_ns != 0)
        set_deadlines(&next, conditions, now_ns);
    else if (!next.failure.failed)
        withdraw(&next, conditions, now_ns);
    next.state = conditions->is_stopped       ? SERVICE_STOPPED
                 : now_ns >= next.deadline_ns ? SERVICE_CUT_OFF
                 : next.period != PERIOD_NONE ? SERVICE_DRAINING
                 : next.failure.failed        ? SERVICE_FAILING
                 : next.hold != HOLD_NOBODY   ? SERVICE_HOLDING
                                              : SERVICE_SERVING;
    /* Sentinel clients look for the master again only when their connection closes. */
    next.sheds =
        service_is_cut_off(&next) && (conditions->sheds_clients || conditions->uses_sentinel);
    next.sheds_idle |= next.sheds;
    /* A refusal can reach the port just after the server has recovered. */
    bool has_failed = next.has_served && now_ns < next.failed_ns + conditions->election_ns;
    next.closes_refused = (has_failed && next.sheds) ||
                          ((has_failed || drain->is_removed) && conditions->sheds_clients);
    return next;
}
