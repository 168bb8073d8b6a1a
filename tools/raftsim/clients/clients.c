/* clients.c - simulated clients: everything they do is recorded.
 *
 * A request travels to its server, waits in the socket while that is paused, enters its mailbox as
 * a real connection's commands would, and the answer travels back. Who waits too long gives up and
 * never learns.
 *
 * A client has one connection to each server. Its commands arrive in order, and the server's end
 * submits them under the client port's rules (server/clients/connection/ordering.h). Every reply is
 * checked, even one that the client has stopped waiting for. */
#include <string.h>

#include "common/memory.h"
#include "common/value.h"
#include "server/kv/kv_transaction.h"
#include "server/replica/commands/logged_reads.h"
#include "tools/raftsim/play/scene_notes.h"
#include "tools/raftsim/world/inside.h"

enum {
    TRAVEL_NS_MIN = 50000, /* between client and server, one way */
    TRAVEL_NS_MAX = 500000
};

static u64 travel_ns(struct cluster *cluster)
{
    if (cluster->config.costs != NULL || cluster->config.client_latency_ns != 0)
        return cluster->config.client_latency_ns;
    return rng_range(&cluster->load_rng, TRAVEL_NS_MIN, TRAVEL_NS_MAX);
}

/* ---- requests ---- */

static const char *copy_text(char **to, const char *text)
{
    const char *copy = *to;
    size_t size = text != NULL ? strlen(text) : 0;
    if (size > 0)
        memcpy(*to, text, size);
    (*to)[size] = '\0';
    *to += size + 1;
    return copy;
}

static size_t text_room(const char *text)
{
    return (text != NULL ? strlen(text) : 0) + 1;
}

static struct asked *asked_copy(const struct client_request *request)
{
    size_t room = text_room(request->key) + text_room(request->value) + text_room(request->old);
    struct asked *asked = sim_alloc(sizeof(*asked) + room);
    char *to = (char *)(asked + 1);
    *asked = (struct asked){.references = 1,
                            .op = request->op,
                            .via = request->via,
                            .target = request->target,
                            .change = request->change,
                            .keys = request->keys,
                            .drawn = request->drawn,
                            .life_ms = request->life_ms};
    asked->key = copy_text(&to, request->key);
    asked->value = copy_text(&to, request->value);
    asked->old = copy_text(&to, request->old);
    client_classify(asked);
    return asked;
}

static void asked_release(struct asked *asked)
{
    if (asked != NULL && --asked->references == 0)
        sim_free(asked);
}

static void call_free(struct client_call *call)
{
    asked_release(call->request);
    sim_free(call);
}

void client_calls_free(struct client_call **calls)
{
    while (*calls != NULL) {
        struct client_call *call = *calls;
        *calls = call->next;
        call_free(call);
    }
}

/* ---- answers ---- */

static void send_next(struct client *client);

static struct flight *flight_of(const struct client *client, u64 serial)
{
    struct flight *flight = client->flights;
    while (flight != NULL && flight->serial != serial)
        flight = flight->next;
    return flight;
}

static void flight_free(struct flight *flight)
{
    asked_release(flight->request);
    sim_free(flight->incoming_value);
    sim_free(flight);
}

/* The client takes an answer to a command in flight. */
static void conclude(struct flight *flight)
{
    struct client *client = flight->client;
    client->answer = flight->incoming;
    client->answer.sent_ns = flight->sent_ns;
    client->answer.time_ns = client->cluster->world.now_ns;
    flight_record_answer(flight, flight->incoming.kind);
    scene_note_reply(flight, client->answer.time_ns);
    if (client->observe != NULL)
        client->observe(client->observer, flight);
    struct flight **at = &client->flights;
    while (*at != flight)
        at = &(*at)->next;
    *at = flight->next;
    client->flight_count--;
    flight_free(flight);
    send_next(client);
    if (client->told != NULL)
        client->told(client->told_context, client);
}

static void conclude_without(struct flight *flight, enum client_answer_kind kind, const char *text)
{
    flight->incoming = (struct client_answer){.kind = kind};
    client_answer_set_text(&flight->incoming, text, strlen(text));
    conclude(flight);
}

static void answer_is_read(void *object, u64 serial)
{
    struct flight *flight = flight_of(object, serial);
    if (flight != NULL)
        conclude(flight);
}

static void answer_arrives(void *object, u64 serial)
{
    timed_answered(object, serial, answer_is_read);
}

static void gave_up(void *object, u64 serial)
{
    struct flight *flight = flight_of(object, serial);
    if (flight != NULL)
        conclude_without(flight, ANSWER_UNKNOWN, "timed out waiting for a reply");
}

