/* event_loop.c - the client port's thread: one epoll for all connections.
 *
 * A round: wait; accept, read and parse whatever is there; serve the connections that the server
 * thread hands over; post all commands of the round as one message. A connection's input is parsed
 * straight out of a buffer that all connections share; only what is left over moves to a buffer of
 * its own, which it has no longer than it needs it.
 *
 * Interest in input is dropped only when input comes that cannot be taken now, so that the many
 * short waits (a write behind a read) cost no system call. */
#include <errno.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/quantity.h"
#include "server/clients/commands/client_ids.h"
#include "server/clients/commands/fan_out.h"
#include "server/clients/port/admission.h"
#include "server/clients/port/shedding.h"
#include "server/clients/requests/blocked.h"
#include "server/clients/requests/blocking.h"
#include "server/clients/requests/budgets.h"
#include "server/clients/requests/publishing.h"

enum {
    EVENTS_MAX = 256,
    DRAIN_LOOK_MS = 10,         /* between two checks of draining connections, */
    STALL_LOOK_MS = 50,         /* and of those that wait for a stalled server */
    ACCEPTS_MAX = 64,           /* in one round */
    LISTEN_AGAIN_MS = 100,      /* after descriptors or the kernel's memory ran out */
    READ_MAX = 1024 * 1024,     /* one read of a connection that holds input */
    INPUT_MOVE_MIN = 16 * 1024, /* parsed bytes before the rest moves down */
    INPUT_KEPT = 256 * 1024     /* room that is kept for little input */
};

static const struct resp_limits stranger_limits = {STRANGER_ARGUMENTS_MAX, STRANGER_BYTES_MAX,
                                                   true};

/* ---- what epoll watches ---- */

static void watch(struct clients *clients, struct connection *connection, u32 interest)
{
    if (connection->interest == interest)
        return;
    if (poller_change(&clients->poller, connection->fd, interest, connection))
        connection->interest = interest;
}

static void watch_listener(struct clients *clients, bool listening)
{
    if (clients->listening == listening)
        return;
    u32 interest = listening ? EPOLLIN : 0U;
    if (clients->sentinel_listeners.set >= 0)
        (void)poller_change(&clients->poller, clients->sentinel_listeners.set, interest, clients);
    if (poller_change(&clients->poller, clients->listeners.set, interest, clients))
        clients->listening = listening;
}

/* ---- the end of a connection ---- */

/* Events of this round may have named the closed ones; now nobody does. */
static void release_buried(struct clients *clients)
{
    while (clients->buried != NULL) {
        struct connection *connection = clients->buried;
        clients->buried = connection->next;
        connection_drop_input(connection); /* commands under way may keep the rest for long */
        connection_note_input(connection);
        connection_release(connection, 1);
    }
}

/* ---- parsing ---- */

static void refuse_input(struct clients *clients, struct connection *connection,
                         struct resp_parser *parser)
{
    dispatch_row_ends(clients); /* the error comes behind all answers */
    clients->counters.protocol_errors++;
    char address[SOCKET_NAME_SIZE];
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->lines.strangers, REPORT_WARN, "clients",
                   "client %llu at %s disconnected after a protocol error: %s",
                   (unsigned long long)connection->id, address, parser->error);
    buffer_clear(&clients->reply);
    buffer_append_string(&clients->reply, "-");
    buffer_append_string(&clients->reply, parser->error);
    buffer_append_string(&clients->reply, "\r\n");
    connection_answer_local(connection, clients->reply.data, clients->reply.size);
    connection_close_when_done(connection);
    connection->end_of_input = true;
}

/* The parser of the command that the connection has begun, or the common one. */
static struct resp_parser *borrow_parser(struct clients *clients, struct connection *connection)
{
    struct resp_parser *parser = connection->parser != NULL ? connection->parser : clients->parser;
    if (parser == NULL) {
        parser = memory_alloc(sizeof(*parser));
        resp_parser_init(parser);
    }
    connection->parser = NULL;
    if (parser == clients->parser)
        clients->parser = NULL;
    return parser;
}

static void return_parser(struct clients *clients, struct resp_parser *parser)
{
    if (clients->parser == NULL) {
        resp_parser_reset(parser);
        clients->parser = parser;
        return;
    }
    resp_parser_deinit(parser);
    memory_free(parser);
}

