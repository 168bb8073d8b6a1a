/* replication.h - AppendEntries, from both ends.
 *
 * The follower's end is one function, Figure 2's "AppendEntries RPC / Receiver implementation".
 * The leader's end is a `struct leadership`: for each peer next_index and match_index, what is on
 * its way, and when it was last heard. It lives exactly as long as the leadership.
 *
 * Flow to one peer. PROBE: where its log leaves ours is not known; one message at a time, again
 * each heartbeat. PIPELINE: it accepted; messages follow one another without waiting, up to a
 * window in bytes. A refusal, or a new connection, leads back to PROBE. A refusal of a message
 * from before the last such turn is stale: it shows that the peer is alive, and no more. SNAPSHOT:
 * it needs entries that the log has no more; install.h tells how it goes on. */
#ifndef MAILRAFT_RULES_REPLICATION_H
#define MAILRAFT_RULES_REPLICATION_H

#include "server/rules/raft.h"

/* ---- the follower ---- */

/* [AppendEntries 1-5, §5.3] Handles an APPEND_ENTRIES of the current term: recognises the leader,
 * compares, truncates on conflict only, appends what is new, advances commit_index no further than
 * the verified prefix. Fills the reply, to be sent after the entries are saved. `room_bytes`: what
 * storage can take (UINT64_MAX: no bound); more is refused with APPEND_REFUSED_SPACE before
 * anything changes.
 * Returns false when the server must stop: there is a second leader of the term, or the leader
 * lacks a committed entry (lost_commit.h). `*why` says which; the log is unchanged. */
WARN_UNUSED bool append_entries(struct raft *raft, const struct message *request, u64 room_bytes,
                                u64 now_ns, struct message *reply, const char **why);

/* ---- the leader ---- */

enum progress_mode { PROGRESS_PROBE, PROGRESS_PIPELINE, PROGRESS_SNAPSHOT };

enum { IN_FLIGHT_MAX = 64 }; /* messages with entries on their way to one peer */

/* How a server catches up that is to get a vote: in rounds (catch_up.h). */
struct catch_up {
    u64 change;      /* the membership change that these rounds belong to */
    u64 target;      /* the log's end when the round began; 0: none has begun */
    u64 began_ns;    /* when that was */
    u64 took_ns;     /* how long the last round took; 0: none is over */
    u64 before_ns;   /* and the one before that */
    u32 rounds;      /* that are over */
    u32 slow_rounds; /* the last ones in a row that took too long */
};

/* What a peer has reported of its wall clock (dates.h). */
struct peer_clock {
    struct clock_report {
        u64 date_ms;  /* 0: none */
        u64 at_ns;    /* when it arrived */
    } best, previous; /* of the current window, and of the one before */
    u64 window_ns;    /* when the current window began */
    u64 reported_ns;  /* the latest report */
    struct clock_offset offset;
    bool has_replied; /* in this term, even without a date */
};

struct in_flight {
    u64 last_index; /* of the message's entries */
    u64 bytes;
};

enum { PIECES_IN_FLIGHT_MAX = 16 }; /* of a snapshot, on their way to one peer */

struct piece_in_flight {
    u64 call;   /* of the message that it is in */
    u64 offset; /* where it begins; it ends with the next one, or at snapshot_offset */
};

