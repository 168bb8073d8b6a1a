/* shedding.c - see shedding.h. */
#include "server/clients/port/shedding.h"

#include "server/clients/requests/blocked.h"
#include "server/clients/requests/suspension.h"

enum { CHECK_INTERVAL_MS = 100, IDLE_INTERVAL_MS = 500 };

#define OUTCOME_PATIENCE_NS       (60 * NS_PER_S)
#define OVERDUE_CHECK_INTERVAL_NS NS_PER_S
/* A failure is brief for this long, or for four election timeouts. */
#define BRIEF_MIN_NS (1500 * NS_PER_MS)
/* A balancer that checks twice a second must know before shedding begins. */
#define BALANCER_NOTICE_NS (800 * NS_PER_MS)

/* A leader that this server hears but cannot send to is of no use to its clients. */
static bool has_leader(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    struct shedding *shedding = &clients->shedding;
    server_id leader = clients->sentinel.leader;
    if (options->peers.is_unreachable != NULL && clients->now_ns >= shedding->next_link_check_ns) {
        shedding->next_link_check_ns = clients->now_ns + CHECK_INTERVAL_MS * NS_PER_MS;
        shedding->unreachable = options->peers.is_unreachable(options->peers.judge_context, leader)
                                    ? leader
                                    : SERVER_NONE;
    }
    return leader != SERVER_NONE && leader != shedding->unreachable;
}

/* Returns false if the server can serve. A diverged one can, unless its state counts as stale. */
static bool find_failure(struct clients *clients, enum command_failure *why)
{
    if (clients->stalled)
        *why = COMMAND_STALLED;
    else if (clients->sentinel.diverged && stall_stale_from_ns(clients) <= clients->now_ns)
        *why = COMMAND_DIVERGED;
    else if (!has_leader(clients))
        *why = COMMAND_NO_LEADER;
    else
        return false;
    return true;
}

static void log_change(const struct clients *clients)
{
    enum command_failure why = clients->shedding.why;
    if (!clients->shedding.is_active) {
        REPORT(clients->report, REPORT_INFO, "clients", "no longer shedding clients");
        return;
    }
    REPORT(clients->report, REPORT_WARN, "clients",
           "shedding clients: this server %s, so it closes data and pub/sub connections",
           why == COMMAND_STALLED    ? "is stalled"
           : why == COMMAND_DIVERGED ? "has diverged"
                                     : "has no leader");
}

/* From when on a balancer should send no new connections; 0: this server will close none. */
static u64 drains_from_ns(const struct clients *clients, u64 limit_ns)
{
    const struct shedding *shedding = &clients->shedding;
    if (shedding->failing_since_ns == 0 || !clients->tunables.sheds_clients)
        return 0;
    if (shedding->why == COMMAND_DIVERGED || !shedding->has_served)
        return shedding->failing_since_ns;
    u64 brief_ns = u64_max(BRIEF_MIN_NS, 4 * clients->tunables.election_ns);
    return shedding->failing_since_ns +
           u64_min(brief_ns, limit_ns - u64_min(BALANCER_NOTICE_NS, limit_ns / 2));
}

void shedding_refresh(struct clients *clients)
{
    struct shedding *shedding = &clients->shedding;
    u64 limit_ns = clients->tunables.election_ns + clients->tunables.leader_wait_ns;
    bool was_failing = shedding->failing_since_ns != 0;
    bool was_leaderless = was_failing && shedding->why == COMMAND_NO_LEADER;
    if (clients->tunables.election_ns == 0 || !find_failure(clients, &shedding->why))
        shedding->failing_since_ns = 0;
    else if (shedding->failing_since_ns == 0)
        shedding->failing_since_ns = clients->now_ns;
    if (was_leaderless || (shedding->failing_since_ns != 0 && shedding->why == COMMAND_NO_LEADER))
        shedding->leaderless_ns = clients->now_ns;
    shedding->has_served |= shedding->failing_since_ns == 0;
    if (was_failing || shedding->failing_since_ns != 0) {
        shedding->failed_ns = clients->now_ns;
        clients->port->balancer.drains_from_ns = drains_from_ns(clients, limit_ns);
    }
    shedding->is_cut_off =
        shedding->failing_since_ns != 0 && clients->now_ns - shedding->failing_since_ns >= limit_ns;
    shedding->has_patient_writes = clients->tunables.sheds_clients && balancer_is_patient(clients);
    bool was_active = shedding->is_active;
    shedding->is_active = shedding->is_cut_off && clients->tunables.sheds_clients;
    if (shedding->is_active == was_active)
        return;
    shedding->active_since_ns = clients->now_ns;
    log_change(clients);
}

