/* connection.h - one client.
 *
 * Only the port's thread uses a connection, except for its `replies`, its reference count and the
 * two links of struct clients_shared. Each group of fields belongs to the module that it names.
 *
 * Lifetime: counted. The port has a reference until it closes the connection; so has each command
 * in flight, and each list of other threads or of the round. */
#ifndef MAILRAFT_CLIENTS_CONNECTION_H
#define MAILRAFT_CLIENTS_CONNECTION_H

#include "common/sha256.h"
#include "server/clients/connection/gateway_lane.h"
#include "server/clients/connection/replies.h"
#include "server/clients/connection/subscriber.h"
#include "server/clients/resp/resp_parser.h"

struct connection;

enum {
    SOCKET_NAME_SIZE = 64,   /* an IPv6 address in brackets, and a port */
    SCRATCH_SIZE = 64 * 1024 /* a read of a connection that holds little input */
};

/* The longest pause that is expected inside a pipeline. Linux holds a corked reply for 200 ms. */
#define PIPELINE_PAUSE_NS (50 * NS_PER_MS)

/* What stands between the socket and the commands (secure.c). */
enum connection_guard : u8 {
    GUARD_NONE,
    GUARD_UNDECIDED, /* the first byte will tell */
    GUARD_TLS
};

/* input.c */
struct input {
    struct buffer bytes;        /* empty while nothing is held */
    size_t start;               /* bytes before it are parsed */
    struct resp_parser *parser; /* of an incomplete command; NULL: none */
    u64 received;               /* bytes since the start */
    u64 heard_ns;               /* when bytes last came */
    u64 complete_ns;            /* no complete command in `bytes` was read before this */
    u32 string_bytes_max;       /* of any string that its commands so far can store */
    enum connection_guard guard;
    bool has_watch : 1;       /* a WATCH was submitted for the next transaction */
    bool takes_turns : 1;     /* the client has sent more after it had all its replies */
    bool follows_silence : 1; /* the latest bytes may have been retransmitted */
    bool uses_data : 1;       /* it has sent a data, transaction or publishing command */
    bool asks_master : 1;     /* a Sentinel query for the master is in flight */
};

/* How far a client has come. */
struct connection_progress {
    u64 commands; /* taken */
    u64 received; /* bytes */
    u64 sent;
};

/* What the port waits for from a client, until client-stall-timeout. */
enum connection_patience : u8 {
    PATIENCE_NONE,
    PATIENCE_HALF,   /* the rest of a command */
    PATIENCE_ANSWER, /* that it reads replies, so that its next command can be taken */
    PATIENCE_HOST,   /* that its host acknowledges anything */
    PATIENCE_NAME    /* that it authenticates, or completes the TLS handshake */
};

/* bounds.c */
struct patience {
    struct connection *next; /* in the list of those that have one, by deadline */
    struct connection *previous;
    u64 ends_ns;
    struct connection_progress seen; /* when it began */
};

/* admission.c */
struct idleness {
    u64 since_ns; /* 0: it was not seen idle */
    u64 bytes;    /* received and sent by then */
};

/* steering.c */
struct departure {
    u64 quiet_ns; /* since when all its replies have been sent; 0: they have not */
    u64 held_at;  /* input.received when its last reply was held back; 0: none is held */
};

/* flow.c */
struct turn {
    struct flow_queue *queue; /* that it waits in; NULL: none */
    struct connection *next;
    struct connection *previous;
    u64 queued_ns; /* when its next command first had to wait; 0: it has not */
};

/* push.c and publishing.c */
struct delivery_state {
    struct connection *next; /* in the list of those that are served in this round */
    bool is_scheduled;       /* it is in that list */
    bool is_throttled;       /* it is in publishing.throttled */
    bool is_unconfirmed;     /* it is in publishing.unconfirmed */
    bool has_published;
};

/* login.h. All zeros: provisional, without a password. */
struct login {
    struct digest password;
    struct saved_login *saved;    /* from before an AUTH inside MULTI; NULL: none */
    u64 checked_at;               /* the users were checked after this much input; 0: never */
    struct command_outcome check; /* of that check */
    bool is_confirmed;
    bool is_unavailable; /* its confirmation has failed */
    bool was_rejected;   /* the latest AUTH had a wrong password */
};

