/* inside.h - the cluster from within: shared by the files that make it up, and by nobody else.
 *
 *   cluster.c    creation, time, failure
 *   servers.c    processes: boot, crash, kill, pause; clocks
 *   readers.c    mail's way into a server
 *   faulty_disks.c  the disks' faults
 *   shortages.c  no more memory, threads, descriptors
 *   network.c    links, connections, frames on their way
 *   timed.c      what takes time, when servers are to take time
 *   clients.c    clients
 *   client_bodies.c   what they ask, encoded
 *   client_records.c  what they asked and were told: the history
 *   load.c       what clients do in the background
 *   leases.c     clients with keys that end by themselves
 *   checks.c     the judge
 *   acknowledged.c  its witness: what machines are given, what clients are told
 *   look.c       what can be asked
 *   scene.c      what can be drawn
 *   guest.c      somebody's own machine, hosted and judged
 *   story.c      what is told: last events, story, trace
 *   chaos.c      random faults
 */
#ifndef MAILRAFT_TEST_SIM_INSIDE_H
#define MAILRAFT_TEST_SIM_INSIDE_H

#include <stdio.h>

#include "common/report.h"
#include "server/clients/connection/ordering.h"
#include "server/rules/membership/addresses.h"
#include "server/server.h"
#include "tools/lib/history/history.h"
#include "tools/raftsim/checks/checks.h"
#include "tools/raftsim/play/story.h"
#include "tools/raftsim/port/port.h"
#include "tools/raftsim/world/cluster.h"
#include "tools/raftsim/world/costs.h"
#include "tools/raftsim/world/disk.h"
#include "tools/raftsim/world/guest.h"
#include "tools/raftsim/world/long_command.h"
#include "tools/raftsim/world/processors.h"
#include "tools/raftsim/world/world.h"

/* ---- network ---- */

/* A message on its way, as the bytes that it is on the wire. */
struct frame {
    struct frame *next;
    struct link *link;
    u64 epoch;  /* of the connection it was sent on; 0: whatever connection there is */
    u64 number; /* names its events in traces */
    u64 call;   /* of its message */
    u64 sent_ns;
    enum message_kind kind;
    bool corrupted;
    bool serialized; /* false: `bytes` holds the fields of struct message, then the payload */
    u32 entries;     /* in it */
    u32 size;
    u8 bytes[];
};

struct frame_list {
    struct frame *first;
    struct frame *last;
    u32 count;
    u64 bytes;
};

/* One direction between two servers: what the network does to it, and the connection that `from`
 * has opened to `to`. */
struct link {
    struct cluster *cluster;
    server_id from;
    server_id to;

    bool cut;
    bool stalled; /* frames queue up in `backlog` */
    struct cluster_range latency;
    u32 loss_ppm;
    u32 full_ppm;    /* not taken for sending */
    u32 refusals;    /* for that reason, */
    u64 refusals_ms; /* in this millisecond */
    u32 duplicate_ppm;
    u32 reorder_ppm;
    u32 corrupt_ppm;
    u32 malformed_ppm; /* see malformed.h */
    cluster_kinds held_kinds;
    struct frame_list held;

    u64 epoch;                 /* rises with each connection; frames of an older one are lost */
    bool connected;            /* `from` may send */
    bool connecting;           /* an attempt is under way */
    bool standing;             /* `to` believes that the connection from `from` stands */
    u64 answer_bytes;          /* answers to forwarded commands that `from` has lately sent, */
    u64 answers_since_ns;      /* since then */
    bool room_awaited;         /* `from` is about to hear that there is room for more */
    u64 forward_dropped_ns;    /* a forwarded command or its reply, on this connection; 0: none */
    u64 last_arrival_ns;       /* keeps the order within a connection */
    struct frame_list backlog; /* arrived, not yet taken in by `to` */
    bool retrying;

    /* timed.c */
    struct worker reader;
    struct frame_list arriving; /* its reader reads them */
    u64 occupied_until_ns;      /* by bytes that were sent */