static void connection_ended(void *object, u64 serial)
{
    struct flight *flight = flight_of(object, serial);
    if (flight != NULL)
        conclude_without(flight, ANSWER_UNKNOWN, "connection closed");
}

void client_answer_leaves(struct client *client, u64 serial)
{
    struct cluster *cluster = client->cluster;
    u64 arrival_ns = cluster->world.now_ns + travel_ns(cluster);
    const struct flight *flight = client->is_noted ? flight_of(client, serial) : NULL;
    if (flight != NULL)
        scene_note_reply(flight, arrival_ns);
    world_at(&cluster->world, arrival_ns, answer_arrives, client, serial);
}

static void answer_leaves(struct sim_server *server, struct client *client, u64 serial)
{
    if (!timed_answer(server, client, serial))
        client_answer_leaves(client, serial);
}

/* A read that is answered has seen, or will never see, the writes before it. */
static void read_is_answered(const struct client *client, const struct flight *read)
{
    bool executed = read->incoming.kind == ANSWER_OK || read->incoming.kind == ANSWER_NIL;
    if (read->request->class != COMMAND_READ || !executed)
        return;
    for (const struct flight *flight = client->flights; flight != read; flight = flight->next)
        if (flight->request->class == COMMAND_WRITE && !flight->answered)
            acknowledged_overtaken(client->cluster, flight, read->serial);
}

static void resume_connection(void *object, u64 id);

/* Removes the call from its connection; NULL if the connection has closed. */
static struct client_call *take_call(struct client_connection *connection, u64 serial)
{
    struct client_call *previous = NULL;
    struct client_call **at = &connection->calls;
    for (; *at != NULL && (*at)->serial != serial; at = &(*at)->next)
        previous = *at;
    struct client_call *call = *at;
    if (call == NULL)
        return NULL;
    if (previous == NULL)
        connection->advanced_ns = call->client->cluster->world.now_ns;
    *at = call->next;
    if (connection->last == call)
        connection->last = previous;
    return call;
}

static void keep_watched(struct world *world, struct client_connection *connection, const u8 *data,
                         size_t size)
{
    struct value value;
    (void)value_read(data, size, &value);
    struct process *before = process_enter(world, NULL);
    if (value.kind == VALUE_BYTES)
        kv_watched_add(&connection->watched, value.data, value.size);
    (void)process_enter(world, before);
}

/* Consumes the call. */
static void call_answered(struct sim_server *server, struct client_call *call, const u8 *data,
                          size_t size)
{
    struct world *world = &server->cluster->world;
    struct client *client = call->client;
    struct client_connection *connection = &client->connections[server->id];
    struct flight *flight = flight_of(client, call->serial);
    bool is_scan = call->request->op == CLIENT_SCAN || call->request->code == KV_SCAN;
    struct model_answer reply = model_answer_of(data, size, is_scan);
    if (flight != NULL) {
        flight->answered = true;
        flight->reply = reply;
        flight_take_answer(flight, data, size);
        acknowledged_answered(server, flight);
        read_is_answered(client, flight);
        answer_leaves(server, client, call->serial);
    }
    if (call->operation != 0)
        oracle_reply(server, call->operation,
                     client_reply_is_indefinite(data, size) ? NULL : &reply,
                     flight != NULL ? flight->incoming.text : "(after the client's timeout)");
    if (call->request->code == KV_WATCH)
        keep_watched(world, connection, data, size);
    if (call->connection == connection->number) {
        ordering_complete(&connection->ordering, call->request->class, call->logged_read);
        if (client_reply_is_indefinite(data, size))
            ordering_note_failure(&connection->ordering, call->request->class,
                                  COMMAND_UNKNOWN_OUTCOME);
        else if (size > 0 && data[0] != '-')
            ordering_note_success(&connection->ordering, call->request->class, call->logged_read);
    }
    if (connection->held != NULL && ordering_may_write(&connection->ordering))
        world_at(world, world->now_ns, resume_connection, client, server->id);
    call_free(call);
}

static void sink_answer(struct command_sink *sink, struct command *command, const u8 *data,
                        size_t size)
{
    struct sim_server *server = CONTAINER_OF(sink, struct sim_server, sink);
    struct client *client = *(struct client **)command->owner;
    struct client_call *call = take_call(&client->connections[server->id], command->slot);
    if (call != NULL)
        call_answered(server, call, data, size);
    command_destroy(command);
}

static void sink_flush(struct command_sink *sink)
{
    /* Where nothing takes time, answers were sent off one by one. */
    timed_send_answers(CONTAINER_OF(sink, struct sim_server, sink));
}

