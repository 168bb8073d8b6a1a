/* flow_window.h - limits the commands that the client port has in flight, by number and by size.
 *
 * The limit follows the measured rate of replies, so that a full window drains in about two
 * periods. It grows with each reply while commands wait for it, which doubles it per round trip.
 * At the end of a period it falls to twice what that period completed. A period lasts until it has
 * a reply: a slow disk completes a whole window at once, and a smaller one would not be faster.
 *
 * A command may enter while the window is not full, whatever its size. So a window is exceeded by
 * at most one command, and small commands cannot starve a large one.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_FLOW_WINDOW_H
#define MAILRAFT_CLIENTS_FLOW_WINDOW_H

#include "common/types.h"

enum {
    WINDOW_COMMANDS_MIN = 16,
    WINDOW_COMMANDS_IDLE = 256, /* the limit of a window that was hardly in use */
    WINDOW_BYTES_MIN = 1024 * 1024
};

struct window_load {
    u64 commands;
    u64 bytes; /* of the commands and their expected replies */
};

struct flow_window {
    struct window_load sent; /* totals since the start; the caller adds to this one */
    struct window_load done;
    struct window_load done_before; /* at the start of the period */
    struct window_load limit;
    u64 bytes_max;
    u64 period_began_ns;
};

void flow_window_init(struct flow_window *window, u64 bytes_max);

/* Takes the total of completed commands. `is_wanted`: commands wait for this window. */
void flow_window_update(struct flow_window *window, struct window_load done, bool is_wanted,
                        u64 period_ns, u64 now_ns);

static inline bool flow_window_is_open(const struct flow_window *window)
{
    return window->sent.commands - window->done.commands < window->limit.commands &&
           window->sent.bytes - window->done.bytes < window->limit.bytes;
}

#endif
