/* command_log.h - checks every command of the store on one random log.
 *
 * The model (checks/model.h) knows only the commands of the simulated clients. This check needs no
 * model, because it compares stores with each other (replicas.h), and it takes its commands from
 * the command table (draw.h). So it covers a new command without a change here. It involves no
 * cluster, to which a command is only bytes. */
#ifndef MAILRAFT_SIM_COMMANDS_COMMAND_LOG_H
#define MAILRAFT_SIM_COMMANDS_COMMAND_LOG_H

#include "server/kv/kv.h"

/* A call outside a transaction or script. */
struct command_sample {
    const struct kv_command_info *info;
    const struct kv_argument *arguments;
    u32 count;
    bool has_succeeded;
    bool has_changed_key;
    /* Whether one of its keys was in this state. */
    bool met_small;
    bool met_large;
    bool met_due; /* and the call was compared with a store that had deleted the key */
    bool met_hash;
};

struct command_log_options {
    u64 seed;
    void (*observe)(void *context, const struct command_sample *sample); /* may be NULL */
    void *context;
    /* After a failure, gets a line for each input up to it. May be NULL. */
    void (*story)(void *context, const char *line, size_t size);
    void *story_context;
};

/* Returns NULL, or the name of the failed check with a description in `why`. */
const char *command_log_check(const struct command_log_options *options, struct buffer *why);

#endif
