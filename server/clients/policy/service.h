/* service.h - the one state of service of a client port, and what follows from it.
 *
 * A server *fails* while it is leaderless, stalled or quarantined, and is *cut off* after an
 * election timeout plus leader-wait of that. It then stops reporting the role master, and *sheds*
 * its data and pub/sub connections, because a balancer or Sentinel steers only new ones.
 *
 * Clients that can move are sent away earlier, once the failure is no longer *brief*: a balancer
 * is told, and Sentinel's clients lose their idle connections. redis-py does not retry in Sentinel
 * mode, so each command that still comes to this server costs RQ a job or a worker.
 *
 * A server can also serve and yet fail its health checks, as with a full disk. A balancer would
 * then cut its connections with writes in flight. So once that is no longer brief, the server is
 * *withdrawn*: the balancer is told, and the connections from before close when they are idle.
 *
 * Rejected: shedding whenever the applied state is stale (freshness.h). That includes a server that
 * applies a backlog, so a bulk load would disconnect the clients of all servers. */
#ifndef MAILRAFT_CLIENTS_SERVICE_H
#define MAILRAFT_CLIENTS_SERVICE_H

#include "server/mail/failure.h"

/* The last one that applies. A hold or a drain continues beneath a later state. */
enum service_state : u8 {
    SERVICE_SERVING,
    SERVICE_HOLDING,
    SERVICE_FAILING,
    SERVICE_DRAINING,
    SERVICE_CUT_OFF,
    SERVICE_STOPPED /* no input is read. The server and its peers may be gone */
};

/* Whose data commands wait for a switch of the master (master_switch.h). */
enum service_hold : u8 {
    HOLD_NOBODY,
    HOLD_SLOW_MOVERS,
    HOLD_PIPELINE_ENDS, /* everyone's, but a pipeline that has had an effect may finish first */
    HOLD_ALL
};

/* Where a drain cuts a connection (drain.c). Input waits also inside a transaction. */
enum drain_period : u8 {
    PERIOD_NONE,
    PERIOD_IDLE,   /* at a removed server: when it is idle */
    PERIOD_GRACE,  /* when its client waits silently for a reply that is held back */
    PERIOD_PAUSED, /* where no input waits, and none has just come */
    PERIOD_EMPTY,  /* wherever no input waits */
    PERIOD_LAST    /* anywhere, before a balancer or stop-timeout resets it */
};

struct drain_times {
    u64 grace_ends_ns;  /* 0: there is no drain */
    u64 last_resort_ns; /* when PERIOD_LAST begins */
    u64 extension_ns;   /* of both, for a pipeline that has had an effect */
    bool is_removed;    /* the server cannot execute commands */
};

/* The raw conditions, which only service_decide interprets. */
struct conditions {
    u64 election_ns; /* 0: the server is never leaderless or cut off */
    u64 leader_wait_ns;
    u64 stalled_ns;   /* since when the server thread has stalled; 0: it has not */
    u64 stale_ns;     /* as in struct liveness */
    u64 unhealthy_ns; /* since when a patient balancer's checks have failed; 0: they pass */
    struct drain_times drain;
    enum service_hold hold;
    bool has_leader; /* that it can send to */
    bool is_diverged;
    bool is_stopped;
    bool sheds_clients;
    bool uses_sentinel;
    bool has_patient_balancer; /* that leaves the closing of connections to this server */
};

struct service {
    enum service_state state;
    enum service_hold hold;
    enum drain_period period;
    enum drain_period extended_period;
    struct command_outcome failure; /* why the server fails, in any state */
    struct command_outcome refusal; /* of each new command */
    bool sheds;
    bool sheds_idle;         /* also before it `sheds`; nothing is refused for that */
    bool closes_refused;     /* a close may replace a -CLUSTERDOWN, which stops many workers */
    bool has_patient_writes; /* they get no -TIMEOUT, and wait for their outcome */
    bool has_served;         /* at some time since the start */
    u64 failing_since_ns;
    u64 deadline_ns;    /* when the failure cuts the server off; UINT64_MAX: never */
    u64 sheds_since_ns; /* while it `sheds` */
    u64 unready_ns;     /* from then on a balancer should send no connections; 0: none are shed */
    u64 withdrawn_ns;   /* since when it is; 0: it is not */
    u64 stale_from_ns;  /* when the applied state counts as stale; UINT64_MAX: never */
    u64 failed_ns;      /* when it last failed; 0: never */
    u64 leaderless_ns;  /* when it last had no leader; 0: never */
};

/* A port starts without a leader. */
struct service service_initial(u64 now_ns);
struct service service_decide(const struct service *before, const struct conditions *conditions,
                              u64 now_ns);

static inline bool service_is_stopped(const struct service *service)
{
    return service->state == SERVICE_STOPPED;
}

static inline bool service_is_cut_off(const struct service *service)
{
    return service->state == SERVICE_CUT_OFF;
}

static inline bool service_is_stalled(const struct service *service)
{
    return service->failure.failed && service->failure.why == COMMAND_STALLED;
}

#endif
