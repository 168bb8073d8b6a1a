/* life.c - a server comes, runs, and goes. See mailraft.h.
 *
 * What runs is a thread for the server, those of its ports, and a watcher. Whoever starts or stops
 * it has the phase for itself; whoever posts mail meanwhile holds the server for that moment
 * (server_hold), and an end waits for them. */
#include <inttypes.h>
#include <stdio.h>

#include "common/address.h"
#include "common/clock.h"
#include "common/credentials.h"
#include "common/memory.h"
#include "common/memory_limit.h"
#include "common/rng.h"
#include "common/signal_guard.h"
#include "common/value.h"
#include "server/clients/push/message_ring.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv_history.h"
#include "server/kv/lanes/kv_lane_replies.h"
#include "server/kv/lua/script.h"
#include "server/library/announce.h"
#include "server/library/directory.h"
#include "server/library/inside.h"
#include "server/library/local.h"
#include "server/library/misuse.h"
#include "server/library/opening.h"
#include "server/replica/stored_state.h"
#include "server/settings/rewrite.h"
#include "server/storage/data_files.h"

enum {
    PUBLICATIONS_BYTES = 16 * 1024 * 1024 /* that others have published, and wait for the port */
};

/* ---- CONFIG REWRITE ---- */

struct job {
    struct mailraft *server; /* held */
    struct command *command;
};

static void answer_with(struct command *command, enum error_code code, const struct error *error)
{
    struct command_sink *sink = command->sink;
    struct buffer answer;
    buffer_init(&answer);
    if (code == ERROR_NONE)
        value_ok(&answer);
    else
        value_error(&answer, "ERR Rewriting config file: %s", error->text);
    command_answer(command, answer.data, answer.size);
    sink->ops->flush(sink);
    buffer_deinit(&answer);
}

static void do_job(void *argument)
{
    struct job *job = argument;
    struct mailraft *server = job->server;
    struct error error;
    enum error_code code =
        rewrite(&server->settings, server->options.config_file, server->options.config,
                (const char *)job->command->body.data, &server->report, &error);
    answer_with(job->command, code, &error);
    memory_free(job);
    server_release(server);
}

/* For struct clients_options: answers the command, whose body says who wants it, when that is done,
 * from a thread of its own, since the port must not wait for a disk. `context`: struct mailraft. */
static void rewrite_answer(void *context, struct command *command)
{
    struct mailraft *server = context;
    struct error error;
    if (!server_hold(server)) {
        answer_with(command, error_set(&error, ERROR_UNAVAILABLE, "this server is stopping"),
                    &error);
        return;
    }
    struct job *job = memory_alloc_zero(1, sizeof(*job));
    struct thread thread = {0};
    *job = (struct job){.server = server, .command = command};
    enum error_code code = thread_start(&thread, "rewrite", do_job, job, &error);
    if (code == ERROR_NONE) {
        thread_abandon(&thread); /* it holds the server for as long as it runs */
        return;
    }
    answer_with(command, code, &error);
    memory_free(job);
    server_release(server);
}

/* ---- phases ---- */

static void set_phase(struct mailraft *server, enum phase phase)
{
    mutex_lock(&server->lock);
    server->phase = phase;
    if (phase == PHASE_STOPPED)
        atomic_store(&server->process, 0);
    server->reopening = false;
    condition_broadcast(&server->changed);
    mutex_unlock(&server->lock);
}

/* ---- what the server tells ---- */

/* Before there are ports nobody runs whom it could reach. */
static void follow_members(void *context, const struct configuration *configuration)
{
    struct mailraft *server = context;
    atomic_store(&server->members, configuration->count);
    if (server->clients != NULL)
        clients_follow_members(server->clients, configuration);
}

static void tell_end(void *context)
{
    struct mailraft *server = context;
    if (server->options.ended != NULL)
        requests_call(server->options.ended, server->options.context);
}

static void note_removed(void *context)
{
    struct mailraft *server = context;
    mutex_lock(&server->lock);
    server->removed = true;
    mutex_unlock(&server->lock);
    tell_end(server);
}

static void tell_stall(void *context)
{
    struct mailraft *server = context;
    if (server->clients != NULL)
        clients_wake(server->clients);
}

