/* verdict.c - see verdict.h. */
#include "server/clients/policy/verdict.h"

static constexpr struct port_verdict RUN = {ACTION_RUN, END_NONE};
static constexpr struct port_verdict REFUSE = {ACTION_REFUSE, END_NONE};

static struct port_verdict close_for(enum end_reason why)
{
    return (struct port_verdict){ACTION_CLOSE, why};
}

static bool holds(const struct service *service, const struct connection_facts *facts)
{
    return service->hold == HOLD_ALL || (service->hold == HOLD_SLOW_MOVERS && facts->is_slow_mover);
}

static struct port_verdict shed(const struct connection_facts *facts)
{
    if (!facts->uses_cluster)
        return RUN;
    if (facts->pending == PENDING_DATA)
        return REFUSE;
    bool owes_errors = facts->effect >= EFFECT_SUBMITTED && facts->backlog == BACKLOG_COMMANDS &&
                       !facts->is_streaming;
    return facts->pending != PENDING_NONE || owes_errors ? RUN : close_for(END_SHED);
}

/* The commands behind a blocked one may never get their turn, so they do not count. */
static struct port_verdict drain(const struct service *service,
                                 const struct connection_facts *facts)
{
    enum drain_period period =
        facts->effect != EFFECT_NONE ? service->extended_period : service->period;
    bool waits =
        facts->pending != PENDING_DATA && (facts->backlog != BACKLOG_NONE || facts->in_transaction);
    bool owes_error = facts->pending >= PENDING_STEP && facts->effect == EFFECT_DONE;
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

static struct port_verdict sweep(const struct service *service,
                                 const struct connection_facts *facts)
{
    struct port_verdict verdict = facts->is_overdue ? close_for(END_OVERDUE) : RUN;
    if (verdict.action == ACTION_RUN && service->sheds && facts->phase < PHASE_FINISHING)
        verdict = shed(facts);
    if (verdict.action == ACTION_RUN && facts->phase < PHASE_LINGERING)
        verdict = drain(service, facts);
    if (verdict.action == ACTION_RUN && facts->phase == PHASE_HELD && !holds(service, facts))
        verdict.action = ACTION_DROP;
    return verdict;
}

struct port_verdict verdict_decide(const struct service *service,
                                   const struct connection_facts *facts, enum occasion occasion)
{
    switch (occasion) {
    case AT_INPUT:
        if (facts->phase == PHASE_OPEN && holds(service, facts) && facts->backlog == BACKLOG_NONE &&
            !facts->in_transaction)
            return (struct port_verdict){ACTION_HOLD, END_NONE};
        return RUN;
    case AT_COMMAND: /* a pipeline that has had an effect gets all its errors first */
        return (struct port_verdict){ACTION_REFUSE,
                                     facts->effect < EFFECT_SUBMITTED ? END_SHED : END_NONE};
    case AT_PUBSUB: /* libraries resubscribe only after a close, and socket.io exits on an error */
        return close_for(END_SHED);
    case AT_REFUSAL:
        return service->closes_refused && facts->uses_cluster && !facts->is_new &&
                       facts->effect != EFFECT_DONE
                   ? close_for(END_REFUSED)
                   : RUN;
    case AT_SWEEP:
        return sweep(service, facts);
    }
    UNREACHABLE();
}
