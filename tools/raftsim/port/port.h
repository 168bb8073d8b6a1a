/* port.h - runs the shipped client port on every simulated server.
 *
 * The rest of the simulator calls this folder only through `struct port_ops`, so that a program
 * which never names `port_ops`, such as the playground, links neither it nor the client port. */
#ifndef MAILRAFT_SIM_PORT_H
#define MAILRAFT_SIM_PORT_H

#include "tools/raftsim/port/tally.h"
#include "tools/raftsim/world/cluster.h"

#define PORT_PASSWORD "secret" /* of chaos runs with requirepass */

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
    bool (*open)(struct sim_server *server); /* false: the server must not run */
    void (*stop)(struct sim_server *server);
    void (*detach)(struct sim_server *server);
    /* Begins a graceful stop, which ends by stopping the server. */
    void (*drain)(struct sim_server *server);
    /* The server's process is ending. `closed`: its kernel closes the connections. */
    void (*down)(struct sim_server *server, bool closed);
    /* The first server has applied a command that a port has submitted. */
    void (*applied)(struct cluster *cluster, u64 index, const u8 *command, size_t size,
                    const struct buffer *reply);
    /* A server has forwarded or logged these bytes, which hold writes. */
    void (*passed_on)(struct cluster *cluster, const u8 *commands, size_t size);
    /* A fault has begun or ended. */
    void (*faults_changed)(struct cluster *cluster);

    /* Carries out a scenario's `client` line. Returns NULL, or why it cannot. */
    const char *(*act)(struct cluster *cluster, const char *name, server_id via,
                       const struct scenario_client *line);
    /* The nth client of this name, from 0; false if there is none. */
    bool (*look)(struct cluster *cluster, const char *name, u32 nth,
                 struct port_client_state *state);
};

extern const struct port_ops port_ops;

/* ---- the clients of a chaos run (workload.h), in the order of the calls ---- */

/* Adds the port, with the settings that these clients rely on. */
void port_workload_configure(struct cluster_config *config);
/* Makes most of them connect through the gateway (gateway_host.h). Call after all other settings.
 */
void port_workload_add_gateway(struct cluster_config *config);
/* Clients arrive from now on. Call before the servers take their first step. */
void port_workload_start(struct cluster *cluster, const struct chaos_options *options,
                         const struct chaos_plan *plan);
/* Once all faults are healed: requires that every member serves, that all clients finish, and that
 * the ports free what they held. Lets time pass. */
void port_workload_finish(struct cluster *cluster);
/* In some seeds, replaces the leader while many keys expire, revokes a user while a follower's disk
 * is full, interrupts busy workers, or installs a snapshot behind waiting clients. Then
 * applications (app.h) may follow. Returns whether in this one. Call after cluster_finish. Lets
 * time pass. */
bool port_workload_add_last_fault(struct cluster *cluster);
/* Stops all servers, which must free everything. Returns the number of commands sent. */
u64 port_workload_end(struct cluster *cluster);
/* All 0 without a port. */
struct port_tally port_workload_tally(const struct cluster *cluster);

#endif