/* Whoever stops the server waits for it no more: see mailraft_stop. */
static void give_up(void *context)
{
    struct mailraft *server = context;
    set_phase(server, PHASE_GIVEN_UP);
}

static void tell_event(void *context, const struct mailraft_event *event)
{
    struct mailraft *server = context;
    leader_notice_tell(&server->leader_notice, event);
    if (server->clients != NULL)
        clients_tell_event(server->clients, event);
}

static void check_periodically(void *context, u64 now_ns)
{
    struct mailraft *server = context;
    leader_notice_look(&server->leader_notice, &server->server->liveness, now_ns);
    name_watch_look(&server->name_watch, now_ns);
    if (server->login_watch != NULL)
        login_watch_look(server->login_watch, now_ns);
}

static const struct watcher_ops watcher_ops = {tell_stall, give_up, check_periodically};

/* ---- opening ---- */

struct creation {
    const struct server_options *options;
    bool runs_scripts;
    struct server_world *world;
    struct machine *machine; /* NULL once server_create has consumed it */
    struct server **created;
};

static enum error_code create_server(void *context, struct error *error)
{
    struct creation *creation = context;
    struct machine *machine = creation->machine;
    creation->machine = NULL;
    if (creation->runs_scripts)
        creation->world->lua_fingerprint = script_fingerprint(SCRIPT_FINGERPRINT_LEVEL);
    return server_create(creation->options, creation->world, machine, creation->created, error);
}

/* Only warns: a sandbox may hide the cgroups, and the other limits still apply. */
static u64 find_memory_limit(struct mailraft *server)
{
    struct error error = {0};
    u64 bytes = memory_limit_bytes(&error);
    if (error.code != ERROR_NONE)
        REPORT(&server->report, REPORT_WARN, "raftd",
               "cannot read the cgroup's memory limit, so set maxmemory if there is one: %s",
               error.text);
    return bytes;
}

static enum stored_state_policy stored_state_policy_of(const struct mailraft *server)
{
    const struct mailraft_options *options = &server->options;
    if (options->rebuild_state)
        return STORED_STATE_REBUILD;
    if (options->founding != MAILRAFT_RESTORE && options->founding != MAILRAFT_SALVAGE)
        return STORED_STATE_REOPEN;
    return server->reopening ? STORED_STATE_YIELDED : STORED_STATE_RECOVER;
}

static bool roams(const struct mailraft *server)
{
    const struct member *line = configuration_member(&server->settings.written, server->options.id);
    return server->options.founding == MAILRAFT_JOIN || address_is_wildcard(line->peer_address);
}

static enum error_code open_server(struct mailraft *server, struct error *error)
{
    const struct machine_owner owner = machine_owner_of(server->options.machine);
    bool unrecorded = false;
    enum error_code code = opening_directory(server, error);
    if (code == ERROR_NONE && server->data != NULL)
        code = machine_owner_check(&owner, server->data, &unrecorded, error);
    if (code != ERROR_NONE)
        return code;
    struct server_world world = {.vfs = server->vfs,
                                 .report = &server->report,
                                 .set = settings_set,
                                 .set_context = &server->settings,
                                 .follow_members = follow_members,
                                 .follow_context = server,
                                 .removed = note_removed,
                                 .removed_context = server,
                                 .tell = tell_event,
                                 .tell_context = server,
                                 .address_crc = bootstrap_address_crc(server->self),
                                 .initial_members = &server->settings.values.configuration,
                                 .initial_context = &server->settings.values};
    world.roams = roams(server);
    world.confirms_bootstrap = server->options.founding == MAILRAFT_FOUND;
    world.stored_state = stored_state_policy_of(server);
    if (server->options.machine == NULL && server->settings.values.users != NULL)
        world.initial_state = making_initial_users;
    if (server->options.trace != NULL) {
        code = trace_file_open(&server->trace, server->options.trace, error);
        if (code != ERROR_NONE)
            return code;
        world.trace = &server->trace.trace;
    }
    u64 memory_bytes = find_memory_limit(server);
    bool host_is_small = size_defaults_host_is_small(memory_bytes, server->data);
    struct server_options options;
    mutex_lock(&server->settings.lock);
    server->settings.memory_bytes = memory_bytes;
    server->settings.values.size_defaults.host_is_small = host_is_small;
    server->settings.values.size_defaults.host_bytes = memory_bytes;
    size_defaults_apply(&server->settings.values);
    settings_server_options(&server->settings, rng_entropy(), &options);
    u64 history_bytes = server->settings.values.watch_history_bytes;
    u32 value_bytes = server->settings.values.clients.limits.value_bytes_max;
    mutex_unlock(&server->settings.lock);
    options.self = server->self->id;
    struct machine *machine = opening_machine(server);
    if (server->options.machine == NULL) {
        if (history_bytes > 0)
            server->history = kv_history_create(history_bytes);
        kv_keep_history(machine, server->history);
        server->users = kv_users_board_create();
        kv_show_users(machine, server->users);
        kv_show_quota(machine, &server->quota);
        server->store = (struct kv_view){0};
        server->store.lane_replies = kv_lane_replies_create(kv_lane_replies_limit(value_bytes));
        server->replayed_messages = message_ring_create_for_replay(&server->store);
        kv_show(machine, &server->store);
    }
    world.serves_when_diverged =
        server->options.machine != NULL && !server->options.stop_when_diverged;
    struct creation creation = {&options, server->options.machine == NULL, &world, machine,
                                &server->server};
    code = opening_replay(server, create_server, &creation, error);
    if (creation.machine != NULL)
        machine->ops->destroy(machine);
    if (code == ERROR_NONE)
        code = opening_check(server, error);
    if (code == ERROR_NONE)
        code = stored_state_end_start(server->server, error);
    if (code == ERROR_NONE && unrecorded)
        machine_owner_record(&owner, server->vfs, &server->report);
    return code;
}