/* The members may have agreed on others than before. */
static void take_limits(struct clients *clients)
{
    const struct limits *agreed = clients->options.agreed;
    if (agreed == NULL)
        return;
    clients->limits.arguments_max =
        (u32)u64_min(clients->options.arguments_max, limits_arguments(agreed));
    clients->limits.bytes_max = u64_min(limits_command_bytes(agreed), UINT32_MAX);
    clients->options.limits.key_bytes_max = (u32)limits_key_bytes(agreed);
    clients->options.limits.value_bytes_max = (u32)limits_value_bytes(agreed);
}

static bool is_anonymous(const struct clients *clients, const struct connection *connection)
{
    return connection->user == NULL ||
           (connection->is_sentinel && connection->user == access_guest(&clients->access));
}

/* Carries out the commands in `data` until one is incomplete or has to wait. Returns the number of
 * bytes that are done with. A command begun keeps its parser. */
static size_t parse(struct clients *clients, struct connection *connection, const u8 *data,
                    size_t size)
{
    struct resp_parser *parser = borrow_parser(clients, connection);
    size_t done = 0;
    take_limits(clients);
    if (clients->configuration.feature < FEATURE_VOLUME)
        dispatch_take_members(clients);
    budgets_refresh(clients);
    users_take(clients);
    while (done < size) {
        if (connection->blocked != NULL) {
            connection_set_wait(connection, WAIT_BLOCKED);
            break;
        }
        const struct resp_limits *limits =
            clients->access.guarded && is_anonymous(clients, connection) ? &stranger_limits
                                                                         : &clients->limits;
        enum resp_result result = resp_parser_parse(parser, limits, data + done, size - done);
        /* A skipped command that must wait keeps its parser too: its bytes are gone. */
        if (result == RESP_MORE ||
            (result == RESP_SKIPPED &&
             dispatch_skipped(clients, connection, parser) == DISPATCH_WAIT)) {
            dispatch_row_ends(clients);
            connection->parser = parser;
            return done + resp_parser_release(parser);
        }
        if (result == RESP_ERROR) {
            refuse_input(clients, connection, parser);
            done = size;
            break;
        }
        enum dispatched dispatched = DISPATCH_DONE;
        if (result == RESP_COMMAND && parser->count > 0)
            dispatched = dispatch_command(clients, connection, parser->arguments, parser->count);
        if (dispatched == DISPATCH_WAIT)
            break;
        if (is_anonymous(clients, connection) &&
            connection_unread(connection) > STRANGER_OUTPUT_MAX) {
            connection_close_when_done(connection);
            dispatched = DISPATCH_END;
        }
        if (dispatched == DISPATCH_END) {
            connection->end_of_input = true;
            done = size;
            break;
        }
        done += parser->size;
        resp_parser_reset(parser);
    }
    dispatch_row_ends(clients);
    return_parser(clients, parser);
    return done;
}

/* Parses what the connection holds. */
static void parse_held(struct clients *clients, struct connection *connection)
{
    struct buffer *input = &connection->input;
    if (input->size == connection->input_start || connection->wait != WAIT_NOTHING)
        return;
    connection->input_start += parse(clients, connection, input->data + connection->input_start,
                                     input->size - connection->input_start);
    if (connection->input_start == input->size) {
        buffer_deinit(input);
        buffer_init(input);
        connection->input_start = 0;
    } else if (connection->input_start > INPUT_MOVE_MIN &&
               connection->input_start >= input->size / 2) {
        buffer_drop_front(input, connection->input_start);
        connection->input_start = 0;
        if (input->capacity > INPUT_KEPT && input->size < input->capacity / 4) {
            input->capacity = input->size;
            input->data = memory_resize(input->data, input->capacity);
        }
    }
}

/* ---- reading ---- */

static enum got receive(struct clients *clients, struct connection *connection, u8 *to, size_t room,
                        size_t *size)
{
    ssize_t got = sockets_receive(connection->fd, to, secure_room(connection, room));
    if (got > 0) {
        *size = (size_t)got;
        crowd_hear(&clients->crowd, connection->heard_ns);
        connection->heard_ns = clients->now_ns;
        clients->eviction.heard_ns = clients->now_ns;
        connection->received += (u64)got;
        clients->counters.input_bytes += (u64)got;
        return connection->guard == GUARD_NONE ? GOT_BYTES
                                               : secure_take(clients, connection, to, room, size);
    }
    return got < 0 && errno == EAGAIN ? GOT_NOTHING : GOT_END;
}

/* The client will send no more; it may still wait for its answers. */
static void note_end_of_input(struct connection *connection)
{
    connection->end_of_input = true;
    connection_close_when_done(connection);
}

