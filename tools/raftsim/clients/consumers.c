/* consumers.c - clients that wait in blocking pops, and a producer for their queues. The queues are
 * lists, or in some runs streams with one consumer group.
 *
 * Each server gets the client port's waiters, signalled by its own store and driven by
 * server/clients/push/blocking_steps.h. The steps travel as ordinary commands of a simulated
 * client, so the oracle checks each of them: an element is popped once, and never by a command that
 * failed with a definite error. This file checks the decisions between the steps. */
#include <inttypes.h>

#include "common/value.h"
#include "server/clients/push/blocking_steps.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/model_state.h"

enum {
    CONSUMERS = 6,
    QUEUES = 4,
    WORDS_MAX = 10,
    LINE_SIZE = 96,
    ROUND_DELAY_US_MAX = 1000, /* from the event that wakes the port to its round */
    CHECK_MS = 20,
    STALE_MARGIN_MS = 500
};

/* The last one never gets an element. */
static const char *const queues[QUEUES + 1] = {"queue1", "queue2", "queue3", "queue4", "unused"};

/* The part of one server's client port that concerns waiting. */
struct waiting_port {
    struct consumers *all;
    struct sim_server *server;
    struct kv_view view;
    struct waiters waiters; /* in the world's memory */
    u64 round_ns;           /* of the next round; TIME_NEVER: none */
    u64 contact_ns;         /* the latest time at which the server may have been up to date */
    u64 contact_mark;       /* changes with each contact */
};

struct consumer {
    struct consumers *all;
    struct client *client;
    struct waiting_port *port; /* where its command waits; NULL: it has none */
    struct blocking_steps steps;
    u32 queue_set;       /* one bit for each queue that it waits on */
    struct buffer reply; /* to the step in flight; empty until the server replies */
};

struct consumers {
    struct cluster *cluster;
    struct rng rng;
    u64 until_ns;
    u64 push_gap_ns_max;
    u64 think_ns_max; /* between one consumer's commands */
    bool uses_groups;
    u64 elements; /* pushed so far */
    struct client *producer;
    struct consumer each[CONSUMERS];
    struct waiting_port ports[CLUSTER_SERVERS_MAX + 1]; /* by server ID */
};

