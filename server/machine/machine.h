/* machine.h - the replicated state machine's interface (§2).
 *
 * A machine is fed committed commands in log order, on every server the same ones, and must come
 * to the same state and the same answers everywhere: it may look at nothing but its state, the
 * command and the context. Its commands and answers are bytes that mean nothing to Raft.
 *
 * Its state can be taken while it goes on changing (a snapshot, §7), and put into an empty machine.
 * What a taken state's bytes are is the machine's own affair, and they may differ from server to
 * server; what is restored from them may not. A machine without snapshots has NULL for all of the
 * functions from snapshot_begin to create_empty.
 *
 * Thread: the server thread, but where a function says otherwise. A machine that is being restored,
 * or that no server uses any more, belongs to whoever has it. Never blocks, never fails: a command
 * that cannot be carried out has an answer that says so. */
#ifndef MAILRAFT_MACHINE_MACHINE_H
#define MAILRAFT_MACHINE_MACHINE_H

#include "common/bytes.h"
#include "common/error.h"
#include "common/machine_version.h"
#include "common/quota.h"
#include "common/types.h"

struct loans;
struct machine;

/* A machine calls `report` every few milliseconds while one command or read runs, and only for work
 * that counts against a finite budget. The server then stays alive for its peers and clients. */
struct machine_progress {
    void (*report)(struct machine_progress *progress);
};

/* Reports progress if a counter of work has passed a multiple of `step`, a power of two.
 * `progress` may be NULL. */
static inline void machine_note_progress(struct machine_progress *progress, u64 before, u64 after,
                                         u64 step)
{
    if ((before ^ after) >= step && progress != NULL)
        progress->report(progress);
}

/* What a machine may know of the entry that its command came in. For a read: of the last entry that
 * was applied, but the time is what the next one would have by now. */
struct machine_context {
    struct entry_id id;
    u64 time_ns;      /* the log's clock when the entry was appended; the same on all servers */
    u32 level;        /* what all servers of the cluster know how to do by now (configuration.h). A
                         command that asks for more is answered with an error, as an older server
                         would, and changes nothing: else their states would part */
    server_id taker;  /* that took the command from its client; SERVER_NONE: nobody has said */
    u64 commit_index; /* of this server, so not deterministic; 0 at replay and in batches */
    u64 date_ms; /* of a tick or a read: a date that a majority's clocks have reached; or else 0 */
    u64 cluster; /* its UUID; 0 for a read */
    struct machine_progress *progress; /* NULL at replay */
    u64 anchor_ms;  /* of a tick that is an anchor (rules/time/outages.h): its date, */
    u64 skipped_ns; /* and the outage that time_ns has skipped */
    /* Of a read: the reply may refer to the state's blocks (common/loans.h). NULL: it may not. */
    struct loans *loans;
};

/* The latest entry that asked every server for a snapshot. All zeros: none. */
struct machine_save {
    u64 index;
    u64 date_s;     /* seconds since 1970; it rises with each request */
    u64 previous_s; /* the date of the request before it */
};

/* A log time and its date, in milliseconds since 1970. All zeros: none. */
struct machine_anchor {
    u64 time_ns;
    u64 date_ms;
};

/* Where a state on disk stands (replica/stored_state.h). */
struct machine_position {
    u64 cluster;        /* its UUID; 0: it had none yet */
    u64 directory;      /* the ID of the server's data directory */
    struct entry_id id; /* the last entry that the state includes; index 0: sync never stored it */
    u64 time_ns;        /* of that entry */
    bool is_invalid;    /* the state must be rebuilt */
};

/* Where a command goes in the machine's memory, so that the processor can be asked for it while
 * others are still being executed. It decides nothing: with none, or one from before the machine's
 * seed changed, a command does the same. All zeros: none. */
struct machine_hint {
    u64 seed; /* the machine's when the hint was made */
    u64 hash;
    u32 key;      /* where the key begins in the command's bytes; 0: it has none */
    u32 key_size; /* bytes */
};

/* One of several committed commands that are executed in a row. */
struct machine_command {
    struct machine_context context;
    const u8 *data;
    size_t size;
    struct machine_hint hint;
    bool waits;        /* somebody here waits for its answer */
    size_t answer_end; /* set when it is executed: its answer goes from the end of the one before
                        * (the first one's: from where the buffer ended) up to here */
};

/* What the leader has appended and not applied yet, for machine_ops.evict. */
struct machine_backlog {
    u64 applied_index;
    struct entry_id next; /* of the entry that would be appended */
    u64 bytes;            /* of the payloads between the two */
    u64 new_commands;     /* appended since the last call, */
    u64 new_bytes;        /* and their size */
    u64 size_goal;        /* the entry should not be much larger, */
    u64 size_max;         /* and must not be larger than this */
};

