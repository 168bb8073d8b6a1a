/* thaw.c - see thaw.h. */
#include "server/clients/port/thaw.h"

#include "server/clients/requests/submit.h"

static void drop_abandoned_input(struct clients *clients)
{
    dispatch_take_members(clients);
    if (clients->configuration.count == 1)
        return;
    for (struct connection *at = clients->connections; at != NULL; at = at->next)
        input_end_if_abandoned(clients, at);
}

void thaw_work(struct clients *clients)
{
    struct thaw *thaw = &clients->thaw;
    u64 limit_ns = clients->tunables.election_ns;
    if (limit_ns != 0 && clients->now_ns > thaw->round_ns + limit_ns) {
        thaw->thawed_ns = clients->now_ns;
        drop_abandoned_input(clients);
    }
    /* The round that notices the freeze may have polled before it, so the next one counts too. */
    if (thaw->thawed_ns != 0 && thaw->thawed_ns >= thaw->round_ns)
        thaw->old_input_ns = clients->now_ns;
    atomic_store_explicit(&thaw->round_ns, clients->now_ns, memory_order_release);
}

int thaw_timeout_ms(struct clients *clients)
{
    u64 limit_ns = clients->tunables.election_ns;
    return limit_ns != 0 ? poller_timeout_ms(clients->now_ns + limit_ns / 2, clients->now_ns) : -1;
}
