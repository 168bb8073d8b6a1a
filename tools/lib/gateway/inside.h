/* inside.h - the core's states and data, shared by its files.
 *
 * A client:
 *
 *   gateway_adopt              gate_attach
 *   -------------> WAITING -----------------> ATTACHED
 *                     |    <-----------------    |
 *                     |       gate_detach        |
 *                     +------------+-------------+
 *                                  | gate_client_close
 *                                  v
 *                               CLOSING ------------------> LINGERING
 *                                        gate_client_flush
 *
 *   From every state, gate_client_destroy leads to CLOSED.
 *
 *   WAITING    is in gateway.waiting. Nothing is held. Up to a backlog of input is read.
 *   ATTACHED   is in its link's `clients` and `slots`, and the link is UP.
 *   CLOSING    has only released output left. Input is discarded.
 *   LINGERING  has its output shut. Closing over unread input would reset the connection.
 *   CLOSED     is in gateway.closed until the round ends, because events may still name it.
 *
 * In the first three states the client may have left (`left_ns`). In the first two its socket may
 * be closed already, while the server finishes its commands. Its offsets are ordered:
 *
 *   lane.offset <= start <= delivered <= sent <= start + input.size
 *
 * A link:
 *
 *          gate_link_dial               shake_hands             take_welcome
 *   DOWN -----------------> HANDSHAKE -------------> GREETING ---------------> UP
 *     ^   (without TLS, to      |                       |                       |
 *     |    GREETING)            |                       |                       |
 *     +-------------------------+-----------------------+-----------------------+
 *                                   gate_link_fail
 *
 * Only a link that is UP has attachments. gate_link_is_ready says whether it may get more.
 * gateway_audit asserts all of this. */
#ifndef MAILRAFT_GATEWAY_INSIDE_H
#define MAILRAFT_GATEWAY_INSIDE_H

#include "common/gateway_protocol.h"
#include "common/rng.h"
#include "tools/lib/gateway/cookies.h"
#include "tools/lib/gateway/gateway.h"
#include "tools/lib/gateway/list.h"

#define GATE_ROOM "gateway"

constexpr u32 GATE_READ_SIZE = 64 * KIB;
/* A client is not read while this much of its input waits for credit or for a server. */
constexpr u32 GATE_BACKLOG_MAX = 2 * GATE_READ_SIZE;
/* No more input is framed while this much waits for a link's socket, so a PING is not far behind.
 */
constexpr u32 GATE_UNSENT_MAX = 256 * KIB;
/* For this long after a client has left, its commands may still go to another server. */
constexpr u64 GATE_LEAVE_NS = NS_PER_S;
constexpr u32 GATE_LINKS_MAX = 2 * GATEWAY_SERVERS_MAX; /* with those that are no longer listed */
constexpr u32 GATE_TEXT_SIZE = 400;
constexpr u64 GATE_NEVER = UINT64_MAX;

/* The first field of everything that the poller's tags point to. */
enum gate_tag : u8 { GATE_TAG_CLIENT, GATE_TAG_LINK, GATE_TAG_LISTENER };

/* ---- clients ---- */

enum gate_client_state : u8 {
    GATE_WAITING,
    GATE_ATTACHED,
    GATE_CLOSING,
    GATE_LINGERING,
    GATE_CLOSED
};

struct gate_lane {
    u64 id;     /* 0: the client has not been attached yet */
    u64 offset; /* at which its present client began, or the next one begins */
    u32 epoch;
};

/* The record that is being received. */
struct gate_record {
    u8 head[GATEWAY_RECORD_HEAD_SIZE + GATEWAY_MARK_SIZE]; /* with the body's fixed part */
    u8 head_size;                                          /* received so far */
    u32 size;                                              /* of the rest of the body */
    u32 missing; /* of `size`; 0: the head is incomplete */
};

/* All 0 unless the client is ATTACHED. */
struct gate_attachment {
    struct gate_link *link;
    u32 number;
    u32 ungranted; /* output that was received, and not yet returned as credit */
    u64 credit;    /* for input */
    u64 cursor;    /* the offset of the next byte to send */
    bool owes_progress;
    bool has_sent_leave;
    bool holds;        /* a reply or cookie waits for its mark */
    u64 held_position; /* the highest message position that is held; 0: none */
    struct gate_record record;
};

struct gate_client {
    enum gate_tag tag;
    enum gate_client_state state;
    bool is_pinned;
    int fd;       /* -1: it receives nothing any more */
    u32 interest; /* in the poller */
    u32 failures; /* attachments in a row that the server ended early and without progress */
    struct gate_list in_all;
    struct gate_list in_state;   /* gateway.waiting, link.clients or gateway.closed */
    struct gate_list in_senders; /* link.senders */
    struct gate_list in_flushes; /* gateway.flushes */
    struct gate_attachment attachment;
    struct gate_lane lane;

    struct gate_queue input; /* from `start` on */
    u64 start;               /* of the last mark without MARK_KEEP */
    u64 delivered;           /* the highest mark */
    u64 sent;                /* the end of what any attachment may have executed */
    /* A commit index from before the byte at `delivered` was first sent. `later` replaces it once
     * that offset is answered, so it stays recent in a pipeline that never runs dry. */
    u64 known_index;
    struct {
        u64 offset; /* 0: none */
        u64 index;
    } later;

