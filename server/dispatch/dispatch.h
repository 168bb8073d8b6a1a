/* dispatch.h - the design with one handler, which switches on the kind of message.
 *
 * There is no mailbox and no pile: whoever has mail (a peer's reader, the client port, a job) takes
 * the server's one lock and calls the handler itself. First comes the term, then a `switch` on the
 * message, and within each case what the state demands. State changes in one function,
 * dispatch_become, which is called from several places. What a state needs - votes, the peers'
 * progress, commands under way - lives as long as the server, and is reset by hand when its state
 * begins and ended by hand when it ends. Two timers, election and heartbeat, call back on the
 * thread that runs the server.
 *
 * Group commit: a handler that sees others waiting for the lock leaves the flush to the last of
 * them. If the round is full it flushes, and lets one of them in before its next message. The
 * client port (try_post) does not wait for the disk at all, or no client were answered, not even by
 * PONG, while that does not answer: a flush that has something to save it leaves to the timers'
 * thread.
 *
 * Compare with per_state/: same rules, same acts, same storage; only the control flow differs. */
#ifndef MAILRAFT_DISPATCH_DISPATCH_H
#define MAILRAFT_DISPATCH_DISPATCH_H

#include <stdatomic.h>

#include "server/replica/extensions.h"

struct dispatch {
    struct server *server;
    u64 now_ns;      /* when the handler or the timer began */
    u64 deadline_ns; /* the election timer, of followers and candidates */

    /* What belongs to one state. */
    struct election election;   /* candidate: votes received */
    bool election_begins;       /* candidate: the requests are about to go out */
    struct leader_pending lead; /* leader: progress of the peers, clients who wait */

    /* For many threads (dispatch.c). one_thread.c uses none of this. */
    struct mail_slot slot;    /* posting is calling the handler */
    struct mutex lock;        /* the server's one lock; guards all of `server` and of this struct */
    struct condition changed; /* it has started, a deadline came nearer, or it is to stop */
    _Atomic u32 waiting;      /* threads that wait for the lock with mail in hand */
    u32 unflushed;            /* messages handled since the last flush */
    u64 unflushed_bytes;      /* of those, as mail_weigh has it */
    bool flush_left;          /* to the timers' thread, by one that must not wait for the disk */
    void *overtaker;          /* the thread that flushed while others waited; NULL: none */
    bool running;
    bool stopped;
    u64 armed_ns; /* until when the timers' thread sleeps */
};

/* What runs are the timers. Before that, mail waits. */
extern const struct design dispatch_design;

/* The variant in which the server thread calls the handler for all mail. */
extern const struct design dispatch_mailbox_design;

/* What a server of this design keeps. */
struct dispatch *dispatch_of(const struct server *server);

/* ---- inside the room; with the lock held, if there is one ---- */

/* handler.c: deals with one message. */
void dispatch_handle(struct dispatch *dispatch, struct mail *mail);

/* transitions.c: the one place where the state changes. Does nothing for STAY. */
void dispatch_become(struct dispatch *dispatch, struct next_state next);
/* Counts the votes after a flush. Returns whether anything came of it, to be flushed in turn. */
bool dispatch_count_votes(struct dispatch *dispatch);

/* flush.c: sends, persists, commits and applies, until that has no more consequences. */
void dispatch_flush(struct dispatch *dispatch);

/* timers.c: acts on the deadlines up to `heard_ns`; returns the next one. */
void dispatch_timers(struct dispatch *dispatch, u64 heard_ns);
u64 dispatch_next_deadline_ns(struct dispatch *dispatch);

/* Valid until the next dispatch_become. */
static inline struct role dispatch_role(struct dispatch *dispatch)
{
    return role_of(dispatch->server->state, &dispatch->deadline_ns, &dispatch->election,
                   &dispatch->lead.leadership);
}

#endif
