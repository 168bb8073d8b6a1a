/* actors.c - the life of an actor: it connects, takes turns, and leaves in one of several ways. */
#include "server/rules/membership/lineage.h"
#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/gateway_host.h"
#include "tools/raftsim/port/roles.h"

static void take_turn(struct actor *actor)
{
    bool logs_in_itself = actor->role == &roles[ROLE_BROKEN] || actor->role == &roles[ROLE_LOGIN];
    if (actor->turn == 0 && actor->workload->has_password && !logs_in_itself)
        (void)send_ok(actor, "AUTH " PORT_PASSWORD);
    if (actor->turn == 0 && actor->workload->has_local_reads && !logs_in_itself &&
        rng_chance(&actor->rng, 1, 2))
        send_read_mode(actor, true);
    actor->role->turn(actor);
    actor->turn++;
    resp_client_wake(&actor->client, 0);
}

static void note_written(struct actor *actor)
{
    u64 written = actor->client.socket.in.written;
    if (written != actor->seen_written && actor->pending == actor->unwritten)
        actor->progress_ns = actor_now_ns(actor);
    actor->seen_written = written;
    for (; actor->unwritten != NULL && actor->unwritten->end <= written;
         actor->unwritten = actor->unwritten->next)
        actor->unwritten->packet = written;
}

static void moved(struct resp_client *client)
{
    struct actor *actor = CONTAINER_OF(client, struct actor, client);
    u64 now_ns = actor_now_ns(actor);
    note_written(actor);
    deadlines_note_close(actor);
    if (client->is_closed || actor->is_leaving || actor->is_ending || actor->pending != NULL ||
        now_ns >= actor->leaves_ns)
        return;
    bool has_just_logged_in = actor->last != NULL && actor->last->kind == REQUEST_LOGIN;
    if (actor->next_turn_ns == 0 && !has_just_logged_in)
        actor->next_turn_ns =
            now_ns + rng_range(&actor->rng, 1, actor->role->pause_ms_max * NS_PER_MS);
    if (now_ns < actor->next_turn_ns) {
        resp_client_wake(client, actor->next_turn_ns);
        return;
    }
    actor->next_turn_ns = 0;
    take_turn(actor);
}

static void destroy(struct resp_client *client)
{
    struct actor *actor = CONTAINER_OF(client, struct actor, client);
    sim_free(actor->received);
    sim_free(actor->last_message);
    sim_free(actor);
}

/* ---- leaving ---- */

static void close_now(struct actor *actor)
{
    resp_client_close(&actor->client, rng_chance(&actor->rng, 1, 2));
    deadlines_note_close(actor);
}

/* Most actors leave between two turns, and some with commands on their way. */
static void leave(struct actor *actor)
{
    bool may_work = actor->role == &roles[ROLE_WORKER] || actor->role == &roles[ROLE_PIPER];
    u64 kind = may_work ? rng_range(&actor->rng, 0, 5) : 0;
    actor->is_leaving = true;
    if (kind <= 1) {
        close_now(actor);
        return;
    }
    for (u64 count = rng_range(&actor->rng, 1, 4); count > 0; count--)
        send_mixed(actor);
    if (kind == 2) {
        (void)send_ok(actor, "QUIT");
        actor->is_ending = true;
        (void)send_set(actor, 0, 0);
    } else {
        actor->client.ending = kind == 3   ? ENDING_SHUTDOWN
                               : kind == 4 ? ENDING_CLOSE
                                           : ENDING_RESET;
    }
    resp_client_wake(&actor->client, 0);
}

void actor_tick(struct actor *actor)
{
    if (actor->client.is_closed || actor_now_ns(actor) < actor->leaves_ns)
        return;
    const struct request *pending = actor->pending;
    while (pending != NULL && pending->kind != REQUEST_POP)
        pending = pending->next;
    bool would_wait_for_ever = pending != NULL || actor->client.reads_from_ns == TIME_NEVER ||
                               (actor->is_stuck && actor->pending == NULL);
    bool is_impatient = actor->is_impatient && actor->pending != NULL;
    if (would_wait_for_ever || is_impatient)
        close_now(actor);
    else if (actor->pending == NULL && !actor->is_leaving && !actor->is_ending)
        leave(actor);
}

/* ---- arriving ---- */

static bool uses_gateway(struct workload *workload, enum role_id role)
{
    const struct sim_gateway *gateway = workload->gateway;
    if (gateway == NULL || gateway->is_retired || role == ROLE_KILLER)
        return false;
    return role >= ROLE_OPTIMIST || !gateway->has_direct || rng_chance(&workload->rng, 3, 4);
}

