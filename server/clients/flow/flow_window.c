/* flow_window.c - see flow_window.h. */
#include "server/clients/flow/flow_window.h"

void flow_window_init(struct flow_window *window, u64 bytes_max)
{
    *window =
        (struct flow_window){.limit = {WINDOW_COMMANDS_IDLE, u64_min(WINDOW_BYTES_MIN, bytes_max)},
                             .bytes_max = bytes_max};
}

static u64 shrink(u64 limit, u64 completed, u64 least)
{
    return u64_max(least, u64_min(limit, 2 * completed));
}

void flow_window_update(struct flow_window *window, struct window_load done, bool is_wanted,
                        u64 period_ns, u64 now_ns)
{
    struct window_load *limit = &window->limit;
    if (is_wanted) {
        limit->commands += done.commands - window->done.commands;
        limit->bytes += done.bytes - window->done.bytes;
    }
    window->done = done;
    u64 in_flight = window->sent.commands - done.commands;
    u64 elapsed_ns = now_ns - window->period_began_ns;
    struct window_load completed = {done.commands - window->done_before.commands,
                                    done.bytes - window->done_before.bytes};
    if (elapsed_ns >= period_ns && (completed.commands > 0 || in_flight == 0)) {
        bool is_idle = !is_wanted && in_flight < WINDOW_COMMANDS_MIN;
        if (is_idle && elapsed_ns >= 2 * period_ns) /* the next load may be of another kind */
            completed = (struct window_load){0};
        limit->commands = shrink(limit->commands, completed.commands,
                                 is_idle ? WINDOW_COMMANDS_IDLE : WINDOW_COMMANDS_MIN);
        limit->bytes = shrink(limit->bytes, completed.bytes, WINDOW_BYTES_MIN);
        window->done_before = done;
        window->period_began_ns = now_ns;
    }
    limit->bytes = u64_min(limit->bytes, window->bytes_max);
}
