/* balancer.c - tells a load balancer what to do with this server's connections.
 *
 * A balancer that closes a connection cuts off replies that the server could still give, and the
 * client then resends commands that run anyway. So a server that will close its connections itself
 * asks the balancer only to send no more.
 *
 * That advice takes effect at once, and an election would withdraw all servers together. So a brief
 * failure changes nothing. */
#include "common/clock.h"
#include "server/clients/clients.h"
#include "server/clients/port/port.h"

/* A balancer that checks less often does not notice a stop before the default stop-timeout. */
#define CHECK_INTERVAL_NS_MAX (10 * NS_PER_S)

static enum balancer_advice advise(const struct balancer *balancer, struct balancer_check check)
{
    u64 drains_from_ns = balancer->drains_from_ns;
    if (check.is_stopping)
        return BALANCER_DRAIN;
    if (check.is_ready)
        return BALANCER_OPEN;
    if (drains_from_ns == 0)
        return BALANCER_CLOSE;
    return balancer->is_open && clock_monotonic_ns() < drains_from_ns ? BALANCER_OPEN
                                                                      : BALANCER_DRAIN;
}

enum balancer_advice clients_advise_balancer(struct clients *clients, struct balancer_check check)
{
    struct balancer *balancer = &clients->port->balancer;
    if (!check.can_drain) {
        balancer->impatient_ns = clock_monotonic_ns();
        return check.is_ready && !check.is_stopping ? BALANCER_OPEN : BALANCER_CLOSE;
    }
    balancer->patient_ns = clock_monotonic_ns();
    if (check.is_ready == (balancer->unhealthy_ns != 0)) {
        balancer->unhealthy_ns = check.is_ready ? 0 : balancer->patient_ns;
        clients_wake(clients);
    }
    enum balancer_advice advice = advise(balancer, check);
    /* The health checks can notice a failure just before the port does. */
    if (advice != BALANCER_CLOSE || balancer->has_failed)
        balancer->is_open = advice == BALANCER_OPEN;
    balancer->has_failed = advice == BALANCER_CLOSE;
    return advice;
}

static bool is_recent(const struct clients *clients, u64 checked_ns)
{
    return checked_ns != 0 && clients->now_ns < checked_ns + CHECK_INTERVAL_NS_MAX;
}

bool balancer_is_impatient(const struct clients *clients)
{
    return is_recent(clients, clients->port->balancer.impatient_ns);
}

bool balancer_is_patient(const struct clients *clients)
{
    return is_recent(clients, clients->port->balancer.patient_ns);
}
