/* shedding.c - see shedding.h. */
#include "server/clients/port/shedding.h"

#include "server/clients/requests/blocked.h"
#include "server/clients/requests/suspension.h"

enum { CHECK_INTERVAL_MS = 100, IDLE_INTERVAL_MS = 500 };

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

void shedding_refresh(struct clients *clients)
{
    struct shedding *shedding = &clients->shedding;
    u64 limit_ns = clients->tunables.election_ns + clients->tunables.leader_wait_ns;
    bool was_leaderless = shedding->failing_since_ns != 0 && shedding->why == COMMAND_NO_LEADER;
    if (clients->tunables.election_ns == 0 || !find_failure(clients, &shedding->why))
        shedding->failing_since_ns = 0;
    else if (shedding->failing_since_ns == 0)
        shedding->failing_since_ns = clients->now_ns;
    if (was_leaderless || (shedding->failing_since_ns != 0 && shedding->why == COMMAND_NO_LEADER))
        shedding->leaderless_ns = clients->now_ns;
    shedding->is_cut_off =
        shedding->failing_since_ns != 0 && clients->now_ns - shedding->failing_since_ns >= limit_ns;
    bool was_active = shedding->is_active;
    shedding->is_active = shedding->is_cut_off && clients->tunables.sheds_clients;
    if (shedding->is_active != was_active)
        log_change(clients);
}

void shedding_work(struct clients *clients)
{
    struct shedding *shedding = &clients->shedding;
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

void shedding_close_connections(struct clients *clients)
{
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (at->replies.closing || !needs_cluster(at) || is_shed_later(clients, at))
            continue;
        blocked_fail_stale(clients, at);
        replies_close_when_done(&at->replies);
        push_schedule(&clients->feeds.push, at);
    }
}
