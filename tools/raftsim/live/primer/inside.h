/* inside.h - the driver's state, which the files of this folder share. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_INSIDE_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_INSIDE_H

#include "common/rng.h"
#include "tools/raftsim/live/primer/driver.h"
#include "tools/raftsim/world/fiber.h"

#include "tools/raftsim/live/primer/seams.h" /* last, because it renames */

enum { CALLS_MAX = 200, LOG_MAX = 256, PACKETS_MAX = 256, MAILS_MAX = 64, TURNS = 16 };
enum { FILES_MAX = 4, LINES_MAX = 512, STATICS_SIZE = 1024, WORDS_SIZE = 96 };
#define CLIENT_TRIP_NS (5 * NS_PER_MS)

struct packet {
    u64 number, sent_ns, arrives_ns;
    Message message;
};

/* A client's command, from the request to the reply. */
struct call {
    struct client client;
    char name[32];
    u32 to;
    enum { CALL_TRAVELS, CALL_WAITS, CALL_RETURNS, CALL_DONE } phase;
    u64 sent_ns, replied_ns;
    const char *kind; /* of the reply: "ok", "nil", "error" or "unknown" */
};

/* What a server did from one wait to the next. */
struct primer_turn {
    u64 at_ns;
    enum state before, after;
    const char *input; /* a row of the page's table; NULL: the timer */
    bool is_newer, is_answered, is_yes, has_skipped;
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

/* A server's process. A restart clears it. */
struct process_state {
    struct server server;
    struct fiber fiber;
    enum state state;
    bool is_up, is_paused, is_signalled;
    u64 deadline_ms;            /* of the current wait */
    u32 line_count;             /* since that wait */
    const Message *message;     /* the input that ends the wait, */
    struct call *call;          /* or this one, or neither */
    const struct progress *own; /* the flow's variable, while it leads */
    struct progress progress;   /* a copy, as of the last wait */
    u8 statics[STATICS_SIZE];
    Entry log[LOG_MAX];
    Command applied[LOG_MAX];
    struct mail mails[MAILS_MAX];
    bool is_mail_used[MAILS_MAX];
    struct primer_turn turns[TURNS];
    u64 turn_count;
};

struct node {
    struct process_state *process;
    struct storage disk;
    Entry disk_log[LOG_MAX];
    u64 clock_ns; /* `timeout` advances it, and `timers off` stops it unless the server leads */
    struct rng rng;
    struct route {
        bool is_cut;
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
void view_begin_turn(struct process_state *process, u64 now_ns);
void view_end_turn(struct process_state *process);

static inline struct primer_turn *turn_of(struct process_state *process)
{
    return &process->turns[process->turn_count % TURNS];
}

#endif