/* What a suspended command has requested of the server. */
enum suspension_step {
    STEP_USERS_VERSION,
    STEP_USERS_BARRIER,
    STEP_PREREQUISITE,
    STEP_KEYS_WHOLE,
    STEP_KEYS_CHUNK
};

/* suspension.h */
struct suspension {
    enum suspension_step step; /* the latest one */
    bool is_in_flight;         /* it has no result yet */
    struct command_outcome outcome;
    struct buffer result; /* its reply: one whole value */
    u64 received;         /* input.received when the check of the users began */
    u64 began_ns;         /* and the time */
    struct buffer keys;   /* that KEYS has collected, */
    u64 key_count;        /* and their number */
};

/* What the client has chosen. */
struct connection_modes {
    bool redirect : 1;   /* reply -MOVED instead of forwarding */
    bool readonly : 1;   /* READONLY: reads may be local */
    bool quiet : 1;      /* CLIENT REPLY OFF */
    bool quiet_next : 1; /* CLIENT REPLY SKIP: for the next command, */
    bool quiet_this : 1; /* and for the current one */
    bool no_evict;
    bool no_touch;
};

/* Bytes that other modules hold for the connection. */
struct connection_holdings {
    u64 blocked;
    u64 tracking;
    u32 watch;
    u32 labels; /* its name, and its library's */
};

struct connection {
    _Atomic u32 references;
    u32 interest; /* what the poller watches */
    u64 id;
    struct connection *next; /* in the port's list of all */
    struct connection *previous;
    struct input input;
    struct suspension *suspension;   /* of the command at the head of the input; NULL: no steps */
    struct transaction *transaction; /* NULL: outside MULTI */
    struct connection_holdings holdings;
    struct connection_modes modes;
    u8 database;
    bool is_suspended : 1; /* nothing is dispatched until all slots have replies */
    bool is_sentinel : 1;  /* it came to the Sentinel port */
    bool is_reserved : 1;  /* it came when max-clients was reached: see admission.h */
    bool is_monitor : 1;
    bool is_link : 1;                       /* it is a gateway, and no client: see gateway_link.h */
    enum connection_patience patience_kind; /* outside `patience`, where it would need padding */

    const struct kv_user *user; /* of clients->access.users; NULL: it has not authenticated */
    struct login login;
    struct host *host; /* see hosts.h; NULL: not counted */

    char *library_name; /* NULL: none; also the next two */
    char *library_version;
    const char *last_command;
    u64 commands; /* taken */
    u64 created_ns;
    u64 active_ns;  /* of the last command */
    u64 drained_ns; /* when its socket last became full, or had room again */
    struct patience patience;
    struct idleness idle;
    union {
        struct departure departure;
        struct gateway_link *gateway_link; /* if it `is_link` */
    };
    struct turn turn;

    struct delivery_state delivery;
    struct subscriber listens;
    struct watch *watch;            /* NULL: none; also the next three */
    struct blocked *blocked;        /* its blocking command in progress */
    struct tracked_client *tracked; /* of CLIENT TRACKING */
    struct ear *ear;                /* of RAFT.EVENTS */

    struct replies replies;
    struct connection *dirty_next; /* Guarded by the lock of struct clients_shared, as the next. */
    struct connection *port_next;
};

/* With one reference, the port's. `fd` is -1 for a lane. */
struct connection *connection_create(int fd, u64 id, u64 now_ns, struct account *account);
/* Thread: any. */
void connection_hold(struct connection *connection, u32 count);
void connection_release(struct connection *connection, u32 count);

static inline size_t connection_unparsed(const struct connection *connection)
{
    return connection->input.bytes.size - connection->input.start;
}

/* Whether the client is behind a gateway (gateway_lane.h). */
static inline bool connection_is_lane(const struct connection *connection)
{
    return connection->replies.gateway != NULL;
}

/* A lane that is restoring its state gets no message. The ring tells later what it has missed. */
static inline bool connection_is_resuming(const struct connection *connection)
{
    return connection_is_lane(connection) && gateway_lane_is_resuming(connection->replies.gateway);
}

/* The link of a lane. Thread: any. */
struct connection *connection_link(const struct connection *lane);

/* Adds to a list that `next` and `previous` form, or removes from it. */
void connection_list(struct connection **first, struct connection *connection);
void connection_unlist(struct connection **first, struct connection *connection);

/* ---- the socket, or what stands in for it in a lane ---- */

