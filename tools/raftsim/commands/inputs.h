/* inputs.h - encodes drawn calls as entries and reads, and feeds them to the replicas. */
#ifndef MAILRAFT_SIM_COMMANDS_INPUTS_H
#define MAILRAFT_SIM_COMMANDS_INPUTS_H

#include "tools/raftsim/commands/command_log.h"
#include "tools/raftsim/commands/draw.h"
#include "tools/raftsim/commands/replicas.h"

/* All zeros, except for the first four fields, is ready for the first input. */
struct inputs {
    const struct command_log_options *options;
    struct drawer drawer;
    struct replicas replicas;
    struct machine_context now; /* with the index of the last entry */

    /* The next input. The caller may set the first two, which each input resets. */
    u8 database;
    bool has_tiny_budget;
    struct replica_input next;
    struct buffer queued; /* the commands of its transaction */
    struct buffer body;

    struct buffer watched; /* for the next transaction */
    bool watches_hash;

    struct buffer story; /* a line for each input */
    size_t line_start;   /* of the next input's line */
};

void inputs_deinit(struct inputs *inputs);

void inputs_wait(struct inputs *inputs, u64 duration_ns);
/* Appends an entry that only advances the time and the date. */
void inputs_tick(struct inputs *inputs);

/* These consume the drawer's words, and drop a call that the client port would not submit. */

/* Sends one call. `logs_read`: as an entry, even if it is a read. */
void inputs_send(struct inputs *inputs, bool logs_read);
/* Adds one call to the transaction. */
void inputs_queue(struct inputs *inputs);
/* Sends the transaction. It depends on the keys of earlier WATCH calls if `is_conditional`. */
void inputs_exec(struct inputs *inputs, bool is_conditional);

/* Notes that the next input runs this command from a script. */
void inputs_note_nested(struct inputs *inputs, const struct kv_command_info *info);

#endif
