/* workload.h - the clients of a chaos run that tests the port, and what they may expect.
 *
 * An *actor* is one connection, which plays a role (roles.c) and knows what each of its requests
 * must be answered. Every write and every message carries its request's number as a *token*. So the
 * witness recognises it in the log, and a reader knows who wrote a value, whatever the port does
 * in between.
 *
 * Safety is always checked. Errors, closes and delays count only for a *covered* actor: one that
 * connected after all servers were last free of faults. */
#ifndef MAILRAFT_SIM_PORT_WORKLOAD_H
#define MAILRAFT_SIM_PORT_WORKLOAD_H

#include "tools/raftsim/port/client.h"

/* Keys. Registers are strings, and exist in two databases. host.h has the queues. */
enum {
    SMALL_REGISTERS = 8,
    REGISTER_PAGE = SMALL_REGISTERS, /* has workload.page_bytes */
    REGISTER_LARGE,                  /* has up to workload.large_bytes */
    REGISTERS,
    DATABASES = 2,
    STREAM_DATABASE = DATABASES,
    TOKEN_SIZE = 11, /* "~#0000002a#" */
    FILLER_SIZE = 4093
};

/* Bits, since a pattern covers several. */
enum { TOPIC_SMALL = 1, TOPIC_LARGE = 2, TOPIC_EVENTS = 4, TOPIC_RARE = 8 };

enum request_kind {
    REQUEST_OK,    /* a command of the connection that replies OK */
    REQUEST_ERROR, /* one that must fail with `error` */
    REQUEST_HELLO, /* switches to RESP3 */
    REQUEST_LOGIN, /* as the actor's user */
    REQUEST_ECHO,  /* of its token and `size` bytes */
    REQUEST_ROLE,  /* the server thread answers it outside the log */
    REQUEST_BARRIER,
    REQUEST_GET,
    REQUEST_SET,
    REQUEST_SWAP,          /* sets a register, and replies with the previous value */
    REQUEST_SET_THEN_FAIL, /* a script whose error imitates the server's */
    REQUEST_TOUCH,         /* sets a key that no actor reads */
    REQUEST_EDIT,          /* changes a register, which its transaction then sets */
    REQUEST_PUSH,
    REQUEST_POP,
    REQUEST_APPEND,       /* to the feed, a stream without groups */
    REQUEST_FOLLOW,       /* waits for the feed's entry at position `length` */
    REQUEST_RESET_STREAM, /* empties a stream, and gives it a group */
    REQUEST_DROP_STREAM,
    REQUEST_FLUSH_STREAMS,
    REQUEST_PUBLISH,
    REQUEST_SUBSCRIBE,
    REQUEST_UNSUBSCRIBE,
    REQUEST_EXEC,
    REQUEST_READ_EXEC, /* of a transaction that has only GETs */
    REQUEST_KILL,
    REQUEST_CREATE_USER,
    REQUEST_REVOKE_USER
};

/* Why a request must have no effect. */
enum request_ban {
    BAN_NONE,
    BAN_REJECTED,
    BAN_PIPELINE,
    BAN_DENIED,
    BAN_UNANSWERED,
    BAN_DRAINED,
    BAN_AFTER_END
};

struct port_user {
    u32 number;
    u64 revoking_ns;        /* when its rights began to be withdrawn; 0: they have not */
    u64 revoked_ns;         /* when that was acknowledged */
    bool awaits_lag;        /* it is revoked only while a server lags */
    bool keeps_connections; /* only its password is withdrawn */
};

struct request {
    struct request *next; /* of its actor */
    struct actor *actor;
    u32 id;
    enum request_kind kind;
    char name[16]; /* of its command */
    u8 database;
    u8 key;   /* a register or a queue */
    u8 topic; /* that its message goes to; 0: it has none */
    bool is_muted;
    bool may_be_local;     /* GET */
    u32 size;              /* of its value, with the token */
    u64 timeout_ns;        /* POP; 0: none */
    const char *error;     /* ERROR: how the reply begins */
    struct request *exec;  /* of its transaction; NULL: it is in none */
    struct request *first; /* EXEC: the first queued request */
    struct request *guard; /* EXEC: changes a watched key. PUBLISH: the write before it. */
    struct request *watch; /* EXEC: a WATCH of a register, which a GET of it follows */
    struct actor *victim;  /* KILL */
    struct port_user *user;