struct progress {
    server_id id;
    enum progress_mode mode;
    u64 next_index;       /* of the next entry to send it */
    u64 match_index;      /* highest entry known to be durable there; < next_index */
    u64 commit_sent;      /* the leader_commit of the newest message to it */
    u64 commit_awaited;   /* it is told at once of commits through here: a client waits for that */
    bool follows_commits; /* the same for all commits */
    u64 round_sent;       /* newest confirming round that was put into a message to it */
    u64 round_acked;      /* newest round it answered */
    /* read_lease.h: */
    u64 lease_round;     /* the newest round that asked for a promise */
    u64 asked_until_ns;  /* until when that one is counted on, if it is given; 0: none was asked */
    u64 leased_until_ns; /* the same of the newest one that was given; 0: none was */
    u64 contact_ns;      /* when it last answered in this term; the leadership's start at first */
    u64 sent_ns;         /* when it was last sent anything; 0: never */
    u64 relay_ns;        /* busy_ns of another follower, to pass on (keep_alive.h); 0: none */
    u64 timed_call;      /* its answer shows how long a round trip takes; 0: none is timed */
    u64 timed_ns;        /* when that was sent */
    u64 trip_ns;         /* a round trip with it, rather too long than too short; 0: not known */
    u64 trip_min_ns;     /* the same, but of the fastest recent ones: its distance */
    u64 first_call;      /* refusals of calls before this one are stale */
    bool probe_sent;     /* PROBE: one is on its way. SNAPSHOT: a question that must be answered
                            before anything else */
    u64 reading;         /* the order (raft_order) that reads from disk what it is to get, and until
                            its result comes only heartbeats are sent; 0: there is none */
    bool gone;           /* its connection to this server has ended, and nothing was heard since */
    bool full;           /* it says that it should not be made the leader, for want of room */
    bool no_space;       /* it refused entries for lack of space: one message at a time */
    u64 refused_ns;      /* when it first did so since match_index last rose; 0: it has not */
    enum log_shortage shortage; /* as it last reported, */
    u64 room_bytes;             /* with the space left in its log */
    bool lost_acked;            /* it lacks entries that it had acknowledged: only heartbeats until
                                 replicate_anew */
    bool unprobed;              /* it may have restarted, and a snapshot would hide lost entries */
    bool repairing;             /* it says that its disk has lost some, and gets them back */
    /* It leaves: the newest configuration, that of this entry, does not have it. Nothing from that
     * entry on is sent to it before that is committed. 0: it is a member. */
    u64 leaves_at;
    u64 parting_call; /* messages from this one on tell it that; 0: none has gone out yet */
    bool stranger;    /* it had left before, and has asked for votes since */
    bool parted;      /* it has answered one of them: it knows, and is forgotten when it is gone */
    bool allows_upgrade; /* as it last reported since its handshake */
    bool capacity_known; /* it has reported to this leader */
    struct capacity capacity;
    struct peer_clock clock;
    u64 sync_ns; /* how long its syncs take, as last reported (slow_disk.h); 0: unknown */
    /* An entry that it has committed and this log lacks (lost_commit.h); {0, 0}: none. Its replies
     * are then ignored until replicate_anew. */
    struct entry_id ahead;
    u64 backlog_ns; /* how far it lags in applying (backlog.h); 0: little, or unknown */
    struct priority_report priority; /* as it last reported, */
    member_set reached;              /* with the members that it reaches (reach.h); 0: not known */
    u64 healthy_ns; /* since when it has outranked the leader without a fault; 0: it does not */
    struct catch_up catch_up;
    u64 forced_change;   /* may give it a vote whatever that does to the quotas; 0: none */
    u64 settling_change; /* gives it a vote, and may settle a dispute; 0: none */
    struct digest_progress digests;
    struct version_report version; /* as it last reported, */
    bool reports_suspect;          /* together with a verdict of diverged or disputed */
    u64 repair_index;  /* a repair needs a snapshot through at least here; 0: no repair */
    u64 waits_ns;      /* since when it has waited for this server's disk (supply.h); 0: no wait */
    u32 rejections;    /* of complete snapshots, since it last followed the log */
    u64 after_install; /* the first index after the last snapshot that it installed; 0: none */
    /* SNAPSHOT: */
    struct snapshot_name snapshot; /* what it is being sent */
    u64 snapshot_offset;           /* of the next piece */
    u64 snapshot_held;             /* how much of the file it said last that it has */
    u64 snapshot_call;             /* replies to calls before this one lead no further */
    bool snapshot_ready;           /* it has said where to go on */
    bool snapshot_no_space;        /* it had no space for one, and has refused no entries since */
    struct piece_in_flight pieces[PIECES_IN_FLIGHT_MAX]; /* ring, oldest first */
    u32 piece_first;
    u32 piece_count;
    struct in_flight flights[IN_FLIGHT_MAX]; /* ring, oldest first */
    u32 flight_first;
    u32 flight_count;
    u64 flight_bytes;
};

/* The newest no-op of a leadership (date_marks.h). */
struct date_mark {
    u64 time_ns;
    u64 date_ms;       /* 0: it has none */
    u64 entries_since; /* commands appended after it, */
    u64 bytes_since;   /* and their size */
};

/* The time before this leadership (outages.h). */
struct outage {
    bool may_skip;    /* this term has no command or tick yet */
    bool is_anchored; /* its newest tick is an anchor */
    u64 anchor_ns;    /* its log time, */
    u64 anchor_ms;    /* and its date; 0: unknown */
    u64 index;        /* of the tick that skipped the outage; 0: none */
    u64 end_ns;       /* that tick's time; 0 once everything due by then has expired */
};

