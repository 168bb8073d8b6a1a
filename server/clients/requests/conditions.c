/* conditions.c - see conditions.h. */
#include "server/clients/requests/conditions.h"

static constexpr int CHECK_INTERVAL_MS = 100;
static constexpr int IDLE_INTERVAL_MS = 500;

/* A leader that this server hears but cannot send to is of no use to its clients. */
static bool has_leader(struct clients *clients)
{
    const struct peer_hooks *peers = &clients->options.peers;
    struct leader_link *link = &clients->leader_link;
    server_id leader = clients->sentinel.leader;
    if (peers->is_unreachable != NULL && clients->now_ns >= link->next_check_ns) {
        link->next_check_ns = clients->now_ns + CHECK_INTERVAL_MS * NS_PER_MS;
        link->unreachable =
            peers->is_unreachable(peers->judge_context, leader) ? leader : SERVER_NONE;
    }
    return leader != SERVER_NONE && leader != link->unreachable;
}

void conditions_refresh(struct clients *clients)
{
    struct conditions *conditions = &clients->conditions;
    struct service *service = &clients->service;
    /* Once clients_stop has returned the server may go, and its liveness with it. */
    struct liveness *liveness = conditions->is_stopped ? NULL : clients->options.liveness;
    conditions->election_ns = clients->tunables.election_ns;
    conditions->leader_wait_ns = clients->tunables.leader_wait_ns;
    conditions->stalled_ns = liveness_stalled_ns(liveness);
    conditions->stale_ns = liveness != NULL ? liveness->stale_ns : 0;
    conditions->has_leader = has_leader(clients);
    conditions->is_diverged = clients->sentinel.diverged;
    conditions->sheds_clients = clients->tunables.sheds_clients;
    conditions->uses_sentinel = clients->sentinel.in_use;
    bool was_shedding = service->sheds;
    *service = service_decide(service, conditions, clients->now_ns);
    if (service->sheds && !was_shedding)
        REPORT(clients->report, REPORT_WARN, "clients",
               "shedding clients: this server %s, so it closes data and pub/sub connections",
               service->failure.why == COMMAND_STALLED    ? "is stalled"
               : service->failure.why == COMMAND_DIVERGED ? "has diverged"
                                                          : "has no leader");
    else if (was_shedding && !service->sheds && !conditions->is_stopped)
        REPORT(clients->report, REPORT_INFO, "clients", "no longer shedding clients");
}

/* No event announces the quarantine of a server that has already diverged, or a one-way link. */
int conditions_timeout_ms(struct clients *clients)
{
    const struct conditions *conditions = &clients->conditions;
    bool may_shed = conditions->sheds_clients || conditions->uses_sentinel;
    if (conditions->is_stopped)
        return -1;
    if (conditions->is_diverged || (may_shed && clients->service.deadline_ns != UINT64_MAX))
        return CHECK_INTERVAL_MS;
    return may_shed ? IDLE_INTERVAL_MS : -1;
}
