/* serve.h - what a leader's Raft does for clients, and says to them.
 *
 * Who the clients are and where they wait is not known here: a write is told the index of its
 * entry, a read the round that must be confirmed and the index that must be applied.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_RULES_SERVE_H
#define MAILRAFT_RULES_SERVE_H

#include "server/rules/membership/membership.h"

enum serve_kind {
    SERVE_APPEND,   /* [Leaders 2, §5.3] append this command */
    SERVE_READ,     /* thesis §6.4 */
    SERVE_TRANSFER, /* thesis §3.10: hand leadership over */
    SERVE_READMIT,  /* let a server vote again (readmission.h) */
    SERVE_MEMBERS   /* change who the members are (membership.h) */
};

struct serve_request {
    enum serve_kind kind;
    const u8 *command; /* APPEND */
    u32 size;
    struct command_id id;  /* APPEND */
    struct span *in_place; /* APPEND: the same if it comes with record room (entry.h): its reference
                              is the log's then. NULL: it is copied */
    bool after_write;      /* READ: the reader has a write under way, which it must see */
    server_id target; /* TRANSFER: SERVER_NONE for whoever can take over soonest. READMIT: whom */
    const struct membership_order *change; /* MEMBERS */
};

struct serve_answer {
    u64 index; /* APPEND, READMIT, MEMBERS: of the entry. READ: what must be applied */
    u64 round; /* READ: what must be confirmed */
    enum transfer_result result; /* of orders: TRANSFER_BEGUN, or why not */
    server_id who;               /* the server that this is about */
};

/* Of a leader. While leadership is handed over writes are not to come: their clients wait. */
struct serve_answer serve_client(struct raft *raft, struct leadership *leadership,
                                 struct transfer *transfer, const struct serve_request *request,
                                 u64 now_ns);

/* What is to be said in the log about who the servers are (identities.h), how a change of the
 * members goes on (membership.h), and that time passes (ticks.h). Returns the index of what was
 * appended; 0: nothing was. To be called with every pile, before messages are made. */
u64 serve_settle(struct raft *raft, struct leadership *leadership, const struct transfer *transfer,
                 u64 now_ns);

/* When a leader has something to say or to give up even if nothing happens; 0: now. */
u64 serve_next_ns(const struct raft *raft, const struct leadership *leadership,
                  const struct transfer *transfer);

/* A follower's leader has answered what was forwarded: if it says that it does not lead, no leader
 * is known any more. */
void serve_take_refusal(struct raft *raft, const struct message *reply);

#endif
