/* port.h - runs the shipped client port on every simulated server.
 *
 * The rest of the simulator calls this folder only through `struct port_ops`, so that a program
 * which never names `port_ops`, such as the playground, links neither it nor the client port. */
#ifndef MAILRAFT_SIM_PORT_H
#define MAILRAFT_SIM_PORT_H

#include "tools/raftsim/world/cluster.h"

struct chaos_options;
struct chaos_plan;
struct machine;
struct scenario_client;
struct server_world;
struct sim_server;

/* What a scenario can expect of one of its clients. Borrowed until time passes. */
struct port_client_state {
    u64 replies;
    u64 errors; /* among the replies */
    u64 pushes;
    bool is_closed;
    const char *reply; /* the start of the last one; "nil" for a null */
};

struct port_ops {
    /* Whether this key of cluster.conf configures the port. If so, `*code` is ERROR_CONFIG for a
     * value that raftd would refuse. */
    bool (*check_setting)(const char *key, const char *value, enum error_code *code,
                          struct error *error);
    void (*create)(struct cluster *cluster);
    void (*destroy)(struct cluster *cluster);

    /* One life of a server, on its main thread: before and after server_create, and before and
     * after server_destroy. `detach` is also due if server_create fails. */
    void (*attach)(struct sim_server *server, struct machine *machine, struct server_world *world);
    void (*open)(struct sim_server *server);
    void (*stop)(struct sim_server *server);
    void (*detach)(struct sim_server *server);
    /* Begins a graceful stop, which ends by stopping the server. */
    void (*drain)(struct sim_server *server);
    /* The server's process is ending. `closed`: its kernel closes the connections. */
    void (*down)(struct sim_server *server, bool closed);
    /* The first server applies a command that a port has submitted. */
    void (*applied)(struct cluster *cluster, u64 index, const u8 *command, size_t size);

    /* Carries out a scenario's `client` line. Returns NULL, or why it cannot. */
    const char *(*act)(struct cluster *cluster, const char *name, server_id via,
                       const struct scenario_client *line);
    /* The nth client of this name, from 0; false if there is none. */
    bool (*look)(struct cluster *cluster, const char *name, u32 nth,
                 struct port_client_state *state);
};

extern const struct port_ops port_ops;

/* Turns a chaos run into one that tests the port: draws its settings, and adapts the plan. */
void port_chaos_prepare(struct cluster_config *config, struct chaos_plan *plan);
/* Runs clients and faults, heals, and ends with the final checks. Returns the number of commands
 * sent. */
u64 port_chaos_run(struct cluster *cluster, const struct chaos_options *options,
                   struct chaos_plan *plan);

#endif
