/* inside.h - the driver's state, which the files of this folder share. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_INSIDE_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_INSIDE_H

#include "common/rng.h"
#include "tools/raftsim/live/primer/driver.h"
#include "tools/raftsim/play/scene_notes.h"
#include "tools/raftsim/world/fiber.h"

#include "tools/raftsim/live/primer/seams.h" /* last, because it renames */

enum { CALLS_MAX = 200, LOG_MAX = 256, TURNS = 17 /* the oldest is not shown */, MARKS = 512 };
/* A full link drops further messages, as a full socket does. */
enum { ROUTE_PACKETS_MAX = 64, PACKETS_MAX = SERVERS_MAX * SERVERS_MAX * ROUTE_PACKETS_MAX };
/* The readers wait while the mailbox is full. Only an endless loop reaches MAILS_MAX. */
enum { MAILBOX_MAX = 256, MAILS_MAX = 4 * MAILBOX_MAX };
enum { FILES_MAX = 4, LINES_MAX = 512, STATICS_SIZE = 1024, WORDS_SIZE = 96 };
#define CLIENT_TRIP_NS (5 * NS_PER_MS)
#define NEVER          UINT64_MAX

struct packet {
    u64 number, sent_ns, arrives_ns;
    Message message;
};

/* A client's command, from the request to the reply. */
struct call {
    struct client client;
    char name[32]; /* empty: a client of `load` */
    u32 to;
    enum { CALL_TRAVELS, CALL_WAITS, CALL_RETURNS, CALL_DONE } phase;
    u64 sent_ns, replied_ns;
    const char *kind; /* of the reply: "ok", "nil", "error" or "unknown" */
};

/* What a server did with one input, or with its timer. */
struct primer_turn {
    u64 at_ns;
    enum state before, after;
    const char *input; /* a row of the page's table; NULL: the timer */
    bool is_newer, is_answered, is_yes, has_skipped, has_output;
    u32 from;
    char words[WORDS_SIZE];
    const char *rule; /* "vote", "check", "commit" or NULL, with the values that it saw */
    struct fact {
        const char *name;
        u64 value;
    } facts[5];
    u64 stored[SERVERS_MAX + 1];
    bool ran[FILES_MAX][LINES_MAX];
};

/* An input, as the drawing of the threads shows it. */
struct arrival {
    const char *kind; /* of a message, or "commands", or "timer" */
    u32 from;         /* NOBODY: a client, or the timer */
    u64 since_ns;
};

struct arrivals {
    u32 count;
    struct arrival list[MAILS_MAX];
};

/* The memory that the primer allocates. */
struct mail_slot {
    struct mail mail;
    struct arrival arrival; /* `kind` is NULL for a message in the outbox */
    u64 turn;               /* that handles the input, or has sent the message; 0: none yet */
    bool is_used;
};

/* Something that the timeline of a server shows. */
struct mark {
    const char *kind; /* a state, "down", "sync", or "heard" for an AppendEntries */
    u64 at_ns, until_ns;
};

struct marks {
    u64 count;
    struct mark ring[MARKS];
};

/* A server's process. A restart clears it. */
struct process_state {
    struct server server;
    struct fiber fiber;
    enum state state;
    bool is_up, is_paused, is_signalled;
    u64 resumed_ns;                  /* when its last pause ended */
    u64 deadline_ms;                 /* of the current wait */
    u64 timer_since_ns;              /* when that wait ended; NEVER: it has not */
    u64 sync_began_ns, sync_ends_ns; /* of the last sync that took time */
    u64 sync_records;                /* that it wrote */
    bool is_syncing;
    u64 sync_count;
    struct arrival posting; /* the input that a reader is handing to the flow; or `kind` NULL */
    struct arrival holder;  /* the handler's thread that took the lock last */
    struct arrivals posted, taken;       /* the loops' mailbox, and their last pile */
    const struct pile *pile;             /* the loops' own */
    u64 reader_free_ns[SERVERS_MAX + 1]; /* when each peer's reader ended its last sync */
    u32 line_count;                      /* since that wait */
    const Message *message;              /* the input that ends the wait, */
    struct call *call;                   /* or this one, or neither */
    const struct progress *own;          /* the flow's variable, while it leads */
    struct progress progress;            /* a copy, as of the last wait */
    u8 statics[STATICS_SIZE];
    Entry log[LOG_MAX];
    Command applied[LOG_MAX];
    struct mail_slot *mails[MAILS_MAX]; /* allocated at their first use */
    struct primer_turn turns[TURNS];
    u64 turn_count;
};

struct node {
    struct process_state *process;
    struct storage disk;
    Entry disk_log[LOG_MAX];
    u64 clock_ns; /* `timeout` advances it, and `timers off` stops it unless the server leads */
    u64 sync_ns;  /* how long a sync takes */
    struct marks states, events;
    struct rng rng;
    struct route {
        bool is_cut;
        u32 packet_count;
        u32 loss_ppm, duplicate_ppm;
        struct duration_range latency;
        u64 last_arrival_ns;
        struct rng rng;
    } routes[SERVERS_MAX + 1]; /* to each peer */
};

struct driver {
    struct driver_status status;
    struct play_options options;
    struct duration_range latency;
    u32 count, struck_file, struck_line; /* line 0: none */
    bool timers_off;
    struct fiber fiber;
    struct fiber_pool pool;
    struct node nodes[SERVERS_MAX + 1];
    struct packet *packets[PACKETS_MAX]; /* in the order of sending */
    u32 packet_count, call_count;
    struct call calls[CALLS_MAX];
};

/* environment.c */
/* Runs the server until it waits for an input, its timer or its disk. */
void environment_run(struct driver *driver, struct process_state *process);
/* The start of a server's fiber. */
void environment_main(void *argument);
void call_reply(struct driver *driver, struct call *call, const char *kind, const char *text);

/* threads.c */
/* Since when an input has been ready for its server's flow. That time may lie in the future. */
u64 packet_since_ns(const struct driver *driver, const struct packet *packet);
u64 call_since_ns(const struct driver *driver, const struct call *call);
/* The inputs that have been ready for this server since before that time, oldest first. */
void waiters_list(const struct driver *driver, u32 id, u64 before_ns, struct arrivals *waiters);
void marks_add(struct marks *marks, const char *kind, u64 at_ns, u64 until_ns);

/* driver.c */
extern const char *const primer_state_words[];
void driver_boot(struct driver *driver, u32 id);
void driver_halt(struct driver *driver, u32 id);
struct packet *driver_take_packet(struct driver *driver, u32 position);
/* The value of a key in a server's state machine, or NULL. */
const char *driver_value(const struct process_state *process, const char *key);
u32 driver_leader(const struct driver *driver);
void driver_fail(struct driver *driver, const char *property, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* view.c */
void view_tell(struct driver *driver, const char *name, u32 id, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void view_words(const Message *message, char words[WORDS_SIZE]);
extern const char *const primer_message_words[];
/* Begins the turn of a message, of a command, or else of the timer. */
void view_begin_turn(struct process_state *process, const Message *message, bool is_command,
                     u64 now_ns);
void view_end_turn(struct process_state *process);

static inline bool has_loops(const struct driver *driver)
{
    return driver->options.design == CLUSTER_PER_STATE;
}

static inline struct primer_turn *turn_of(struct process_state *process)
{
    return &process->turns[process->turn_count % TURNS];
}

#endif
