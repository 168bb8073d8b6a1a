/* app.c - what a client library does with its data connection. See app.h. */
#include "tools/raftsim/port/app.h"

#include "tools/raftsim/port/workload.h"

enum { BUFFER_BYTES = 16 * 1024, POP_TIMEOUT_S = 1, ANSWER_TIMEOUT_S = 2 };

#define REDIAL_NS (50 * NS_PER_MS)
/* A stopping server may take a pipeline that pauses for this long for complete. */
#define PIPELINE_PAUSE_NS (50 * NS_PER_MS)

static u64 draw(struct app *app, u64 low, u64 high)
{
    return rng_range(&app->apps->rng, low, high);
}

/* ---- calls ---- */

static void begin_call(struct app *app)
{
    struct app_call *call = &app->call;
    *call = (struct app_call){.first = call->first, .count = 1};
    if (app->kind >= APP_WATCHER) {
        call->count = transactions_call_size(app);
    } else if (app->wants_upload) { /* a few pause, or outlast stop-timeout */
        u64 length_ms = draw(app, 1000, draw(app, 0, 7) == 0 ? 8000 : 4000);
        call->gap_ns = draw(app, 25, draw(app, 0, 7) == 0 ? 120 : 44) * NS_PER_MS;
        call->count = (u32)(length_ms * NS_PER_MS / call->gap_ns);
    } else if (app->kind == APP_WRITER && draw(app, 0, 3) == 0) {
        call->count = (u32)draw(app, 2, 5);
        /* A Sentinel client drops a pipeline that is blocked, whatever its server does. */
        call->awaits_answer = app->route != ROUTE_SENTINEL && draw(app, 0, 2) == 0;
    }
    app->wants_upload = false;
}

static void end_call(struct app *app)
{
    u64 now_ns = apps_now_ns(app->apps);
    u64 pause_ms_max = now_ns < app->apps->rush_until_ns ? 5 : app->kind == APP_WORKER ? 900 : 600;
    if (!app->call.has_failed)
        app->succeeded_ns = now_ns;
    app->next_ns = now_ns + (app->kind >= APP_WATCHER ? transactions_end_call(app)
                                                      : draw(app, 1, pause_ms_max * NS_PER_MS));
    app->call = (struct app_call){.first = app->call.first + app->call.count};
}

/* A pop's token is a second key, which never exists. */
static void send_copy(struct app *app)
{
    struct apps *apps = app->apps;
    struct app_call *call = &app->call;
    struct copy *copy = sim_alloc(sizeof(*copy));
    *copy = (struct copy){.connection = app->connection,
                          .id = ++apps->copy_count,
                          .command = call->first + call->sent,
                          .sent_ns = apps_now_ns(apps),
                          .has_pause = call->gap_ns >= PIPELINE_PAUSE_NS};
    apps->copies = sim_grow(apps->copies, &apps->copy_capacity, copy->id, sizeof(copy));
    app->copies = sim_grow(app->copies, &app->copy_capacity, call->sent, sizeof(copy));
    apps->copies[copy->id] = app->copies[call->sent++] = copy;
    struct resp_client *client = &app->connection->client;
    if (app->kind >= APP_WATCHER)
        transactions_write(app, copy, &client->unsent);
    else if (call->awaits_answer && call->sent == 2)
        buffer_append_format(&client->unsent, "BLPOP answers %d\r\n", ANSWER_TIMEOUT_S);
    else if (app->kind == APP_WORKER)
        buffer_append_format(&client->unsent, "BLPOP jobs ~@%08x@ %d\r\n", copy->id, POP_TIMEOUT_S);
    else
        buffer_append_format(&client->unsent, "%s ~@%08x@\r\n",
                             call->count == 1 ? "RPUSH jobs" : "SET piped", copy->id);
    app->progress_ns = copy->sent_ns;
    resp_client_wake(client, 0);
}