    struct gate_queue output; /* the released bytes, and then the held ones */
    size_t released;
    u64 message_position;
    struct gate_cookies cookies;
    struct gate_queue held_cookies; /* whole records, and the beginning of one */
    struct gate_queue farewell;
    struct gate_queue preamble; /* what is left to send of it */

    u64 state_ns;  /* when it entered its state; while CLOSING, when it last took output */
    u64 waits_ns;  /* the later of the last mark and the arrival of the oldest unanswered byte */
    u64 left_ns;   /* when its input ended; 0: it has not */
    u64 retry_ns;  /* while WAITING: not attached before */
    u32 last_link; /* index in gateway.links of its last attachment; only a hint */
    char address[GATEWAY_ADDRESS_SIZE];
};

/* ---- links ---- */

enum gate_link_state : u8 { GATE_DOWN, GATE_HANDSHAKE, GATE_GREETING, GATE_UP };

enum gate_failure : u8 {
    GATE_PASSING, /* it may work at the next attempt */
    GATE_LASTING  /* an operator must act */
};

/* One attachment number. */
struct gate_slot {
    struct gate_client *client; /* NULL: free, or abandoned and waiting for its DETACH */
    u32 next_free;              /* a number; 0: none */
    bool is_used;
};

struct gate_link {
    enum gate_tag tag;
    enum gate_link_state state;
    int fd; /* -1 while DOWN */
    u32 interest;
    struct gateway_server server;
    struct tls_stream *tls;
    struct buffer in, out; /* in plaintext */
    bool has_received;     /* any byte on this connection */
    bool owes_drain;

    struct gate_list clients;
    struct gate_list senders; /* clients with something to send, and the credit for it */
    u32 client_count;
    struct gate_slot *slots; /* by number - 1 */
    u32 slot_count, slot_capacity;
    u32 first_free; /* a number; 0: none */

    struct gateway_status status; /* all 0 until one arrives */
    u64 ping;                     /* the unanswered one, which is its time; 0: none */
    u64 quiet_ns;                 /* since when an answer is due, without the gateway's stalls */
    u64 round_trip_ns;            /* 0: not measured */
    bool is_silent;
    u64 low_level_ns; /* since when its cluster's level is too low; 0: it is not */
    u64 outdone_ns;   /* since when it is not ready while another is; 0: that is not so */

    /* These outlast a connection. */
    bool is_listed;
    bool has_tried; /* an attempt has failed, or brought a STATUS */
    bool was_ours;  /* it has been a server of gateway.cluster */
    u64 dial_ns;    /* while DOWN: the next attempt */
    u32 failures;   /* since it was last ready */
    enum gate_failure failure;
    char trouble[GATE_TEXT_SIZE]; /* why it cannot be used; "": nothing is known */
    u32 logged;                   /* checksum of the last trouble that was logged; 0: none */
};

/* ---- the whole ---- */

struct gate_listener {
    enum gate_tag tag;
    struct listeners *listeners;
};

struct gateway {
    struct gateway_options options;
    struct poller poller;
    struct rng rng;
    struct gateway_counters counters; /* of the gauges, only `clients` and `memory_bytes` */
    u64 now_ns;                       /* read once in a round */
    u64 tick_ns;                      /* the next run of the timers */
    u64 ping_ns, sweep_ns;            /* the next PINGs, and the next visit to all clients */
    u64 stop_ns;                      /* the deadline; 0: it does not stop */
    u64 memory_peak;                  /* since memory was last returned to the system */

    struct gate_listener listeners[GATEWAY_LISTENERS_MAX];
    u32 listener_count;
    u64 accept_ns; /* accepting pauses until then; 0: it does not */

    u32 clients_max;
    struct gate_list all, waiting, flushes, closed;
    u32 waiting_count;
    u64 attach_ns;            /* when a waiting client is next due; GATE_NEVER: none is */
    struct buffer free_lanes; /* a stack of struct gate_lane */

    struct gate_link *links[GATE_LINKS_MAX];
    u32 link_count;
    struct gate_link *current;    /* where clients are attached; UP, or NULL */
    char lost[GATEWAY_NAME_SIZE]; /* the current server whose link failed; "": none */
    bool must_route;              /* a link's readiness may have changed */
    bool suspects;                /* see gateway_suspect */
    u64 cluster;                  /* its incarnation; 0: none is chosen yet */
    u64 cluster_ranks;            /* bit set of the HOSTs at which it has been seen */
    u64 first_ready_ns;           /* when the first server of any cluster was ready; 0: none was */
    u64 served_ns;                /* when a server was last ready, or else the first tick */
    u64 commit_index;

    struct report_limit drop_lines[DROP_CAUSES], move_lines, link_lines, accept_lines;
    char trouble[GATE_TEXT_SIZE + GATEWAY_NAME_SIZE + 32];
    u8 scratch[GATE_READ_SIZE];
};

