/* client.h - a client that speaks RESP over a simulated socket.
 *
 * It writes and reads at its own pace, and passes each whole value to its owner: a scenario
 * (script.c) or the chaos workload (workload.h). All of it runs in events of the world. */
#ifndef MAILRAFT_SIM_PORT_CLIENT_H
#define MAILRAFT_SIM_PORT_CLIENT_H

#include "tools/raftsim/port/host.h"

/* A scalar, or the head of an aggregate whose elements follow. */
struct resp_value {
    u8 type; /* its first byte; 0: there is no further value */
    bool is_null;
    const u8 *text; /* the line, or the bytes of a bulk string */
    size_t size;
    i64 number; /* an integer, or the number of elements; a map has two for each entry */
};

struct resp_cursor {
    const u8 *at;
    const u8 *end;
};

/* Takes the next value of a complete reply. */
struct resp_value resp_next(struct resp_cursor *cursor);
bool resp_is(const struct resp_value *value, const char *text);
bool resp_begins(const struct resp_value *value, const char *text);
/* Whether the reply is a message or an invalidation, in RESP2 or RESP3. */
bool resp_is_push(struct resp_cursor reply);

enum client_ending { ENDING_NONE, ENDING_SHUTDOWN, ENDING_CLOSE, ENDING_RESET };

struct resp_client_ops {
    void (*take)(struct resp_client *client, struct resp_cursor reply);
    /* Called after it has written, read or been disconnected. May be NULL. */
    void (*moved)(struct resp_client *client);
    void (*destroy)(struct resp_client *client);
};

struct resp_client {
    struct resp_client *next;
    const struct resp_client_ops *ops;
    struct sim_socket socket;

    /* The owner may change these, and then calls resp_client_wake. */
    struct buffer unsent;      /* from `unsent_start` on */
    u32 write_bytes_max;       /* each write has a random size up to this; 0: no limit */
    u64 read_bytes_per_s;      /* 0: no limit */
    u64 reads_from_ns;         /* TIME_NEVER: it does not read */
    enum client_ending ending; /* once everything is written */

    size_t unsent_start;
    u64 writes_from_ns;
    struct buffer input;    /* an incomplete value */
    u64 timer_ns;           /* of its earliest pending event; 0: none */
    bool has_partial_reply; /* it had one when it was closed */
    bool is_closed;         /* by either side */
};

/* Returns false if the server does not listen. Otherwise ops->destroy is called at the end. */
bool resp_client_connect(struct resp_client *client, const struct resp_client_ops *ops,
                         struct sim_port *port, u64 buffer_bytes, u64 latency_ns);
/* Lets it write and read at that time, or as soon as possible. */
void resp_client_wake(struct resp_client *client, u64 time_ns);
/* Closes at once, and drops what is unsent. */
void resp_client_close(struct resp_client *client, bool resets);
void resp_clients_destroy(struct ports *ports);

/* The offset in its stream at which the next queued byte will be. */
static inline u64 resp_client_queued(const struct resp_client *client)
{
    return client->socket.in.written + client->unsent.size - client->unsent_start;
}

/* ---- script.c, witness.c, deadlines.c and workload.c, for host.c ---- */

const char *script_client_act(struct cluster *cluster, const char *name, server_id via,
                              const struct scenario_client *line);
bool script_client_look(struct cluster *cluster, const char *name, u32 nth,
                        struct port_client_state *state);
void witness_port_applied(struct cluster *cluster, u64 index, const u8 *command, size_t size,
                          const struct buffer *reply);
/* The port's drain has returned. */
void deadlines_check_drained(struct sim_port *port);
/* NULL is a no-op. */
void workload_destroy(struct workload *workload);

#endif
