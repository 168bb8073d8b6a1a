/* clients.c - opens and ends the port, and is the sink of its commands. See clients.h and port.h.
 *
 * The sink runs in the server thread. It takes two locks, one after the other, never one in the
 * other: the connection's, to put the answer in its place; and the lists', to remember whom to
 * send to or whom to hand to the port. */
#include "server/clients/clients.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/resolver.h"
#include "common/value.h"
#include "server/clients/commands.h"

enum {
    BACKLOG = 1024,
    DESCRIPTORS_KEPT = 128, /* for peers, files and the port itself */
};

/* The own name was resolved just before, by whoever made this. */
#define RESOLVE_NS_MAX (5 * NS_PER_S)

/* ---- the sink ---- */

static struct clients *clients_of(struct command_sink *sink)
{
    return CONTAINER_OF(sink, struct clients, sink);
}

void clients_wake(struct clients *clients)
{
    u64 one = 1;
    ssize_t written = write(clients->wake_fd, &one, sizeof(one));
    (void)written; /* it fails only when the counter is full, and then the port wakes anyway */
}

void clients_notice(struct clients *clients, struct connection *connection, u32 notice)
{
    if (notice == NOTICE_NONE)
        return;
    bool wake = false;
    mutex_lock(&clients->lock);
    if (notice & NOTICE_DIRTY) {
        connection->dirty_next = clients->dirty_first;
        clients->dirty_first = connection;
    }
    if (notice & NOTICE_PORT) {
        wake = clients->port_first == NULL;
        connection->port_next = clients->port_first;
        clients->port_first = connection;
    }
    mutex_unlock(&clients->lock);
    if (wake)
        clients_wake(clients);
}

static void sink_answer(struct command_sink *sink, struct command *command, const u8 *answer,
                        size_t size)
{
    struct clients *clients = clients_of(sink);
    struct connection *connection = command->owner;
    clients_note_answer(clients, command, size > 0 && answer[0] == '-');
    u32 notice = connection_answer_place(connection, command->slot, command->class, answer, size);
    clients_notice(clients, connection, notice);
    connection_release(connection, 1);
    command_destroy(command);
}

/* Mostly a client's commands stand together, as they were read: so they take its lock once. */
static void sink_answer_all(struct command_sink *sink, struct command_list *commands,
                            const u8 *answers)
{
    struct clients *clients = clients_of(sink);
    struct connection *first = NULL;
    struct connection *last = NULL;
    clients_note_answers(clients, commands, answers);
    while (commands->first != NULL) {
        struct connection *connection = commands->first->owner;
        u32 count;
        u32 notice = connection_answer_places(connection, commands->first, &answers, &count);
        clients_notice(clients, connection, notice & ~(u32)NOTICE_DIRTY);
        if (notice & NOTICE_DIRTY) {
            connection->dirty_next = first;
            first = connection;
            last = last != NULL ? last : connection;
        }
        for (u32 i = 0; i < count; i++)
            command_destroy(command_list_take(commands));
        connection_release(connection, count);
    }
    if (first == NULL)
        return;
    mutex_lock(&clients->lock);
    last->dirty_next = clients->dirty_first;
    clients->dirty_first = first;
    mutex_unlock(&clients->lock);
}

/* The slot of the command's first key; commands without keys count as slot 0. */
static u32 slot_of_command(const struct command *command)
{
    enum kv_command kind = KV_NONE;
    struct kv_argument key = {0};
    int count = kv_command_decode(command->body.data, command->body.size, &kind, &key, 1);
    if (count < 1 || kv_command_info(kind)->key_step == 0)
        return 0;
    return cluster_slot(key.data, key.size);
}

static void sink_redirect(struct command_sink *sink, struct command *command, server_id leader)
{
    struct clients *clients = clients_of(sink);
    const struct member *member = configuration_member(&clients->newest, leader);
    if (member == NULL || member->client_address[0] == '\0') {
        command_fail(command, COMMAND_NO_LEADER);
        return;
    }
    struct buffer value;
    buffer_init(&value);
    value_error(&value, "MOVED %u %s", slot_of_command(command), member->client_address);
    sink_answer(sink, command, value.data, value.size);
    buffer_deinit(&value);
}

/* The list has the newest first; but the client that has waited longest should hear first. */
static struct connection *oldest_first(struct connection *dirty)
{
    struct connection *first = NULL;
    while (dirty != NULL) {
        struct connection *connection = dirty;
        dirty = connection->dirty_next;
        connection->dirty_next = first;
        first = connection;
    }
    return first;
}

void clients_flush(struct clients *clients)
{
    mutex_lock(&clients->lock);
    struct connection *first = clients->dirty_first;
    clients->dirty_first = NULL;
    mutex_unlock(&clients->lock);
    first = oldest_first(first);
    u64 sent_bytes = 0;
    while (first != NULL) {
        struct connection *connection = first;
        first = connection->dirty_next;
        u32 notice = connection_flush(connection, &sent_bytes);
        clients_notice(clients, connection, notice);
        connection_release(connection, 1);
    }
    atomic_fetch_add_explicit(&clients->output_bytes, sent_bytes, memory_order_relaxed);
}

