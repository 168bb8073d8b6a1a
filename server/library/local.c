/* local.c - the transport of servers that share a process: see mailraft_transport.h.
 *
 * A connection is a pair of sockets, one end for each server. A duplicate of one end is kept, to
 * end the connection when the way is cut; the library's shutdown ends it for all. */
#include "server/library/local.h"

#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/memory.h"
#include "common/sync.h"
#include "server/include/mailraft_transport.h"

struct port {
    struct port *next;
    char *address;
    mailraft_take *take;
    void *taker;
};

/* From one server to another: a connection, or a cut. */
struct way {
    struct way *next;
    char *from; /* of a cut, both: NULL, any */
    char *to;
    int socket; /* of a connection: the duplicate */
};

struct local {
    struct mailraft_transport transport; /* first: handed out */
    struct mutex lock;                   /* `take` is called under it, and waits for nobody */
    /* Guarded by lock. */
    struct port *ports;
    struct way *connections;
    struct way *cuts;
};

static struct local *local_of(struct mailraft_transport *transport)
{
    return CONTAINER_OF(transport, struct local, transport);
}

/* ---- ways ---- */

static char *copy_or_null(const char *text)
{
    return text == NULL ? NULL : memory_copy_string(text);
}

static void add_way(struct way **to, const char *from, const char *address, int socket)
{
    struct way *way = memory_alloc(sizeof(*way));
    *way = (struct way){*to, copy_or_null(from), copy_or_null(address), socket};
    *to = way;
}

/* Frees the way that `*at` points to, which then points to the next. */
static void drop_way(struct way **at)
{
    struct way *way = *at;
    *at = way->next;
    if (way->socket >= 0)
        (void)close(way->socket);
    memory_free(way->from);
    memory_free(way->to);
    memory_free(way);
}

static bool matches(const char *pattern, const char *address)
{
    return pattern == NULL || strcmp(pattern, address) == 0;
}

static bool is_cut(const struct local *local, const char *from, const char *to)
{
    const struct way *cut = local->cuts;
    while (cut != NULL && !(matches(cut->from, from) && matches(cut->to, to)))
        cut = cut->next;
    return cut != NULL;
}

static bool is_over(int socket)
{
    struct pollfd polled = {.fd = socket};
    return poll(&polled, 1, 0) > 0; /* for nothing but its end */
}

/* Forgets the connections that have ended, and ends those whose way is cut. */
static void look_around(struct local *local)
{
    for (struct way **at = &local->connections; *at != NULL;) {
        if (is_cut(local, (*at)->from, (*at)->to))
            (void)shutdown((*at)->socket, SHUT_RDWR);
        if (is_over((*at)->socket))
            drop_way(at);
        else
            at = &(*at)->next;
    }
}

/* ---- the transport ---- */

static struct port *find_port(const struct local *local, const char *address)
{
    struct port *port = local->ports;
    while (port != NULL && strcmp(port->address, address) != 0)
        port = port->next;
    return port;
}

static bool local_listen(void *context, const char *address, mailraft_take *take, void *taker,
                         void **port, char *trouble)
{
    struct local *local = context;
    mutex_lock(&local->lock);
    bool is_free = find_port(local, address) == NULL;
    if (is_free) {
        struct port *made = memory_alloc(sizeof(*made));
        *made = (struct port){local->ports, memory_copy_string(address), take, taker};
        local->ports = made;
        *port = made;
    }
    mutex_unlock(&local->lock);
    if (!is_free)
        strcpy(trouble, "address already in use");
    return is_free;
}

static void local_unlisten(void *context, void *handle)
{
    struct local *local = context;
    struct port *port = handle;
    mutex_lock(&local->lock);
    struct port **at = &local->ports;
    while (*at != port)
        at = &(*at)->next;
    *at = port->next;
    mutex_unlock(&local->lock);
    memory_free(port->address);
    memory_free(port);
}

/* A pair of sockets, and a duplicate of the first. */
static bool make_ends(int ends[3])
{
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    ends[2] = fcntl(ends[0], F_DUPFD_CLOEXEC, 0);
    if (ends[2] >= 0)
        return true;
    (void)close(ends[0]);
    (void)close(ends[1]);
    return false;
}

/* It is there at once, or not at all. */
static int local_connect(void *context, const char *caller, const char *address, int timeout_ms,
                         int cancel, char *trouble)
{
    (void)timeout_ms, (void)cancel;
    struct local *local = context;
    int ends[3] = {-1, -1, -1};
    mutex_lock(&local->lock);
    look_around(local);
    const struct port *port = find_port(local, address);
    if (port == NULL) {
        strcpy(trouble, "no server is listening");
    } else if (is_cut(local, caller, address)) {
        strcpy(trouble, "the link is cut");
    } else if (!make_ends(ends)) {
        strcpy(trouble, "out of file descriptors");
        ends[0] = -1;
    } else {
        add_way(&local->connections, caller, address, ends[2]);
        port->take(port->taker, ends[1], caller);
    }
    mutex_unlock(&local->lock);
    return ends[0];
}

/* ---- cuts ---- */

bool local_is_transport(const struct mailraft_transport *transport)
{
    return transport != NULL && transport->connect == local_connect;
}

void mailraft_local_cut(struct mailraft_transport *transport, const char *from, const char *to)
{
    struct local *local = local_of(transport);
    mutex_lock(&local->lock);
    add_way(&local->cuts, from, to, -1);
    look_around(local);
    mutex_unlock(&local->lock);
}

void mailraft_local_heal(struct mailraft_transport *transport)
{
    struct local *local = local_of(transport);
    mutex_lock(&local->lock);
    while (local->cuts != NULL)
        drop_way(&local->cuts);
    mutex_unlock(&local->lock);
}

/* ---- made and freed ---- */

struct mailraft_transport *mailraft_local_create(void)
{
    struct local *local = memory_alloc_zero(1, sizeof(*local));
    local->transport = (struct mailraft_transport){.size = sizeof(local->transport),
                                                   .context = local,
                                                   .listen = local_listen,
                                                   .unlisten = local_unlisten,
                                                   .connect = local_connect};
    mutex_init(&local->lock);
    return &local->transport;
}

void mailraft_local_destroy(struct mailraft_transport *transport)
{
    if (transport == NULL)
        return;
    struct local *local = local_of(transport);
    ASSERT(local->ports == NULL); /* else a server still runs */
    while (local->connections != NULL)
        drop_way(&local->connections);
    while (local->cuts != NULL)
        drop_way(&local->cuts);
    mutex_deinit(&local->lock);
    memory_free(local);
}
