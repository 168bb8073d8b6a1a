/* mailraft_machine.h - a replicated state machine of your own (§2): all that it needs to include.
 *
 * Every server applies the same commands in the same order, and must come to the same state and the
 * same answers. So a machine looks at its state, at the command and at the entry that it came in,
 * and at nothing else: no clock, no random numbers, no files, no addresses, no other threads. Time
 * is the entry's. Servers compare a digest of all commands and replies, and raise
 * MAILRAFT_EVENT_DIVERGED if it differs. A difference that no reply of apply shows goes unnoticed.
 *
 * Thread: one at a time for each state; the functions never wait, and call nothing of mailraft.h
 * (it answers MAILRAFT_MISUSE at once). What a function takes, all of the server waits for.
 *
 * Every struct here begins with its size, so that programs and library may be of different age:
 * fill them with {.size = sizeof(struct ...)}. Times are in nanoseconds, sizes in bytes. */
#ifndef MAILRAFT_MACHINE_H
#define MAILRAFT_MACHINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The entry of the log that a command came in. For a read: the last entry that was applied; the
 * time is what the next one would have. */
struct mailraft_entry {
    size_t size;
    uint64_t term;
    uint64_t index;   /* rises by at least one from command to command */
    uint64_t time_ns; /* the log's clock: never falls, the same on all servers, and no wall clock */
    uint32_t server;  /* where the command was given to the cluster; 0: a read */
    /* This server's commit index, at least `index`. It differs between servers and at replay: use
     * it for progress reports or to batch side effects, never in the state or in a reply. */
    uint64_t commit_index;
};

/* Takes bytes: an answer, or a state that is saved. Call write as often as you like. */
struct mailraft_writer {
    size_t size;
    void (*write)(struct mailraft_writer *writer, const void *data, size_t size);
};

/* Gives the bytes of a saved state back. */
struct mailraft_reader {
    size_t size;
    /* Puts up to `size` bytes into `data`; returns how many: fewer only at the end. */
    size_t (*read)(struct mailraft_reader *reader, void *data, size_t size);
};

/* What a machine can do. Optional functions may be NULL. */
struct mailraft_machine {
    size_t size;
    void *context; /* for create */

    /* An empty state: at each start, and for each snapshot that comes from a leader. */
    void *(*create)(void *context);
    void (*destroy)(void *state);

    /* Executes a committed command, and answers it. A command that makes no sense has an answer,
     * too, that says so; an empty answer is one. More than 64 MiB of it reach nobody. What is
     * answered is part of the digest: even if nobody waits for it, it must be the same. */
    void (*apply)(void *state, const struct mailraft_entry *entry, const void *command,
                  size_t command_size, struct mailraft_writer *answer);
    /* Answers a question, which is not empty, and changes nothing. Optional: then nothing can be
     * read. */
    void (*read)(void *state, const struct mailraft_entry *entry, const void *question,
                 size_t question_size, struct mailraft_writer *answer);

    /* Snapshots (§7), the simple way: the whole state at once. The server waits for as long as save
     * takes, and holds what it writes in memory until the disk has it; restore runs beside the
     * server, on a state that nobody else has yet. restore returns false when the bytes are no
     * state, and else has read all of them. Optional, but both or neither; without snapshots the
     * log is kept for ever, and a server that comes new gets all of it. */
    void (*save)(void *state, struct mailraft_writer *to);
    bool (*restore)(void *state, struct mailraft_reader *from);

    /* The same for large states, instead of save: from save_begin to save_end the machine keeps the
     * state of that moment readable, while commands go on changing it. save_next writes the next
     * piece, of about `bytes_max` bytes, and returns false when nothing is behind it. save_end may
     * come in the middle. */
    void (*save_begin)(void *state);
    bool (*save_next)(void *state, size_t bytes_max, struct mailraft_writer *to);
    void (*save_end)(void *state);
    /* And instead of restore: the pieces as they come, cut anywhere; then NULL and 0, when that was
     * all. Returns false when the bytes are no state. */
    bool (*restore_next)(void *state, const void *data, size_t size);
};

/* ---- your machine in the simulator ---- */

/* What a shared object exports to be run by `raftsim chaos --machine ./mine.so`: on simulated
 * servers, with every fault that networks, processes and disks have, from one seed. Nothing else of
 * the library is there. */
#define MAILRAFT_MACHINE_SYMBOL "mailraft_machine"
const struct mailraft_machine *mailraft_machine(void);

/* Optional: what its clients say there. Writes the command, or the question, that stands for this
 * number; the same for the same number always. Without it they say random bytes. */
#define MAILRAFT_DRAW_SYMBOL "mailraft_draw"
void mailraft_draw(uint64_t number, bool question, struct mailraft_writer *to);

#ifdef __cplusplus
}
#endif

#endif
