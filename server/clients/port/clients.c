/* clients.c - opens and ends the port. See clients.h and port.h. */
#include "server/clients/clients.h"

#include <errno.h>
#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/seed.h"
#include "common/text.h"
#include "server/clients/commands/client_ids.h"
#include "server/clients/commands/commands.h"
#include "server/clients/commands/fan_out.h"
#include "server/clients/port/admission.h"
#include "server/clients/requests/login.h"
#include "server/clients/requests/master_switch.h"
#include "server/clients/requests/peer_health.h"
#include "server/clients/requests/publishing.h"

/* ---- settings ---- */

/* The port only displays addresses, and an old log may hold control characters in them. */
static void copy_members(struct configuration *to, const struct configuration *from,
                         const struct announced_addresses *announced)
{
    *to = *from;
    for (u32 i = 0; i < announced->count; i++) {
        int position = configuration_position(to, announced->id[i]);
        if (position >= 0)
            memcpy(to->members[position].client_address, announced->address[i], ADDRESS_SIZE);
    }
    for (u32 i = 0; i < to->count; i++) {
        text_mask_controls(to->members[i].peer_address);
        text_mask_controls(to->members[i].client_address);
    }
}

void clients_follow_members(struct clients *clients, const struct configuration *configuration)
{
    mutex_lock(&clients->shared.lock);
    copy_members(&clients->shared.newest, configuration, &clients->options.announced);
    clients->shared.members_changed = true;
    mutex_unlock(&clients->shared.lock);
    clients_wake(clients);
}

void clients_bound_memory(struct clients *clients, u64 bytes_max)
{
    atomic_store_explicit(&clients->account.memory_max, bytes_max, memory_order_relaxed);
    clients_wake(clients);
}

void clients_set_budgets(struct clients *clients, const struct budget_settings *settings)
{
    mutex_lock(&clients->shared.lock);
    clients->shared.budgets = *settings;
    atomic_store(&clients->shared.budgets_changed, true);
    mutex_unlock(&clients->shared.lock);
}

static void store_tunables(struct clients *clients, const struct clients_options *options)
{
    clients->tunables.connections_max = options->connections_max;
    clients->tunables.tracked_keys_max = options->tracked_keys_max;
    clients->tunables.idle_timeout_s = options->idle_timeout_s;
    clients->tunables.leader_wait_ns = options->leader_wait_ns;
    clients->tunables.election_ns = options->election_ns;
    clients->tunables.sheds_clients = options->sheds_clients;
    clients->tunables.reads_locally = options->readonly_reads == READONLY_LOCAL;
    clients->flow.period_ns = options->window_period_ns;
}

void clients_tune(struct clients *clients, const struct clients_options *options)
{
    store_tunables(clients, options);
    clients_wake(clients);
}

const char *clients_listening(const struct clients *clients)
{
    return clients->port->listeners.names;
}

void clients_count(const struct clients *clients, u32 *connections, u32 *connections_max)
{
    *connections = clients->account.connections;
    *connections_max = clients->connection_limit;
}

u64 clients_memory(const struct clients *clients)
{
    return clients->account.memory;
}

void clients_bound_slow_log(struct clients *clients, const struct slow_log_bounds *bounds)
{
    slow_log_bound(&clients->slow_log, bounds);
}

void clients_set_tls(struct clients *clients, enum tls_mode mode)
{
    tls_set_role(clients->options.secure.tls, TLS_ROLE_CLIENTS, mode != TLS_OFF);
    atomic_store(&clients->port->tls_mode, clients->options.secure.tls != NULL ? mode : TLS_OFF);
}

/* ---- opening ---- */

static enum error_code open_listener(struct clients *clients, struct error *error)
{
    const char *address = clients->options.listen_address;
    if (sockets_listen(&clients->port->listeners, address, error) != ERROR_NONE)
        return error_add(error, "client port");
    clients->tcp_port = sockets_listening_port(&clients->port->listeners);
    const struct sentinel_port *wanted = &clients->options.sentinel.port;
    if (wanted->number == 0)
        return ERROR_NONE;
    u32 port = wanted->number + (wanted->is_offset ? clients->tcp_port : 0U);
    if (port > UINT16_MAX)
        return error_set(
            error, ERROR_CONFIG,
            "sentinel-port +%u with client port %u exceeds 65535: use a smaller offset",
            wanted->number, clients->tcp_port);
    clients->sentinel_port = (u16)port;
    char sentinel[ADDRESS_SIZE + 16];
    const char *colon = strrchr(address, ':');
    (void)snprintf(sentinel, sizeof(sentinel), "%.*s:%u",
                   colon != NULL ? (int)(colon - address) : 0, address, port);
    if (sockets_listen(&clients->port->sentinel_listeners, sentinel, error) != ERROR_NONE)
        return error_add(error, "sentinel-port");
    REPORT(clients->report, REPORT_INFO, "clients", "listening for Sentinel clients at %s",
           sentinel);
    return ERROR_NONE;
}

