/* steering.c - collects a connection's facts for policy/verdict.h, and carries out the verdicts
 * that need no command. */
#include "common/clock.h"
#include "common/tls.h"
#include "server/clients/port/port.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/conditions.h"
#include "server/clients/requests/master_switch.h"
#include "server/clients/requests/suspension.h"

static constexpr u64 OUTCOME_PATIENCE_NS = 60 * NS_PER_S;
static constexpr u64 SHED_INTERVAL_NS = 100 * NS_PER_MS;

/* ---- facts ---- */

static enum input_backlog backlog_of(const struct connection *connection)
{
    if (connection->replies.wait != WAIT_NOTHING)
        return BACKLOG_COMMANDS;
    return connection_unparsed(connection) > 0 || connection->input.parser != NULL ? BACKLOG_BYTES
                                                                                   : BACKLOG_NONE;
}

/* Publishers, subscribers and broadcast trackers may never have confirmed their login. */
static bool uses_cluster(const struct connection *connection)
{
    return connection->login.is_confirmed || connection->login.is_unavailable ||
           connection->delivery.has_published || connection_listens(connection) ||
           connection->tracked != NULL;
}

/* A refusal can be that of the WATCH itself, which a library resends. */
static enum client_context context_of(struct connection *connection, enum occasion occasion)
{
    if (connection->transaction != NULL)
        return CONTEXT_MULTI;
    bool watches = occasion == AT_REFUSAL ? replies_are_guarded(&connection->replies)
                                          : connection_is_in_transaction(connection);
    return watches ? CONTEXT_WATCH : CONTEXT_NONE;
}

/* An operator who has set longer timeouts wants clients to wait longer. */
static u64 outcome_patience_ns(const struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    u64 timeout_ns = liveness != NULL ? liveness->patience_ns : 0;
    return u64_max(OUTCOME_PATIENCE_NS, clients->tunables.leader_wait_ns + timeout_ns);
}

static struct connection_facts facts_of(const struct clients *clients,
                                        struct connection *connection, enum occasion occasion)
{
    const struct departure *departure = &connection->departure;
    const struct service *service = &clients->service;
    u64 now_ns = clients->now_ns;
    u64 heard_ns = connection->input.heard_ns;
    u64 shed_ns = service->sheds ? service->sheds_since_ns : service->withdrawn_ns;
    struct connection_facts facts = {
        .phase = connection->replies.phase,
        .effect = connection->replies.effect,
        .backlog = backlog_of(connection),
        .context = context_of(connection, occasion),

        .is_refused = replies_refuse_pipeline(&connection->replies, NULL),
        .uses_cluster =
            occasion == AT_SWEEP ? uses_cluster(connection) : connection->input.uses_data,
        .is_new = shed_ns != 0 && connection->created_ns >= shed_ns,
        .is_slow_mover = master_switch_is_slow_mover(connection),
        .is_paused = now_ns >= heard_ns + PIPELINE_PAUSE_NS,
        .is_idle = departure->quiet_ns != 0 &&
                   now_ns >= u64_max(departure->quiet_ns, heard_ns) + IDLE_MIN_NS,
        .has_held_reply = departure->held_at != 0};
    u64 waited_ns = 0;
    if (occasion == AT_SWEEP && (service->sheds_idle || clients->port->swept_ns == now_ns) &&
        replies_await_outcome(&connection->replies, now_ns, &waited_ns))
        facts.pending = PENDING_OUTCOME;
    facts.is_overdue = waited_ns != 0 && waited_ns >= outcome_patience_ns(clients);
    facts.has_left = facts.is_overdue && connection_has_left(connection);
    if (suspension_checks_users(connection))
        facts.pending = PENDING_LOGIN;
    if (connection->blocked != NULL)
        facts.pending = blocked_is_attempting(connection) ? PENDING_STEP : PENDING_DATA;
    return facts;
}

/* Most verdicts of a sweep are to wait, and need no look at the socket. */
struct port_verdict steering_judge(const struct clients *clients, const struct service *service,
                                   struct connection *connection, enum occasion occasion)
{
    struct connection_facts facts = facts_of(clients, connection, occasion);
    struct port_verdict verdict = verdict_decide(service, &facts, occasion);
    if (occasion != AT_SWEEP || verdict.action == ACTION_RUN || facts.backlog != BACKLOG_NONE ||
        !connection_has_input(connection))
        return verdict;
    facts.backlog = BACKLOG_BYTES;
    return verdict_decide(service, &facts, occasion);
}

/* A lane is never held or refused, because it can move. gateway_status.c moves the idle ones. */
struct port_verdict steering_verdict(const struct clients *clients, struct connection *connection,
                                     enum occasion occasion)
{
    if (!connection_is_lane(connection))
        return steering_judge(clients, &clients->service, connection, occasion);
    return occasion == AT_INPUT || occasion == AT_SWEEP
               ? (struct port_verdict){ACTION_RUN, END_NONE}
               : (struct port_verdict){ACTION_CLOSE, END_MOVED};
}

