/* thaw.c - after a freeze, drops the commands of clients that have left.
 *
 * While this process is frozen, its clients time out, resend their commands to another server, and
 * go on. The copies here would then overwrite their later writes. So the port drops the input of
 * each closed connection, and the server thread drops its writes that no leader has yet (sink.c).
 *
 * A client that closes without waiting for a reply looks the same, and loses its write. So nothing
 * is dropped on a connection without an earlier command, nor by the only member of a cluster.
 *
 * The port runs twice per election timeout. If it has not run for thaw_freeze_ns, it was frozen. A
 * stalled server thread or a long command does not count. */
#include "server/clients/port/port.h"
#include "server/clients/requests/submit.h"

static void drop_abandoned_input(struct clients *clients)
{
    dispatch_take_members(clients);
    if (clients->configuration.count == 1)
        return;
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (at->commands == 0 || connection_has_ended(at) || !connection_has_left(at))
            continue;
        connection_end(at, END_CLIENT_LEFT);
        push_schedule(&clients->feeds.push, at);
    }
}

void thaw_work(struct clients *clients)
{
    struct thaw *thaw = &clients->thaw;
    u64 limit_ns = thaw_freeze_ns(clients);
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
