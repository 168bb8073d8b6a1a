/* forward.h - commands that a follower hands to its leader, and the way the answers come back.
 *
 * A follower sends all writes of a pile in one FORWARD message, and all reads in another, so that
 * neither waits for the other's answer. It keeps what it sent, by call, until the reply comes; that
 * list is a `struct forwarding`, it belongs to one leader in one term, and ends with the follower's
 * loop. What has not been answered then waits for the next leader: reads leave no trace, and writes
 * have a session (rules/requests/sessions.h), so that one which is in the log already is not
 * executed twice. Its answer comes from the leader, or from this server's own log, whichever is
 * first. Only a write without a session has an unknown outcome then. A leader that hands over to
 * another server is not lost, though: it answers what it has taken, and gives back the rest, so
 * what was sent to it outlives the term.
 *
 * Orders that change who the members are go as writes do, once all servers know them
 * (FEATURE_MEMBERSHIP).
 *
 * Writes are one stream (rules/requests/streams.h): they reach the leader's log in the order of
 * their serials. When one of them certainly will not (its message was not sent, the leader refused
 * it, or held it and gave it back), it and all behind it are taken back, to be sent again in their
 * order, under a higher attempt. When one is given up (no answer in time), what comes later goes
 * under a higher attempt, too, so that the one given up can arrive too late only. The message of
 * reads that must see a write names the newest write under way.
 *
 * A command without a reply may be sent again, and then takes effect later. So the reply to a read
 * is used only if all earlier commands of its connection have theirs. Otherwise the read is
 * deferred until they do, and is then sent again, along with the reads that follow it.
 *
 * A follower that is caught up does not send its reads. They form a *local* batch, whose FORWARD
 * asks only for a read index (rules/requests/read_index.h), and are executed here once that is
 * applied. Until then a local batch is deferred, taken back, lost and timed out like any other. Two
 * rules keep a connection's reads from going back in time when the path changes:
 *
 * - The leader answers in order, so a read index covers what earlier forwarded reads have seen.
 * - This server's state may be newer than the leader's was when it answered a later read. So all
 *   local batches are taken back before reads are forwarded again. Reads marked `after_write` are
 *   always forwarded: no unmarked read of their connection is in flight
 * (clients/connection/ordering.h).
 *
 * How commands and answers lie in a message is said in forward_format.h.
 *
 * Thread: the server's. */
#ifndef MAILRAFT_REPLICA_FORWARD_H
#define MAILRAFT_REPLICA_FORWARD_H

#include "server/mail/mail.h"
#include "server/replica/commands/pauses.h"
#include "server/rules/outbox.h"
#include "server/rules/requests/read_index.h"

/* ---- at the follower ---- */

/* A server's counters of what it forwards, beyond all followings of a start. */
struct taker {
    u64 start;   /* the start counter */
    u64 attempt; /* the newest one of its stream */
    u64 message; /* number of the newest FORWARD */
};

struct forward_batch {
    struct forward_batch *next;
    u64 call;
    u64 deadline_ns; /* to be extended by the pauses since `arrived_ns` */
    u64 arrived_ns;  /* of its last command, which has the most pause allowance left */
    u64 attempt;
    bool writes;
    bool local;      /* reads that this server executes itself */
    u64 session;     /* of the writes; 0: none */
    u64 first_write; /* serial of the first; the others follow it */
    u32 answered;    /* commands that have had an answer of the leader's */
    struct command_list commands;
};

struct forwarding {
    struct taker *taker;
    const struct pauses *pauses; /* they extend the deadlines; borrowed, may be NULL */
    struct forward_batch *first; /* oldest first; the writes' serials rise */
    struct forward_batch *last;
    u32 batches_of_writes;
    u64 newest_write;           /* serial of the last write in the batches, while there is any */
    struct command_list open;   /* writes whose answer the leader does not know: this server's log
                                   will tell, by wait_round at the latest */
    struct command_list writes; /* of this pile, not yet in a message */
    struct command_list reads;
    struct command_list deferred; /* reads whose reply overtook a command of their connection */
    u64 deferred_until_ns;        /* they are sent again by then at the latest; 0: not set */
    server_id reconnected; /* the leader, between its new connection and the first message on it */
    u64 closed_until_ns; /* nothing more is sent, and what is under way is waited for until then; 0:
                            not so */
    u64 session_until_ns; /* until then nothing is sent, since this start is about to get its
                             session; 0: no leader was known yet; UINT64_MAX: that is over */
    bool joining;         /* the log did not name this server at the last check */
    bool earlier_term;    /* closed, and what is under way went to the leader of an earlier term */
    bool reads_locally;   /* new batches of unmarked reads are local; otherwise none is */
    struct read_index read_index; /* the newest from this leader; all zeros: none */
    u64 read_index_call;          /* it covers the local batches through this call */
};

/* `taker` is borrowed, and outlives it. */
void forwarding_init(struct forwarding *forwarding, struct taker *taker);

/* Whether this start is about to be registered: then its clients' commands wait for that, so that
 * no write is without a session; but for an election timeout only, since a server that is far
 * behind hears of it late. The leader is known. A joining server waits from its first contact with
 * the leader, and again from when its log names it. */
bool forwarding_awaits_session(struct forwarding *forwarding, const struct raft *raft, u64 now_ns);

/* Sessions were registered: if it is the one that is awaited, the deadline is now. */
void forwarding_note_session(struct forwarding *forwarding, const struct raft *raft);

