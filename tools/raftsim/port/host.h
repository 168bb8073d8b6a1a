/* host.h - what surrounds a client port in raftd: settings, the server, peers and a watchdog.
 *
 * Only the port's public headers are used, here and in the whole folder. */
#ifndef MAILRAFT_SIM_PORT_HOST_H
#define MAILRAFT_SIM_PORT_HOST_H

#include <inttypes.h>

#include "server/kv/kv.h"
#include "server/library/watcher.h"
#include "server/settings/settings.h"
#include "tools/raftsim/port/port.h"
#include "tools/raftsim/port/socket.h"
#include "tools/raftsim/world/inside.h"

struct apps;
struct resp_client;
struct workload;

/* The keys that blocking pops wait for. Lists are in database 0, and streams in STREAM_DATABASE. */
enum queue_id {
    QUEUE_SHARED,  /* any client may push to it */
    QUEUE_SCARCE,  /* gets elements only when it is empty, so that clients wait */
    QUEUE_BACKLOG, /* is refilled before it runs out */
    QUEUE_EMPTY,   /* never gets an element */
    QUEUE_STREAM,  /* has one consumer group */
    QUEUE_EMPTY_STREAM,
    QUEUES
};

/* One direction between two ports, for published messages. */
struct port_link {
    struct parcel *first; /* in flight */
    struct parcel *last;
    u64 bytes;
    u64 lost_ns;         /* when a message was last lost and no gap has followed; 0: none */
    u64 paused_until_ns; /* the receiver has asked for a pause */
    u64 cut_until_ns;    /* it is down for messages, although Raft's link may be up */
    u64 delivered_ns;    /* when the last message that has arrived was sent */
    const struct sim_port *receiver; /* the life that has last got anything */
};

/* One life of one server's port. The pointers to the server's memory dangle once `is_up` is off. */
struct sim_port {
    struct ports *ports;
    struct sim_server *server;
    struct sim_port *older; /* in ports.newest */
    bool is_up;
    u64 started_ns;

    /* A life of the gateway (gateway_host.h) has only these, sockets and a poller. */
    bool is_gateway;
    u64 calm_from_ns; /* when it will have recovered from its own faults; TIME_NEVER: it ends */
    u64 killed_ns;    /* 0: it was not */
    u64 restored_ns;  /* when it last disconnected its clients for a restore; 0: never */

    struct settings *settings;
    struct server_world inner; /* the callbacks that the simulator had set */
    struct server *live;
    struct clients *clients; /* NULL: not open */
    struct kv_history *history;
    struct kv_users_board *users;
    struct kv_quota_view quota;
    struct kv_view store;
    struct message_ring *replayed_messages;
    struct configuration members; /* as the port was last given them */
    struct publications publications;
    struct watcher watcher;
    struct thread drainer;
    u64 grace_ends_ns; /* of its drain, in the world's time */
    u64 drain_ends_ns; /* and when stop-timeout passes */
    bool is_removed;
    bool is_draining;
    bool has_raced;          /* see stops_race_with_cut */
    bool has_timed_out;      /* the drain has ended at stop-timeout */
    bool has_been_disturbed; /* its host has had a fault during the drain */
    bool is_stopping;        /* its input has ended */

    /* socket.c, poller.c */
    struct sim_socket **sockets; /* not closed by the port, oldest first */
    u64 socket_capacity;
    u32 socket_count;
    u32 unaccepted;
    bool is_listening;
    u32 listener_interest;
    void *listener_tag;
    struct coroutine *sleeper; /* in poller_wait; NULL: the port's thread is busy */
    u64 sleeps_until_ns;       /* by the server's clock */
    bool is_woken;
    bool was_preempted; /* in this round */
    bool is_probed;     /* this round was caused by probe_wakeups */
    u64 full_ns;        /* when it last had more than max-clients connections */

    /* meter.c */
    u64 (*read_account)(const struct clients *); /* a pointer, because the port calls the meter */
    struct mail_slot slot;
    struct command_sink_ops sink_ops;
    struct command_sink sink;
    struct command_sink *inner_sink; /* the port's own; NULL: it has submitted nothing yet */
    struct flying_command *flying;   /* commands that the server has */
    u64 flying_count, flying_capacity;
    u64 flying_bytes[2]; /* of those: others, writes */
    u64 largest_command;
    bool may_have_refused; /* there has been a fault since it last submitted a write */
    bool has_stalled;      /* at any time in this life */
    u64 crowded_ns;        /* when a large command last took its turn on a slow network */
    u64 short_ns;          /* when the account was last above half of its limit */
    u64 limit_ns;          /* and near the limit */

    /* links.c */
    struct port_link links[CLUSTER_SERVERS_MAX + 1]; /* by receiver */
    u64 unlinked_ns; /* when it was last told that it has no link to a peer */
    u64 lost_ns;     /* the time of the newest loss for which it has been given a gap */

    /* conditions.c: times of the world */
    u64 isolated_ns;    /* since when it has no link; 0: it has */
    u64 cut_off_ns;     /* since when no quorum can reach it, although it runs well; 0: one may */
    u64 unwell_ns;      /* when it was last seen paused, or with a fast clock */
    u64 faulty_ns;      /* when it was last seen with any fault of its host */
    u64 slowed_ns;      /* when it was last seen with a slow clock */
    u64 round_ns;       /* when its thread last returned from the poller */
    u64 applied_index;  /* its server's, when last sampled */
    u64 applied_ns;     /* when that was seen to rise */
    u64 settled_index;  /* applied so long ago that the port has acted on it; 0: unknown */
    u64 settled_ns;     /* when that was sampled */
    u64 settling_index; /* the next one */
    u64 settling_ns;    /* when that was sampled; 0: it was not */

