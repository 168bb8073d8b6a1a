/* bounded_commands_await.c - lets time pass until commands end or are overdue. */
#include "tools/raftsim/checks/bounded_commands.h"
#include "tools/raftsim/world/inside.h"

enum { POLL_MS = 25 };

/* Whether a client is waiting for a command that it sent by then. */
static bool is_in_flight(const struct cluster *cluster, u64 time_ns)
{
    for (const struct client *client = cluster->clients; client != NULL; client = client->next) {
        if (client->flights != NULL && client->flights->sent_ns <= time_ns)
            return true;
    }
    return false;
}

bool bounded_commands_await(struct cluster *cluster)
{
    u64 began_ns = cluster->world.now_ns;
    while (!cluster->failed && is_in_flight(cluster, began_ns))
        cluster_run(cluster, POLL_MS * NS_PER_MS);
    for (server_id id = 1; id <= cluster->count; id++) {
        u64 local_ns = skewed_clock_local_ns(&cluster->servers[id].clock, cluster->world.now_ns);
        while (!cluster->failed && bounded_commands_owes(cluster, id, local_ns))
            cluster_run(cluster, POLL_MS * NS_PER_MS);
    }
    return !cluster->failed;
}