    u64 sent[MESSAGE_KIND_END];
    u64 sent_bytes[MESSAGE_KIND_END];
};

/* ---- servers ---- */

/* A thread that hands mail to a server whose design makes it wait: a peer's reader, or (of nobody)
 * the client port. Designs with a mailbox need none: their mail is posted as it arrives. */
struct reader {
    struct sim_server *server;
    struct coroutine *coroutine; /* NULL: not started */
    struct mail *first;          /* arrived, and not yet handed over */
    struct mail *last;
    bool idle; /* waits for mail */
};

/* An answer that is about to leave. */
struct timed_answer {
    struct client *client;
    u64 serial; /* of its command */
};

/* What a server's threads are at, when they take time: timed.c. */
struct timed {
    struct processors *on; /* of its machine; NULL: nothing takes time */
    u64 owed_ns;           /* work that its own thread has done and not paid for, */
    const void *debtor;    /* the coroutine that did it */
    struct stay stay;      /* its time on a processor, */
    struct stay port_stay; /* and the client port's */
    struct stay rest_stay; /* and that of all its other threads, which work little */
    u64 rests_ns;          /* when its last round ended, */
    u64 round_ns;          /* and when the one began in which it handles mail */
    u64 commands;          /* that came since the last round began, from clients or a leader, */
    u64 bytes;             /* and what is in them */
    struct timed_answer *answers; /* that it sends with this flush, in their order */
    u32 answer_count;
    u32 answer_capacity;
    bool port_busy;
    struct client_call *arrived; /* at the client port; oldest first */
    struct client_call *arrived_last;
    struct client_call *taken; /* those that it reads now */
};

enum { SAID_SIZE = 8 * 1024 };

struct sim_server {
    server_id id;
    struct cluster *cluster;
    struct disk disk;
    struct skewed_clock clock;
    bool had_wrong_rate;
    i64 wall_offset_ns_max;  /* the furthest that it has jumped ahead */
    i64 wall_offset_ns_min;  /* and back */
    struct process *process; /* NULL: there is none */
    struct server *server;   /* NULL: not opened yet, or no process */
    enum cluster_process state;
    u64 incarnation;                           /* of the process; rises */
    struct shortage shortages[RESOURCE_COUNT]; /* of this life, or of the next */
    bool starved;                              /* it died because it had no more memory */
    bool asked_to_stop;
    bool told_to_stop;             /* it has handed leadership over, or could not in time */
    bool upgraded;                 /* its next starts are of the newest build */
    u64 disks;                     /* wiped that often */
    struct disk_copy *copy;        /* of an earlier state of its disk; NULL: none was made */
    struct disk_copy *own_disk;    /* put aside while it has another cluster's; NULL: never yet */
    bool swapped;                  /* it has another server's */
    bool stray;                    /* it has another cluster's now */
    bool unmounted;                /* stray: that directory began empty instead */
    u64 strays;                    /* how often that was so */
    bool joined;                   /* its own directory was seen not to be blank */
    u64 copy_start;                /* the start that was the newest then; 0: it was not running */
    cluster_set copy_voters[2];    /* of its newest and of its durable configuration then */
    bool killed_at_write;          /* what disk.crash_at means */
    struct server_options options; /* its configuration file */
    struct command_sink admin_sink;
    enum cluster_recovery recovery; /* to perform at its next start */
    struct report report;
    char said[SAID_SIZE]; /* the newest whole lines of its log, warnings and errors */
    size_t said_size;
    struct trace trace;
    struct transport transport;
    struct identity shown;                    /* in its handshakes */
    struct configuration shown_configuration; /* that it judges those of others by */
    struct configuration initial_members;     /* its `server` lines */
    bool relocated;                           /* by cluster_relocate, as the one below */
    bool stale_dns;
    bool keeps_first_lines; /* its lines never list the spares */
    struct command_sink sink;
    struct command_sink hand_over_sink; /* of the order to hand leadership over before it stops */
    struct witness witness;             /* of what its machines are given */
    struct guest_host guest_host;       /* of its machines, if they are a guest's */
    struct kv_history *changes; /* for the subscriber; in the process's memory; may be NULL */
    struct error stop_reason;
    enum cluster_design design;
    struct reader readers[CLUSTER_SERVERS_MAX + 1]; /* by peer; [0]: the client port */
    bool readers_stop;
    struct client_call *calls; /* arrived while it was paused, oldest first */
    struct timed timed;

