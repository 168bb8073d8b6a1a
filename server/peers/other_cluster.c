/* other_cluster.c - remembers a handshake with a server of another cluster. See peers.h.
 *
 * Either cluster may be the one that should not run, so this only feeds a health warning. */
#include "common/clock.h"
#include "server/peers/peer.h"
#include "server/rules/membership/bootstrap.h"

void other_cluster_note(struct peers *peers, const struct hello *own, const struct hello *hello)
{
    const struct identity ours = hello_identity(own);
    const struct identity theirs = hello_identity(hello);
    if (own->blank || hello->blank || own->incarnation == 0 || hello->incarnation == 0 ||
        own->incarnation == hello->incarnation)
        return;
    /* Servers that were restored from one backup are about to form one cluster. */
    if (bootstrap_yields(&ours, &theirs, hello->to_directory_id) ||
        bootstrap_yields(&theirs, &ours, own->to_directory_id))
        return;
    mutex_lock(&peers->lock);
    peers->other_cluster = (struct other_cluster){hello->from, hello->incarnation};
    peers->other_cluster_ns = clock_monotonic_ns();
    mutex_unlock(&peers->lock);
}

struct other_cluster peers_other_cluster(struct peers *peers)
{
    /* A writer alternates between two addresses, and each attempt can time out. */
    u64 memory_ns = 2 * (peers->options.reconnect_ns_max + peers->options.handshake_ns_max);
    mutex_lock(&peers->lock);
    bool is_recent = clock_monotonic_ns() < peers->other_cluster_ns + memory_ns &&
                     peers->other_cluster.uuid != peers->identity.incarnation;
    struct other_cluster other = is_recent ? peers->other_cluster : (struct other_cluster){0};
    mutex_unlock(&peers->lock);
    return other;
}