static struct kv_argument word_of(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static u64 local_ns(const struct waiting_port *port)
{
    return skewed_clock_local_ns(&port->server->clock, port->all->cluster->world.now_ns);
}

static void fail(const struct consumer *consumer, const char *property, const char *what)
{
    server_id id = consumer->port->server->id;
    const struct kv_argument *key = &consumer->steps.words[1 + consumer->steps.form.first_key];
    cluster_fail(consumer->all->cluster, property, cluster_set_of(id),
                 "%s %.*s of client %s at server %u %s", consumer->steps.info->name, (int)key->size,
                 (const char *)key->data, consumer->client->name, id, what);
}

/* ---- the port ---- */

static void run_round(void *object, u64 due_ns);
static void begin_command(void *object, u64 argument);

static void schedule_round(struct waiting_port *port, u64 delay_ns)
{
    struct world *world = &port->all->cluster->world;
    if (world->now_ns + delay_ns >= port->round_ns)
        return;
    port->round_ns = world->now_ns + delay_ns;
    world_at(world, port->round_ns, run_round, port, port->round_ns);
}

static void wake_port(struct waiting_port *port)
{
    schedule_round(port, rng_range(&port->all->rng, 0, ROUND_DELAY_US_MAX) * NS_PER_US);
}

static void key_ready(void *context, u8 database, const struct kv_argument *key, enum kv_type type,
                      bool filled)
{
    struct waiting_port *port = context;
    if (waiters_signal(&port->waiters, database, key, type, filled))
        wake_port(port);
}

static void think(struct consumer *consumer)
{
    struct consumers *all = consumer->all;
    struct world *world = &all->cluster->world;
    u64 next_ns = world->now_ns + rng_range(&all->rng, NS_PER_MS, all->think_ns_max);
    if (next_ns < all->until_ns)
        world_at(world, next_ns, begin_command, consumer, 0);
}

static void end_command(struct consumer *consumer, bool served)
{
    blocking_steps_end(&consumer->steps, &consumer->port->waiters, served);
    wake_port(consumer->port);
    consumer->port = NULL;
    think(consumer);
}

static void close_port(struct waiting_port *port)
{
    for (u32 i = 0; i < CONSUMERS; i++)
        if (port->all->each[i].port == port)
            end_command(&port->all->each[i], false);
}

static void submit_step(struct consumer *consumer)
{
    struct blocking_request step;
    blocking_steps_request(&consumer->steps, &step);
    const struct kv_command_info *info = kv_command_info(step.command);
    if (info->writes && consumer->queue_set == 1U << QUEUES)
        fail(consumer, "idle waiters append nothing",
             "writes, although its queue was always empty");
    char line[LINE_SIZE];
    char *to = stpcpy(line, info->name);
    for (u32 i = 0; i < step.count; i++)
        to = mempcpy(stpcpy(to, " "), step.arguments[i].data, step.arguments[i].size);
    *to = '\0';
    buffer_clear(&consumer->reply);
    const struct client_request request = {
        .op = CLIENT_COMMAND, .via = consumer->port->server->id, .key = line};
    client_send(consumer->client, &request);
}

static void resume(void *context, struct blocking_steps *steps, enum blocking_wake why)
{
    const struct waiting_port *port = context;
    struct cluster *cluster = port->all->cluster;
    struct consumer *consumer = CONTAINER_OF(steps, struct consumer, steps);
    const struct ledger_operation wait = {.client = consumer->client->name,
                                          .server = port->server->id,
                                          .invoked_ns = cluster->world.now_ns};
    if (!client_is_idle(consumer->client))
        fail(consumer, "pops reach their client", "is resumed while a step is in flight");
    if (why == BLOCKING_STALE)
        healthy_error(cluster, &wait, "CLUSTERDOWN this server is not receiving changes");
    if (why == BLOCKING_DUE)
        submit_step(consumer);
    else
        end_command(consumer, false);
}

static void run_round(void *object, u64 due_ns)
{
    struct waiting_port *port = object;
    if (due_ns != port->round_ns)
        return;
    port->round_ns = TIME_NEVER;
    if (port->server->server == NULL) {
        close_port(port);
        return;
    }
    if (!sim_server_is_live(port->server)) { /* paused */
        schedule_round(port, CHECK_MS * NS_PER_MS);
        return;
    }
    u64 stale_ns = atomic_load(&port->server->server->liveness.stale_ns);
    stale_ns = stale_ns != 0 ? stale_ns : UINT64_MAX;
    waiters_deliver(&port->waiters);
    blocking_steps_round(&port->waiters, local_ns(port), stale_ns, resume, port);
    int timeout_ms = blocking_steps_timeout_ms(&port->waiters, local_ns(port), stale_ns);
    if (timeout_ms >= 0)
        schedule_round(port, (u64)timeout_ms * NS_PER_MS);
}

/* Called on the server's thread. */
static void keep_reply(void *observer, const u8 *data, size_t size)
{
    struct consumer *consumer = observer;
    struct world *world = &consumer->all->cluster->world;
    struct process *before = process_enter(world, NULL);
    buffer_append(&consumer->reply, data, size);
    (void)process_enter(world, before);
}

/* Only the server's reply tells: the client may lose it with the connection. */
static bool may_have_popped(const struct flight *flight, const struct buffer *reply)
{
    struct value value;
    (void)value_read(reply->data, reply->size, &value);
    if (flight->request->class != COMMAND_WRITE || value.kind == VALUE_NULL)
        return false;
    return value.kind != VALUE_ERROR || client_reply_is_indefinite(reply->data, reply->size);
}

static void take_reply(void *observer, const struct flight *flight)
{
    struct consumer *consumer = observer;
    struct waiting_port *port = consumer->port;
    const struct buffer *reply = &consumer->reply;
    if (port == NULL) /* the connection has closed */
        return;
    if (reply->size == 0) { /* the real port replies with an error, or is gone */
        end_command(consumer, false);
        return;
    }
    enum blocking_next next = blocking_steps_take_reply(&consumer->steps, &port->waiters,
                                                        reply->data, reply->size, local_ns(port));
    if (may_have_popped(flight, reply) && next != BLOCKING_REPLY)
        fail(consumer, "pops reach their client", "continues after it may have taken an element");
    wake_port(port);
    if (next == BLOCKING_REPLY)
        end_command(consumer, !flight->reply.refused);
    else if (next == BLOCKING_SUBMIT)
        submit_step(consumer);
}

/* ---- the workload ---- */

struct blocking_call {
    enum kv_command code;
    u32 count;
    struct kv_argument words[WORDS_MAX];
};

/* Only the first consumer also waits on the queue that stays empty. */
static u64 draw_queue(struct consumer *consumer)
{
    struct consumers *all = consumer->all;
    u64 queue = rng_range(&all->rng, 0, consumer == all->each ? QUEUES : QUEUES - 1);
    consumer->queue_set = 1U << queue;
    return queue;
}

static struct blocking_call draw_pop(struct consumer *consumer)
{
    static const enum kv_command commands[] = {KV_BLPOP, KV_BRPOP, KV_BRPOPLPUSH};
    static const char *const timeouts[] = {"0", "0", "5", "0.5", "0.01"};
    struct rng *rng = &consumer->all->rng;
    enum kv_command code = commands[rng_range(rng, 0, ARRAY_LENGTH(commands) - 1)];
    bool moves = code == KV_BRPOPLPUSH;
    u64 first = draw_queue(consumer);
    u64 second = (first + rng_range(rng, 1, QUEUES - 1)) % QUEUES;
    u32 count = moves || rng_chance(rng, 1, 3) ? 3 : 2;
    struct blocking_call command = {code, count, {word_of(queues[first]), word_of(queues[second])}};
    command.words[count - 1] = word_of(timeouts[rng_range(rng, 0, ARRAY_LENGTH(timeouts) - 1)]);
    consumer->queue_set |= count == 3 && !moves ? 1U << second : 0;
    return command;
}

static struct blocking_call draw_group_read(struct consumer *consumer)
{
    static const char *const timeouts_ms[] = {"0", "0", "5000", "500", "10"};
    const char *key = queues[draw_queue(consumer)];
    u64 timeout = rng_range(&consumer->all->rng, 0, ARRAY_LENGTH(timeouts_ms) - 1);
    return (struct blocking_call){KV_XREADGROUP,
                                  WORDS_MAX,
                                  {word_of("group"), word_of("g"), word_of(consumer->client->name),
                                   word_of("count"), word_of("1"), word_of("block"),
                                   word_of(timeouts_ms[timeout]), word_of("streams"), word_of(key),
                                   word_of(">")}};
}

static void begin_command(void *object, u64 argument)
{
    (void)argument;
    struct consumer *consumer = object;
    struct consumers *all = consumer->all;
    struct rng *rng = &all->rng;
    struct waiting_port *port = &all->ports[cluster_pick(rng, cluster_members_now(all->cluster))];
    if (!sim_server_is_live(port->server) || !client_is_idle(consumer->client)) {
        think(consumer);
        return;
    }
    const struct blocking_call command =
        all->uses_groups ? draw_group_read(consumer) : draw_pop(consumer);
    const struct kv_command_info *info = kv_command_info(command.code);
    struct blocking_form form;
    ASSERT(blocking_form_parse(info, command.words, command.count, &form));
    consumer->port = port;
    (void)blocking_steps_begin(&consumer->steps, &port->waiters, 0, info, command.words,
                               command.count, &form, local_ns(port));
    wake_port(port);
    submit_step(consumer);
}

/* A client that leaves must pass its wake-up on. */
static void interrupt(struct consumer *consumer, bool disconnects)
{
    if (consumer->port == NULL)
        return;
    if (disconnects) {
        end_command(consumer, false);
    } else { /* CLIENT UNBLOCK */
        waiters_expire(&consumer->port->waiters, &consumer->steps.waiter);
        wake_port(consumer->port);
    }
}

static const struct model_item *modelled(const struct consumers *all, u64 queue)
{
    struct model *model = &all->cluster->checks.acknowledged.model;
    const struct kv_argument key = word_of(queues[queue]);
    model_reserve(model);
    return model_item(model, &key);
}

static void draw_push(struct consumers *all, char line[LINE_SIZE])
{
    int size = snprintf(line, LINE_SIZE, "rpush %s", queues[rng_range(&all->rng, 0, QUEUES - 1)]);
    for (u64 left = rng_chance(&all->rng, 1, 4) ? 3 : 1; left > 0; left--)
        size += snprintf(line + size, LINE_SIZE - (size_t)size, " e%" PRIu64, ++all->elements);
}

/* The group of the last queue starts after every entry that will be added. */
static void draw_stream_write(struct consumers *all, char line[LINE_SIZE])
{
    u64 queue = rng_range(&all->rng, 0, QUEUES);
    const char *key = queues[queue];
    u64 draw = rng_range(&all->rng, 0, 11);
    u64 element = ++all->elements;
    if (modelled(all, queue)->group == NULL)
        (void)snprintf(line, LINE_SIZE, "exec xadd %s maxlen 9 * f e,xgroup create %s g %s", key,
                       key, queue == QUEUES ? "99999999999999" : "0");
    else if (draw == 0)
        (void)snprintf(line, LINE_SIZE, "del %s", key);
    else if (draw == 1)
        (void)snprintf(line, LINE_SIZE, "xautoclaim %s g producer 100 0 count 1", key);
    else if (draw <= 4)
        (void)snprintf(line, LINE_SIZE,
                       "exec xadd %s maxlen 9 * f e,xadd %s maxlen 9 * f e%" PRIu64, key, key,
                       element);
    else
        (void)snprintf(line, LINE_SIZE, "xadd %s maxlen 9 * f e%" PRIu64, key, element);
}

static void produce(void *object, u64 argument)
{
    (void)argument;
    struct consumers *all = object;
    struct world *world = &all->cluster->world;
    struct rng *rng = &all->rng;
    if (world->now_ns >= all->until_ns) {
        for (u32 i = 0; i < CONSUMERS; i++)
            interrupt(&all->each[i], false);
        return;
    }
    char line[LINE_SIZE];
    if (all->uses_groups)
        draw_stream_write(all, line);
    else
        draw_push(all, line);
    const struct client_request request = {.op = CLIENT_COMMAND, .key = line, .value = ""};
    if (all->producer->first == NULL)
        client_send(all->producer, &request);
    if (rng_chance(rng, 1, 8)) {
        bool disconnects = rng_chance(rng, 1, 2);
        interrupt(&all->each[rng_range(rng, 0, CONSUMERS - 1)], disconnects);
    }
    u64 next_ns = world->now_ns + rng_range(rng, 1, all->push_gap_ns_max);
    world_at(world, u64_min(next_ns, all->until_ns), produce, all, 0);
}

/* ---- invariants of waiting clients ---- */

/* Whether the queue has an element or has lost its group, and the server has applied the queue's
 * latest change. */
static bool has_element(const struct waiting_port *port, u32 queue)
{
    const struct model_item *item = modelled(port->all, queue);
    bool ends_waits = port->all->uses_groups ? item->group == NULL || model_group_is_ready(item)
                                             : item->value != NULL;
    u64 cleared = port->all->cluster->checks.acknowledged.model.cleared;
    u64 changed = item->value != NULL ? item->modified : u64_max(item->removed, cleared);
    return ends_waits && changed <= port->server->server->raft.last_applied;
}

/* Holds during faults too: one of a non-empty queue's waiters at each server is making an attempt,
 * or that server's port is about to run. */
static void check_wake_ups(const struct consumer *consumer)
{
    const struct waiting_port *port = consumer->port;
    const struct consumers *all = consumer->all;
    if (port->round_ns <= all->cluster->world.now_ns + CHECK_MS * NS_PER_MS)
        return;
    u32 unattended = consumer->queue_set;
    for (const struct consumer *other = all->each; other < all->each + CONSUMERS; other++)
        if (other->port == port && !client_is_idle(other->client))
            unattended &= ~other->queue_set;
    for (u32 queue = 0; queue < QUEUES; queue++)
        if ((unattended >> queue & 1) != 0 && has_element(port, queue))
            fail(consumer, "no lost wake-up", "sleeps, although one of its keys has an element");
}

static void note_contact(struct waiting_port *port)
{
    const struct cluster *cluster = port->all->cluster;
    const struct server *server = port->server->server;
    if (sim_server_is_healthy(port->server) && server->state != RAFT_LEADER) {
        /* The server clears leader_heard_ns, so a contact can come and go between two checks. */
        const struct judged *judged = &cluster->checks.servers[port->server->id];
        u64 mark = server->raft.leader_heard_ns + judged->leader_messages + judged->led_since_ns +
                   port->server->incarnation;
        if (mark == port->contact_mark)
            return;
        port->contact_mark = mark;
    }
    port->contact_ns = cluster->world.now_ns;
}

static void check_isolation(const struct consumer *consumer)
{
    const struct waiting_port *port = consumer->port;
    const struct cluster *cluster = consumer->all->cluster;
    u64 limit_ns = cluster->config.election_timeout.max_ns +
                   cluster->server_options.leader_wait_ns + STALE_MARGIN_MS * NS_PER_MS;
    if (client_is_idle(consumer->client) && port->round_ns > cluster->world.now_ns + NS_PER_MS &&
        cluster->world.now_ns - port->contact_ns > limit_ns)
        fail(consumer, "isolated waiters get an error", "still waits, long after the last leader");
}

static void check(void *object, u64 argument)
{
    (void)argument;
    struct consumers *all = object;
    struct world *world = &all->cluster->world;
    bool continues = world->now_ns < all->until_ns;
    for (server_id id = 1; id <= all->cluster->count; id++)
        note_contact(&all->ports[id]);
    for (const struct consumer *each = all->each; each < all->each + CONSUMERS; each++) {
        continues |= each->port != NULL;
        if (each->port != NULL && sim_server_is_live(each->port->server)) {
            check_wake_ups(each);
            check_isolation(each);
        }
    }
    if (continues)
        world_at(world, world->now_ns + CHECK_MS * NS_PER_MS, check, all, 0);
}

/* ---- life cycle ---- */

void consumers_start(struct cluster *cluster, u64 duration_ns)
{
    static const u64 paces_ms[] = {60, 400, 400, 1500};
    struct consumers *all = sim_alloc_zero(1, sizeof(*all));
    cluster->consumers = all;
    all->cluster = cluster;
    all->until_ns = cluster->world.now_ns + duration_ns;
    rng_init(&all->rng, world_stream(&cluster->world, "consumers", 0));
    all->push_gap_ns_max =
        paces_ms[rng_range(&all->rng, 0, ARRAY_LENGTH(paces_ms) - 1)] * NS_PER_MS;
    all->think_ns_max = paces_ms[rng_range(&all->rng, 0, ARRAY_LENGTH(paces_ms) - 1)] * NS_PER_MS;
    all->uses_groups = world_stream(&cluster->world, "consumer groups", 0) % 3 == 0;
    all->producer = cluster_client(cluster, "producer");
    for (server_id id = 1; id <= cluster->count; id++) {
        struct waiting_port *port = &all->ports[id];
        port->all = all;
        port->server = &cluster->servers[id];
        port->view.ready = key_ready;
        port->view.context = port;
        port->round_ns = TIME_NEVER;
        waiters_init(&port->waiters);
        port->waiters.seed = rng_next(&all->rng); /* in place of real entropy */
    }
    for (u32 i = 0; i < CONSUMERS; i++) {
        char name[LINE_SIZE];
        (void)snprintf(name, sizeof(name), "consumer-%u", i + 1);
        struct consumer *consumer = &all->each[i];
        *consumer = (struct consumer){.all = all, .client = cluster_client(cluster, name)};
        consumer->client->see_reply = keep_reply;
        consumer->client->observe = take_reply;
        consumer->client->observer = consumer;
        think(consumer);
    }
    world_at(&cluster->world, cluster->world.now_ns, produce, all, 0);
    check(all, 0);
}

void consumers_attach(struct sim_server *server, struct machine *machine)
{
    if (server->cluster->consumers == NULL)
        return;
    struct waiting_port *port = &server->cluster->consumers->ports[server->id];
    close_port(port);
    kv_show(machine, &port->view);
}

void consumers_deinit(struct cluster *cluster)
{
    struct consumers *all = cluster->consumers;
    if (all == NULL)
        return;
    for (struct consumer *each = all->each; each < all->each + CONSUMERS; each++) {
        if (each->port != NULL)
            blocking_steps_end(&each->steps, &each->port->waiters, false);
        buffer_deinit(&each->reply);
    }
    for (server_id id = 1; id <= cluster->count; id++)
        waiters_deinit(&all->ports[id].waiters);
    sim_free(all);
}