    u64 created_ns;
    u64 known_index; /* workload.known_index by then */
    u64 floor;       /* the latest log index that a completed request had seen by then */
    u64 end;         /* its offset in the actor's stream */
    u64 packet;      /* the offset after the write that completed it; 0: it is not written yet */
    u64 settled_ns;  /* when its reply came or no longer could; 0: it is pending */
    bool has_succeeded;
    bool is_delivered; /* as a message */
    bool is_overtaken; /* by a message that its connection published later */
    enum request_ban ban;

    /* Of a direct message, in a run with the gateway. */
    u64 arrived_ns;        /* when it last reached a server */
    cluster_set lost_at;   /* the servers on whose link it was lost */
    cluster_set unsent_to; /* the servers that were no members */

    bool has_begun; /* POP: the port has submitted a step */
    bool is_lost;   /* POP: its element has been counted as lost */

    /* Set by the witness. */
    u64 index; /* of its entry; 0: it has not been applied */
    u64 applied_ns;
    u64 submitted_ns;       /* POP: when the port last submitted it as a write */
    u64 replaced_index;     /* of the next write to its register; 0: there is none */
    struct request *result; /* the write whose value it got or popped; NULL: none */
    u32 length;             /* PUSH, APPEND: of the queue or the feed afterwards */
    bool is_refused;        /* by the store, which has applied its entry without an effect */
    bool is_aborted;        /* EXEC */
    struct request *behind; /* PUSH: in its queue */
};

struct actor_role;
struct sim_gateway;

struct actor {
    struct resp_client client;
    struct workload *workload;
    struct actor *next_active;
    const struct actor_role *role;
    struct rng rng;
    u64 opened_ns;
    u64 leaves_ns;
    u64 next_turn_ns; /* 0: it waits for replies */
    u32 turn;         /* counts its role's turns */
    bool is_leaving;
    bool is_impatient; /* it leaves without waiting for its replies */
    u8 protocol;
    u8 database;
    bool is_light;  /* it holds little memory, so it is neither evicted nor kept waiting for it */
    bool is_slow;   /* it has been slow to read or write, so it may be taken for stalled */
    bool is_stuck;  /* it has sent half a command, and sends no more */
    bool is_ending; /* it has sent QUIT or garbage */
    bool may_be_killed;
    bool is_served; /* it has had a reply from the store */
    bool has_had_error;
    bool is_interrupted;   /* its latest reply was -LOADING */
    bool has_all_features; /* its server had applied the newest feature level when it connected */
    bool began_healthy;    /* no server had a fault when it connected */
    u64 drained_ns;        /* when a drain ended its stream, owing it all replies; 0: none has */
    u64 drained_input;     /* bytes that the port had read by then */
    bool close_is_judged;
    bool is_owed_replies; /* the port has closed it in order, so after all replies */
    u64 closed_ns;        /* at its own end; 0: it is open */
    struct port_user *user;
    u64 login_ns; /* when it sent AUTH as that user; 0: it has not */

    struct request *first;
    struct request *last;
    struct request *pending;   /* the oldest without a reply */
    struct request *unwritten; /* the oldest that is not completely written */
    struct request *last_write;
    struct request *lone_watch; /* the last WATCH that it has sent with nothing behind it */
    u64 seen_written;
    u64 progress_ns; /* when its oldest pending request last came closer to its reply */
    u64 lagged_ns;   /* when it last left bytes unread */
    u64 floor;       /* the latest log index that its requests have seen */
    u32 effect_id;   /* its newest request that is known to have taken effect */

    u8 topics;          /* subscribed to, from when the request is sent */
    bool is_subscribed; /* confirmed */
    u64 subscribed_ns;  /* when it was confirmed */
    u32 checked_id;     /* messages of later requests have yet to be checked */
    u8 *received;       /* by request ID */
    u64 received_capacity;
    u32 *last_message; /* by publisher: the ID of its latest message */
    u64 last_message_capacity;
    u64 last_event_index;
    const struct request *newest_direct; /* of the direct messages that it has received */

