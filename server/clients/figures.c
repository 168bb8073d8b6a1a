/* figures.c - see figures.h. */
#include "server/clients/figures.h"

#include "server/clients/port.h"

void figures_work(struct clients *clients)
{
    if (!atomic_load_explicit(&clients->shared.figures_asked, memory_order_relaxed))
        return;
    const struct clients_counters *counters = &clients->counters;
    struct clients_figures figures = {
        .connected = clients->connection_count,
        .memory_bytes = atomic_load(&clients->bounds.memory),
        .memory_bytes_max = clients->bounds.memory_max,
        .accepted = counters->accepted,
        .rejected = counters->rejected,
        .commands = counters->commands,
        .protocol_errors = counters->protocol_errors,
        .input_bytes = counters->input_bytes,
        .output_bytes = atomic_load_explicit(&clients->bounds.output_bytes, memory_order_relaxed),
        .hung_up_on = counters->evicted + counters->half_commands + counters->stalled +
                      counters->vanished + counters->slow_subscribers,
        .blocked = clients->waiters.blocked_count,
        .watchers = clients->watches.count,
    };
    mutex_lock(&clients->shared.lock);
    if (clients->shared.figures != NULL)
        *clients->shared.figures = figures;
    clients->shared.figures = NULL;
    atomic_store(&clients->shared.figures_asked, false);
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
}

bool clients_figures(struct clients *clients, u64 deadline_ns, struct clients_figures *figures)
{
    bool in_time = true;
    mutex_lock(&clients->shared.lock);
    while (clients->shared.figures != NULL && in_time) /* somebody else waits for his */
        in_time =
            condition_wait_until(&clients->shared.changed, &clients->shared.lock, deadline_ns);
    if (in_time)
        clients->shared.figures = figures;
    atomic_store(&clients->shared.figures_asked, clients->shared.figures != NULL);
    mutex_unlock(&clients->shared.lock);
    if (!in_time)
        return false;
    clients_wake(clients);
    mutex_lock(&clients->shared.lock);
    while (clients->shared.figures == figures && in_time)
        in_time =
            condition_wait_until(&clients->shared.changed, &clients->shared.lock, deadline_ns);
    bool told = clients->shared.figures != figures;
    if (!told)
        clients->shared.figures = NULL;
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
    return told;
}
