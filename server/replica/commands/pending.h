/* pending.h - what a leader keeps for its clients beside Raft's own leadership, and what it decides
 * about their commands.
 *
 * Writes wait for their entry to be applied; reads wait for a confirming round and for the index
 * that they must see. Both are served in the order in which they came. While leadership is being
 * handed over, writes wait before they are appended. All of it belongs to one leadership. What is
 * here changes nothing but what it is handed: no machine, no outbox, no client is touched. lead.h
 * does that.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_PENDING_H
#define MAILRAFT_REPLICA_PENDING_H

#include "server/mail/command.h"
#include "server/rules/requests/serve.h"
#include "server/rules/transfer.h"

/* How long a leader whose log has no place for what it holds waits before it looks again. */
#define PENDING_ROOM_RETRY_NS (5 * NS_PER_MS)

/* See evict.h. */
struct lead_eviction {
    u64 applied_index; /* when the state machine was last asked */
    u64 new_commands;  /* appended since then, */
    u64 new_bytes;     /* and their size */
};

struct leader_pending {
    struct leadership leadership;
    /* Asks Raft on behalf of a client, in place of serve_client(); NULL: serve_client() itself is
     * called. */
    struct serve_answer (*ask)(void *asked, const struct serve_request *request);
    void *asked;
    bool (*can_grow)(const u8 *command, size_t size); /* the machine's; NULL: unknown */
    u64 (*get_clock)(const u8 *command, size_t size); /* the machine's; both may be NULL */
    void (*set_clock)(u8 *command, size_t size, u64 wall_us);
    struct command_list writes; /* wait_index: their entry's; rising */
    struct command_list reads;  /* wait_round: rising; wait_index: what must be applied */
    struct transfer transfer;
    struct command_list held; /* came during the transfer, or while the log's next place was being
                               * made: writes, not appended, and the reads that must see them */
    u64 window_bytes;      /* what a member's clients have in flight at most, besides one command */
    u64 largest_held;      /* bytes of one write, in this leadership */
    struct command *order; /* who ordered the transfer and waits for its end; NULL: nobody */
    struct command *readmission; /* waits for its last step (readmit_reply.h); NULL: none */
    bool readmission_committed;  /* its first entry, as seen while leading */
    bool reads_left;             /* more could be answered at once, but heartbeats come between */
    u64 room_bytes;           /* what storage can take in this pile, less what was appended in it */
    u64 room_soon_bytes;      /* what it can take in a later pile, when the log's next segment is
                               * made; what needs more finds the disk full */
    bool awaits_room;         /* what is held waits for that (and for a transfer's end, if one goes
                               * on) */
    bool awaits_session;      /* the same for the session of this start */
    u64 room_retry_ns;        /* when to look for it again */
    u64 deadlines_checked_ns; /* when overdue commands were last looked for; 0: never */
    bool short_of_room;       /* a write found no room since the last look */
    u64 long_hold_ms;         /* so far, of an expiry hold that was logged; 0: there is none */
    struct lead_eviction eviction;
};

/* Begins the leadership that the won election gave; nobody waits yet. */
void pending_begin(struct raft *raft, struct leader_pending *lead, u64 now_ns);
/* The half of it that is the clients': the leadership has begun. */
void pending_open(struct raft *raft, struct leader_pending *lead);

enum pending_verdict {
    PENDING_APPENDED, /* it waits for its entry, wait_index */
    PENDING_HELD,     /* it waits for the end of the transfer or for room, and is not in the log */
    PENDING_REFUSED   /* `*why` says why, and it is still the caller's */
};

/* Appends a write to the log and lets it wait for its entry, if that can be. */
WARN_UNUSED enum pending_verdict pending_take_write(struct raft *raft, struct leader_pending *lead,
                                                    struct command *command,
                                                    enum command_failure *why);

/* Appends a command that has no client, and fits lead->room_bytes. Returns its index. */
u64 pending_append_own(struct raft *raft, struct leader_pending *lead, const u8 *command, u32 size);

/* Whether the disks leave no space for a write of `size` bytes; `*why` is then the error. */
bool pending_lacks_space(const struct raft *raft, const struct leader_pending *lead, u64 size,
                         bool grows, enum command_failure *why);

/* Lets a read wait for the round and the index that make it linearizable, or for the write of the
 * same client that is held. */
void pending_take_read(struct raft *raft, struct leader_pending *lead, struct command *command,
                       u64 now_ns);

/* Whether the commands of this FORWARD, which is well-formed, are taken now: they are from a
 * member, or from one that leaves and has not heard of it, it is their turn in their stream, and no
 * other server is about to lead. */
WARN_UNUSED enum stream_verdict pending_takes_forward(struct raft *raft,
                                                      const struct leader_pending *lead,
                                                      const struct message *request);
/* The refusal, to be sent. */
void pending_refuse_forward(struct raft *raft, const struct leader_pending *lead,
                            const struct message *request, struct message *refusal);

/* Takes an order to hand leadership over, to readmit a server, or to change the members. While the
 * result is TRANSFER_BEGUN the order waits in `lead`, for the transfer's end or, among the writes,
 * for the entry: to catch up may take a new member hours. Else it is still the caller's. `*who` is
 * the server that the result is about. */
WARN_UNUSED enum transfer_result pending_take_order(struct raft *raft, struct leader_pending *lead,
                                                    struct command *command, u64 now_ns,
                                                    server_id *who);

/* Whether what is held for want of room may be tried again: there is some for the first of it. */
WARN_UNUSED bool pending_has_room_for_held(const struct raft *raft,
                                           const struct leader_pending *lead);
/* Moves what is held into `*held`, to be taken again as if it came now: pending_next_held gives one
 * after the other until one is held again, or it was enough for one pile, and holds the rest. */
void pending_take_held(struct leader_pending *lead, struct command_list *held);
/* `*bytes` is 0 at first. NULL: no more now. */
struct command *pending_next_held(const struct raft *raft, struct leader_pending *lead,
                                  struct command_list *held, u64 *bytes);

/* Takes out the commands that were held and came from other servers, which can hand them to the
 * next leader themselves: they are to be given back, the oldest first. */
void pending_held_for_others(struct raft *raft, struct leader_pending *lead,
                             struct command_list *others);

/* A write of this FORWARD that is already held leaves `commands` and takes the held one's place, so
 * that its reply goes to the current call. The replaced writes move to `copies`. */
void pending_take_out_copies(struct leader_pending *lead, struct command_list *commands,
                             struct command_list *copies);

/* When a leader has something to say or to give up even if nothing happens. */
u64 pending_next_ns(const struct raft *raft, const struct leader_pending *lead);

/* Takes out whoever waits for the entry at `index`; NULL: nobody here does. */
struct command *pending_writer_of(struct leader_pending *lead, u64 index);

/* An entry of an earlier leadership is executed that is an own client's write with this serial:
 * takes out whoever waits for it, although it is in the log again; NULL: nobody does. */
struct command *pending_take_executed(struct leader_pending *lead, u64 serial);

/* Takes out the first read when it may be answered now; else NULL. `confirmed`:
 * reads_confirmed_round. */
struct command *pending_ready_read(const struct raft *raft, struct leader_pending *lead,
                                   u64 confirmed);

#endif