    /* As they were when it was last seen alive. */
    enum raft_state last_state;
    u64 last_term;
    u64 last_commit;
    u64 last_applied;
    u64 last_digest;
    bool was_sent_malformed;  /* an entry, at any time in this run */
    bool corrupted;           /* by cluster_diverge or a wrong snapshot, at any time in this run */
    bool corruption_reported; /* it has been suspect since the last of those */
    u64 wrong_snapshot_terms; /* a bit for each term, modulo 64, in which it was sent one */
    u64 last_configuration;   /* index of its newest configuration */
    u32 last_staying;         /* members_staying of that configuration */
};

/* ---- clients ---- */

/* A request with its texts, shared by the client and by what is on its way. */
struct asked {
    struct asked *next; /* in the client's queue */
    u32 references;
    enum client_op op;
    enum command_class class;
    enum kv_command code; /* of CLIENT_COMMAND; KV_NONE for a transaction */
    server_id via;
    server_id target;
    const char *key; /* all of them lie behind the struct; never NULL */
    const char *value;
    const char *old;
    struct cluster_change change;
    u32 keys;
    u64 drawn;
    u64 life_ms;
    u32 body_crc; /* once it has reached a server: of its encoding */
};

/* A request on its way to a server, or waiting in its socket. */
struct client_call {
    struct client_call *next;
    struct client *client;
    u64 serial; /* of the client's command */
    server_id to;
    u64 incarnation;
    bool alone; /* the client had nothing else in flight */
    bool logged_read;
    u64 connection;   /* that it arrived on */
    u64 submitted_ns; /* by the server's clock, once it is no longer held */
    u32 operation;    /* its ID in the ledger; 0: none */
    struct asked *request;
};

/* The server's end of a client's connection. */
struct client_connection {
    u64 number;       /* 0: not open */
    u64 advanced_ns;  /* when its oldest call last ended */
    u64 first_number; /* before any reconnection; a server keeps writes in order across those */
    struct client **owner; /* of its commands; servers tell connections apart by this address */
    struct ordering ordering;
    struct client_call *calls; /* unanswered, oldest first */
    struct client_call *last;
    struct client_call *held; /* the first of them that is not submitted yet */
    struct buffer watched;    /* WATCH replies since the last EXEC */
};

/* A command in flight. */
struct flight {
    struct flight *next; /* in the client's list, in the order in which they were sent */
    struct client *client;
    u64 serial; /* the client's, of this command */
    u64 sent_ns;
    u64 sent_after;     /* what anybody had applied when it was sent */
    u64 claimed_before; /* the newest entry of which a client had been told by then */
    struct asked *request;
    size_t operation; /* position in the history of the first of its operations */
    u32 operation_count;
    bool answered;                 /* the answer is on its way back: */
    struct client_answer incoming; /* this */
    u8 *incoming_value;            /* GET, GETDEL, SCAN: all that it carries */
    u32 incoming_size;
    struct model_answer reply;
};

struct client {
    struct client *next;
    struct cluster *cluster;
    char *name;
    u64 number;
    struct asked *first; /* not sent yet */
    struct asked *last;
    struct flight *flights;
    u32 flight_count;
    u32 pipeline;       /* commands in flight at most */
    bool unrecorded;    /* checked by the oracle, but left out of the search's history */
    bool is_noted;      /* play/scene_notes.h */
    bool draws_budgets; /* some of its commands get a tiny one (checks/tiny_budgets.h) */
    u64 serial;         /* of the newest command sent */
    server_id to;       /* whom it was sent to */
    u64 incarnation;
    struct client_connection connections[CLUSTER_SERVERS_MAX + 1]; /* by server */
    u64 last_arrival_ns;                                           /* of what was sent to `to` */
    struct client_answer answer;
    /* Sees each command with its reply, before the next is sent. May be NULL. */
    void (*observe)(void *observer, const struct flight *flight);
    void *observer;
    /* Told of each answer; it may ask again. NULL: nobody is. */
    void (*told)(void *context, struct client *client);
    void *told_context;
};

