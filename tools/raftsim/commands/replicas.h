/* replicas.h - feeds one log to stores with different histories, and compares them.
 *
 *   reference  replies to every command
 *   follower   has no client waiting, another hash seed, and gets its entries with hints
 *   restored   takes snapshots while it applies entries, and continues from each after a replay
 *   eager      deletes all that is due before each entry, so it never has a backlog
 *
 * The first three must have the same state, and charge the same. The eager store must give the same
 * replies and hold the same values, except where a backlog is documented to show. */
#ifndef MAILRAFT_SIM_COMMANDS_REPLICAS_H
#define MAILRAFT_SIM_COMMANDS_REPLICAS_H

#include "common/rng.h"
#include "server/kv/kv.h"

enum replica_input_kind : u8 { REPLICA_TICK, REPLICA_ENTRY, REPLICA_READ };

/* How much of a reply must be equal, from most to least. */
enum likeness : u8 { LIKENESS_EXACT, LIKENESS_UNORDERED, LIKENESS_NONE };

struct replica_input {
    enum replica_input_kind kind;
    enum likeness when_restored;
    enum likeness when_eager;
    bool is_compound;  /* a transaction, or a script that calls drawn commands */
    bool watches_hash; /* a due field of it may abort this transaction needlessly */
    struct machine_context context;
    const u8 *data; /* borrowed; none for a tick */
    size_t size;
};

struct replicas {
    struct rng rng;
    struct machine *reference;
    struct machine *follower;
    struct machine *restored;
    struct machine *eager; /* NULL: the backlog has shown, or limits may let it */
    struct buffer reply;   /* of the reference, to the last input */
    struct buffer other;   /* of another store */
    u64 input_count;

    /* The snapshot that `restored` is taking. */
    struct machine *loading; /* NULL: none */
    struct machine *verifier;
    u64 snapshot_digest;
    struct buffer replay; /* each later entry and tick: its struct replica_input, then its data */

    const char *violated; /* the name of the first check that failed, or NULL */
    struct buffer why;
};

/* Without `has_eager`, limits may be so tight that a backlog decides what is refused. */
void replicas_init(struct replicas *replicas, u64 seed, bool has_eager);
void replicas_deinit(struct replicas *replicas);

/* Gives the input to all stores, and compares them. */
void replicas_feed(struct replicas *replicas, const struct replica_input *input);

/* The store's item, even if it is due, or NULL. Borrowed until the next input. */
const struct kv_item *replicas_stored(struct machine *store, u8 database,
                                      const struct kv_argument *key);

/* Appends the first bytes, with a space for each that is not printable. */
void replicas_quote(struct buffer *to, const u8 *data, size_t size, size_t size_max);

#endif