    const struct request *tracking; /* turns tracking on */
    bool is_readonly;
    bool tracks;
    bool opts_in; /* it announces each read that it caches */
    struct cached {
        bool is_valid;
        const struct request *write; /* NULL: the key was missing */
        u64 since_ns;
    } cache[REGISTERS];

    /* Only clients of the gateway. */
    cluster_set lane_servers;         /* where its lane was ever attached */
    const struct sim_port *lane_port; /* and where last; NULL: nowhere yet */
    u64 moved_ns;                     /* when that was, if it was not the first time */
    u64 written_index;                /* of its latest write that has succeeded */
    u32 messages_seen;                /* none before this one of workload.messages is due */
    u32 directs_seen; /* no request through this ID is a direct message that is due */
    u64 informed_ns;  /* since when its server knows of the next one, or of its loss; 0: it does not
                       */
    u64 position_ns;  /* its gateway has a position that is no older; 0: unknown */
    struct request *watch; /* of its open transaction; NULL: it has none */
    struct request *multi;
};

struct workload {
    struct ports *ports;
    struct rng rng;
    u8 filler[FILLER_SIZE];    /* values repeat it after their token */
    struct request **requests; /* by ID, from 1 */
    u64 request_capacity;
    u32 request_count;
    struct actor *active; /* not yet closed at both ends and checked */
    u64 floor;
    bool is_finished;  /* no more actors arrive by themselves */
    u64 over_quota_ns; /* when the store last was; 0: never */
    u64 lost_jobs;
    struct sim_gateway *gateway; /* NULL: the run has none */
    u64 known_index;             /* a commit index that the gateway must have learnt */

    /* Drawn for the run. */
    u32 roles; /* a bit for each one that is enabled */
    u32 large_bytes;
    u32 page_bytes;
    server_id favourite; /* gets most connections */
    u64 arrival_ns;      /* mean time between two */
    u64 until_ns;
    u64 planned_until_ns; /* before this, all faults are graceful stops and transfers */
    u64 stores_from_ns;   /* the next attempt to store the large registers */
    u64 write_budget;     /* bytes of large values that may still be stored, and read: */
    u64 read_budget;      /* they keep a run short */
    u64 pipeline_budget;  /* commands in deep pipelines */
    bool has_loaded;      /* these two are costly, and happen once */
    bool has_had_crowd;
    bool has_password;
    bool has_local_reads;
    bool has_failing_scripts;
    u32 user_count;

    /* The witness's model. */
    struct model_register {
        struct request *first;
        struct request *current;
    } registers[DATABASES][REGISTERS];
    struct model_queue {
        struct request *head;
        struct request *tail;
        u32 length;
        u64 filled_ns;     /* since when it has not been empty */
        u64 changed_index; /* of the entry that filled it, or dropped its group */
        bool has_group;
        u64 dropped_ns; /* when it last lacked a group */
    } queues[QUEUES];
    struct request **feed;
    u64 feed_capacity;
    u32 feed_length;
    struct request **messages; /* that the log has published, in its order */
    u64 message_capacity;
    u32 message_count;
};

static inline u64 actor_now_ns(const struct actor *actor)
{
    return ports_now_ns(actor->workload->ports);
}

static inline bool actor_has_gateway(const struct actor *actor)
{
    return actor->client.socket.port->is_gateway;
}

static inline bool actor_is_covered(const struct actor *actor)
{
    return actor->opened_ns >= sim_port_healthy_since_ns(actor->client.socket.port);
}

/* The longest that a client which keeps up waits for anything, without faults. */
static inline u64 actor_patience_ns(const struct actor *actor)
{
    return 600 * NS_PER_MS + healthy_wait_limit_ns(actor->workload->ports->cluster);
}

/* Fails the run. `request` may be NULL. */
void actor_fail(const struct actor *actor, const struct request *request, const char *property,
                const char *format, ...) PRINTF_LIKE(4, 5);

/* ---- requests.c ---- */

