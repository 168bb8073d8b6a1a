/* stops.c - checks that a graceful stop is harmless to a client that reconnects, and resends the
 * commands that have no reply. */
#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/roles.h"

/* After the grace period, the port waits at least this long for a connection's input to run out. */
#define LAST_RESORT_NS (200 * NS_PER_MS)
/* Longer than a command takes to reach the port. */
#define RACE_NS NS_PER_MS

static const char replies_first[] = "port: a drain replies to all that it executes";

/* Whether only planned operations have happened while the client was connected. */
static bool is_undisturbed(const struct actor *actor)
{
    const struct workload *workload = actor->workload;
    return actor_now_ns(actor) < workload->planned_until_ns && actor->began_healthy &&
           workload->ports->cluster->config.servers != 2;
}

/* Whether the cluster keeps its quorum and this client keeps its server. */
static bool is_bystander(const struct actor *actor)
{
    const struct sim_server *server = actor->client.socket.port->server;
    return is_undisturbed(actor) && !server->asked_to_stop &&
           cluster_fewest_voters(server->cluster) >= 3;
}

void stops_check_wait(const struct actor *actor)
{
    const struct request *request = actor->pending;
    if (request == NULL || request->kind == REQUEST_POP || request->ban != BAN_NONE ||
        !actor->is_light || actor->is_slow || !is_bystander(actor))
        return;
    u64 waited_ns =
        actor_now_ns(actor) - u64_max(actor->progress_ns, actor->client.socket.port->crowded_ns);
    if (waited_ns > actor_patience_ns(actor))
        actor_fail(actor, request, "port: planned operations delay no command",
                   "a client has waited %" PRIu64 " ms for a reply", waited_ns / NS_PER_MS);
}

/* A server that has met a fatal error may wait long for its disk before it exits. */
static bool has_failed(const struct sim_server *server)
{
    return server->stop_reason.code != ERROR_NONE ||
           (server->server != NULL && server->server->failure.code != ERROR_NONE);
}

void stops_check_error(const struct request *request, const struct resp_value *error)
{
    const struct actor *actor = request->actor;
    const struct sim_port *port = actor->client.socket.port;
    if (is_bystander(actor) &&
        actor_now_ns(actor) > request->created_ns + port->server->options.leader_wait_ns / 2)
        actor_fail(actor, request, "port: planned operations delay no command",
                   "the reply is -%.*s", (int)u64_min(error->size, 100), (const char *)error->text);
    if (port->is_draining && !port->has_timed_out && !port->is_removed &&
        !has_failed(port->server) &&
        (is_undisturbed(actor) || resp_begins(error, "CLUSTERDOWN this server is stopping")))
        actor_fail(actor, request, "port: a healthy stopping server never refuses",
                   "the reply is -%.*s", (int)u64_min(error->size, 100), (const char *)error->text);
}

void stops_note_end(struct sim_socket *socket)
{
    const struct sim_port *port = socket->port;
    if (!port->is_draining || port->is_stopping || socket->out.is_ended ||
        socket->client_has_closed)
        return;
    struct actor *actor = CONTAINER_OF(socket, struct actor, client.socket);
    /* A subscriber is cut off after a gap, and a stranger if its login has failed. */
    bool may_be_dropped = !is_undisturbed(actor) && (actor->topics != 0 || !actor->is_served);
    if (may_be_dropped || deadlines_may_cut_off(actor))
        return;
    actor->drained_ns = actor_now_ns(actor);
    /* The port corks a socket when it cuts, and ends the stream only after the last reply. */
    actor->drained_input = u64_max(socket->in.read, socket->arrived_when_corked);
}

static void send_from_idle_clients(void *object, u64 unused)
{
    (void)unused;
    const struct sim_port *port = object;
    for (struct actor *each = port->ports->workload->active; each != NULL;
         each = each->next_active) {
        bool may_write = each->role == &roles[ROLE_WORKER] || each->role == &roles[ROLE_SLEEPER];
        if (each->client.socket.port != port || !may_write || !each->is_served ||
            each->pending != NULL || each->is_leaving || each->client.is_closed)
            continue;
        if (each->role == &roles[ROLE_WORKER] && each->client.socket.number % 2 == 0)
            each->lone_watch = send_ok(each, "WATCH lone");
        else
            (void)send_set(each, 0, 0);
        resp_client_wake(&each->client, 0);
    }
}

void stops_race_with_cut(struct sim_port *port)
{
    struct world *world = &port->ports->cluster->world;
    if (port->grace_ends_ns == 0 || port->has_raced ||
        world->now_ns + RACE_NS < port->grace_ends_ns)
        return;
    port->has_raced = true;
    world_at(world, world->now_ns, send_from_idle_clients, port, 0);
    coroutine_sleep(world, RACE_NS);
}

/* Libraries that resend a whole pipeline or transaction rely on this. */
static void check_cut(const struct actor *actor)
{
    static const char property[] = "port: a drain cuts where no input waits";
    const struct request *first = actor->pending;
    const struct request *watch = actor->lone_watch;
    if (watch != NULL && watch->has_succeeded && first == watch->next)
        actor_fail(actor, watch, property, "the connection was cut after a WATCH");
    while (first != NULL && first->is_muted)
        first = first->next;
    if (first == NULL || first->kind == REQUEST_POP)
        return;
    if (first->end <= actor->drained_input || first->exec != NULL || first->first != NULL)
        actor_fail(actor, first, property,
                   "the connection was cut inside a pipeline or a transaction");
}

void stops_check_close(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    if (actor->drained_ns == 0 || socket->closer == CLOSED_BY_EXIT || !sim_socket_is_over(socket))
        return;
    bool is_plain = is_undisturbed(actor) && !actor->is_ending;
    if (socket->out.read < socket->out.written) {
        if (is_plain)
            actor_fail(actor, actor->pending, replies_first,
                       "a reset destroyed %" PRIu64 " bytes of replies",
                       socket->out.written - socket->out.read);
        return;
    }
    if (actor->client.has_partial_reply)
        actor_fail(actor, actor->pending, replies_first, "the last reply is incomplete");
    for (struct request *each = actor->pending; each != NULL; each = each->next) {
        if (!each->is_muted && each->exec == NULL)
            request_ban(each, BAN_DRAINED);
    }
    if (is_plain && actor->drained_ns < socket->port->grace_ends_ns + LAST_RESORT_NS)
        check_cut(actor);
}
