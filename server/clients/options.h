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
enum redis_mode { REDIS_MODE_STANDALONE, REDIS_MODE_CLUSTER };

/* How a PUBLISH outside transactions and scripts reaches the other servers. */
enum publish_path { PUBLISH_DIRECT, PUBLISH_LOG };

/* How the reads of a READONLY connection are served. */
enum readonly_reads { READONLY_LINEARIZABLE, READONLY_LOCAL };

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

struct sentinel_options {
    char name[CLUSTER_ID_SIZE];
    struct sentinel_port port;
    bool is_open; /* that port needs no password */
};

struct secure_options {
    struct tls *tls; /* borrowed; NULL: there are no certificates, and `mode` is TLS_OFF */
    enum tls_mode mode;
    bool asks_for_certificates;
};

struct login_options {
    bool is_protected;    /* without a password, only local clients are accepted */
    const char *acl_file; /* the path for ACL LOAD; borrowed; NULL or "": none */
    struct password password;
    struct password rescue;       /* of the user "rescue", for this start only (credentials.h) */
    struct kv_users_board *users; /* borrowed; NULL: `password` alone decides */
};

/* The port's access to the server's settings. CONFIG SET itself goes to the server thread. */
struct config_hooks {
    /* CONFIG GET: appends name and value of each key that matches the glob pattern to `to` as RESP
     * bulk strings and returns the number of pairs. */
    u32 (*get)(void *context, const char *pattern, struct buffer *to);
    /* Validates the body of a COMMAND_SETTING. On failure, `*key` is the offending setting. */
    enum error_code (*check)(void *context, const char *change, size_t size, const char **key,
                             struct error *error);
    void *context;
    /* CONFIG REWRITE: consumes the command, whose body names the caller. Another thread answers it
     * later and flushes its sink. NULL: there is no file. */
    void (*rewrite)(void *context, struct command *command);
    void *rewrite_context;
};

/* The port's access to the other servers. No function may block, and each may be NULL. */
struct peer_hooks {
    /* Sends a message, which stays the caller's. Returns how many servers had no room for it. */
    u32 (*publish)(void *context, const struct publication *publication);
    bool (*is_congested)(void *context); /* whether publishers must wait */
    void *publish_context;
    struct publications *publications; /* their messages; borrowed; NULL: none arrive */
    /* health_judge, with what is known outside the server thread. */
    void (*judge)(void *context, const struct server_status *status, struct health *health);
    bool (*is_connected)(void *context, server_id peer);   /* in both directions; NULL: assumed */
    bool (*is_unreachable)(void *context, server_id peer); /* for a long time */
    void *judge_context;
};

struct clients_options {
    server_id self;
    u32 idle_timeout_s;                        /* 0: none */
    const struct configuration *configuration; /* client addresses, for redirects; copied */
    const char *listen_address;                /* "host:port" */
    struct announced_addresses announced;
    enum redis_mode mode;
    enum redis_version version;
    struct sentinel_options sentinel;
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
    u64 message_ring_bytes;   /* for tests; 0: MESSAGE_RING_BYTES */
    bool is_audited;          /* for tests: invariants are asserted after every change */
    struct login_options logins;
    struct config_hooks config;
    struct peer_hooks peers;
    struct kv_history *history;  /* of the machine's changes; borrowed; NULL: none is kept */
    u32 keyspace_classes;        /* of notifications (keyspace.h), of changes of */
    u64 keyspace_from;           /* later revisions than this */
    struct kv_quota_view *quota; /* borrowed; NULL: none */
    struct kv_view *store;       /* borrowed; NULL: none */
    /* What the store has published before the port existed; borrowed, and emptied. May be NULL. */
    struct message_ring *replayed_messages;
    enum publish_path publish_path;
    enum readonly_reads readonly_reads;
    struct slow_log_bounds slow_log;
    struct secure_options secure;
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