/* A longer gap in a leader's service is an outage. While any date is stored, a running leader polls
 * at least once a second. */
enum { OUTAGE_MS_MIN = 2000 };

/* The expiry dates that passed before this leadership, or in a pause of it (overdue.h). */
struct overdue {
    bool is_expired;   /* none of them is left, or none has to be waited for */
    bool is_inherited; /* the previous leader was serving until it handed over */
    u32 burst;         /* ticks that were last appended together (ticks.h); 0: none */
    u64 tick_index;    /* of the first tick since then that hides them all; 0: none yet */
    u64 resumed_ns;    /* the log's time at the end of a pause; 0: there was none */
    u64 date_ms;       /* the first majority's date since then; 0: unknown */
    u64 polled_ms;     /* this server's own date at the latest poll */
    u64 expiring_ns;   /* time spent in HOLD_EXPIRING */
};

struct leadership {
    u64 began_ns;
    u64 base_time_ns; /* of the last entry that the log held then, plus a skipped outage */
    u64 held_ns;      /* for which log time has stood still (overdue.h) */
    u64 tick_index;   /* of the newest tick (ticks.h); 0: there was none */
    u64 tick_date_ms; /* the date in that tick; 0: none */
    u64 stamp_us;     /* the date in the newest command (dates.h); 0: none */
    struct date_mark date_mark;
    struct outage outage;
    struct overdue overdue;
    u64 next_mark_ms;       /* the date for the no-op that is about to be appended */
    u64 quota_index;        /* of the newest quota entry (quota.h); 0: none */
    u64 version_index;      /* of the newest version entry (version.h); 0: none */
    u64 uncommitted_bytes;  /* of the records behind commit_index */
    u64 first_index;        /* of this term's first entry; reads wait until it is committed */
    u64 registered_index;   /* of the newest registration that it has appended; 0: none */
    u64 round;              /* newest confirming round that was begun */
    u64 lease_renewed_ns;   /* when read_lease_renew last asked for a round */
    bool round_due;         /* reads came: the next messages carry a new round */
    bool hands_over;        /* a successor was told to campaign: from then on there is no lease */
    bool measures_syncs;    /* ticks are wanted, to see when a slow disk recovers (successor.h) */
    bool lacks_space;       /* growing writes were refused when it last replicated (reserve.h) */
    enum command_hold hold; /* at the same time */
    u64 awake_ns;           /* when it last looked into its mail; its clock */
    u64 slept_ns;           /* since when it had not, when it last slept; 0: it never slept */
    u64 woke_ns;            /* when that sleep ended */
    u64 woke_call;          /* answers to calls before this one are of before that sleep */
    u64 keep_alives;        /* sent since the last poll (keep_alive.h) */
    struct checkpoints checkpoints;
    /* By position in the newest configuration, the own one unused but for its id; behind the
     * members come servers that leave, and are to hear of it. */
    struct progress peers[SERVERS_MAX];
    u32 count; /* with those who leave */
};

/* [Leaders 1, §8] and "Volatile state on leaders": next_index = last + 1, match_index = 0,
 * and a no-op of the new term is appended. */
void leadership_begin(struct raft *raft, struct leadership *leadership, u64 now_ns);

/* The log's time, which is what an entry has that is appended now: ticks.h says why it is this. */
u64 leadership_time_ns(const struct leadership *leadership);

/* The configuration is another one: brings the peers into the order of its members. Who is new
 * among them begins at the beginning; who is none of them any more stands behind them from now on,
 * as long as there is a place. */
void leadership_follow_members(struct raft *raft, struct leadership *leadership);

/* At the beginning of a leadership: the members, who is about to leave, and who has left lately. */
void leadership_begin_peers(struct raft *raft, struct leadership *leadership);

/* Forgets who has heard that it is no member any more and has ended, and who was not heard for
 * long: should it ever come back and ask for votes, it is told then. Until it ends, its clients are
 * served. */
void leadership_forget_parted(struct raft *raft, struct leadership *leadership);

/* Whether the server's clients are served: it is a member, or has left and not ended yet. */
bool leadership_serves(const struct leadership *leadership, server_id id);

/* A server that has asked for votes is no member any more, and seems not to know: it is told, by
 * sending it the log. */
