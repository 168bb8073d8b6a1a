/* role.h - a server's current state with the data that belongs to it, and the state that comes
 * next. All three designs use these types to talk to shared code. */
#ifndef MAILRAFT_RULES_ROLE_H
#define MAILRAFT_RULES_ROLE_H

#include "server/rules/election.h"
#include "server/rules/replication.h"

/* Points at the local variables of the running loop, or at the fields that the other designs use
 * instead. A pointer is NULL in the states that have no such data. */
struct role {
    enum raft_state state;
    u64 *deadline_ns;              /* follower and candidate: when the election timer fires */
    struct election *election;     /* candidate: the votes received */
    struct leadership *leadership; /* leader: nextIndex and matchIndex of each server */
};

/* For a design that keeps the data of all states at once: selects what is valid in `state`. */
static inline struct role role_of(enum raft_state state, u64 *deadline_ns,
                                  struct election *election, struct leadership *leadership)
{
    return (struct role){.state = state,
                         .deadline_ns = state != RAFT_LEADER ? deadline_ns : NULL,
                         .election = state == RAFT_CANDIDATE ? election : NULL,
                         .leadership = state == RAFT_LEADER ? leadership : NULL};
}

/* An arrow of Figure 4. */
struct next_state {
    enum raft_state state;
    enum campaign campaign; /* how a candidate begins */
    const char *why;        /* a constant, for logs and traces; NULL: no transition */
    u64 deadline_ns;        /* the election timer that a follower inherits; 0: it starts its own */
};

#define STAY ((struct next_state){.why = NULL})

static inline bool is_transition(struct next_state next)
{
    return next.why != NULL;
}

static inline struct next_state to_follower(const char *why)
{
    return (struct next_state){.state = RAFT_FOLLOWER, .why = why};
}

/* [Followers 2, §5.2] A newer term does not restart the election timer. If it did, a candidate that
 * cannot win would keep the servers that can from ever timing out. A leader has no timer to keep.
 */
static inline struct next_state keep_timer(const struct role *role, struct next_state next)
{
    next.deadline_ns = role->deadline_ns != NULL ? *role->deadline_ns : 0;
    return next;
}

static inline struct next_state to_candidate(enum campaign campaign, const char *why)
{
    return (struct next_state){.state = RAFT_CANDIDATE, .campaign = campaign, .why = why};
}

static inline struct next_state to_leader(const char *why)
{
    return (struct next_state){.state = RAFT_LEADER, .why = why};
}

static inline struct next_state to_stopped(const char *why)
{
    return (struct next_state){.state = RAFT_STOPPED, .why = why};
}

#endif