static enum error_code open_epoll(struct clients *clients, struct error *error)
{
    struct poller *poller = &clients->poller;
    if (!poller_open(poller) || (clients->port->spare_fd = poller_spare(poller)) < 0 ||
        !poller_add(poller, clients->port->listeners.set, EPOLLIN, clients) ||
        (clients->port->sentinel_listeners.set >= 0 &&
         !poller_add(poller, clients->port->sentinel_listeners.set, EPOLLIN, clients)))
        return error_set_errno(error, ERROR_SYSTEM, errno, "client port: epoll");
    clients->port->listening = true;
    return ERROR_NONE;
}

static u32 replicated_notify(const struct clients *clients)
{
    return clients->options.store != NULL ? clients->options.store->notify : 0;
}

static void select_keyspace(struct clients *clients, u64 revision)
{
    struct keyspace *keyspace = &clients->feeds.keyspace;
    u32 notify = replicated_notify(clients);
    if (keyspace->history != NULL)
        keyspace_select(keyspace, notify != 0 ? notify % KV_NOTIFY_IS_SET : keyspace->configured,
                        revision);
}

static void init_push(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    clients->feeds.push = (struct push){.account = &clients->account, .report = clients->report};
    clients->feeds.pubsub = (struct pubsub){.push = &clients->feeds.push,
                                            .self = options->self,
                                            .may_deliver = login_has_caught_up,
                                            .may_receive = login_may_receive,
                                            .take_control = control_take,
                                            .clients = clients,
                                            .send = options->peers.publish,
                                            .is_congested = options->peers.is_congested,
                                            .send_context = options->peers.publish_context,
                                            .incoming = options->peers.publications};
    subscribers_init(&clients->feeds.pubsub.subscribers);
    lane_subscribers_init(&clients->feeds.pubsub.lanes, &clients->feeds.push,
                          &clients->feeds.pubsub.subscribers);
    if (options->message_ring_bytes != 0)
        clients->feeds.pubsub.lanes.ring.bytes_max = options->message_ring_bytes;
    receipts_init(&clients->feeds.pubsub.receipts, seed_draw());
    clients->feeds.sentinel_pubsub = (struct pubsub){
        .push = &clients->feeds.push, .may_deliver = login_has_caught_up, .clients = clients};
    subscribers_init(&clients->feeds.sentinel_pubsub.subscribers);
    census_init(&clients->feeds.census, &clients->feeds.pubsub, options->self, options->mode);
    fan_out_init(clients, client_run_for_peer);
    clients->feeds.keyspace =
        (struct keyspace){.history = options->history, .pubsub = &clients->feeds.pubsub};
    clients->feeds.keyspace.configured = options->keyspace_classes;
    select_keyspace(clients, options->keyspace_from);
    clients->feeds.watches = (struct watches){.history = options->history,
                                              .push = &clients->feeds.push,
                                              .read_state = watch_read_state,
                                              .clients = clients};
    tracking_init(&clients->feeds.tracking, options->history, &clients->feeds.push);
    clients->feeds.watched_keys.history = options->history;
    raft_events_init(&clients->feeds.events, &clients->feeds.push, options->self);
    waiters_init(&clients->feeds.waiters);
}

static struct clients *make_clients(const struct clients_options *options, struct mail_slot *slot,
                                    struct report *report)
{
    struct clients *clients = memory_alloc_zero(1, sizeof(*clients));
    clients->port = memory_alloc_zero(1, sizeof(*clients->port));
    clients->sink.ops = &clients_sink_ops;
    clients->options = *options;
    copy_members(&clients->configuration, options->configuration, &options->announced);
    clients->shared.newest = clients->configuration;
    clients->options.configuration = &clients->configuration;
    clients->account.output_max = options->output_bytes_max;
    clients->account.memory_max = options->memory_bytes_max;
    clients->account.is_audited = options->is_audited;
    flow_init(&clients->flow, &clients->account, options->window_bytes_max);
    clients->limits.arguments_max = options->arguments_max;
    clients->limits.bytes_max = u64_min(options->input_bytes_max, UINT32_MAX);
    access_init(&clients->access, &options->logins.password, &options->logins.rescue);
    atomic_init(&clients->users.is_protected, options->logins.is_protected);
    clients->slot = slot;
    clients->report = report;
    clients->started_ns = clock_monotonic_ns();
    clients->service = service_initial(clients->started_ns);
    if (options->peers.publish != NULL) /* there can be other servers */
        clients->port->last_id = client_id_first(options->self, clock_wall_ns() / NS_PER_MS);
    clients_set_tls(clients, options->secure.mode);
    store_tunables(clients, options);
    clients->port->sentinel_listeners.set = -1;
    clients->poller.set = clients->poller.wake = clients->port->listeners.set =
        clients->port->spare_fd = -1;
    mutex_init(&clients->shared.lock);
    condition_init(&clients->shared.changed);
    buffer_init(&clients->reply);
    init_push(clients);
    command_times_init(&clients->times);
    command_table_name(&clients->times);
    acl_log_init(&clients->acl_log);
    slow_log_init(&clients->slow_log, &options->slow_log);
    hosts_init(&clients->port->hosts, options->host_connections_max);
    clients->port->scratch = memory_alloc(SCRATCH_SIZE);
    return clients;
}

