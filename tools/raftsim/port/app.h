/* app.h - applications that use a stock Redis library, and outlive their connections.
 *
 * An *application* makes one *call* at a time: a write, a pipeline, a blocking pop, or a step of a
 * transaction. If its connection ends before the last reply, it connects again and resends the
 * whole call. It does not resend the earlier steps of a transaction, so it forgets their WATCH or
 * MULTI. An error reply ends the call, and the transaction. Each transmission of a command is a
 * *copy* with a token of its own, so the log shows which copies have taken effect.
 *
 * app.c is the library, transactions.c has the steps, sentinel_client.c and balancer.c find its
 * server, resends.c has the checks, and incidents.c the faults. */
#ifndef MAILRAFT_SIM_PORT_APP_H
#define MAILRAFT_SIM_PORT_APP_H

#include "tools/raftsim/port/client.h"

#define APP_MASTER_NAME "sim"
#define APP_TIMEOUT_NS  (3 * NS_PER_S) /* go-redis waits this long for a reply */

enum { APP_COUNT = 16, APP_TOKEN_SIZE = 11 /* "~@0000002a@" */ };

enum app_route {
    ROUTE_DIRECT, /* to any server that accepts a connection */
    ROUTE_BALANCER,
    ROUTE_SENTINEL,
    ROUTES
};

enum app_kind : u8 {
    APP_WORKER, /* it only pops */
    APP_WRITER,
    APP_WATCHER, /* WATCH, then a read, then a transaction in one call */
    APP_STEPPER  /* a transaction, one command at a time */
};

/* Why an application has left a connection. */
enum app_parting {
    PARTING_NONE,
    PARTING_CLOSED,    /* by the server, or by the end of its process */
    PARTING_TIMEOUT,   /* of the application */
    PARTING_NO_ANSWER, /* the balancer has cut it, because its checks got no answer */
    PARTING_UNREADY,   /* the balancer has cut it, because the server told it to */
    PARTING_SWITCH     /* a sentinel has named another master */
};

struct app_connection {
    struct resp_client client;
    struct app *app;
    bool is_ready; /* the handshake has its reply */
    enum app_parting parting;
    u64 replaced_ns; /* when its server returned, after a switch without it; 0: it has not */

    /* As of the parting. */
    u64 parted_ns;
    u64 failed_ns;        /* when its server had last crashed or frozen; 0: never */
    bool is_beyond_stop;  /* a stop had used up stop-timeout */
    u64 release_ended_ns; /* when sentinels no longer had to wait for its server; 0: they had to */
};

enum copy_reply { COPY_UNANSWERED, COPY_SUCCEEDED, COPY_TIMED_OUT, COPY_REFUSED };

struct copy {
    struct app_connection *connection;
    u32 id;
    struct copy *opening; /* the WATCH or MULTI that it relies on; NULL: none */
    u32 command;          /* counts the application's commands; a resend has the same number */
    enum copy_reply reply;
    u64 sent_ns;
    u64 passed_ns;  /* when its server first forwarded or logged it; 0: it has not */
    bool has_pause; /* its pipeline had paused for so long that a stop may take it for complete */
    bool has_job;   /* it is a pop, and has taken one */
    bool is_judged;
};

/* A Sentinel client's second connection, for queries and events. */
struct sentinel_link {
    struct resp_client client;
    struct app *app;
    u32 setup_replies; /* that are still due before that of the first query */
    u64 asked_ns;      /* when its open query was sent; 0: there is none */
    u64 next_query_ns;
};

struct app {
    struct apps *apps;
    u32 number;
    enum app_route route;
    enum app_kind kind;
    u64 timeout_ns; /* 0: none */
    u64 latency_ns;
    u64 severed_until_ns; /* its network is down until then */
    u64 timer_ns;         /* of its earliest pending event; 0: none */

    struct app_connection *connection; /* NULL: it has none */
    u64 dials_from_ns;
    u64 progress_ns;                /* when it last sent or received anything */
    struct sentinel_link *sentinel; /* NULL: it has none */
    u64 asks_from_ns;               /* when it may try the next sentinel */
    server_id master; /* as named since it last needed a connection; SERVER_NONE: unknown */

