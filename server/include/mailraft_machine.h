/* mailraft_machine.h - the interface of a custom replicated state machine (§2).
 *
 * Every server applies the same commands in the same order, and must produce the same state and
 * replies. A state machine may therefore depend only on its state, the command and the log entry:
 * no clocks, random numbers, other files, addresses or threads. Take the time from the entry.
 * Servers compare a digest of all commands and replies, and raise MAILRAFT_EVENT_DIVERGED if it
 * differs. A difference that no reply of apply shows goes unnoticed.
 *
 * Thread: one at a time for each state, but not always the same one. A batch stays on one thread,
 * from its first apply to the sync or destroy that ends it, so it may hold a lock or a transaction.
 * No other callback may hold one when it returns, unless another thread can release it. The whole
 * server waits for the callbacks, so a long command must report its progress. Blocking functions of
 * mailraft.h return MAILRAFT_MISUSE there.
 *
 * Every struct begins with its size, so that the application and the library can have different
 * versions: initialise with {.size = sizeof(struct ...)}. Times are in nanoseconds, sizes in
 * bytes. */
#ifndef MAILRAFT_MACHINE_H
#define MAILRAFT_MACHINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Keeps the server alive during a long command or query. Call report on the callback's thread, at
 * least once per `heartbeat` interval; a call costs about as much as reading the clock. The leader
 * then stays in place, and waiting calls do not time out, for up to 60 s. */
struct mailraft_progress {
    size_t size;
    void (*report)(struct mailraft_progress *progress);
};

/* The log entry that contains a command. For a read: the last applied entry, with the time that the
 * next entry would have. */
struct mailraft_entry {
    size_t size;
    uint64_t term;
    uint64_t index;   /* rises by at least one from command to command */
    uint64_t time_ns; /* the log's clock: monotonic, equal on all servers, not wall time */
    uint32_t server;  /* the server that received the command; 0: a read */
    /* This server's commit index, at least `index`. It differs between servers and at replay: use
     * it for progress reports or to batch side effects, never in the state or in a reply. */
    uint64_t commit_index;
    /* Never NULL. Valid until the callback returns, and after apply until its batch's sync does. */
    struct mailraft_progress *progress;

    /* The remaining fields exist since 0.6.0. */

    /* The latest mailraft_machine.version in the log before this entry, equal on all servers. The
     * leader logs a version when all members run it. 0: none has been logged. */
    uint32_t logged_version;
    /* Call this, and return, if this server cannot execute a command that others can: its disk has
     * failed, or the command is unknown and logged_version is newer than the program. The entry
     * does not count as applied, and the state is only destroyed. The server stops, or its start or
     * salvage fails, with `why` in the error: MAILRAFT_MISMATCH if the versions differ, otherwise
     * MAILRAFT_IO. Never refuse a command for being invalid, because all servers would stop.
     * From read, it fails only the query. */
    void (*refuse)(const struct mailraft_entry *entry, const char *why);
};

/* Receives a reply or a saved state. Call write any number of times. */
struct mailraft_writer {
    size_t size;
    void (*write)(struct mailraft_writer *writer, const void *data, size_t size);
};

/* Supplies the bytes of a saved state. */
struct mailraft_reader {
    size_t size;
    /* Puts up to `size` bytes into `data`; returns how many: fewer only at the end. */
    size_t (*read)(struct mailraft_reader *reader, void *data, size_t size);
};

enum { MAILRAFT_POSITION_SIZE_MAX = 256 };

/* The callbacks of a state machine. Optional ones may be NULL. */
struct mailraft_machine {
    size_t size;
    void *context; /* for create and reopen */

    /* Creates an empty state: at each start, and for each snapshot received from a leader. Several
     * states can exist at once. */
    void *(*create)(void *context);
    void (*destroy)(void *state);

    /* Executes a committed command and writes its reply, which may be empty. Reject an invalid
     * command with an error reply. A reply over 64 MiB is not delivered. Replies are part of the
     * digest, so they must be deterministic even if no client is waiting. */
    void (*apply)(void *state, const struct mailraft_entry *entry, const void *command,
                  size_t command_size, struct mailraft_writer *answer);
    /* Replies to a non-empty query without changing the state, on the leader or on a follower.
     * Optional; without it, reads fail. */
    void (*read)(void *state, const struct mailraft_entry *entry, const void *question,
                 size_t question_size, struct mailraft_writer *answer);

    /* Simple snapshots (§7) of the whole state. The server pauses during save, and buffers its
     * output in memory until it is on disk. restore runs concurrently with the server, on a private
     * state. It must read all bytes, or return false if they are invalid. Optional, but define both
     * or neither; without snapshots the log is never compacted, and a new server replays all of
     * it. */
    void (*save)(void *state, struct mailraft_writer *to);
    bool (*restore)(void *state, struct mailraft_reader *from);

    /* Incremental alternative to save, for large states. From save_begin to save_end the state
     * machine keeps a point-in-time view while commands continue to change the state. save_next
     * writes the next chunk, of about `bytes_max` bytes, and returns false if no more follow.
     * save_end may be called early. */
    void (*save_begin)(void *state);
    bool (*save_next)(void *state, size_t bytes_max, struct mailraft_writer *to);
    void (*save_end)(void *state);
    /* Incremental alternative to restore: called with chunks split at arbitrary offsets, then with
     * NULL and 0 at the end. Returns false if the bytes are invalid. */
    bool (*restore_next)(void *state, const void *data, size_t size);

    /* Identifies this state machine: 1 to 63 letters, digits, '.', '_' or '-'. A data directory
     * records the name, and refuses a state machine with another one. Keep it across versions.
     * Optional; a state machine without a name opens the directory of any custom one. */
    const char *name;

    /* Change this whenever a release of the program changes a reply of apply. Replies are compared
     * only within one version. All versions must give a command the same effect on the state: a
     * new effect needs a new command, which apply treats as unknown until entry->logged_version
     * has reached its version. Optional. */
    uint32_t version;

    /* For a state on disk, which a start then need not rebuild. Optional, but define both or
     * neither; they require snapshots.
     *
     * sync follows each batch of commands, on the same thread. It stores the changes and
     * `position`, at most MAILRAFT_POSITION_SIZE_MAX opaque bytes, in one atomic step that need not
     * wait for the disk. Return false if it fails; the server then stops. destroy discards what was
     * not synced, and never deletes the stored state.
     *
     * A state from create must not touch the stored state until its first sync, which replaces it
     * and must be durable; the replaced state may still be open. Before that sync, a state may
     * apply a whole log and be saved, so its snapshot must include the unsynced commands. */
    bool (*sync)(void *state, const void *position, size_t size);
    /* Called at each start, before a salvage, and by mailraft_backup_state. Sets `*state` to the
     * stored state and writes its position, or leaves `*state` NULL if none is stored. Write no
     * position for existing data that sync has never stored. Return false if the state cannot be
     * read; the call then fails. */
    bool (*reopen)(void *context, void **state, struct mailraft_writer *position);
};

/* ---- testing in the simulator ---- */

/* Export this from a shared object to run it with `raftsim chaos --machine ./mine.so`, under seeded
 * network, process and disk faults. The rest of the library is not available there. */
#define MAILRAFT_MACHINE_SYMBOL "mailraft_machine"
const struct mailraft_machine *mailraft_machine(void);

/* Optional workload generator. Writes a command or query that depends only on `number`. Without it,
 * simulated clients send random bytes. */
#define MAILRAFT_DRAW_SYMBOL "mailraft_draw"
void mailraft_draw(uint64_t number, bool question, struct mailraft_writer *to);

#ifdef __cplusplus
}
#endif

#endif