static inline u64 *gate_account(struct gateway *gateway)
{
    return &gateway->counters.memory_bytes;
}

/* Runs the timers no later than `ns`. */
static inline void gate_schedule(struct gateway *gateway, u64 ns)
{
    gateway->tick_ns = u64_min(gateway->tick_ns, ns);
}

static inline u64 gate_input_end(const struct gate_client *client)
{
    return client->start + client->input.size;
}

/* ---- client.c: a client's socket and life ---- */

void gate_client_serve(struct gateway *gateway, struct gate_client *client, u32 events);
/* Sends released output, and grants credit for more. */
void gate_client_flush(struct gateway *gateway, struct gate_client *client);
void gate_client_update_interest(struct gateway *gateway, struct gate_client *client);
/* Closes it after its released output. An attachment is abandoned. */
void gate_client_close(struct gateway *gateway, struct gate_client *client);
/* Closes it now. */
void gate_client_destroy(struct gateway *gateway, struct gate_client *client);
/* Counts and logs a disconnection, which the caller carries out. */
void gate_client_note_drop(struct gateway *gateway, const char *address,
                           enum gateway_drop_cause cause);
u64 gate_client_memory(const struct gate_client *client);
/* Applies the slow timeouts, and frees unused memory. */
void gate_clients_sweep(struct gateway *gateway);
void gate_clients_limit_memory(struct gateway *gateway);

/* ---- attachment.c: a client's stay at a server ---- */

enum gate_detach_cause : u8 {
    GATE_LEFT_SERVER, /* the gateway leaves the server, or has lost the link */
    GATE_SENT_AWAY,   /* DETACH_MOVE */
    GATE_SENT_AFRESH  /* DETACH_AFRESH */
};

void gate_wait(struct gateway *gateway, struct gate_client *client, u64 retry_ns);
/* Whether a client without an attachment still has a use for one. */
bool gate_needs_server(const struct gateway *gateway, const struct gate_client *client);
/* False if the link has no free number. */
bool gate_attach(struct gateway *gateway, struct gate_client *client, struct gate_link *link);
/* Ends the attachment. The client waits for the next one, or is closed if it cannot move. */
void gate_detach(struct gateway *gateway, struct gate_client *client, enum gate_detach_cause cause);
/* Takes a WAITING or ATTACHED client out of that state's lists. The caller sets the next state. */
void gate_withdraw(struct gateway *gateway, struct gate_client *client);
/* Queues an attached client at its link if it can send something. */
void gate_offer(struct gate_client *client);
/* Frames the input of the link's senders in turn, until `room` bytes are used. */
void gate_frame_input(struct gateway *gateway, struct gate_link *link, size_t room);
void gate_grant_output(struct gate_client *client);
/* Handles a frame for an attachment. Returns NULL, or how it breaks the protocol. */
const char *gate_take_frame(struct gateway *gateway, struct gate_link *link,
                            const struct gateway_frame *frame);

/* ---- records.c: an attachment's output ---- */

/* Returns NULL, or how the bytes break the protocol. */
const char *gate_take_output(struct gateway *gateway, struct gate_client *client, const u8 *bytes,
                             size_t size);
/* Releases the held bytes of all whole records. */
void gate_release_last(struct gate_client *client);

/* ---- link.c: the connection to a server ---- */

struct gate_link *gate_link_create(const struct gateway_server *server);
/* It has no clients. */
void gate_link_destroy(struct gate_link *link);
void gate_link_dial(struct gateway *gateway, struct gate_link *link);
void gate_link_serve(struct gateway *gateway, struct gate_link *link, u32 events);
void gate_link_flush(struct gateway *gateway, struct gate_link *link);
/* Dials, pings and detects silence. The gateway itself did not run for `stall_ns`. */
void gate_link_tick(struct gateway *gateway, struct gate_link *link, bool pings, u64 stall_ns);
void gate_link_fail(struct gateway *gateway, struct gate_link *link, enum gate_failure failure,
                    const char *format, ...) PRINTF_LIKE(4, 5);

/* ---- trouble.c: why a server cannot be used ---- */

/* Records it, and logs it unless it is a repetition. */
void gate_note_trouble(struct gateway *gateway, struct gate_link *link, enum gate_failure failure,
                       const char *text);
/* Logs why the connected servers are not ready, once none has been for a while. */
void gate_note_outage(struct gateway *gateway);
/* Gives a client that was never attached the reason as an error. No server may be ready. */
void gate_tell_trouble(struct gateway *gateway, struct gate_client *client);
/* Explains a first line that is not the welcome. `line` has no control characters. */
enum gate_failure gate_explain_refusal(const char *line, bool uses_tls, char text[GATE_TEXT_SIZE]);
/* Whether no server can take a client until an operator acts. */
bool gate_is_hopeless(const struct gateway *gateway);

/* ---- routing.c: which cluster and which server ---- */

bool gate_link_is_ready(const struct gateway *gateway, const struct gate_link *link);
void gate_take_status(struct gateway *gateway, struct gate_link *link,
                      const struct gateway_status *status);
/* Moves clients off servers that are not ready, and attaches those that wait. */
void gate_route(struct gateway *gateway);

#endif