static enum error_code open_peers(struct mailraft *server, struct error *error)
{
    const struct metadata *metadata = &server->server->metadata;
    struct peers_options options;
    settings_peers_options(&server->settings, &options);
    struct member_limits own;
    settings_limits(&server->settings, &own);
    limits_init(&server->limits, &own);
    options.limits = &server->limits;
    options.roams = roams(server);
    options.is_one_host = local_is_transport(server->options.transport) ||
                          address_is_loopback(server->self->peer_address);
    publications_init(&server->publications, PUBLICATIONS_BYTES);
    if (server->options.machine == NULL)
        options.publications = &server->publications;
    struct hello *identity = &options.identity;
    (void)snprintf(identity->cluster_id, sizeof(identity->cluster_id), "%s", metadata->cluster_id);
    identity->from = metadata->self;
    /* Until the cluster exists, a mistake in the `server` lines can be corrected by a restart. */
    identity->seed_crc = metadata->blank && metadata->origin.automatic
                             ? making_seed_crc(options.configuration)
                             : metadata->seed_crc;
    hello_show(identity, &server->server->raft.trust.own);
    identity->lua_fingerprint = server->server->raft.capacity.lua_fingerprint;
    options.lua_required = &server->server->lua_required;
    options.origin = server->server->raft.trust.own.origin;
    options.newest = &server->server->raft.configuration;
    options.listen_address = server->bind.peer_address;
    options.transport = server->options.transport;
    options.tls = server->tls;
    options.allow_exposure = settings_allow_exposure;
    options.exposure_context = &server->settings;
    settings_warn_of_secrets(&server->settings.values, server->options.config_file,
                             &server->report);
    return peers_create(&options, server_slot(server->server), &server->report, &server->peers,
                        error);
}

static enum error_code open_clients(struct mailraft *server, struct error *error)
{
    struct clients_options options;
    settings_clients_options(&server->settings, &options);
    options.self = server->self->id;
    if (server->server->raft.configuration.count > 0)
        options.configuration = &server->server->raft.configuration;
    atomic_store(&server->members, options.configuration->count);
    options.admin_only = server->options.machine != NULL;
    if (options.admin_only && !server->settings.values.admin_port)
        return ERROR_NONE;
    if (options.admin_only)
        options.sentinel.port.number = 0;
    options.listen_address = server->bind.client_address;
    options.agreed = &server->limits;
    options.history = server->history;
    options.logins.users = server->users;
    options.quota = &server->quota;
    options.store = &server->store;
    options.replayed_messages = server->replayed_messages;
    server->store.report = &server->report;
    options.logins.rescue.is_set =
        server->data != NULL && rescue_take(server->data, &options.logins.rescue.digest);
    if (options.logins.rescue.is_set)
        REPORT(&server->report, REPORT_WARN, "raftd",
               "user rescue has full access to this server until the next restart: its password "
               "was generated by raftd --rescue");
    options.keyspace_from = server->server->raft.log.last_index;
    options.peers.publish = peers_publish;
    options.peers.is_congested = peers_are_congested;
    options.peers.publish_context = server->peers;
    options.peers.publications = &server->publications;
    options.liveness = &server->server->liveness;
    options.peers.judge = server_judge;
    options.peers.is_connected = server_is_connected;
    options.peers.is_unreachable = server_is_unreachable;
    options.peers.judge_context = server;
    options.secure.tls = server->tls;
    if (server->options.config_file != NULL) {
        options.config.rewrite = rewrite_answer;
        options.config.rewrite_context = server;
    }
    return clients_create(&options, server_slot(server->server), &server->report, &server->clients,
                          error);
}

