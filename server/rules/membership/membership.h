/* membership.h - how a leader changes who the members are (§6, thesis chapter 4).
 *
 * An operator orders a change: one server is added, or three are exchanged for three others. The
 * leader writes it down as *plans* in the configuration: what is to become of each member that the
 * change is about. So every leader that follows finds it there, and goes on with it.
 *
 *   1. Who is to get a vote is a learner first, and catches up (catch_up.h). That may take long,
 * and meanwhile nothing else has to wait: other changes may begin and end.
 *   2. All who were to catch up have: both sets of voters are in force together. Elections and
 *      commits need a majority of each, by itself. (Joint consensus, "C_old,new" in Figure 11.)
 *   3. That entry is committed: the new set alone is in force, and who is to go is no member any
 *      more ("C_new"). This entry goes only to those who stay, until it is committed.
 *
 * A change that alters no set of voters (a learner is added or removed, an address is another one)
 * is a single entry. There is one joint change at a time, and no configuration follows on another
 * before that is committed (reconfigure.h).
 *
 * Why one step tolerates no fewer failures than the cluster did before: a server gets its vote only
 * when it is there and has caught up, so each set has as many servers that answer, beyond its
 * majority, as the old one has. An operator who removes servers that answer asks for less, and is
 * refused where what is left could not go on.
 *
 * A learner whose vote would lower a quota below the stored data is *held*: its change waits until
 * that is no longer so, or until an operator forces it. Only the leader that received the order
 * knows that it was forced, so its successor holds the learner again.
 *
 * In a dispute (divergence.h), the loss of any member or vote can decide which state survives, at
 * once or after the next snapshot. Such a change needs the operator's consent, which `force` is
 * not. One that was already waiting for a learner is held in the same way. Changes that only add
 * need none, because a new voter counts only with a state that it has computed itself.
 *
 * A leader that is not in the new set leads until that is committed, and counts itself nowhere;
 * then it hands over (transfer.h), and steps down if nobody takes over.
 *
 * Rejected: changes of a single server without the joint phase. They are simpler only as long as
 * one server is changed at a time, and exchanging one would lead through a set that tolerates less.
 *
 * Thread: as raft.h. Never blocks. */
#ifndef MAILRAFT_RULES_MEMBERSHIP_H
#define MAILRAFT_RULES_MEMBERSHIP_H

#include "server/rules/safeguards/voter_quota.h"
#include "server/rules/transfer.h"

enum membership_kind {
    MEMBERSHIP_ADD =
        1, /* `server` joins: it gets a vote when it has caught up, or stays a learner */
    MEMBERSHIP_REMOVE, /* `server` leaves; if it was to get a vote, the change it belongs to ends */
    MEMBERSHIP_PROMOTE, /* `server`, a learner, gets a vote when it has caught up */
    MEMBERSHIP_DEMOTE,  /* `server` loses its vote, and stays */
    MEMBERSHIP_REPLACE, /* `server`, a learner or one that joins, takes the place of `replaced` */
    MEMBERSHIP_SET,     /* `voters` are to be the voters; other voters leave, learners stay */
    MEMBERSHIP_MOVE     /* `server` has other addresses */
};

struct membership_order {
    enum membership_kind kind;
    server_id server; /* ADD, REPLACE: SERVER_NONE is one that joins, and gets the next id */
    server_id replaced;
    bool learner;         /* ADD: it is to stay one */
    bool force;           /* also if a new voter would be held, or too few remaining voters reply */
    bool settles_dispute; /* also if it can decide a dispute */
    /* ADD, REPLACE of one that joins: the directory that it runs on; 0: not known. Whoever asks
     * again for the same directory gets the same id. */
    u64 directory_id;
    u64 patience_ns; /* of the log's time, for servers to catch up in; 0: MEMBERSHIP_PATIENCE_NS */
    u32 voter_count; /* SET */
    server_id voters[SERVERS_MAX];
    char peer_address[ADDRESS_SIZE]; /* of one that joins; MOVE: "" stays as it is */
    char client_address[ADDRESS_SIZE];
};

#define MEMBERSHIP_PATIENCE_NS (24 * 3600 * NS_PER_S)

/* Begins a change. TRANSFER_BEGUN: `*index` is the entry that began it, and the change's number;
 * TRANSFER_DONE: it is so already. Else nothing was done, and the result says why. `*who` is the
 * server that the result is about. */
enum transfer_result membership_begin(struct raft *raft, struct leadership *leadership,
                                      const struct membership_order *order, u64 now_ns, u64 *index,
                                      server_id *who);

/* Goes on with the changes that are under way, whoever has begun them. Returns the index of what
 * was appended; 0: nothing was. To be called by a leader that appends, with every pile. */
u64 membership_settle(struct raft *raft, struct leadership *leadership, u64 now_ns);

/* How far the member at `position` lowers a quota as a voter, or would if it had a vote.
 * `leadership` is NULL on a follower. */
struct quota_drop membership_quota_drop(const struct raft *raft,
                                        const struct leadership *leadership, u32 position);

/* Whether that member is held. */
bool membership_is_held(const struct raft *raft, const struct leadership *leadership, u32 position);

/* Whether membership_settle has something to append even if nothing happens. */
bool membership_is_due(const struct raft *raft, const struct leadership *leadership);

#endif