/* ---- notifications from other threads ---- */

static void follow_keyspace(void *context, u64 revision)
{
    select_keyspace(context, revision);
    clients_wake(context);
}

bool clients_format_replicated_keyspace(const struct clients *clients, struct buffer *to)
{
    u32 notify = replicated_notify(clients);
    keyspace_classes_format(notify % KV_NOTIFY_IS_SET, to);
    return notify != 0;
}

/* Thread: the server's. */
static void follow_notify(void *context, u64 revision)
{
    struct clients *clients = context;
    struct buffer letters = {0};
    buffer_append_string(&letters, "'");
    if (clients_format_replicated_keyspace(clients, &letters))
        REPORT(clients->report, REPORT_INFO, "clients",
               "notify-keyspace-events is %.*s' event=setting", (int)letters.size,
               (const char *)letters.data);
    buffer_deinit(&letters);
    follow_keyspace(clients, revision);
}

void clients_tell_keyspace(struct clients *clients, u32 classes)
{
    struct keyspace *keyspace = &clients->feeds.keyspace;
    if (keyspace->history == NULL)
        return;
    keyspace->configured = classes;
    follow_keyspace(clients, kv_history_through(keyspace->history));
}

void clients_tell_event(struct clients *clients, const struct mailraft_event *event)
{
    bool wake = sentinel_note_event(&clients->sentinel, event);
    wake |= publishing_note_event(clients, event);
    if (raft_events_put(&clients->feeds.events, event) || wake)
        clients_wake(clients);
}

static void note_publication(void *context)
{
    struct clients *clients = context;
    atomic_store_explicit(&clients->feeds.pubsub.has_incoming, true, memory_order_release);
    clients_wake(clients);
}

static void note_key_ready(void *context, u8 database, const struct kv_argument *key,
                           enum kv_type type, bool filled)
{
    struct clients *clients = context;
    if (waiters_signal(&clients->feeds.waiters, database, key, type, filled))
        clients_wake(clients);
}

static void observe_publication(void *context, const struct publication *publication)
{
    struct clients *clients = context;
    pubsub_observe(&clients->feeds.pubsub, publication);
}

static void publish_applied(void *context, const struct kv_message *message)
{
    publishing_note_applied(context, message);
}

static void replace_messages(void *context, const struct kv_messages *messages)
{
    struct clients *clients = context;
    message_ring_restart(&clients->feeds.pubsub.lanes.ring, messages);
}

static void note_applied(void *context, u64 index)
{
    struct clients *clients = context;
    if (pubsub_note_applied(&clients->feeds.pubsub, index))
        clients_wake(clients);
}

static void note_skipped_entries(void *context)
{
    struct clients *clients = context;
    publications_put(clients->feeds.pubsub.incoming, publication_create_gap(clock_monotonic_ns()));
}

static void note_script(void *context, const struct kv_argument *sha,
                        const struct kv_argument *source)
{
    struct clients *clients = context;
    counting_scripts_note(&clients->feeds.audience.scripts, sha, source);
}

static void log_script(void *context, u32 level, const struct kv_argument *message)
{
    static const enum report_level levels[] = {REPORT_DEBUG, REPORT_DEBUG, REPORT_INFO,
                                               REPORT_WARN};
    struct clients *clients = context;
    REPORT_LIMITED(clients->report, &clients->lines.script, levels[level], "script", "%.*s",
                   (int)u64_min(message->size, KIB), (const char *)message->data);
}

static void log_script_denial(void *context, const struct kv_argument *user, const char *reason,
                              const struct kv_argument *object)
{
    struct clients *clients = context;
    acl_log_add(&clients->acl_log, (struct acl_denial){reason, "lua", *object, *user, {0}});
}

