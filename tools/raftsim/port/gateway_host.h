/* gateway_host.h - runs the core of raftgate (tools/lib/gateway) between actors and the ports.
 *
 * Each life of the gateway is a process with a `struct sim_port` of its own, which is the current
 * port of SERVER_NONE. So it has the same sockets and poller as a server, and the usual actors
 * connect to it. Each of its links passes through a *wire*, which can hold or drop the bytes.
 *
 * gateway_host.c starts and ends it, gateway_wires.c has the wires, gateway_faults.c the schedule
 * of its faults, gateway_roles.c further actors, and gateway_checks.c and gateway_directs.c what
 * its clients may expect. */
#ifndef MAILRAFT_SIM_PORT_GATEWAY_HOST_H
#define MAILRAFT_SIM_PORT_GATEWAY_HOST_H

#include "tools/raftsim/port/workload.h"

struct gateway;

constexpr u64 SIM_GATEWAY_STOP_NS = 5 * NS_PER_S;

/* One direction of a wire. */
struct wire_way {
    struct buffer waiting; /* taken from the sender, and not yet passed on */
    struct buffer frames;  /* the start of a frame that has been taken */
    size_t greeting_left;  /* bytes before the first frame */
    u64 held_until_ns;
};

struct wire {
    struct wire *older;
    struct sim_gateway *gateway;
    struct sim_socket near; /* the gateway has the port's end */
    struct sim_socket far;  /* to the server; closed from the start if that does not listen */
    struct wire_way up;     /* to the server */
    struct wire_way down;
    u64 lingers_until_ns; /* the server does not learn before then that the gateway has closed */
    u64 timer_ns;         /* of its earliest pending event; 0: none */
    u64 attached_ns;      /* when it last carried an ATTACH */
};

struct sim_gateway {
    struct workload *workload;
    struct rng rng;

    /* Drawn for the run. */
    u32 faults;       /* a bit for each kind that is enabled */
    u64 fault_gap_ns; /* the longest time between two */
    u64 memory_bytes; /* the gateway's limit */
    bool has_direct;  /* some actors connect to the servers themselves */
    bool prefers_first;

    /* Its latest life. */
    struct sim_server host; /* has only the cluster, a clock, a report and the process */
    struct sim_port *port;
    struct gateway *core; /* nullptr: not created yet, or gone */
    bool must_suspect;    /* these two are requests to its thread */
    bool must_stop;
    bool is_retired;  /* it does not start again */
    u64 clusters[64]; /* the UUIDs that servers have reported to it */
    u32 cluster_count;
    u32 restores;      /* that it has disconnected clients for */
    u64 restore_drops; /* its count of those clients */

    struct wire *wires;   /* newest first */
    u64 severed_until_ns; /* new wires are held until then */
    u64 frozen_until_ns;
    u64 delayed_until_ns; /* when the last fault ends that may delay a command */

    /* gateway_checks.c */
    u64 crowded_ns;    /* when its clients last had input and output of half its memory limit */
    u64 full_ns;       /* when a disk was last full, or limited in size; 0: never */
    u64 sampled_index; /* the next workload.known_index */
    u64 sampled_ns;
    struct port_tally tally;
};

static inline struct cluster *sim_gateway_cluster(const struct sim_gateway *gateway)
{
    return gateway->workload->ports->cluster;
}

static inline u64 sim_gateway_now_ns(const struct sim_gateway *gateway)
{
    return sim_gateway_cluster(gateway)->world.now_ns;
}

/* ---- gateway_host.c ---- */

/* Sets workload->gateway, and starts its first life and its faults. */
void sim_gateway_start(struct workload *workload);
/* Stops it for good, once its clients have left. Lets time pass. */
void sim_gateway_finish(struct sim_gateway *gateway);
/* nullptr is a no-op. */
void sim_gateway_destroy(struct sim_gateway *gateway);
/* These need a running gateway, which starts again a moment after its end. */
void sim_gateway_kill(struct sim_gateway *gateway);
void sim_gateway_stop(struct sim_gateway *gateway);
void sim_gateway_suspect(struct sim_gateway *gateway);
/* No client is covered before then. */
void sim_gateway_disturb(struct sim_gateway *gateway, u64 until_ns);

/* ---- gateway_wires.c ---- */

/* Returns the gateway's descriptor of a new link. */
int wires_dial(struct sim_gateway *gateway, server_id server);
/* The open wire that has carried the latest ATTACH; nullptr: none is open. */
struct wire *wires_in_use(const struct sim_gateway *gateway);
/* Whether a server may still have a link. */
bool wires_are_open(const struct sim_gateway *gateway);
/* Call after a change of its times. */
void wire_pump(struct wire *wire);
/* The gateway gets a reset. The server still gets what was sent, and then the end of the stream. */
void wire_break(struct wire *wire);
void wires_destroy(struct sim_gateway *gateway);

/* ---- gateway_faults.c ---- */

/* They continue until workload.until_ns. */
void gateway_faults_start(struct sim_gateway *gateway);

/* ---- gateway_roles.c ---- */

/* The turns of ROLE_OPTIMIST, ROLE_FOLLOWER, ROLE_SILENT, ROLE_AUDIENCE and ROLE_HERALD. */
void gateway_roles_transact(struct actor *actor);
void gateway_roles_follow(struct actor *actor);
void gateway_roles_mute(struct actor *actor);
void gateway_roles_attend(struct actor *actor);
void gateway_roles_announce(struct actor *actor);

/* ---- gateway_checks.c; each actor is a client of the gateway ---- */

/* Periodically, after conditions_sample. */
void gateway_checks_sample(struct sim_gateway *gateway);
/* After each round of the gateway's thread. */
void gateway_checks_round(struct sim_gateway *gateway);
/* Whether a disk may have been full while the request ran. */
bool gateway_checks_may_lack_space(const struct request *request);
/* For an error that one Redis would not reply. Returns whether the command is known to have run. */
bool gateway_checks_error(struct request *request, const struct resp_value *error);
/* The client has closed. Its unanswered requests are still pending. */
void gateway_checks_close(struct actor *actor);
/* The request's write has succeeded. */
void gateway_checks_write(const struct request *request);
/* The subscriber has received this message, maybe not for the first time. */
void gateway_checks_message(struct actor *actor, const struct request *message, bool is_repeated);
/* Periodically, once all faults have long ended: it has every logged message that is due. */
void gateway_checks_messages_due(struct actor *actor, u64 due_ns);

/* ---- gateway_directs.c; each actor is a client of the gateway ---- */

/* Periodically. */
void gateway_directs_sample(struct actor *actor);
/* The subscriber has been sent all that was due at this time, by its server's account. */
void gateway_directs_check(struct actor *actor, u64 served_ns);
/* Whether the subscriber may be disconnected because of direct messages. */
bool gateway_directs_may_end(struct actor *actor, bool may_have_moved);

#endif
