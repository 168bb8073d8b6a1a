/* bootstrap.h - how a cluster comes into being: first start and disaster recovery.
 *
 * First start. The server with the lowest ID bootstraps when ALL servers of its configuration are
 * blank. A majority would not do: two wiped servers of three must wait for the third, which has the
 * data. Blank servers keep no connections but repeat their handshake. The roll call needs a recent
 * one from each, and then a second one from each, so all were alive and blank at the same moment.
 *
 * The cluster may have grown beyond these lines. Its other members are known only by their calls,
 * which make a blank server join. So the second handshakes count only after all servers have been
 * listening for as long as such a call can take.
 *
 * Restore on every server. Each restore creates its own incarnation and base index. Until it has
 * known a leader or held an entry, a directory is *provisional*, and yields to another restore of
 * the same backup and members: to one that has had a leader, otherwise to the highest base index,
 * because an older restore may have issued numbers above a lower one. Committing needs a majority
 * that holds an entry and so never yields; at most one of the incarnations ever commits. A vote
 * does not bind a directory: its candidate may yield, and would strand it.
 *
 * A lone server that bootstrapped by itself may be the wiped founder of a cluster that has grown.
 * It stops, and refuses to start again, when a peer's log names another directory for it. That does
 * not apply once a start has confirmed the bootstrap. A standalone raftd confirms it at every
 * start: all of them share one name, ID and address, so a peer that lists these proves nothing.
 *
 * Thread: as raft.h. */
#ifndef MAILRAFT_RULES_BOOTSTRAP_H
#define MAILRAFT_RULES_BOOTSTRAP_H

#include "server/rules/raft.h"

/* A handshake older than this no longer shows that its sender is alive. */
#define ROLL_CALL_FRESH_NS (3 * NS_PER_S)

/* The blank peers, by position in the initial configuration. Starts zeroed. */
struct roll_call {
    u64 fresh_until_ns[SERVERS_MAX];
    u64 directory_id[SERVERS_MAX];
    u64 start_count[SERVERS_MAX];
    u64 wait_ns;          /* for other members' calls; 0: this server is in no roll call */
    u64 complete_ns;      /* since when all have been fresh, without a restart; 0: they are not */
    member_set confirmed; /* heard again after every other member has had time to call */
};

/* Records a handshake, and returns whether this server is to bootstrap a cluster of `members`. */
bool bootstrap_roll_call(struct roll_call *call, const struct raft *raft,
                         const struct configuration *members, const struct introduction *from,
                         u64 now_ns);

/* The first configuration of a new cluster. */
struct configuration bootstrap_configuration(const struct configuration *members, server_id founder,
                                             u64 directory_id, u32 feature, u64 incarnation);

/* The checksum of a member's two addresses. Never 0. */
u32 bootstrap_address_crc(const struct member *member);

/* Whether this server may still yield. Once false, origin.provisional_index must be cleared. */
bool bootstrap_is_provisional(const struct raft *raft);

/* Whether `own` yields to `other`, judging by their handshakes. The log of `other` names
 * `named_directory` for it. */
bool bootstrap_yields(const struct identity *own, const struct identity *other,
                      u64 named_directory);

/* Whether this server is to discard its restored state and join the peer's incarnation. */
bool bootstrap_must_yield(const struct raft *raft, const struct introduction *from);

/* Whether this server bootstrapped alone without being told to, and its cluster has not changed. */
bool bootstrap_is_unconfirmed(const struct raft *raft);

/* Whether this lone server must stop because it belongs in the peer's cluster. */
bool bootstrap_is_superseded(const struct raft *raft, const struct introduction *from);

/* The log index at which a cluster continues after --restore or --force-new-cluster.
 *
 * Session IDs, revisions and fencing tokens are log indexes, and the lost cluster issued an unknown
 * number of them after `last_index`. The wall clock in microseconds is above all of those if that
 * cluster averaged under a million entries a second, differs each time one backup is restored, and
 * stays below 2^53. If the clock is not ahead of `last_index`, the result is last_index + 2^40. */
u64 bootstrap_recovery_index(u64 last_index, u64 wall_ns);

#endif
