/* command_times.h - what commands have cost: how often each was called, how often in vain, and how
 * long it took. INFO commandstats and LATENCY HISTOGRAM show it.
 *
 * A command takes from the round of the port in which it was read until its answer is there. So a
 * write's time has the log, the disks and the other servers in it, and not only what the machine
 * did; what the answer's way to the client takes is not.
 *
 * The clock is read once for all answers that are given together, and a command costs a few
 * additions to numbers that are at hand. Commands that look at nothing but their own words count as
 * less than a microsecond, and no clock is read for them.
 *
 * Commands have numbers: those of the machine theirs, behind them the port's own in the order of
 * their table, and behind them subcommands, in the order in which they were first called.
 *
 * Thread: any; the lock is a leaf. */
#ifndef MAILRAFT_CLIENTS_COMMAND_TIMES_H
#define MAILRAFT_CLIENTS_COMMAND_TIMES_H

#include "common/sync.h"
#include "server/mail/command.h"

enum {
    COMMAND_NUMBERS = 512, /* and 0, for what is no client's command */
    COMMAND_NAME_SIZE = 40,
    /* Bucket b has what took less than 2^b us, and was too long for the one before it; the last one
     * has all the rest. */
    TIME_BUCKETS = 32
};

struct command_time {
    u64 calls;
    u64 total_ns;
    u64 failed;   /* answered by an error, */
    u64 rejected; /* or refused before they were carried out: not among the calls */
    u64 buckets[TIME_BUCKETS];
};

struct command_times {
    struct mutex lock;
    /* ---- Guarded by lock ---- */
    struct command_time commands[COMMAND_NUMBERS];
    char names[COMMAND_NUMBERS][COMMAND_NAME_SIZE]; /* lower case; of those that are known */
    u32 count;                                      /* numbers that are given */
};

void command_times_init(struct command_times *times);
void command_times_deinit(struct command_times *times);
/* Forgets all but the names. */
void command_times_reset(struct command_times *times);

/* The next number, with that name. At most COMMAND_NUMBERS; 0 when there is none left. */
u16 command_times_name(struct command_times *times, const char *name);
/* The number of a subcommand, "config|get", which it gets when it is first called. */
u16 command_times_find(struct command_times *times, const char *name);

/* Commands of which the answers are given now, one behind the other as `answer_all` gets them.
 * Returns how long the longest took, in ns. */
u64 command_times_note_all(struct command_times *times, const struct command_list *commands,
                           const u8 *answers, u64 now_ns);
void command_times_note(struct command_times *times, u16 number, u64 took_ns, bool failed);
void command_times_note_rejected(struct command_times *times, u16 number);

#endif
