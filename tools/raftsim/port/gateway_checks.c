/* gateway_checks.c - a client of the gateway sees one Redis that never stops.
 *
 * The witness judges its replies like any others. In addition, even during faults, it gets no
 * passing error, misses no logged message, and stays connected. Each exception needs one of the
 * excuses in tally.h, which rest on the log, the wires and the faults that were injected. */
#include "tools/lib/gateway/gateway.h"
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/roles.h"

constexpr u64 STATUS_AGE_NS = NS_PER_S; /* of the commit index that a gateway without faults has */
constexpr u64 UNSERVED_NS =
    59 * NS_PER_S;                 /* after which a client that reached no server is closed */
constexpr u64 KEPT_OVERHEAD = 256; /* bytes beside a reply or message that a server keeps */

static struct sim_gateway *gateway_of(const struct actor *actor)
{
    return actor->workload->gateway;
}

static void count(const struct actor *actor, enum gateway_excuse excuse)
{
    gateway_of(actor)->tally.gateway_excused[excuse]++;
}

/* ---- conditions ---- */

/* A lane may be at any server, so the gateway's port gets the worst of their conditions. */
static void merge_conditions(struct sim_port *to, const struct sim_port *from)
{
    to->full_ns = u64_max(to->full_ns, from->full_ns);
    to->short_ns = u64_max(to->short_ns, from->short_ns);
    to->limit_ns = u64_max(to->limit_ns, from->limit_ns);
    to->crowded_ns = u64_max(to->crowded_ns, from->crowded_ns);
    to->unwell_ns = u64_max(to->unwell_ns, from->unwell_ns);
    to->slowed_ns = u64_max(to->slowed_ns, from->slowed_ns);
}

/* What its clients have sent without a reply, and the largest replies that this can cause. */
static u64 bytes_in_transit(const struct sim_gateway *gateway)
{
    const struct workload *workload = gateway->workload;
    u64 bytes = 0;
    for (const struct actor *actor = workload->active; actor != nullptr;
         actor = actor->next_active) {
        if (actor->client.socket.port != gateway->port)
            continue;
        bytes += actor->topics != 0 ? pushes_backlog(actor) : 0;
        for (const struct request *each = actor->pending; each != nullptr; each = each->next)
            bytes += each->size + (each->key == REGISTER_LARGE  ? workload->large_bytes
                                   : each->key == REGISTER_PAGE ? workload->page_bytes
                                                                : KEPT_OVERHEAD);
    }
    return bytes;
}

static void sample(struct sim_gateway *gateway)
{
    const struct cluster *cluster = sim_gateway_cluster(gateway);
    const struct ports *ports = gateway->workload->ports;
    for (server_id id = 1; id <= cluster->count; id++) {
        if (ports->current[id] != nullptr)
            merge_conditions(gateway->port, ports->current[id]);
        const struct disk *disk = &cluster->servers[id].disk;
        gateway->full_ns =
            disk->full || disk->size != 0
                ? cluster->world.now_ns
                : u64_max(gateway->full_ns, cluster->checks.healthy.history[id].shortage_ns);
    }
    if (gateway->memory_bytes < 64 * MIB && bytes_in_transit(gateway) > gateway->memory_bytes / 4)
        gateway->crowded_ns = sim_gateway_now_ns(gateway);
}

static void sample_index(struct sim_gateway *gateway)
{
    u64 now_ns = sim_gateway_now_ns(gateway);
    if (now_ns < gateway->sampled_ns + STATUS_AGE_NS)
        return;
    if (sim_port_healthy_since_ns(gateway->port) <= gateway->sampled_ns)
        gateway->workload->known_index = gateway->sampled_index;
    gateway->sampled_index = gateway->workload->floor;
    gateway->sampled_ns = now_ns;
}

void gateway_checks_sample(struct sim_gateway *gateway)
{
    sample(gateway);
    sample_index(gateway);
    for (struct actor *each = gateway->workload->active; each != nullptr; each = each->next_active)
        if (actor_has_gateway(each) && !each->client.is_closed)
            gateway_directs_sample(each);
    /* While a small table is replaced between two STATUS frames, a new lane must try again. */
    if (sim_gateway_cluster(gateway)->checks.oracle.lanes.horizon > gateway->workload->known_index)
        gateway->port->crowded_ns = sim_gateway_now_ns(gateway);
}

void gateway_checks_round(struct sim_gateway *gateway)
{
    struct gateway_counters counters;
    gateway_count(gateway->core, &counters);
    if (counters.dropped[DROP_RESTORE] == gateway->restore_drops)
        return;
    gateway->restore_drops = counters.dropped[DROP_RESTORE];
    gateway->port->restored_ns = sim_gateway_now_ns(gateway);
    if (++gateway->restores >= gateway->cluster_count)
        PORT_FAIL(gateway->port, "gateway: clients stay connected",
                  "the gateway has closed its clients for %u restores, but met only %u clusters",
                  gateway->restores, gateway->cluster_count);
}

/* Whether the actor's server has got the state of that time from a disk or a snapshot. */
static bool has_skipped(const struct actor *actor, u64 applied_ns)
{
    const struct sim_port *port = actor->lane_port;
    return port != nullptr && port->server->witness.restored_ns >= applied_ns;
}

