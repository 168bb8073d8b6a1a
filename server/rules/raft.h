/* raft.h - Figure 2's "State" box for one server, and the first rule: terms.
 *
 * All designs hold one `struct raft`. What belongs to a candidate or a leader only is not here: it
 * is an `election` (election.h) or a `leadership` (replication.h), kept by whoever is in that
 * state. Rules change what they are handed, mark what must reach the disk before anything is
 * promised (metadata_unsaved, log.unsaved_index), and fill a verdict. They never wait, send, read
 * a clock, or ask which design calls.
 *
 * Thread: the one that runs the server's rules (the server thread, or whoever holds the dispatch
 * design's lock). */
#ifndef MAILRAFT_RULES_RAFT_H
#define MAILRAFT_RULES_RAFT_H

#include "server/rules/identity/identity.h"
#include "server/rules/log.h"
#include "server/rules/membership/configuration.h"
#include "server/rules/message.h"
#include "server/rules/requests/sessions.h"
#include "server/rules/requests/streams.h"
#include "server/rules/rule.h"
#include "server/rules/time/clock_rate.h"

/* X(NAME, word). The states a server can be in; the first is before and the last after Raft. */
enum raft_state { RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER, RAFT_STOPPED };

const char *raft_state_word(enum raft_state state);

/* A snapshot: which entries it stands for, and its file, which is the same for whoever holds it. */
struct snapshot_name {
    struct entry_id last; /* lastIncludedTerm and lastIncludedIndex; {0, 0}: there is none */
    u64 size;             /* bytes of the file */
    u32 checksum;         /* of the file */
};

/* Whether they name the same bytes. */
static inline bool snapshot_names_are_equal(const struct snapshot_name *a,
                                            const struct snapshot_name *b)
{
    return a->last.index == b->last.index && a->last.term == b->last.term && a->size == b->size &&
           a->checksum == b->checksum;
}

/* The snapshot that a leader is sending to this server. */
struct incoming_snapshot {
    struct snapshot_name name; /* last {0, 0}: none */
    u64 order;                 /* of the job that writes it down (raft_order) */
    u64 received;              /* bytes of it, from the beginning, that were taken */
    bool superseded;           /* a leader has sent entries since the last chunk */
    struct snapshot_source source;
};

enum {
    ROOM_TO_LEAD = 4096 /* bytes of records: whose disk has less could hardly take any command */
};

/* A server that was a member, and is none any more. */
struct leaver {
    server_id id;
    u64 term; /* of the entry without it */
};

/* The configurations that the newest one replaced, oldest first (lineage.h). */
struct lineage {
    struct configuration *earlier;
    u32 count;
    u32 capacity;
    struct leaver left[SERVERS_MAX]; /* the last ones, in a ring */
    u64 left_count;                  /* of all so far */
};

/* An acceptance that left before all its entries were durable (acknowledge.h). */
struct owed_reply {
    u64 term; /* 0: nothing is owed */
    server_id leader;
    u64 call;
    struct append_reply reply; /* with the full match_index */
    u64 sent_index;            /* how much of that has been acknowledged */
};

struct raft {
    server_id self;

    /* Persistent state on all servers. */
    u64 current_term;    /* latest term this server has seen; never falls */
    server_id voted_for; /* who got this server's vote in current_term; SERVER_NONE: nobody */
    struct log log;
    bool metadata_unsaved; /* current_term or voted_for differ from the disk */

    /* Volatile state on all servers. */
    u64 commit_index;         /* highest entry known to be committed; never falls */
    u64 heard_commit_index;   /* what a leader said last: this server may not hold that entry yet */
    u64 last_applied;         /* highest entry applied to the machine; <= commit_index */
    struct sessions sessions; /* which writes are executed, as of last_applied */
    u64 due_ns; /* the same: the log's time at which the machine has something to do by itself,
                   past or to come (ticks.h); 0: nothing waits for a time */

    struct configuration configuration; /* the newest in the log, committed or not (§6) */
    struct lineage lineage;             /* what may come into force again */
    bool configuration_complete;        /* configuration_is_complete(), kept with it */
    struct snapshot_name snapshot;      /* the newest one on this server's disk (§7) */
    bool snapshot_unusable; /* its file is damaged or gone, so that another is to be taken */
    struct incoming_snapshot incoming;

    /* The log once held entries through here, and this server may have promised so; its disk has
     * lost some of them. Until its log is as up to date again it does not campaign, and its vote
     * goes by this. {0, 0}: nothing is missing. Persistent (storage.h). */
    struct entry_id acked_through;

    bool ahead_of_leader; /* its leader lacks a committed entry, so it stops (lost_commit.h) */