static void sink_flush(struct command_sink *sink)
{
    clients_flush(clients_of(sink));
}

static void sink_tell_status(struct command_sink *sink, struct command *command,
                             const struct server_status *status)
{
    struct connection *connection = command->owner;
    clients_note_answer(clients_of(sink), command, false);
    clients_notice(clients_of(sink), connection,
                   connection_answer_status(connection, command->slot, status));
    connection_release(connection, 1);
    command_destroy(command);
}

static const struct command_sink_ops sink_ops = {.answer = sink_answer,
                                                 .answer_all = sink_answer_all,
                                                 .redirect = sink_redirect,
                                                 .flush = sink_flush,
                                                 .tell_status = sink_tell_status};

void clients_follow_members(struct clients *clients, const struct configuration *configuration)
{
    mutex_lock(&clients->lock);
    clients->newest = *configuration;
    clients->members_changed = true;
    mutex_unlock(&clients->lock);
}

void clients_bound_memory(struct clients *clients, u64 bytes_max)
{
    atomic_store_explicit(&clients->bounds.memory_max, bytes_max, memory_order_relaxed);
}

void clients_bound_slow_log(struct clients *clients, const struct slow_log_bounds *bounds)
{
    slow_log_bound(&clients->slow_log, bounds);
}

void clients_set_tls(struct clients *clients, enum tls_mode mode)
{
    atomic_store(&clients->tls_mode, clients->options.tls != NULL ? mode : TLS_OFF);
}

/* ---- opening ---- */

/* Raises the soft limit on open files as far as it may be, and lowers what was promised to clients
 * to what there is. */
static void raise_descriptor_limit(struct clients *clients)
{
    struct rlimit limit;
    u64 wanted = clients->options.connections_max + (u64)DESCRIPTORS_KEPT;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted)
        return;
    limit.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted;
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur >= wanted)
        return;
    (void)getrlimit(RLIMIT_NOFILE, &limit);
    u64 left = limit.rlim_cur > 2 * DESCRIPTORS_KEPT ? limit.rlim_cur - DESCRIPTORS_KEPT
                                                     : limit.rlim_cur / 2;
    REPORT(clients->report, REPORT_WARN, "clients",
           "the limit on open files allows %llu clients instead of %u", (unsigned long long)left,
           clients->options.connections_max);
    clients->options.connections_max = (u32)left;
}

static enum error_code open_listener(struct clients *clients, struct error *error)
{
    const char *address = clients->options.listen_address;
    struct resolver resolver = {0};
    struct addrinfo *found = NULL;
    enum error_code code = resolver_ask(&resolver, address, true, -1,
                                        clock_monotonic_ns() + RESOLVE_NS_MAX, &found, error);
    if (code == ERROR_NONE) {
        code = listeners_open(&clients->listeners, found, address, BACKLOG, error);
        freeaddrinfo(found);
    }
    resolver_deinit(&resolver);
    if (code != ERROR_NONE)
        return error_add(error, "client port");
    clients->port = listeners_port(&clients->listeners);
    return ERROR_NONE;
}

int clients_spare(const struct clients *clients)
{
    return fcntl(clients->wake_fd, F_DUPFD_CLOEXEC, 0);
}

