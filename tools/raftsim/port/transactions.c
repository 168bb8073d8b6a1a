/* transactions.c - the steps of applications that keep a WATCH or a MULTI open between calls. */
#include "tools/raftsim/port/app.h"

enum step : u8 { STEP_OPEN, STEP_FIRST, STEP_SECOND, STEP_EXEC, STEP_ABANDON, STEPS };

/* A stopping server may take a watcher that is silent for this long for idle. */
static constexpr u64 IDLE_NS = 70 * NS_PER_MS;

/* The commands of each step. "SET" gets a key and the copy's token. */
static const char *const *commands_of(const struct app *app)
{
    static const char *const watcher[STEPS][4] = {[STEP_OPEN] = {"WATCH guard"},
                                                  [STEP_FIRST] = {"GET guard"},
                                                  [STEP_SECOND] = {"GET price"},
                                                  [STEP_EXEC] = {"MULTI", "SET", "EXEC"},
                                                  [STEP_ABANDON] = {"UNWATCH"}};
    static const char *const stepper[STEPS][4] = {[STEP_OPEN] = {"MULTI"},
                                                  [STEP_FIRST] = {"SET"},
                                                  [STEP_SECOND] = {"SET"},
                                                  [STEP_EXEC] = {"EXEC"},
                                                  [STEP_ABANDON] = {"DISCARD"}};
    return app->kind == APP_WATCHER ? watcher[app->step] : stepper[app->step];
}

u32 transactions_call_size(const struct app *app)
{
    u32 count = 0;
    while (commands_of(app)[count] != NULL)
        count++;
    return count;
}

void transactions_write(struct app *app, struct copy *copy, struct buffer *to)
{
    const char *command = commands_of(app)[app->call.sent - 1];
    if (app->step == STEP_OPEN)
        app->opening = copy;
    copy->opening = app->opening;
    if (strcmp(command, "SET") == 0)
        buffer_append_format(to, "SET guarded ~@%08x@\r\n", copy->id);
    else
        buffer_append_format(to, "%s\r\n", command);
}

/* A few pauses outlast the time after which a server sheds its clients. */
u64 transactions_end_call(struct app *app)
{
    struct rng *rng = &app->apps->rng;
    app->step = app->step >= STEP_EXEC ? STEP_OPEN
                : app->call.has_failed ? STEP_ABANDON
                                       : app->step + 1;
    u64 pause_ns = rng_range(rng, 1, (rng_chance(rng, 1, 6) ? 3000 : 60) * NS_PER_MS);
    if (app->kind == APP_WATCHER && app->step != STEP_OPEN && pause_ns >= IDLE_NS)
        app->opening->has_pause = true;
    return pause_ns;
}