    struct owed_reply owed;

    struct divergence divergence;
    struct version_report version; /* of the state machine, as of last_applied (version.h) */

    u32 campaigns;        /* terms that it has campaigned in since a leader was last heard */
    u64 timeouts_skipped; /* election timeouts since then at which it could not campaign */
    u64 elections;        /* the same since its start */

    struct trust trust; /* who of the others is recognised; persistent in part (trust.h) */

    struct priority_table priorities; /* priority.h */

    server_id leader;        /* of current_term; SERVER_NONE: not known */
    u64 leader_heard_ns;     /* when the leader was last heard; 0: never, or its connection ended */
    bool leader_lacks_space; /* as its latest AppendEntries said */
    enum command_hold leader_hold; /* likewise */
    u64 transfer_term;             /* of the latest TimeoutNow that it has obeyed; 0: none */
    u64 transfer_date_ms;  /* when its sender was serving commands (overdue.h); 0: it was not */
    server_id gone_leader; /* the last leader whose connection to us ended */
    u64 leader_gone_ns;    /* when it did; 0: a leader was heard since then */
    u64 promised_until_ns; /* before that it votes for nobody but its leader (read_lease.h) */
    u64 relieved_ns;       /* leader_heard_ns of the leader whose term the current one ended */
    struct clock_rate clock_rate; /* of this server's clock beside the leader's */
    u64 next_call;                /* number for the next request; 1 and up */
    u64 newest_order;             /* number of the newest order to a job; 0: none yet */
    struct streams streams;       /* what it has taken of others' writes, when it last led */

    struct capacity capacity;         /* this server's (quota.h) */
    struct quota_usage usage;         /* the state machine's, as of last_applied */
    struct span hits;                 /* its report for the next append reply (machine.h) */
    bool follows_commits;             /* clients here wait for what others write */
    u64 due_date_ms;                  /* the state machine's next expiry date (ticks.h); 0: none */
    bool keeps_dates;                 /* the state machine can store expiry dates */
    bool keeps_anchor;                /* the state machine supports outages.h */
    u64 anchor_time_ns;               /* its anchor, as of last_applied */
    u64 anchor_date_ms;               /* 0: none */
    u64 date_ms;                      /* this server's wall clock at the start of the round */
    u64 date_ns;                      /* the monotonic time of that reading; 0: unknown */
    struct clock_offset clock_offset; /* of that clock, as the leader last reported (dates.h) */
    u64 slow_replay_index; /* the entries after it take longer to apply than a snapshot; 0: none */

    /* The disk, looked at between messages. */
    u64 room_bytes; /* of records that it can take before it is full; UINT64_MAX: not known */
    enum log_shortage shortage;
    bool awaits_segment;   /* no spare segment exists yet, and nothing has failed to create one */
    bool overdrawn;        /* the log has taken space that a snapshot needs: no growing writes */
    u64 backlog_bytes_max; /* a leader holds writes while more is uncommitted; 0: no limit */
    u64 refused_bytes;     /* of the next entry, when there was no room for it; 0: there was */
    u64 sync_ns;           /* how long its batches take (slow_disk.h); 0: unknown */
    u64 writing_ns;        /* when the log writer was given its batch; 0: none is in flight */

    /* No leader may raise the feature level, so a downgrade stays possible. */
    bool holds_feature_level;
    bool counts_outages;

    /* For teaching: elections follow Figure 2 alone, without pre-vote, leader stickiness, fast
     * failover, backoff or withdrawal. Read leases need stickiness, so they are off too. */
    bool paper_only;
    bool paper_strict; /* also, a leader without a quorum leads until it sees a newer term */

    /* Settings, changed only between messages. */
    u64 election_timeout_ns_min; /* §5.2; also how long stickiness lasts */
    u64 election_timeout_ns_max;
    u64 heartbeat_ns;
    u64 lease_ns;              /* that it asks for when it leads (read_lease.h); 0: none */
    u64 message_entries_max;   /* in one AppendEntries; 0: no limit */
    u64 message_bytes_max;     /* records in one AppendEntries, but at least one entry */
    u64 window_bytes_max;      /* unacknowledged records on their way to one peer */
    u64 round_bytes_max;       /* mail taken in, and entries applied, before it looks up again */
    u64 uncommitted_bytes_max; /* of a leader's log tail; above it new commands are refused */
    u64 room_bytes_min;        /* with less room a server should not be made the leader */
    bool no_op_at_start;       /* append a no-op when a term begins (§8); only raftpipe does not */
};

void raft_init(struct raft *raft, server_id self, u64 log_memory_bytes_max);
void raft_deinit(struct raft *raft);