/* A client that holds one key after the other, each for a while. */
struct lease_holder {
    struct cluster *cluster;
    struct rng rng;
    u64 number;
    u64 count;    /* of keys so far */
    u64 until_ns; /* then it takes no more */
    char key[48]; /* the newest one: */
    u64 life_ms;  /* how long it is to live, */
    u64 sent_ns;  /* from when on, by the fastest clock, */
    u64 flushes;  /* and how often all keys had been removed then */
    bool over;    /* it is gone, or nobody knows whether it ever was there */
};

struct watch_subscriber {
    u64 until_ns; /* 0: there is none */
    u64 revision; /* it has seen the changes through this */
};

struct load {
    struct load *next;
    struct cluster *cluster;
    u64 number;
    u64 until_ns;
    u64 interval_ns; /* mean, between one client's commands */
    u32 keys;
    u32 client_count;
    u32 pipeline;            /* commands that a client has in flight at most */
    struct client **clients; /* by number - 1; NULL until first used */
    u64 values;              /* given out so far: each is unlike all others */
    bool over;
};

/* ---- the cluster ---- */

struct kept {
    struct kept *next;
    void *memory;
};

struct action {
    void (*run)(void *context);
    void *context;
};

/* The newest configuration that anybody has known to be committed. */
struct sim_members {
    u64 index;
    cluster_set all; /* learners too */
    cluster_set voters;
    cluster_set leaving; /* the old voters of a joint one; else 0 */
    bool requested;      /* a membership change has been requested */
    u64 moves;           /* orders to give a server another address */
    server_id unnamed;   /* the last spare that asked to join without naming its ID, or 0 */
};

struct cluster {
    struct world world;
    struct cluster_config config;
    struct server_options server_options;
    u32 count;                                          /* servers and spares */
    struct sim_server servers[CLUSTER_SERVERS_MAX + 1]; /* by id */
    struct link *links;                                 /* by from, to: cluster_link */
    struct rng net_rng;
    struct rng load_rng;
    struct rng fault_rng;
    struct rng scenario_rng;
    struct client *clients;
    u64 client_count;
    u64 connection_count; /* of clients, so far */
    struct load *loads;
    u64 load_count;
    u64 holder_count;
    struct watch_subscriber subscriber;
    struct long_command long_command;
    struct ports *ports; /* NULL: the client port is not simulated */
    struct history history;
    u64 history_clock; /* events of clients so far */
    bool timers_on;
    u64 chunk_bytes;         /* as in struct server_options */
    cluster_set constrained; /* servers whose limits are so tight that commands may fail */
    u64 next_frame;
    struct checks checks;
    struct guest_judge guest;
    struct sim_members members;
    struct story story;
    struct kept *kept;
    struct processors *machines;                         /* timed.c: one, or one a server; */
    struct disk_device devices[CLUSTER_SERVERS_MAX + 1]; /* their disks; */
    struct worker asker;           /* the clients' thread, if it is on that one, */
    const struct client *answered; /* and whose answer it was given last */
    struct scene_notes *notes;     /* play/scene_notes.h; may be NULL */
    u64 plays_on_until_ns;         /* see cluster_play_on */
    bool failed;
    bool finished;
    bool skips_search; /* no history is recorded to cross-check the oracle's verdict */
    struct cluster_failure failure;
};

static inline struct link *cluster_link(const struct cluster *cluster, server_id from, server_id to)
{
    return &cluster->links[from * (cluster->count + 1) + to];
}

/* ---- kept.c ---- */

