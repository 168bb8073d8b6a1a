/* held_input.c - resumes the connections that have waited for a switch of the master. See
 * requests/master_switch.h. */
#include "server/clients/port/port.h"
#include "server/clients/requests/master_switch.h"
#include "server/clients/requests/submit.h"

static void answer_queries(struct clients *clients)
{
    clients->master_switch.has_deferred = false;
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (!at->input.asks_master)
            continue;
        dispatch_resume(clients, at);
        push_schedule(&clients->feeds.push, at);
    }
}

/* A client that has left during the hold has sent its commands to the new master. */
static void end_hold_if_due(struct clients *clients, u64 *until_ns)
{
    if (*until_ns == 0 || clients->now_ns < *until_ns)
        return;
    *until_ns = 0;
    for (struct connection *at = clients->connections; at != NULL; at = at->next) {
        if (!at->input.is_held || master_switch_holds(clients, at))
            continue;
        at->input.is_held = false;
        if (at->replies.wait != WAIT_BLOCKED || at->blocked != NULL)
            continue;
        if (at->input.takes_turns)
            input_end_if_abandoned(clients, at);
        replies_set_wait(&at->replies, WAIT_OVER);
        push_schedule(&clients->feeds.push, at);
    }
}

void held_input_work(struct clients *clients)
{
    struct master_switch *state = &clients->master_switch;
    if (state->has_deferred && !master_switch_defers_queries(clients))
        answer_queries(clients);
    end_hold_if_due(clients, &state->holds_until_ns);
    end_hold_if_due(clients, &state->slow_until_ns);
}
