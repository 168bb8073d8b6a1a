/* state.h - the state that a command's way through the client port needs. The event loop keeps its
 * own in struct port, which only port/ can see. */
#ifndef MAILRAFT_CLIENTS_STATE_H
#define MAILRAFT_CLIENTS_STATE_H

#include "common/memory_limit.h"
#include "common/sockets.h"
#include "common/sync.h"
#include "server/clients/access/acl_log.h"
#include "server/clients/flow/flow.h"
#include "server/clients/options.h"
#include "server/clients/policy/service.h"
#include "server/clients/push/feeds.h"
#include "server/clients/statistics/command_times.h"
#include "server/mail/mail.h"

struct clients_counters {
#define COUNTED(member, key, metric, help) u64 member;
#define MEASURED(kind, key, part, metric, value, help)
#include "server/clients/statistics/statistics.def"
#undef MEASURED
#undef COUNTED
    u64 hits_before; /* the store's counts at the last CONFIG RESETSTAT */
    u64 misses_before;
    u64 expired_before;
    u64 evicted_before;
    u64 rate;         /* commands a second, over the last full second that had any event */
    u64 rate_from_ns; /* where the measured second began, and how many commands there were then */
    u64 rate_commands;
};

/* Commands of one connection and kind that were read one behind the other. They get their places
 * together, so that a whole pipeline takes the connection's lock twice. */
struct row {
    struct connection *connection; /* NULL: there is none */
    enum connection_take take;
    u32 left;              /* how many more may be taken without asking the connection */
    u32 logged_data_left;  /* how many of those may return data, in a row of writes */
    u32 reply_bytes_max;   /* of each of these (reply_kind.h) */
    struct command *first; /* that has no place yet, in the list of this round's commands; NULL: all
                              have theirs */
};

/* submit.c: the commands of this round. */
struct batch {
    struct command_list commands;
    struct command_list held;    /* of earlier rounds, while the server is stalled */
    struct row row;              /* the newest of them */
    struct command_block *block; /* being filled */
    struct chunk writes;         /* their bodies */
    struct chunk reads;          /* separate, so that the log does not keep them alive */
};

/* revocation.c: the version of the leader's table of users. */
struct users_version {
    i64 number;
    u64 asked_ns; /* when the read was submitted; 0: none has returned */
};

/* What other threads hand to the port or ask of it. `lock` guards all but the atomics. */
struct clients_shared {
    struct mutex lock;              /* never held together with a connection's lock */
    struct condition changed;       /* of `drained`, `input_stopped` or `figures` */
    struct connection *dirty_first; /* connections with output to send */
    struct connection *port_first;  /* connections that need the port's thread */
    struct configuration newest;    /* its writer, the server thread, reads it without the lock */
    bool members_changed;           /* since the port last copied `newest` */
    _Atomic bool drain_asked;       /* each round reads it without the lock */
    struct drain_plan drain_plan;
    bool drained; /* all connections have closed */
    bool stop_asked;
    bool input_stopped;              /* nothing is posted any more */
    bool end_asked;                  /* close everything and exit */
    struct clients_figures *figures; /* where a caller wants them; NULL: there is no caller */
    _Atomic bool figures_asked;
    struct users_version leader_users;
    struct budget_settings budgets;
    _Atomic bool budgets_changed; /* since the port last copied them */
};

/* publishing.c */
struct publishing {
    struct buffer throttled;   /* connections that wait for the peers, each with a reference */
    struct buffer unconfirmed; /* the same for those that wait for receipts */
    u64 peers_ns;              /* when the receipts last followed the peers' links */
    u64 check_ns; /* when silent peers are looked for next, while `unconfirmed` is not empty */
    _Atomic bool disk_is_full; /* set by the server thread */
    u64 deaf_since_ns;    /* the liveness.stale_ns for which subscribers were last disconnected */
    u64 tick_ns;          /* when gateway_feeds.c may next log a message; 0: none is wanted */
    u64 waiters_until_ns; /* liveness.has_waiters stays set until then */
};

/* login.c, revocation.c and users.c */
struct users_state {
    _Atomic bool is_protected; /* clients_protect */
    bool were_current;         /* at some time since the start (login.h) */
    u64 outdated_until;        /* known to be outdated while access.changes is lower */
    u64 seed_ns;               /* when requirepass may next be submitted */
    u64 checked_ns;            /* the table had all changes that completed before then */
    u64 asked_ns;              /* when the latest background check was submitted; 0: never */
    struct command_sink sink;  /* of those checks */
};

/* Rate limits for log lines. */
struct clients_lines {
    struct report_limit lacks;     /* out of descriptors or memory */
    struct report_limit strangers; /* protocol errors */
    struct report_limit unsafe;    /* TLS failures */
    struct report_limit denials;   /* refused clients and wrong passwords */
    struct report_limit script;    /* redis.log; used only by the server thread */
    bool has_refused_cluster;      /* these two are logged once */
    bool has_refused_sentinel;
};

#define SENTINEL_HELLO "__sentinel__:hello"