static enum error_code open_epoll(struct clients *clients, struct error *error)
{
    struct epoll_event listener = {.events = EPOLLIN, .data.ptr = clients};
    struct epoll_event wake = {.events = EPOLLIN, .data.ptr = &clients->wake_fd};
    if ((clients->epoll_fd = epoll_create1(EPOLL_CLOEXEC)) < 0 ||
        (clients->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0 ||
        (clients->spare_fd = clients_spare(clients)) < 0 ||
        epoll_ctl(clients->epoll_fd, EPOLL_CTL_ADD, clients->listeners.set, &listener) != 0 ||
        epoll_ctl(clients->epoll_fd, EPOLL_CTL_ADD, clients->wake_fd, &wake) != 0)
        return error_set_errno(error, ERROR_SYSTEM, errno, "client port: epoll");
    clients->listening = true;
    return ERROR_NONE;
}

static struct clients *make_clients(const struct clients_options *options, struct mail_slot *slot,
                                    struct report *report)
{
    struct clients *clients = memory_alloc_zero(1, sizeof(*clients));
    clients->sink.ops = &sink_ops;
    clients->options = *options;
    clients->configuration = *options->configuration;
    clients->newest = *options->configuration;
    clients->options.configuration = &clients->configuration;
    clients->bounds.output_max = options->output_bytes_max;
    clients->bounds.memory_max = options->memory_bytes_max;
    clients->limits.arguments_max = options->arguments_max;
    clients->limits.bytes_max = u64_min(options->input_bytes_max, UINT32_MAX);
    clients->stranger_limits = (struct resp_limits){STRANGER_ARGUMENTS_MAX, STRANGER_BYTES_MAX};
    access_init(&clients->access, &options->password, &options->rescue);
    atomic_init(&clients->is_protected, options->is_protected);
    clients->slot = slot;
    clients->report = report;
    clients->started_ns = clock_monotonic_ns();
    clients_set_tls(clients, options->tls_mode);
    clients->epoll_fd = clients->wake_fd = clients->listeners.set = clients->spare_fd = -1;
    mutex_init(&clients->lock);
    condition_init(&clients->quiet);
    buffer_init(&clients->reply);
    buffer_init(&clients->told);
    buffer_init(&clients->watches.changes);
    subscribers_init(&clients->subscribers);
    raft_events_init(&clients->events);
    command_times_init(&clients->times);
    command_table_name(&clients->times);
    slow_log_init(&clients->slow_log, &options->slow_log);
    hosts_init(&clients->hosts, options->host_connections_max);
    keyspace_begin(clients);
    clients->scratch = memory_alloc(SCRATCH_SIZE);
    return clients;
}

static void close_descriptor(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

static void users_wake(void *context)
{
    clients_wake(context);
}

static void free_clients(struct clients *clients)
{
    listeners_close(&clients->listeners);
    close_descriptor(clients->spare_fd);
    close_descriptor(clients->wake_fd);
    close_descriptor(clients->epoll_fd);
    if (clients->parser != NULL) {
        resp_parser_deinit(clients->parser);
        memory_free(clients->parser);
    }
    chunk_deinit(&clients->reads);
    chunk_deinit(&clients->writes);
    access_deinit(&clients->access);
    buffer_deinit(&clients->reply);
    buffer_deinit(&clients->told);
    buffer_deinit(&clients->watches.changes);
    subscribers_deinit(&clients->subscribers);
    keyspace_end(clients);
    hosts_deinit(&clients->hosts);
    slow_log_deinit(&clients->slow_log);
    command_times_deinit(&clients->times);
    raft_events_deinit(&clients->events);
    memory_free(clients->scratch);
    condition_deinit(&clients->quiet);
    mutex_deinit(&clients->lock);
    memory_free(clients);
}

enum error_code clients_create(const struct clients_options *options, struct mail_slot *slot,
                               struct report *report, struct clients **result, struct error *error)
{
    struct clients *clients = make_clients(options, slot, report);
    raise_descriptor_limit(clients);
    enum error_code code = open_listener(clients, error);
    if (code == ERROR_NONE)
        code = open_epoll(clients, error);
    if (code == ERROR_NONE)
        code = thread_start(&clients->thread, "clients", port_run, clients, error);
    if (code != ERROR_NONE) {
        free_clients(clients);
        return code;
    }
    if (options->publications != NULL)
        publications_serve(options->publications, push_wake, clients);
    if (options->history != NULL)
        kv_history_serve(options->history, watch_wake, clients);
    if (options->users != NULL)
        kv_users_board_serve(options->users, users_wake, clients);
    REPORT(report, REPORT_INFO, "clients", "listening for clients at %s (%s)",
           options->listen_address, clients->listeners.names);
    *result = clients;
    return ERROR_NONE;
}

void clients_protect(struct clients *clients, bool is_protected)
{
    atomic_store_explicit(&clients->is_protected, is_protected, memory_order_relaxed);
}

u16 clients_port(const struct clients *clients)
{
    return clients->port;
}

/* ---- the end ---- */

void clients_drain(struct clients *clients, u64 grace_ns, u64 deadline_ns)
{
    mutex_lock(&clients->lock);
    clients->drain_asked = true;
    clients->grace_ns = grace_ns;
    mutex_unlock(&clients->lock);
    clients_wake(clients);
    mutex_lock(&clients->lock);
    while (!clients->drained && condition_wait_until(&clients->quiet, &clients->lock, deadline_ns))
        continue;
    mutex_unlock(&clients->lock);
}

void clients_look(struct clients *clients)
{
    clients_wake(clients);
}

void clients_stop(struct clients *clients)
{
    mutex_lock(&clients->lock);
    clients->stop_asked = true;
    mutex_unlock(&clients->lock);
    clients_wake(clients);
    mutex_lock(&clients->lock);
    while (!clients->input_stopped)
        condition_wait(&clients->quiet, &clients->lock);
    mutex_unlock(&clients->lock);
}

void clients_destroy(struct clients *clients)
{
    clients_stop(clients);
    if (clients->options.publications != NULL)
        publications_serve(clients->options.publications, NULL, NULL);
    if (clients->options.history != NULL)
        kv_history_serve(clients->options.history, NULL, NULL);
    if (clients->options.users != NULL)
        kv_users_board_serve(clients->options.users, NULL, NULL);
    clients_flush(clients);
    mutex_lock(&clients->lock);
    clients->end_asked = true;
    mutex_unlock(&clients->lock);
    clients_wake(clients);
    thread_join(&clients->thread);
    ASSERT(clients->connection_count == 0);
    free_clients(clients);
}
