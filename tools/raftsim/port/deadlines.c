/* deadlines.c - checks that the port closes only the connections that it may, and that replies
 * and closes come in time. */
#include "tools/raftsim/port/roles.h"

/* A command that began during a fault can wait for forward-timeout after it. */
#define RECOVERY_NS (3 * NS_PER_S)

static const char freed[] = "port: closed connections are freed";

static const struct clients_options *options_for(const struct actor *actor)
{
    return &actor->workload->ports->values.clients;
}

/* ---- closes ---- */

bool deadlines_may_cut_off(const struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    const struct sim_port *port = socket->port;
    const struct clients_options *options = options_for(actor);
    u64 now_ns = actor_now_ns(actor);
    if (actor->may_be_killed || (actor->user != NULL && actor->user->revoking_ns != 0))
        return true;
    if (port->full_ns >= actor->opened_ns && !actor->is_served)
        return true;
    if (actor->is_slow && now_ns >= actor->opened_ns + options->stall_ns_max)
        return true;
    /* A reply that was dropped at the limit ends its connection a moment later. */
    if (!actor->is_light && port->limit_ns != 0 && now_ns < port->limit_ns + 20 * NS_PER_MS)
        return true;
    return pushes_backlog(actor) > options->output_bytes_max;
}

static void judge_close(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    actor->close_is_judged = true;
    if (socket->closer != CLOSED_BY_PORT || !socket->closed_first || deadlines_may_cut_off(actor))
        return;
    /* Subscribers are cut off after a gap, and strangers if their login has failed. */
    actor->is_owed_replies = actor->topics == 0 && actor->is_served;
    if (actor->is_ending || actor->client.ending == ENDING_SHUTDOWN || !actor_is_covered(actor))
        return;
    actor_fail(actor, actor->pending,
               actor->topics != 0 ? "port: subscribers stay connected"
                                  : "port: clients stay connected",
               "the server closed a client that has broken no limit");
}

void deadlines_note_close(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    if (socket->closer != CLOSED_BY_NOBODY && !actor->close_is_judged)
        judge_close(actor);
    if (!actor->client.is_closed || actor->closed_ns != 0)
        return;
    actor->closed_ns = actor_now_ns(actor);
    stops_check_close(actor);
    bool has_read_all = actor->is_owed_replies && socket->out.end_has_arrived &&
                        socket->out.read == socket->out.written;
    if (has_read_all && actor->client.has_partial_reply)
        actor_fail(actor, actor->pending, "port: orderly closes reply first",
                   "the server closed the connection in the middle of a reply");
    for (struct request *each = actor->pending; each != NULL; each = each->next) {
        each->settled_ns = actor->closed_ns;
        if (!has_read_all || each->is_muted || each->exec != NULL)
            continue;
        request_ban(each, BAN_UNANSWERED);
        if (each->ban == BAN_UNANSWERED && each->kind != REQUEST_POP && actor_is_covered(actor))
            actor_fail(actor, each, "port: one reply per command",
                       "the server closed the connection before it had replied");
    }
    actor->pending = NULL;
}

/* ---- clients that have left ---- */

static void check_finished(const struct actor *actor)
{
    for (const struct request *each = actor->first; each != NULL; each = each->next) {
        if (each->kind == REQUEST_PUSH && each->index == 0 &&
            (each->exec != NULL ? each->exec : each)->end <= actor->client.socket.in.read)
            actor_fail(actor, each, "port: commands that were read are finished",
                       "a complete command was read before its client left, and never executed");
    }
}

static bool check_closed(const struct actor *actor, u64 healthy_ns)
{
    const struct sim_socket *socket = &actor->client.socket;
    u64 now_ns = actor_now_ns(actor);
    if (now_ns < actor->closed_ns + PATIENCE_NS)
        return true;
    if (socket->closer == CLOSED_BY_NOBODY) {
        /* An orderly close is not seen behind input that waits for memory. */
        u64 since_ns = u64_max(actor->closed_ns, actor->is_light ? 0 : socket->port->short_ns);
        if (healthy_ns != TIME_NEVER && now_ns > healthy_ns + RECOVERY_NS &&
            now_ns > since_ns + 2 * PATIENCE_NS)
            actor_fail(actor, NULL, freed,
                       "the port keeps a socket that was closed %" PRIu64 " ms ago",
                       (now_ns - actor->closed_ns) / NS_PER_MS);
        return true;
    }
    if (actor->role == &roles[ROLE_PRODUCER] && actor_is_covered(actor) &&
        !deadlines_may_cut_off(actor))
        check_finished(actor);
    return false;
}

/* ---- clients that wait ---- */

static void check_blocked(const struct actor *actor, u64 since_ns)
{
    const struct request *pop = actor->pending;
    const struct model_queue *queue = &actor->workload->queues[pop->key];
    u64 now_ns = actor_now_ns(actor);
    if (queue->length > 0 && now_ns > u64_max(since_ns, queue->filled_ns) + PATIENCE_NS / 2)
        actor_fail(actor, pop, "port: blocked clients are woken",
                   "a client waits for a list that has had elements for %" PRIu64 " ms",
                   (now_ns - queue->filled_ns) / NS_PER_MS);
    if (pop->timeout_ns != 0 && now_ns > since_ns + pop->timeout_ns + PATIENCE_NS / 2)
        actor_fail(actor, pop, "port: blocked clients are woken", "a timeout has not fired");
}