static void send_due(struct app *app)
{
    struct app_call *call = &app->call;
    u64 now_ns = apps_now_ns(app->apps);
    if (call->count == 0 && now_ns >= app->next_ns)
        begin_call(app);
    while (call->sent < call->count && now_ns >= app->next_ns) {
        send_copy(app);
        app->next_ns = now_ns + call->gap_ns;
    }
    if (call->count == 0 || call->sent < call->count)
        app_wake(app, app->next_ns);
}

static void take_reply(struct resp_client *client, struct resp_cursor reply)
{
    struct app_connection *connection = CONTAINER_OF(client, struct app_connection, client);
    struct app *app = connection->app;
    struct app_call *call = &app->call;
    struct resp_value head = resp_next(&reply);
    app->progress_ns = apps_now_ns(app->apps);
    if (!connection->is_ready) {
        connection->is_ready = head.type != '-';
        client->ending = connection->is_ready ? ENDING_NONE : ENDING_CLOSE;
        resp_client_wake(client, 0);
        return;
    }
    if (call->answered == call->sent) {
        PORT_FAIL(client->socket.port, "port: one reply per command",
                  "application %u got a reply that no command awaits", app->number);
        return;
    }
    struct copy *copy = app->copies[call->answered++];
    bool is_empty = app->kind == APP_WORKER && head.is_null;
    copy->reply = is_empty                        ? COPY_REFUSED
                  : head.type != '-'              ? COPY_SUCCEEDED
                  : resp_begins(&head, "TIMEOUT") ? COPY_TIMED_OUT
                                                  : COPY_REFUSED;
    call->has_failed |= head.type == '-';
    resends_note_end(copy);
    if (call->answered == call->count)
        end_call(app);
}

/* ---- connections ---- */

void app_part(struct app *app, enum app_parting parting)
{
    struct app_connection *connection = app->connection;
    struct app_call *call = &app->call;
    u64 now_ns = apps_now_ns(app->apps);
    connection->parting = parting;
    connection->parted_ns = now_ns;
    resends_note_parting(connection);
    bool is_cut = parting == PARTING_NO_ANSWER || parting == PARTING_UNREADY;
    resp_client_close(&connection->client, is_cut && draw(app, 0, 1) == 0);
    for (u32 i = call->answered; i < call->sent; i++)
        resends_note_end(app->copies[i]);
    app->apps->tally.resent += call->sent > 0;
    *call = (struct app_call){
        .first = call->first, .count = call->count, .awaits_answer = call->awaits_answer};
    app->connection = NULL;
    app->master = SERVER_NONE;
    app->dials_from_ns = now_ns + draw(app, 1, REDIAL_NS);
    app_wake(app, 0);
}

static void moved(struct resp_client *client)
{
    struct app_connection *connection = CONTAINER_OF(client, struct app_connection, client);
    if (connection->parting != PARTING_NONE)
        return;
    if (client->is_closed)
        app_part(connection->app, PARTING_CLOSED);
    else
        app_wake(connection->app, 0);
}

static void destroy(struct resp_client *client)
{
    sim_free(CONTAINER_OF(client, struct app_connection, client));
}

bool app_connect(struct app *app, struct resp_client *client, const struct resp_client_ops *ops,
                 server_id server)
{
    struct ports *ports = app->apps->ports;
    if (server == SERVER_NONE || apps_now_ns(app->apps) < app->severed_until_ns ||
        !resp_client_connect(client, ops, ports->current[server], BUFFER_BYTES, app->latency_ns))
        return false;
    buffer_append_string(&client->unsent, ports->workload->has_password
                                              ? "HELLO 3 AUTH default " PORT_PASSWORD "\r\n"
                                              : "HELLO 3\r\n");
    resp_client_wake(client, 0);
    return true;
}

static void dial(struct app *app)
{
    static const struct resp_client_ops ops = {take_reply, moved, destroy};
    struct apps *apps = app->apps;
    server_id server = app->route == ROUTE_SENTINEL ? app->master
                       : app->route == ROUTE_BALANCER
                           ? balancer_choose(apps)
                           : cluster_pick(&apps->rng, apps->ports->cluster->members.all);
    struct app_connection *connection = sim_alloc_zero(1, sizeof(*connection));
    connection->app = app;
    app->progress_ns = apps_now_ns(apps);
    if (app_connect(app, &connection->client, &ops, server)) {
        app->connection = connection;
        return;
    }
    sim_free(connection);
    app->master = SERVER_NONE;
    app->dials_from_ns = apps_now_ns(apps) + REDIAL_NS;
}

