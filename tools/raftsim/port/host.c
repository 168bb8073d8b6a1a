/* host.c - starts, drains and stops a port in the order of server/library/life.c. See host.h. */
#include "tools/raftsim/port/host.h"

#include "common/clock.h"
#include "common/memory.h"
#include "server/clients/push/message_ring.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/lanes/kv_lane_replies.h"
#include "tools/raftsim/port/app.h"

/* ---- settings ---- */

static bool is_setting(const struct config_key *key)
{
    static const char *const others[] = {"watch-history-bytes", "stop-timeout", "stop-grace",
                                         "requirepass"};
    for (size_t i = 0; key != NULL && i < ARRAY_LENGTH(others); i++) {
        if (strcmp(key->name, others[i]) == 0)
            return true;
    }
    size_t first = offsetof(struct settings_values, clients);
    return key != NULL && key->offset >= first &&
           key->offset < first + sizeof(struct clients_options);
}

/* config_set refuses a setting that has its own syntax and is fixed at the start. */
static enum error_code set_option(struct settings_values *values, const char *key,
                                  const char *value, struct error *error)
{
    const struct config_key *found = config_find(settings_table(), key);
    if (found->type != CONFIG_LINE || (found->flags & CONFIG_RUNTIME) != 0)
        return config_set(settings_table(), values, key, value, false, error);
    char line[CONFIG_LINE_SIZE];
    (void)snprintf(line, sizeof(line), "%s %s", key, value);
    return config_parse_more(settings_table(), values, "option", line, strlen(line), error);
}

static bool check_setting(const char *key, const char *value, enum error_code *code,
                          struct error *error)
{
    if (!is_setting(config_find(settings_table(), key)))
        return false;
    struct settings_values values = {0};
    *code = set_option(&values, key, value, error);
    config_deinit(settings_table(), &values);
    return true;
}

static void load_settings(const struct cluster_config *config, struct settings *settings)
{
    struct error error;
    settings_init(settings);
    for (u32 i = 0; i < config->option_count; i++) {
        const struct cluster_option *option = &config->options[i];
        if (is_setting(config_find(settings_table(), option->key)))
            ASSERT(set_option(&settings->values, option->key, option->value, &error) == ERROR_NONE);
    }
}

static void note_values(struct ports *ports)
{
    struct settings settings;
    load_settings(&ports->cluster->config, &settings);
    ports->values = settings.values;
    settings_deinit(&settings);
}

void host_use_defaults(struct ports *ports)
{
    struct cluster_config *config = &ports->cluster->config;
    u32 kept = 0;
    for (u32 i = 0; i < config->option_count; i++) {
        const char *key = config->options[i].key;
        if (!is_setting(config_find(settings_table(), key)) || strcmp(key, "requirepass") == 0)
            config->options[kept++] = config->options[i];
    }
    config->option_count = kept;
    note_values(ports);
}

/* ---- the cluster ---- */

static void create(struct cluster *cluster)
{
    struct ports *ports = cluster->ports = sim_alloc_zero(1, sizeof(*ports));
    ports->cluster = cluster;
    rng_init(&ports->rng, world_stream(&cluster->world, "ports", 0));
    note_values(ports);
}

static void destroy(struct cluster *cluster)
{
    struct ports *ports = cluster->ports;
    resp_clients_destroy(ports);
    workload_destroy(ports->workload);
    apps_destroy(ports->apps);
    for (struct sim_port *port = ports->newest, *older; port != NULL; port = older) {
        older = port->older;
        port_links_deinit(port);
        sim_free(port->flying);
        sim_free(port->sockets);
        sim_free(port);
    }
    sim_free(ports->sockets);
    sim_free(ports);
}

/* ---- what the server reports ---- */

static struct sim_port *port_of(const struct sim_server *server)
{
    return server->cluster->ports->current[server->id];
}