static void check_wait(const struct actor *actor, u64 healthy_ns)
{
    const struct sim_port *port = actor->client.socket.port;
    u64 since_ns = u64_max(actor->progress_ns, actor->lagged_ns);
    if (!actor_is_covered(actor))
        since_ns = u64_max(since_ns, healthy_ns + RECOVERY_NS);
    if (!actor->is_light) /* large commands and replies take turns */
        since_ns = u64_max(since_ns, port->short_ns);
    if (actor->pending->kind == REQUEST_POP) /* check_blocked judges the time before its pop */
        since_ns = u64_max(since_ns, actor->pending->applied_ns);
    u64 now_ns = actor_now_ns(actor);
    if (actor->pending->kind == REQUEST_POP && actor->pending->result == NULL)
        check_blocked(actor, since_ns);
    else if (now_ns > since_ns + PATIENCE_NS)
        actor_fail(actor, actor->pending,
                   port->short_ns > since_ns ? "port: light clients do not wait for memory"
                                             : "port: no long wait without faults",
                   "a client that keeps up has waited %" PRIu64 " ms for a reply",
                   (now_ns - since_ns) / NS_PER_MS);
}

/* ---- clients that must be closed ---- */

/* Whether it does not read, and its last write has been waiting behind the replies for too long. */
static bool holds_up_write(const struct actor *actor)
{
    const struct request *last = actor->last;
    const struct sim_socket *socket = &actor->client.socket;
    u64 since_ns = u64_max(actor->progress_ns, socket->port->short_ns);
    return actor->client.reads_from_ns == TIME_NEVER && last != NULL && last->kind == REQUEST_SET &&
           last->index == 0 && last->end <= socket->in.read &&
           actor_now_ns(actor) > since_ns + 2 * options_for(actor)->stall_ns_max + PATIENCE_NS / 2;
}

static void check_must_close(const struct actor *actor)
{
    u64 idle_ns = actor_now_ns(actor) - u64_max(actor->progress_ns, actor->lagged_ns);
    if (actor->is_stuck && actor->pending == NULL &&
        idle_ns > 2 * options_for(actor)->stall_ns_max + PATIENCE_NS / 2)
        actor_fail(actor, NULL, "port: stalled clients are closed",
                   "half a command has been waiting for %" PRIu64 " ms", idle_ns / NS_PER_MS);
    if (holds_up_write(actor))
        actor_fail(actor, actor->last, "port: stalled clients are closed",
                   "a client reads nothing while its next command waits");
    if (actor->is_subscribed && actor->client.reads_from_ns == TIME_NEVER)
        pushes_check_limit(actor);
    if (actor->is_ending && idle_ns > PATIENCE_NS &&
        (actor->pending == NULL || actor->pending->ban == BAN_AFTER_END))
        actor_fail(actor, NULL, freed, "the connection is open after QUIT or a protocol error");
}

static bool is_idle(const struct actor *actor, u64 for_ns)
{
    const struct sim_socket *socket = &actor->client.socket;
    return actor->pending == NULL && !actor->is_stuck && !actor->is_slow &&
           socket->closer == CLOSED_BY_NOBODY && socket->is_accepted &&
           actor_now_ns(actor) > actor->progress_ns + for_ns;
}

static void check_shed(const struct actor *actor)
{
    const struct sim_port *port = actor->client.socket.port;
    const struct server_options *server = &port->server->options;
    u64 limit_ns = 3 * server->election_timeout_ns_max + server->leader_wait_ns + PATIENCE_NS / 2;
    if (options_for(actor)->sheds_clients && (actor->is_served || actor->is_subscribed) &&
        port->isolated_ns != 0 && actor_now_ns(actor) > port->isolated_ns + limit_ns &&
        is_idle(actor, PATIENCE_NS / 2))
        actor_fail(actor, NULL, "port: isolated servers shed clients",
                   "a data connection is open after %" PRIu64 " ms of isolation",
                   (actor_now_ns(actor) - port->isolated_ns) / NS_PER_MS);
}

void deadlines_note_faults(struct workload *workload)
{
    struct cluster *cluster = workload->ports->cluster;
    for (server_id id = 1; id <= cluster->count; id++) {
        struct sim_port *port = workload->ports->current[id];
        cluster_set others = cluster->members.all & ~cluster_set_of(id);
        if (port == NULL)
            continue;
        bool is_isolated = others != 0 && sim_server_is_healthy(port->server);
        port->has_been_disturbed |= port->is_draining && !sim_server_is_healthy(port->server);
        for (; others != 0; others &= others - 1)
            is_isolated &= cluster_link(cluster, cluster_set_first(others), id)->cut;
        if (!is_isolated || port->isolated_ns == 0)
            port->isolated_ns = is_isolated ? cluster->world.now_ns : 0;
    }
}

void deadlines_check_drained(struct sim_port *port)
{
    const struct workload *workload = port->ports->workload;
    for (const struct actor *actor = workload->active; actor != NULL; actor = actor->next_active) {
        if (actor->client.socket.port == port && !actor->client.is_closed &&
            !port->has_been_disturbed && actor->topics == 0 && !actor->tracks &&
            is_idle(actor, PATIENCE_NS))
            actor_fail(actor, NULL, "port: a drain closes idle clients",
                       "the drain has ended with an idle connection open");
    }
}

bool deadlines_check(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    u64 healthy_ns = ports_healthy_since_ns(actor->workload->ports);
    if (actor->client.is_closed)
        return check_closed(actor, healthy_ns);
    if (actor->is_slow && socket->out.read < socket->out.written)
        actor->lagged_ns = actor_now_ns(actor);
    if (socket->closer != CLOSED_BY_NOBODY)
        return true;
    check_shed(actor);
    if (healthy_ns == TIME_NEVER)
        return true;
    if (actor_is_covered(actor))
        check_must_close(actor);
    if (actor->pending != NULL && actor->pending->ban != BAN_AFTER_END)
        check_wait(actor, healthy_ns);
    if (!actor->is_ending && !socket->in.is_ended)
        pushes_check_due(actor);
    return true;
}
