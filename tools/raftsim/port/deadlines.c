/* deadlines.c - checks that the port closes only the connections that it may, and that replies
 * and closes come in time. */
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/roles.h"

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
    /* The time for a login includes the wait for its confirmation, which check_wait limits. */
    bool logs_in = actor->pending != NULL && actor->pending->kind == REQUEST_LOGIN;
    if ((actor->is_slow || (logs_in && !actor->is_served)) &&
        now_ns >= actor->opened_ns + options->stall_ns_max)
        return true;
    /* The server's own pause or fast clock can make a client look stalled. */
    if (port->unwell_ns >= actor->opened_ns &&
        now_ns >= actor->opened_ns + options->stall_ns_max / 2 &&
        (actor->is_slow || socket->in.read < resp_client_queued(&actor->client)))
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
    /* A snapshot install skips the entries whose messages a subscriber would get. */
    if (actor->topics != 0 && socket->port->server->witness.restored_ns >= actor->opened_ns)
        return;
    actor_fail(actor, actor->pending,
               actor->topics != 0 ? "port: subscribers stay connected"
                                  : "port: clients stay connected",
               "the server closed a client that has broken no limit");
}

void deadlines_note_close(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    if (socket->closer != CLOSED_BY_NOBODY && !actor->close_is_judged && !actor_has_gateway(actor))
        judge_close(actor);
    if (!actor->client.is_closed || actor->closed_ns != 0)
        return;
    actor->closed_ns = actor_now_ns(actor);
    if (actor_has_gateway(actor))
        gateway_checks_close(actor);
    stops_check_close(actor);
    bool has_read_all = actor->is_owed_replies && socket->out.end_has_arrived &&
                        socket->out.read == socket->out.written;
    if (has_read_all && actor->client.has_partial_reply)
        actor_fail(actor, actor->pending, "port: orderly closes reply first",
                   "the server closed the connection in the middle of a reply");
    for (struct request *each = actor->pending; each != NULL; each = each->next) {
        each->settled_ns = actor->closed_ns;
        jobs_check_loss(each);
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
    /* The port gives up after an election timeout, and a login takes a few round trips. */
    const struct cluster_config *config = &actor->workload->ports->cluster->config;
    if (6 * config->latency.max_ns > config->election_timeout.min_ns)
        return;
    for (const struct request *each = actor->first; each != NULL; each = each->next) {
        const struct request *last = each->exec != NULL ? each->exec : each;
        if (each->kind == REQUEST_PUSH && each->index == 0 && !last->is_refused &&
            actor->has_all_features &&
            actor->workload->over_quota_ns + actor_patience_ns(actor) < each->created_ns &&
            last->end <= actor->client.socket.in.read)
            actor_fail(actor, each, "port: commands that were read are finished",
                       "a complete command was read before its client left, and never executed");
    }
}

/* The gateway carries the input of a client that has left through a prompt move. */
static bool is_undelayed(const struct actor *actor)
{
    const struct sim_port *port = actor->client.socket.port;
    if (!actor_has_gateway(actor))
        return actor_is_covered(actor);
    return port->calm_from_ns != TIME_NEVER && port->crowded_ns < actor->opened_ns &&
           actor->opened_ns >= u64_max(ports_healthy_since_ns(port->ports),
                                       actor->workload->gateway->delayed_until_ns);
}

static bool check_closed(const struct actor *actor, u64 healthy_ns)
{
    const struct sim_socket *socket = &actor->client.socket;
    u64 now_ns = actor_now_ns(actor);
    if (now_ns < actor->closed_ns + actor_patience_ns(actor))
        return true;
    if (socket->closer == CLOSED_BY_NOBODY) {
        /* An orderly close is not seen behind input that waits for memory. */
        u64 since_ns = u64_max(actor->closed_ns, actor->is_light ? 0 : socket->port->short_ns);
        /* As in check_wait, its last command may wait behind large ones. */
        since_ns = u64_max(since_ns, socket->port->crowded_ns);
        if (healthy_ns != TIME_NEVER && now_ns > healthy_ns + DEADLINES_RECOVERY_NS &&
            now_ns > since_ns + 2 * actor_patience_ns(actor))
            actor_fail(actor, NULL, freed,
                       "the port keeps a socket that was closed %" PRIu64 " ms ago",
                       (now_ns - actor->closed_ns) / NS_PER_MS);
        return true;
    }
    if (actor->role == &roles[ROLE_PRODUCER] && is_undelayed(actor) &&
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
    /* A login check, a probe and the pop each cross the network four times. */
    u64 limit_ns =
        actor_patience_ns(actor) / 2 + 12 * actor->workload->ports->cluster->config.latency.max_ns;
    if (queue->length > 0 && now_ns > u64_max(since_ns, queue->filled_ns) + limit_ns)
        actor_fail(actor, pop, "port: blocked clients are woken",
                   "a client waits for a list that has had elements for %" PRIu64 " ms",
                   (now_ns - queue->filled_ns) / NS_PER_MS);
    if (pop->timeout_ns != 0 && now_ns > since_ns + pop->timeout_ns + limit_ns)
        actor_fail(actor, pop, "port: blocked clients are woken", "a timeout has not fired");
}

static void check_wait(const struct actor *actor, u64 healthy_ns)
{
    const struct sim_port *port = actor->client.socket.port;
    u64 since_ns = u64_max(actor->progress_ns, actor->lagged_ns);
    if (!actor_is_covered(actor))
        since_ns = u64_max(since_ns, healthy_ns + DEADLINES_RECOVERY_NS);
    since_ns = u64_max(since_ns, port->crowded_ns);
    if (!actor->is_served) /* two reads may confirm its login first, each behind another batch */
        since_ns += 16 * port->ports->cluster->config.latency.max_ns;
    if (!actor->is_light) /* large commands and replies take turns */
        since_ns = u64_max(since_ns, port->short_ns);
    if (actor->pending->kind == REQUEST_FOLLOW)
        since_ns += actor->pending->timeout_ns;
    if (actor->pending->kind == REQUEST_POP) /* check_blocked judges the time before its pop */
        since_ns = u64_max(since_ns, actor->pending->applied_ns);
    u64 now_ns = actor_now_ns(actor);
    if (actor->pending->kind == REQUEST_POP && actor->pending->result == NULL)
        check_blocked(actor, since_ns);
    else if (now_ns > since_ns + actor_patience_ns(actor))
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
           last->index == 0 && !last->is_refused && last->end <= socket->in.read &&
           actor_now_ns(actor) >
               since_ns + 2 * options_for(actor)->stall_ns_max + actor_patience_ns(actor) / 2;
}

static void check_must_close(const struct actor *actor)
{
    u64 idle_ns = actor_now_ns(actor) - u64_max(actor->progress_ns, actor->lagged_ns);
    if (actor->is_stuck && actor->pending == NULL &&
        idle_ns > 2 * options_for(actor)->stall_ns_max + actor_patience_ns(actor) / 2)
        actor_fail(actor, NULL, "port: stalled clients are closed",
                   "half a command has been waiting for %" PRIu64 " ms", idle_ns / NS_PER_MS);
    bool is_buffered = actor_has_gateway(actor); /* the gateway reads a window for it */
    if (!is_buffered && holds_up_write(actor))
        actor_fail(actor, actor->last, "port: stalled clients are closed",
                   "a client reads nothing while its next command waits");
    if (!is_buffered && actor->is_subscribed && actor->client.reads_from_ns == TIME_NEVER)
        pushes_check_limit(actor);
    if (actor->is_ending && idle_ns > actor_patience_ns(actor) &&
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
    u64 limit_ns =
        3 * server->election_timeout_ns_max + server->leader_wait_ns + actor_patience_ns(actor) / 2;
    if (options_for(actor)->sheds_clients && (actor->is_served || actor->is_subscribed) &&
        port->isolated_ns != 0 && actor_now_ns(actor) > port->isolated_ns + limit_ns &&
        is_idle(actor, actor_patience_ns(actor) / 2))
        actor_fail(actor, NULL, "port: isolated servers shed clients",
                   "a data connection is open after %" PRIu64 " ms of isolation",
                   (actor_now_ns(actor) - port->isolated_ns) / NS_PER_MS);
}

void deadlines_check_drained(struct sim_port *port)
{
    const struct workload *workload = port->ports->workload;
    for (const struct actor *actor = workload->active; actor != NULL; actor = actor->next_active) {
        if (actor->client.socket.port == port && !actor->client.is_closed &&
            !port->has_been_disturbed && actor->topics == 0 && !actor->tracks &&
            is_idle(actor, actor_patience_ns(actor)))
            actor_fail(actor, NULL, "port: a drain closes idle clients",
                       "the drain has ended with an idle connection open");
    }
}

bool deadlines_check(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    u64 healthy_ns = sim_port_healthy_since_ns(socket->port);
    if (actor->client.is_closed)
        return check_closed(actor, healthy_ns);
    if (actor->is_slow && socket->out.read < socket->out.written)
        actor->lagged_ns = actor_now_ns(actor);
    if (socket->closer != CLOSED_BY_NOBODY)
        return true;
    check_shed(actor);
    jobs_check_waiter(actor);
    if (!actor_has_gateway(actor))
        stops_check_wait(actor);
    pushes_check_settled(actor);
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