/* Keeps sim_alloc'ed memory until the cluster is destroyed. */
void cluster_keep(struct cluster *cluster, void *memory);
void cluster_free_kept(struct cluster *cluster);

/* ---- options.c ---- */

/* The options that servers start with. */
enum error_code options_of(const struct cluster_config *config, struct server_options *options,
                           struct error *error);
/* Changes one setting, including the timers. Errors: ERROR_CONFIG. */
enum error_code options_change(struct server_options *options, const char *key, const char *value,
                               struct error *error);
/* Copies the settings that can change at run time. */
void options_reload(struct server_options *options, const struct server_options *from);

/* ---- conditions.c ---- */

/* Whether its disk and clock are as they should be, and it lacks nothing. */
bool sim_host_is_healthy(const struct sim_server *server);
/* Whether its disk is unlimited, or was never shrunk and is as large as any other. The quota then
 * keeps the data within what the disk can carry, so its size excuses nothing. */
bool sim_disk_is_adequate(const struct sim_server *server);
/* One share of the server's disk (server/storage/budget.h), assuming the largest metadata. */
u64 sim_disk_share_bytes(const struct sim_server *server);
bool sim_server_is_healthy(const struct sim_server *server); /* and it is live */
bool sim_server_is_live(const struct sim_server *server);
/* Whether it lacks something until further notice. */
bool shortages_last(const struct sim_server *server);
/* Whether any link has a fault. */
bool network_is_faulty(const struct cluster *cluster);
bool link_is_faulty(const struct link *link);
bool links_are_faulty(const struct cluster *cluster, cluster_set among);
/* When the round began that appended last; that is now, where nothing takes time. */
u64 timed_round_ns(const struct sim_server *server);
/* Draws from a range. */
u64 range_draw(struct rng *rng, const struct cluster_range *range);

/* ---- frames.c ---- */

/* The message as a frame on this link. The caller frees the frame with sim_free. */
struct frame *frame_encode(struct link *link, const struct message *message);
/* The payload is copied into memory of the current process. */
enum error_code frame_decode(const struct frame *frame, struct message *message,
                             struct error *error);
/* One to three of its bits are turned over, at random. */
void frame_corrupt(struct rng *rng, struct frame *frame);
struct frame *frame_copy(const struct frame *frame);

/* ---- network.c ---- */

void network_init(struct cluster *cluster);
void network_deinit(struct cluster *cluster);
/* The server has been opened and listens: connections are made. */
void network_server_up(struct sim_server *server);
/* Its process has ended: `closed`, its kernel closes the connections; else nobody hears of it. */
void network_server_down(struct sim_server *server, bool closed);
/* It runs again after a pause: what has arrived is taken in. */
void network_server_resumed(struct sim_server *server);
/* A frame that was held arrives at this instant, on whatever connection there is now. Consumes it.
 */
void network_let_go(struct frame *frame);
/* Whether the event is the arrival of a frame, which is then its object. */
bool network_is_arrival(const struct event *event);
/* Nothing that was sent so far will arrive. */
void network_drop_all(struct cluster *cluster);
/* Ends the link's faults, except a stall and a hold. */
void network_link_clear(struct link *link);
void network_link_stall(struct link *link, bool stalled);
/* The transport's send, for this server. */
/* Whether `from` reaches `to` at an address that it may dial, and both accept the handshake. */
bool network_shake_hands(struct sim_server *from, struct sim_server *to);
/* The peer address on a server's own line, or on that of a relocated server. */
static inline void network_address(server_id id, bool relocated, char address[ADDRESS_SIZE])
{
    (void)snprintf(address, ADDRESS_SIZE, "%s-%u:7000", relocated ? "new" : "sim", id);
}
/* Its own connections end and are made anew, so that all see what it shows now. */
void network_connect_anew(struct sim_server *server);
void network_identify(struct transport *transport, const struct identity *own,
                      const struct configuration *configuration);
bool network_send(struct transport *transport, struct message *message);