static void tell_event(void *context, const struct mailraft_event *event)
{
    struct sim_port *port = context;
    if (port->inner.tell != NULL)
        port->inner.tell(port->inner.tell_context, event);
    if (port->clients != NULL)
        clients_tell_event(port->clients, event);
}

/* Sentinel names only a member that has a client address. The result is valid until the next call.
 */
static const struct configuration *with_addresses(struct sim_port *port,
                                                  const struct configuration *configuration)
{
    port->members = *configuration;
    for (u32 i = 0; i < configuration->count; i++)
        (void)snprintf(port->members.members[i].client_address, ADDRESS_SIZE, "sim-%u:6379",
                       configuration->members[i].id);
    return &port->members;
}

static void follow_members(void *context, const struct configuration *configuration)
{
    struct sim_port *port = context;
    port->inner.follow_members(port->inner.follow_context, configuration);
    if (port->clients != NULL)
        clients_follow_members(port->clients, with_addresses(port, configuration));
}

static void note_removed(void *context)
{
    struct sim_port *port = context;
    port->is_removed = true;
    port->inner.removed(port->inner.removed_context);
}

static void tell_stall(void *context)
{
    struct sim_port *port = context;
    port->has_stalled = true;
    clients_wake(port->clients);
}

/* ---- one life ---- */

static void attach(struct sim_server *server, struct machine *machine, struct server_world *world)
{
    struct ports *ports = server->cluster->ports;
    const struct cluster_lanes *lanes = &server->cluster->config.lanes;
    struct sim_port *port = sim_alloc_zero(1, sizeof(*port));
    port->ports = ports;
    port->server = server;
    port->older = ports->newest;
    port->is_up = true;
    port->started_ns = ports_now_ns(ports);
    ports->newest = ports->current[server->id] = port;
    port->settings = memory_alloc(sizeof(*port->settings));
    load_settings(&server->cluster->config, port->settings);
    port->settings->values.server = server->options;
    if (ports->values.watch_history_bytes > 0)
        port->history = kv_history_create(ports->values.watch_history_bytes);
    port->users = kv_users_board_create();
    kv_keep_history(machine, port->history);
    kv_show_users(machine, port->users);
    kv_show_quota(machine, &port->quota);
    port->store.lane_replies =
        kv_lane_replies_create(lanes->is_used ? lanes->reply_bytes : KV_LANE_REPLIES_BYTES);
    port->replayed_messages = message_ring_create_for_replay(&port->store);
    kv_show(machine, &port->store);
    publications_init(&port->publications, UINT32_MAX); /* the events that fill it cannot wait */
    port->inner = *world;
    world->tell = tell_event;
    world->follow_members = follow_members;
    world->removed = note_removed;
    world->tell_context = world->follow_context = world->removed_context = port;
}

static bool open_port(struct sim_server *server)
{
    static const struct watcher_ops watcher_ops = {.stall = tell_stall};
    struct sim_port *port = port_of(server);
    struct server *live = port->live = server->server;
    struct clients_options options;
    settings_clients_options(port->settings, &options);
    options.self = server->id;
    options.configuration =
        with_addresses(port, live->raft.configuration.count > 0 ? &live->raft.configuration
                                                                : &server->initial_members);
    (void)snprintf(options.sentinel.name, sizeof(options.sentinel.name), APP_MASTER_NAME);
    options.sentinel.port = (struct sentinel_port){.number = SIM_SENTINEL_PORT};
    options.listen_address = "127.0.0.1:6379";
    options.history = port->history;
    options.logins.users = port->users;
    options.quota = &port->quota;
    options.store = &port->store;
    options.replayed_messages = port->replayed_messages;
    options.keyspace_from = live->raft.log.last_index;
    options.peers.publish = port_links_publish;
    options.peers.is_congested = port_links_are_congested;
    options.peers.is_connected = port_links_are_connected;
    options.peers.publish_context = options.peers.judge_context = port;
    options.peers.publications = &port->publications;
    options.liveness = &live->liveness;
    options.message_ring_bytes = server->cluster->config.lanes.message_bytes;
    options.is_audited = true;
    port->store.report = &server->report;
    struct error error;
    port->read_account = clients_memory;
    if (clients_create(&options, meter_slot(port), &server->report, &port->clients, &error) ==
            ERROR_NONE &&
        watcher_start(&port->watcher, &live->liveness, &server->report, &watcher_ops, port,
                      &error) == ERROR_NONE)
        return true;
    if (!server->shortages[RESOURCE_THREADS].came)
        PORT_FAIL(port, "action", "server %u cannot open its port: %s", server->id, error.text);
    server->stop_reason = error;
    return false;
}