    /* jobs.c, by queue */
    u32 attempts[QUEUES];     /* steps of blocked clients that the server has */
    u64 attempted_ns[QUEUES]; /* when the last one ended */
};

/* All ports of a cluster, and their clients. */
struct ports {
    struct cluster *cluster;
    struct rng rng;
    struct settings_values values; /* only for the numbers that the checks need */
    struct sim_port *current[CLUSTER_SERVERS_MAX + 1]; /* by server; NULL: it has never run */
    struct sim_port *newest;
    struct sim_socket **sockets; /* by number, from 1 */
    u64 socket_capacity;
    u32 socket_count;
    struct resp_client *clients; /* newest first */
    bool is_delaying;            /* some link delivers late */
    u64 delayed_ns;              /* when one last did */
    u64 uncut_ns;                /* when the last port_link.cut_until_ns has had its effects */
    struct workload *workload;   /* NULL: a scenario scripts the clients */
    struct apps *apps;           /* NULL: no applications have started */
    /* Called on a port's thread when it has its events. May be NULL. */
    void (*note_events)(struct sim_port *port);
};

static inline u64 ports_now_ns(const struct ports *ports)
{
    return ports->cluster->world.now_ns;
}

static inline struct ports *ports_current(void)
{
    return CONTAINER_OF(world_current(), struct cluster, world)->ports;
}

/* The port of the server whose thread is running. */
static inline struct sim_port *sim_port_running(void)
{
    return ports_current()->current[world_current()->process->server];
}

/* Since when all servers have been free of faults; TIME_NEVER: they are not, or this is a scenario,
 * which states its own expectations. */
static inline u64 ports_healthy_since_ns(const struct ports *ports)
{
    const struct cluster *cluster = ports->cluster;
    const struct healthy *healthy = &cluster->checks.healthy;
    u64 until_ns = u64_max(cluster->long_command.until_ns, ports->uncut_ns);
    if (ports->workload == NULL || !healthy->enabled || !healthy_is_complete(cluster) ||
        cluster->world.now_ns < until_ns)
        return TIME_NEVER;
    u64 since_ns = u64_max(healthy->since_ns, until_ns);
    for (server_id id = 1; id <= cluster->count; id++)
        since_ns = u64_max(since_ns, healthy->members[id].serving_ns);
    return since_ns;
}

/* The same for one port; TIME_NEVER also if its server is no member. */
static inline u64 sim_port_healthy_since_ns(const struct sim_port *port)
{
    if (port->is_gateway)
        return port->calm_from_ns <= ports_now_ns(port->ports)
                   ? u64_max(port->calm_from_ns, ports_healthy_since_ns(port->ports))
                   : TIME_NEVER;
    return cluster_set_has(port->ports->cluster->members.all, port->server->id)
               ? ports_healthy_since_ns(port->ports)
               : TIME_NEVER;
}

/* Whether its peers are so far away that each turn in a queue takes a noticeable time. */
static inline bool sim_port_is_remote(const struct sim_port *port)
{
    return port->ports->cluster->config.latency.max_ns > 10 * NS_PER_MS;
}

#define PORT_FAIL(port, property, ...) \
    cluster_fail((port)->ports->cluster, property, cluster_set_of((port)->server->id), __VA_ARGS__)

/* ---- host.c ---- */

/* Ports that start from now on have default settings, apart from requirepass. None may be running.
 */
void host_use_defaults(struct ports *ports);

/* ---- conditions.c ---- */

/* As port_ops.faults_changed. */
void conditions_note_faults(struct cluster *cluster);
/* The port's thread begins a round. */
void conditions_note_round(struct sim_port *port);

/* ---- stops.c ---- */

/* For ports.note_events. If the port is about to end the grace period of a drain, its thread is
 * delayed while its idle clients send a command, which only a look at their sockets can find. */
void stops_race_with_cut(struct sim_port *port);

/* ---- meter.c ---- */

/* The slot to give to the port, which leads to its server's. */
struct mail_slot *meter_slot(struct sim_port *port);
/* Notes how full the account is. */
void meter_sample(struct sim_port *port);
/* The port's thread has ended a round. `sleeps`: nothing is left for it to do. */
void meter_check(struct sim_port *port, bool sleeps);

/* ---- poller.c ---- */

/* The port has sent a reply or submitted a command. */
void sim_poller_note_work(struct sim_port *port, const char *what);
/* May schedule a check that the port is not asleep with work to do. */
void sim_poller_probe_soon(struct sim_port *port);

/* ---- links.c: as the members of struct clients_options; the context is a struct sim_port ---- */

u32 port_links_publish(void *context, const struct publication *publication);
bool port_links_are_congested(void *context);
bool port_links_are_connected(void *context, server_id peer);
/* Takes the link down for messages alone, as if it joined two followers. */
void port_links_cut(struct sim_port *from, server_id to, u64 until_ns);
/* Periodically: sends the gaps that are due on links which are up again. */
void port_links_reveal_losses(struct sim_port *port);
/* Whether `to` has been given each message that `from` has sent until then, or a gap for it. */
bool port_links_have_informed(const struct sim_port *from, const struct sim_port *to, u64 sent_ns);
void port_links_deinit(struct sim_port *port);

#endif
