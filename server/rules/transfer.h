/* transfer.h - a leader hands its leadership to another server (thesis §3.10).
 *
 * The leader stops appending commands, brings the target's log up to its own end, and tells it
 * TIMEOUT_NOW: campaign at once, without a pre-vote, and with a word to the voters that they need
 * not stand by the old leader. The target's request for votes, of a newer term, deposes the leader.
 * If that has not happened within an election timeout and some round trips, the leader leads on as
 * if nothing had been.
 *
 * A `struct transfer` belongs to one leadership and ends with it: a leader that was deposed while
 * it handed over, and leads again later, hands nothing over.
 *
 * Commands that come meanwhile wait with the leader, un-appended, rather than being refused: it is
 * a matter of milliseconds, and whichever way it ends, they can go on to whoever leads then. So it
 * costs no client of the leader an error. When the target has been told, commands that came from
 * other servers are given back, for those will soon hear of another leader; only of what is on its
 * way just then the outcome is unknown. Reads go on throughout: they append nothing.
 *
 * None of this is needed for safety. A target that lacks entries loses its election like anybody,
 * and a TIMEOUT_NOW that comes late, or twice, is one more election. */
#ifndef MAILRAFT_RULES_TRANSFER_H
#define MAILRAFT_RULES_TRANSFER_H

#include "server/rules/replication.h"
#include "server/rules/transfer_result.h"

/* What every design says of the server that a transfer was to go to, as a warning: that it was
 * given up with this result, or that it begins for want of room. */
const char *transfer_words_given_up(enum transfer_result result);
const char *transfer_words_no_room(const struct raft *raft);
extern const char transfer_words_slow_disk[];
const char *transfer_words_parting(const struct raft *raft);
/* Whether it means that this server still leads, and that the same order may do better soon. */
bool transfer_may_succeed_later(enum transfer_result result);

struct transfer {
    server_id target;      /* who is to lead; SERVER_NONE: nothing goes on */
    u64 deadline_ns;       /* it is given up then */
    u64 unmeasured_ns;     /* its start, while the deadline assumes the longest round trip; or 0 */
    u64 told_ns;           /* when TIMEOUT_NOW last left; 0: the target lacks entries as yet */
    u64 rests_ns;          /* no attempt because of the disk is made before this time */
    u32 parting;           /* attempts of transfer_without_vote */
    bool awaits_successor; /* a quarantined leader's log has reached no other voter yet */
    bool over; /* the leader has no vote, and nobody has taken over: it is to step down */
};

void transfer_init(struct transfer *transfer);

/* Whether leadership is being handed over: no command may be appended now. */
bool transfer_goes_on(const struct transfer *transfer);

/* Whether the target has been told: from now on any message may come too late to be answered by a
 * leader. */
bool transfer_is_told(const struct transfer *transfer);

/* The best successor (successor.h). SERVER_NONE: no server could take over. */
server_id transfer_choose(const struct raft *raft, const struct leadership *leadership, u64 now_ns);

/* Begins to hand over to `target`, not this server itself; SERVER_NONE: to whom transfer_choose
 * finds. Returns TRANSFER_BEGUN, or why not; `*who` is the server that this is about. */
enum transfer_result transfer_begin(const struct raft *raft, const struct leadership *leadership,
                                    struct transfer *transfer, server_id target, u64 now_ns,
                                    server_id *who);

/* A leader whose disk is full, or found no room for a command (`refused`), hands over to somebody
 * who has some. When there is nobody, or it comes to nothing, the leader goes on serving reads, and
 * tries again only after a while, since commands wait during an attempt. Returns whether a transfer
 * was begun. */
bool transfer_without_room(const struct raft *raft, const struct leadership *leadership,
                           struct transfer *transfer, bool refused, u64 now_ns);

/* A leader whose disk is stalled or slow (slow_disk.h) transfers leadership to a faster server. A
 * slow one does so only after it has led for a while, and neither retries at once. Returns whether
 * a transfer was begun. */
bool transfer_from_slow_disk(const struct raft *raft, const struct leadership *leadership,
                             struct transfer *transfer, u64 now_ns);

/* [Changes 5, §6] A leader that a committed configuration gives no vote hands over to somebody who
 * has one; when that comes to nothing, `transfer->over` is set. Returns whether a transfer was
 * begun. A quarantined leader (digest.h) does the same. */
bool transfer_without_vote(const struct raft *raft, const struct leadership *leadership,
                           struct transfer *transfer, u64 now_ns);
/* Whether it has something to do now. */
bool transfer_must_part(const struct raft *raft, const struct transfer *transfer);

enum transfer_verdict {
    TRANSFER_WAIT,    /* nothing goes on, or nothing is to be done now */
    TRANSFER_SEND,    /* `message` is to be sent to the target */
    TRANSFER_GIVEN_UP /* it came to nothing, and is over */
};

/* What a transfer demands now. Call it with every pile, before replicate(). With GIVEN_UP,
 * `*result` says why, and `*who` was the target. */
enum transfer_verdict transfer_go_on(struct raft *raft, struct leadership *leadership,
                                     struct transfer *transfer, u64 now_ns, struct message *message,
                                     enum transfer_result *result, server_id *who);

/* What transfer_advance has decided. */
struct transfer_news {
    const char *why_begun; /* the leader has begun a transfer by itself, for this reason; or NULL */
    bool is_trouble;       /* the reason deserves a warning */
    server_id target;      /* of that transfer */
    enum transfer_verdict verdict; /* these three are transfer_go_on's */
    enum transfer_result result;
    server_id who;
};

static inline bool transfer_has_news(const struct transfer_news *news)
{
    return news->why_begun != NULL || news->verdict != TRANSFER_WAIT;
}

/* Begins a transfer if the leader's disk (see also supply.h), its membership or a higher priority
 * (successor.h) calls for one, then calls transfer_go_on. It may append a tick. `refused`: a
 * command has found no log space since the last call. */
struct transfer_news transfer_advance(struct raft *raft, struct leadership *leadership,
                                      struct transfer *transfer, bool refused, u64 now_ns,
                                      struct message *order);

/* The time by which transfer_go_on has something to say even if nothing happens; 0: it has now. */
u64 transfer_next_ns(const struct raft *raft, const struct leadership *leadership,
                     const struct transfer *transfer);

/* What became of an order, as far as a server can tell that does not lead: one that it never began
 * (`target` is SERVER_NONE), or that it began when it led. `*who` as in transfer_begin. */
enum transfer_result transfer_conclude(const struct raft *raft, server_id target, server_id *who);

#endif