static void stop_input(struct sim_port *port)
{
    if (port->clients != NULL)
        clients_stop(port->clients);
    port->is_stopping = true;
}

static void run_drain(void *argument)
{
    struct sim_port *port = argument;
    const struct settings_values *values = &port->ports->values;
    const u64 now_ns = clock_monotonic_ns();
    const struct drain_plan plan = {.began_ns = now_ns,
                                    .grace_ns =
                                        u64_min(values->stop_grace, values->stop_timeout / 2),
                                    .deadline_ns = now_ns + values->stop_timeout,
                                    .refuses = port->is_removed};
    port->grace_ends_ns = ports_now_ns(port->ports) + plan.grace_ns;
    port->drain_ends_ns = ports_now_ns(port->ports) + values->stop_timeout;
    port->has_timed_out = !clients_drain(port->clients, plan);
    if (port->ports->workload != NULL)
        deadlines_check_drained(port);
    stop_input(port);
    (void)mail_post(server_slot(port->live), mail_create(MAIL_STOP));
}

static void drain(struct sim_server *server)
{
    struct sim_port *port = port_of(server);
    if (server->server == NULL || port->clients == NULL)
        return;
    port->is_draining = true;
    port->drainer = (struct thread){
        .as.coroutine = coroutine_start(server->process, run_drain, port), .started = true};
}

static void stop(struct sim_server *server)
{
    struct sim_port *port = port_of(server);
    server_fail_waiting(port->live);
    thread_join(&port->drainer);
    watcher_stop(&port->watcher);
    stop_input(port);
}

static void detach(struct sim_server *server)
{
    struct sim_port *port = port_of(server);
    struct clients *clients = port->clients;
    port->clients = NULL;
    if (clients != NULL)
        clients_destroy(clients);
    if (port->socket_count > 0)
        PORT_FAIL(port, "port: closed connections are freed",
                  "server %u has stopped without closing %u sockets", server->id,
                  port->socket_count);
    if (port->history != NULL)
        kv_history_destroy(port->history);
    kv_lane_replies_destroy(port->store.lane_replies);
    message_ring_destroy(port->replayed_messages);
    kv_users_board_destroy(port->users);
    publications_deinit(&port->publications);
    settings_deinit(port->settings);
    memory_free(port->settings);
}

static void down(struct sim_server *server, bool closed)
{
    struct sim_port *port = port_of(server);
    if (port == NULL)
        return;
    port->is_up = false;
    port->clients = NULL;
    sim_sockets_drop(port, closed);
}

static void applied(struct cluster *cluster, u64 index, const u8 *command, size_t size,
                    const struct buffer *reply)
{
    witness_port_applied(cluster, index, command, size, reply);
    if (cluster->ports->apps != NULL)
        resends_note_applied(cluster->ports->apps, command, size, reply);
}

const struct port_ops port_ops = {.check_setting = check_setting,
                                  .create = create,
                                  .destroy = destroy,
                                  .attach = attach,
                                  .open = open_port,
                                  .stop = stop,
                                  .detach = detach,
                                  .drain = drain,
                                  .down = down,
                                  .applied = applied,
                                  .passed_on = resends_note_passed_on,
                                  .faults_changed = conditions_note_faults,
                                  .act = script_client_act,
                                  .look = script_client_look};