/* The receiver has read it: it is taken in, or is lost. Consumes it. */
void network_take_in(struct frame *frame);

/* ---- timed.c ---- */

void timed_init(struct cluster *cluster);
/* While the world's events are still there. */
void timed_deinit(struct cluster *cluster);
const struct transport_ops *timed_transport(const struct cluster *cluster);
/* What the processors of its machine have worked so far, altogether. */
u64 timed_worked_ns(const struct cluster *cluster, server_id server);
/* It sends a message; how much later that leaves. */
u64 timed_send(struct sim_server *server);
/* And for how long the way is occupied until it is on it. */
u64 timed_way(struct link *link, u64 size);
/* A frame has arrived, and is read by a thread. Consumes it. */
void timed_frame(struct frame *frame);
/* A client's command has arrived at the client port. Consumes it. */
void timed_call(struct sim_server *server, struct client_call *call);
/* The server answers a command: with the next flush, and true is returned; false: at once. */
bool timed_answer(struct sim_server *server, struct client *client, u64 serial);
/* That flush: time passes while it sends one answer after the other. */
void timed_send_answers(struct sim_server *server);
/* An answer has arrived: `done` is called when the client's thread has read it. */
void timed_answered(struct client *client, u64 serial, void (*done)(void *client, u64 serial));

/* ---- room.c ---- */

/* The transport's room, for this server. */
u64 room_left(struct transport *transport, server_id to);
/* So many bytes of answers are sent on it. */
void room_take(struct link *link, u64 size);

/* ---- servers.c ---- */

/* A server, the context, was removed (server_world.removed): it answers its clients for a while, as
 * raftd does, and is stopped then. */
void members_removed(void *context);
void servers_init(struct cluster *cluster);
void servers_deinit(struct cluster *cluster);
void server_boot(struct sim_server *server);
/* A message to a server that is up, made in its name; what was current is put into `*before`. */
struct mail *sim_mail_begin(struct sim_server *server, enum mail_kind kind,
                            struct process **before);
/* Posts it, as the reader of `source` (SERVER_NONE: the client port) would. Consumes it, and makes
 * current what was. Returns false when it did not go in. */
bool sim_mail_post(struct sim_server *server, struct mail *mail, server_id source,
                   struct process *before);
/* Notes what is known of it, for when it is dead. */
void sim_server_remember(struct sim_server *server);

/* ---- recovery.c ---- */

/* The configuration that a cluster.conf with these servers gives. */
void members_configuration(cluster_set voters, struct configuration *configuration);
/* Performs server->recovery, in the server's process and before it opens its directory. */
enum error_code recovery_perform(struct sim_server *server, struct error *error);

/* ---- admin.c ---- */

/* Connects the callbacks for settings and events. */
void admin_attach(struct sim_server *server, struct server_world *world);
/* Sends a status, snapshot, backup, statistics or barrier command, and checks its reply. */
void admin_send_random(struct sim_server *server, struct rng *rng);
/* As raftctl repair, which the server may refuse. */
void admin_send_repair(struct sim_server *server);

/* ---- readers.c ---- */

/* The server's thread will have this mail in its next round. */
void timed_mail(struct sim_server *server, const struct mail *mail);
/* Starts the reader threads, if the design has any. */
void readers_start(struct sim_server *server);
/* The name that raftd gives the thread that is running now, if it is one of them; else NULL. */
const char *readers_running(const struct sim_server *server);
/* Ends them; the server takes no more mail. Called by the server's main thread. */
void readers_stop(struct sim_server *server);
/* The process has ended with them in it. */
void readers_forget(struct sim_server *server);

/* ---- faulty_disks.c ---- */

void faulty_disk_init(struct sim_server *server);

/* ---- shortages.c ---- */

/* There is enough of all again. */
void shortages_end(struct sim_server *server);
/* world.starved */
void shortages_starved(void *context, struct process *process);

/* ---- clients.c ---- */