/* Room for the next bytes of a connection that holds some. It doubles, but not beyond the end of
 * the command that has begun, as far as that is announced: most of a large command's input is one
 * long argument. */
static u8 *reserve_input(struct connection *connection, size_t *room)
{
    struct buffer *input = &connection->input;
    size_t held = input->size - connection->input_start;
    size_t announced = connection->parser == NULL ? 0 : resp_parser_announced(connection->parser);
    *room = u64_min(u64_max(held, SCRATCH_SIZE), READ_MAX);
    if (announced > held)
        *room = u64_min(*room, u64_max(announced - held, SCRATCH_SIZE));
    size_t needed = u64_max(input->size + *room, flow_input_reservation(connection));
    if (input->capacity < needed) {
        size_t doubled = u64_min(2 * input->capacity, connection->input_start + announced);
        input->capacity = u64_max(needed, doubled);
        input->data = memory_resize(input->data, input->capacity);
    }
    return input->data + input->size;
}

static void read_more(struct clients *clients, struct connection *connection)
{
    size_t size = 0;
    enum got got;
    if (connection->input.size == connection->input_start) {
        got = receive(clients, connection, clients->scratch, SCRATCH_SIZE, &size);
        if (got == GOT_BYTES) {
            size_t done = parse(clients, connection, clients->scratch, size);
            if (done < size && !connection->closed)
                buffer_append(&connection->input, clients->scratch + done, size - done);
        }
    } else {
        size_t room;
        u8 *to = reserve_input(connection, &room);
        got = receive(clients, connection, to, room, &size);
        if (got == GOT_BYTES) {
            connection->input.size += size;
            parse_held(clients, connection);
        }
    }
    if (got == GOT_END && connection->wait != WAIT_NOTHING)
        connection->hung_up = true; /* the end is read again after the commands that wait */
    else if (got == GOT_END)
        note_end_of_input(connection);
}

/* ---- one connection ---- */

/* Whether the input has to rest: a command waits, or nothing more is wanted. */
static bool input_rests(struct clients *clients, struct connection *connection)
{
    return clients->stopping || connection->end_of_input || connection->closing ||
           !flow_may_read(&clients->flow, connection);
}

/* Closes a connection that can send no more. If messages wait in its slots, they leave first: the
 * writes around them are executed. Those that wait for the client to read would never leave. */
static void close_after_publishing(struct clients *clients, struct connection *connection)
{
    if (connection->publishes == 0 || connection->deferred > 0 || connection->tracked != NULL ||
        connection->blocked != NULL) {
        port_close(clients, connection);
        return;
    }
    poller_remove(&clients->poller, connection->fd);
    flow_forget(&clients->flow, connection);
    note_end_of_input(connection);
}

/* Sends, goes on parsing as long as that makes room for more, closes what is done. */
void port_serve(struct clients *clients, struct connection *connection)
{
    for (;;) {
        (void)publishing_release(clients, connection);
        enum connection_sent sent = connection->tracked != NULL ? tracking_flush(connection)
                                                                : connection_flush_port(connection);
        if (publishing_release(clients, connection)) /* the flush has released a held reply */
            continue;
        if (sent == SENT_NOT_MORE) {
            close_after_publishing(clients, connection);
            return;
        }
        u32 output = sent == SENT_PARTLY ? EPOLLOUT : 0U;
        if ((connection->interest & EPOLLOUT) == 0)
            connection->drained_ns = clients->now_ns;
        watch(clients, connection, (connection->interest & ~(u32)EPOLLOUT) | output);
        if (connection->deferred > 0 && !clients->stopping)
            submit_deferred(clients, connection);
        if (connection->wait == WAIT_OUTPUT && !input_rests(clients, connection))
            watch(clients, connection, connection->interest | EPOLLIN);
        if (!connection_may_go_on(connection) || connection->closing || clients->stopping)
            return;
        watch(clients, connection, connection->interest | EPOLLIN);
        parse_held(clients, connection);
        if (connection->closed)
            return;
    }
}

/* Nothing may be popped for a blocked client that has left, even if unread input hides the end. */
static void suspend_input(struct clients *clients, struct connection *connection)
{
    u32 hang_up = connection->blocked != NULL && !connection->hung_up ? EPOLLRDHUP : 0U;
    watch(clients, connection, (connection->interest & ~(u32)EPOLLIN) | hang_up);
}