    struct app_call {
        u32 first; /* the number of its first command */
        u32 count; /* 0: no call is in progress */
        u32 sent;  /* on this connection */
        u32 answered;
        u64 gap_ns;         /* between two commands; 0: they leave together */
        bool awaits_answer; /* the second command of its pipeline is a blocking pop */
        bool has_failed;
    } call;
    struct copy **copies; /* of the call on this connection */
    u64 copy_capacity;
    u64 next_ns;       /* of its next call, or of the call's next command */
    bool wants_upload; /* its next call is a pipeline over a slow link */
    u64 succeeded_ns;  /* when a call last had no error */

    /* transactions.c */
    u32 step;
    struct copy *opening; /* of the current transaction */

    /* resends.c */
    struct copy **executed; /* by command: its latest copy that has taken effect */
    u64 executed_capacity;
    u32 newest_executed;
};

/* One server, as the balancer sees it. */
struct backend {
    struct apps *apps;
    struct command_sink sink;
    u64 check;      /* the number of the check that awaits its answer; 0: none does */
    u32 streak;     /* consecutive results that contradict `is_down` */
    bool is_silent; /* a check of that streak got no answer */
    bool is_down;
    bool is_draining; /* it gets no new connections */
};

struct apps {
    struct ports *ports;
    struct rng rng;
    struct app all[APP_COUNT];
    const char *incident; /* the latest one */
    u64 rush_until_ns;    /* calls follow each other closely until then */
    u64 healed_ns;        /* when the latest incident was over */
    bool is_finished;
    u64 failed_ns[CLUSTER_SERVERS_MAX + 1]; /* when each server last crashed or froze */
    struct backend backends[CLUSTER_SERVERS_MAX + 1];
    u64 checks;           /* of the balancer so far */
    struct copy **copies; /* by ID, from 1 */
    u64 copy_capacity;
    u32 copy_count;
    struct port_tally tally;
};

static inline u64 apps_now_ns(const struct apps *apps)
{
    return ports_now_ns(apps->ports);
}

/* SERVER_NONE: it has no connection. */
static inline server_id app_server(const struct app *app)
{
    return app->connection != NULL ? app->connection->client.socket.port->server->id : SERVER_NONE;
}

/* ---- app.c ---- */

/* Sets ports->apps. The applications and the balancer run until `is_finished`. */
struct apps *apps_start(struct ports *ports);
/* NULL is a no-op. */
void apps_destroy(struct apps *apps);
/* Lets it act at that time, or as soon as possible. */
void app_wake(struct app *app, u64 time_ns);
/* Opens one of its connections, and queues the handshake. False: the server does not listen. */
bool app_connect(struct app *app, struct resp_client *client, const struct resp_client_ops *ops,
                 server_id server);
/* Closes its data connection. It will resend its call. */
void app_part(struct app *app, enum app_parting parting);
/* Its network delivers nothing until then. */
void app_sever(struct app *app, u64 until_ns);

/* ---- transactions.c, for watchers and steppers ---- */

/* The number of commands in the next call. */
u32 transactions_call_size(const struct app *app);
/* Appends the call's next command. */
void transactions_write(struct app *app, struct copy *copy, struct buffer *to);
/* Moves to the next step. Returns the pause before it. */
u64 transactions_end_call(struct app *app);

/* ---- sentinel_client.c ---- */

/* Whenever a Sentinel client acts: keeps it connected to a sentinel, and asks for the master. */
void sentinel_client_work(struct app *app);

/* ---- balancer.c ---- */

void balancer_start(struct apps *apps);
/* For a new connection; SERVER_NONE: no server is up. */
server_id balancer_choose(struct apps *apps);

/* ---- resends.c ---- */

/* As port_ops.passed_on and port_ops.applied. */
void resends_note_passed_on(struct cluster *cluster, const u8 *commands, size_t size);
void resends_note_applied(struct apps *apps, const u8 *command, size_t size,
                          const struct buffer *reply);
/* The connection has got its `parting`. Notes what may excuse its copies. */
void resends_note_parting(struct app_connection *connection);
/* The server is about to thaw (`was_linked`), or to get its links back. */
void resends_note_return(struct apps *apps, server_id id, bool was_linked);
/* The copy has its reply, or will get none. */
void resends_note_end(struct copy *copy);

/* ---- incidents.c ---- */

/* Restarts an intact cluster with the port's default settings, and runs applications through a few
 * faults. Lets time pass. */
void incidents_run(struct ports *ports);

#endif
