/* jobs.c - checks of blocking pops that hold during faults too.
 *
 * A job is *lost* if a pop has taken it, and its client has not received it. No server can prevent
 * that for a pop that is in flight when a fault begins or its client leaves. So every loss is
 * counted, and the run fails if the port submits any other pop that may take a job for nobody. */
#include "tools/raftsim/port/workload.h"

/* A connection's pop may skip its probe so soon after a quorum has confirmed its last command. */
#define SKIP_NS (25 * NS_PER_MS)

static const char no_loss[] = "port: no avoidable loss of a job";

/* ---- lost jobs ---- */

static void check_quorum(const struct sim_port *port, const struct request *pop)
{
    u64 since_ns = conditions_unconfirmed_since_ns(port);
    /* The first waiter that an applied push wakes pops without a probe. */
    if (since_ns != TIME_NEVER && pop->created_ns > since_ns + SKIP_NS &&
        pop->created_ns > port->applied_ns)
        actor_fail(pop->actor, pop, no_loss,
                   "a pop was submitted that was sent %" PRIu64
                   " ms after its server had lost its quorum",
                   (pop->created_ns - port->cut_off_ns) / NS_PER_MS);
}

/* A client that has closed looks like one that has shut only its sending side, and is served for an
 * election timeout after its command has arrived. A clock may run at half the rate. */
static void check_client(const struct sim_port *port, const struct request *pop)
{
    u64 closed_ns = pop->actor->closed_ns;
    u64 prompt_ns = 2 * port->ports->cluster->config.election_timeout.max_ns + SKIP_NS;
    if (closed_ns != 0 && port->round_ns > closed_ns + prompt_ns)
        actor_fail(pop->actor, pop, no_loss,
                   "a pop was submitted %" PRIu64 " ms after its client had left",
                   (port->round_ns - closed_ns) / NS_PER_MS);
}

const struct request *jobs_note_step(struct sim_port *port, const struct command *command)
{
    const struct workload *workload = port->ports->workload;
    struct request *pop =
        workload != NULL ? request_find(workload, command->body.data, command->body.size) : NULL;
    if (pop == NULL || pop->kind != REQUEST_POP)
        return NULL;
    port->attempts[pop->key]++;
    pop->has_begun = true;
    if (command->class != COMMAND_WRITE)
        return pop;
    pop->submitted_ns = port->round_ns;
    if (actor_has_gateway(pop->actor) && !actor_is_covered(pop->actor))
        return pop; /* a lane's pop loses no job, and may arrive late or again */
    check_quorum(port, pop);
    check_client(port, pop);
    if (pop->key == QUEUE_EMPTY || pop->key == QUEUE_EMPTY_STREAM)
        actor_fail(pop->actor, pop, "port: idle waiters append nothing",
                   "a pop was submitted as a write, although its queue has always been empty");
    return pop;
}

void jobs_note_step_end(struct sim_port *port, const struct request *pop)
{
    port->attempts[pop->key]--;
    port->attempted_ns[pop->key] = ports_now_ns(port->ports);
}

void jobs_check_loss(struct request *request)
{
    struct actor *actor = request->actor;
    if (request->kind != REQUEST_POP || request->result == NULL || request->is_lost)
        return;
    request->is_lost = true;
    actor->workload->lost_jobs++;
    if (actor->closed_ns != 0 && actor_is_covered(actor) &&
        request->submitted_ns > actor->closed_ns + actor_patience_ns(actor) / 4)
        actor_fail(actor, request, "port: no pop for a client that has left",
                   "a pop that took a job was submitted %" PRIu64 " ms after the client closed",
                   (request->submitted_ns - actor->closed_ns) / NS_PER_MS);
}

/* ---- clients that wait ---- */

void jobs_check_waiter(const struct actor *actor)
{
    const struct request *pop = actor->pending;
    const struct sim_socket *socket = &actor->client.socket;
    const struct sim_port *port = socket->port;
    if (pop == NULL || pop->kind != REQUEST_POP || !pop->has_begun || port->settled_index == 0 ||
        port->attempts[pop->key] > 0 || port->attempted_ns[pop->key] >= port->settled_ns ||
        port->short_ns >= port->settled_ns || socket->out.read < socket->out.written)
        return;
    const struct model_queue *queue = &actor->workload->queues[pop->key];
    bool ends_waits = queue->length > 0 || (pop->key >= QUEUE_STREAM && !queue->has_group);
    if (ends_waits && queue->changed_index <= port->settled_index)
        actor_fail(actor, pop, "port: blocked clients are woken",
                   "all waiters of a key sleep, although their server has applied index %" PRIu64
                   ", which filled or deleted it",
                   queue->changed_index);
    u64 limit_ns = port->ports->cluster->config.election_timeout.max_ns +
                   port->ports->cluster->server_options.leader_wait_ns + actor_patience_ns(actor);
    if (port->isolated_ns != 0 && actor_now_ns(actor) > port->isolated_ns + limit_ns)
        actor_fail(actor, pop, "port: isolated waiters get an error",
                   "a client still waits after %" PRIu64 " ms of isolation",
                   (actor_now_ns(actor) - port->isolated_ns) / NS_PER_MS);
}