static void watch_names(struct mailraft *server)
{
    struct name_watch *watch = &server->name_watch;
    if (server->options.transport == NULL)
        name_watch_add(watch, (struct watched_port){server->bind.peer_address,
                                                    peers_listening(server->peers)});
    if (server->clients != NULL)
        name_watch_add(watch, (struct watched_port){server->bind.client_address,
                                                    clients_listening(server->clients)});
}

static bool reopen(struct mailraft *server);

static void run(void *argument)
{
    struct mailraft *server = argument;
    struct error end;
    (void)server_run(server->server, peers_transport(server->peers), &end);
    if (server->server->must_reopen && reopen(server))
        return;
    mutex_lock(&server->lock);
    server->end = end;
    server->ended = true;
    bool was_stopped = server->phase == PHASE_STOPPING && end.code == ERROR_NONE;
    condition_broadcast(&server->changed);
    mutex_unlock(&server->lock);
    server_fail_waiting(server->server);
    if (!was_stopped)
        tell_end(server);
}

static enum error_code open_all(struct mailraft *server, struct error *error)
{
    struct member named = server->bind;
    if (server->options.transport != NULL)
        named.peer_address[0] = '\0'; /* what that means is the transport's business */
    enum error_code code = names_await(&named, opening_left_off, server, &server->report, error);
    if (code == ERROR_NONE)
        code = open_server(server, error);
    if (code == ERROR_NONE)
        code = relay_start(&server->relay, server->server, error);
    if (code == ERROR_NONE)
        code = settings_tls(&server->settings.values, server->self->id, &server->report,
                            &server->tls, error);
    if (code == ERROR_NONE)
        code = open_peers(server, error);
    if (code != ERROR_NONE)
        return code;
    name_watch_init(&server->name_watch, server->peers, &server->report);
    if (server->users != NULL)
        code = login_watch_start(&server->settings.values, server->users, &server->report,
                                 &server->login_watch, error);
    if (code == ERROR_NONE)
        code = open_clients(server, error);
    if (code != ERROR_NONE)
        return code;
    watch_names(server);
    settings_follow(&server->settings, server->peers, server->clients);
    /* Said before the server runs: from then on the settings are its own. */
    REPORT(&server->report, REPORT_INFO, "raftd",
           "server %" PRIu32 " of cluster %s is up: peers at %s, clients at %s, data in %s "
           "event=started release=" MAILRAFT_VERSION,
           server->self->id, server->settings.values.cluster_id, server->self->peer_address,
           server->clients != NULL ? server->self->client_address : "no port",
           server->data != NULL ? server->data : "memory only");
    code = watcher_start(&server->watcher, &server->server->liveness, &server->report, &watcher_ops,
                         server, error);
    if (code == ERROR_NONE)
        code = announce_start(server, error);
    if (code == ERROR_NONE)
        code = thread_start(&server->thread, "server", run, server, error);
    return code;
}

/* ---- closing ---- */

static void close_trace(struct mailraft *server)
{
    if (server->trace.trace.write == NULL)
        return;
    u64 lost = trace_file_close(&server->trace);
    server->trace = (struct trace_file){0};
    if (lost > 0)
        REPORT(&server->report, REPORT_WARN, "raftd",
               "%" PRIu64 " trace lines dropped: %s was too slow", lost, server->options.trace);
}

