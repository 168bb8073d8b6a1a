/* check_verdict.c - walks every combination of service, facts and occasion, and asserts when the
 * server may close a connection. */
#include "server/clients/policy/verdict.h"

#include "test/unit/support/unit.h"

/* Takes the next digit of a mixed-radix number. */
static u8 digit(u32 *number, u32 radix)
{
    u32 value = *number % radix;
    *number /= radix;
    return (u8)value;
}

/* These return false when the number is beyond the last combination. */
static bool nth_service(u32 number, struct service *service)
{
    *service = (struct service){.hold = digit(&number, HOLD_ALL + 1)};
    u8 shedding = digit(&number, 3);
    service->sheds_idle = shedding >= 1;
    service->sheds = shedding == 2;
    service->closes_refused = digit(&number, 2);
    static const enum drain_period periods[][2] = {
        {PERIOD_NONE, PERIOD_NONE},    {PERIOD_IDLE, PERIOD_IDLE},   {PERIOD_GRACE, PERIOD_GRACE},
        {PERIOD_EMPTY, PERIOD_PAUSED}, {PERIOD_EMPTY, PERIOD_EMPTY}, {PERIOD_LAST, PERIOD_PAUSED},
        {PERIOD_LAST, PERIOD_EMPTY},   {PERIOD_LAST, PERIOD_LAST}};
    u32 which = digit(&number, ARRAY_LENGTH(periods));
    service->period = periods[which][0];
    service->extended_period = periods[which][1];
    return number == 0;
}

static bool nth_facts(u32 number, struct connection_facts *facts)
{
    facts->phase = digit(&number, PHASE_CLOSED);
    facts->effect = digit(&number, EFFECT_DONE + 1);
    facts->pending = digit(&number, PENDING_DATA + 1);
    facts->backlog = digit(&number, BACKLOG_COMMANDS + 1);
    facts->context = digit(&number, CONTEXT_MULTI + 1);
    facts->is_refused = digit(&number, 2);
    facts->uses_cluster = digit(&number, 2);
    facts->is_new = digit(&number, 2);
    facts->is_slow_mover = digit(&number, 2);
    facts->has_held_reply = digit(&number, 2);
    u8 silence = digit(&number, 3);
    facts->is_paused = silence >= 1;
    facts->is_idle = silence == 2;
    u8 wait = digit(&number, 3);
    facts->is_overdue = wait >= 1;
    facts->has_left = wait == 2;
    return number == 0;
}

static bool can_occur(const struct connection_facts *facts)
{
    bool awaits_write = facts->pending == PENDING_OUTCOME || facts->pending == PENDING_STEP;
    if (awaits_write || facts->is_overdue)
        return !facts->is_idle && facts->pending != PENDING_DATA;
    return true;
}

struct example {
    struct service service;
    struct connection_facts facts;
    enum occasion occasion;
    struct port_verdict verdict;
};

/* Whether a client that resends after this close repeats no effect, and misses no WATCH or MULTI.
 * Every reason but END_REFUSED first gives the commands in flight their replies. */
static bool is_harmless(const struct example *example)
{
    const struct connection_facts *facts = &example->facts;
    if (facts->phase == PHASE_REFUSING && facts->backlog == BACKLOG_NONE &&
        example->occasion == AT_SWEEP && example->verdict.why == END_SHED)
        return true; /* it has had its errors */
    if (facts->context != CONTEXT_NONE)
        return false;
    switch (example->occasion) {
    case AT_INPUT:
        return false;
    case AT_COMMAND:
        return facts->effect < EFFECT_SUBMITTED;
    case AT_PUBSUB:
        return facts->effect < EFFECT_SUBMITTED || !facts->is_refused;
    case AT_REFUSAL:
        return facts->effect != EFFECT_DONE && facts->phase != PHASE_REFUSING;
    case AT_SWEEP:
        break;
    }
    if (facts->pending >= PENDING_STEP) /* it may get no reply */
        return facts->effect != EFFECT_DONE;
    bool has_no_time = example->service.extended_period >= PERIOD_EMPTY;
    return facts->effect < EFFECT_SUBMITTED ||
           (facts->backlog == BACKLOG_NONE && (facts->is_paused || has_no_time));
}

/* These return the rule that is broken, or NULL. */
static const char *judge_end(const struct example *example)
{
    const struct connection_facts *facts = &example->facts;
    const struct service *service = &example->service;
    enum end_reason why = example->verdict.why;
    if (why == END_STOP_TIMEOUT) {
        bool is_idle_watcher = facts->context == CONTEXT_WATCH && facts->is_idle;
        bool loses_nothing = facts->effect == EFFECT_NONE && facts->context == CONTEXT_NONE;
        return (is_idle_watcher || loses_nothing ? service->period : service->extended_period) ==
                       PERIOD_LAST
                   ? NULL
                   : "a stop cuts an effect or a transaction only at its deadline";
    }
    if (why == END_OVERDUE) {
        bool is_lone_pop = facts->pending == PENDING_STEP && facts->effect != EFFECT_DONE &&
                           facts->backlog == BACKLOG_NONE && facts->context == CONTEXT_NONE;
        return facts->is_overdue && (is_lone_pop || facts->has_left)
                   ? NULL
                   : "a write waits as long as its client does";
    }
    if (why == END_INTERRUPTED || why == END_UNBLOCKED)
        return example->verdict.action == ACTION_REFUSE ? NULL : "an error precedes the close";
    if (why == END_NONE)
        return example->verdict.action != ACTION_CLOSE ? NULL : "a close has a reason";
    if (why != END_SHED && why != END_DRAINED && why != END_REFUSED)
        return "no other reason is the server's choice";
    return is_harmless(example) ? NULL : "a close means that a resend is harmless";
}