/* An operator who has set longer timeouts wants clients to wait longer. */
static void close_overdue(struct clients *clients)
{
    const struct liveness *liveness = clients->options.liveness;
    u64 limit_ns = u64_max(OUTCOME_PATIENCE_NS, clients->tunables.leader_wait_ns +
                                                    (liveness != NULL ? liveness->patience_ns : 0));
    for (struct connection *at = clients->connections, *next = NULL; at != NULL; at = next) {
        next = at->next;
        u64 waited_ns = 0;
        if (replies_await_outcome(&at->replies, clients->now_ns, &waited_ns) &&
            waited_ns >= limit_ns)
            port_close(clients, at);
    }
}

void shedding_work(struct clients *clients)
{
    struct shedding *shedding = &clients->shedding;
    bool may_await = clients->feeds.waiters.count > 0 || clients->port->balancer.patient_ns != 0;
    if (may_await && !clients->stopping && clients->now_ns >= shedding->next_overdue_check_ns) {
        shedding->next_overdue_check_ns = clients->now_ns + OVERDUE_CHECK_INTERVAL_NS;
        close_overdue(clients);
    }
    if (!shedding->is_active || clients->stopping || clients->now_ns < shedding->next_check_ns)
        return;
    shedding->next_check_ns = clients->now_ns + CHECK_INTERVAL_MS * NS_PER_MS;
    shedding_close_connections(clients);
}

int shedding_timeout_ms(struct clients *clients)
{
    bool may_shed = clients->shedding.failing_since_ns != 0 && clients->tunables.sheds_clients;
    if (clients->stopping)
        return -1;
    /* No event announces the quarantine of a server that has already diverged, or a one-way link.
     */
    if (may_shed || clients->sentinel.diverged)
        return CHECK_INTERVAL_MS;
    return clients->tunables.sheds_clients ? IDLE_INTERVAL_MS : -1;
}

/* A refusal can reach the port just after the server has recovered. */
void shedding_choose_refusal(const struct clients *clients, struct connection *connection)
{
    const struct shedding *shedding = &clients->shedding;
    const struct input *input = &connection->input;
    bool has_failed = shedding->has_served &&
                      clients->now_ns < shedding->failed_ns + clients->tunables.election_ns;
    bool is_new = shedding->is_active && connection->created_ns >= shedding->active_since_ns;
    bool closes = (has_failed || drain_refuses(clients)) && clients->tunables.sheds_clients &&
                  !is_new && input->uses_data && !input->has_message;
    atomic_store_explicit(&connection->replies.refusals.may_close, closes, memory_order_relaxed);
}

/* Publishers, subscribers and broadcast trackers may never have confirmed their login. */
static bool needs_cluster(const struct connection *connection)
{
    return connection->login.is_confirmed || connection->login.is_unavailable ||
           connection->delivery.has_published || connection_listens(connection) ||
           connection->tracked != NULL;
}

/* A close would drop the command that waits for the check. It gets an error when the check ends. */
static bool is_shed_later(const struct clients *clients, const struct connection *connection)
{
    return clients->shedding.is_active && (suspension_follows(connection, STEP_USERS_VERSION) ||
                                           suspension_follows(connection, STEP_USERS_BARRIER));
}

static bool is_attempting(const struct connection *connection)
{
    return connection->blocked != NULL && connection->blocked->steps.waiter.state == WAITER_BUSY;
}

/* Unless the rest of such a pipeline gets its errors, the client resends all of it. */
static bool owes_errors(const struct clients *clients, const struct connection *connection)
{
    return clients->shedding.is_active && connection->input.has_effect &&
           connection->replies.wait != WAIT_NOTHING && !connection_is_streaming(connection);
}

void shedding_close_connections(struct clients *clients)
{
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (at->replies.closing || !needs_cluster(at) || is_shed_later(clients, at) ||
            is_attempting(at) ||
            (clients->shedding.is_active && replies_only_await_outcome(&at->replies)))
            continue;
        blocked_fail_stale(clients, at);
        if (!owes_errors(clients, at))
            replies_close_when_done(&at->replies);
        push_schedule(&clients->feeds.push, at);
    }
}