/* Nobody posts mail any more: who wanted to was refused, and whoever did has come back. */
static void await_posting(struct mailraft *server)
{
    mutex_lock(&server->lock);
    while (server->posting > 0)
        condition_wait(&server->changed, &server->lock);
    mutex_unlock(&server->lock);
}

/* Whatever there is of it. */
static void close_all(struct mailraft *server)
{
    watcher_stop(&server->watcher);
    /* A reader, the port or the program may wait for room in the mailbox of a server that never
     * ran. */
    if (server->server != NULL)
        server_close(server->server);
    await_posting(server);
    relay_stop(&server->relay);
    settings_follow(&server->settings, NULL, NULL);
    /* Its input ends before the mailbox goes, and the port itself after those it has to answer. */
    if (server->clients != NULL)
        clients_stop(server->clients);
    if (server->peers != NULL)
        peers_destroy(server->peers);
    if (server->server != NULL)
        server_destroy(server->server);
    announce_stop(server);
    if (server->clients != NULL)
        clients_destroy(server->clients);
    name_watch_deinit(&server->name_watch);
    login_watch_stop(server->login_watch);
    tls_destroy(server->tls);
    close_trace(server);
    if (server->history != NULL)
        kv_history_destroy(server->history);
    kv_lane_replies_destroy(server->store.lane_replies);
    message_ring_destroy(server->replayed_messages);
    kv_users_board_destroy(server->users);
    if (server->vfs != NULL && server->data == NULL)
        vfs_memory_destroy(server->vfs);
    else if (server->vfs != NULL)
        vfs_posix_destroy(server->vfs);
    if (server->peers != NULL) {
        limits_deinit(&server->limits);
        publications_deinit(&server->publications);
    }
    server->server = NULL;
    server->peers = NULL;
    server->clients = NULL;
    server->login_watch = NULL;
    server->tls = NULL;
    server->history = NULL;
    server->store.lane_replies = NULL;
    server->replayed_messages = NULL;
    server->users = NULL;
    server->vfs = NULL;
    server->thread = (struct thread){0};
    server->watcher = (struct watcher){0};
}

/* ---- starting ---- */

/* Restarts a server that has yielded to another restore (replica/founding.h). Runs on the old
 * server thread, which detaches itself. Returns false if the program is stopping the server. */
static bool reopen(struct mailraft *server)
{
    mutex_lock(&server->lock);
    while (server->phase == PHASE_STARTING)
        condition_wait(&server->changed, &server->lock);
    bool may = server->phase == PHASE_RUNNING;
    if (may)
        server->phase = PHASE_STARTING;
    server->reopening = may;
    mutex_unlock(&server->lock);
    if (!may)
        return false;
    thread_abandon(&server->thread);
    struct vfs *memory = server->data == NULL ? server->vfs : NULL;
    if (memory != NULL)
        server->vfs = NULL;
    close_all(server);
    if (memory != NULL)
        vfs_memory_unlock(memory, DATA_LOCK);
    server->vfs = memory;
    struct error failure = {0};
    enum error_code code = open_all(server, &failure);
    if (code != ERROR_NONE) {
        close_all(server);
        mutex_lock(&server->lock);
        server->end = failure;
        server->reopening = false;
        mutex_unlock(&server->lock);
        tell_end(server);
    }
    set_phase(server, code == ERROR_NONE ? PHASE_RUNNING : PHASE_STOPPED);
    return true;
}

enum mailraft_result mailraft_start(struct mailraft *server, struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    if (opening_is_inside())
        return error_say(error, MAILRAFT_MISUSE,
                         "a state machine or listener must not start a server");
    mutex_lock(&server->lock);
    bool may = server->phase == PHASE_STOPPED;
    if (may) {
        server->phase = PHASE_STARTING;
        atomic_store(&server->process, getpid());
        requests_set_closed(&server->requests, false);
        server->ended = false;
        server->removed = false;
        server->end_wanted = false;
        error_clear(&server->end);
    }
    mutex_unlock(&server->lock);
    if (!may)
        return error_say(error, MAILRAFT_MISUSE,
                         "this server is already running or cannot be restarted");
    struct error failure = {0};
    struct signal_guard guard;
    signal_guard_begin(&guard);
    enum error_code code = open_all(server, &failure);
    if (code != ERROR_NONE)
        close_all(server);
    signal_guard_end(&guard);
    set_phase(server, code == ERROR_NONE ? PHASE_RUNNING : PHASE_STOPPED);
    return error_give(error, code, &failure);
}