/* Queues a command. Its words are separated by spaces; `$` is the request's value of `size` bytes,
 * `@` is its token, `_` is a space within a word, and a backslash escapes those two. */
struct request *request_send(struct actor *actor, enum request_kind kind, u32 size,
                             const char *format, ...) PRINTF_LIKE(4, 5);
/* The request of the first token in these bytes, or NULL. */
struct request *request_find(const struct workload *workload, const u8 *bytes, size_t size);
/* Whether `value` is that request's value, or a null if `request` is NULL. */
bool request_has_value(const struct request *request, const struct resp_value *value);
/* From now on it must have no effect, and fails if it has had one. */
void request_ban(struct request *request, enum request_ban ban);
/* It has had an effect. */
void request_check_ban(const struct request *request);

/* ---- witness.c ---- */

/* These check that the request's position in the log fits the history, when its reply arrives. */
void witness_complete_write(struct request *request);
void witness_complete_read(struct request *request, const struct request *write);
/* `entry` is the APPEND that it has returned; NULL: it has timed out. */
void witness_complete_follow(struct request *request, const struct request *entry);
/* No reply tells what became of it. */
void witness_abandon(struct request *request);
/* The index at which `write` was replaced in database 0; NULL is the missing key. 0: it was not.
 */
u64 witness_replaced_index(const struct workload *workload, u8 key, const struct request *write);

/* ---- replies.c, pushes.c ---- */

void replies_take(struct resp_client *client, struct resp_cursor reply);
void pushes_take(struct actor *actor, struct resp_cursor push);
/* Checks that the actor has every message and invalidation that is due by now. */
void pushes_check_due(struct actor *actor);
/* Also during faults: checks that it caches nothing that its server has long replaced. */
void pushes_check_settled(const struct actor *actor);
/* Checks that a subscriber that does not read is closed at client-output-bytes. */
void pushes_check_limit(const struct actor *actor);
/* Fails if its cache has a value that was replaced at or before `index`; `key` REGISTERS: any. */
void pushes_check_cache(const struct actor *actor, u8 key, u64 index, const char *when);
/* Whether it is subscribed to the request's message, and has not received it. */
bool pushes_is_missing(const struct actor *actor, const struct request *request);
/* Bytes of the messages that have been published for it, and that it has not read. */
u64 pushes_backlog(const struct actor *actor);

/* ---- conditions.c ---- */

/* Periodically. */
void conditions_sample(struct workload *workload);
/* Since when no quorum can have confirmed anything to this server; TIME_NEVER: one may still. */
u64 conditions_unconfirmed_since_ns(const struct sim_port *port);

/* ---- jobs.c ---- */

/* The port submits a command. Returns the blocking pop of which it is a step, or NULL. */
const struct request *jobs_note_step(struct sim_port *port, const struct command *command);
/* The server has replied to a step. */
void jobs_note_step_end(struct sim_port *port, const struct request *pop);
/* The request has been applied, or has ended without success. Counts and checks a lost element. */
void jobs_check_loss(struct request *request);
/* Periodically, also during faults: whether a blocked client may still be waiting. */
void jobs_check_waiter(const struct actor *actor);

/* ---- stops.c ---- */

/* Periodically: planned operations must not keep its oldest request waiting. */
void stops_check_wait(const struct actor *actor);
/* For an error that the client has not caused. */
void stops_check_error(const struct request *request, const struct resp_value *error);
/* For sim_socket.note_end. */
void stops_note_end(struct sim_socket *socket);
/* The client has closed. Its unanswered requests are still pending. */
void stops_check_close(struct actor *actor);

/* ---- deadlines.c ---- */

/* Whether the port may cut the connection off, also in the middle of a command. */
bool deadlines_may_cut_off(const struct actor *actor);
/* Checks a close by the port, once, and settles the requests of a closed client. */
void deadlines_note_close(struct actor *actor);
/* A command that began during a fault can wait for forward-timeout after it. */
constexpr u64 DEADLINES_RECOVERY_NS = 3 * NS_PER_S;
/* Periodically. Returns false once nothing more can become due for the actor. */
bool deadlines_check(struct actor *actor);

#endif