static void serve_event(struct clients *clients, struct connection *connection, u32 events)
{
    if (connection->closed)
        return;
    if (events & (EPOLLERR | EPOLLHUP)) {
        bounds_note_failure(clients, connection);
        close_after_publishing(clients, connection);
        return;
    }
    if (events & EPOLLRDHUP) {
        watch(clients, connection, connection->interest & ~(u32)EPOLLRDHUP);
        connection->hung_up = true;
        if (blocked_is_waiting(connection))
            note_end_of_input(connection);
    }
    if (events & EPOLLOUT)
        connection->drained_ns = clients->now_ns;
    if (events & EPOLLIN) {
        if (input_rests(clients, connection))
            suspend_input(clients, connection);
        else
            read_more(clients, connection);
    }
    if (!connection->closed)
        port_serve(clients, connection);
    watch_note_room(&clients->watches, connection);
    bounds_note(clients, connection);
}

static void serve_turns(struct clients *clients)
{
    bool refuses_all = clients->stopping || clients->stall_is_long || drain_refuses(clients);
    for (struct connection *next; (next = flow_next_turn(&clients->flow, refuses_all)) != NULL;) {
        port_serve(clients, next);
        bounds_note(clients, next);
    }
}

/* ---- accepting ---- */

static void refuse_connection(struct clients *clients, int fd)
{
    static const char text[] = ADMISSION_ERROR;
    (void)sockets_send(fd, text, sizeof(text) - 1);
    sockets_close(fd);
    clients->counters.rejected++;
}

static void complain(struct clients *clients, const char *text)
{
    REPORT_LIMITED(clients->report, &clients->lines.lacks, REPORT_WARN, "clients", "%s", text);
}

/* No descriptor is left: one is kept for telling a client so. Without it the connection would stay
 * in the queue and wake us for ever. Returns false when nobody waits: the kernel looks for a
 * descriptor before it looks whether somebody does. */
static bool refuse_without_descriptor(struct clients *clients, const struct listeners *listeners)
{
    sockets_close(clients->spare_fd);
    int fd = sockets_accept(listeners);
    if (fd >= 0)
        refuse_connection(clients, fd);
    clients->spare_fd = poller_spare(&clients->poller);
    if (clients->spare_fd < 0)
        watch_listener(clients, false);
    complain(clients,
             "cannot accept a client: out of file descriptors; raise the limit on open files");
    return fd >= 0;
}

/* The kernel has no memory for a connection. It stays in the queue, and would wake us for ever. */
static void listen_later(struct clients *clients)
{
    watch_listener(clients, false);
    complain(clients, "cannot accept a client: out of memory");
}

static void admit(struct clients *clients, int fd, bool is_sentinel)
{
    struct host *host;
    if (!hosts_enter(&clients->hosts, fd, &host)) {
        bounds_refuse_host(clients, fd);
        return;
    }
    bounds_tune(clients, fd);
    clients->last_id = client_id_next(clients->last_id);
    struct connection *connection =
        connection_create(fd, clients->last_id, clients->now_ns, &clients->bounds);
    connection->host = host;
    connection->is_sentinel = is_sentinel;
    admission_enter(clients, connection);
    connection->interest = EPOLLIN;
    connection->redirect = clients->options.redirect;
    connection->user = is_sentinel && clients->options.sentinel_is_open
                           ? access_guest(&clients->access)
                           : clients->access.first;
    connection->guard = atomic_load(&clients->tls_mode) == TLS_OFF ? GUARD_NONE : GUARD_UNDECIDED;
    connection->next = clients->connections;
    if (connection->next != NULL)
        connection->next->previous = connection;
    clients->connections = connection;
    clients->connection_count++;
    clients->counters.accepted++;
    if (!poller_add(&clients->poller, fd, EPOLLIN, connection))
        port_close(clients, connection);
    else
        bounds_note(clients, connection);
}

static bool accept_from(struct clients *clients, const struct listeners *listeners)
{
    for (int i = 0; i < ACCEPTS_MAX; i++) {
        int fd = sockets_accept(listeners);
        int failure = fd < 0 ? errno : 0;
        if (fd >= 0 && !admission_make_room(clients))
            refuse_connection(clients, fd);
        else if (fd >= 0 && users_keep_out(clients, fd))
            clients->counters.rejected++;
        else if (fd >= 0)
            admit(clients, fd, listeners == &clients->sentinel_listeners);
        else if ((failure == EMFILE || failure == ENFILE) &&
                 !refuse_without_descriptor(clients, listeners))
            failure = EAGAIN;
        else if (failure == ENOBUFS || failure == ENOMEM)
            listen_later(clients);
        if (failure == EAGAIN || !clients->listening)
            return false;
    }
    return true;
}

