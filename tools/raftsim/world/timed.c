/* timed.c - servers whose steps take time, by the table of costs.h.
 *
 * Without a table none of this is in the way. With one, each server's threads work on the
 * processors of its machine: a worker for each peer's messages, the client port, and the server's
 * own thread, which is a coroutine that runs at once and pays for it.
 *
 * It pays for the mail of a round when the round begins, so that all that follows from that mail
 * comes later. What it sends costs as well: that leaves as much later as was not paid yet, and is
 * paid before the thread waits for the disk or begins another round. */
#include <string.h>

#include "server/server.h"
#include "tools/raftsim/world/inside.h"

static const struct costs *costs_of(const struct cluster *cluster)
{
    return cluster->config.costs;
}

/* ---- the server's own thread ---- */

static bool is_leader(const struct sim_server *server)
{
    return server->server != NULL && server->server->state == RAFT_LEADER;
}

static void owe(struct sim_server *server, u64 ns)
{
    server->timed.debtor = server->cluster->world.running;
    server->timed.owed_ns += ns;
}

/* The thread that runs works off what the server's own owes, and `ns` besides. */
static void pay(struct sim_server *server, u64 ns)
{
    struct timed *timed = &server->timed;
    bool own = server->cluster->world.running == timed->debtor;
    if (own) {
        ns += timed->owed_ns;
        timed->owed_ns = 0;
    }
    processors_work_here(timed->on, own ? &timed->stay : &timed->rest_stay, ns);
}

/* Some thread of it is about to wait for the disk, or has done so, and wants a processor again. */
static void disk_waits(void *context, bool begins)
{
    struct sim_server *server = context;
    const struct costs *costs = costs_of(server->cluster);
    u64 wake_ns = u64_min(costs->wake_work_ns, costs->sync_work_ns); /* that is in it */
    pay(server, begins ? costs->sync_work_ns - wake_ns : wake_ns);
}

/* The round that begins has taken in all mail so far. */
static void transport_busy(struct transport *transport, bool begins)
{
    struct sim_server *server = CONTAINER_OF(transport, struct sim_server, transport);
    const struct costs *costs = costs_of(server->cluster);
    struct timed *timed = &server->timed;
    u64 now_ns = server->cluster->world.now_ns;
    if (!begins) {
        timed->rests_ns = now_ns;
        return;
    }
    const struct cost *cost = is_leader(server) ? &costs->leader : &costs->follower;
    if (now_ns > timed->rests_ns) {
        coroutine_sleep(&server->cluster->world, costs->wake_ns);
        owe(server, costs->wake_work_ns);
    }
    owe(server, cost_of(cost, 1, timed->commands, timed->bytes));
    timed->commands = 0;
    timed->bytes = 0;
    pay(server, 0);
    timed->round_ns = now_ns; /* only now: what was appended before is of the round before */
}

u64 timed_send(struct sim_server *server)
{
    if (server->timed.on == NULL || server->cluster->world.running == NULL)
        return 0;
    if (is_leader(server)) /* a follower's answer is in its turn */
        owe(server, costs_of(server->cluster)->send_ns);
    return server->timed.owed_ns;
}

static const struct transport_ops ops = {
    .send = network_send, .identify = network_identify, .room = room_left};
static const struct transport_ops timed_ops = {
    .send = network_send, .identify = network_identify, .room = room_left, .busy = transport_busy};

const struct transport_ops *timed_transport(const struct cluster *cluster)
{
    return costs_of(cluster) != NULL ? &timed_ops : &ops;
}

/* ---- messages of peers ---- */

static void frame_is_read(void *object, u64 argument)
{
    (void)argument;
    struct link *link = object;
    network_take_in(frames_take(&link->arriving));
}

void timed_frame(struct frame *frame)
{
    struct link *link = frame->link;
    const struct cost *cost = &costs_of(link->cluster)->reader;
    frames_put(&link->arriving, frame);
    worker_do(&link->reader, cost_of(cost, 1, frame->entries, frame->size), frame_is_read, link, 0);
}

u64 timed_way(struct link *link, u64 size)
{
    u64 rate = link->cluster->config.bytes_per_s;
    u64 now_ns = link->cluster->world.now_ns;
    if (rate == 0)
        return 0;
    link->occupied_until_ns = u64_max(link->occupied_until_ns, now_ns) + size * NS_PER_S / rate;
    return link->occupied_until_ns - now_ns;
}

/* ---- the client port ---- */

static void port_turn(void *object, u64 woken);

static void port_is_done(void *object, u64 argument)
{
    (void)argument;
    struct sim_server *server = object;
    struct timed *timed = &server->timed;
    while (timed->taken != NULL) {
        struct client_call *call = timed->taken;
        timed->taken = call->next;
        client_call_take(call);
    }
    timed->port_busy = timed->arrived != NULL;
    if (timed->port_busy)
        port_turn(server, false);
}

