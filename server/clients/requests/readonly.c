/* readonly.c - see readonly.h. */
#include "server/clients/requests/readonly.h"

#define RENEWAL_NS (LOCAL_READ_STALENESS_NS / 10)

/* Once clients_stop has returned the server may be gone, and its liveness with it. */
static bool is_enabled(const struct clients *clients)
{
    return clients->tunables.reads_locally && !service_is_stopped(&clients->service) &&
           clients->options.liveness != NULL;
}

static enum read_path path_of(const struct clients *clients, struct connection *connection)
{
    /* The earlier reads of the row have no slots yet, so this one takes the same path. */
    if (clients->batch.row.first != NULL)
        return clients->batch.commands.last->is_local_read ? READ_LOCAL : READ_LINEARIZABLE;
    u64 confirmed_ns = clients->options.liveness->confirmed_ns;
    if (connection->tracked != NULL || !local_read_is_fresh(confirmed_ns, clients->now_ns))
        return READ_LINEARIZABLE;
    return replies_choose_read_path(&connection->replies, confirmed_ns);
}

bool readonly_choose_path(struct clients *clients, struct connection *connection,
                          struct submission *read)
{
    if (!is_enabled(clients))
        return true;
    enum read_path path = path_of(clients, connection);
    read->is_local_read = path == READ_LOCAL;
    clients->counters.local_read_fallbacks += path == READ_LINEARIZABLE;
    return path != READ_LATER;
}

int readonly_timeout_ms(struct clients *clients)
{
    if (!is_enabled(clients) || service_is_stalled(&clients->service))
        return -1;
    u64 due_ns = u64_max(clients->renewed_ns, clients->options.liveness->confirmed_ns) + RENEWAL_NS;
    return poller_timeout_ms(due_ns, clients->now_ns);
}

void readonly_renew(struct clients *clients)
{
    if (readonly_timeout_ms(clients) != 0)
        return;
    clients->renewed_ns = clients->now_ns;
    submit_without_reply(clients, COMMAND_READ, (struct span){0});
}