void leadership_hear_candidate(struct raft *raft, struct leadership *leadership,
                               const struct message *request);

/* The progress of the server with this id, or NULL when it is neither a member nor leaving. */
struct progress *leadership_peer(struct leadership *leadership, server_id id);
const struct progress *leadership_find_peer(const struct leadership *leadership, server_id id);

/* Whether the peer has replied to a request of this leadership, or was added during it. */
bool progress_has_replied(const struct leadership *leadership, const struct progress *progress);

/* The peer needs data from this server's disk. The wait ends when some is sent (supply.h). */
void progress_begin_wait(struct progress *progress, u64 now_ns);

/* Whether the peer has not answered for an election timeout. */
bool progress_is_silent(const struct raft *raft, const struct progress *progress, u64 now_ns);

/* Whether a read round has begun that the peer must be sent at once. Only voters confirm a round,
 * so other peers see it with their next message. */
bool progress_awaits_round(const struct raft *raft, const struct leadership *leadership,
                           const struct progress *progress);

/* Whether the peer is silent or disconnected. */
bool progress_is_absent(const struct raft *raft, const struct progress *progress, u64 now_ns);

/* Appends a client's command in the current term; returns its index. [Leaders 2, §5.3] */
u64 leadership_append(struct raft *raft, struct leadership *leadership, struct command_id id,
                      const u8 *command, u32 size);
/* The same for one with record room (entry.h), whose reference the log takes over. */
u64 leadership_append_in_place(struct raft *raft, struct leadership *leadership,
                               struct command_id id, struct span *command);

/* Appends an entry that the leader makes of its own accord; returns its index. */
u64 leadership_append_own(struct raft *raft, struct leadership *leadership, enum entry_type type,
                          const u8 *payload, u32 size);

/* To be called once before the messages of a pile are made: begins a confirming round if one is due
 * and none is going on. Reads that come during a round share the next one, so that their number
 * does not multiply the messages; a round whose messages were lost goes out again with the
 * heartbeats. */
void leadership_begin_round(struct raft *raft, struct leadership *leadership);

enum replicate_verdict {
    REPLICATE_NOTHING,      /* nothing to say to it now */
    REPLICATE_SEND,         /* `message` is to be sent */
    REPLICATE_READ,         /* entries from progress->next_index on are wanted from the disk */
    REPLICATE_READ_SNAPSHOT /* the piece of progress->snapshot at snapshot_offset is */
};

/* [Leaders 1, §5.2] [Leaders 3, §5.3] What to send one peer now; call again until it is NOTHING (or
 * READ, after which `reading` is set and only heartbeats follow until replicate_read_done). A
 * heartbeat is due when nothing was sent for heartbeat_ns, or a round is due. */
enum replicate_verdict replicate(struct raft *raft, struct leadership *leadership,
                                 struct progress *progress, u64 now_ns, struct message *message);

/* A heartbeat that leaves `progress` unchanged, for any mode (keep_alive.h). */
void replicate_heartbeat(struct raft *raft, struct leadership *leadership,
                         const struct progress *progress, struct message *message);

/* Whether the result of this order is still waited for: not one of an earlier leadership, whose
 * entries may be gone, nor one that the peer's needs have outrun. */
bool replicate_awaits(const struct progress *progress, u64 order);

/* The result of an order by REPLICATE_READ has come: fills a message with `count` records from
 * `first` on in `records` (a reference is taken), and returns true; false when they are no longer
 * wanted (it is not waited for, the peer's next_index moved, the log changed). count 0: the read
 * failed. */
bool replicate_read_done(struct raft *raft, struct leadership *leadership,
                         struct progress *progress, u64 order, u64 first, u32 count,
                         const struct span *records, u64 now_ns, struct message *message);

/* What was ordered by REPLICATE_READ or REPLICATE_READ_SNAPSHOT cannot be read now, but nothing is
 * known to be wrong with it: the peer gets no more than heartbeats until the next one is answered,
 * and then it is asked for again. */
void replicate_read_put_off(struct raft *raft, struct progress *progress, u64 order);

/* [Leaders 3, §5.3] Takes an APPEND_ENTRIES_REPLY of the current term. An acceptance never covers
 * more than its request did; a refusal never moves match_index. */
void replicate_reply(struct raft *raft, struct progress *progress, const struct message *reply,
                     u64 now_ns);