static server_id draw_server(struct workload *workload, enum role_id role)
{
    if (uses_gateway(workload, role))
        return SERVER_NONE;
    if (role != ROLE_LOGIN && role != ROLE_POOLED && rng_chance(&workload->rng, 2, 3))
        return workload->favourite;
    return cluster_pick(&workload->rng, cluster_members_now(workload->ports->cluster) |
                                            cluster_set_of(workload->favourite));
}

/* A server applies a new level before it tells its port, which refuses SELECT until then. */
static bool has_all_features(const struct sim_port *port)
{
    if (port->is_gateway) /* it waits for a server that has them */
        return true;
    const struct raft *raft = &port->live->raft;
    return !port->server->stray && port->members.feature == FEATURE_NEWEST &&
           raft->last_applied > 0 &&
           lineage_at(raft, raft->last_applied)->feature == FEATURE_NEWEST;
}

struct actor *actor_start(struct workload *workload, enum role_id role, server_id server)
{
    static const struct resp_client_ops ops = {replies_take, moved, destroy};
    struct rng *rng = &workload->rng;
    bool is_small = roles[role].is_light && role != ROLE_BROWSER;
    u64 buffer_bytes = is_small ? 64U << rng_range(rng, 0, 8) : 8 * KIB << rng_range(rng, 0, 3);
    struct actor *actor = sim_alloc_zero(1, sizeof(*actor));
    if (server == SERVER_NONE)
        server = draw_server(workload, role);
    if (!resp_client_connect(&actor->client, &ops, workload->ports->current[server], buffer_bytes,
                             rng_range(rng, 20, 300) * NS_PER_US)) {
        sim_free(actor);
        return NULL;
    }
    actor->workload = workload;
    actor->role = &roles[role];
    /* Pages take turns while memory is short, and on a slow network each turn takes long. */
    actor->is_light =
        is_small || (roles[role].is_light && !sim_port_is_remote(actor->client.socket.port));
    actor->is_impatient = rng_chance(rng, 1, 5);
    actor->protocol = 2;
    rng_init(&actor->rng, rng_next(rng));
    actor->opened_ns = actor->progress_ns = actor->next_turn_ns = actor_now_ns(actor);
    if (!actor_has_gateway(actor))
        actor->client.socket.note_end = stops_note_end;
    actor->has_all_features = has_all_features(actor->client.socket.port);
    actor->began_healthy = actor_is_covered(actor);
    actor->leaves_ns = actor->opened_ns + rng_range(rng, 200, 2500) * NS_PER_MS;
    if (actor_has_gateway(actor) && rng_chance(rng, 1, 4)) /* it outlasts a fault */
        actor->leaves_ns += 4 * NS_PER_S;
    if (role != ROLE_PRODUCER && rng_chance(rng, 1, 3))
        actor->client.write_bytes_max = is_small ? 8U << rng_range(rng, 0, 5) : (u32)(8 * KIB);
    actor->next_active = workload->active;
    workload->active = actor;
    resp_client_wake(&actor->client, 0);
    return actor;
}

/* Stores the values that other roles read. Returns false once they exist. */
static bool store_large_values(struct workload *workload)
{
    const struct model_register *registers = workload->registers[0];
    if (registers[REGISTER_LARGE].current != NULL && registers[REGISTER_PAGE].current != NULL)
        return false;
    struct actor *actor = ports_now_ns(workload->ports) >= workload->stores_from_ns
                              ? actor_start(workload, ROLE_UPLOADER, SERVER_NONE)
                              : NULL;
    if (actor == NULL)
        return true;
    workload->stores_from_ns = actor->opened_ns + 2 * NS_PER_S;
    if (workload->has_password)
        (void)send_ok(actor, "AUTH " PORT_PASSWORD);
    (void)send_set(actor, REGISTER_PAGE, workload->page_bytes);
    (void)send_set(actor, REGISTER_LARGE, workload->large_bytes);
    actor->turn = 1;
    return true;
}

void actor_start_any(struct workload *workload)
{
    u32 total = 0;
    enum role_id chosen = ROLE_WORKER;
    for (enum role_id role = 0; role < ROLE_COUNT; role++) {
        u32 weight = (workload->roles >> role & 1) * roles[role].weight;
        total += weight;
        if (weight > 0 && rng_chance(&workload->rng, weight, total))
            chosen = role;
    }
    bool reads_large = chosen == ROLE_HOG || chosen == ROLE_DOWNLOADER || chosen == ROLE_BROWSER ||
                       chosen == ROLE_BUSY_CACHE;
    if (!reads_large || !store_large_values(workload))
        (void)actor_start(workload, chosen, SERVER_NONE);
    if (workload->gateway != NULL && rng_chance(&workload->rng, 1, 3))
        (void)actor_start(
            workload,
            (enum role_id)rng_range(&workload->rng, ROLE_OPTIMIST,
                                    workload->gateway->has_direct ? ROLE_AUDIENCE : ROLE_SILENT),
            SERVER_NONE);
}