/* Simulated clients never ask for redirects. */
const struct command_sink_ops client_sink_ops = {.answer = sink_answer, .flush = sink_flush};

/* ---- the way there ---- */

/* The port's view of the server can be out of date, so any read may take the marked path. With
 * mixed paths, a third of the connections always do that, and a third keep switching. */
static bool logs_read(const struct sim_server *server, const struct client_connection *connection,
                      const struct client_call *call)
{
    const struct cluster_config *config = &server->cluster->config;
    u64 habit = config->mixes_read_paths ? (connection->number + config->seed / 3) % 3 : 0;
    if (habit == 1 || (habit == 2 && call->serial / 4 % 2 == 0))
        return false;
    return call->request->class == COMMAND_READ && call->request->code != KV_WATCH &&
           config->guest == NULL && ordering_logs_read(&connection->ordering) &&
           logged_reads_are_allowed(server->server);
}

/* A follower may forward its reads in any round, but seldom has to. With mixed paths, it appears to
 * lag for every third read in half of the runs, so that paths change with reads in flight. */
static void feign_lag(struct sim_server *server, const struct client_call *call)
{
    const struct cluster_config *config = &server->cluster->config;
    if (config->mixes_read_paths && config->seed % 2 == 0 && call->request->class == COMMAND_READ &&
        world_stream(&server->cluster->world, "lag", call->operation) % 3 == 0)
        server->server->apply_lags = true;
}

static struct command *command_of(struct sim_server *server, struct client_call *call)
{
    struct cluster *cluster = server->cluster;
    struct client_connection *connection = &call->client->connections[server->id];
    enum command_class class = call->request->class;
    struct ledger_operation operation = {.connection = connection->number,
                                         .writes = class == COMMAND_WRITE,
                                         .client = call->client->name,
                                         .server = server->id,
                                         .invoked_ns = cluster->world.now_ns};
    if (class == COMMAND_TRANSFER)
        healthy_disturb(cluster);
    else if (cluster->config.guest == NULL)
        call->operation = oracle_invoke(cluster, &operation);
    feign_lag(server, call);
    call->logged_read = logs_read(server, connection, call);
    if (call->logged_read)
        class = COMMAND_WRITE;
    struct command *command =
        command_create(class, client_body(call, &connection->watched), &server->sink);
    command->logged_read = call->logged_read;
    if (class == COMMAND_WRITE)
        call->request->body_crc =
            acknowledged_sent(cluster, command, connection->first_number, call->serial);
    else if (class == COMMAND_READ)
        call->request->body_crc = acknowledged_crc(cluster, command->body.data, command->body.size);
    ordering_submit(&connection->ordering, command);
    command->record_room = class == COMMAND_WRITE;
    command->by_own_log = call->request->code == KV_RAFT_USER;
    command->owner = connection->owner;
    command->slot = call->serial;
    command->arrived_ns = skewed_clock_local_ns(&server->clock, cluster->world.now_ns);
    call->submitted_ns = command->arrived_ns;
    return command;
}

static void drop_held(struct client_connection *connection)
{
    struct client_call *call = connection->held;
    connection->held = call->next;
    (void)take_call(connection, call->serial);
    call_free(call);
}

/* Submits a client's held commands to server `id`, as far as the ordering rules allow. */
static void resume_connection(void *object, u64 id)
{
    struct client *client = object;
    struct sim_server *server = &client->cluster->servers[id];
    struct client_connection *connection = &client->connections[id];
    while (connection->held != NULL && sim_server_is_live(server)) {
        struct client_call *call = connection->held;
        if (call->request->class == COMMAND_WRITE && !ordering_may_write(&connection->ordering)) {
            if (flight_of(client, call->serial) != NULL)
                return;
            drop_held(connection); /* the client has timed out: bounds the backlog */
            continue;
        }
        connection->held = call->next;
        struct process *before;
        struct mail *mail = sim_mail_begin(server, MAIL_COMMANDS, &before);
        command_list_put(&mail->as.commands, command_of(server, call));
        /* A mailbox that is full answers -CLUSTERDOWN through mail_destroy. */
        (void)sim_mail_post(server, mail, SERVER_NONE, before);
    }
}

/* The client has timed out on all its commands. Those that were submitted are still checked. */
static void reconnect(struct cluster *cluster, struct client_connection *connection)
{
    while (connection->held != NULL)
        drop_held(connection);
    connection->number = ++cluster->connection_count;
    connection->owner = NULL;
    connection->ordering = (struct ordering){0};
    buffer_clear(&connection->watched);
}

