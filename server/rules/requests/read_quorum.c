/* read_quorum.c - see read_quorum.h. */
#include "server/rules/requests/read_quorum.h"

#include "server/rules/identity/trust.h"

static member_set set_of(const struct raft *raft, server_id id)
{
    int position = configuration_position(&raft->configuration, id);
    return position >= 0 ? (member_set)1 << (u32)position : 0;
}

bool read_quorum_confirms(const struct raft *raft, const struct progress *sender,
                          const struct message *request)
{
    /* Older releases do not mark the requests of a server that knows it has lost its vote. */
    if (raft->configuration.feature < FEATURE_VOLUME || request->term != raft->current_term)
        return false;
    const struct peer_trust *peer = trust_peer(raft, sender->id);
    if (peer == NULL || peer->shown.start_count != request->as.forward_request.start)
        return false;
    /* Only replies reveal that either server has lost entries. */
    if (sender->mode != PROGRESS_PIPELINE || sender->ahead.index != 0)
        return false;
    return trust_quorum(raft, set_of(raft, raft->self) | set_of(raft, sender->id));
}

/* The fastest voter outside `chosen` that has answered the current round, or the empty set. */
static member_set next_fastest(const struct raft *raft, const struct leadership *leadership,
                               member_set chosen)
{
    member_set candidates = (raft->configuration.voters | raft->configuration.voters_old) & ~chosen;
    member_set fastest = 0;
    u64 fastest_ns = UINT64_MAX;
    for (u32 position = 0; position < raft->configuration.count; position++) {
        const struct progress *peer = &leadership->peers[position];
        if ((candidates >> position & 1U) != 0 && peer->round_acked == leadership->round &&
            peer->trip_ns < fastest_ns) {
            fastest = (member_set)1 << position;
            fastest_ns = peer->trip_ns;
        }
    }
    return fastest;
}

void read_quorum_choose_spares(const struct raft *raft, struct leadership *leadership)
{
    /* While entries are in flight, any peer may be waiting for its disk. */
    bool has_spares = leadership->round > 0 && raft->commit_index == raft->log.last_index;
    member_set chosen = set_of(raft, raft->self);
    while (has_spares && !trust_quorum(raft, chosen)) {
        member_set next = next_fastest(raft, leadership, chosen);
        has_spares = next != 0;
        chosen |= next;
    }
    for (u32 position = 0; position < raft->configuration.count; position++) {
        bool is_spare = has_spares && (chosen >> position & 1U) == 0;
        leadership->peers[position].spare_round = is_spare ? leadership->round + 1 : 0;
    }
}
