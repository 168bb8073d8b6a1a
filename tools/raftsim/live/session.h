/* session.h - a scenario that is written while it plays.
 *
 * A session is the head of a scenario and a list of orders, each a statement with its time. The
 * scenario player carries them out, and nothing else touches the cluster: that is why a saved
 * session replays to the same run. It is also how time goes back: the run is repeated from its
 * start.
 *
 * Thread: one. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_SESSION_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_SESSION_H

#include "tools/lib/explain/past.h"
#include "tools/raftsim/live/primer/driver.h"
#include "tools/raftsim/live/probe.h"
#include "tools/raftsim/play/scenario_play.h"
#include "tools/raftsim/play/scene_notes.h"

enum {
    SESSION_SERVERS_MAX = 12, /* spares included; more do not fit the ring */
    SESSION_ORDERS_MAX = 2000,
    SESSION_STEPS_MAX = 500000, /* bounds memory, and the time that going back takes */
    SESSION_HEAD_SIZE = 4096,
    SESSION_ORDER_SIZE = 200,
    SESSION_ACTION_LINES = 4, /* statements that are carried out, and undone, together */
    SESSION_STORY_LINES = 100,
    SESSION_LINE_SIZE = 2048
};

struct live_order {
    u64 time_ns;
    bool after_run; /* a `run` stands before it, so all that is due by then happens first */
    char text[SESSION_ORDER_SIZE];
};

struct script {
    char head[SESSION_HEAD_SIZE];
    struct live_order orders[SESSION_ORDERS_MAX];
    u32 count;
    u64 end_ns; /* the furthest that it goes */
};

/* Large. Begins all zero. */
struct live_session {
    FILE *trace; /* a regular file for the trace of the run so far; NULL: none */
    struct script script;
    u32 done;                  /* orders carried out; the others lie in the future */
    struct scenario *scenario; /* the head, parsed */
    struct play_options options;
    struct player *player;
    struct cluster *cluster;
    struct driver *driver; /* runs the primer, in place of the player and its cluster */
    struct error play_error;
    struct past past;
    u64 runs;                                           /* how often the run was begun */
    u64 traced;                                         /* events of this run */
    u64 told;                                           /* those of them that went into the story */
    char story[SESSION_STORY_LINES][SESSION_LINE_SIZE]; /* a ring of JSON objects */

    struct recording recording;
    struct scene_notes notes;
    u64 trace_digest; /* of every byte of this run's trace */
    u64 sent;         /* messages between servers */
    u64 sent_digest;  /* of their times and fields */
    bool is_twin;     /* see session_mirror */
};

struct session_setup {
    u64 servers, seed;
    enum scenario_design design;
    bool paper;
};

/* A new cluster's header ends with these lines. Its network is slow enough to watch. */
#define SESSION_NEW_SETTINGS \
    "spares 2\nlatency 10ms..15ms\nclient-latency 5ms\ndisk-sync 1ms..3ms\n"

/* session_open with a new cluster. */
WARN_UNUSED enum error_code session_open_new(struct live_session *session,
                                             const struct session_setup *setup,
                                             struct error *error);

/* Begins again at time 0 with a scenario: a head alone, or a saved session, whose expectations are
 * left out. Errors: ERROR_FORMAT, ERROR_CONFIG; the session is then as it was. */
WARN_UNUSED enum error_code session_open(struct live_session *session, const char *text,
                                         const char *file, struct error *error);

enum session_stop { STOP_AT_TIME, STOP_AT_EVENT, STOP_AT_STORY };

/* Goes to that time, forward or back, or only to the next event or line of the story before it.
 * A failed check stops time, but an opened scenario with a planted mistake plays to its end. */
void session_go(struct live_session *session, u64 time_ns, enum session_stop stop);
u64 session_now_ns(const struct live_session *session);
u32 session_server_count(const struct live_session *session);
/* NULL if the run has not failed. */
const struct cluster_failure *session_failure(const struct live_session *session);
/* Whether a failure keeps time from passing. */
bool session_has_stopped(const struct live_session *session);
/* Whether it has taken all the steps that it may: time then stands still. */
bool session_is_full(const struct live_session *session);

/* Carries out an action now, without waiting for a reply, and drops the orders that lay in the
 * future. An action is a fault or command of the scenario language, or a few on separate lines.
 * Errors: ERROR_FORMAT; the session is then as it was. */
WARN_UNUSED enum error_code session_order(struct live_session *session, const char *text,
                                          struct error *error);
/* Goes back to the time of the last action, and drops it. */
void session_undo(struct live_session *session);

/* Brings `twin` to the session's time, with the same seed, orders and planted mistake. The
 * twin of per-state is dispatch-mailbox, or the primer's dispatch, and vice versa; for other
 * designs this returns false.
 * Nothing else may change the twin, which borrows the session's scenario. */
bool session_mirror(struct live_session *twin, const struct live_session *session);

/* Appends the whole session as a scenario, including the orders that lie in the future. */
void session_write_script(const struct live_session *session, struct buffer *to);
/* The same as a file, which also expects the present state at the present time. */
void session_save(const struct live_session *session, struct buffer *to);

#endif
