/* guest_store.h - the simulated disk of a guest whose state lives on disk.
 *
 * The guest's own sync and reopen would use real files, so they are never called. The store keeps
 * what the state was made of instead: the snapshot that it was restored from, and its commands. To
 * reopen the state is to replay those into a new one.
 *
 * The store is as weak as mailraft_machine.h allows. A power cut returns it to any sync since the
 * state became the stored one. It is a device of its own, so it survives whatever befalls the data
 * directory. It fails when the server's disk does: then apply refuses, or sync fails. A crash at a
 * write can strike before or after each sync.
 *
 * Thread: as cluster.h. */
#ifndef MAILRAFT_SIM_GUEST_STORE_H
#define MAILRAFT_SIM_GUEST_STORE_H

#include "server/include/mailraft_machine.h"
#include "server/replica/replica.h"

struct sim_server;

/* What has gone into a state. All zeros: nothing. */
struct guest_journal {
    u8 *bytes;
    u64 size;
    u64 capacity;
};

struct guest_sync {
    u64 journal_size;
    u64 last_index; /* of the last entry that the state includes */
    u8 position[MAILRAFT_POSITION_SIZE_MAX];
    size_t position_size;
};

/* All zeros: no state is stored. */
struct guest_store {
    struct guest_journal journal;
    struct guest_sync *syncs; /* those that a power cut can return to, oldest first */
    u64 sync_count;
    u64 sync_capacity;
    enum stored_state_policy policy; /* of the operator's starts, until the state is replaced */
    u64 replacements;                /* since the run began */
    u64 power_cuts;
    bool refuses; /* every command, as a program does that is too old for them */
};

/* Each records a call on the state. */
void guest_journal_add_chunk(struct guest_journal *journal, const void *data, size_t size);
void guest_journal_add_command(struct guest_journal *journal, const struct mailraft_entry *entry,
                               const void *command, size_t size);
void guest_journal_deinit(struct guest_journal *journal);

/* Moves `changes` into the server's store, where they replace everything if `is_first`. Returns
 * false if the disk has failed. Does not return if the server crashes here. */
bool guest_store_sync(struct sim_server *server, struct guest_journal *changes, bool is_first,
                      const void *position, size_t size);

/* Makes an empty `state` the stored one, and writes its position. A state must be stored. Returns
 * the index of its last command, or 0 if it has had none since its snapshot. */
u64 guest_store_replay(const struct guest_store *store, const struct mailraft_machine *machine,
                       void *state, struct mailraft_writer *position);

/* Whether the server's state machine refuses the command at this index. */
bool guest_store_refuses(const struct sim_server *server, u64 index);

/* The last entry that the stored state includes; 0: none is stored. */
u64 guest_store_last_index(const struct guest_store *store);

void guest_store_power_cut(struct sim_server *server);
void guest_store_deinit(struct guest_store *store);

#endif