static const char *judge_hold(const struct example *example)
{
    const struct connection_facts *facts = &example->facts;
    if (example->verdict.action != ACTION_HOLD)
        return NULL;
    if (example->service.hold == HOLD_NOBODY || facts->phase != PHASE_OPEN ||
        facts->backlog != BACKLOG_NONE || facts->context != CONTEXT_NONE)
        return "a hold begins between commands and transactions";
    bool has_ended = example->occasion == AT_SWEEP && facts->is_paused;
    return example->service.hold != HOLD_PIPELINE_ENDS || facts->effect == EFFECT_NONE || has_ended
               ? NULL
               : "a hold splits no pipeline that has had an effect";
}

/* Never to close would pass the rules above. */
static const char *judge_progress(const struct example *example)
{
    const struct connection_facts *facts = &example->facts;
    const struct service *service = &example->service;
    const struct port_verdict verdict = example->verdict;
    bool sweeps = example->occasion == AT_SWEEP;
    bool sheds_idle = service->sheds || (service->sheds_idle && !facts->is_new);
    if (sweeps && sheds_idle && facts->phase == PHASE_OPEN && facts->uses_cluster &&
        facts->is_idle && facts->pending == PENDING_NONE && facts->backlog == BACKLOG_NONE &&
        facts->context == CONTEXT_NONE && verdict.action != ACTION_CLOSE)
        return "an idle client is shed";
    if (sweeps && !service->sheds && service->period == PERIOD_NONE &&
        verdict.action == ACTION_REFUSE)
        return "a blocked client waits until the server is cut off";
    if (sweeps && !service->sheds && service->extended_period == PERIOD_LAST &&
        facts->phase < PHASE_LINGERING && verdict.action != ACTION_CLOSE &&
        verdict.action != ACTION_DROP)
        return "a stop ends";
    if (sweeps && facts->phase == PHASE_HELD && service->hold == HOLD_NOBODY &&
        verdict.action != ACTION_DROP)
        return "a hold ends";
    if (example->occasion == AT_REFUSAL && service->closes_refused && facts->uses_cluster &&
        !facts->is_new && facts->effect != EFFECT_DONE && verdict.why == END_NONE)
        return "no worker gets -CLUSTERDOWN if nothing has happened";
    bool is_calm = !sheds_idle && service->period == PERIOD_NONE && service->hold == HOLD_NOBODY &&
                   facts->phase == PHASE_OPEN && !facts->is_overdue;
    return (sweeps || example->occasion == AT_INPUT) && is_calm && verdict.action != ACTION_RUN
               ? "a server that serves leaves its clients alone"
               : NULL;
}

START_TEST(verdict_decide__closes_only_where_a_resend_is_harmless)
{
    struct example example;
    u64 reasons[END_EXIT + 1] = {};
    for (u32 f = 0; nth_facts(f, &example.facts); f++) {
        for (u32 s = 0; can_occur(&example.facts) && nth_service(s, &example.service); s++) {
            if (example.service.sheds ? !example.service.closes_refused
                                      : example.facts.is_new && !example.service.sheds_idle)
                continue; /* these cannot occur either */
            /* Only a sweep looks at the period of a drain. */
            bool is_plain = example.service.period == PERIOD_NONE;
            for (u32 o = is_plain ? AT_INPUT : AT_SWEEP; o <= AT_SWEEP; o++) {
                example.occasion = (enum occasion)o;
                example.verdict =
                    verdict_decide(&example.service, &example.facts, example.occasion);
                reasons[example.verdict.why]++;
                const char *rule = judge_end(&example);
                rule = rule != NULL ? rule : judge_hold(&example);
                rule = rule != NULL ? rule : judge_progress(&example);
                if (rule != NULL)
                    ck_abort_msg("%s: service %u, facts %u, occasion %u", rule, s, f, o);
            }
        }
    }
    static const enum end_reason expected[] = {END_INTERRUPTED,  END_UNBLOCKED, END_DRAINED,
                                               END_STOP_TIMEOUT, END_SHED,      END_REFUSED,
                                               END_OVERDUE};
    for (size_t i = 0; i < ARRAY_LENGTH(expected); i++)
        ck_assert_uint_gt(reasons[expected[i]], 0);
}
END_TEST

UNIT_MAIN("verdict")
