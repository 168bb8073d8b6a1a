/* local_reads.c - see local_reads.h. */
#include "server/replica/commands/local_reads.h"

#include "common/clock.h"
#include "server/replica/commands/answers.h"
#include "server/replica/stored_state.h"

static bool trusts_state(const struct server *server, bool leads)
{
    if (server->snapshot.state_freed || !stored_state_is_current(server) ||
        divergence_is_quarantined(&server->raft.divergence))
        return false;
    return leads || read_index_trusts_state(&server->raft);
}

bool local_reads_admit(struct server *server, bool leads)
{
    if (trusts_state(server, leads) &&
        local_read_is_fresh(server->liveness.confirmed_ns, clock_monotonic_ns()))
        return true;
    server->liveness.confirmed_ns = 0; /* the port sends no more of them */
    while (server->local_reads.waiting.first != NULL)
        server_decline(server, command_list_take(&server->local_reads.waiting));
    return false;
}

void local_reads_end(struct server *server)
{
    while (server->local_reads.waiting.first != NULL)
        server_fail(server, command_list_take(&server->local_reads.waiting), COMMAND_STOPPING);
}
