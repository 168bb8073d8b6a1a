/* options.h - what the client port is created with. */
#ifndef MAILRAFT_CLIENTS_OPTIONS_H
#define MAILRAFT_CLIENTS_OPTIONS_H

#include "common/liveness.h"
#include "common/tls.h"
#include "server/clients/access/access.h"
#include "server/clients/statistics/slow_log.h"
#include "server/kv/kv_history.h"
#include "server/mail/command.h"
#include "server/mail/limits.h"
#include "server/mail/publications.h"
#include "server/rules/membership/configuration.h"

struct health;
struct server_status;

/* See budgets.h. 0: auto. */
struct budget_settings {
    u32 command_steps;
    u32 command_memory_bytes;
    u32 script_steps;
    u32 script_memory_bytes;
    u32 reply_bytes;
};

/* Which kind of Redis server the client port presents. */
enum redis_mode { REDIS_MODE_ALL, REDIS_MODE_STANDALONE, REDIS_MODE_CLUSTER };

/* How a PUBLISH outside transactions and scripts reaches the other servers. */
enum publish_path { PUBLISH_DIRECT, PUBLISH_LOG };

/* The version of Redis that INFO and HELLO report. */
enum redis_version { REDIS_VERSION_7_0, REDIS_VERSION_7_4 };

/* Client addresses that are reported in place of the members' own, such as ports behind NAT. */
struct announced_addresses {
    u32 count;
    server_id id[SERVERS_MAX];
    char address[SERVERS_MAX][ADDRESS_SIZE];
};

/* The Sentinel port, on the host of the client port. */
struct sentinel_port {
    u16 number;     /* 0: none */
    bool is_offset; /* `number` is added to the client port */
};

struct clients_options {
    server_id self;
    u32 idle_timeout_s;                        /* 0: none */
    const struct configuration *configuration; /* client addresses, for redirects; copied */
    const char *listen_address;                /* "host:port" */
    struct announced_addresses announced;
    char sentinel_name[CLUSTER_ID_SIZE];
    enum redis_mode mode;
    enum redis_version version;
    struct sentinel_port sentinel_port;
    bool sentinel_is_open; /* that port needs no password */
    bool sheds_clients;
    u64 election_ns;      /* the longest election timeout; 0: the server is never cut off */
    u64 leader_wait_ns;   /* for how long commands wait for a stalled server */
    u64 window_bytes_max; /* see flow_window.h */
    u64 window_period_ns;
    struct kv_limits limits;
    struct budget_settings budgets;
    u64 reply_bytes_min;         /* limits.answer_bytes_max follows the budgets, down to this */
    const struct limits *agreed; /* with the other members; borrowed; NULL: the own ones hold */
    u32 connections_max;
    u32 tracked_keys_max;     /* 0: no limit */
    u32 host_connections_max; /* of one address; 0: no bound but that */
    u32 arguments_max;        /* of one command, with its name */
    u64 input_bytes_max;      /* a connection: unparsed input; above the largest command */
    u64 output_bytes_max;     /* a connection: unsent answers before it is not read any more */
    u64 memory_bytes_max;     /* all connections: input, commands under way and answers */
    u64 stall_ns_max;         /* a connection: without progress, while something is waited for */
    bool redirect;            /* answer -MOVED instead of forwarding, for all clients */
    bool admin_only;          /* the state machine is not the key-value store */
    bool is_audited;          /* for tests: invariants are asserted after every change */
    bool is_protected;        /* without a password, clients of this machine alone are let in */
    const struct kv_users *written_users; /* written_users.h; borrowed; NULL: none */
    const char *acl_file;                 /* the path for ACL LOAD; borrowed; NULL or "": none */
    struct password password;
    struct password rescue; /* of user "rescue", who may do all; of this start (credentials.h) */
    struct kv_users_board *users; /* who may do what; borrowed; NULL: `password` alone says that */
    /* CONFIG GET: appends name and value of each key that matches the glob pattern to `to` as RESP
     * bulk strings and returns the number of pairs. CONFIG SET goes to the server thread. */
    u32 (*config_get)(void *context, const char *pattern, struct buffer *to);
    /* Whether a change of settings, the body of a COMMAND_SETTING, can be done; `*key` is the one
     * that is to blame. */
    enum error_code (*config_check)(void *context, const char *change, size_t size,
                                    const char **key, struct error *error);
    void *config_context;
    /* CONFIG REWRITE: answers the command some time, and flushes its sink, from another thread. Its
     * body is the text of who wants it. NULL: there is no file. Consumes it. */
    void (*config_rewrite)(void *context, struct command *command);
    void *rewrite_context;
    /* Sends a message to the other servers, as far as they have room; returns how many had none.
     * The message stays the caller's. Never blocks. NULL: there are no others. */
    u32 (*publish)(void *context, const struct publication *publication);
    bool (*is_congested)(void *context); /* whether publishers must wait; NULL: never */
    void *publish_context;
    /* health_judge with what is known around the server; must not block. NULL: nothing is. */
    void (*judge)(void *context, const struct server_status *status, struct health *health);
    /* Whether the connections to and from that peer are established. NULL: assume so. */
    bool (*is_connected)(void *context, server_id peer);
    bool (*is_unreachable)(void *context, server_id peer); /* for long; may be NULL */

    void *judge_context;               /* for the functions above */
    struct publications *publications; /* what comes from them; borrowed; NULL: nothing does */
    struct kv_history *history;        /* of the machine's changes; borrowed; NULL: none is kept */
    u32 keyspace_classes;              /* of notifications (keyspace.h), of changes of */
    u64 keyspace_from;                 /* later revisions than this */
    struct kv_quota_view *quota;       /* borrowed; NULL: none */
    struct kv_view *store;             /* borrowed; NULL: none */
    enum publish_path publish_path;
    struct slow_log_bounds slow_log;
    struct tls *tls;           /* borrowed; NULL: there are no certificates, */
    enum tls_mode tls_mode;    /* and this is TLS_OFF */
    bool tls_clients_show;     /* certificates of their own */
    struct liveness *liveness; /* of the server's thread; borrowed until clients_stop. NULL: it
                                * never stalls */
};

/* See clients_drain. */
struct drain_plan {
    u64 began_ns;    /* when the server turned unready */
    u64 grace_ns;    /* from then on; see stop-grace */
    u64 deadline_ns; /* clients_drain returns by then */
    bool refuses;    /* the server cannot execute commands: they fail with COMMAND_STOPPING */
};

#endif