/* ---- stopping ---- */

/* The server is unready by now, and serves clients throughout. It transfers leadership before it
 * stops listening, because Sentinel and cluster clients connect only to the leader. If leadership
 * has come back after the drain, it transfers it again. */
static void drain(struct mailraft *server, bool removed)
{
    mutex_lock(&server->settings.lock);
    u64 patience_ns = server->settings.values.stop_timeout;
    u64 grace_ns = u64_min(server->settings.values.stop_grace, patience_ns / 2);
    u64 attempts_ns = 3 * server->settings.values.server.election_timeout_ns_max;
    mutex_unlock(&server->settings.lock);
    bool alone = atomic_load(&server->members) == 1 || patience_ns == 0;
    struct mail_slot *slot = server_slot(server->server);
    u64 now_ns = clock_monotonic_ns();
    u64 deadline_ns = now_ns + patience_ns;
    atomic_store(&server->server->liveness.is_stopping, true);
    watcher_give_up_at(&server->watcher, deadline_ns + 2 * attempts_ns);
    if (!alone)
        hand_over_before_stop(&server->hand_over, slot, u64_min(deadline_ns, now_ns + attempts_ns));
    requests_set_closed(&server->requests, true);
    struct drain_plan plan = {
        .began_ns = now_ns, .grace_ns = grace_ns, .deadline_ns = deadline_ns, .refuses = removed};
    if (server->clients != NULL && !clients_drain(server->clients, plan) && patience_ns > 0)
        REPORT(&server->report, REPORT_WARN, "clients",
               "stop-timeout has passed: closing connections that may still lack replies");
    requests_drain(&server->requests, deadline_ns);
    if (!alone)
        hand_over_before_stop(
            &server->hand_over, slot,
            u64_min(clock_monotonic_ns() + attempts_ns, deadline_ns + attempts_ns));
}

/* On a thread of its own, since all of this may wait for one that waits for the disk. */
static void stop(void *argument)
{
    struct mailraft *server = argument;
    mutex_lock(&server->lock);
    bool ended = server->ended;
    bool removed = server->removed;
    mutex_unlock(&server->lock);
    if (!ended)
        drain(server, removed);
    if (server->clients != NULL)
        clients_stop(server->clients);
    (void)mail_post(server_slot(server->server), mail_create(MAIL_STOP));
    thread_join(&server->thread);
    close_all(server);
    set_phase(server, PHASE_STOPPED);
}

/* Waits until nobody else starts or stops it; returns the phase then. The lock is held. */
static enum phase await_turn(struct mailraft *server) REQUIRES(server->lock)
{
    while (server->phase == PHASE_STARTING || server->phase == PHASE_STOPPING) {
        if (!server->end_wanted) /* otherwise two waiters would keep waking each other */
            condition_broadcast(&server->changed);
        server->end_wanted = true;
        condition_wait(&server->changed, &server->lock);
    }
    return server->phase;
}

enum mailraft_result mailraft_stop(struct mailraft *server, struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    if (opening_is_inside())
        return error_say(error, MAILRAFT_MISUSE,
                         "a state machine or listener must not stop its server");
    struct thread stopper = {0};
    struct error ignored;
    mutex_lock(&server->lock);
    enum phase phase = await_turn(server);
    if (phase == PHASE_RUNNING)
        server->phase = PHASE_STOPPING;
    mutex_unlock(&server->lock);
    if (phase == PHASE_RUNNING &&
        thread_start(&stopper, "stop", stop, server, &ignored) != ERROR_NONE)
        stop(server);
    mutex_lock(&server->lock);
    while (server->phase == PHASE_STOPPING)
        condition_wait(&server->changed, &server->lock);
    phase = server->phase;
    struct error end = server->end;
    mutex_unlock(&server->lock);
    if (phase != PHASE_GIVEN_UP) {
        thread_join(&stopper);
        return error_give(error, end.code, &end);
    }
    if (stopper.started)
        thread_abandon(&stopper);
    return error_say(
        error, MAILRAFT_IO,
        "the disk is stalled: the server thread was abandoned; no unsaved data was acknowledged");
}