/* ---- replies ---- */

void steering_release_refusals(struct clients *clients, struct connection *connection)
{
    while (replies_refusal_is_due(&connection->replies)) {
        struct port_verdict verdict = steering_verdict(clients, connection, AT_REFUSAL);
        connection_end(connection, verdict.why);
        if (verdict.action != ACTION_CLOSE)
            replies_release_refusal(&connection->replies, verdict.action == ACTION_REFUSE
                                                              ? "-" INTERRUPTED_ERROR "\r\n"
                                                              : NULL);
    }
    /* Commands that come from now on are sent after the error, or cross it. */
    if (connection->replies.ending == END_INTERRUPTED &&
        steering_verdict(clients, connection, AT_SWEEP).why == END_SHED)
        connection_end(connection, END_SHED);
}

void steering_note_reply(struct clients *clients, struct connection *connection)
{
    bool awaits_end =
        connection->replies.phase == PHASE_OPEN && connection->replies.effect != EFFECT_NONE;
    if (!clients->account.port_sends || connection->is_link ||
        (clients->service.period == PERIOD_NONE && !awaits_end))
        return;
    const struct replies_measures measures = replies_measure(&connection->replies);
    bool has_input = backlog_of(connection) != BACKLOG_NONE ||
                     connection_is_in_transaction(connection) || connection_has_input(connection);
    connection->departure.quiet_ns = 0;
    if (clients->service.period != PERIOD_IDLE && measures.slots == 0 &&
        measures.output_bytes > 0 && (!has_input || connection->blocked != NULL) &&
        connection_cork(connection, true))
        connection->departure.held_at = connection->input.received;
}

static void release_reply(struct connection *connection)
{
    if (connection->departure.held_at != 0 && connection->replies.phase != PHASE_LINGERING) {
        connection->departure.held_at = 0;
        (void)connection_cork(connection, false);
    }
}

void steering_follow_replies(const struct clients *clients, struct connection *connection)
{
    struct departure *departure = &connection->departure;
    if (departure->held_at != connection->input.received || !clients->account.port_sends)
        release_reply(connection); /* that was not the last reply */
    if (!connection_is_quiet(connection) ||
        (connection->replies.tls != NULL && tls_unsent(connection->replies.tls) > 0))
        departure->quiet_ns = 0;
    else if (departure->quiet_ns == 0)
        departure->quiet_ns = clock_monotonic_ns();
}

/* ---- sweeps ---- */

static void steer(struct clients *clients, struct connection *connection)
{
    steering_follow_replies(clients, connection);
    struct port_verdict verdict = steering_verdict(clients, connection, AT_SWEEP);
    if (verdict.action == ACTION_RUN ||
        (verdict.why != END_NONE && drain_spares(clients, connection)))
        return;
    /* A client that has left during a hold has sent its commands to the new master. */
    if (verdict.action == ACTION_DROP && connection_is_holding(connection) &&
        connection->input.takes_turns && connection_has_left(connection))
        verdict.why = END_CLIENT_LEFT;
    if (verdict.action == ACTION_HOLD || verdict.action == ACTION_DROP)
        connection_hold_input(connection, verdict.action == ACTION_HOLD);
    if (verdict.action == ACTION_HOLD)
        release_reply(connection);
    if (verdict.action == ACTION_REFUSE && verdict.why == END_UNBLOCKED)
        blocked_fail_stopping(clients, connection);
    else if (verdict.action == ACTION_REFUSE)
        blocked_fail_stale(clients, connection);
    connection_end(connection, verdict.why);
    if (connection->replies.phase == PHASE_LINGERING)
        drain_note_cut(clients, connection);
    else
        push_schedule(&clients->feeds.push, connection);
}

void steering_work(struct clients *clients)
{
    struct port *port = clients->port;
    const struct service *service = &clients->service;
    enum service_hold hold = master_switch_hold(clients);
    bool holds_replies = hold == HOLD_PIPELINE_ENDS || service->period != PERIOD_NONE;
    bool is_due = hold != service->hold || holds_replies;
    if (is_due)
        clients->account.port_sends = holds_replies;
    clients->conditions.hold = hold;
    if (hold != service->hold)
        conditions_refresh(clients);
    bool may_await = clients->feeds.waiters.count > 0 || port->balancer.patient_ns != 0;
    if ((service->sheds_idle || may_await) &&
        clients->now_ns >= port->swept_ns + (service->sheds_idle ? SHED_INTERVAL_NS : NS_PER_S)) {
        port->swept_ns = clients->now_ns;
        is_due = true;
    }
    if (!is_due || service_is_stopped(service))
        return;
    for (struct connection *at = clients->connections; at != NULL; at = at->next)
        steer(clients, at);
}
