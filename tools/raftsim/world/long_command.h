/* long_command.h - one entry or read that takes virtual time to execute, and reports progress. */
#ifndef MAILRAFT_SIM_LONG_COMMAND_H
#define MAILRAFT_SIM_LONG_COMMAND_H

#include "server/machine/machine.h"

struct cluster;
struct sim_server;

/* All zeros: every command takes no time. */
struct long_command {
    u64 duration_ns; /* each server takes from half to one and a half times as long */
    u64 until_ns;    /* world time at which it ends in any case */
    bool is_read;
    bool has_begun;
    u64 index;    /* of the entry, once it has begun */
    u64 ended_ns; /* when a server last finished it */
};

/* Makes the next new entry, or the next read, a long one. */
void long_command_plan(struct cluster *cluster, bool is_read, u64 duration_ns, u64 until_ns);

/* Whether this entry is the long one. */
bool long_command_is_entry(struct sim_server *server, const struct machine_context *context);

/* These let time pass if the entry or read is the long one. Call before it executes. */
void long_command_apply(struct sim_server *server, const struct machine_context *context);
void long_command_read(struct sim_server *server, const struct machine_context *context);

#endif