void clients_init(struct cluster *cluster);
void clients_deinit(struct cluster *cluster);
bool clients_are_idle(const struct cluster *cluster);
/* The client port has read it. Consumes it. */
void client_call_take(struct client_call *call);
void client_calls_free(struct client_call **calls);
/* An answer leaves its server now. */
void client_answer_leaves(struct client *client, u64 serial);
extern const struct command_sink_ops client_sink_ops;

/* ---- client_bodies.c ---- */

/* Sets the request's `class` and `code`. */
void client_classify(struct asked *request);
/* The command's body, encoded. The caller releases it. A transaction empties `watched`. */
struct span client_body(const struct client_call *call, struct buffer *watched);

/* ---- client_records.c ---- */

/* The name of the load's key of this number, 1 and up, in `text` of LOAD_KEY_SIZE. Returns it. */
const char *load_key(u64 number, char *text);
/* A command leaves: what it is goes into the history. */
void flight_record(struct flight *flight);
/* Its answer has come: flight->incoming, if it is of a kind that has one. */
void flight_record_answer(struct flight *flight, enum client_answer_kind kind);
/* Reads the bytes of an answer into flight->incoming. */
void flight_take_answer(struct flight *flight, const u8 *data, size_t size);
/* Whether the reply is an error that leaves the outcome unknown. */
bool client_reply_is_indefinite(const u8 *data, size_t size);
void client_answer_set_text(struct client_answer *answer, const void *data, size_t size);

/* ---- load.c ---- */

enum { LOAD_KEY_SIZE = 32 };

/* ---- workload.c ---- */

void workload_start(struct cluster *cluster, u64 per_second, u64 duration_ns);

/* ---- subscriber.c ---- */

/* Call before the servers take their first step. */
void subscriber_start(struct cluster *cluster, u64 duration_ns);
/* Gives a starting server's machine a change history; frees that after the server has stopped. */
void subscriber_attach(struct sim_server *server, struct machine *machine);
void subscriber_detach(struct sim_server *server);

/* ---- clients.c, for servers.c ---- */

/* The server's process has ended: `closed`, its clients see their connections end. */
void clients_server_down(struct sim_server *server, bool closed);
void clients_server_resumed(struct sim_server *server);

/* ---- lists of frames: frames.c ---- */

void frames_put(struct frame_list *list, struct frame *frame);
/* The first, taken out of the list, or NULL. */
struct frame *frames_take(struct frame_list *list);
void frames_clear(struct frame_list *list);

/* ---- checks.c ---- */

/* A server knows more to be committed than before. */
void members_look(struct cluster *cluster, const struct sim_server *server);

/* ---- members.c ---- */

void members_init(struct cluster *cluster);
/* The server IDs at these positions of the configuration. */
cluster_set members_set(const struct configuration *configuration, member_set members);
/* Number of voters that no planned change removes or demotes. */
u32 members_staying(const struct configuration *configuration);
/* Whether these servers alone could elect a leader, whichever configuration counts. */
bool members_could_lead(const struct cluster *cluster, cluster_set well);
struct span members_order(struct cluster *cluster, const struct cluster_change *change);

/* Of the directory that a server has at first, or of a later one. */
u64 sim_directory_id(struct cluster *cluster, server_id id, u64 disks);
/* Of the temporary empty directory that is mounted as a server's nth stray one. */
u64 sim_empty_directory_id(struct cluster *cluster, server_id id, u64 strays);

/* ---- iterating over links ---- */

static inline cluster_set everybody(const struct cluster *cluster)
{
    return (cluster_set_of(cluster->count) << 1) - 2;
}

/* Calls `each` for every link from a server of `from` to another of `to`. */
#define FOR_LINKS(cluster, link, from_set, to_set)                                   \
    for (u32 at_ = 0; at_ < ((cluster)->count + 1) * ((cluster)->count + 1); at_++)  \
        for (struct link *link = &(cluster)->links[at_]; link != NULL; link = NULL)  \
            if (link->from != link->to && cluster_set_has((from_set), link->from) && \
                cluster_set_has((to_set), link->to))

#endif
