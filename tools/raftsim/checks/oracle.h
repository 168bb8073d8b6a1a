/* oracle.h - connects a running cluster to the model and the ledger.
 *
 * Every encoded command carries a size limit. Simulated clients add the operation's ID to a limit
 * that they never reach, so an operation is recognised wherever it is executed, without help from
 * the servers. A guest's commands are opaque; guest.h checks those. */
#ifndef MAILRAFT_SIM_ORACLE_H
#define MAILRAFT_SIM_ORACLE_H

#include "tools/raftsim/checks/lane_model.h"
#include "tools/raftsim/checks/ledger.h"

struct cluster;
struct sim_server;

enum { ORACLE_LIMIT_BASE = 1024 * 1024 };

/* An entry that the model has applied. */
struct oracle_entry {
    struct machine_context context;
    struct quota quota;  /* in force */
    u64 quota_index;     /* of its entry */
    u64 offset;          /* of its command in oracle.commands */
    u64 size;            /* 0: no command */
    u64 changes;         /* model.changes after the entry */
    u64 port_bytes;      /* as in struct model, before the entry */
    bool is_over_budget; /* see tiny_budgets.h */
};

struct oracle {
    struct ledger ledger;
    struct oracle_entry *entries; /* by rising index */
    u64 entry_count, entry_capacity;
    struct quota quota; /* from the latest quota entry */
    u64 quota_index;
    u64 port_bytes; /* as in struct model, after the latest entry */
    u8 *commands;
    u64 commands_size, commands_capacity;
    struct model past; /* replayed on demand, for reads at a leader that has been succeeded */
    u64 past_count;    /* entries applied to it */
    struct lane_model lanes;
};

void oracle_deinit(struct oracle *oracle);

/* The first server applies an entry; `size` is 0 without a command. Returns the model's reply. */
struct model_answer oracle_apply(struct sim_server *server, const struct machine_context *context,
                                 const u8 *command, size_t size);
/* The first server has applied an entry from a client port to `machine`. Checks the reply if the
 * entry is a lane's. Returns whether its command was to be executed. */
bool oracle_admits(struct sim_server *server, struct machine *machine,
                   const struct machine_context *context, const u8 *command, size_t size,
                   const struct buffer *reply);
/* A client's command has reached a server. Completes `operation`, and returns its ID. */
u32 oracle_invoke(struct cluster *cluster, struct ledger_operation *operation);
/* A server has executed a read; `refused` if its state machine replied with an error. */
void oracle_read(struct sim_server *server, const struct machine_context *context,
                 const u8 *command, size_t size, bool refused);
/* A server has refused an entry for its tiny budget. If the entry is a logged read, the server that
 * applied it first may have skipped it. */
void oracle_over_budget(struct sim_server *server, const struct machine_context *context,
                        const u8 *command, size_t size);
/* A server replies to its client; `reply` as for ledger_reply, `text` for the failure message. */
void oracle_reply(struct sim_server *server, u32 id, const struct model_answer *reply,
                  const char *text);
/* A restore has lost all but the first `entry_count` entries; `quota` was in force after those. */
void oracle_rewind(struct cluster *cluster, u64 entry_count, const struct quota *quota);
/* Checks the order of all operations so far. Returns NULL, or the violated property with a
 * description in `why`. */
const char *oracle_verify(struct oracle *oracle, struct buffer *why);
/* The model's `changes` after all entries through `index`. */
u64 oracle_changes(const struct oracle *oracle, u64 index);

#endif