enum machine_eviction : u8 {
    MACHINE_EVICTS_NOTHING,
    MACHINE_EVICTS,
    MACHINE_EVICTS_PART /* another entry should follow */
};

struct machine_ops {
    /* Executes a committed command. Appends its answer to `answer`; NULL when nobody here waits. */
    void (*apply)(struct machine *machine, const struct machine_context *context, const u8 *command,
                  size_t size, struct buffer *answer);
    /* Executes the first of `count` commands as `apply` would, one after the other, until they
     * have cost `work_max` bytes, those of the commands and answers among them; but one at least.
     * Appends the answers. Returns how many were executed. May be NULL: then there is apply. */
    u32 (*apply_batch)(struct machine *machine, struct machine_command *commands, u32 count,
                       u64 work_max, struct buffer *answers);
    /* These commands, or reads, are about to be executed: asks the processor for what they need.
     * Only their hints are looked at; `apply_batch` does it by itself. A few at a time, some 32:
     * all has to stay in the nearest cache until then. May be NULL. */
    void (*expect)(const struct machine *machine, const struct machine_command *commands,
                   u32 count);
    /* Says where a command goes among those who have this seed (machine->seed); any bytes will do.
     * May be NULL: there are no hints. Thread: any. */
    void (*hint)(u64 seed, const u8 *command, size_t size, struct machine_hint *hint);
    /* Gives the machine a number that the cluster's servers share, and others had better not know:
     * where things are in its memory may depend on it, but no state and no digest. The machine
     * takes it for its seed once it is empty, and gives it to those that create_empty makes. May be
     * NULL. */
    void (*set_seed)(struct machine *machine, u64 seed);
    /* Answers a command that changes nothing. */
    void (*read)(struct machine *machine, const struct machine_context *context, const u8 *command,
                 size_t size, struct buffer *answer);
    /* An entry without a command was applied, which a leader appends so that time passes in the
     * log. May be NULL, as the next. */
    void (*pass_time)(struct machine *machine, const struct machine_context *context);
    /* Everything through this index has been applied, whoever waits for changes may see them.
     * Called when a row of entries has been, and before the first one behind a state that was
     * restored. May be NULL. */
    void (*applied)(struct machine *machine, u64 index);
    /* The log's time from which on an entry makes the machine change something by itself; it may
     * have passed. 0: there is no such time. */
    u64 (*due_ns)(const struct machine *machine);
    /* The same as a date, in milliseconds since 1970. May be NULL. */
    u64 (*due_date_ms)(const struct machine *machine);
    /* The latest anchor that pass_time received. NULL: log time never skips an outage. */
    struct machine_anchor (*anchor)(const struct machine *machine);
    /* May be NULL. */
    struct machine_save (*save_request)(const struct machine *machine);
    /* A digest of the whole state, equal on all servers that applied the same entries. Cheap. */
    u64 (*digest)(const struct machine *machine);
    /* Servers compare digests only if this is equal. Raise it whenever the same log would give
     * another digest. 0: never compared. */
    u32 digest_version;
    /* Reports the version, and applies an ENTRY_MACHINE_VERSION. Both may be NULL. */
    struct machine_version (*version)(const struct machine *machine);
    void (*set_version)(struct machine *machine, u64 index, u32 version);
    /* Frees everything, which takes its time (1 GB: most of a second). In the middle of a snapshot
     * or of a restore, too. Thread: any, once nobody else uses it; but see `replace`. */
    void (*destroy)(struct machine *machine);
    /* How many items it holds, for INFO. May be NULL. */
    u64 (*items)(const struct machine *machine);
    /* What people call this command, a constant ("set"); NULL: these bytes are none. May be NULL.
     * Thread: any. */
    const char *(*name)(const u8 *command, size_t size);
    /* Whether this command can enlarge the state. May be NULL: any command can. Thread: any. */
    bool (*can_grow)(const u8 *command, size_t size);
    /* The wall clock that the origin server put into this command, in microseconds since 1970, or
     * 0 for none; and its correction by the leader. Any bytes will do. Both may be NULL. */
    u64 (*get_clock)(const u8 *command, size_t size);
    void (*set_clock)(u8 *command, size_t size, u64 wall_us);
    /* Applies an ENTRY_QUOTA, and reports the size of the state. Both may be NULL: no quotas. */
    void (*set_quota)(struct machine *machine, const struct machine_context *context,
                      const struct quota *quota);
    struct quota_usage (*usage)(const struct machine *machine);
    /* These three are required if `usage` reports an eviction target. None changes replicated
     * state. The first may write a command to the empty `entry`, which the leader must append. */
    enum machine_eviction (*evict)(struct machine *machine, const struct machine_backlog *backlog,
                                   struct buffer *entry);
    /* On a follower: what its reads have used since the last call. The caller releases it. */
    struct span (*take_hits)(struct machine *machine);
    /* On the leader: takes such a report. Any bytes will do. */
    void (*note_hits)(struct machine *machine, u64 applied_index, const u8 *data, size_t size);

