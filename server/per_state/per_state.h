/* per_state.h - the design with one blocking loop for each state.
 *
 * A loop waits for mail, handles the pile, flushes, and checks its timer, until it returns the next
 * state. The data of a state lives on its loop's stack. Mail for the next state stays on the pile.
 *
 * Thread: the server thread. */
#ifndef MAILRAFT_PER_STATE_PER_STATE_H
#define MAILRAFT_PER_STATE_PER_STATE_H

#include "common/clock.h"
#include "server/mail/input.h"
#include "server/replica/elections.h"
#include "server/replica/extensions.h"
#include "server/replica/flush.h"
#include "server/replica/round.h"
#include "server/rules/term.h"

extern const struct design per_state_design;

/* Runs the loop of `*next`, enters the state that it returns, and stores that in `*next`. */
void per_state_advance(struct server *server, struct next_state *next);

/* Each blocks until the server leaves its state. */
struct next_state follower_run(struct server *server, u64 kept_ns);
struct next_state candidate_run(struct server *server, enum campaign campaign);
struct next_state leader_run(struct server *server);

/* One attempt of a candidate: a pre-vote or an election. */
struct next_state candidate_try(struct server *server, struct election *election,
                                enum campaign campaign);

/* ---- one pass of a loop ---- */

struct round {
    u64 now_ns;   /* when the wait ended */
    u64 heard_ns; /* all mail posted before this is on the pile. Timers compare with it, so that a
                     heartbeat that is still queued prevents an election */
    bool has_mail;
    bool is_due; /* a deadline has passed */
};

/* Waits for mail or for the state's next deadline. This is the only wait, apart from the disk. */
struct round round_collect(struct server *server, const struct role *role);

/* Takes the next mail off the pile; NULL: it is empty. The mail is valid until the next call. */
struct mail *round_next_mail(struct server *server, const struct role *role, u64 now_ns);

/* Fails commands that have waited too long for a leader, and applies changed timeout settings. */
void round_end(struct server *server, const struct round *round, u64 *deadline_ns);

#endif