void app_sever(struct app *app, u64 until_ns)
{
    app->severed_until_ns = until_ns;
    if (app->connection != NULL)
        app->connection->client.socket.severed_until_ns = until_ns;
    if (app->sentinel != NULL)
        app->sentinel->client.socket.severed_until_ns = until_ns;
}

/* TIME_NEVER: it awaits no reply, or has no timeout. */
static u64 deadline_ns(const struct app *app)
{
    if (!app->connection->is_ready)
        return app->progress_ns + APP_TIMEOUT_NS;
    if (app->timeout_ns == 0 || app->call.answered == app->call.sent)
        return TIME_NEVER;
    return app->progress_ns + app->timeout_ns +
           (app->kind == APP_WORKER ? POP_TIMEOUT_S * NS_PER_S : 0);
}

static void act(void *object, u64 unused)
{
    (void)unused;
    struct app *app = object;
    u64 now_ns = apps_now_ns(app->apps);
    if (app->timer_ns != now_ns) /* an earlier event has replaced this one */
        return;
    app->timer_ns = 0;
    if (app->apps->is_finished)
        return;
    if (app->connection != NULL && now_ns >= deadline_ns(app))
        app_part(app, PARTING_TIMEOUT);
    if (app->connection == NULL && now_ns >= app->dials_from_ns)
        dial(app);
    if (app->route == ROUTE_SENTINEL)
        sentinel_client_work(app);
    if (app->connection != NULL && app->connection->is_ready)
        send_due(app);
    app_wake(app, app->connection != NULL ? deadline_ns(app) : app->dials_from_ns);
}

void app_wake(struct app *app, u64 time_ns)
{
    time_ns = u64_max(time_ns, apps_now_ns(app->apps) + 1);
    if (time_ns == TIME_NEVER || (app->timer_ns != 0 && app->timer_ns <= time_ns))
        return;
    app->timer_ns = time_ns;
    world_at(&app->apps->ports->cluster->world, time_ns, act, app, 0);
}

/* ---- all applications ---- */

struct apps *apps_start(struct ports *ports)
{
    struct apps *apps = ports->apps = sim_alloc_zero(1, sizeof(*apps));
    apps->ports = ports;
    apps->incident = "the start";
    rng_init(&apps->rng, world_stream(&ports->cluster->world, "applications", 0));
    balancer_start(apps);
    for (u32 i = 0; i < APP_COUNT; i++) {
        struct app *app = &apps->all[i];
        bool is_plain = i < APP_COUNT - 4; /* go-redis, the Sentinel client, forgets no WATCH */
        *app = (struct app){.apps = apps,
                            .number = i + 1,
                            .route = (enum app_route)(i % (is_plain ? ROUTES : ROUTE_SENTINEL)),
                            .kind = is_plain    ? (i % 2 == 0 ? APP_WORKER : APP_WRITER)
                                    : i % 4 < 2 ? APP_WATCHER
                                                : APP_STEPPER,
                            .call.first = 1};
        app->timeout_ns = draw(app, 0, 2) == 0 ? 0 : APP_TIMEOUT_NS;
        app->latency_ns = draw(app, 50, draw(app, 0, 3) == 0 ? 10000 : 300) * NS_PER_US;
        app_wake(app, 0);
    }
    return apps;
}

void apps_destroy(struct apps *apps)
{
    if (apps == NULL)
        return;
    for (u32 id = 1; id <= apps->copy_count; id++)
        sim_free(apps->copies[id]);
    for (u32 i = 0; i < APP_COUNT; i++) {
        sim_free(apps->all[i].copies);
        sim_free(apps->all[i].executed);
    }
    sim_free(apps->copies);
    sim_free(apps);
}
