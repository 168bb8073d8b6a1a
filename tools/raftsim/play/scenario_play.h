/* scenario_play.h - carries out a scenario on a simulated cluster, and judges it.
 *
 * A play is one run with one design and one seed; a file asks for one or several. Statements are
 * carried out in order, each at the virtual time at which the one before it ended; what `at` and
 * `after` ask for happens in between. The first expectation that does not hold, and the first
 * violation that the cluster's judge sees, end the play.
 *
 * Thread: one at a time a play. */
#ifndef MAILRAFT_SIM_SCENARIO_PLAY_H
#define MAILRAFT_SIM_SCENARIO_PLAY_H

#include "tools/lib/scenario/scenario.h"
#include "tools/raftsim/world/cluster.h"

struct play_options {
    enum cluster_design design;
    u64 seed;
    bool paper; /* even if the scenario's header does not ask for it */
    /* As in struct cluster_config; each may be NULL. */
    void (*trace)(void *context, const char *line, size_t size);
    void (*story)(void *context, const char *line, size_t size);
    void *trace_context;
    void *story_context;
    FILE *complaints;            /* where a failure is told at length; NULL: nowhere */
    const char *replay;          /* the command line that repeats this play, told with it */
    const struct guest *guest;   /* the machine (guest.h); NULL: the key-value store */
    const struct port_ops *port; /* for a header with `port`; NULL: that is an error */
    struct cluster_look look;
    bool skip_protobuf;          /* faster, and the run is the same */
    bool omits_mistake;          /* even if the header plants one */
    struct recording *recording; /* as in struct cluster_config */
};

struct play_result {
    bool held;                      /* every expectation and every standing check */
    struct cluster_failure failure; /* when not */
    u64 events;                     /* steps taken */
    u64 virtual_ns;                 /* time passed in the cluster */
    u64 digest;                     /* as chaos_result's */
};

/* Plays once. Errors: ERROR_FORMAT, `file:line: ...`, for what only shows in playing (`at` a time
 * that is past, an option nobody knows); a failed expectation is no error but a result. */
WARN_UNUSED enum error_code scenario_play(const struct scenario *scenario,
                                          const struct play_options *options,
                                          struct play_result *result, struct error *error);

/* The same piece by piece, for statements that are not known beforehand. player_create makes the
 * cluster that the head describes, and borrows scenario, options and error until player_destroy.
 * Errors: as scenario_play; `*made` is then NULL. */
struct player;
WARN_UNUSED enum error_code player_create(const struct scenario *scenario,
                                          const struct play_options *options, struct player **made,
                                          struct error *error);
/* Plays the statement and those behind it. `at` and `after` borrow theirs until they are due. */
void player_play(struct player *player, const struct statement *statement);
struct cluster *player_cluster(const struct player *player);
void player_destroy(struct player *player);

/* Writes the line "Run": what follows in the trace belongs to this run. Its field "losses"
 * says that the trace reports every message that the network drops. */
void play_trace_begin(FILE *trace, const char *name, enum cluster_design design, u64 seed);

/* What a command line asks for; it beats the head. */
struct play_request {
    bool design_given;
    enum scenario_design design;
    bool seed_given;
    u64 seed_first; /* both inclusive */
    u64 seed_last;
    bool paper;
    bool one_seed;    /* only the first of them */
    FILE *trace;      /* JSON lines, behind a line "Run" for each play; NULL: none */
    FILE *story;      /* columns; NULL: none */
    FILE *complaints; /* failures, and what is wrong with the file */
    const struct guest *guest;
    const struct port_ops *port; /* as in struct play_options */
    struct cluster_look look;    /* of the first play, after which there is no other */
    void (*played)(const char *what, u64 digest); /* a play has held; NULL: nobody asks */
    u64 plays;                                    /* result: how many were played */
    u64 failures;                                 /* result: how many of them failed */
    u64 events;                                   /* result: steps taken altogether */
};

/* Plays a file once for each design and seed; stops at the first failure. Returns what the process
 * is to end with: 0, 1, or the exit code of the error (65: the scenario cannot be read). */
int scenario_play_file(const char *path, struct play_request *request);

#endif