/* ---- errors ---- */

/* In its reply. A logged read that has no reply yet returns about what its register holds. */
static u64 value_size(const struct request *request)
{
    const struct request *write = request->result;
    if (write == nullptr && request->kind == REQUEST_GET)
        write = request->actor->workload->registers[request->database][request->key].current;
    return write != nullptr ? write->size : 0;
}

static bool may_lack_reply(const struct request *request, u64 applied_ns)
{
    const struct workload *workload = request->actor->workload;
    u64 bytes = 0;
    for (u32 id = 1; id <= workload->request_count; id++) {
        const struct request *each = workload->requests[id];
        if (each->applied_ns >= applied_ns || each->settled_ns >= applied_ns ||
            each->settled_ns == 0)
            bytes += KEPT_OVERHEAD + value_size(each);
    }
    return has_skipped(request->actor, applied_ns) ||
           bytes > workload->ports->cluster->config.lanes.reply_bytes;
}

/* By the simulator's model of the lanes, one that was used since then has been forgotten. */
static bool may_be_forgotten(const struct request *request)
{
    const struct cluster *cluster = request->actor->workload->ports->cluster;
    return cluster->checks.oracle.lanes.horizon > request->known_index;
}

bool gateway_checks_may_lack_space(const struct request *request)
{
    u64 full_ns = gateway_of(request->actor)->full_ns;
    return full_ns != 0 && full_ns + STATUS_AGE_NS > request->created_ns;
}

/* A full disk is no passing failure: one Redis refuses writes too. */
static bool is_about_space(const struct resp_value *error)
{
    return memmem(error->text, error->size, "NOSPACE ", 8) != nullptr ||
           memmem(error->text, error->size, "OOM ", 4) != nullptr;
}

bool gateway_checks_error(struct request *request, const struct resp_value *error)
{
    const struct actor *actor = request->actor;
    bool has_moved = actor->moved_ns >= request->created_ns;
    sample(gateway_of(actor));
    /* The witness gives no index to an entry without a token, or one that a quota has refused. */
    bool is_logged = request->index != 0 || request->is_refused || request->kind == REQUEST_GET ||
                     request->kind == REQUEST_READ_EXEC || request->user != nullptr;
    if (resp_begins(error, "EXECUTED") && has_moved && is_logged &&
        may_lack_reply(request, u64_max(request->created_ns, request->applied_ns))) {
        count(actor, GATEWAY_EXCUSE_REPLY_BOUND);
        return true;
    }
    if (resp_begins(error, "TIMEOUT") && has_moved && may_be_forgotten(request))
        count(actor, GATEWAY_EXCUSE_LANE_BOUND);
    else if (!is_about_space(error) || !gateway_checks_may_lack_space(request))
        actor_fail(actor, request, "gateway: no passing error", "the reply is -%.*s",
                   (int)u64_min(error->size, 100), (const char *)error->text);
    return false;
}

void gateway_checks_write(const struct request *request)
{
    struct actor *actor = request->actor;
    u64 base = gateway_of(actor)->workload->ports->cluster->checks.base;
    if (actor->written_index != 0 && actor->written_index <= base && request->index > base)
        actor_fail(actor, request, "gateway: no client outlives a restore",
                   "a connection has written to the cluster before and after its restore");
    actor->written_index = request->index;
}

/* ---- messages ---- */

/* The oldest logged message that the subscriber must get and has not; nullptr: there is none. */
static const struct request *next_due(struct actor *actor)
{
    const struct workload *workload = actor->workload;
    for (; actor->is_subscribed && actor->messages_seen < workload->message_count;
         actor->messages_seen++) {
        const struct request *message = workload->messages[actor->messages_seen];
        if (pushes_is_missing(actor, message))
            return message;
    }
    return nullptr;
}

void gateway_checks_message(struct actor *actor, const struct request *message, bool is_repeated)
{
    if (actor_has_gateway(message->actor) && (is_repeated || message->index == 0)) {
        sample(gateway_of(actor));
        bool has_moved = message->actor->moved_ns >= message->created_ns;
        if (gateway_checks_may_lack_space(message) && (has_moved || !is_repeated))
            count(actor, GATEWAY_EXCUSE_DIRECT_MESSAGE);
        else
            actor_fail(actor, message, "gateway: messages arrive once, without a gap",
                       "a message of the gateway's client %s",
                       is_repeated ? "arrived twice" : "bypassed the log");
    }
    if (!actor_has_gateway(actor))
        return;
    gateway_directs_check(actor, message->created_ns);
    const struct request *due = next_due(actor);
    if (due != nullptr && due->index < message->index)
        actor_fail(actor, due, "gateway: messages arrive once, without a gap",
                   "a subscriber lacks the message of entry %" PRIu64 ", and got that of %" PRIu64,
                   due->index, message->index);
}

void gateway_checks_messages_due(struct actor *actor, u64 due_ns)
{
    const struct request *due = next_due(actor);
    if (due != nullptr && due->applied_ns < due_ns)
        actor_fail(actor, due, "gateway: messages arrive once, without a gap",
                   "a subscriber still lacks the message of entry %" PRIu64, due->index);
}

