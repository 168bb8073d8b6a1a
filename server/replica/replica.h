/* replica.h - one Raft server's state: what every design shares, and what is done with it alike.
 *
 * A server owns its Raft state, storage, machine, mailbox and outbox. The world outside comes in
 * through seams: a vfs, a transport, a slot to post mail to, command sinks, a report, a trace, a
 * seed.
 *
 * Thread: everything here is for the server thread. */
#ifndef MAILRAFT_REPLICA_REPLICA_H
#define MAILRAFT_REPLICA_REPLICA_H

#include "common/liveness.h"
#include "common/report.h"
#include "common/rng.h"
#include "common/sync.h"
#include "common/trace.h"
#include "common/vfs.h"
#include "server/machine/machine.h"
#include "server/mail/mailbox.h"
#include "server/mail/transport.h"
#include "server/replica/commands/forward.h"
#include "server/replica/commands/parked.h"
#include "server/replica/commands/pending.h"
#include "server/replica/commands/reply_chunks.h"
#include "server/replica/commands/way_back.h"
#include "server/replica/reporting/events.h"
#include "server/replica/reporting/latency.h"
#include "server/replica/reporting/loop_time.h"
#include "server/replica/reporting/observed.h"
#include "server/replica/reporting/recent.h"
#include "server/replica/snapshots/fetch_thread.h"
#include "server/replica/snapshots/pace.h"
#include "server/replica/snapshots/snapshot_thread.h"
#include "server/rules/election.h"
#include "server/rules/membership/bootstrap.h"
#include "server/rules/replication.h"
#include "server/rules/role.h"
#include "server/rules/transfer.h"
#include "server/storage/budget.h"
#include "server/storage/storage.h"

/* X(NAME, word). The control flows a server can have; they differ in nothing else. */
#define SERVER_DESIGNS(X)            \
    X(DESIGN_PER_STATE, "per-state") \
    X(DESIGN_DISPATCH, "dispatch")   \
    X(DESIGN_STEP, "step")           \
    X(DESIGN_DISPATCH_MAILBOX, "dispatch-mailbox")

enum server_design {
#define X(name, word) name,
    SERVER_DESIGNS(X)
#undef X
};

/* The design with this word, "per-state". Returns false for any other word. */
bool server_design_parse(const char *word, enum server_design *design);
const char *server_design_word(enum server_design design);

struct server_options {
    server_id self; /* whose directory it must be; SERVER_NONE: whoever's */
    enum server_design design;
    u64 election_timeout_ns_min;
    u64 election_timeout_ns_max;
    u64 heartbeat_ns;
    u64 memory_bytes; /* as in struct capacity */
    u64 maxmemory;
    struct eviction_rule eviction;
    u64 read_lease_ns;         /* reads without a round (rules/requests/read_lease.h); 0: none */
    u64 leader_wait_ns;        /* how long a command waits for a leader to be known */
    u64 forward_timeout_ns;    /* how long a forwarded command waits for its answer */
    u64 message_entries_max;   /* in one AppendEntries; 0: no limit */
    u64 message_bytes_max;     /* records in one AppendEntries */
    u64 answer_bytes_max;      /* answers in one FORWARD_REPLY: what the transport surely takes */
    u64 chunk_bytes;           /* larger replies to reads travel in chunks; 0: REPLY_CHUNK_BYTES */
    u64 window_bytes_max;      /* unacknowledged records on their way to a peer */
    u64 round_bytes_max;       /* mail that a loop takes in, and entries that it applies, at once */
    u64 uncommitted_bytes_max; /* of the log's tail on a leader */
    u64 log_memory_bytes_max;  /* newest entries kept in memory */
    u64 peer_mail_bytes_max;   /* budgets of the mailbox */
    u64 client_mail_bytes_max;
    u64 segment_bytes;
    u64 record_bytes_max;       /* of the largest entry that may come; 0: not known */
    u64 snapshot_log_bytes;     /* of entries applied since the last snapshot: take another, */
    u64 snapshot_ratio_percent; /* but not before they are so large a part of that one */
    u64 snapshot_apply_ns;      /* or once they have taken this long to apply; 0: never */
    u64 trailing_entries;       /* kept behind a snapshot */
    u64 slow_sync_ns;           /* a sync that takes longer is said; 0: none is */
    u64 background_sync_ns;     /* use the log writer if batches average this long; 0: never */
    bool paper_only;            /* as in struct raft; it has no setting, so only tools can set it */
    bool paper_strict;          /* likewise */
    bool holds_feature_level;
    bool ttl_counts_outages;
    struct priority_setting priorities;
    u32 feature_max; /* it shows no higher feature level, as an older build does; 0: its newest */
    u64 seed;        /* for election timeouts and the id of this start: another one at each start */
};

