/* overdue.h - no command of a term sees a key or field whose date had passed on every clock when
 * the term's leader was elected. A term that a recent transfer has begun is judged by the election
 * of the previous one. A term is exempt once its leader has lacked disk space. */
#ifndef MAILRAFT_SIM_OVERDUE_H
#define MAILRAFT_SIM_OVERDUE_H

#include "tools/raftsim/checks/model.h"

struct message;
struct sim_server;

/* Call when a message reaches the server. */
void overdue_see_message(const struct sim_server *server, const struct message *message);

/* Call after each step of a leader, once its term is recorded. */
void overdue_see_leader(const struct sim_server *server, bool is_new);

/* The server executes a command, or with a term of 0 a read, on this state. */
void overdue_check(const struct sim_server *server, const struct machine_context *context,
                   const struct model *model);

#endif