/* The server takes the request in. Consumes the call. */
static void call_enter(struct sim_server *server, struct client_call *call)
{
    struct client_connection *connection = &call->client->connections[server->id];
    if (connection->number == 0)
        connection->first_number = connection->number = ++server->cluster->connection_count;
    if (call->alone && connection->calls != NULL)
        reconnect(server->cluster, connection);
    if (connection->owner == NULL) {
        connection->owner = sim_alloc(sizeof(struct client *));
        *connection->owner = call->client;
        cluster_keep(server->cluster, connection->owner);
    }
    call->connection = connection->number;
    call->next = NULL;
    *(connection->last != NULL ? &connection->last->next : &connection->calls) = call;
    connection->last = call;
    if (connection->held == NULL)
        connection->held = call;
    resume_connection(call->client, server->id);
}

static void close_connections(struct sim_server *server)
{
    client_calls_free(&server->calls);
    for (struct client *client = server->cluster->clients; client != NULL; client = client->next) {
        struct client_connection *connection = &client->connections[server->id];
        client_calls_free(&connection->calls);
        buffer_deinit(&connection->watched);
        *connection = (struct client_connection){0};
    }
}

static void call_arrives(void *object, u64 argument)
{
    (void)argument;
    struct client_call *call = object;
    struct sim_server *server = &call->client->cluster->servers[call->to];
    if (server->timed.on != NULL)
        timed_call(server, call);
    else
        client_call_take(call);
}

void client_call_take(struct client_call *call)
{
    struct sim_server *server = &call->client->cluster->servers[call->to];
    if (server->incarnation != call->incarnation || server->process == NULL) {
        call_free(call);
        return;
    }
    if (sim_server_is_live(server) && server->calls == NULL) {
        call_enter(server, call);
        return;
    }
    struct client_call **last = &server->calls;
    while (*last != NULL)
        last = &(*last)->next;
    call->next = NULL;
    *last = call;
}

void clients_server_resumed(struct sim_server *server)
{
    for (struct client *client = server->cluster->clients; client != NULL; client = client->next)
        resume_connection(client, server->id);
    while (server->calls != NULL && sim_server_is_live(server)) {
        struct client_call *call = server->calls;
        server->calls = call->next;
        call_enter(server, call);
    }
}

void clients_server_down(struct sim_server *server, bool closed)
{
    struct cluster *cluster = server->cluster;
    close_connections(server);
    if (cluster->ports != NULL)
        cluster->config.port->down(server, closed);
    if (!closed)
        return;
    for (struct client *client = cluster->clients; client != NULL; client = client->next) {
        if (client->to != server->id || client->incarnation != server->incarnation)
            continue;
        for (const struct flight *flight = client->flights; flight != NULL; flight = flight->next)
            world_at(&cluster->world, cluster->world.now_ns + travel_ns(cluster), connection_ended,
                     client, flight->serial);
    }
}

/* ---- sending ---- */

static server_id server_for(const struct client *client, const struct asked *request)
{
    if (request->via != SERVER_NONE)
        return request->via;
    return client->flights != NULL ? client->to : cluster_leader(client->cluster);
}

/* Whether the request may follow what is in flight. */
static bool may_send(const struct client *client, const struct asked *request)
{
    if (client->flights == NULL)
        return true;
    if (client->flight_count >= client->pipeline || request->op == CLIENT_TRANSFER ||
        client->flights->request->op == CLIENT_TRANSFER ||
        server_for(client, request) != client->to)
        return false;
    return client->cluster->servers[client->to].incarnation == client->incarnation;
}

static struct flight *flight_create(struct client *client, struct asked *request)
{
    struct flight *flight = sim_alloc_zero(1, sizeof(*flight));
    *flight = (struct flight){.client = client,
                              .serial = ++client->serial,
                              .sent_ns = client->cluster->world.now_ns,
                              .sent_after = client->cluster->checks.acknowledged.last,
                              .claimed_before = client->cluster->checks.acknowledged.claimed_last,
                              .request = request};
    struct flight **last = &client->flights;
    while (*last != NULL)
        last = &(*last)->next;
    *last = flight;
    client->flight_count++;
    return flight;
}

/* The client speaks to this server, on the connection it has or on a new one. */
static void connect_to(struct client *client, const struct sim_server *server)
{
    if (client->to == server->id && client->incarnation == server->incarnation)
        return;
    client->to = server->id;
    client->incarnation = server->incarnation;
    client->last_arrival_ns = 0;
}

