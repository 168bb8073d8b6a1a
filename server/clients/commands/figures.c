/* figures.c - see figures.h. */
#include "server/clients/figures.h"

#include "server/clients/commands/commands.h"
#include "server/kv/lanes/kv_lane_replies.h"

#define COUNTED(member, key, metric, help) \
    MEASURED(COUNTER, key, STATS, metric, counters->member, help)

static const struct status_field fields[] = {
#define MEASURED(kind, key, part, metric, value, help)                                           \
    {#key,   STATUS_##kind, STATUS_PLAIN, FIGURES_##part, offsetof(struct clients_figures, key), \
     metric, help},
#include "server/clients/statistics/statistics.def"
#undef MEASURED
};
const struct status_table figures_table = {fields, ARRAY_LENGTH(fields)};

static u64 disconnected(const struct clients_counters *counters)
{
    return counters->evicted + counters->half_commands + counters->stalled + counters->vanished +
           counters->slow_subscribers;
}

static u64 lost_messages(struct clients *clients)
{
    struct publications *publications = clients->options.peers.publications;
    return clients->feeds.pubsub.lost +
           (publications != NULL ? publications_dropped(publications) : 0);
}

struct clients_figures figures_measure(struct clients *clients, u32 parts)
{
    const struct clients_counters *counters = &clients->counters;
    const struct kv_view *store = clients->options.store;
    parts = store != NULL ? parts | FIGURES_STORE : parts & ~(u32)FIGURES_STORE;
    struct clients_figures figures = {.head.parts = parts};
#define MEASURED(kind, key, part, metric, value, help) \
    if ((parts & FIGURES_##part) == FIGURES_##part)    \
        figures.key = (value);
#include "server/clients/statistics/statistics.def"
#undef MEASURED
    return figures;
}

void figures_work(struct clients *clients)
{
    if (!atomic_load_explicit(&clients->shared.figures_asked, memory_order_relaxed))
        return;
    struct clients_figures figures = figures_measure(clients, ~(u32)FIGURES_RAFT_WITH_TLS);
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