static void free_clients(struct clients *clients)
{
    port_close_listeners(clients);
    sockets_close(clients->port->spare_fd);
    poller_close(&clients->poller);
    if (clients->port->parser != NULL) {
        resp_parser_deinit(clients->port->parser);
        memory_free(clients->port->parser);
    }
    command_block_close(&clients->batch.block); /* of deferred reads that were refused */
    chunk_deinit(&clients->batch.reads);
    chunk_deinit(&clients->batch.writes);
    access_deinit(&clients->access);
    buffer_deinit(&clients->reply);
    publishing_deinit(clients);
    feeds_deinit(&clients->feeds);
    ASSERT(clients->account.memory == 0);
    error_counts_deinit(&clients->account.errors);
    hosts_deinit(&clients->port->hosts);
    acl_log_deinit(&clients->acl_log);
    slow_log_deinit(&clients->slow_log);
    command_times_deinit(&clients->times);
    memory_free(clients->port->scratch);
    memory_free(clients->port->gateways.scratch);
    condition_deinit(&clients->shared.changed);
    mutex_deinit(&clients->shared.lock);
    memory_free(clients->port);
    memory_free(clients);
}

enum error_code clients_create(const struct clients_options *options, struct mail_slot *slot,
                               struct report *report, struct clients **result, struct error *error)
{
    struct clients *clients = make_clients(options, slot, report);
    admission_follow_limit(clients);
    enum error_code code = open_listener(clients, error);
    if (code == ERROR_NONE)
        code = open_epoll(clients, error);
    if (code == ERROR_NONE)
        code = thread_start(&clients->port->thread, "clients", port_run, clients, error);
    if (code != ERROR_NONE) {
        free_clients(clients);
        return code;
    }
    if (options->peers.publications != NULL) {
        publications_observe(options->peers.publications, observe_publication);
        publications_serve(options->peers.publications, note_publication, clients,
                           &clients->feeds.pubsub.has_subscribers);
    }
    if (options->history != NULL)
        kv_history_serve(options->history, clients_wake, clients);
    if (options->logins.users != NULL)
        kv_users_board_serve(options->logins.users, clients_wake, clients);
    if (options->store != NULL) { /* the server thread has not started yet */
        options->store->publish = publish_applied;
        options->store->messages_replaced = replace_messages;
        if (options->replayed_messages != NULL)
            message_ring_take(&clients->feeds.pubsub.lanes.ring, options->replayed_messages);
        else
            options->store->message_count = 0;
        options->store->applied = note_applied;
        options->store->skipped = note_skipped_entries;
        options->store->notify_changed = follow_notify;
        options->store->ready = note_key_ready;
        options->store->script = note_script;
        options->store->log = log_script;
        options->store->denied = log_script_denial;
        options->store->context = clients;
        options->store->replayed_index = options->keyspace_from;
    }
    REPORT(report, REPORT_INFO, "clients", "listening for clients at %s (%s)",
           options->listen_address, clients->port->listeners.names);
    *result = clients;
    return ERROR_NONE;
}

void clients_protect(struct clients *clients, bool is_protected)
{
    atomic_store_explicit(&clients->users.is_protected, is_protected, memory_order_relaxed);
}

u16 clients_port(const struct clients *clients)
{
    return clients->tcp_port;
}

/* ---- the end ---- */

bool clients_drain(struct clients *clients, struct drain_plan plan)
{
    mutex_lock(&clients->shared.lock);
    clients->shared.drain_asked = true;
    clients->shared.drain_plan = plan;
    mutex_unlock(&clients->shared.lock);
    clients_wake(clients);
    mutex_lock(&clients->shared.lock);
    while (!clients->shared.drained &&
           condition_wait_until(&clients->shared.changed, &clients->shared.lock, plan.deadline_ns))
        continue;
    bool drained = clients->shared.drained;
    mutex_unlock(&clients->shared.lock);
    return drained;
}

void clients_stop(struct clients *clients)
{
    mutex_lock(&clients->shared.lock);
    clients->shared.stop_asked = true;
    mutex_unlock(&clients->shared.lock);
    clients_wake(clients);
    mutex_lock(&clients->shared.lock);
    while (!clients->shared.input_stopped)
        condition_wait(&clients->shared.changed, &clients->shared.lock);
    mutex_unlock(&clients->shared.lock);
}

void clients_destroy(struct clients *clients)
{
    clients_stop(clients);
    if (clients->options.peers.publications != NULL)
        publications_serve(clients->options.peers.publications, NULL, NULL, NULL);
    if (clients->options.history != NULL)
        kv_history_serve(clients->options.history, NULL, NULL);
    if (clients->options.logins.users != NULL)
        kv_users_board_serve(clients->options.logins.users, NULL, NULL);
    clients_flush(clients);
    mutex_lock(&clients->shared.lock);
    clients->shared.end_asked = true;
    mutex_unlock(&clients->shared.lock);
    clients_wake(clients);
    thread_join(&clients->port->thread);
    ASSERT(clients->connection_count == 0);
    free_clients(clients);
}