struct mailraft_event; /* mailraft.h */

/* What a start does with a state on disk (stored_state.h). */
enum stored_state_policy {
    STORED_STATE_REOPEN,
    STORED_STATE_RECOVER, /* a restore or salvage: it may also replace another cluster's */
    STORED_STATE_YIELDED, /* the same start continues, after it has yielded to another restore */
    STORED_STATE_REBUILD  /* replaces it, whatever it is */
};

/* What the world gives to a server. All borrowed; all outlive it. */
struct server_world {
    u32 lua_fingerprint; /* of this build; 0: the state machine runs no scripts */
    struct vfs *vfs;
    struct report *report;
    struct trace *trace; /* NULL: no event trace */
    /* Changes settings at run time, all of them or none: checks the keys of cluster.conf and their
     * values, and puts what the server itself must know into `options`. `change` is the body of a
     * COMMAND_SETTING. NULL: nothing can be set. */
    enum error_code (*set)(void *context, const char *change, size_t size,
                           struct server_options *options, struct error *error);
    void *set_context;
    /* The server goes by another configuration now. NULL: nobody wants to know. */
    void (*follow_members)(void *context, const struct configuration *configuration);
    void *follow_context;
    /* The server was removed from the cluster, and has saved that. It is to be told to stop when
     * its clients are answered; until then it serves them through the leader. NULL: it ends at
     * once. */
    void (*removed)(void *context);
    void *removed_context;
    /* What happens to the server, in its order (news.h). Must not block. NULL: nobody wants to
     * know.
     */
    void (*tell)(void *context, const struct mailraft_event *event);
    void *tell_context;
    bool serves_when_diverged; /* only raise the alarm (rules/safeguards/divergence.h) */
    enum stored_state_policy stored_state;
    /* The `server` lines. Borrowed. NULL: it never bootstraps, and joins any cluster. */
    const struct configuration *initial_members;
    bool roams;              /* as in struct address_book */
    bool confirms_bootstrap; /* a cluster that this server created alone is meant to exist */
    /* Puts a new cluster's initial state into an empty machine. NULL: it starts empty. */
    void (*initial_state)(const void *context, struct machine *machine,
                          const struct machine_context *entry);
    const void *initial_context;
    u32 address_crc; /* of this server's `server` line; 0: it has none */
};

enum { SERVER_SINKS_MAX = 8 };

