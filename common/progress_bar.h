/* progress_bar.h - how far something long is, for who waits for it at a terminal.
 *
 * A line that is written over: what, how much of how much, how fast, and how long still. It stands
 * on standard error, and nowhere when that is no terminal: what a script reads has no such lines.
 *
 * Thread: one at a time. */
#ifndef MAILRAFT_COMMON_PROGRESS_BAR_H
#define MAILRAFT_COMMON_PROGRESS_BAR_H

#include "common/types.h"

enum { PROGRESS_TEXT_SIZE = 256 };

/* All zeros: nothing is shown, and nothing will be. */
struct progress_bar {
    const char *what; /* borrowed; NULL: nobody looks */
    u64 total;        /* bytes */
    bool counts_keys; /* instead of bytes; set it after progress_bar_begin */
    u64 began_ns;     /* when, */
    u64 began_at;     /* and how much was done then */
    u64 shown_ns;     /* 0: the line was not shown */
};

/* `done` of `total` bytes are there already. */
void progress_bar_begin(struct progress_bar *progress, const char *what, u64 done, u64 total);
/* Shows the line, if it is time for that. */
void progress_bar_note(struct progress_bar *progress, u64 done);
/* Takes the line away. */
void progress_bar_end(struct progress_bar *progress);

/* The line after that time: "backup  45%  4.5MiB of 10MiB  1.5MiB/s  4s to go". Returns `text`. */
const char *progress_bar_format(const struct progress_bar *progress, u64 done, u64 now_ns,
                                char text[PROGRESS_TEXT_SIZE]);

#endif