/* One look at all connections: what each has sent is read at once. */
static void port_turn(void *object, u64 woken)
{
    struct sim_server *server = object;
    struct timed *timed = &server->timed;
    const struct costs *costs = costs_of(server->cluster);
    const struct client *before = NULL;
    u64 turns = 0;
    u64 commands = 0;
    u64 bytes = 0;
    timed->taken = timed->arrived;
    timed->arrived = NULL;
    for (const struct client_call *call = timed->taken; call != NULL; call = call->next) {
        turns += call->client != before;
        commands++;
        bytes += strlen(call->request->value);
        before = call->client;
    }
    u64 work_ns = cost_of(&costs->port, turns, commands, bytes);
    work_ns += woken ? costs->wake_work_ns : 0;
    processors_work(timed->on, &timed->port_stay, work_ns, port_is_done, server, 0);
}

void timed_call(struct sim_server *server, struct client_call *call)
{
    struct timed *timed = &server->timed;
    struct world *world = &server->cluster->world;
    call->next = NULL;
    if (timed->arrived == NULL)
        timed->arrived = call;
    else
        timed->arrived_last->next = call;
    timed->arrived_last = call;
    if (timed->port_busy)
        return;
    timed->port_busy = true;
    world_at(world, world->now_ns + costs_of(server->cluster)->wake_ns, port_turn, server, true);
}

/* ---- answers ---- */

bool timed_answer(struct sim_server *server, struct client *client, u64 serial)
{
    struct timed *timed = &server->timed;
    if (timed->on == NULL)
        return false;
    if (timed->answer_count == timed->answer_capacity) {
        timed->answer_capacity = timed->answer_capacity == 0 ? 64 : 2 * timed->answer_capacity;
        timed->answers =
            sim_resize(timed->answers, timed->answer_capacity * sizeof(*timed->answers));
    }
    timed->answers[timed->answer_count++] = (struct timed_answer){client, serial};
    return true;
}

void timed_send_answers(struct sim_server *server)
{
    struct timed *timed = &server->timed;
    const struct client *before = NULL;
    for (u32 i = 0; i < timed->answer_count; i++) {
        struct timed_answer answer = timed->answers[i];
        if (answer.client != before) { /* all that one is told at once is one message */
            owe(server, costs_of(server->cluster)->send_ns);
            pay(server, 0);
        }
        before = answer.client;
        client_answer_leaves(answer.client, answer.serial);
    }
    timed->answer_count = 0;
}

void timed_answered(struct client *client, u64 serial, void (*done)(void *client, u64 serial))
{
    struct cluster *cluster = client->cluster;
    if (cluster->asker.on == NULL) {
        done(client, serial);
        return;
    }
    const struct cost *cost = &costs_of(cluster)->client;
    u64 work_ns = cost_of(cost, cluster->answered != client, 1, 0);
    cluster->answered = client;
    worker_do(&cluster->asker, work_ns, done, client, serial);
}

/* ---- life ---- */

static struct worker worker_on(struct processors *on, const struct costs *costs)
{
    return (struct worker){
        .on = on, .wake_ns = costs->wake_ns, .wake_work_ns = costs->wake_work_ns};
}

void timed_init(struct cluster *cluster)
{
    const struct cluster_config *config = &cluster->config;
    if (config->costs == NULL)
        return;
    u32 machines = config->one_machine ? 1 : cluster->count;
    cluster->machines = sim_alloc_zero(machines, sizeof(*cluster->machines));
    for (u32 i = 0; i < machines; i++)
        processors_init(&cluster->machines[i], &cluster->world, config->processors);
    for (server_id id = 1; id <= cluster->count; id++) {
        struct processors *on = &cluster->machines[config->one_machine ? 0 : id - 1];
        struct disk *disk = &cluster->servers[id].disk;
        disk->waits = disk_waits;
        disk->apart_ns = config->costs->sync_apart_ns;
        disk->device = &cluster->devices[config->one_machine ? 0 : id];
        cluster->servers[id].timed.on = on;
        for (server_id from = 1; from <= cluster->count; from++)
            cluster_link(cluster, from, id)->reader = worker_on(on, config->costs);
    }
    if (config->one_machine)
        cluster->asker = worker_on(&cluster->machines[0], config->costs);
}

u64 timed_worked_ns(const struct cluster *cluster, server_id server)
{
    return cluster->servers[server].timed.on->worked_ns;
}

void timed_deinit(struct cluster *cluster)
{
    const struct cluster_config *config = &cluster->config;
    if (config->costs == NULL)
        return;
    for (server_id id = 1; id <= cluster->count; id++) {
        struct timed *timed = &cluster->servers[id].timed;
        client_calls_free(&timed->arrived);
        client_calls_free(&timed->taken);
        sim_free(timed->answers);
        for (server_id from = 1; from <= cluster->count; from++) {
            worker_deinit(&cluster_link(cluster, from, id)->reader);
            frames_clear(&cluster_link(cluster, from, id)->arriving);
        }
    }
    worker_deinit(&cluster->asker);
    for (u32 i = 0; i < (config->one_machine ? 1 : cluster->count); i++)
        processors_deinit(&cluster->machines[i]);
    sim_free(cluster->machines);
}