/* The socket that carries an open connection. A lane's is its link's: never read or write it. */
int connection_socket(const struct connection *connection);
/* How long ago its last input arrived, whether or not the port has read that. */
u64 connection_input_age_ns(const struct connection *connection, u64 now_ns);
/* Whether bytes have arrived that the port has not read. */
bool connection_has_input(const struct connection *connection);
/* As sockets_cork, which fails for a lane. */
bool connection_cork(const struct connection *connection, bool corked);

/* ---- phases, replies and input ---- */

static inline bool connection_is_muted(const struct connection *connection)
{
    return connection->modes.quiet || connection->modes.quiet_this ||
           (connection_is_lane(connection) &&
            connection->replies.gateway->step == GATEWAY_REPLAYING);
}

/* The one way in which a connection ends (phase.h). END_NONE is a no-op. The port must serve the
 * connection afterwards, which closes it when that is due. */
void connection_end(struct connection *connection, enum end_reason why);
/* Moves between PHASE_OPEN and PHASE_HELD. The port must serve it after a hold. */
void connection_hold_input(struct connection *connection, bool holds);
/* Whether either side has closed, even behind unread input. A client that has closed only its
 * sending side looks the same. Thread: any. */
bool connection_has_left(struct connection *connection);

static inline bool connection_is_closed(const struct connection *connection)
{
    return connection->replies.phase == PHASE_CLOSED;
}

/* Whether it takes no more commands. */
static inline bool connection_has_ended(const struct connection *connection)
{
    return connection->replies.phase >= PHASE_LINGERING;
}

/* Whether a command waits for the end of a hold. */
static inline bool connection_is_holding(const struct connection *connection)
{
    return connection->replies.wait == WAIT_BLOCKED && connection->blocked == NULL;
}

/* As replies_give_slots. Each command gets the connection as its owner, with a reference. */
void connection_give_slots(struct connection *connection, struct command *first,
                           const struct continuation *then, u32 argument);
/* A reply of the port's own that is no failure, after all slots so far. */
void connection_reply(struct connection *connection, const void *bytes, size_t size);

static inline enum connection_sent connection_send(struct connection *connection)
{
    return replies_send(&connection->replies, connection_unparsed(connection) > 0);
}

/* For a lane: tells its gateway that the commands through this offset are answered, once they are.
 * `keeps`: see MARK_KEEP. */
void connection_mark(struct connection *connection, u64 offset, bool keeps);
/* Sends new cookies and pins without a command. The port must serve the connection afterwards. */
void connection_repeat_mark(struct connection *connection);

/* Charges the account for what the port holds now. */
void connection_note_input(struct connection *connection);
/* Forgets the steps of a command that is done. */
void connection_end_suspension(struct connection *connection);
/* Frees what the port holds, for a closed connection. Its commands in flight may keep the rest for
 * long. */
void connection_drop_input(struct connection *connection);

static inline u64 connection_unread(struct connection *connection)
{
    return replies_measure(&connection->replies).output_bytes;
}

static inline u64 connection_memory(struct connection *connection)
{
    return replies_measure(&connection->replies).memory;
}

struct connection_progress connection_progress(struct connection *connection);
/* Whether all its commands have replies, and all replies are sent. */
bool connection_is_quiet(struct connection *connection);
/* Whether a WATCH or a MULTI waits for its EXEC. A WATCH counts while it is in flight, and after it
 * has succeeded. */
bool connection_is_in_transaction(struct connection *connection);

static inline bool connection_listens(const struct connection *connection)
{
    const u32 *counts = connection->listens.count;
    return counts[TOPIC_CHANNEL] + counts[TOPIC_PATTERN] + counts[TOPIC_SHARD] > 0;
}

/* Whether the client receives push messages of any kind. */
static inline bool connection_is_streaming(const struct connection *connection)
{
    return connection_listens(connection) || connection->watch != NULL || connection->ear != NULL ||
           connection->is_monitor;
}

/* A RESP2 client cannot tell such messages from replies, so it may run only a few commands. */
static inline bool connection_is_restricted(const struct connection *connection)
{
    return connection->replies.protocol < 3 && connection_is_streaming(connection);
}

/* The client's address, or the one that it has dialled. A lane's is the one that its gateway
 * reports, and is only for display. Thread: another than the port's must hold the lock. */
void connection_address(const struct connection *connection, bool peer, char *text, size_t size);

#endif