/* What a server knows of its snapshots: see snapshot.h. */
struct server_snapshot {
    struct snapshot_thread thread;
    bool going_on;            /* slices are still to be handed over */
    bool ending;              /* all are; it is being made durable */
    u64 order;                /* of either (raft_order); 0: neither */
    u64 index;                /* of the last entry in it */
    bool wanted;              /* somebody asked for one */
    bool state_freed;         /* the machine is an empty placeholder (reload.h) */
    bool tidy_left;           /* the machine has deferred work, such as freeing a large value */
    bool remove_due;          /* there is a new one, so that older ones may go */
    struct machine_save save; /* the latest request, as of last_applied */
    u64 saving_s;             /* the date of the request that the snapshot in progress covers, */
    u64 saved_s;              /* and of the latest one that a complete snapshot covers; 0: none */
    struct command_list waiting; /* COMMAND_SNAPSHOT: answered when it has been taken */
    u64 log_bytes;               /* of entries applied since the last one was begun */
    u64 apply_ns;                /* the time that applying them took */
    u64 long_ns;                 /* of that, in long batches, which hold up a snapshot */
    u64 owed_ns;                 /* of that, since server_snapshot_work last ran */
    u64 unhindered_ns;           /* took_ns without such batches */
    u64 retry_ns;                /* the last one failed: not before */
    u64 disk_busy_until_ns;      /* see server_snapshot_note_disk_busy */
    bool awaited;                /* somebody waits for the one that is going on */
    struct snapshot_pace pace;   /* how much of it was handed to the thread, and how fast; */
    u64 begun_ns;                /* when the last one was begun, */
    u64 took_ns;                 /* and how long the last that was taken took; 0: none was */
    u64 taken_ns;                /* when that was; 0: none was */
    u64 failed_ns;               /* when one last failed; 0: none did */
    struct entry_id pinned;      /* the snapshot that a client fetches for a backup, */
    u64 pinned_until_ns;         /* and so keeps; a little longer with each piece */
    u64 archive_index;           /* the entry that an archiver last asked for, */
    u64 archive_until_ns;        /* and until when the log is kept for it; 0: never asked */
    u64 taken;                   /* since the start: how many were taken, */
    u64 failed;                  /* or could not be, */
    u64 received;                /* or came from a leader whole, */
    u64 installed;               /* and took the place of the machine */
    struct snapshot_syncs syncs; /* as fetched by server_snapshot_syncs */
    struct buffer slice;         /* scratch */
};

/* See stored_state.h. All zeros: the state lives in memory. */
struct server_stored_state {
    struct machine_position position; /* of the stored state */
    struct machine *reopened;         /* during a start, until it is adopted or closed */
    bool is_stored;                   /* the server's machine is the stored state */
    bool is_ahead;                    /* and includes entries after last_applied */
    bool awaits_cluster; /* another state is stored, and may be replaced only within its cluster */
    bool needs_recovery; /* or only by a directory that a restore or salvage has just made */
    bool is_first_start; /* of the data directory */
    bool has_failed;     /* the machine must not be used any more */
};

/* See long_work.h. */
struct long_work {
    struct machine_progress progress;
    struct leadership *leadership; /* NULL: the server does not lead */
    bool active;                   /* the state machine is executing a batch */
    u64 began_ns;                  /* its first report in this batch; 0: none yet */
    u64 next_ns;                   /* when keep-alives are due */
    u64 reported_ns;               /* when they were last due */
    u64 ended_ns;                  /* the end of the latest long batch; 0: there was none */
    u64 backlog_ns; /* since when every batch has left work over; 0: the last did not */
};

/* See local_reads.h. */
struct local_reads {
    struct command_list waiting;
    u64 time_ns; /* the log time of this server's latest reads, */
    u64 date_ms; /* and their date */
    u64 count;   /* executed since the start */
};

/* See disk_space.h. */
struct server_disk_space {
    struct disk_budget budget;
    u64 measure_ns;     /* when the next measurement is due */
    u64 snapshot_jobs;  /* of the snapshot thread, at the last one */
    u64 borrow_ns;      /* when the log may take a segment from the reserve; 0: it needs none */
    u64 log_disk_bytes; /* as last measured */
    bool tight;         /* compact early and keep no trailing entries */
    bool blocked;       /* the next segment must wait for compaction */
};

/* See repair.h. */
struct server_repair {
    enum { REPAIR_NONE, REPAIR_SAVING, REPAIR_COPYING, REPAIR_RECEIVING, REPAIR_FAILED } phase;
    u64 index;    /* the saved state must include this entry */
    u64 failures; /* of snapshots, when the repair began */
    enum { REPAIR_ORDERED, REPAIR_FORCED, REPAIR_ONLY_SAVES } kind;
    u64 term;        /* when it began */
    u64 saved_index; /* where the last attempt to save a disputed state ended */
    u64 asked_ns;    /* when it began to wait for the leader's snapshot */
    enum digest_verdict logged;
    enum digest_verdict stored; /* decides the mark on the disk */
    u64 store_ns;               /* when to try again to store it */
    bool stored_copied;         /* the mark is on the disk */
    bool mark_failed;           /* the last attempt to store it did */
};

/* See corruption.h. */
struct server_corruption {
    u64 mismatches; /* snapshots that failed verification since the start */
    u64 streak;     /* of those, since the last good snapshot */
    u64 reload_ns;  /* when the reload stops waiting for another leader; 0: none is due */
};