/* Takes in a command for the leader. */
void forwarding_put(struct forwarding *forwarding, struct command *command);

/* Takes back what was put in since the last message, into `commands`, which is in the order of
 * arrival and stays so. */
void forwarding_take_back(struct forwarding *forwarding, struct command_list *commands);

/* Chooses the path of the following reads. If that is the leader, local batches go into `again`. */
void forwarding_choose_path(struct forwarding *forwarding, bool reads_locally,
                            struct command_list *again);

/* The oldest local read and, by `next`, the rest of its batch, if the read index covers them. */
const struct command *forwarding_peek_local(const struct forwarding *forwarding);
/* Takes out the next local read that may be executed once the read index is applied, or NULL. */
struct command *forwarding_take_local(struct forwarding *forwarding);

/* The end of a pile: fills the next message that carries what was put in, writes first; call again
 * until it returns false. The leader is known. */
bool forwarding_next(struct forwarding *forwarding, struct raft *raft, u64 bytes_max,
                     u64 deadline_ns, struct message *message);

/* What became of a batch. Commands that may be tried again are put into `again`; for the others
 * `answer` or `fail` is called. */
struct forwarding_outcome {
    void (*answer)(void *context, struct command *command, const u8 *answer, size_t size);
    void (*fail)(void *context, struct command *command, enum command_failure failure);
    void *context;
    struct command_list *again;
};

/* A FORWARD_REPLY has come. A call that nobody waits for is ignored: then it returns false. A batch
 * whose answers do not come in order has lost some, and with them the knowledge of its outcome. */
bool forwarding_replied(struct forwarding *forwarding, const struct message *reply,
                        const struct forwarding_outcome *outcome);

/* False if the write with this serial certainly has its reply. */
bool forwarding_may_await(const struct forwarding *forwarding, u64 serial);

/* This server executes one of its own writes: takes out the command, which is to have the answer;
 * NULL: it had one before. */
struct command *forwarding_take_executed(struct forwarding *forwarding, u64 serial);

/* The message with this call was certainly never sent: its commands may be tried again, and the
 * writes behind it must. */
void forwarding_unsent(struct forwarding *forwarding, u64 call,
                       const struct forwarding_outcome *outcome);

/* Moves the deferred reads into `again` once the oldest has nothing left to wait for, or
 * after a heartbeat, so that the oldest cannot hold up the reads of other connections. */
void forwarding_retry_deferred(struct forwarding *forwarding, const struct raft *raft, u64 now_ns,
                               struct command_list *again);

/* Fails what has waited beyond its deadline. A patient write is to be sent again instead, and with
 * it all that is in flight, to keep the order. Returns whether that is so. */
bool forwarding_expire(struct forwarding *forwarding, u64 now_ns,
                       const struct forwarding_outcome *outcome);
/* UINT64_MAX when nothing waits. */
u64 forwarding_deadline_ns(const struct forwarding *forwarding);

/* Thesis §3.10: the leader hands leadership over to this server, takes nothing any more, and
 * answers what it has taken. Whoever campaigns does not hear those answers: so this server sends
 * nothing more from now on, and campaigns when all is answered, or after a while in which an answer
 * may have been lost, well within the time that the leader gives it. Told again, it waits no
 * longer. */
void forwarding_close(struct forwarding *forwarding, const struct raft *raft, u64 now_ns);
/* The leader is gone, and with it the answers: waits no longer. */
void forwarding_wait_no_longer(struct forwarding *forwarding, u64 now_ns);
bool forwarding_is_closed(const struct forwarding *forwarding);
/* Whether it was closed and has waited enough; then it is open again. All that came before
 * `heard_ns` is read. */
WARN_UNUSED bool forwarding_settle(struct forwarding *forwarding, u64 heard_ns);

/* A newer term has begun, and this server follows in it. Whether what is under way is waited for:
 * the leader of before has handed over. Then it is closed, for a while at most. */
WARN_UNUSED bool forwarding_outlives_term(struct forwarding *forwarding, const struct raft *raft,
                                          u64 now_ns);
/* Whether that while is over: what is left is lost, if there is anything. */
WARN_UNUSED bool forwarding_has_outlived(const struct forwarding *forwarding, u64 now_ns);

/* The leader, or the connection to it, is lost: all that was sent and not answered is to be sent
 * again, but for writes without a session, whose outcome is unknown. Leaves the list empty, open
 * and usable. */
void forwarding_lost(struct forwarding *forwarding, const struct forwarding_outcome *outcome);

/* ---- at the leader ---- */

/* Whether the bytes of a FORWARD are the commands that it says they are. */
bool forward_is_sound(const struct message *request);

/* Turns a FORWARD into commands whose answers, once all are there, become a FORWARD_REPLY, staged
 * in `outbox`: one, or as many as it takes when one may not hold more than `bytes_max`. A single
 * answer larger than that is left to the sender's own log if it is a write's with a session, and is
 * otherwise replaced by an error. On malformed bytes returns false, and no command. */
WARN_UNUSED bool forward_unpack(struct raft *raft, const struct message *request, u64 now_ns,
                                u64 bytes_max, struct outbox *outbox,
                                struct command_list *commands);

/* Lets the replies to the commands that forward_unpack has just returned have any size, by sending
 * them in chunks (reply_chunks.h). */
void forward_allow_chunks(struct command_list *commands, u64 chunk_bytes);

#endif
