/* gateway.h - the core of raftgate, which carries clients to whichever server is ready.
 *
 * common/gateway_protocol.h defines the terms and the protocol, and inside.h the states. The core
 * has no thread and no global. It reaches the system only through the seams (sockets.h, clock.h,
 * memory.h, seed.h) and `dial`, so the simulator can run it.
 *
 * Thread: one, except for gateway_wake. Only gateway_run blocks. */
#ifndef MAILRAFT_GATEWAY_H
#define MAILRAFT_GATEWAY_H

#include "common/report.h"
#include "common/sockets.h"

struct gateway;
struct tls;

constexpr u32 GATEWAY_SERVERS_MAX = 64;
constexpr u32 GATEWAY_LISTENERS_MAX = 8;
constexpr u32 GATEWAY_NAME_SIZE = 272;

constexpr u64 GATEWAY_MEMORY_BYTES = 1024 * MIB;
constexpr u64 GATEWAY_SILENCE_NS = 500 * NS_PER_MS;
constexpr u64 GATEWAY_STOP_NS = 10 * NS_PER_S;

/* One address of one HOST. */
struct gateway_server {
    char name[GATEWAY_NAME_SIZE]; /* "host:port", which its certificate must match */
    char address[80];             /* "ip:port"; it identifies the server */
    u32 rank;                     /* the position of its HOST on the command line */
};

struct gateway_options {
    /* Begins to connect. Returns a non-blocking socket, or -1 and errno. While the socket connects,
     * sending and receiving fail with EAGAIN, and afterwards with the reason of a failure. */
    int (*dial)(void *context, const struct gateway_server *server);
    void *context;
    struct report *report; /* borrowed */
    struct tls *tls;       /* borrowed; NULL: plaintext */
    const char *tls_name;  /* that certificates must have; NULL: the server's host; "": any */
    bool prefers_first;    /* choose the ready server of the lowest rank, instead of the leader */
    /* For each of these, 0 selects the default above. */
    u64 memory_bytes; /* above it, the largest client is disconnected */
    u64 silence_ns;   /* after which a server is left, if the round trip is short */
    u64 stop_ns;      /* the longest time from gateway_stop to the end */
};

/* Why all lanes left a server: X(name, label of the metric, words for the log) */
#define GATEWAY_MOVE_CAUSES(X)                                             \
    X(MOVE_LINK_LOST, "link_lost", "the connection to the server is lost") \
    X(MOVE_SILENCE, "silence", "the server does not respond")              \
    X(MOVE_NOT_READY, "not_ready", "the server is stopping, lags or has no leader")

enum gateway_move_cause : u8 {
#define X(name, label, words) name,
    GATEWAY_MOVE_CAUSES(X)
#undef X
        MOVE_CAUSES
};

/* Why the gateway disconnected a client that had not left: X(name, label, words) */
#define GATEWAY_DROP_CAUSES(X)                                                       \
    X(DROP_NOT_RESUMED, "not_resumed",                                               \
      "the server could not restore its login, state or messages")                   \
    X(DROP_PINNED, "pinned", "it has state that cannot move to another server")      \
    X(DROP_MEMORY, "memory", "it was the largest client when --memory was exceeded") \
    X(DROP_RESTORE, "restore", "the cluster was restored or replaced")               \
    X(DROP_NO_SERVER, "no_server", "no server could take it")                        \
    X(DROP_CAPACITY, "capacity", "the limit on clients or open files is reached")    \
    X(DROP_STOP, "stop", "the gateway stopped before its commands were answered")

enum gateway_drop_cause : u8 {
#define X(name, label, words) name,
    GATEWAY_DROP_CAUSES(X)
#undef X
        DROP_CAUSES
};

struct gateway_counters {
    /* Now */
    bool is_ready; /* a server is ready, and the gateway does not stop */
    u32 clients;
    u32 clients_waiting; /* for a server */
    u32 servers, servers_connected, servers_ready;
    u64 memory_bytes; /* that clients hold */
    /* Since the start */
    u64 accepted;
    u64 resumed; /* attachments of clients that had been attached before */
    u64 resent_bytes;
    u64 input_bytes, output_bytes; /* from and to clients */
    u64 moves[MOVE_CAUSES];
    u64 dropped[DROP_CAUSES];
    u64 protocol_errors; /* links that were closed because the server broke the protocol */
};

/* Errors: ERROR_SYSTEM. */
WARN_UNUSED enum error_code gateway_create(const struct gateway_options *options,
                                           struct gateway **gateway, struct error *error);
/* Closes all its sockets. NULL is a no-op. */
void gateway_destroy(struct gateway *gateway);

/* Replaces the list of servers; those beyond GATEWAY_SERVERS_MAX are ignored. A link to an address
 * that is no longer listed stays until it fails or has no lanes. */
void gateway_set_servers(struct gateway *gateway, const struct gateway_server *servers, u32 count);

/* Accepts clients there. `listeners` is borrowed; the gateway closes it when it begins to stop or
 * is destroyed. Errors: ERROR_SYSTEM. */
WARN_UNUSED enum error_code gateway_listen(struct gateway *gateway, struct listeners *listeners,
                                           struct error *error);
/* Takes a connected client's socket, also on failure. */
void gateway_adopt(struct gateway *gateway, int fd);

/* Runs one round: calls poller_wait once, for at most `timeout_ms` (-1: until the next event or
 * timer), and does all that is due. Returns false once the gateway has stopped. */
bool gateway_run(struct gateway *gateway, int timeout_ms);
/* Ends the current or the next wait. Thread: any, and signal handlers. */
void gateway_wake(struct gateway *gateway);

/* Closes the listeners, and asks the servers to close each lane when that is harmless. */
void gateway_stop(struct gateway *gateway);

void gateway_count(const struct gateway *gateway, struct gateway_counters *counters);
/* Why no server is ready, as one line; NULL if one is. Valid until the next call of any function.
 */
const char *gateway_trouble(struct gateway *gateway);

/* ---- for tests ---- */

/* Treats the server in use as silent in the next round, so all lanes move if another is ready. */
void gateway_suspect(struct gateway *gateway);
/* Asserts all invariants. It visits every client. */
void gateway_audit(const struct gateway *gateway);

#endif
