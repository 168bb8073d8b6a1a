/* command.h - what a client asks, on its way to the machine, and the way its answer takes back.
 *
 * A command comes from somewhere that wants exactly one answer: a client's connection, a follower
 * that forwarded it, a simulated client. That somewhere is its `sink`. Whoever has a command ends
 * it with one call of command_answer (or command_redirect, where it allows that).
 *
 * An answer is one value (common/value.h), a failure (failure.h), or, for who asks for it, what the
 * server knows of itself (status.h). */
#ifndef MAILRAFT_MAIL_COMMAND_H
#define MAILRAFT_MAIL_COMMAND_H

#include "common/bytes.h"
#include "common/types.h"
#include "server/mail/failure.h"
#include "server/rules/entry.h"

struct command_sink;
struct server_status;
struct membership_order;
struct command_list;
struct loans;

enum command_class : u8 {
    COMMAND_WRITE,            /* goes through the log */
    COMMAND_READ,             /* linearizable, answered from the machine after a confirming round */
    COMMAND_STATUS,           /* the answer is what this server knows of itself: status.h */
    COMMAND_SETTING,          /* run-time settings; body is "key\0value\0" for each, and then
                                 "who\0", where that is known: replica/commands/local.c */
    COMMAND_RESET_STATISTICS, /* durations are measured anew; the answer is OK */
    COMMAND_SNAPSHOT,         /* this server is to take a snapshot; the answer is its last index */
    COMMAND_REPAIR,  /* this server is to replace its diverged state; OK means that it has begun.
 Any body forces it */
    COMMAND_BACKUP,  /* the answer is a piece of a snapshot's file; body is command_backup_body's */
    COMMAND_TRANSFER /* an order that only a leader can carry out: hand leadership over
                        (command_order_body), make a server a voter again (command_readmit_body),
                        or change the members (command_member_body) */
};

struct command {
    struct command *next; /* list link of whoever holds the command */
    struct command_block *block;
    enum command_class class;
    bool after_write;   /* READ: the same client has a write under way, which it must see */
    bool may_redirect;  /* the client asked for redirects instead of forwarding */
    bool logged_read;   /* WRITE: it changes nothing, and is logged only to keep its order */
    bool is_probe;      /* READ: a count above zero may be stale (replica/commands/probe.h) */
    bool record_room;   /* WRITE: the body comes with room for a record's header (entry.h) */
    bool by_own_log;    /* WRITE: it is answered when this server has applied it, not sooner */
    bool is_applied;    /* with the reply: this server has applied through `wait_index` for it */
    bool is_windowed;   /* flow control has admitted it, so the mailbox does not refuse it */
    bool has_result;    /* with the reply: the leader has marked it as the command's own */
    bool is_local_read; /* READ: it may be stale; an empty reply declines it (local_reads.h) */
    bool is_relayed;    /* with the reply: it came from the leader, by the time `wait_round` */
    u8 reply_kind;      /* the sink's */
    struct span body;   /* the machine's encoding of the command; one reference is the command's */
    u64 arrived_ns;     /* monotonic time of arrival at this server */
    struct command_sink *sink;
    void *owner;     /* the sink's: which client */
    u64 slot;        /* the sink's: which of the client's answers */
    u16 number;      /* the sink's: which of the commands that clients know; 0: none */
    bool forwarded;  /* came from another server, and so is not forwarded again */
    server_id taker; /* forwarded: by whom */
    u64 serial;      /* command_goes_once: its own in its taker's stream (streams.h), 1 and up;
                        others: that of the newest before it. Numbered when the server takes its
                        mail */
    u64 session;     /* WRITE: its taker's when it was last handed to a leader; 0: there was none */
    bool again; /* WRITE: a leader that was lost may have taken it. It is in a session, and goes
                   to the next one under the same serial */
    bool is_patient;  /* WRITE: it has no deadline once it may be in a log */
    bool is_pop;      /* WRITE: a step of a blocking pop, which is always patient */
    bool takes_turns; /* the sink's: its client has waited for an earlier reply */
    bool was_frozen;  /* it may have waited in the port while this server was frozen */
    u64 wait_index;   /* free for whoever holds the command: the log index that it waits for */
    u64 wait_round;   /* the same for a confirming round */
    u32 answer_size;  /* bytes, for answer_all; until then, what the sink expects */
    u32 arrival;      /* order in which the server took its commands; wraps around */
};

/* A local read sees every write that completed this long before it was sent. */
#define LOCAL_READ_STALENESS_NS NS_PER_S

static inline bool local_read_is_fresh(u64 confirmed_ns, u64 now_ns)
{
    return confirmed_ns != 0 && now_ns < confirmed_ns + LOCAL_READ_STALENESS_NS;
}

struct command_sink_ops {
    /* Takes the answer. Consumes the command (command_destroy). Never blocks. */
    void (*answer)(struct command_sink *sink, struct command *command, const u8 *value,
                   size_t size);
    /* As `answer`, for a read's large reply, which need not be copied: `text` with these loans
     * (common/loans.h). If `may_take`, the sink may leave the buffer empty and keep its memory.
     * NULL: every reply goes to `answer`. */
    void (*answer_large)(struct command_sink *sink, struct command *command, struct buffer *text,
                         bool may_take, const struct loans *loans);
    /* Tells the client to go to that server itself. Consumes the command. */
    void (*redirect)(struct command_sink *sink, struct command *command, server_id leader);
    /* The end of a pile: sends out the answers gathered since the last call. */
    void (*flush)(struct command_sink *sink);
    /* Gives the command back to the server that forwarded it: nothing was executed. Consumes it.
     * NULL: its commands were not forwarded. */
    void (*give_back)(struct command_sink *sink, struct command *command);
    /* As `answer`, for a command that was not carried out. NULL: it gets the failure as a value. */
    void (*fail)(struct command_sink *sink, struct command *command, const struct failure *failure);
    /* As `answer`, for a COMMAND_STATUS; the status is the caller's. NULL: it only wants to know
     * that the server answers, and gets OK. */
    void (*tell_status)(struct command_sink *sink, struct command *command,
                        const struct server_status *status);
    /* As `answer` for many at once: each takes the next `answer_size` bytes of `answers`. Leaves
     * the list empty. NULL: each is answered by itself, and at once. */
    void (*answer_all)(struct command_sink *sink, struct command_list *commands, const u8 *answers);
    /* Whether the client has left, and executing this delayed write could only harm it. NULL: no
     * write is ever abandoned. */
    bool (*is_abandoned)(struct command_sink *sink, const struct command *command);
};

