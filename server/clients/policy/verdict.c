/* verdict.c - see verdict.h. */
#include "server/clients/policy/verdict.h"

static constexpr struct port_verdict RUN = {ACTION_RUN, END_NONE};
static constexpr struct port_verdict HOLD = {ACTION_HOLD, END_NONE};
static constexpr struct port_verdict REFUSE = {ACTION_REFUSE, END_NONE};

static struct port_verdict close_for(enum end_reason why)
{
    return (struct port_verdict){ACTION_CLOSE, why};
}

static bool holds(const struct service *service, const struct connection_facts *facts)
{
    return service->hold >= (facts->is_slow_mover ? HOLD_SLOW_MOVERS : HOLD_PIPELINE_ENDS);
}

static bool is_between_commands(const struct connection_facts *facts)
{
    return facts->backlog == BACKLOG_NONE && facts->context == CONTEXT_NONE;
}

static struct port_verdict give_up(const struct connection_facts *facts)
{
    bool is_lone_pop = facts->pending == PENDING_STEP && facts->effect != EFFECT_DONE &&
                       is_between_commands(facts);
    return facts->is_overdue && (is_lone_pop || facts->has_left) ? close_for(END_OVERDUE) : RUN;
}

static struct port_verdict shed(const struct service *service, const struct connection_facts *facts)
{
    if (!facts->uses_cluster || (facts->is_new && !service->sheds))
        return RUN;
    if (facts->pending == PENDING_DATA)
        return service->sheds ? REFUSE : RUN;
    bool has_ended_pipeline = facts->backlog == BACKLOG_NONE && facts->is_paused;
    if (facts->pending != PENDING_NONE || facts->context != CONTEXT_NONE ||
        (facts->effect >= EFFECT_SUBMITTED && !has_ended_pipeline))
        return RUN;
    return close_for(END_SHED);
}

/* An idle watcher may have forgotten its WATCH, so a stop does not wait for it. */
static bool extends_drain(const struct connection_facts *facts)
{
    if (facts->context == CONTEXT_WATCH && facts->is_idle && facts->backlog == BACKLOG_NONE &&
        facts->pending == PENDING_NONE)
        return false;
    return facts->effect != EFFECT_NONE || facts->context != CONTEXT_NONE;
}

/* The commands behind a blocked one may never get their turn, so they do not count. */
static struct port_verdict drain(const struct service *service,
                                 const struct connection_facts *facts)
{
    enum drain_period period = extends_drain(facts) ? service->extended_period : service->period;
    bool waits = facts->pending != PENDING_DATA && !is_between_commands(facts);
    bool owes_error = facts->pending >= PENDING_STEP &&
                      (facts->effect == EFFECT_DONE || facts->context != CONTEXT_NONE);
    bool is_due = period == PERIOD_IDLE     ? facts->is_idle
                  : period == PERIOD_GRACE  ? facts->has_held_reply && facts->is_paused
                  : period == PERIOD_PAUSED ? facts->is_paused
                                            : period != PERIOD_NONE;
    if (period == PERIOD_LAST && (waits || owes_error))
        return close_for(END_STOP_TIMEOUT);
    if (!is_due || waits || (owes_error && facts->pending == PENDING_STEP))
        return RUN;
    return owes_error ? (struct port_verdict){ACTION_REFUSE, END_UNBLOCKED}
                      : close_for(END_DRAINED);
}

/* A read can end between two commands of a pipeline, so only a pause shows its end. */
static struct port_verdict hold(const struct service *service, const struct connection_facts *facts)
{
    return facts->phase == PHASE_OPEN && service->hold == HOLD_PIPELINE_ENDS &&
                   facts->effect != EFFECT_NONE && facts->is_paused && is_between_commands(facts)
               ? HOLD
               : RUN;
}

static struct port_verdict sweep(const struct service *service,
                                 const struct connection_facts *facts)
{
    /* First, since no further sweep may follow the end of a hold. */
    if (facts->phase == PHASE_HELD && !holds(service, facts))
        return (struct port_verdict){ACTION_DROP, END_NONE};
    struct port_verdict verdict = give_up(facts);
    if (facts->phase == PHASE_REFUSING && facts->effect != EFFECT_DONE &&
        facts->backlog == BACKLOG_NONE)
        return close_for(END_SHED);
    if (verdict.action == ACTION_RUN && service->sheds_idle && facts->phase < PHASE_FINISHING)
        verdict = shed(service, facts);
    if (verdict.action == ACTION_RUN && facts->phase < PHASE_LINGERING)
        verdict = drain(service, facts);
    return verdict.action == ACTION_RUN ? hold(service, facts) : verdict;
}

static struct port_verdict replace_refusal(const struct service *service,
                                           const struct connection_facts *facts)
{
    if (!service->closes_refused || !facts->uses_cluster || facts->is_new ||
        facts->effect == EFFECT_DONE)
        return RUN;
    if (facts->context != CONTEXT_NONE || facts->phase == PHASE_REFUSING)
        return (struct port_verdict){ACTION_REFUSE, END_INTERRUPTED};
    return close_for(END_REFUSED);
}

struct port_verdict verdict_decide(const struct service *service,
                                   const struct connection_facts *facts, enum occasion occasion)
{
    bool has_effect = facts->effect >= EFFECT_SUBMITTED;
    switch (occasion) {
    case AT_INPUT:
        if (service->hold == HOLD_PIPELINE_ENDS && facts->effect != EFFECT_NONE)
            return RUN;
        return facts->phase == PHASE_OPEN && holds(service, facts) && is_between_commands(facts)
                   ? HOLD
                   : RUN;
    case AT_COMMAND:
        if (has_effect || facts->context != CONTEXT_NONE)
            return REFUSE;
        return (struct port_verdict){ACTION_REFUSE, END_SHED};
    case AT_PUBSUB:
        return (has_effect && facts->is_refused) || facts->context != CONTEXT_NONE
                   ? REFUSE
                   : close_for(END_SHED);
    case AT_REFUSAL:
        return replace_refusal(service, facts);
    case AT_SWEEP:
        return sweep(service, facts);
    }
    UNREACHABLE();
}