/* What the program around the server was told last: see news.h. */
struct server_news {
    enum raft_state state;
    server_id leader;
    server_id last_leader; /* the last that there was, */
    u64 leader_changes;    /* and how often it was another one than before */
    u64 term;
    u64 commit_index;
    u64 last_applied;
    server_id heard;    /* who was the leader that was heard last, */
    u64 heard_ns;       /* and when */
    u64 snapshot_index; /* of the newest snapshot, */
    u64 taken;          /* and how many were taken */
    u64 installed;      /* and installed */
    u64 slow_waits;     /* for the disk (struct storage_timing) */
    bool full;
    u64 divergence;    /* enum mailraft_divergence */
    u64 configuration; /* index of the one that the rest is of */
    u64 change;        /* the newest change of the members that has begun, */
    u64 ended;         /* and that has ended */
    u32 member_count;
    server_id members[SERVERS_MAX];
    /* On a leader, by place among its peers: who has not answered since then. */
    struct {
        server_id id;
        u64 contact_ns;
    } silent[SERVERS_MAX];
};

struct server;

/* A design, as those see it who build a server and run it. NULL: nothing is to be done. */
struct design {
    void (*create)(struct server *server);  /* what it keeps */
    void (*close)(struct server *server);   /* from now on it takes no mail. Thread: any */
    void (*destroy)(struct server *server); /* fails whoever still waits */
    struct mail_slot *(*slot)(struct server *server); /* NULL: the mailbox's */
    void (*run)(struct server *server);               /* until it is to stop. Blocks */
};

/* Small answers on their way to one sink, which takes them all at once. */
struct gathered_answers {
    struct command_list commands;
    struct buffer bytes; /* one answer behind the other */
};

/* Which changes of state there were, and why: by the words of server_enter. */
enum { TRANSITIONS_MAX = 32 };

struct transitions {
    u32 count; /* kinds */
    struct transition {
        enum raft_state state; /* that it came into */
        const char *why;
        u64 times;
    } kinds[TRANSITIONS_MAX]; /* there are fewer; what does not fit is not counted */
};

/* What this server has said to those who asked for its vote, the last answer to each. */
struct votes_given {
    u32 count;
    struct vote_given {
        struct election_news news;
        u64 time_ns;
    } to[SERVERS_MAX]; /* one more takes the oldest's place */
};