struct command_sink {
    const struct command_sink_ops *ops;
};

/* Commands that come together are made together, as places in one *block*: that costs one
 * allocation for many of them, and they lie one behind the other, as they will be read. Each goes
 * its own way from list to list; the last that is destroyed frees the block. Nothing atomic counts
 * them: whoever makes and destroys commands of one block must do so in one thread at a time, and
 * hand all of them on together. */
struct command_block;

/* A command of the caller's, in the block that `*block` is filling, which is begun when there is
 * none (NULL) or it is full; all fields but class, body and sink are zero. `body`'s reference is
 * taken over. */
struct command *command_add(struct command_block **block, enum command_class class,
                            struct span body, struct command_sink *sink);
/* No more commands come into that block; `*block` is NULL then. To be called before its commands go
 * to another thread. */
void command_block_close(struct command_block **block);

/* A command in a block of its own, which may go anywhere alone. */
struct command *command_create(enum command_class class, struct span body,
                               struct command_sink *sink);
/* Bytes that a command holds in memory beside its body: most are writes, with record room. */
enum { COMMAND_SIZE = sizeof(struct command) + RECORD_HEADER_SIZE };
/* A window of the client port holds at most this part of client-mail-bytes. */
enum { COMMAND_WINDOW_PARTS = 4 };
/* Whether it asks something of this very server, whatever its state, and not of the cluster. */
bool command_is_local(const struct command *command);
/* Whether it must not be carried out twice, and so has a place in its taker's stream: a write, or
 * an order that changes what a server or the members are. */
bool command_goes_once(const struct command *command);
/* For sinks only: everybody else answers. */
void command_destroy(struct command *command);

void command_answer(struct command *command, const u8 *value, size_t size);
/* One that a lost leader may have taken (`again`) has an unknown outcome, whatever is said now. */
void command_fail(struct command *command, enum command_failure why);
/* An order of COMMAND_TRANSFER came to nothing, with this result; `about`: whom it is about. */
void command_fail_order(struct command *command, enum transfer_result result, server_id about);
void command_tell_status(struct command *command, const struct server_status *status);
void command_redirect(struct command *command, server_id leader);
/* Of a forwarded command only. */
void command_give_back(struct command *command);

/* The body of a COMMAND_TRANSFER: to whom; SERVER_NONE: to whoever can take over soonest. */
struct span command_order_body(server_id target);
server_id command_order_target(const struct command *command);
/* The same of the other order: who is to be readmitted. */
struct span command_readmit_body(server_id target);
bool command_order_is_readmit(const struct command *command);

/* And of the third: how the members are to change (rules/membership/membership.h). Little-endian:
 *   u8 kind, u8 flags (1 learner, 2 force), u16 voters, u32 server, u32 replaced, u32 zero,
 *   u64 directory id, u64 patience in ns, u32 each voter, and the addresses for peers and for
 *   clients, each with its length (u8) before it */
struct span command_member_body(const struct membership_order *order);
/* Whether these bytes, from another server, are the body of the second or the third. */
bool command_order_is_sound(const u8 *body, size_t size);
/* Returns false when the command is another order. */
bool command_member_order(const struct command *command, struct membership_order *order);

/* The body of a COMMAND_BACKUP: which bytes are wanted, of which snapshot's file. */
struct backup_order {
    struct entry_id last; /* the three name the snapshot, as in a leader's messages; {0, 0}: log
                             entries are wanted */
    u64 size;
    u32 checksum;
    u64 offset; /* in the file, or index of the first entry */
    u64 bytes_max;
    bool archives; /* entries for an archiver: not redacted, and kept from `offset` on */
};
struct span command_backup_body(const struct backup_order *order);
struct backup_order command_backup_order(const struct command *command);

/* ---- lists of commands, first in first out ---- */

struct command_list {
    struct command *first;
    struct command *last;
    u32 count;
    u64 bytes; /* of the bodies */
};

void command_list_put(struct command_list *list, struct command *command);
/* The first, taken out of the list, or NULL. */
struct command *command_list_take(struct command_list *list);
/* Takes out the write of one of this server's own clients that has this serial; NULL: it is not
 * there. Their serials rise within the list. */
struct command *command_list_take_write(struct command_list *list, u64 serial);
/* Moves all of `from` behind `to`. */
void command_list_move(struct command_list *to, struct command_list *from);
/* Moves all of `from` in between `to`; both are in the order in which this server has taken them
 * from clients, and so is what comes of it: by their serials, and what stands between two writes by
 * its time of arrival. Whoever has waited longest stands first, and that is the one whose patience
 * is looked at. */
void command_list_merge(struct command_list *to, struct command_list *from);
void command_list_fail(struct command_list *list, enum command_failure failure);

#endif
