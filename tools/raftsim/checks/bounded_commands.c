/* bounded_commands.c - see bounded_commands.h. */
#include "tools/raftsim/checks/bounded_commands.h"

#include "tools/raftsim/checks/checks_see.h"

static bool can_reply(const struct sim_server *server)
{
    const struct disk *disk = &server->disk;
    if (server->cluster->config.paper_strict)
        return false; /* a leader without a quorum keeps its clients waiting */
    return sim_server_is_live(server) && server->cluster->timers_on && !disk->stalled &&
           disk->slow_ns == 0 && disk->read_ns == 0 && disk->mib_ns == 0;
}

/* A command can wait for a leader and for its reply, and once more for each after a failover. */
static u64 limit_ns(const struct sim_server *server)
{
    const struct server_options *options = &server->options;
    return 2 * (options->leader_wait_ns + options->forward_timeout_ns +
                options->election_timeout_ns_max);
}

static u64 local_now_ns(const struct sim_server *server)
{
    return skewed_clock_local_ns(&server->clock, server->cluster->world.now_ns);
}

/* The server's oldest command without a reply, or NULL. Held commands wait for an older one. */
static const struct client_call *oldest_call(const struct sim_server *server)
{
    const struct client_call *oldest = NULL;
    for (const struct client *client = server->cluster->clients; client != NULL;
         client = client->next) {
        const struct client_connection *connection = &client->connections[server->id];
        const struct client_call *call = connection->calls;
        if (call != NULL && call != connection->held &&
            (oldest == NULL || call->submitted_ns < oldest->submitted_ns))
            oldest = call;
    }
    return oldest;
}

static const char *class_text(enum command_class class)
{
    return class == COMMAND_READ    ? "a read"
           : class == COMMAND_WRITE ? "a write"
                                    : "an admin request";
}

static void check_server(struct cluster *cluster, const struct sim_server *server)
{
    struct bounded_commands *self = &cluster->checks.bounded[server->id];
    u64 now_ns = local_now_ns(server);
    self->limit_ns = u64_max(self->limit_ns, limit_ns(server));
    if (!can_reply(server)) {
        self->excused_ns = now_ns;
        return;
    }
    const struct client_call *call = oldest_call(server);
    if (call == NULL)
        return;
    u64 since_ns = u64_max(call->submitted_ns, self->excused_ns);
    u64 paused_ns = pauses_since(&server->server->pauses, call->submitted_ns);
    if (now_ns > since_ns + self->limit_ns + u64_min(paused_ns, PAUSE_NS_MAX))
        cluster_fail(cluster, "bounded reply time", cluster_set_of(server->id),
                     "server %u has not replied to %s of client %s for " U64 " ms", server->id,
                     class_text(call->request->class), call->client->name,
                     (now_ns - call->submitted_ns) / NS_PER_MS);
}

void bounded_commands_tick(struct cluster *cluster)
{
    for (server_id id = 1; id <= cluster->count; id++)
        check_server(cluster, &cluster->servers[id]);
}

bool bounded_commands_owes(const struct cluster *cluster, server_id id, u64 submitted_ns)
{
    const struct sim_server *server = &cluster->servers[id];
    const struct client_call *call = oldest_call(server);
    return can_reply(server) && call != NULL && call->submitted_ns <= submitted_ns;
}