struct server {
    struct server_options options;
    struct server_world world;
    struct raft raft;
    struct storage *storage;
    struct storage_opening opening;
    struct metadata metadata; /* as found at the start; start_count is this start's */
    struct machine *machine;
    struct transport *transport;
    struct mailbox mailbox; /* per-state, step: where mail comes in */
    struct mail_pile pile;  /* the same: mail taken in and not yet dealt with */
    struct mail *in_hand;   /* the same: taken off the pile, and being read; NULL: none */
    const struct design *design;
    void *kept; /* what the design keeps beside this; NULL: nothing (per-state) */
    struct outbox outbox;
    struct rng rng;
    struct events events;
    struct observed observed;
    struct server_news news;
    struct ways_back ways_back;   /* confirmed reads of other servers, whose answers need room */
    struct command_list parked;   /* commands that wait for a leader to be known */
    struct command_list patient;  /* more of them, which cannot expire: see parked_set_aside */
    struct command_list barriers; /* and for this server to apply more: barrier.h */
    const struct leader_pending *lead; /* of the leadership that goes on; NULL: none. For
                                          who looks at a server from outside */
    struct buffer answer;              /* scratch */
    struct span *save_spans;           /* scratch: the pieces of a batch */
    u32 save_spans_capacity;
    u64 queued_bytes;             /* step: of records that left log.unsaved_bytes and wait */
    struct mail_slot *slot;       /* where jobs post their results */
    struct taker taker;           /* of what it forwards */
    struct forwarding forwarding; /* follower: commands under way to the leader */
    struct local_reads local_reads;
    u64 relayed_ns;        /* when it took the latest reply to forwarded commands */
    u64 write_serial;      /* of the newest write that it has taken from a client (streams.h) */
    u64 skipped_serial;    /* through this one a snapshot may have taken answers away */
    u64 answers_lost;      /* so often it did */
    u64 follower_reads;    /* reads that it has executed as a follower */
    bool apply_lags;       /* the last batch left committed entries unapplied */
    u32 arrivals;          /* command.arrival of the newest command */
    enum raft_state state; /* of the loop that runs */
    u64 state_since_ns;
    bool settings_changed;         /* since a loop last asked server_take_change */
    struct latency_mark trails;    /* the last committed entry when it was looked last whether this
                                    server had applied what was committed then */
    struct latency_mark confirmed; /* a commit index, and when the leader reported it */
    u64 fresh_ns;                  /* the time of the latest such mark that has been applied */
    u64 committed_seen;            /* the commit index that was last traced */
    bool identity_changed;         /* what connections show is not yet what is saved */
    u64 shown_configuration;       /* index of the configuration that they go by */
    server_id shown_leader;        /* when the members were last shown to clients */
    bool timers_held;      /* a test holds the election timers: time alone makes no candidate */
    u64 shown_deadline_ns; /* a copy of the design's election deadline, for display only */
    struct fetcher fetcher;
    struct server_snapshot snapshot;
    struct server_disk_space disk_space;
    struct server_repair repair;
    struct server_corruption corruption;
    struct server_stored_state stored;
    struct long_work long_work;
    struct pauses pauses;
    struct reply_assembly assembly; /* follower: a reply that arrives in chunks */
    struct recent recent;
    struct loop_time loop_time;
    struct latency latency;
    struct transitions transitions;
    const char *state_why; /* why it is in this state: a constant, server_enter's */
    struct votes_given votes_given;
    u64 unlogged_timeout_ns; /* drawn at the leader's last message; 0: none */
    /* The end of a pile: leaves a copy of the status in `liveness`, if one is due. */
    void (*note_status)(struct server *server, const struct leader_pending *lead);
    _Atomic u32 lua_required; /* the cluster's fingerprint, for the handshake; 0: none */
    struct liveness liveness; /* for those who must not wait for this server */
    struct error failure;     /* why it stopped; ERROR_NONE: it was told to */
    struct command_sink *sinks[SERVER_SINKS_MAX]; /* answered in this pile, flushed at its end */
    u32 sink_count;
    struct gathered_answers gathered; /* for one of those */

    struct roll_call roll_call;
    bool must_reopen; /* it stops because it has yielded (founding.h), and is to be created again */
};

/* Puts the options to where they are asked for: at the start, and when one has changed. */
void server_apply_options(struct server *server);

/* Begins a state: notes it for status, prints and traces the transition. `why` is a constant. */
void server_enter(struct server *server, enum raft_state state, const char *why);

/* Whether a setting has changed since the last call: whoever waits for a time that was drawn from
 * the old settings draws another, and takes the earlier one. */
bool server_take_change(struct server *server);

/* When a command that is waiting for other servers times out. */
static inline u64 server_deadline_ns(const struct server *server, const struct command *command)
{
    return command->arrived_ns + server->options.forward_timeout_ns +
           pauses_since(&server->pauses, command->arrived_ns);
}

static inline u32 server_parked_count(const struct server *server)
{
    return server->parked.count + server->patient.count;
}

/* For how long the oldest parked command may wait for a leader. */
static inline u64 server_leader_wait_ns(const struct server *server)
{
    const struct command *oldest = parked_oldest(&server->parked);
    /* The wait before a bootstrap must not use up that of a cluster's first commands. */
    u64 bootstrap_ns = server->raft.commit_index == 0 ? server->roll_call.wait_ns : 0;
    return server->options.leader_wait_ns + bootstrap_ns +
           (oldest != NULL ? pauses_since(&server->pauses, oldest->arrived_ns) : 0);
}

/* For reporting: the log is full, or neither a segment nor a snapshot fits any more. */
bool server_disk_is_full(const struct server *server);

/* Records that `peer` has broken the protocol, which only a bug can cause. The server must stop. */
struct next_state protocol_violation(struct server *server, server_id peer, const char *why);

#endif
