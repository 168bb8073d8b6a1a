/* balancer.c - HAProxy as `raftctl deploy` configures it.
 *
 * It checks each server twice a second. After four failures it cuts that server's connections, and
 * after two successes it sends new ones again. */
#include "server/status/health.h"
#include "tools/raftsim/port/app.h"

enum { FALL = 4, RISE = 2 };

#define INTERVAL_NS (500 * NS_PER_MS)

enum check_result { CHECK_READY, CHECK_DRAINING, CHECK_UNREADY, CHECK_NO_ANSWER };

static void cut_connections(struct apps *apps, server_id id, enum app_parting parting)
{
    for (struct app *app = apps->all; app < apps->all + APP_COUNT; app++) {
        if (app->route == ROUTE_BALANCER && app_server(app) == id)
            app_part(app, parting);
    }
}

static void take_result(void *object, u64 result)
{
    struct backend *backend = object;
    bool passes = result == CHECK_READY || (result == CHECK_DRAINING && !backend->is_down);
    if (passes)
        backend->is_draining = result == CHECK_DRAINING;
    backend->streak = passes == backend->is_down ? backend->streak + 1 : 0;
    backend->is_silent = backend->streak > 0 && (backend->is_silent || result == CHECK_NO_ANSWER);
    if (backend->streak < (backend->is_down ? RISE : FALL))
        return;
    backend->is_down = !backend->is_down;
    backend->streak = 0;
    if (backend->is_down)
        cut_connections(backend->apps, (server_id)(backend - backend->apps->backends),
                        backend->is_silent ? PARTING_NO_ANSWER : PARTING_UNREADY);
}

/* ---- the server's side of a check, on its thread ---- */

static enum check_result answer_of(const struct sim_port *port, const struct server_status *status)
{
    struct health health;
    health_judge(status, &(const struct health_world){0}, &health);
    const struct balancer_check check = {
        .is_ready = health.ready, .is_stopping = port->server->asked_to_stop, .can_drain = true};
    enum balancer_advice advice = clients_advise_balancer(port->clients, check);
    return advice == BALANCER_OPEN    ? CHECK_READY
           : advice == BALANCER_DRAIN ? CHECK_DRAINING
                                      : CHECK_UNREADY;
}

static void tell_status(struct command_sink *sink, struct command *command,
                        const struct server_status *status)
{
    struct backend *backend = CONTAINER_OF(sink, struct backend, sink);
    struct world *world = world_current();
    if (command->slot == backend->check) {
        backend->check = 0;
        world_at(world, world->now_ns, take_result, backend, answer_of(sim_port_running(), status));
    }
    command_destroy(command);
}

/* The check times out. */
static void refuse(struct command_sink *sink, struct command *command, const u8 *value, size_t size)
{
    (void)sink, (void)value, (void)size;
    command_destroy(command);
}

static void flush(struct command_sink *sink)
{
    (void)sink;
}

/* ---- checks ---- */

static void ask(struct backend *backend, struct sim_server *server)
{
    struct process *before;
    struct mail *mail = sim_mail_begin(server, MAIL_COMMANDS, &before);
    struct command *command = command_create(COMMAND_STATUS, (struct span){0}, &backend->sink);
    command->slot = backend->check;
    command->arrived_ns = skewed_clock_local_ns(&server->clock, apps_now_ns(backend->apps));
    command_list_put(&mail->as.commands, command);
    (void)sim_mail_post(server, mail, SERVER_NONE, before);
}

static void check(void *object, u64 id)
{
    struct backend *backend = object;
    struct apps *apps = backend->apps;
    const struct sim_port *port = apps->ports->current[id];
    if (apps->is_finished)
        return;
    if (backend->check != 0)
        take_result(backend, CHECK_NO_ANSWER);
    bool is_listening = port != NULL && port->clients != NULL && !port->is_stopping;
    backend->check = is_listening ? ++apps->checks : 0;
    if (is_listening)
        ask(backend, port->server);
    else
        take_result(backend, CHECK_NO_ANSWER);
    world_at(&apps->ports->cluster->world, apps_now_ns(apps) + INTERVAL_NS, check, backend, id);
}

void balancer_start(struct apps *apps)
{
    static const struct command_sink_ops ops = {
        .answer = refuse, .tell_status = tell_status, .flush = flush};
    struct cluster *cluster = apps->ports->cluster;
    for (cluster_set rest = cluster->members.all; rest != 0; rest &= rest - 1) {
        server_id id = cluster_set_first(rest);
        apps->backends[id] = (struct backend){.apps = apps, .sink.ops = &ops};
        world_at(&cluster->world, apps_now_ns(apps) + rng_range(&apps->rng, 1, INTERVAL_NS), check,
                 &apps->backends[id], id);
    }
}

server_id balancer_choose(struct apps *apps)
{
    cluster_set up = 0;
    for (server_id id = 1; id <= apps->ports->cluster->count; id++) {
        const struct backend *backend = &apps->backends[id];
        if (backend->apps != NULL && !backend->is_down && !backend->is_draining)
            up |= cluster_set_of(id);
    }
    return up != 0 ? cluster_pick(&apps->rng, up) : SERVER_NONE;
}