/* Probes the peer again: after its match_index or, if that is unknown, at the same index. */
void replicate_restart(struct raft *raft, struct progress *progress);

/* Ends an optional snapshot transfer (install.h). Entries follow after the next heartbeat. */
void replicate_return_to_log(struct raft *raft, struct progress *progress);

/* The connection from the peer has ended. Heartbeats go on and tell whether it lives; but until it
 * is heard again it is not chosen to lead. */
void replicate_disconnected(struct progress *progress);

/* A new connection to the peer: what was on its way may be lost. */
void replicate_connected(struct raft *raft, struct progress *progress);

/* What the peer holds is another log than the one we knew: it is found and brought up to date from
 * the beginning. */
void replicate_anew(struct raft *raft, struct progress *progress);

/* The time by which replicate() has something to say to some peer even if nothing happens. */
u64 leadership_next_heartbeat_ns(const struct raft *raft, const struct leadership *leadership);

/* Whether a quorum, this server included, answered within the minimal election timeout: if not, the
 * leader steps down (thesis §6.2), since it may have been deposed without hearing of it. */
bool leadership_has_quorum(const struct raft *raft, const struct leadership *leadership,
                           u64 now_ns);

/* To be called whenever a leader begins to read what has come, with the time it is then. Whoever
 * has not called it for an election timeout was asleep: its disk took that long, or it was not
 * allowed to run. What then lies in its mailbox was said before or during the sleep; that somebody
 * answered *then* does not show that it leads *now*, and it must not ignore other candidates
 * because of it. */
void leadership_note_poll(const struct raft *raft, struct leadership *leadership, u64 now_ns);

/* When the sender of an answer that is read now was certainly alive: now_ns, or, if it answers
 * something from before a sleep, the time when that began. */
u64 leadership_heard_ns(const struct leadership *leadership, const struct message *reply,
                        u64 now_ns);

/* The peer is sent the message, or has answered one: notes when, and how long answers take. */
void progress_sent(struct progress *progress, const struct message *message, u64 now_ns);
void progress_answered(struct progress *progress, const struct message *reply, u64 now_ns);

/* How long it takes to hear from a quorum, but no more than two of the longest election timeouts,
 * which also stands for "not known": a quorum has not answered yet in this leadership. */
u64 leadership_trip_ns(const struct raft *raft, const struct leadership *leadership);

/* The time at which the leader must step down if nobody answers any more: when
 * leadership_has_quorum turns false, but not before it has had a heartbeat and a round trip's time
 * to ask again after a sleep; nor in the first round trip, when nobody can have answered. */
u64 leadership_quorum_until_ns(const struct raft *raft, const struct leadership *leadership);

/* Whether the leader may take `bytes` more of uncommitted commands; an empty tail takes any one. */
bool leadership_has_room(const struct raft *raft, const struct leadership *leadership, u64 bytes);

/* Whether the members in contact are a quorum, but not without those in `set`. */
bool leadership_depends_on(const struct raft *raft, const struct leadership *leadership,
                           member_set set);

/* Whether a quorum would save another entry, if only its disks had room: then writes are to be
 * refused, since none can be committed. Without contact to a quorum it is not the disks' fault. */
bool leadership_lacks_disks(const struct raft *raft, const struct leadership *leadership);

/* Whether a new snapshot of `size` bytes may fit a peer's disk where the newest does not. */
bool leadership_wants_snapshot(const struct raft *raft, const struct leadership *leadership,
                               u64 size);

/* ---- commit ---- */

/* [Leaders 4, §5.3, §5.4.2] Advances commit_index to the highest entry of the current term that a
 * quorum holds durably, this server by log.durable_index. Returns whether it moved. */
bool commit_advance(struct raft *raft, struct leadership *leadership);

/* ---- reads (thesis §6.4) ---- */

/* The highest round that a quorum, this server included, has answered. */
u64 reads_confirmed_round(const struct raft *raft, const struct leadership *leadership);

/* A read has come: marks a round as due, and returns the round that must be confirmed, one that is
 * begun after this call. (A lease makes that unnecessary: read_lease.h.) */
u64 reads_begin(struct leadership *leadership);

/* The index that a read which comes now must see applied: commit_index, but at least this term's
 * first entry (so that it is committed), and the last entry when the reader has a write of its own
 * under way. */
u64 reads_index(const struct raft *raft, const struct leadership *leadership, bool after_write);

#endif
