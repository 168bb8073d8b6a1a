/* driver.h - runs a cluster of the primer (tools/primer) in virtual time, for a live session.
 *
 * The primer's flows, rules and mailbox run unchanged, apart from the switch that generate/ puts
 * before each line. The driver is their network, disk, clock, clients and state machine.
 *
 * Thread: one. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_DRIVER_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_DRIVER_H

#include "common/trace.h"
#include "tools/raftsim/play/scenario_play.h"

/* What a session reads after each step. */
struct driver_status {
    u64 now_ns, steps;
    u64 sent, sent_digest;          /* of the messages between servers */
    struct cluster_failure failure; /* `property` is NULL until the run fails */
};

/* Errors: ERROR_FORMAT, if the primer cannot do what the scenario's header asks for. */
WARN_UNUSED enum error_code driver_check_header(const struct scenario *scenario, const char *header,
                                                struct error *error);
/* Starts the servers of a checked scenario. The story goes to the trace of `options`. */
struct driver *driver_create(const struct scenario *scenario, const struct play_options *options);
void driver_destroy(struct driver *driver);
const struct driver_status *driver_status(const struct driver *driver);

/* Runs the next event. If none is due by `limit_ns`, goes to that time and returns false. Time
 * stands still after a failure. */
bool driver_step(struct driver *driver, u64 limit_ns);
/* Carries out a statement now. If that is impossible, the run fails with the property "action". */
void driver_play(struct driver *driver, const struct statement *statement);

/* The same fields as scene_write and probe_write. */
void driver_write_scene(const struct driver *driver, struct trace_line *to);
void driver_write_turns(const struct driver *driver, server_id id, struct trace_line *to);
/* What that server's threads wait for, and the last second of the whole cluster. */
void driver_write_threads(const struct driver *driver, server_id id, struct trace_line *to);

#endif
