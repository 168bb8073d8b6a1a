/* election_timer.h - checks that a server restarts its election timer only for a cause.
 *
 * Figure 2 has three: a request from the current leader, a granted vote, and a new election. A
 * candidate that withdraws and a leader that steps down also start a timer. A needless restart only
 * delays an election, so the checks of safety and progress rarely notice it.
 *
 * The check compares two successive moments at which the server is idle. It judges only if at most
 * one mail has arrived between them, so that the cause is unambiguous. */
#ifndef MAILRAFT_SIM_ELECTION_TIMER_H
#define MAILRAFT_SIM_ELECTION_TIMER_H

#include "server/mail/mail.h"

struct election_timer {
    /* When the server was last idle. */
    u64 deadline_ns; /* by its own clock; 0: no timer was running */
    u64 process;     /* sim_server.incarnation */
    u64 term;
    u64 elections; /* that it had begun */
    bool was_candidate;

    bool became_candidate; /* since then: a fast failover can end a timer before its deadline */

    /* The mail since then, and the latest of it. */
    u32 mail_count;
    enum mail_kind kind;
    server_id from; /* SERVER_NONE: not a message */
    u64 message_term;
};

struct sim_server;

void election_timer_note_mail(struct election_timer *timer, const struct mail *mail);

/* Call when the server has handled all its mail. Fails the run, or updates `timer`. */
void election_timer_check(struct election_timer *timer, const struct sim_server *server);

#endif