/* peer_health.h */
struct peer_health {
    struct unready_server {
        server_id id;
        u64 until_ns;              /* when its report is forgotten */
    } unready[SERVERS_MAX];        /* the used ones come first */
    u64 checked_ns;                /* of this server's health */
    server_id silent[SERVERS_MAX]; /* by the leader's latest report, which may be this server's */
    u32 silent_count;
    u64 silent_until_ns; /* when that report is forgotten */
};

struct sentinel {
    /* Written by the server thread. */
    _Atomic server_id leader;
    _Atomic u64 term;
    _Atomic bool diverged;

    bool in_use;
    server_id master;           /* the last leader; SERVER_NONE: none since the start */
    char address[ADDRESS_SIZE]; /* its client address; it may have left the configuration */
    u64 down_since_ns;          /* 0: `master` is reachable through this server */

    u64 settles_ns;              /* when the delayed events are due; 0: none are pending */
    char replaced[ADDRESS_SIZE]; /* the previous master, until +slave has named it */
    bool is_down_published;
};

/* See master_switch.h. */
struct master_switch {
    u64 began_ns; /* since when the switch is due but not announced; 0: it is not */
    u64 busy_ns;  /* at the old master: when a client last awaited a reply */
    u64 held_ns;  /* at the old master: when the switch was last pending; 0: never */
    server_id released_by;
    u64 released_ns;
    u64 first_ns;      /* when this server first knew a master; 0: it knows none */
    bool has_deferred; /* the reply to a query */
};

/* See port/thaw.c. The server thread reads the times. */
struct thaw {
    _Atomic u64 round_ns;  /* when the port's latest round began */
    _Atomic u64 thawed_ns; /* when the latest freeze ended; 0: there was none */
    u64 old_input_ns;      /* input that was read by then may have waited through that freeze */
};

/* conditions.c */
struct leader_link {
    u64 next_check_ns;
    server_id unreachable; /* the leader, if nothing can be sent to it */
};

struct call;

/* See fan_out.h. */
struct fan_out {
    struct fan_out_request *requests; /* that await peers, newest first */
    u64 last_number;
    server_id silent[SERVERS_MAX]; /* peers that have missed a deadline and not replied since */
    u32 silent_count;
    u64 next_probe_ns;
    void (*run)(struct call *call);
    struct fan_out_result *peer_result; /* where `run` leaves its result */
    struct report_limit lines;
};

/* The options that CONFIG SET can change; their values in `options` are those of the start. */
struct clients_tunables {
    _Atomic u32 connections_max;
    _Atomic u32 idle_timeout_s;
    _Atomic u32 tracked_keys_max;
    _Atomic u64 leader_wait_ns;
    _Atomic u64 election_ns;
    _Atomic bool sheds_clients;
    _Atomic bool reads_locally;
};

struct clients {
    /* ---- set at creation ---- */
    struct clients_options options;
    struct command_sink sink;
    struct mail_slot *slot;
    struct report *report;
    struct port *port;
    struct poller poller;
    u64 started_ns;
    struct memory_residency residency; /* for INFO */
    u64 residency_ns;                  /* when it was measured; 0: never */
    u16 tcp_port;
    u16 sentinel_port; /* 0: none */

    /* ---- for any thread ---- */
    struct account account;
    struct clients_shared shared;
    struct clients_tunables tunables;
    _Atomic u32 connection_limit; /* what the open file limit allows of max-clients */
    struct command_times times;
    struct slow_log slow_log;
    struct acl_log acl_log;

    /* ---- for the port's thread, except where a type says otherwise ---- */
    u64 now_ns; /* when this round began */
    struct service service;
    struct conditions conditions;
    bool has_killed;                    /* a connection with END_KILLED is still open */
    struct configuration configuration; /* options.configuration points here */
    struct resp_limits limits;
    struct budget_settings budgets; /* in effect */
    struct connection *connections;
    u32 connection_count;
    u32 gateway_lane_count; /* of those */
    u32 gateway_link_count; /* which are not among them */
    struct buffer reply;    /* scratch */
    u64 renewed_ns;         /* of the latest barrier of readonly.c */
    struct batch batch;
    struct flow flow;
    struct access access;
    struct users_state users;
    struct clients_counters counters;
    struct clients_lines lines;
    struct feeds feeds;
    struct publishing publishing;
    struct sentinel sentinel;
    struct peer_health peer_health;
    struct master_switch master_switch;
    struct thaw thaw;
    struct leader_link leader_link;
    struct fan_out fan_out;
};

/* For how long the port must not have run to count as frozen; 0: it never does. No client gives up
 * on its server within a second. Thread: any. */
static inline u64 thaw_freeze_ns(const struct clients *clients)
{
    u64 election_ns = clients->tunables.election_ns;
    return election_ns != 0 ? u64_max(election_ns, NS_PER_S) : 0;
}

static inline struct watch_clock port_watch_clock(const struct clients *clients)
{
    return (struct watch_clock){clients->now_ns, clients->service.stale_from_ns};
}

#endif
