/* accept.c - accepts connections, or refuses them. */
#include <errno.h>

#include "server/clients/commands/client_ids.h"
#include "server/clients/port/admission.h"

enum {
    ACCEPTS_MAX = 64,     /* in one round */
    LISTEN_AGAIN_MS = 100 /* after descriptors or the kernel's memory ran out */
};

static void watch_listener(struct clients *clients, bool listening)
{
    if (clients->port->listening == listening)
        return;
    u32 interest = listening ? EPOLLIN : 0U;
    if (clients->port->sentinel_listeners.set >= 0)
        (void)poller_change(&clients->poller, clients->port->sentinel_listeners.set, interest,
                            clients);
    if (poller_change(&clients->poller, clients->port->listeners.set, interest, clients))
        clients->port->listening = listening;
}

static void refuse_connection(struct clients *clients, int fd, const char *error)
{
    (void)sockets_send(fd, error, strlen(error));
    sockets_close(fd);
    clients->counters.rejected++;
}

static void complain(struct clients *clients, const char *text)
{
    REPORT_LIMITED(clients->report, &clients->lines.lacks, REPORT_WARN, "clients", "%s", text);
}

/* The spare descriptor lets the port refuse a client, which would otherwise stay in the queue and
 * keep waking it. Returns false if none was waiting: accept fails before it looks. */
static bool refuse_without_descriptor(struct clients *clients, const struct listeners *listeners)
{
    sockets_close(clients->port->spare_fd);
    int fd = sockets_accept(listeners);
    if (fd >= 0)
        refuse_connection(clients, fd, ADMISSION_ERROR);
    clients->port->spare_fd = poller_spare(&clients->poller);
    if (clients->port->spare_fd < 0)
        watch_listener(clients, false);
    complain(clients,
             "cannot accept a client: out of file descriptors; raise the limit on open files");
    return fd >= 0;
}

/* The kernel has no memory for a connection. It stays in the queue, and would keep waking us. */
static void listen_later(struct clients *clients)
{
    watch_listener(clients, false);
    complain(clients, "cannot accept a client: out of memory");
}

struct connection *port_add_connection(struct clients *clients, int fd, struct host *host)
{
    clients->port->last_id = client_id_next(clients->port->last_id);
    struct connection *connection =
        connection_create(fd, clients->port->last_id, clients->now_ns, &clients->account);
    connection->host = host;
    admission_enter(clients, connection);
    connection->interest = EPOLLIN;
    connection->modes.redirect = clients->options.redirect;
    connection->user = clients->access.first;
    connection_list(&clients->connections, connection);
    clients->connection_count++;
    clients->counters.accepted++;
    return connection;
}

static void admit(struct clients *clients, int fd, bool is_sentinel)
{
    struct host *host = NULL;
    if (!hosts_enter(&clients->port->hosts, fd, &host)) {
        refuse_connection(clients, fd, bounds_refuse_host(clients));
        return;
    }
    bounds_tune(clients, fd);
    struct connection *connection = port_add_connection(clients, fd, host);
    connection->is_sentinel = is_sentinel;
    if (is_sentinel && clients->options.sentinel.is_open)
        connection->user = access_guest(&clients->access);
    connection->input.guard =
        atomic_load(&clients->port->tls_mode) == TLS_OFF ? GUARD_NONE : GUARD_UNDECIDED;
    if (!poller_add(&clients->poller, fd, EPOLLIN, connection))
        port_close(clients, connection, END_RESET);
    else
        bounds_note(clients, connection);
}

static bool accept_from(struct clients *clients, const struct listeners *listeners)
{
    for (int i = 0; i < ACCEPTS_MAX; i++) {
        int fd = sockets_accept(listeners);
        int failure = fd < 0 ? errno : 0;
        if (fd >= 0 && !admission_make_room(clients))
            refuse_connection(clients, fd, ADMISSION_ERROR);
        else if (fd >= 0 && users_keep_out(clients, fd))
            clients->counters.rejected++;
        else if (fd >= 0)
            admit(clients, fd, listeners == &clients->port->sentinel_listeners);
        else if ((failure == EMFILE || failure == ENFILE) &&
                 !refuse_without_descriptor(clients, listeners))
            failure = EAGAIN;
        else if (failure == ENOBUFS || failure == ENOMEM)
            listen_later(clients);
        if (failure == EAGAIN || !clients->port->listening)
            return false;
    }
    return true;
}

bool port_accept(struct clients *clients)
{
    bool more = accept_from(clients, &clients->port->listeners);
    return accept_from(clients, &clients->port->sentinel_listeners) || more;
}

void port_close_listeners(struct clients *clients)
{
    sockets_stop_listening(&clients->port->listeners);
    sockets_stop_listening(&clients->port->sentinel_listeners);
}

int accept_timeout_ms(struct clients *clients)
{
    const struct port *port = clients->port;
    return port->listeners.set >= 0 && !port->listening ? LISTEN_AGAIN_MS : -1;
}

void accept_work(struct clients *clients)
{
    struct port *port = clients->port;
    if (accept_timeout_ms(clients) < 0)
        return;
    if (port->spare_fd < 0)
        port->spare_fd = poller_spare(&clients->poller);
    if (port->spare_fd >= 0)
        watch_listener(clients, true);
}
