/* scene.h - what there is to draw of a cluster at this instant. Looking changes nothing. */
#ifndef MAILRAFT_TEST_SIM_SCENE_H
#define MAILRAFT_TEST_SIM_SCENE_H

#include "common/trace.h"
#include "tools/raftsim/world/cluster.h"

/* Adds fields to the JSON object that `to` has begun; times are nanoseconds of virtual time:
 *   servers   those that were ever started: state, term, vote, election deadline, terms of the log;
 *             for a leader also the nextIndex and matchIndex of its peers; the entries' commands,
 *             and the server's own values of the keys that clients have named last
 *   first     the index at which all those logs begin; only the newest entries are listed
 *   links     those with a fault
 *   messages  those in flight, up to a bound, with their times of departure and arrival
 *   calls     the clients' latest commands, oldest first, each with its reply once that has left
 * The cluster must have notes (scene_notes.h). */
void scene_write(const struct cluster *cluster, struct trace_line *to);

/* A reply's kind, as the scene names it. */
const char *scene_answer_word(enum client_answer_kind kind);

/* Whether a link between this server and the leader is slower than the header says. */
bool scene_is_far_from_leader(const struct cluster *cluster, server_id id);
/* Whether the election timers are held, as by `timers off`. */
bool scene_has_frozen_timers(const struct cluster *cluster);

#endif
