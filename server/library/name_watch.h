/* name_watch.h - warns when a server's host name does not lead others to where it listens.
 *
 * A server resolves its own name once, when it starts to listen. That goes wrong if /etc/hosts maps
 * the name to loopback, as Debian does, or if the name gets another address later. The server never
 * changes its listening address by itself: that could expose a port.
 *
 * Thread: the watchdog's once it runs, except for name_watch_warning. No call waits for the name
 * service. */
#ifndef MAILRAFT_LIBRARY_NAME_WATCH_H
#define MAILRAFT_LIBRARY_NAME_WATCH_H

#include "common/report.h"
#include "common/resolver.h"
#include "common/sync.h"
#include "server/peers/peers.h"
#include "server/status/health.h"

enum { WATCHED_PORTS_MAX = 2 };

/* Both texts are borrowed. */
struct watched_port {
    const char *address;   /* HOST:PORT, as configured */
    const char *listening; /* the IP addresses that it was bound to, separated by ", " */
};

struct name_watch {
    struct peers *peers; /* NULL: not started */
    struct report *report;
    struct watched_port ports[WATCHED_PORTS_MAX];
    u32 port_count;
    /* One check resolves the ports' names in turn, and then the peers' if it needs them. */
    struct resolver resolver;
    u64 due_ns;
    u32 step;
    const struct watched_port *on_loopback; /* found by this check; NULL: none */
    struct mutex lock;                      /* a leaf */
    char warning[HEALTH_WHY_SIZE];          /* Guarded by lock; "": none */
};

void name_watch_init(struct name_watch *watch, struct peers *peers, struct report *report);
/* A no-op if it was never initialised. */
void name_watch_deinit(struct name_watch *watch);

/* Ignores a port that is given by an IP address or as localhost. */
void name_watch_add(struct name_watch *watch, struct watched_port port);

/* Continues or begins a check, and logs a change of its result. */
void name_watch_look(struct name_watch *watch, u64 now_ns);

/* Copies the result of the last check; "": no problem. Thread: any. */
void name_watch_warning(struct name_watch *watch, char warning[HEALTH_WHY_SIZE]);

#endif
