/* step.h - the design that is a function: state and event in, actions out.
 *
 * step() is all there is. It does no I/O, reads no clock, knows no thread, and calls nobody back;
 * the same state and the same event give the same next state and the same actions, always. What
 * the paper calls a server is this function and a *node* around it (node.h) that turns what happens
 * into events and carries out what is asked.
 *
 * What must not be said before the disk holds it is kept in the state, as messages that name the
 * store they wait for, until ON_PERSISTED tells of that store. What may be done earlier is in the
 * list at once. So "speak only after persisting" can be read here, and tested without a disk.
 *
 * Clients are not known here: Append is answered by the index of an entry, Read by the round and
 * the index that make it linearizable. Whoever has clients lets them wait for that (node/).
 *
 * follower_step, candidate_step and leader_step handle the events of Figure 2, and extensions.c all
 * others. TABLE.md, generated from the running code, shows every event in every state.
 *
 * Between two events the node may change of the state what is the world's: the settings,
 * last_applied and due_ns, as far as the machine has come, and what it learns when it hands on what
 * clients have asked for: the number of the next call, and that the leader says it does not lead.
 *
 * Everything allocated here hangs in the state or in the caller's list. Thread: one at a time. */
#ifndef MAILRAFT_STEP_STEP_H
#define MAILRAFT_STEP_STEP_H

#include "server/rules/election.h"
#include "server/rules/outbox.h"
#include "server/step/action.h"
#include "server/step/event.h"

/* What is asked of the disk and not yet there. Store numbers rise by 1; 0: none so far. */
struct step_stores {
    u64 asked;      /* the newest store asked for */
    u64 synced;     /* this one and all before it are on the disk */
    u64 state;      /* the newest DO_STATE_STORE */
    u64 asked_term; /* what that one holds */
    server_id asked_vote;
    u64 next_index;    /* behind the last entry that was asked for */
    u64 rewrite;       /* the newest DO_LOG_STORE that replaces entries asked for before */
    u64 rewrite_first; /* where it or an unsynced one before it begins; UINT64_MAX: none under way
                        */
};

struct step {
    /* Parts of the state; borrowed, since every design's server has them. */
    struct raft *raft;
    struct leadership *leadership; /* of a leader */
    struct transfer *transfer;     /* the same */

    enum raft_state state;
    struct rng rng; /* for election timeouts */

    u64 now_ns;               /* of the newest event */
    u64 deadline_ns;          /* the election timer, of followers and candidates */
    u64 alarm_ns;             /* of the newest DO_ALARM */
    struct step_room room;    /* what the disk can take beyond all that was asked for */
    u64 commit_told;          /* the index of the newest DO_APPLY */
    struct election election; /* of a candidate */

    struct step_stores stores;
    struct outbox outbox;     /* messages that this call has staged */
    struct outbox_item *held; /* those of calls before, which wait for stores; rising */
    struct outbox_item *last_held;

    /* During a call: where its actions go. */
    struct step_actions *actions;
};

/* Valid until the state changes. */
static inline struct role step_role(struct step *step)
{
    return role_of(step->state, &step->deadline_ns, &step->election, step->leadership);
}

/* All but what is borrowed and `seed` is what a server has that was never started. */
void step_init(struct step *step, struct raft *raft, struct leadership *leadership,
               struct transfer *transfer, u64 seed);
void step_deinit(struct step *step);

/* Begins the follower's time (§5.2: "when servers start up, they begin as followers"); before the
 * first event. Returns when the first ON_TIMEOUT is due. */
u64 step_begin(struct step *step, u64 now_ns);

/* What follows from the event: changes the state, and adds to `actions`. */
void step(struct step *step, const struct step_event *event, struct step_actions *actions);

#endif