/* What a message's term asks of its receiver. */
enum term_verdict {
    TERM_CURRENT, /* go on: handle the message in this state */
    TERM_STALE,   /* the sender's term is over: refuse a request (raft_refuse), drop a reply */
    TERM_NEWER,   /* adopt the term, become follower, then handle the message there */
    TERM_IGNORE   /* a candidate that is not to be listened to: refuse, do not adopt its term */
};

/* [All Servers 2, §5.1] and the two exceptions that keep a healthy cluster undisturbed: pre-votes
 * and their grants never raise a term (thesis §9.6), and who hears a leader ignores candidates
 * (thesis §4.2.3), unless leadership was handed over; nor does one that is not recognised (trust.h)
 * depose anybody. `hears_leader`: a follower heard its leader
 * within the minimal election timeout (raft_hears_leader); a leader is in contact with a quorum
 * (leadership_has_quorum). */
enum term_verdict check_term(const struct raft *raft, const struct message *message,
                             bool hears_leader);

/* [All Servers 2, §5.1] current_term = term (> current_term), the vote free, no leader known. */
void adopt_term(struct raft *raft, u64 term);

/* Whether it has promised a leader to vote for nobody else yet (read_lease.h). */
bool raft_is_bound(const struct raft *raft, u64 now_ns);

/* Whether a follower has heard from a leader of its term within the minimal election timeout, or
 * has promised one to vote for no one else (read_lease.h). */
bool raft_hears_leader(const struct raft *raft, u64 now_ns);

/* Whether the leader of the term before the current one was heard until that ended: most likely it
 * has handed leadership over, and answers yet what it has taken. */
bool raft_was_handed_over(const struct raft *raft, u64 now_ns);

/* Fills the refusal of a request that is stale or ignored: same call, our term, "no". ASSERTs that
 * `request` is a request that has a reply. The read round is not echoed: the sender may lead again
 * in our term, and older releases would take the round as confirmed. */
void raft_refuse(struct raft *raft, const struct message *request, struct message *reply);

/* Whether a FORWARD that this server does not take must not be refused, as if nothing of it had
 * been executed: it is a copy of one that was taken (streams.h), or may be, since nothing is
 * remembered of servers that were removed. */
bool raft_knows_forward(const struct raft *raft, const struct message *request);

/* Starts a message to `to` in the current term; a reply copies the call of `request` (NULL: a new
 * call is taken). The body is left zero. */
void raft_message(struct raft *raft, enum message_kind kind, server_id to,
                  const struct message *request, struct message *message);

/* A number for an order to a job (a read, a snapshot), unlike all others of this server's life. The
 * job's result repeats it. Jobs take their time, and what they were ordered for may be over by
 * then: the leadership, the peer's need, the log that held the entries, the file that was begun. So
 * whoever waits for a result keeps the number, forgets it with the reason for the order, and uses
 * no result but that one's. */
u64 raft_order(struct raft *raft);

/* The session of this start, under which its clients' writes go; 0: it is not registered yet, as
 * far as this server has applied its log. */
u64 raft_own_session(const struct raft *raft);
/* Whether it has none, and will get one soon: the log says that starts are registered. */
bool raft_awaits_session(const struct raft *raft);
/* Whether this write of the start's own clients, or a later one, has been executed. */
bool raft_has_passed(const struct raft *raft, u64 serial);

/* A message of the leader of current_term has come. */
void raft_hear_leader(struct raft *raft, server_id leader, u64 now_ns);

/* The last entry that this server's vote goes by: its log's, or what it has promised to hold. */
struct entry_id raft_last_acked(const struct raft *raft);

/* Whether the durable log, or the snapshot, has caught up with what was promised: then the promise
 * is to be forgotten, here and on disk. */
bool raft_is_repaired(const struct raft *raft);

/* Whether this server may campaign: it has a vote (which in a blank directory nobody has), its log
 * lacks nothing that it promised to hold, its disk has ROOM_TO_LEAD, and the others recognise it.
 *
 * A vote in the configuration before the newest is enough while the newest is not known to be
 * committed. Where {1, 2, 3} becomes {4, 5, 6} and 3 is dead, 1 may be the only one that holds the
 * entry with the new set: its log is then longer than all others', and nobody else can win. */
bool raft_may_campaign(const struct raft *raft);

/* Whether the disk is so full that leadership is better given to somebody else. */
bool raft_is_full(const struct raft *raft);

/* This server's wall clock at `now_ns`. A slow sync may have passed since the round read it. */
u64 raft_date_ms(const struct raft *raft, u64 now_ns);

#endif
