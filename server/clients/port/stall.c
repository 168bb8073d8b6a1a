/* stall.c - the port while the server's thread has stalled: nobody waits for it in vain.
 *
 * Until the stall has lasted for leader-wait, all commands wait; new ones do so in the port
 * (dispatch_post), where they can still get a definite error. From then on they are refused, and
 * those that the server has are given up after forward-timeout: reads with a definite error, writes
 * with -TIMEOUT, since the server may execute them yet. A request for the status gets the last
 * known one. Late replies to commands that were given up are dropped.
 *
 * Thread: the port's. */
#include "server/clients/port/port.h"
#include "server/clients/requests/submit.h"

/* Who has asked for the status before the stall was known has waited long enough. */
#define STATUS_PATIENCE_NS (200 * NS_PER_MS)

enum { CHECK_INTERVAL_MS = 50 };

void stall_work(struct clients *clients)
{
    if (!service_is_stalled(&clients->service))
        return;
    struct server_status status;
    status_take_stalled(clients->options.liveness, clients->now_ns, &status);
    struct stall_replies answers = {
        .now_ns = clients->now_ns,
        .timeout_ns = atomic_load(&clients->options.liveness->patience_ns),
        .internal_timeout_ns = STATUS_PATIENCE_NS,
        .status_only =
            !clients->service.refusal.failed || clients->service.refusal.why != COMMAND_STALLED,
        .status = &status,
    };
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (!replies_give_up(&at->replies, &answers))
            continue;
        dispatch_resume(clients, at);
        push_schedule(&clients->feeds.push, at);
    }
}

int stall_timeout_ms(struct clients *clients)
{
    return service_is_stalled(&clients->service) ? CHECK_INTERVAL_MS : -1;
}