    /* From here to snapshot_end the machine keeps the state of this moment readable, while commands
     * go on changing it. At most one at a time. Costs nothing by itself. */
    void (*snapshot_begin)(struct machine *machine);
    /* Appends the next piece of that state: at most `bytes_max` bytes (1 and up), and perhaps none,
     * since it looks at a bounded number of keys, too. false: there is nothing behind this piece.
     * Takes about 0.2 ms for 256 KiB. */
    bool (*snapshot_next)(struct machine *machine, u64 bytes_max, struct buffer *to);
    /* Done, or given up in the middle. */
    void (*snapshot_end)(struct machine *machine);
    /* Puts a taken state into an empty machine: its pieces in order, cut anywhere. false: the bytes
     * are no state, and the machine is good for nothing but destroy. Thread: any. */
    bool (*restore)(struct machine *machine, const u8 *data, size_t size);
    /* All pieces were there. false: they were not, or what came of them is not what was taken (its
     * digest and its number of items are in the bytes). Thread: any. */
    bool (*restore_end)(struct machine *machine);
    /* Whether no server starts with a snapshot that its machine does not take though its bytes are
     * whole. Else the snapshot counts as damaged, and the leader sends another one: that would lose
     * all of them where it is the machine's program that has changed, since it has on all servers.
     */
    bool insists;
    /* A new machine of the same kind, to be restored into. */
    struct machine *(*create_empty)(const struct machine *machine);
    /* A machine that checks a snapshot without keeping its data. It supports only restore,
     * restore_end, digest and destroy. May be NULL: snapshots are not verified. Thread: any. */
    struct machine *(*create_verifier)(void);
    /* Until the next `applied`, entries are a replay: clients see none of their messages, and none
     * of the users or quotas on the way. Required with create_verifier. */
    void (*begin_replay)(struct machine *machine);

    /* Stores the state and its position atomically; false if the disk failed. NULL, as the next:
     * the state lives in memory only. Blocks. */
    bool (*sync)(struct machine *machine, const struct machine_position *position);
    /* Opens the stored state as a new machine of the same kind; `*stored` is NULL if there is none.
     * Errors: ERROR_IO, ERROR_CORRUPT. Blocks. */
    enum error_code (*reopen)(const struct machine *machine, struct machine **stored,
                              struct machine_position *position, struct error *error);
    /* Frees a state that has unsynced commands, on the thread that applied them, and returns
     * whether it had any. The machine then supports only digest, version, snapshot_end and
     * destroy. Required with sync. */
    bool (*abort_batch)(struct machine *machine);

    /* Does a piece of what commands have put off, so that none of them stalls the server (freeing
     * what they removed), of about 0.1 ms. false: nothing is left. Commands do a little of it
     * themselves; this is for when none come. May be NULL. */
    bool (*tidy)(struct machine *machine);
    /* Destroys `old`, of the same kind, but bit by bit: `machine` frees what it held as it does
     * with what commands remove. For machines so large that destroying them at once would be felt.
     * May be NULL: then destroy it. Thread: any, once nobody else uses either. */
    void (*replace)(struct machine *machine, struct machine *old);

    /* About how many bytes the commands since the last call have touched, whatever they were asked
     * in: whoever has much to apply stops in time. May be NULL: it goes by the commands' own size.
     */
    u64 (*work)(struct machine *machine);
};

struct machine {
    const struct machine_ops *ops;
    u64 seed; /* what hints are made with; only the machine changes it */
    /* Set by `apply` if this server cannot execute the command. The state may hold a part of its
     * effect, so it must not be applied to, read, saved or synced again. */
    const struct error *refusal;
};

/* Destroys a machine that was in use, and gives its memory back to the system. All of it at once
 * would leave so much to sort in the allocator that the server thread would wait for memory.
 * Thread: any, once nobody else uses it. Blocks: for some hundred ms where there are millions of
 * items. */
void machine_destroy_bit_by_bit(struct machine *machine);

#endif