static void travel(struct client *client, const struct flight *flight)
{
    struct cluster *cluster = client->cluster;
    u64 now = cluster->world.now_ns;
    struct client_call *call = sim_alloc_zero(1, sizeof(*call));
    *call = (struct client_call){.client = client,
                                 .serial = flight->serial,
                                 .to = client->to,
                                 .alone = client->flight_count == 1,
                                 .incarnation = client->incarnation,
                                 .request = flight->request};
    call->request->references++;
    client->last_arrival_ns = u64_max(client->last_arrival_ns, now + travel_ns(cluster));
    scene_note_request(flight, client->to, client->last_arrival_ns);
    world_at(&cluster->world, client->last_arrival_ns, call_arrives, call, 0);
    world_at(&cluster->world, now + CLIENT_TIMEOUT_MS * NS_PER_MS, gave_up, client, flight->serial);
}

static void send_now(struct client *client, struct asked *request)
{
    struct cluster *cluster = client->cluster;
    server_id to = server_for(client, request);
    struct flight *flight = flight_create(client, request);
    flight_record(flight);
    if (to == SERVER_NONE || cluster->servers[to].process == NULL) {
        scene_note_request(flight, to, flight->sent_ns);
        conclude_without(flight, ANSWER_ERROR,
                         to == SERVER_NONE ? "there is no leader" : "connection refused");
        return;
    }
    connect_to(client, &cluster->servers[to]);
    travel(client, flight);
}

static void send_next(struct client *client)
{
    while (client->first != NULL && may_send(client, client->first)) {
        struct asked *request = client->first;
        client->first = request->next;
        if (client->first == NULL)
            client->last = NULL;
        send_now(client, request);
    }
}

/* ---- clients ---- */

struct client *cluster_client(struct cluster *cluster, const char *name)
{
    for (struct client *client = cluster->clients; client != NULL; client = client->next) {
        if (strcmp(client->name, name) == 0)
            return client;
    }
    struct client *client = sim_alloc_zero(1, sizeof(*client));
    size_t size = strlen(name) + 1;
    client->name = sim_alloc(size);
    memcpy(client->name, name, size);
    client->cluster = cluster;
    client->number = ++cluster->client_count;
    client->pipeline = 1;
    client->next = cluster->clients;
    cluster->clients = client;
    return client;
}

void client_send(struct client *client, const struct client_request *request)
{
    struct asked *queued = asked_copy(request);
    if (client->last != NULL)
        client->last->next = queued;
    else
        client->first = queued;
    client->last = queued;
    send_next(client);
}

void client_pipeline(struct client *client, u32 depth)
{
    ASSERT(depth >= 1);
    client->pipeline = depth;
}

void client_watch(struct client *client, void (*told)(void *context, struct client *client),
                  void *context)
{
    client->told = told;
    client->told_context = context;
}

bool client_is_idle(const struct client *client)
{
    return client->flights == NULL && client->first == NULL;
}

u32 client_queued_count(const struct client *client)
{
    u32 count = 0;
    for (const struct asked *asked = client->first; asked != NULL; asked = asked->next)
        count++;
    return count;
}

bool clients_are_idle(const struct cluster *cluster)
{
    for (const struct client *client = cluster->clients; client != NULL; client = client->next)
        if (!client_is_idle(client))
            return false;
    return true;
}

const struct client_answer *client_answer(const struct client *client)
{
    return &client->answer;
}

static bool is_idle(void *context)
{
    return client_is_idle(context);
}

void cluster_client_wait(struct cluster *cluster, struct client *client)
{
    (void)cluster_run_until(cluster, is_idle, client, TIME_NEVER);
}

/* ---- judgement ---- */

struct history *cluster_history(const struct cluster *cluster)
{
    return &((struct cluster *)(uintptr_t)cluster)->history;
}

/* ---- life ---- */

void clients_init(struct cluster *cluster)
{
    history_init(&cluster->history);
}

void clients_deinit(struct cluster *cluster)
{
    for (u32 i = 0; i < cluster->world.heap_count; i++) {
        if (cluster->world.heap[i].run == call_arrives)
            call_free(cluster->world.heap[i].object);
    }
    for (server_id id = 1; id <= cluster->count; id++)
        close_connections(&cluster->servers[id]);
    while (cluster->clients != NULL) {
        struct client *client = cluster->clients;
        cluster->clients = client->next;
        while (client->first != NULL) {
            struct asked *queued = client->first;
            client->first = queued->next;
            asked_release(queued);
        }
        while (client->flights != NULL) {
            struct flight *flight = client->flights;
            client->flights = flight->next;
            flight_free(flight);
        }
        sim_free(client->name);
        sim_free(client);
    }
    while (cluster->loads != NULL) {
        struct load *load = cluster->loads;
        cluster->loads = load->next;
        sim_free(load);
    }
    history_deinit(&cluster->history);
}