bool port_accept(struct clients *clients)
{
    bool more = accept_from(clients, &clients->listeners);
    return accept_from(clients, &clients->sentinel_listeners) || more;
}

/* ---- what other threads ask for ---- */

static void stop_input(struct clients *clients)
{
    clients->stopping = true;
    pubsub_flush(&clients->pubsub);
    clients->pubsub.send = NULL; /* the peers may now be destroyed */
    clients->options.is_unreachable = NULL;
    clients->options.judge = NULL;
    port_close_listeners(clients);
    dispatch_post(clients);
    mutex_lock(&clients->shared.lock);
    clients->shared.input_stopped = true;
    condition_broadcast(&clients->shared.changed);
    mutex_unlock(&clients->shared.lock);
}

/* Serves the connections that were handed over. Returns whether the thread is to end. */
static bool serve_handed_over(struct clients *clients)
{
    mutex_lock(&clients->shared.lock);
    struct connection *first = clients->shared.port_first;
    clients->shared.port_first = NULL;
    bool stop = clients->shared.stop_asked && !clients->stopping;
    bool end = clients->shared.end_asked;
    mutex_unlock(&clients->shared.lock);
    if (stop)
        stop_input(clients);
    while (first != NULL) {
        struct connection *connection = first;
        first = connection->port_next;
        connection_note_taken(connection);
        if (!connection->closed) {
            if (clients->drain.active)
                drain_note_answer(clients, connection);
            dispatch_resume(clients, connection);
            port_serve(clients, connection);
            bounds_note(clients, connection);
        }
        connection_release(connection, 1);
    }
    return end;
}

/* ---- push messages ---- */

static void disconnect_slow_subscriber(struct clients *clients, struct connection *connection)
{
    char address[SOCKET_NAME_SIZE];
    char most[QUANTITY_TEXT_SIZE];
    clients->counters.slow_subscribers++;
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->push.slow_lines, REPORT_WARN, "clients",
                   "client %llu at %s disconnected: slow subscriber with %llu bytes pending "
                   "(client-output-bytes: %s)",
                   (unsigned long long)connection->id, address,
                   (unsigned long long)connection_memory(connection),
                   quantity_format_bytes(clients->bounds.output_max, most));
    port_close(clients, connection);
}

static void disconnect_after_gap(struct clients *clients, struct connection *connection)
{
    char address[SOCKET_NAME_SIZE];
    clients->counters.gap_subscribers++;
    connection_address(connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->push.slow_lines, REPORT_WARN, "clients",
                   "client %llu at %s disconnected: the subscriber may have missed messages",
                   (unsigned long long)connection->id, address);
    (void)connection_flush_port(connection);
    port_close(clients, connection);
}

static void serve_pushed(struct clients *clients)
{
    pubsub_flush(&clients->pubsub);
    publishing_receive(clients, false);
    /* A connection may publish while it is served, and so schedule others. */
    while (clients->push.scheduled != NULL) {
        struct connection *connection = push_take(&clients->push);
        if (!connection->closed && connection->too_slow)
            disconnect_slow_subscriber(clients, connection);
        if (!connection->closed && connection->has_gap)
            disconnect_after_gap(clients, connection);
        if (!connection->closed)
            port_serve(clients, connection);
        bounds_note(clients, connection);
        connection_release(connection, 1);
    }
}

static void invalidate_caches(struct clients *clients)
{
    struct tracking_table *table = &clients->tracking.table;
    table->keys_max = clients->tunables.tracked_keys_max;
    table->bytes_max = clients->bounds.memory_max / 2;
    tracking_work(&clients->tracking, clients->now_ns, stall_stale_from_ns(clients));
}

static void count_subscribers(struct clients *clients)
{
    const struct clients_options *options = &clients->options;
    struct census *census = &clients->census;
    if (clients->sentinel.in_use && options->mode == REDIS_MODE_ALL)
        census->is_wanted = true;
    if (!census->is_wanted)
        return;
    if (clients->configuration.feature < FEATURE_QUOTAS)
        dispatch_take_members(clients);
    if (clients->configuration.feature >= FEATURE_QUOTAS)
        census_work(census, clients->now_ns, clients->stopping ? NULL : options->is_connected,
                    options->judge_context);
}

/* ---- the thread ---- */