/* ---- disconnections ---- */

/* A ring keeps no message of more than half its size. */
static bool may_lack_messages(struct actor *actor)
{
    const struct workload *workload = actor->workload;
    const struct request *due = next_due(actor);
    u64 bytes = 0;
    for (u32 i = actor->messages_seen; due != nullptr && i < workload->message_count; i++)
        bytes += workload->messages[i]->size + KEPT_OVERHEAD;
    return due != nullptr && (has_skipped(actor, due->applied_ns) ||
                              bytes > workload->ports->cluster->config.lanes.message_bytes / 2);
}

static enum gateway_excuse excuse_for_subscriber(struct actor *actor)
{
    const struct sim_port *port = actor->client.socket.port;
    /* Without faults, a lane moves only if it was forgotten, or a snapshot has lost its reply. */
    bool may_move = !actor_is_covered(actor) || port->crowded_ns >= actor->opened_ns ||
                    has_skipped(actor, actor->opened_ns);
    if (actor->topics == TOPIC_EVENTS && may_move)
        return GATEWAY_EXCUSE_PINNED;
    if (pushes_backlog(actor) > actor->workload->ports->values.clients.output_bytes_max ||
        may_lack_messages(actor))
        return GATEWAY_EXCUSE_MESSAGE_BOUND;
    return gateway_directs_may_end(actor, may_move) ? GATEWAY_EXCUSE_DIRECT_MESSAGE
                                                    : GATEWAY_EXCUSE_NONE;
}

static enum gateway_excuse excuse_for_close(struct actor *actor)
{
    const struct sim_gateway *gateway = gateway_of(actor);
    const struct sim_port *port = actor->client.socket.port;
    const struct clients_options *options = &actor->workload->ports->values.clients;
    u64 now_ns = actor_now_ns(actor);
    if (port->killed_ns != 0 && actor->client.socket.closer == CLOSED_BY_EXIT)
        return GATEWAY_EXCUSE_CRASH;
    if (port->restored_ns >= actor->opened_ns)
        return GATEWAY_EXCUSE_RESTORE;
    if (actor->user != nullptr && actor->user->revoking_ns != 0)
        return GATEWAY_EXCUSE_PASSWORD;
    if (actor->client.ending == ENDING_SHUTDOWN && gateway->delayed_until_ns > actor->opened_ns)
        return GATEWAY_EXCUSE_DEPARTURE;
    if (actor->client.ending == ENDING_SHUTDOWN &&
        ports_healthy_since_ns(port->ports) > actor->opened_ns)
        return GATEWAY_EXCUSE_DEPARTURE;
    if (actor->is_slow && now_ns >= actor->opened_ns + options->stall_ns_max / 2)
        return GATEWAY_EXCUSE_STALL;
    if (!actor->is_light && u64_max(port->limit_ns, gateway->crowded_ns) >= actor->opened_ns)
        return GATEWAY_EXCUSE_MEMORY;
    if (!actor->is_served && now_ns >= actor->opened_ns + UNSERVED_NS)
        return GATEWAY_EXCUSE_OUTAGE;
    return actor->topics != 0 ? excuse_for_subscriber(actor) : GATEWAY_EXCUSE_NONE;
}

static const struct request *first_unanswered(const struct actor *actor)
{
    const struct request *each = actor->pending;
    while (each != nullptr && each->is_muted)
        each = each->next;
    return each != nullptr && each->ban != BAN_AFTER_END ? each : nullptr;
}

/* A stop replies to all that it executes, unless it runs out of time. */
static void check_stop(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    if (actor_now_ns(actor) >= socket->port->drain_ends_ns) {
        if (first_unanswered(actor) != nullptr)
            count(actor, GATEWAY_EXCUSE_OUTAGE);
        return;
    }
    for (struct request *each = actor->pending; each != nullptr; each = each->next) {
        if (!each->is_muted && each->exec == nullptr)
            request_ban(each, BAN_DRAINED);
    }
}

void gateway_checks_close(struct actor *actor)
{
    const struct sim_socket *socket = &actor->client.socket;
    const struct request *unanswered = first_unanswered(actor);
    bool has_ended = actor->is_ending || actor->client.ending == ENDING_SHUTDOWN;
    if (!sim_socket_is_over(socket)) {
        if (unanswered != nullptr)
            count(actor, GATEWAY_EXCUSE_DEPARTURE);
        return;
    }
    if (has_ended && unanswered == nullptr)
        return;
    sample(gateway_of(actor));
    enum gateway_excuse excuse = excuse_for_close(actor);
    if (excuse != GATEWAY_EXCUSE_NONE)
        count(actor, excuse);
    else if (socket->port->drain_ends_ns != 0)
        check_stop(actor);
    else
        actor_fail(actor, unanswered, "gateway: clients stay connected",
                   "the gateway closed a client without an excuse, %" PRIu64
                   " ms after its last move",
                   (actor_now_ns(actor) - u64_max(actor->moved_ns, actor->opened_ns)) / NS_PER_MS);
}