static void round_of_events(struct clients *clients, const struct epoll_event *events, int count)
{
    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr == clients) {
            if (clients->listeners.set >= 0)
                (void)port_accept(clients);
        } else if (events[i].data.ptr != &clients->poller) {
            serve_event(clients, events[i].data.ptr, events[i].events);
        }
    }
}

static void listen_again(struct clients *clients)
{
    if (clients->listeners.set < 0)
        return;
    if (clients->spare_fd < 0)
        clients->spare_fd = poller_spare(&clients->poller);
    if (clients->spare_fd >= 0)
        watch_listener(clients, true);
}

/* What the last answers may have left in the list of those that want the port. */
static void drop_handed_over(struct clients *clients)
{
    clients_flush(clients);
    mutex_lock(&clients->shared.lock);
    struct connection *first = clients->shared.port_first;
    clients->shared.port_first = NULL;
    mutex_unlock(&clients->shared.lock);
    while (first != NULL) {
        struct connection *connection = first;
        first = connection->port_next;
        connection_release(connection, 1);
    }
}

static void close_all(struct clients *clients)
{
    drop_handed_over(clients);
    while (clients->connections != NULL) {
        (void)connection_flush_port(clients->connections);
        port_close(clients, clients->connections);
    }
    while (clients->push.scheduled != NULL)
        connection_release(push_take(&clients->push), 1);
    release_buried(clients);
}

/* Of two timeouts; -1: never. */
static int sooner(int one, int other)
{
    return one < 0 || (other >= 0 && other < one) ? other : one;
}

/* How long the thread may sleep when nothing happens. */
static int patience_ms(struct clients *clients, bool waits_for_descriptor)
{
    if (clients->push.scheduled != NULL)
        return 0;
    int patience = sooner(bounds_timeout_ms(clients), sentinel_timeout_ms(clients));
    int other = clients->drain.active  ? DRAIN_LOOK_MS
                : clients->stalled     ? STALL_LOOK_MS
                : waits_for_descriptor ? LISTEN_AGAIN_MS
                                       : -1;
    struct watch_clock clock = port_watch_clock(clients);
    int told =
        sooner(watch_timeout_ms(&clients->watches, clock), keyspace_timeout_ms(&clients->keyspace));
    patience = sooner(patience, flow_timeout_ms(&clients->flow));
    patience = sooner(patience, publishing_timeout_ms(clients));
    patience = sooner(patience, admission_timeout_ms(clients));
    patience = sooner(patience, sooner(shedding_timeout_ms(clients), fan_out_timeout_ms(clients)));
    patience = sooner(patience, tracking_table_timeout_ms(&clients->tracking.table, clock.now_ns,
                                                          clock.stale_from_ns));
    patience = sooner(patience, census_timeout_ms(&clients->census, clients->now_ns));
    patience = sooner(
        patience, blocking_steps_timeout_ms(&clients->waiters, clock.now_ns, clock.stale_from_ns));
    return sooner(sooner(patience, other), sooner(told, users_timeout_ms(clients)));
}

void port_run(void *context)
{
    struct clients *clients = context;
    struct epoll_event events[EVENTS_MAX];
    for (bool end = false; !end;) {
        bool waits = clients->listeners.set >= 0 && !clients->listening;
        int count = poller_wait(&clients->poller, events, EVENTS_MAX, patience_ms(clients, waits));
        clients->now_ns = clock_monotonic_ns();
        crowd_look(&clients->crowd, clients->now_ns);
        info_note_rate(clients);
        stall_look(clients);
        shedding_refresh(clients);
        flow_update(&clients->flow, clients->tunables.leader_wait_ns, clients->now_ns);
        if (waits)
            listen_again(clients);
        users_take(clients);
        admission_follow_limit(clients);
        publishing_resume(clients);
        round_of_events(clients, events, count);
        end = serve_handed_over(clients);
        serve_turns(clients);
        blocking_work(clients);
        if (watch_work(&clients->watches, port_watch_clock(clients), count == 0)) {
            serve_pushed(clients);
            watch_end_slice(&clients->watches);
        }
        invalidate_caches(clients);
        keyspace_work(&clients->keyspace);
        raft_events_work(&clients->events);
        sentinel_work(clients);
        shedding_work(clients);
        serve_pushed(clients);
        fan_out_work(clients);
        users_seed(clients);
        dispatch_post(clients);
        stall_work(clients);
        drain_work(clients);
        bounds_work(clients);
        admission_work(clients);
        count_subscribers(clients);
        publishing_end_round(clients);
        figures_work(clients);
        release_buried(clients);
    }
    close_all(clients);
}
